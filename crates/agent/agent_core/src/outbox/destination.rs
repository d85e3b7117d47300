//! A server that bodies are sent to.

use crate::outbox::body::{BodyFormat, RequestEncoding};
use model::TenantId;
use outbound::{ConnectionConfig, HttpClient, OutboundError, OutboundRequest};
use reqwest::Method;
use reqwest::header::{CONTENT_ENCODING, CONTENT_TYPE};
use std::sync::Arc;
use std::time::Duration;

/// Maximum time for a response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, PartialEq, Eq)]
pub struct Destination {
    pub name: Arc<str>,
    pub url: DestinationUrl,
    /// The tenant of bodies that name none. Without it the server decides, for example by the token.
    pub tenant: Option<TenantId>,
    pub(crate) http: ConnectionConfig,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DestinationUrl {
    /// The address of an Ouro, which takes all formats. It has no slash at its end.
    Server(String),
    /// The whole URL for one format.
    Endpoint(String),
}

impl Destination {
    pub fn new(name: &str, url: DestinationUrl, tenant: Option<TenantId>, http: ConnectionConfig) -> Destination {
        // A redirect may turn the push into a GET, whose success would lose the rows.
        let http = ConnectionConfig { follow_redirects: false, ..http };
        Destination { name: name.into(), url, tenant, http }
    }

    pub(crate) fn begin_request(
        &self,
        client: &HttpClient,
        method: Method,
        tenant: Option<&TenantId>,
        format: BodyFormat,
        encoding: RequestEncoding,
    ) -> Result<OutboundRequest, OutboundError> {
        let mut request = client.request(method, &self.url.for_format(format))?.timeout(REQUEST_TIMEOUT);
        if let Some(tenant) = tenant.or(self.tenant.as_ref()) {
            request = request.header(tenancy::TENANT_HEADER, tenant.as_str());
        }
        if format == BodyFormat::RemoteWrite {
            request = request.header(CONTENT_ENCODING, "snappy").header("X-Prometheus-Remote-Write-Version", "0.1.0");
        }
        if matches!(encoding, RequestEncoding::GzipProtobuf | RequestEncoding::GzipJson) {
            request = request.header(CONTENT_ENCODING, "gzip");
        }
        let is_json = matches!(encoding, RequestEncoding::Json | RequestEncoding::GzipJson);
        Ok(request.header(CONTENT_TYPE, if is_json { "application/json" } else { "application/x-protobuf" }))
    }
}

impl DestinationUrl {
    fn for_format(&self, format: BodyFormat) -> String {
        let path = match format {
            BodyFormat::LokiPush => "/loki/api/v1/push",
            BodyFormat::RemoteWrite => "/api/v1/push",
            BodyFormat::OtlpLogs => "/otlp/v1/logs",
            BodyFormat::OtlpMetrics => "/otlp/v1/metrics",
            BodyFormat::OtlpTraces => "/otlp/v1/traces",
        };
        match self {
            DestinationUrl::Server(address) => format!("{address}{path}"),
            DestinationUrl::Endpoint(url) => url.clone(),
        }
    }

    /// The URL without its credentials and query.
    pub fn redacted(&self) -> String {
        let (DestinationUrl::Server(url) | DestinationUrl::Endpoint(url)) = self;
        let Ok(url) = reqwest::Url::parse(url) else { return String::new() };
        format!("{}{}", url.origin().ascii_serialization(), url.path().trim_end_matches('/'))
    }
}
