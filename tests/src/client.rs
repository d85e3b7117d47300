//! The HTTP client of the tests: sends requests to a process under test over a real socket.

use crate::process::CONDITION_TIMEOUT;
use reqwest::Method;
use serde_json::Value;
use std::time::{Duration, Instant};

/// Timeout of a request. A flush answers earlier, also when the object store is unavailable.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone)]
pub struct TestClient {
    http: reqwest::Client,
    url: String,
}

/// A response whose body was read completely.
#[derive(Debug, Clone)]
pub struct ClientResponse {
    pub status: u16,
    pub headers: reqwest::header::HeaderMap,
    pub text: String,
}

/// The connection failed, or was closed before the response was complete.
#[derive(Debug)]
pub struct ConnectionLost(pub String);

impl TestClient {
    pub fn new(url: &str) -> TestClient {
        TestClient::with_timeout(url, REQUEST_TIMEOUT)
    }

    /// Creates a client that waits at most `timeout` for each response.
    pub fn with_timeout(url: &str, timeout: Duration) -> TestClient {
        TestClient::from_builder(url, outbound::client_builder().timeout(timeout))
    }

    /// Returns a client of the same server that sends a bearer token with every request.
    pub fn with_token(&self, token: &str) -> TestClient {
        let header = (reqwest::header::AUTHORIZATION, format!("Bearer {token}").parse().expect("a header value"));
        let builder = outbound::client_builder().default_headers([header].into_iter().collect());
        TestClient::from_builder(&self.url, builder.timeout(REQUEST_TIMEOUT))
    }

    /// Sends a GET request, and returns before the body has arrived.
    pub async fn open_stream(&self, path: &str) -> reqwest::Response {
        self.http.get(format!("{}{path}", self.url)).send().await.expect("an answer")
    }

    fn from_builder(url: &str, builder: reqwest::ClientBuilder) -> TestClient {
        let builder = builder.redirect(reqwest::redirect::Policy::none());
        let http = builder.build().expect("a client can be built");
        TestClient { http, url: url.to_owned() }
    }

    /// Sends a request as given, with any method, headers and body.
    pub async fn send(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: impl Into<reqwest::Body>,
    ) -> Result<ClientResponse, ConnectionLost> {
        let method = Method::from_bytes(method.as_bytes()).expect("a method");
        let mut request = self.http.request(method, format!("{}{path}", self.url)).body(body);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let gone = |error: reqwest::Error| ConnectionLost(format!("{path}: {error:?}"));
        let response = request.send().await.map_err(gone)?;
        let status = response.status().as_u16();
        let headers = response.headers().clone();
        Ok(ClientResponse { status, headers, text: response.text().await.map_err(gone)? })
    }

    /// Sends a GET request. Encodes the parameters; an empty `tenant` sends no tenant header.
    pub async fn get(
        &self,
        tenant: &str,
        path: &str,
        parameters: &[(&str, &str)],
    ) -> Result<ClientResponse, ConnectionLost> {
        let mut request = self.http.get(format!("{}{path}", self.url)).query(parameters);
        if !tenant.is_empty() {
            request = request.header("x-scope-orgid", tenant);
        }
        let gone = |error: reqwest::Error| ConnectionLost(format!("{path}: {error:?}"));
        let response = request.send().await.map_err(gone)?;
        let status = response.status().as_u16();
        let headers = response.headers().clone();
        Ok(ClientResponse { status, headers, text: response.text().await.map_err(gone)? })
    }

    /// Like `get_json`, but also fails for a loss that the settings accept.
    pub async fn get_complete(&self, tenant: &str, path: &str, parameters: &[(&str, &str)]) -> Value {
        self.get_json(tenant, path, &[parameters, &[("partial_response", "false")]].concat()).await
    }

    /// Like `get`, and parses the JSON body. Retries 503, which a querier returns while a shard has no leader. Panics
    /// unless the status is 200.
    pub async fn get_json(&self, tenant: &str, path: &str, parameters: &[(&str, &str)]) -> Value {
        let deadline = Instant::now() + CONDITION_TIMEOUT;
        loop {
            let answer = self.get(tenant, path, parameters).await.unwrap_or_else(|gone| panic!("{gone:?}"));
            if answer.status != 503 || Instant::now() > deadline {
                assert_eq!(answer.status, 200, "{path} {parameters:?}: {}", answer.text);
                return serde_json::from_str(&answer.text).unwrap_or_else(|e| panic!("{path}: {e}: {}", answer.text));
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    pub async fn get_text(&self, path: &str) -> String {
        let answer = self.get("", path, &[]).await.unwrap_or_else(|gone| panic!("{gone:?}"));
        assert_eq!(answer.status, 200, "{path}: {}", answer.text);
        answer.text
    }

    /// Flushes, and returns when all rows acked before are in the object store.
    pub async fn flush(&self) {
        let deadline = Instant::now() + 5 * CONDITION_TIMEOUT;
        loop {
            let answer = self.try_flush().await.unwrap_or_else(|gone| panic!("{gone:?}"));
            // On a busy machine, a debug build can take longer than the server waits.
            if !answer.text.contains("the flush continues") || Instant::now() > deadline {
                return assert_eq!(answer.status, 204, "{}", answer.text);
            }
        }
    }

    pub async fn try_flush(&self) -> Result<ClientResponse, ConnectionLost> {
        self.send("POST", "/flush?wait=true", &[], "").await
    }

    /// Requests a flush without waiting for it.
    pub async fn begin_flush(&self) {
        let answer = self.send("POST", "/flush", &[], "").await.unwrap_or_else(|gone| panic!("{gone:?}"));
        assert_eq!(answer.status, 204, "{}", answer.text);
    }

    /// Waits until `/ready` answers with this status and contains the text.
    pub async fn wait_readiness(&self, status: u16, text: &str) {
        wait_until(&format!("/ready answers {status} with {text:?}"), async || {
            self.get("", "/ready", &[]).await.is_ok_and(|answer| answer.status == status && answer.text.contains(text))
        })
        .await;
    }

    /// Returns the sum of a metric of `/metrics` over all its series, or the one series if `name` has labels. Panics if
    /// there is none.
    pub async fn read_metric(&self, name: &str) -> f64 {
        let text = self.get_text("/metrics").await;
        let lines = text.lines().filter_map(|line| {
            let rest = line.strip_prefix(name)?;
            rest.starts_with([' ', '{']).then(|| rest.rsplit(' ').next()?.parse::<f64>().ok())?
        });
        let values: Vec<f64> = lines.collect();
        assert!(!values.is_empty(), "/metrics has no metric {name}");
        values.iter().sum()
    }
}

impl ClientResponse {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }

    /// Asserts the status, and that the body contains all `words`.
    #[track_caller]
    pub fn assert_status(&self, what: &str, status: u16, words: &[&str]) {
        assert_eq!(self.status, status, "{what}: {}", self.text);
        for word in words {
            assert!(self.text.contains(word), "{what}: {word:?} is not in {:?}", self.text);
        }
    }
}

/// Polls a condition until it holds. Panics after `CONDITION_TIMEOUT`.
pub async fn wait_until(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    let deadline = Instant::now() + CONDITION_TIMEOUT;
    while !condition().await {
        assert!(Instant::now() < deadline, "condition not met within {CONDITION_TIMEOUT:?}: {what}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
