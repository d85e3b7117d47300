//! An issuer of signed tokens. Its endpoints and keys are fetched on first use, so Ouro starts without it.

use crate::oidc::error::OidcError;
use crate::oidc::signed_token::{SigningKeys, TokenClaims};
use outbound::{SecretSource, TlsClientConfig, describe_request_error};
use reqwest::{Client, RequestBuilder, Response, redirect};
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;
use url::{Host, Url};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// GitHub refuses requests without one.
const USER_AGENT: &str = "ouro";
const MAX_RESPONSE_BYTES: usize = 1 << 20;
/// A key that the issuer has withdrawn is accepted for at most this long, provided that the issuer answers.
const MAX_KEY_AGE: Duration = Duration::from_mins(10);
/// Tokens with unknown keys cause at most one fetch in this time.
const MIN_FETCH_INTERVAL: Duration = Duration::from_secs(10);

pub struct TokenIssuer {
    url: String,
    /// Replaces discovery.
    keys_url: Option<Url>,
    pub(crate) http: Client,
    last_fetch: watch::Sender<Option<(Instant, MetadataResult)>>,
    fetch_permit: Semaphore,
}

type MetadataResult = Result<Arc<IssuerMetadata>, OidcError>;

pub(crate) struct IssuerMetadata {
    pub discovery: Value,
    keys: SigningKeys,
}

impl TokenIssuer {
    /// `url` is the value of `iss`. `authorities` is PEM that replaces the system's certificate authorities.
    pub(crate) fn new(url: &str, keys_url: Option<&str>, authorities: Option<&[u8]>) -> Result<TokenIssuer, String> {
        let first_url = parse_provider_url(keys_url.unwrap_or(url))?;
        let http = build_http_client(&first_url, authorities)?;
        Ok(TokenIssuer {
            url: url.to_owned(),
            keys_url: keys_url.map(|_| first_url),
            http,
            last_fetch: watch::Sender::new(None),
            fetch_permit: Semaphore::new(1),
        })
    }

    pub fn url(&self) -> &str {
        &self.url
    }

    /// Checks signature, issuer and times, and that the token is for one of `audiences`.
    pub async fn verify(&self, token: &str, audiences: &[String]) -> Result<TokenClaims, OidcError> {
        match self.metadata().await?.keys.verify(token, &self.url, audiences) {
            // The issuer may have a new key.
            Err(OidcError::UnknownKey) => self.refresh().await?.keys.verify(token, &self.url, audiences),
            verified => verified,
        }
    }

    pub(crate) async fn metadata(&self) -> MetadataResult {
        match self.fetched_within(MAX_KEY_AGE) {
            Some(Ok(metadata)) => Ok(metadata),
            _ => self.refresh().await,
        }
    }

    fn fetched_within(&self, age: Duration) -> Option<MetadataResult> {
        self.last_fetch.borrow().clone().filter(|(time, _)| time.elapsed() < age).map(|(_, result)| result)
    }

    /// Concurrent callers share one fetch. While the issuer is unavailable, its last keys stay in use.
    async fn refresh(&self) -> MetadataResult {
        let _permit = self.fetch_permit.acquire().await;
        if let Some(recent) = self.fetched_within(MIN_FETCH_INTERVAL) {
            return recent;
        }
        let result = self.fetch_metadata().await.or_else(|error| {
            tracing::warn!(issuer = self.url, %error, "cannot fetch the keys of an identity provider");
            self.fetched_within(Duration::MAX).and_then(Result::ok).ok_or(error)
        });
        self.last_fetch.send_replace(Some((Instant::now(), result.clone())));
        result
    }

    async fn fetch_metadata(&self) -> MetadataResult {
        let discovery = if self.keys_url.is_some() { Value::Null } else { self.discover().await? };
        let keys_url = self.keys_url.clone().map_or_else(|| find_endpoint(&discovery, "jwks_uri"), Ok)?;
        let keys = SigningKeys::from_json(&fetch_json(self.http.get(keys_url.clone())).await?);
        let keys = keys.ok_or_else(|| OidcError::Unavailable(format!("{keys_url} is not a set of keys")))?;
        Ok(Arc::new(IssuerMetadata { discovery, keys }))
    }

    async fn discover(&self) -> Result<Value, OidcError> {
        let url = format!("{}/.well-known/openid-configuration", self.url.trim_end_matches('/'));
        let discovery = fetch_json(self.http.get(url)).await?;
        match &discovery["issuer"] {
            named if *named == *self.url => Ok(discovery),
            named => {
                Err(OidcError::Unavailable(format!("its issuer is {named}, but the settings have {:?}", self.url)))
            }
        }
    }
}

/// Parses a URL that keys or secrets may pass through: HTTPS, or HTTP on this machine.
pub(crate) fn parse_provider_url(text: &str) -> Result<Url, String> {
    let url = Url::parse(text).map_err(|why| format!("{text:?} is not a URL: {why}"))?;
    let is_local = url.host().is_some_and(|host| match host {
        Host::Domain(name) => name == "localhost",
        Host::Ipv4(address) => address.is_loopback(),
        Host::Ipv6(address) => address.is_loopback(),
    });
    match url.scheme() {
        "https" => Ok(url),
        "http" if is_local => Ok(url),
        _ => Err(format!("{text:?} must begin with https://")),
    }
}

pub(crate) fn find_endpoint(discovery: &Value, name: &str) -> Result<Url, OidcError> {
    let url = parse_provider_url(discovery[name].as_str().unwrap_or_default());
    url.map_err(|why| OidcError::Unavailable(format!("its {name}: {why}")))
}

/// Returns a client for the provider at `url`. It follows no redirects.
pub(crate) fn build_http_client(url: &Url, authorities: Option<&[u8]>) -> Result<Client, String> {
    let ca = authorities
        .filter(|pem| !pem.is_empty() || url.scheme() == "https")
        .map(|pem| SecretSource::Text(String::from_utf8_lossy(pem).into_owned()));
    let builder = outbound::client_builder_with(&TlsClientConfig { ca, ..TlsClientConfig::default() });
    let builder = builder.map_err(|error| error.to_string())?;
    let builder = builder.timeout(REQUEST_TIMEOUT).redirect(redirect::Policy::none()).user_agent(USER_AGENT);
    builder.build().map_err(|error| describe_request_error(&error))
}

pub(crate) async fn fetch_json(request: RequestBuilder) -> Result<Value, OidcError> {
    let (response, json) = send_request(request.header("accept", "application/json")).await?;
    let status = response.status();
    let description = json["error_description"].as_str().unwrap_or_default();
    match json["error"].as_str() {
        None if status.is_success() && json.is_object() => Ok(json),
        // GitHub refuses a code with the status 200.
        Some(code) if matches!(status.as_u16(), 200 | 400 | 401) => Err(OidcError::refused(code, description)),
        _ => Err(OidcError::failed_request(response.url(), status, description)),
    }
}

/// Returns the response and its body, which is `null` if it is not JSON or too large.
pub(crate) async fn send_request(request: RequestBuilder) -> Result<(Response, Value), OidcError> {
    let unavailable =
        |error: reqwest::Error| OidcError::Unavailable(format!("{error}: {}", describe_request_error(&error)));
    let mut response = request.send().await.map_err(unavailable)?;
    let mut body = Vec::new();
    outbound::read_up_to(&mut response, MAX_RESPONSE_BYTES, &mut body).await.map_err(unavailable)?;
    Ok((response, serde_json::from_slice(&body).unwrap_or_default()))
}
