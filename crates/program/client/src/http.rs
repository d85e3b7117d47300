//! HTTP client for a running Ouro. Errors name the server and its response.

use crate::connection::ConnectionArgs;
use crate::tls::explain_tls_failure;
use anyhow::{Context, anyhow, ensure};
use bytes::Bytes;
use encoding::base64::encode_base64;
use futures::future::BoxFuture;
use outbound::{parse_http_url, without_credentials};
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue};
use reqwest::{Method, StatusCode};
use serde::de::DeserializeOwned;
use std::time::Duration;

/// Maximum duration of a request.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(150);

#[derive(Clone)]
pub struct ApiClient {
    http: reqwest::Client,
    address: String,
    tenant: String,
    /// Whether the server is the one that `ConnectionArgs` name, so that errors can advise on these.
    is_ouro: bool,
    accepts_partial: bool,
    /// Replaces the tenant that `http` sends.
    other_tenant: Option<model::TenantId>,
}

/// Why a request failed.
pub struct RequestError {
    pub source: anyhow::Error,
    /// Of the response, if the server has refused the request.
    status: Option<StatusCode>,
    /// Whether a retry may succeed.
    pub is_retryable: bool,
    /// Whether a smaller request may succeed: a limit was exceeded, or the time was too short.
    pub is_too_large: bool,
}

impl RequestError {
    /// A failure that a retry cannot help.
    pub fn permanent(source: anyhow::Error) -> RequestError {
        RequestError { source, status: None, is_retryable: false, is_too_large: false }
    }

    pub fn is_not_found(&self) -> bool {
        self.status == Some(StatusCode::NOT_FOUND)
    }

    /// An interrupted response.
    pub fn interrupted(source: anyhow::Error) -> RequestError {
        RequestError { source, status: None, is_retryable: true, is_too_large: true }
    }
}

impl From<RequestError> for anyhow::Error {
    fn from(error: RequestError) -> anyhow::Error {
        error.source
    }
}

/// Parses a response in JSON.
pub fn parse_response<T: DeserializeOwned>(body: &[u8]) -> anyhow::Result<T> {
    serde_json::from_slice(body).context("cannot parse the response")
}

/// Normalizes an address to the start of URLs. It can be shown: [`api_client_builder`] sends its user and password.
pub fn normalize_address(address: &str) -> anyhow::Result<String> {
    Ok(without_credentials(&complete_address(address)?))
}

/// Adds the default scheme, which is HTTP. Credentials stay.
pub(crate) fn complete_address(address: &str) -> anyhow::Result<String> {
    let address = address.trim().trim_end_matches('/');
    let url = if address.contains("://") { address.to_owned() } else { format!("http://{address}") };
    let shown = without_credentials(address);
    ensure!(parse_http_url(&url).is_ok(), "invalid --address {shown:?}; expected a URL such as http://127.0.0.1:3100");
    Ok(url)
}

/// A user or password in the address takes precedence over the token.
fn find_authorization(server: &ConnectionArgs) -> anyhow::Result<Option<String>> {
    let url = parse_http_url(&complete_address(&server.address)?)?;
    if url.username().is_empty() && url.password().is_none() {
        return Ok(server.read_token()?.map(|token| format!("Bearer {token}")));
    }
    let login = model::percent::decode(&format!("{}:{}", url.username(), url.password().unwrap_or_default()));
    Ok(Some(format!("Basic {}", encode_base64(login.as_bytes()))))
}

/// Returns a client builder that sends the tenant, the token and the client certificate with every request.
pub fn api_client_builder(server: &ConnectionArgs) -> anyhow::Result<reqwest::ClientBuilder> {
    let builder = outbound::client_builder_with(&server.tls_config()).context("cannot use --ca-file or --cert-file")?;
    let mut headers = HeaderMap::new();
    if let Some(tenant) = server.tenant_name() {
        headers.insert(tenancy::TENANT_HEADER, tenant.parse().context("invalid --tenant")?);
    }
    if let Some(text) = find_authorization(server)? {
        let mut value = HeaderValue::try_from(text).context("the token must be a single line")?;
        value.set_sensitive(true);
        headers.insert(AUTHORIZATION, value);
    }
    Ok(builder.default_headers(headers))
}

