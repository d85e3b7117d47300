//! Refuses the batches of a tenant that sends more than its shard can take, before its neighbours would notice.
//!
//! `backlogs` limits the rows that wait for the encoders, and `journal_shares` divides the end of each replica's
//! journal. Both treat each signal of a tenant apart, so that a flood of lines does not stop its samples.

mod backlogs;
mod journal_shares;

use crate::error::IngesterError;
use crate::settings::IngesterSettings;
use backlogs::TenantBacklogs;
use consensus::{ByteCharge, ByteGauge, RaftGroup};
use journal_shares::ReplicaJournals;
use model::{ByteSize, ShardId, Signal, TenantId, lock};
use node::{ProcessFault, ProcessHealth, ProcessNode, WorkKind};
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use telemetry::Exposition;
use tokio::time::Instant;
use wire::batch::ShardBatch;

pub type TenantSignal = (TenantId, Signal);

pub struct TenantAdmission {
    health: ProcessHealth,
    backlogs: Mutex<TenantBacklogs>,
    journals: Mutex<ReplicaJournals>,
    in_flight: Mutex<HashMap<(TenantId, ShardId), Arc<ByteGauge>>>,
    /// For all tenants of a shard.
    in_flight_limit: ByteSize,
}

impl TenantAdmission {
    pub fn new(settings: &IngesterSettings, node: &ProcessNode) -> TenantAdmission {
        let threads = node.compute().threads(WorkKind::Flushes);
        TenantAdmission {
            health: node.health().clone(),
            backlogs: Mutex::new(TenantBacklogs::new(settings, threads)),
            journals: Mutex::default(),
            in_flight: Mutex::default(),
            in_flight_limit: settings.memory.in_flight.min(settings.consensus.max_uncommitted),
        }
    }

    /// Call it once for each batch, before that is logged, and keep the charges until it is.
    pub fn admit(&self, group: &RaftGroup, batch: &ShardBatch) -> Result<Vec<ByteCharge>, IngesterError> {
        let sender = (batch.header.tenant.clone(), batch.header.format.signal());
        lock(&self.backlogs).check(&sender)?;
        let bytes = batch.payload.len() as u64;
        let fills = group.journal_fills();
        lock(&self.journals).charge(&sender, bytes, &fills, self.is_store_away())
    }

    /// Leaves half of the memory for batches in flight to other tenants.
    pub fn charge_in_flight(&self, shard: ShardId, batch: &ShardBatch) -> Result<ByteCharge, IngesterError> {
        let tenant = &batch.header.tenant;
        let limit = self.in_flight_limit;
        let mut gauges = lock(&self.in_flight);
        gauges.retain(|_, gauge| gauge.used() > 0);
        let gauge = gauges.entry((tenant.clone(), shard)).or_default();
        ByteCharge::try_new(gauge, batch.payload.len() as u64, limit.0 / 2)
            .map_err(|_| IngesterError::TenantInFlight { tenant: tenant.clone(), limit })
    }

    /// Takes the bytes of all full row groups that lack their part.
    pub fn update_backlogs(&self, bytes: HashMap<TenantSignal, u64>) {
        lock(&self.backlogs).update(bytes, self.is_store_away(), Instant::now());
    }

    /// Whether a backlog may wait for something other than the encoders.
    pub fn is_stalled(&self, sender: &TenantSignal) -> bool {
        self.is_store_away() || lock(&self.backlogs).is_stalled(sender, Instant::now())
    }

    fn is_store_away(&self) -> bool {
        self.health.has_fault(ProcessFault::Upload)
    }

    /// How many batches have exceeded a share of a journal.
    pub fn count_journal_refusals(&self) -> u64 {
        lock(&self.journals).refusals
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        let bytes = lock(&self.backlogs).total_bytes() as f64;
        out.gauge(
            "ouro_head_backlog_bytes",
            "Lines and spans that wait for the encoders, before compression.",
            &[],
            bytes,
        );
    }
}
