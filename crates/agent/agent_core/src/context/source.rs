//! The surroundings of a source.

use crate::context::log_writer::LogWriter;
use crate::context::route::OutputRoute;
use crate::context::sample_writer::SampleWriter;
use crate::context::tenant_policy::TenantPolicy;
use crate::outbox::{Outbox, OverflowPolicy};
use crate::status::StatusBoard;
use model::Labels;
use node::{ProcessNode, StopSignal};
use std::sync::Arc;

/// Cheap to clone. Each source has its own.
#[derive(Clone)]
pub struct SourceContext {
    /// Runs the source's tasks. After its stop signal, a task commits what it has and ends; the outbox closes later.
    pub node: ProcessNode,
    /// Is set before that of `node` if the whole agent stops, and not if a reload ends the source.
    pub agent_stop: StopSignal,
    pub outbox: Outbox,
    pub status: StatusBoard,
    pub routes: Arc<[OutputRoute]>,
    pub samples: SampleWriter,
    /// A source of samples adds these to each series that lacks them, after its own relabeling.
    pub external_labels: Labels,
    pub tenants: TenantPolicy,
}

impl SourceContext {
    pub fn log_writer(&self, overflow: OverflowPolicy) -> LogWriter {
        LogWriter::new(self.outbox.clone(), self.status.clone(), Arc::clone(&self.routes), overflow)
    }
}