pub(crate) fn is_web_page(response: &reqwest::Response) -> bool {
    response.headers().get(CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"text/html"))
}

/// Returns the error message in a response. Prometheus' API wraps it in JSON, Loki's does not.
fn error_text(body: &str) -> String {
    let json: Option<serde_json::Value> = serde_json::from_str(body).ok();
    let text = json.as_ref().and_then(|json| json.get("error")?.as_str()).unwrap_or(body);
    text.trim().to_owned()
}

impl ApiClient {
    pub fn new(server: &ConnectionArgs) -> anyhow::Result<ApiClient> {
        let address = normalize_address(&server.address)?;
        let http = api_client_builder(server)?.build()?;
        Ok(ApiClient {
            http,
            address,
            tenant: server.describe_tenant(),
            is_ouro: true,
            accepts_partial: false,
            other_tenant: None,
        })
    }

    /// For another system with the same APIs. It gets only the headers of `http`.
    pub fn from_parts(http: reqwest::Client, address: String) -> ApiClient {
        ApiClient {
            http,
            address,
            tenant: "the tenant".to_owned(),
            is_ouro: false,
            accepts_partial: false,
            other_tenant: None,
        }
    }

    /// With `true`, queries return the readable rows and a warning instead of failing.
    pub fn accept_partial(self, accepts_partial: bool) -> ApiClient {
        ApiClient { accepts_partial, ..self }
    }

    /// Returns a client with the same connections.
    pub fn for_tenant(&self, tenant: &model::TenantId) -> ApiClient {
        ApiClient {
            tenant: format!("tenant {:?}", tenant.as_str()),
            other_tenant: Some(tenant.clone()),
            ..self.clone()
        }
    }

    pub(crate) fn is_ouro(&self) -> bool {
        self.is_ouro
    }

    pub fn address(&self) -> &str {
        &self.address
    }

    pub fn describe_tenant(&self) -> &str {
        &self.tenant
    }

    pub async fn get(&self, path: &str, params: &[(&str, String)]) -> anyhow::Result<String> {
        self.fetch_text(self.request(path, params)?).await
    }

    pub async fn get_json<T: DeserializeOwned>(&self, path: &str, params: &[(&str, String)]) -> anyhow::Result<T> {
        parse_response(self.get(path, params).await?.as_bytes())
    }

    /// Sends a request that changes something, and returns the text of the response.
    pub async fn change(&self, method: Method, path: &str, body: String) -> anyhow::Result<String> {
        self.fetch_text(self.http.request(method, format!("{}{path}", self.address)).body(body)).await
    }

    /// Sends a request without a body. Returns the headers of the response, and its text.
    pub async fn call(&self, method: Method, path: &str) -> anyhow::Result<(HeaderMap, String)> {
        let request = self.http.request(method, format!("{}{path}", self.address));
        let response = self.send(request.timeout(REQUEST_TIMEOUT)).await?;
        Ok((response.headers().clone(), response.text().await?))
    }

    /// Sends a GET request with a header. The error tells whether to retry.
    pub async fn get_bytes(
        &self,
        path: &str,
        params: &[(&str, String)],
        (name, value): (&str, &str),
    ) -> Result<Bytes, RequestError> {
        let request = self.request(path, params)?.header(name, value).timeout(REQUEST_TIMEOUT);
        self.send(request).await?.bytes().await.map_err(|error| RequestError::interrupted(error.into()))
    }

    /// Sends a POST request. The response is read in chunks.
    pub async fn post(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        body: Vec<u8>,
    ) -> Result<reqwest::Response, RequestError> {
        let url = format!("{}{path}", self.address);
        let request = self.http.post(url).body(body);
        self.send(headers.iter().fold(request, |request, (name, value)| request.header(*name, *value))).await
    }

    /// Sends a GET request whose response may be endless. It is read in chunks.
    pub async fn open_stream(
        &self,
        path: &str,
        params: &[(&str, String)],
        accept: &str,
    ) -> Result<reqwest::Response, RequestError> {
        self.send(self.request(path, params)?.header("Accept", accept)).await
    }

