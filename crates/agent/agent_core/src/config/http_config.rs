//! The keys by which Prometheus and Promtail describe a connection: credentials, TLS, proxy and headers.

use crate::config::value::ConfigValue;
use reqwest::header::HeaderName;
use std::fmt;
use std::path::PathBuf;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConnectionConfig {
    pub authorization: Option<HttpAuthorization>,
    pub tls: TlsClientConfig,
    pub proxy_url: Option<String>,
    pub no_proxy: Option<String>,
    pub proxy_from_environment: bool,
    pub follow_redirects: bool,
    pub headers: Vec<(HeaderName, SecretSource)>,
    /// Connect to this socket instead of the host of the URL.
    pub unix_socket: Option<PathBuf>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HttpAuthorization {
    Basic { username: SecretSource, password: SecretSource },
    Scheme { scheme: String, credentials: SecretSource },
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TlsClientConfig {
    /// PEM. Without it, the authorities of the system are trusted.
    pub ca: Option<SecretSource>,
    pub cert: Option<SecretSource>,
    pub key: Option<SecretSource>,
    /// The name that the server's certificate must have, instead of the host of the URL.
    pub server_name: Option<String>,
    pub insecure_skip_verify: bool,
    pub requires_tls_13: bool,
}

/// A text in the configuration, or a file that is read again while the agent runs.
#[derive(Clone, PartialEq, Eq)]
pub enum SecretSource {
    Text(String),
    File(PathBuf),
}

impl fmt::Debug for SecretSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SecretSource::Text(_) => f.write_str("<hidden>"),
            SecretSource::File(path) => path.fmt(f),
        }
    }
}

impl HttpAuthorization {
    pub fn bearer(credentials: SecretSource) -> HttpAuthorization {
        HttpAuthorization::Scheme { scheme: "Bearer".into(), credentials }
    }
}

impl ConnectionConfig {
    /// Reads the keys of a connection from the section of a job, a discovery or a destination.
    pub fn read(section: &ConfigValue<'_>) -> ConnectionConfig {
        if section.get("enable_http2").boolean() == Some(true) {
            section.get("enable_http2").ignore("the agent uses HTTP/1.1");
        }
        ConnectionConfig {
            authorization: read_authorization(section),
            tls: TlsClientConfig::read(&section.get("tls_config")),
            proxy_url: read_proxy_url(&section.get("proxy_url")),
            no_proxy: section.get("no_proxy").non_empty_text().map(str::to_owned),
            proxy_from_environment: section.get("proxy_from_environment").boolean().unwrap_or(false),
            follow_redirects: section.get("follow_redirects").boolean().unwrap_or(true),
            headers: read_headers(&section.get("http_headers")),
            unix_socket: None,
        }
    }
}

impl TlsClientConfig {
    pub fn read(section: &ConfigValue<'_>) -> TlsClientConfig {
        let requires_tls_13 = section.get("min_version").convert(|version| match version {
            "TLS10" | "TLS11" | "TLS12" => Ok(false),
            "TLS13" => Ok(true),
            _ => Err("expected TLS12 or TLS13"),
        });
        let config = TlsClientConfig {
            ca: read_secret(section, "ca"),
            cert: read_secret(section, "cert"),
            key: read_secret(section, "key"),
            server_name: section.get("server_name").non_empty_text().map(str::to_owned),
            insecure_skip_verify: section.get("insecure_skip_verify").boolean().unwrap_or(false),
            requires_tls_13: requires_tls_13.unwrap_or(false),
        };
        if config.cert.is_some() != config.key.is_some() {
            section.error("a client certificate needs both cert_file and key_file");
        }
        config
    }
}

/// Reads `name` or `name_file`.
fn read_secret(section: &ConfigValue<'_>, name: &str) -> Option<SecretSource> {
    let text = section.get(name).non_empty_text().map(|text| SecretSource::Text(text.to_owned()));
    let file = section.get(&format!("{name}_file")).path().map(SecretSource::File);
    if text.is_some() && file.is_some() {
        section.get(name).error(format!("set either {name} or {name}_file"));
    }
    text.or(file)
}

fn read_authorization(section: &ConfigValue<'_>) -> Option<HttpAuthorization> {
    let empty = || SecretSource::Text(String::new());
    let basic = section.get("basic_auth");
    let basic = basic.is_set().then(|| HttpAuthorization::Basic {
        username: read_secret(&basic, "username").unwrap_or_else(empty),
        password: read_secret(&basic, "password").unwrap_or_else(empty),
    });
    let header = section.get("authorization");
    let scheme = header.get("type").non_empty_text().unwrap_or("Bearer").to_owned();
    let header =
        read_secret(&header, "credentials").map(|credentials| HttpAuthorization::Scheme { scheme, credentials });
    let bearer = read_secret(section, "bearer_token").map(HttpAuthorization::bearer);
    let mut given = [basic, header, bearer].into_iter().flatten();
    let first = given.next();
    if given.next().is_some() {
        section.error("set only one of basic_auth, authorization and bearer_token");
    }
    first
}

fn read_proxy_url(value: &ConfigValue<'_>) -> Option<String> {
    value.non_empty_text()?;
    // The error omits the URL, which may have a password.
    value.convert(|url| reqwest::Proxy::all(url).map(|_| url.to_owned()).map_err(|_| "expected a URL"))
}

fn read_headers(section: &ConfigValue<'_>) -> Vec<(HeaderName, SecretSource)> {
    let mut headers = Vec::new();
    for (name, header) in section.entries() {
        let Ok(name) = name.parse::<HeaderName>() else {
            header.refuse("this is not the name of a header");
            continue;
        };
        let texts = [header.get("values").texts(), header.get("secrets").texts()].concat();
        headers.extend(texts.into_iter().map(|text| (name.clone(), SecretSource::Text(text))));
        let files = header.get("files").items();
        headers.extend(files.iter().filter_map(ConfigValue::path).map(|path| (name.clone(), SecretSource::File(path))));
    }
    headers
}
