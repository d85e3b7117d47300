//! Turns the keys of a file into the settings of a connection, within what the file's author may do.

use super::connection::{ClientCredentials, ConnectionConfig, HttpAuthorization, header_name, header_value};
use super::keys::{
    AuthorizationConfig, BasicAuthConfig, ClientCredentialsConfig, HeaderValuesConfig, HttpClientConfig, ProxyKeys,
    TlsConfigKeys,
};
use crate::error::{OutboundError, invalid, under_key};
use crate::proxy::parse_proxy_url;
use crate::secret::{HIDDEN_SECRET, SecretSource};
use crate::tls::{TlsClientConfig, TlsVersions};
use reqwest::header::HeaderName;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use url::Url;

const GRANT_TYPE: &str = "client_credentials";
/// Of a receiver's `http_headers`, and of its `proxy_connect_header`.
const MAX_HEADER_VALUES: usize = 100;
/// A receiver cannot set them. They could make one request look like two on a connection that tenants share.
const RESERVED_HEADERS: [&str; 7] =
    ["host", "content-length", "transfer-encoding", "connection", "keep-alive", "upgrade", "expect"];

/// The file that has the keys.
#[derive(Clone, Copy, PartialEq)]
pub enum ConfigOrigin<'a> {
    /// Its paths are used as they are.
    Agent,
    /// Relative paths begin in `folder`.
    OperatorReceivers { folder: &'a Path },
    /// It may use neither files nor the environment.
    TenantReceivers,
}

