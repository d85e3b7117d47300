//! An HTTP client that follows changes of its tokens and certificates.

use crate::config::http_config::{ConnectionConfig, HttpAuthorization, SecretSource};
use crate::config::tls::{TlsTexts, build_tls};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use reqwest::redirect::Policy;
use reqwest::{Client, Method, NoProxy, Proxy, RequestBuilder};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How long the content of a token or certificate file is used before the file is read again.
const FILE_LIFETIME: Duration = Duration::from_secs(2);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// A connection is closed after four of these intervals without a sign of the server.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);
const USER_AGENT: &str = concat!("ouro-agent/", env!("CARGO_PKG_VERSION"));

#[derive(Debug, thiserror::Error)]
pub enum HttpClientError {
    #[error("cannot read {}: {source}", path.display())]
    File { path: PathBuf, source: std::io::Error },
    #[error("{0}")]
    Invalid(String),
}

/// Cheap to clone; clones share their connections.
#[derive(Clone)]
pub struct HttpClient {
    config: Arc<ConnectionConfig>,
    loaded: Arc<Mutex<Option<LoadedClient>>>,
}

struct LoadedClient {
    client: Client,
    tls: TlsTexts,
    headers: HeaderMap,
    read_at: Instant,
}

impl HttpClient {
    /// Reads no file yet.
    pub fn new(config: ConnectionConfig) -> HttpClient {
        HttpClient { config: Arc::new(config), loaded: Arc::default() }
    }

    /// Begins a request with the configured credentials and headers. It has no timeout yet.
    pub fn request(&self, method: Method, url: &str) -> Result<RequestBuilder, HttpClientError> {
        let mut slot = self.loaded.lock().unwrap_or_else(PoisonError::into_inner);
        let loaded = match slot.take() {
            Some(loaded) if loaded.read_at.elapsed() < FILE_LIFETIME => loaded,
            outdated => self.load(outdated)?,
        };
        let request = loaded.client.request(method, url).headers(loaded.headers.clone());
        *slot = Some(loaded);
        Ok(request)
    }

    /// Reads all files. The connections stay open unless a certificate has changed.
    fn load(&self, outdated: Option<LoadedClient>) -> Result<LoadedClient, HttpClientError> {
        let read = |source: &Option<SecretSource>| source.as_ref().map(read_secret).transpose();
        let config = &self.config.tls;
        let tls = TlsTexts { ca: read(&config.ca)?, cert: read(&config.cert)?, key: read(&config.key)? };
        let client = match outdated.filter(|outdated| outdated.tls == tls) {
            Some(outdated) => outdated.client,
            None => build_client(&self.config, &tls).map_err(HttpClientError::Invalid)?,
        };
        Ok(LoadedClient { client, tls, headers: build_headers(&self.config)?, read_at: Instant::now() })
    }
}

fn read_secret(source: &SecretSource) -> Result<String, HttpClientError> {
    match source {
        SecretSource::Text(text) => Ok(text.clone()),
        SecretSource::File(path) => match std::fs::read_to_string(path) {
            Ok(text) => Ok(text.trim_start_matches('\u{feff}').trim().to_owned()),
            Err(source) => Err(HttpClientError::File { path: path.clone(), source }),
        },
    }
}

fn build_headers(config: &ConnectionConfig) -> Result<HeaderMap, HttpClientError> {
    let mut texts = Vec::new();
    for (name, source) in &config.headers {
        texts.push((name.clone(), read_secret(source)?));
    }
    match &config.authorization {
        Some(HttpAuthorization::Basic { username, password }) => {
            let pair = format!("{}:{}", read_secret(username)?, read_secret(password)?);
            texts.push((AUTHORIZATION, format!("Basic {}", BASE64_STANDARD.encode(pair))));
        }
        Some(HttpAuthorization::Scheme { scheme, credentials }) => {
            texts.push((AUTHORIZATION, format!("{scheme} {}", read_secret(credentials)?)));
        }
        None => {}
    }
    let mut headers = HeaderMap::new();
    for (name, text) in texts {
        let invalid = |_| HttpClientError::Invalid(format!("the value of the header {name} must be a single line"));
        let mut value = HeaderValue::try_from(text).map_err(invalid)?;
        value.set_sensitive(true);
        headers.append(name, value);
    }
    Ok(headers)
}

fn build_client(config: &ConnectionConfig, tls: &TlsTexts) -> Result<Client, String> {
    let mut builder = Client::builder()
        .user_agent(USER_AGENT)
        .connect_timeout(CONNECT_TIMEOUT)
        .tcp_keepalive(KEEPALIVE_INTERVAL)
        .tcp_keepalive_interval(KEEPALIVE_INTERVAL)
        .tcp_keepalive_retries(3)
        .redirect(if config.follow_redirects { Policy::default() } else { Policy::none() })
        .tls_backend_preconfigured(build_tls(&config.tls, tls)?);
    if let Some(url) = &config.proxy_url {
        let proxy = Proxy::all(url).map_err(|_| "proxy_url is not a URL")?;
        builder = builder.proxy(proxy.no_proxy(config.no_proxy.as_deref().and_then(NoProxy::from_string)));
    } else if !config.proxy_from_environment {
        builder = builder.no_proxy();
    }
    if let Some(path) = &config.unix_socket {
        builder = builder.unix_socket(path.clone());
    }
    builder.build().map_err(|error| describe_request_error(&error))
}

/// Returns the innermost cause, such as `connection refused`. It has no URL, and therefore no password.
pub fn describe_request_error(error: &reqwest::Error) -> String {
    if let Some(text) = outbound::explain_handshake_failure(error, "ca_file", "connect with http, and not https") {
        return format!("cannot connect: {text}");
    }
    let Some(mut cause) = std::error::Error::source(error) else { return "the request failed".to_owned() };
    while let Some(deeper) = cause.source() {
        cause = deeper;
    }
    if error.is_connect() { format!("cannot connect: {cause}") } else { cause.to_string() }
}
