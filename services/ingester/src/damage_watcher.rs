//! Reports damaged replicas as a fault of the process, and keeps their shards working. The Raft host repairs them.
//!
//! Rows that it cannot repair become a gap of the catalog.

use crate::control::ControlReplica;
use crate::error::IngesterError;
use crate::ingester::Ingester;
use crate::open_shards::OpenShards;
use crate::salvage::read_batch_headers;
use crate::shard::LocalShard;
use consensus::{RaftGroup, ReplicaDamage};
use control::catalog::{CatalogCommand, CatalogGap};
use model::GroupId;
use model::clock::unix_millis;
use node::{ProcessFault, ProcessNode, WorkKind};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// A flush soon removes a lost entry from its log, and an operator should still learn of it.
const LOSS_HOLD_TIME: Duration = Duration::from_secs(3600);

pub(crate) struct DamageWatcher {
    ingester: Ingester,
    shards: Arc<OpenShards>,
    node: ProcessNode,
    /// The damaged entries of the last check, and whether each was lost.
    known_entries: BTreeSet<(GroupId, u64, bool)>,
    last_loss: Option<(Instant, String)>,
}

impl DamageWatcher {
    pub(crate) fn new(ingester: Ingester, shards: Arc<OpenShards>, node: ProcessNode) -> DamageWatcher {
        DamageWatcher { ingester, shards, node, known_entries: BTreeSet::new(), last_loss: None }
    }

    pub(crate) async fn run(mut self) {
        loop {
            node::sleep_aligned(CHECK_INTERVAL).await;
            let newly_damaged = self.report_damage();
            for shard in self.shards.all().into_iter().filter(|shard| shard.needs_head_repair()) {
                self.node.compute().run(WorkKind::Flushes, move || shard.repair_head()).await;
            }
            for shard in self.shards.all() {
                if let Err(error) = record_loss(self.ingester.control(), &shard).await {
                    tracing::warn!(shard = %shard.id, %error, "cannot record lost journal entries; will retry");
                }
            }
            // A flush saves the rows that a head still has in memory, and removes the entry from all logs.
            for group in newly_damaged {
                self.ingester.flush_group(group).await;
            }
        }
    }

    /// Returns the groups with entries that are newly damaged or lost.
    fn report_damage(&mut self) -> BTreeSet<GroupId> {
        let earlier = std::mem::take(&mut self.known_entries);
        let mut newly_damaged = BTreeSet::new();
        let mut causes = Vec::new();
        for (group, _) in self.ingester.groups() {
            let damage = group.damage();
            causes.extend(describe_pending(group.id(), &damage));
            for (index, entry) in damage.entries {
                let key = (group.id(), index, entry.is_lost);
                self.known_entries.insert(key);
                if earlier.contains(&key) {
                    continue;
                }
                newly_damaged.insert(group.id());
                if entry.is_lost {
                    self.last_loss = Some((Instant::now(), log_loss(&group, index)));
                }
            }
        }

        self.last_loss.take_if(|(since, _)| since.elapsed() >= LOSS_HOLD_TIME);
        causes.extend(self.last_loss.iter().map(|(_, text)| text.clone()));
        self.node.health().report(ProcessFault::JournalDamaged, (!causes.is_empty()).then(|| causes.join("; ")));
        newly_damaged
    }
}

/// Opens the gap of the entries that a shard has lost, if there are any, and lets the shard serve again.
pub(crate) async fn record_loss(control: &ControlReplica, shard: &LocalShard) -> Result<(), IngesterError> {
    let Some(loss) = shard.find_unrecorded_loss(&control.catalog(), unix_millis()) else { return Ok(()) };
    if let Some(gap) = &loss.gap {
        let command = CatalogCommand::OpenGap { gap: gap.clone().for_version(control.feature_version()) };
        control.commit_all(vec![command]).await?;
        let CatalogGap { name, min, max, .. } = gap;
        let tenants = gap.tenants();
        tracing::error!(gap = name, ?tenants, min_time = min, max_time = max, "rows of the journal are lost");
    }
    shard.confirm_loss_recorded(&loss, control.confirmed_catalog().await?.version());
    Ok(())
}

fn describe_pending(group: GroupId, damage: &ReplicaDamage) -> Option<String> {
    let what = if damage.is_rebuilding { "is being rebuilt from" } else { "waits for entries from" };
    damage.is_pending().then(|| format!("{group} {what} its other replicas"))
}

/// Returns the cause of the fault, which names no tenant.
fn log_loss(group: &RaftGroup, index: u64) -> String {
    let id = group.id();
    let cause = format!("entry {index} of {id} has no good copy, so its rows may be lost");
    tracing::error!(group = %id, index, "a damaged journal entry has no good copy");
    for batch in read_batch_headers(group.read_remains(index)) {
        tracing::error!(
            group = %id,
            tenant = %batch.tenant,
            rows = batch.rows,
            min_time = batch.times.min,
            max_time = batch.times.max,
            "rows of a damaged journal entry are lost, unless the head has them in memory"
        );
    }
    cause
}
