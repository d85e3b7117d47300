//! Pushes a body and retries until the result is definite.

use crate::args::TargetArgs;
use crate::corpus::{BodyGenerator, PushBody};
use crate::counters::LoadCounters;
use crate::state::BodyOutcome;
use crate::urls::TargetUrls;
use anyhow::Context;
use outbound::backoff::{RetryBackoff, retry_after};
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use reqwest::{Client, Response, StatusCode};
use spans::otlp::repeated;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// The header with the tenant.
pub const TENANT_HEADER: &str = "x-scope-orgid";

pub const MIN_RETRY_PAUSE: Duration = Duration::from_millis(10);
pub const RETRY_BACKOFF: RetryBackoff = RetryBackoff::new(Duration::from_millis(100), Duration::from_secs(5));

/// Pushes bodies to the target.
pub struct PushSender {
    pub client: Client,
    pub urls: TargetUrls,
    pub path: String,
    pub headers: HeaderMap,
    pub counters: Arc<LoadCounters>,
    pub in_flight: Semaphore,
    pub give_up: Duration,
    /// Whether the target must report the number of written samples (remote write 2.0).
    pub expects_written_count: bool,
    /// Whether the target reports refused rows in a successful response.
    pub is_otlp: bool,
}

/// The result of one attempt.
enum AttemptResult {
    Done(BodyOutcome),
    Retry { pause: Option<Duration>, is_not_stored: bool },
}

impl PushSender {
    pub fn new(
        corpus: &BodyGenerator,
        target: &TargetArgs,
        timeout: Duration,
        in_flight: usize,
        counters: Arc<LoadCounters>,
    ) -> anyhow::Result<PushSender> {
        let headers = corpus.headers().iter();
        Ok(PushSender {
            client: build_client(target, timeout)?,
            urls: TargetUrls::new(&target.push, target.target.as_ref(), "--push")?,
            path: corpus.path().to_owned(),
            headers: headers
                .map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)))
                .collect(),
            counters,
            in_flight: Semaphore::new(in_flight),
            give_up: target.give_up,
            expects_written_count: matches!(corpus, BodyGenerator::Metrics(metrics) if metrics.rw2()),
            is_otlp: matches!(corpus, BodyGenerator::Traces(_)),
        })
    }

    /// Sends a body, and retries with the same bytes while the target is unavailable or refuses it temporarily.
    pub async fn send(&self, tenant: &HeaderValue, body: &PushBody) -> BodyOutcome {
        let mut first_failure = None;
        let mut backoff = RETRY_BACKOFF;
        let mut all_certain = true;
        let outcome = loop {
            let (asked, certain) = match self.attempt(tenant, body).await {
                AttemptResult::Done(outcome) => break outcome,
                AttemptResult::Retry { pause, is_not_stored } => (pause, is_not_stored),
            };
            if first_failure.is_none() {
                self.counters.retrying_lanes.fetch_add(1, Relaxed);
            }
            all_certain &= certain;
            let since = first_failure.get_or_insert_with(Instant::now).elapsed();
            let next = asked.unwrap_or(backoff.next_pause()).max(MIN_RETRY_PAUSE);
            if since + next > self.give_up {
                self.counters.count_error("given up", &format!("after {} s", since.as_secs()));
                break if all_certain { BodyOutcome::Refused } else { BodyOutcome::Maybe };
            }
            tokio::time::sleep(next).await;
        };
        if first_failure.is_some() {
            self.counters.retrying_lanes.fetch_sub(1, Relaxed);
        }
        match outcome {
            // An earlier attempt without a response may have stored the rows, even if a later attempt was refused.
            BodyOutcome::Refused if !all_certain => BodyOutcome::Maybe,
            outcome => outcome,
        }
    }

    async fn attempt(&self, tenant: &HeaderValue, body: &PushBody) -> AttemptResult {
        let Ok(_permit) = self.in_flight.acquire().await else { return AttemptResult::Done(BodyOutcome::Refused) };
        let url = format!("{}{}", self.urls.next(), self.path);
        let request = self.client.post(url).headers(self.headers.clone()).header(TENANT_HEADER, tenant.clone());
        let start = Instant::now();
        match request.body(body.payload.clone()).send().await {
            Ok(response) if response.status().is_success() => self.handle_success(response, body, start).await,
            Ok(response) => self.handle_refusal(response).await,
            Err(error) => {
                self.counters.count_error(failure_kind(&error), &error_chain(&error));
                // If the connection failed, nothing was stored.
                AttemptResult::Retry { pause: None, is_not_stored: error.is_connect() }
            }
        }
    }

    async fn handle_success(&self, response: Response, body: &PushBody, start: Instant) -> AttemptResult {
        let written = response.headers().get("x-prometheus-remote-write-samples-written").cloned();
        let answer = match response.bytes().await {
            Ok(answer) => answer,
            Err(error) => {
                self.counters.count_error(failure_kind(&error), &error_chain(&error));
                return AttemptResult::Retry { pause: None, is_not_stored: false };
            }
        };
        if let Some(why) = find_partial_success(&answer).filter(|_| self.is_otlp) {
            self.counters.count_error("partial success", &String::from_utf8_lossy(why));
            return AttemptResult::Done(BodyOutcome::Maybe);
        }
        self.counters.count_push(body.rows, body.raw_len, body.payload.len(), start.elapsed());
        let written = written.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
        match written.as_deref().map(str::parse::<u32>) {
            Some(Ok(written)) if written == body.rows => AttemptResult::Done(BodyOutcome::Acked),
            None if !self.expects_written_count => AttemptResult::Done(BodyOutcome::Acked),
            _ => {
                let said = written.unwrap_or_else(|| "nothing".into());
                self.counters
                    .count_error("samples written", &format!("sent {}, the response reports {said}", body.rows));
                AttemptResult::Done(if said == "nothing" { BodyOutcome::Acked } else { BodyOutcome::Maybe })
            }
        }
    }

    async fn handle_refusal(&self, response: Response) -> AttemptResult {
        let status = response.status();
        let pause = retry_after(response.headers());
        let text = response.text().await.unwrap_or_default();
        self.counters.count_error(&status.as_u16().to_string(), &text);
        match status {
            StatusCode::TOO_MANY_REQUESTS => AttemptResult::Retry { pause, is_not_stored: true },
            status if status.is_server_error() => AttemptResult::Retry { pause, is_not_stored: false },
            // The valid rows of such a push may be stored.
            StatusCode::BAD_REQUEST => AttemptResult::Done(BodyOutcome::Maybe),
            _ => AttemptResult::Done(BodyOutcome::Refused),
        }
    }
}

