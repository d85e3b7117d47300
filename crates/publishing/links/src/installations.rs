//! Fetches what other installations have published, as any visitor could. Only the operator names their addresses, and
//! a request has no credential.

use http::header::{ACCESS_CONTROL_ALLOW_ORIGIN, CONTENT_SECURITY_POLICY};
use http::{Method, StatusCode};
use model::lock;
use outbound::{ConnectionConfig, HttpClient, read_up_to};
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::{Instant, timeout};

const FETCH_TIMEOUT: Duration = Duration::from_secs(5);
/// After a request without an answer, the others fail at once for this time, so that they hold up no other work.
const AWAY_PAUSE: Duration = Duration::from_secs(10);
/// The JSON of the largest status page has a third of it.
const MAX_BODY_BYTES: usize = 4 << 20;

/// Cheap to clone.
#[derive(Clone)]
pub struct OtherInstallations {
    /// By name.
    urls: Arc<BTreeMap<String, String>>,
    http: Arc<HttpClient>,
    last_failures: Arc<Mutex<BTreeMap<String, Instant>>>,
}

/// No text has an address, which only the operator may know.
#[derive(Debug, thiserror::Error)]
pub enum InstallationError {
    #[error("the operator has named no installation {0:?} (web.installations)")]
    Unknown(String),
    #[error("the installation {0} does not answer")]
    Away(String),
    #[error("the installation {0} answers with the status {1}")]
    Refused(String, u16),
    #[error("the answer of the installation {0} cannot be read")]
    Unreadable(String),
}

impl OtherInstallations {
    /// The client follows no redirects, so an answer cannot lead to another address.
    pub fn new(urls: BTreeMap<String, String>) -> OtherInstallations {
        let http = Arc::new(HttpClient::new(ConnectionConfig::default()));
        OtherInstallations { urls: Arc::new(urls), http, last_failures: Arc::default() }
    }

    pub fn check_name(&self, name: &str) -> Result<(), InstallationError> {
        self.find_url(name).map(drop)
    }

    /// Returns `None` if no status page is published at the path. The caller has checked each part of it.
    pub async fn fetch_json<T: DeserializeOwned>(
        &self,
        name: &str,
        path: &str,
    ) -> Result<Option<T>, InstallationError> {
        let url = format!("{}{path}", self.find_url(name)?.trim_end_matches('/'));
        if lock(&self.last_failures).get(name).is_some_and(|time| time.elapsed() < AWAY_PAUSE) {
            return Err(InstallationError::Away(name.to_owned()));
        }
        let Ok(Some((status, is_public, body))) = timeout(FETCH_TIMEOUT, self.fetch(&url)).await else {
            lock(&self.last_failures).insert(name.to_owned(), Instant::now());
            return Err(InstallationError::Away(name.to_owned()));
        };
        match status {
            StatusCode::OK => serde_json::from_slice(&body).map_err(|_| InstallationError::Unreadable(name.to_owned())),
            // An ingress without a backend can answer 404 too, but not with the headers of a status page.
            StatusCode::NOT_FOUND if is_public => Ok(None),
            other => Err(InstallationError::Refused(name.to_owned(), other.as_u16())),
        }
    }

    /// A body that is too large is cut off, and is then no JSON.
    async fn fetch(&self, url: &str) -> Option<(StatusCode, bool, Vec<u8>)> {
        let mut response = self.http.request(Method::GET, url).ok()?.send().await.ok()?;
        let mut body = Vec::new();
        read_up_to(&mut response, MAX_BODY_BYTES, &mut body).await.ok()?;
        let is_public = [ACCESS_CONTROL_ALLOW_ORIGIN, CONTENT_SECURITY_POLICY]
            .iter()
            .all(|name| response.headers().contains_key(name));
        Some((response.status(), is_public, body))
    }

    fn find_url(&self, name: &str) -> Result<&str, InstallationError> {
        self.urls.get(name).map(String::as_str).ok_or_else(|| InstallationError::Unknown(name.to_owned()))
    }
}
