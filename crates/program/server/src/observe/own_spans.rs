//! Stores Ouro's own spans as tenant `ouro`. It is a task of its own, so that it never delays `traces.url`.

use crate::observe::destination::PushDestination;
use crate::observe::span_export::{MAX_SPANS_PER_REQUEST, encode_request};
use outbound::backoff::RetryBackoff;
use std::time::Duration;
use telemetry::{CapturedSpan, CapturedSpans};
use tokio::sync::mpsc;

/// No more are stored in one interval, since any client can ask for its requests to be traced.
pub const MAX_WAITING_SPANS: usize = 8192;
/// A cluster refuses spans throughout an upgrade, and each attempt counts as a failed push there.
const MAX_PAUSE_INTERVALS: u32 = 32;

pub struct OwnSpanWriter {
    pub waiting: mpsc::Receiver<CapturedSpan>,
    pub counters: &'static CapturedSpans,
    pub destination: PushDestination,
    pub resource: Vec<(&'static str, String)>,
    pub interval: Duration,
}

impl OwnSpanWriter {
    pub async fn run(mut self) {
        loop {
            tokio::time::sleep(self.interval).await;
            let spans: Vec<_> = std::iter::from_fn(|| self.waiting.try_recv().ok()).take(MAX_WAITING_SPANS).collect();
            for batch in spans.chunks(MAX_SPANS_PER_REQUEST) {
                self.push(batch).await;
            }
        }
    }

    /// Retries with the same bytes, which a shard stores once.
    async fn push(&mut self, spans: &[CapturedSpan]) {
        let body = encoding::snappy::compress(&encode_request(&self.resource, spans));
        let mut backoff = RetryBackoff::new(self.interval, self.interval.saturating_mul(MAX_PAUSE_INTERVALS));
        while let Err(failure) = self.destination.send("/otlp/v1/traces", body.clone()).await {
            if !failure.is_transient {
                return self.counters.count_dropped(spans.len());
            }
            tokio::time::sleep(backoff.next_pause()).await;
        }
    }
}
