//! Sends one request, and judges its response.

use super::outcome::{FAILED_BY_PATTERN, ProbeFailure, ProbeValues};
use super::target::{HttpCheck, TcpCheck};
use super::tcp::resolve_host;
use futures::future::join_all;
use line_reading::is_check_request;
use outbound::{AddressPolicy, HttpClient};
use reqwest::Response;
use reqwest::header::HeaderMap;
use std::sync::{Arc, Mutex};
use tokio::time::{Instant, timeout_at};
use url::Url;

/// Many access logs have no user agent, but nearly all have the query. `line_reading` knows a check by this name.
const PROBE_MARK: &str = "ouro_probe";
const MAX_MATCHED_BYTES: usize = 1 << 20;
/// The probe of a mirror must not download a whole disk image each time.
const MAX_READ_BYTES: usize = 16 << 20;
const STATUS_CODE: &str = "probe_http_status_code";
const USES_TLS: &str = "probe_http_ssl";
const CONTENT_LENGTH: &str = "probe_http_content_length";
/// By this, the server takes a response in chunks out of the bytes that a service has delivered.
const BODY_LENGTH: &str = "probe_http_uncompressed_body_length";
pub const REDIRECTS: &str = "probe_http_redirects";
/// These two tell the server which sources have a probe among their visits.
const CACHED: &str = "probe_http_cached";
const REDIRECTED_TO_CHECK: &str = "probe_http_redirected_to_check";
/// RFC 9211's, and those of common caches.
const CACHE_HEADERS: [&str; 4] = ["cache-status", "x-cache", "x-cache-status", "cf-cache-status"];
/// By these, the server takes the request without the mark out of a service's visits.
const TRIAL_METRICS: [(&str, &str); 2] =
    [("probe_http_trial_status_code", STATUS_CODE), ("probe_http_trial_redirects", REDIRECTS)];
/// A page with a time or a token has about the same size each time.
const TOLERATED_SIZE_SHARE: f64 = 0.1;
const TOLERATED_SIZE_BYTES: f64 = 16.0;

impl HttpCheck {
    pub fn policy(&self) -> AddressPolicy<'_> {
        self.allowed_networks.as_deref().map_or(AddressPolicy::Any, AddressPolicy::PublicAnd)
    }

    /// Appends the target of each redirect to `redirects`.
    pub async fn run(&self, values: &mut ProbeValues, redirects: Arc<Mutex<Vec<Url>>>) -> Result<(), ProbeFailure> {
        values.extend([STATUS_CODE, USES_TLS, CONTENT_LENGTH, FAILED_BY_PATTERN].map(|name| (name, 0.0)));
        if !self.has_proxy() {
            resolve_host(self.url.host_str().unwrap_or_default(), 0, self.policy(), values).await?;
        }

        // A connection that stayed open would hide an expired certificate, or a server that accepts no more.
        let client = HttpClient::new(self.connection.clone());
        let mut request = client.request(self.method.clone(), self.url.as_str())?.accept_cookies();
        if self.marks_requests {
            request = request.mark_query(PROBE_MARK);
        }
        let response = request.note_redirects(redirects).send_within(self.policy()).await?;
        let status = response.status().as_u16();
        values.insert(STATUS_CODE, status.into());
        values.insert(USES_TLS, (response.url().scheme() == "https").into());
        values.insert(CONTENT_LENGTH, response.content_length().map_or(-1.0, |bytes| bytes as f64));
        if is_from_cache(response.headers()) {
            values.insert(CACHED, 1.0);
        }
        if is_check_request(response.url().path(), "") && !is_check_request(self.url.path(), "") {
            values.insert(REDIRECTED_TO_CHECK, 1.0);
        }
        if !self.valid_statuses.contains(&status) {
            return Err(ProbeFailure::Status(status));
        }

        // A tenant's server could otherwise make the agent hold a body for each of its targets.
        if self.allowed_networks.is_some() {
            return Ok(());
        }
        let (body, read_bytes) = read_body(response).await.map_err(|error| ProbeFailure::from_cause(&error))?;
        values.insert(BODY_LENGTH, read_bytes as f64);
        if !self.body_patterns.iter().all(|pattern| pattern.is_match(&String::from_utf8_lossy(&body))) {
            values.insert(FAILED_BY_PATTERN, 1.0);
            return Err(ProbeFailure::UnexpectedResponse);
        }
        Ok(())
    }

    /// Returns the earliest expiry among all servers on the way, because a visitor needs each of them. The HTTP client
    /// does not show their chains, so this takes connections of its own.
    pub async fn read_expiry(&self, mut urls: Vec<Url>, deadline: Instant) -> Option<f64> {
        if self.has_proxy() {
            return None;
        }
        urls.push(self.url.clone());
        urls.sort();
        urls.dedup_by_key(|url| url.origin());

        let checks = urls.iter().map(|url| TcpCheck::for_url(url, self.connection.tls.clone(), Vec::new()));
        let expiries = join_all(checks.map(|check| timeout_at(deadline, check.read_expiry(self.policy())))).await;
        expiries.into_iter().filter_map(|expiry| expiry.ok()?).reduce(f64::min)
    }

    fn has_proxy(&self) -> bool {
        self.connection.proxy_url.is_some() || self.connection.proxy_from_environment
    }
}

