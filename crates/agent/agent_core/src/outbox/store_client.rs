//! Pushes to one destination, and accepts only the answers of a store.
//!
//! Some answers, such as a bare 200, may come from a store or from a proxy's default route. A default route answers
//! all requests alike. So the client then sends a probe: a request without rows that a store answers differently.

use crate::outbox::body::{BodyFormat, QueueKey, RequestEncoding};
use crate::outbox::destination::{Destination, DestinationUrl};
use crate::outbox::reply::{PushReply, ReplyHead, ReplyOrigin, ReplyOutcome};
use bytes::Bytes;
use model::lock;
use outbound::backoff::retry_after;
use outbound::{HttpClient, OutboundError};
use reqwest::{Method, StatusCode};
use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;

/// Requests in flight to one destination, for all its queues.
const MAX_REQUESTS: usize = 16;
const MAX_REPLY_BYTES: usize = 64 << 10;
/// After a probe, successes with the same head need no further one for this long.
const PROBE_INTERVAL: Duration = Duration::from_secs(60);
/// A balancer may alternate between a store and something else.
const PROBES_PER_REFUSAL: usize = 2;
/// Neither Snappy nor protobuf.
const INVALID_BODY: &[u8] = &[0xff; 16];
const REQUEST_ID_DIGITS: usize = 32;

pub struct StoreClient {
    pub destination: Destination,
    pub permits: Semaphore,
    client: HttpClient,
    /// Each format has its own path, which a proxy may route elsewhere.
    last_probes: Mutex<HashMap<BodyFormat, ProbeResult>>,
    is_replaced: watch::Sender<bool>,
}

#[derive(Clone, PartialEq, Eq)]
enum ProbeResult {
    Passed { head: ReplyHead, at: Instant },
    Failed,
}

impl StoreClient {
    pub fn new(destination: Destination) -> StoreClient {
        StoreClient {
            client: HttpClient::new(destination.http.clone()),
            destination,
            permits: Semaphore::new(MAX_REQUESTS),
            last_probes: Mutex::default(),
            is_replaced: watch::Sender::new(false),
        }
    }

    /// Ends the pushes in flight, which may wait for a wrong address.
    pub fn abandon_pushes(&self) {
        self.is_replaced.send_replace(true);
    }

    pub async fn push(&self, queue: &QueueKey, encoding: RequestEncoding, body: Bytes) -> ReplyOutcome {
        let mut is_replaced = self.is_replaced.subscribe();
        let result = tokio::select! {
            biased;
            _ = is_replaced.wait_for(|is_replaced| *is_replaced) => Err("the destination has changed".to_owned()),
            result = self.try_push(queue, encoding, body) => result,
        };
        result.unwrap_or_else(|why| ReplyOutcome::Retry { why, after: None })
    }

    async fn try_push(&self, queue: &QueueKey, encoding: RequestEncoding, body: Bytes) -> Result<ReplyOutcome, String> {
        let last_probe = lock(&self.last_probes).get(&queue.format).cloned();
        let reply = self.send(Method::POST, queue, encoding, body).await?;
        let outcome = reply.outcome(queue.format);
        if matches!(outcome, ReplyOutcome::Retry { .. }) {
            return Ok(outcome);
        }

        let expects_ouro = matches!(self.destination.url, DestinationUrl::Server(_));
        let is_store = match reply.origin(queue.format, expects_ouro) {
            ReplyOrigin::Store => true,
            // Probes need a large future, which most pushes should not carry.
            ReplyOrigin::Unknown => Box::pin(self.confirm_reply(queue, &reply, last_probe)).await?,
            ReplyOrigin::NotStore => false,
        };
        match is_store {
            true => Ok(outcome),
            false => Err(format!("{} (not the answer of a store; check the address and the proxy)", reply.describe())),
        }
    }

    /// `last_probe` is from before the push.
    async fn confirm_reply(
        &self,
        queue: &QueueKey,
        reply: &PushReply,
        last_probe: Option<ProbeResult>,
    ) -> Result<bool, String> {
        if let Some(ProbeResult::Passed { head, at }) = &last_probe
            && reply.is_success()
            && *head == reply.head
            && at.elapsed() < PROBE_INTERVAL
        {
            return Ok(true);
        }

        let has_passed = match reply.is_success() {
            true => self.rejects_invalid_requests(queue, &reply.head).await?,
            false => self.accepts_valid_requests(queue).await?,
        };
        // A route that was wrong may have been corrected between the push and the probe, so that push is repeated.
        let was_wrong = last_probe == Some(ProbeResult::Failed);
        let mut probes = lock(&self.last_probes);
        match (has_passed, was_wrong) {
            (false, _) => probes.insert(queue.format, ProbeResult::Failed),
            (true, true) => probes.remove(&queue.format),
            (true, false) => {
                probes.insert(queue.format, ProbeResult::Passed { head: reply.head.clone(), at: Instant::now() })
            }
        };
        Ok(has_passed && !was_wrong)
    }

    /// Tries GET first, which stores do not count as a failed push.
    async fn rejects_invalid_requests(&self, queue: &QueueKey, success: &ReplyHead) -> Result<bool, String> {
        for (method, body) in [(Method::GET, Bytes::new()), (Method::POST, Bytes::from_static(INVALID_BODY))] {
            let reply = self.send(method, queue, RequestEncoding::Protobuf, body).await?;
            // An Ouro whose request ids arrive has not given a success without one.
            let is_other_program = reply.head.has_request_id && !success.has_request_id;
            if reply.is_rejection() && !is_other_program {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn accepts_valid_requests(&self, queue: &QueueKey) -> Result<bool, String> {
        let empty_push = if queue.format.is_otlp() { Bytes::new() } else { encoding::snappy::compress(&[]).into() };
        let probe = |method, body| self.send(method, queue, RequestEncoding::Protobuf, body);
        for _ in 0..PROBES_PER_REFUSAL {
            let knows_path = probe(Method::GET, Bytes::new()).await?.head.status == StatusCode::METHOD_NOT_ALLOWED;
            if !knows_path && !probe(Method::POST, empty_push.clone()).await?.suits_empty_push() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn send(
        &self,
        method: Method,
        queue: &QueueKey,
        encoding: RequestEncoding,
        body: Bytes,
    ) -> Result<PushReply, String> {
        let describe = |error: OutboundError| format!("{}: {error}", self.destination.url.redacted());
        let request =
            self.destination.begin_request(&self.client, method, queue.tenant.as_ref(), queue.format, encoding);
        let mut response = request.map_err(describe)?.body(body).send().await.map_err(describe)?;

        let mut body = Vec::new();
        let read = outbound::read_up_to(&mut response, MAX_REPLY_BYTES, &mut body).await;
        // A server may reset the connection after it has refused a request unread.
        if response.status().is_success() {
            read.map_err(|error| describe(error.into()))?;
        }

        let header = |name: &str| response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or("");
        let id = header("x-request-id");
        let head = ReplyHead {
            status: response.status().as_u16(),
            content_type: header("content-type").to_owned(),
            server: header("server").to_owned(),
            has_request_id: id.len() == REQUEST_ID_DIGITS && id.bytes().all(|byte| byte.is_ascii_hexdigit()),
        };
        Ok(PushReply { head, retry_after: retry_after(response.headers()), body })
    }
}