impl ConfigOrigin<'_> {
    /// Does not include [`ConnectionConfig::check_usable`].
    pub fn connection(self, keys: &HttpClientConfig) -> Result<ConnectionConfig, OutboundError> {
        Ok(ConnectionConfig {
            authorization: self.authorization(keys)?,
            headers: self.headers(&keys.http_headers).map_err(under_key("http_headers"))?,
            follow_redirects: keys.follow_redirects.unwrap_or(true),
            ..self.transport(&keys.tls_config, keys.proxy())?
        })
    }

    pub fn tls(self, keys: &TlsConfigKeys) -> Result<TlsClientConfig, OutboundError> {
        self.read_tls(keys).map_err(under_key("tls_config"))
    }

    /// Reads `NAME` or `NAME_file`. This is the only way from a path in a configuration to a file.
    pub fn secret(
        self,
        name: &str,
        text: &Option<String>,
        file: &Option<PathBuf>,
    ) -> Result<Option<SecretSource>, OutboundError> {
        // For Prometheus and Alertmanager, an empty value is not set.
        let file = file.as_ref().filter(|file| !file.as_os_str().is_empty());
        let text = text.as_deref().filter(|text| !text.is_empty() || file.is_none());
        match (text, file, self) {
            (Some(HIDDEN_SECRET), None, _) if self != Self::Agent => Ok(Some(SecretSource::Hidden(name.into()))),
            (_, None, _) => Ok(text.map(|text| SecretSource::Text(text.into()))),
            (None, Some(file), Self::Agent) => Ok(Some(SecretSource::File(file.clone()))),
            (None, Some(file), Self::OperatorReceivers { folder }) => Ok(Some(SecretSource::File(folder.join(file)))),
            (None, Some(_), Self::TenantReceivers) => {
                invalid(format!("{name}_file: only the operator's configuration can name files; set {name}"))
            }
            (Some(_), Some(_), _) => invalid(format!("set only one of {name} and {name}_file")),
        }
    }

    fn read_tls(self, keys: &TlsConfigKeys) -> Result<TlsClientConfig, OutboundError> {
        let config = TlsClientConfig {
            ca: self.secret("ca", &keys.ca, &keys.ca_file)?,
            cert: self.secret("cert", &keys.cert, &keys.cert_file)?,
            key: self.secret("key", &keys.key, &keys.key_file)?,
            server_name: keys.server_name.clone(),
            insecure_skip_verify: keys.insecure_skip_verify,
            versions: read_versions(keys)?,
        };
        if config.cert.is_some() != config.key.is_some() {
            return invalid("a client certificate needs both cert and key, or cert_file and key_file");
        }
        if self != Self::Agent {
            config.parse_server_name()?;
        }
        Ok(config)
    }

    /// Reads the keys that `http_config` and `oauth2` both have.
    fn transport(self, tls: &TlsConfigKeys, proxy: ProxyKeys<'_>) -> Result<ConnectionConfig, OutboundError> {
        if self == Self::TenantReceivers && proxy.from_environment == Some(true) {
            return invalid("proxy_from_environment: only the operator's configuration can set it; set proxy_url");
        }
        // `check_usable` names SOCKS.
        if let Some(url) = proxy.url.as_ref().filter(|url| !url.starts_with("socks")) {
            parse_proxy_url("proxy_url", url)?;
        }

        let value_count = proxy.connect_headers.values().map(Vec::len).sum();
        let mut proxy_headers = Vec::new();
        for (name, values) in proxy.connect_headers {
            let name = self.allowed_header(name, value_count).map_err(under_key("proxy_connect_header"))?;
            for value in values {
                proxy_headers.push((name.clone(), header_value(&name, value)?));
            }
        }

        // Alertmanager's default is false. Installations of earlier releases rely on true.
        let uses_environment = matches!(self, Self::OperatorReceivers { .. }) && proxy.url.is_none();
        Ok(ConnectionConfig {
            tls: self.tls(tls)?,
            proxy_url: proxy.url.clone(),
            no_proxy: proxy.no_proxy.clone().filter(|hosts| !hosts.is_empty()),
            proxy_from_environment: proxy.from_environment.unwrap_or(uses_environment),
            proxy_headers,
            follow_redirects: true,
            ..ConnectionConfig::default()
        })
    }

    fn authorization(self, keys: &HttpClientConfig) -> Result<Option<HttpAuthorization>, OutboundError> {
        let mut given = Vec::new();
        if let Some(keys) = &keys.basic_auth {
            given.push(self.basic_auth(keys).map_err(under_key("basic_auth"))?);
        }
        if let Some(keys) = &keys.oauth2 {
            given.push(self.oauth2(keys).map_err(under_key("oauth2"))?);
        }

        let AuthorizationConfig { r#type, credentials, credentials_file, .. } = &keys.authorization;
        let scheme = r#type.as_deref().unwrap_or("Bearer").trim();
        let credentials =
            self.secret("credentials", credentials, credentials_file).map_err(under_key("authorization"))?;
        let token = self.secret("bearer_token", &keys.bearer_token, &keys.bearer_token_file)?;
        // Saved receivers may have both.
        let token = token.filter(|_| credentials.is_none() || self == Self::Agent);
        for credentials in credentials.into_iter().chain(token) {
            given.push(HttpAuthorization::Scheme { scheme: scheme.to_owned(), credentials });
        }

        if given.len() > 1 {
            return invalid("set only one of basic_auth, authorization, bearer_token and oauth2");
        }
        Ok(given.pop())
    }

    fn basic_auth(self, keys: &BasicAuthConfig) -> Result<HttpAuthorization, OutboundError> {
        Ok(HttpAuthorization::Basic {
            username: self.secret("username", &keys.username, &keys.username_file)?.unwrap_or_default(),
            password: self.secret("password", &keys.password, &keys.password_file)?.unwrap_or_default(),
        })
    }

    fn oauth2(self, keys: &ClientCredentialsConfig) -> Result<HttpAuthorization, OutboundError> {
        if keys.grant_type.as_ref().is_some_and(|grant| grant != GRANT_TYPE) {
            return invalid(format!("grant_type: only {GRANT_TYPE} is supported"));
        }
        let Some(url) = &keys.token_url else { return invalid("token_url is missing") };
        let Some(url) = Url::parse(url).ok().filter(|url| matches!(url.scheme(), "http" | "https")) else {
            return invalid("token_url is not valid; write https://host/path");
        };
        let Some(client_id) = keys.client_id.clone() else { return invalid("client_id is missing") };
        let client_secret = self.secret("client_secret", &keys.client_secret, &keys.client_secret_file)?;

        let mut parameters = keys.endpoint_params.clone();
        parameters.entry("grant_type".into()).or_insert(GRANT_TYPE.into());
        if !keys.scopes.is_empty() {
            parameters.entry("scope".into()).or_insert(keys.scopes.join(" "));
        }

        Ok(HttpAuthorization::OAuth2(Box::new(ClientCredentials {
            url,
            client_id,
            client_secret: client_secret.unwrap_or_default(),
            parameters,
            connection: self.transport(&keys.tls_config, keys.proxy())?,
        })))
    }

    fn headers(
        self,
        keys: &BTreeMap<String, HeaderValuesConfig>,
    ) -> Result<Vec<(HeaderName, SecretSource)>, OutboundError> {
        let value_count = keys.values().map(|all| all.values.len() + all.secrets.len() + all.files.len()).sum();
        let mut headers = Vec::new();
        for (name, HeaderValuesConfig { values, secrets, files }) in keys {
            let name = self.allowed_header(name, value_count)?;
            headers.extend(values.iter().chain(secrets).map(|text| (name.clone(), SecretSource::Text(text.clone()))));
            if !files.is_empty() && self == Self::TenantReceivers {
                return invalid("files: only the operator's configuration can name files; set secrets");
            }
            for file in files {
                headers.extend(self.secret("files", &None, &Some(file.clone()))?.map(|file| (name.clone(), file)));
            }
        }
        Ok(headers)
    }

    /// `value_count` is that of all headers in the section.
    fn allowed_header(self, name: &str, value_count: usize) -> Result<HeaderName, OutboundError> {
        match header_name(name)? {
            name if self == Self::Agent => Ok(name),
            name if RESERVED_HEADERS.contains(&name.as_str()) => invalid(format!("{name} cannot be set")),
            name if value_count <= MAX_HEADER_VALUES => Ok(name),
            _ => invalid(format!("there are {value_count} values; the limit is {MAX_HEADER_VALUES}")),
        }
    }
}

fn read_versions(keys: &TlsConfigKeys) -> Result<TlsVersions, OutboundError> {
    let parse = |key: &str, text: &str| match ["TLS10", "TLS11", "TLS12", "TLS13"].iter().position(|v| *v == text) {
        Some(minor) => Ok(minor),
        None => invalid(format!("{key} is {text:?}; write TLS12 or TLS13")),
    };
    let min = parse("min_version", keys.min_version.as_deref().unwrap_or("TLS12"))?;
    let max = parse("max_version", keys.max_version.as_deref().unwrap_or("TLS13"))?;
    match (min, max) {
        (_, ..2) => invalid("max_version is below TLS12, the oldest version that Ouro supports"),
        (3, 2) => invalid("max_version is below min_version"),
        (_, 2) => Ok(TlsVersions::Only12),
        (3, _) => Ok(TlsVersions::Only13),
        _ => Ok(TlsVersions::Both),
    }
}