fn is_from_cache(headers: &HeaderMap) -> bool {
    let text_of = |name| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    text_of("age").parse::<u64>().is_ok_and(|seconds| seconds > 0)
        || CACHE_HEADERS.iter().any(|name| text_of(name).to_ascii_lowercase().contains("hit"))
}

/// Whether two attempts seem to have reached the same page.
pub fn is_same_answer(one: &ProbeValues, other: &ProbeValues) -> bool {
    let [size, other_size] = [one, other].map(|values| values.get(CONTENT_LENGTH).copied().unwrap_or(0.0));
    [STATUS_CODE, REDIRECTS, USES_TLS, FAILED_BY_PATTERN].iter().all(|name| one.get(name) == other.get(name))
        && (size - other_size).abs() <= TOLERATED_SIZE_BYTES + TOLERATED_SIZE_SHARE * size.max(other_size)
}

/// Returns the series that tell of an attempt which has repeated another without the mark.
pub fn describe_trial(unmarked: &ProbeValues) -> ProbeValues {
    TRIAL_METRICS.iter().filter_map(|(name, source)| Some((*name, *unmarked.get(source)?))).collect()
}

/// Returns the beginning of a body, and how many bytes were read. The rest is read to see whether it is cut off.
async fn read_body(mut response: Response) -> reqwest::Result<(Vec<u8>, usize)> {
    let is_too_long = response.content_length().is_some_and(|bytes| bytes > MAX_READ_BYTES as u64);
    let max_bytes = if is_too_long { MAX_MATCHED_BYTES } else { MAX_READ_BYTES };

    let mut beginning = Vec::new();
    let mut read_bytes = 0;
    while read_bytes < max_bytes
        && let Some(chunk) = response.chunk().await?
    {
        read_bytes += chunk.len();
        let room = MAX_MATCHED_BYTES - beginning.len();
        beginning.extend_from_slice(&chunk[..chunk.len().min(room)]);
    }
    Ok((beginning, read_bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cache_is_known_by_its_headers() {
        for (name, value, expected) in [
            ("age", "12", true),
            ("age", "0", false),
            ("x-cache", "MISS, HIT", true),
            ("cf-cache-status", "DYNAMIC", false),
            ("cache-status", "Caddy; hit", true),
        ] {
            let headers = HeaderMap::from_iter([(name.parse().expect("a name"), value.parse().expect("a value"))]);
            assert_eq!(is_from_cache(&headers), expected, "{name}: {value}");
        }
    }
}
