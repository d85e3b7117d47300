//! The state of the agent at one moment.

use agent_core::outbox::{Outbox, QueueDiskReport, QueueReport};
use agent_core::status::{LossCount, SourceReport, StatusBoard};
use model::TenantId;
use serde::Serialize;
use tokio::sync::watch;

#[derive(Clone)]
pub struct StatusSource {
    pub board: StatusBoard,
    pub outbox: Outbox,
    pub view: watch::Receiver<StatusView>,
}

/// What the status needs to know of the current plan.
#[derive(Default)]
pub struct StatusView {
    /// Where rows are sent, without credentials.
    pub addresses: Vec<String>,
    pub is_public: bool,
    /// Whether the sources of the first plan run.
    pub is_started: bool,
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
    pub disk: QueueDiskReport,
    pub losses: Vec<LossCount>,
}

impl StatusSource {
    pub fn snapshot(&self) -> StatusSnapshot {
        StatusSnapshot {
            time: model::clock::unix_millis(),
            addresses: self.view.borrow().addresses.clone(),
            sent_lines: self.outbox.sent_lines(),
            sent_samples: self.outbox.sent_samples(),
            sent_spans: self.outbox.sent_spans(),
            filtered_lines: self.board.filtered_lines(),
            sources: self.board.sources(),
            queues: self.outbox.queues(),
            disk: self.outbox.disk(),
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
