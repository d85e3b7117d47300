//! The state of the agent at one moment.

use model::TenantId;
use outbox::{Outbox, QueueReport};
use serde::Serialize;
use source_status::{LossCount, SourceReport, StatusBoard};

#[derive(Clone)]
pub struct StatusSource {
    pub board: StatusBoard,
    pub outbox: Outbox,
    /// Where rows are sent, without credentials.
    pub addresses: Vec<String>,
}

/// The body of `/status.json`.
#[derive(Debug, Default, Serialize)]
pub struct StatusSnapshot {
    /// Unix milliseconds.
    pub time: i64,
    pub addresses: Vec<String>,
    pub sent_lines: u64,
    pub sent_samples: u64,
    pub sent_spans: u64,
    /// Lines that stages have dropped.
    pub filtered_lines: u64,
    pub sources: Vec<SourceReport>,
    pub queues: Vec<QueueReport>,
    pub losses: Vec<LossCount>,
}

impl StatusSource {
    pub fn snapshot(&self) -> StatusSnapshot {
        StatusSnapshot {
            time: model::clock::unix_millis(),
            addresses: self.addresses.clone(),
            sent_lines: self.outbox.sent_lines(),
            sent_samples: self.outbox.sent_samples(),
            sent_spans: self.outbox.sent_spans(),
            filtered_lines: self.board.filtered_lines(),
            sources: self.board.sources(),
            queues: self.outbox.queues(),
            losses: self.board.losses(),
        }
    }
}

impl StatusSnapshot {
    /// Whole seconds since a time in Unix milliseconds.
    pub fn seconds_since(&self, time: i64) -> u64 {
        u64::try_from((self.time - time) / 1000).unwrap_or(0)
    }

    /// How long the oldest body of a queue has waited.
    pub fn queue_age_seconds(&self, queue: &QueueReport) -> u64 {
        self.seconds_since(queue.waiting_since as i64 * 1000)
    }
}

/// Empty for the default tenant.
pub fn tenant_name(tenant: &Option<TenantId>) -> &str {
    tenant.as_ref().map_or("", TenantId::as_str)
}