    fn request(&self, path: &str, params: &[(&str, String)]) -> Result<reqwest::RequestBuilder, RequestError> {
        let mut url = reqwest::Url::parse_with_params(&format!("{}{path}", self.address), params)
            .with_context(|| format!("--address {} is not a URL", self.address))
            .map_err(RequestError::permanent)?;
        if self.accepts_partial {
            url.query_pairs_mut().append_pair("partial_response", "true");
        }
        Ok(self.http.get(url))
    }

    /// Boxed, because the future of each command would otherwise contain it.
    fn fetch_text(&self, request: reqwest::RequestBuilder) -> BoxFuture<'_, anyhow::Result<String>> {
        Box::pin(async move { Ok(self.send(request.timeout(REQUEST_TIMEOUT)).await?.text().await?) })
    }

    async fn send(&self, mut request: reqwest::RequestBuilder) -> Result<reqwest::Response, RequestError> {
        if let Some(tenant) = &self.other_tenant {
            request = request.header(tenancy::TENANT_HEADER, tenant.as_str());
        }
        let response = request.send().await.map_err(|error| {
            if let Some(text) = explain_tls_failure(&error, &self.address) {
                return RequestError::permanent(if self.is_ouro { anyhow!(text) } else { error.into() });
            }
            // Loki closes the connection if it cannot pass on an answer.
            let is_too_large = !error.is_connect() && (error.is_timeout() || !self.is_ouro);
            RequestError {
                source: anyhow::Error::from(error).context(self.unreachable_message()),
                status: None,
                is_retryable: true,
                is_too_large,
            }
        })?;
        let status = response.status();
        if status.is_success() && self.is_ouro && is_web_page(&response) {
            let advice = "check --address, and whether a proxy asks for a sign-in";
            return Err(RequestError::permanent(anyhow!("{} answered with a web page; {advice}", self.address)));
        }
        if status.is_success() {
            return Ok(response);
        }
        let text = response.text().await.unwrap_or_default();
        let advice = match status.as_u16() {
            401 if !self.is_ouro => " (see --source-tenant and --source-token-file)",
            404 if !self.is_ouro => " (check the path of the URL)",
            _ if !self.is_ouro => "",
            401 => " (commands take the token from OURO_TOKEN or --token-file)",
            403 if text.contains("X-Scope-OrgID") => " (commands name the tenant with --tenant)",
            // Ouro explains an unknown route, so something else has answered.
            404 if text.is_empty() => "this service does not have the route; check --address",
            _ => "",
        };
        let source = anyhow!("{} answered {}: {}{advice}", self.address, status.as_u16(), error_text(&text));
        // Ouro's errors name the exceeded limit. Those of other systems and their proxies have only a status in common.
        let is_too_large = match status.as_u16() {
            400 | 413 | 422 | 500 | 502 if !self.is_ouro => true,
            code => code == 504 || text.contains("limits."),
        };
        let is_retryable = status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS;
        Err(RequestError { source, status: Some(status), is_retryable, is_too_large })
    }

    fn unreachable_message(&self) -> String {
        let advice = if self.is_ouro { "; check that Ouro runs there, or set --address" } else { "" };
        format!("cannot connect to {}{advice}", self.address)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_need_no_scheme() {
        for (address, want) in [
            ("http://127.0.0.1:3100/", Some("http://127.0.0.1:3100")),
            ("127.0.0.1:3100", Some("http://127.0.0.1:3100")),
            (" localhost:3100 ", Some("http://localhost:3100")),
            ("[::1]:3100", Some("http://[::1]:3100")),
            ("https://logs.example.org/ouro", Some("https://logs.example.org/ouro")),
            ("ftp://x", None),
            ("", None),
            ("a b", None),
        ] {
            assert_eq!(normalize_address(address).ok().as_deref(), want, "{address:?}");
        }
    }

    #[test]
    fn error_messages_are_extracted() {
        assert_eq!(error_text("{\"status\":\"error\",\"error\":\"1:6: parse error\"}"), "1:6: parse error");
        assert_eq!(error_text("too many\n"), "too many");
    }
}