/// Returns the error text in an OTLP response: `partial_success = 1 {error_message = 2}`.
fn find_partial_success(answer: &[u8]) -> Option<&[u8]> {
    repeated(repeated(answer, 1).next()?.ok()?, 2).next()?.ok()
}

/// Creates a client with the certificates and headers of the command line.
pub fn build_client(reading: &TargetArgs, timeout: Duration) -> anyhow::Result<Client> {
    let mut headers = HeaderMap::new();
    for header in &reading.headers {
        let (name, value) = header.split_once(':').with_context(|| format!("header {header:?} has no colon"))?;
        headers.append(name.trim().parse::<HeaderName>()?, value.trim().parse()?);
    }
    let mut builder = outbound::client_builder().default_headers(headers).timeout(timeout).connect_timeout(timeout);
    if let Some(path) = &reading.ca {
        let pem = std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
        builder = builder.tls_certs_merge(reqwest::Certificate::from_pem_bundle(&pem)?);
    }
    Ok(builder.build()?)
}

/// Classifies a connection error.
pub fn failure_kind(error: &reqwest::Error) -> &'static str {
    match error {
        error if error.is_timeout() => "time-out",
        error if error.is_connect() => "cannot connect",
        _ => "connection lost",
    }
}

/// Formats an error's causes, without the URL.
pub fn error_chain(error: &reqwest::Error) -> String {
    let mut text = String::new();
    let mut source: Option<&dyn std::error::Error> = std::error::Error::source(error);
    while let Some(cause) = source {
        text.push_str(if text.is_empty() { "" } else { ": " });
        text.push_str(&cause.to_string());
        source = cause.source();
    }
    if text.is_empty() { error.to_string() } else { text }
}
