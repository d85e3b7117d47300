//! Opens new shards, first for readers and then for writers.

use super::PlacementLoop;
use crate::error::IngesterError;
use control::placement::{GroupReplicas, PlacementCommand};
use control::shard_tenants::GuestCommand;
use mesh::GroupReports;
use model::{GroupId, ShardCounts};
use std::collections::BTreeMap;
use tokio::time::Instant;

impl PlacementLoop {
    /// Makes new shards readable once all of them have a leader. Queries would wait for a shard without one.
    pub(super) async fn open_for_reads(&self, found: &BTreeMap<GroupId, GroupReplicas>) -> Result<(), IngesterError> {
        let table = self.table();
        let shards = table.readable().max_each(self.wanted_shards());
        // One increase at a time: the first shards become writable without a grace period, and a reader that knows only
        // them must not miss shards that were added meanwhile.
        let is_settled = table.writable() == table.readable();
        if shards == table.readable() || !is_settled || !all_have_leaders(shards, found) {
            return Ok(());
        }
        self.commit(PlacementCommand::Read { shards }).await
    }

    /// Records the readable shards once every known ingester has them on its disk.
    pub(super) async fn record_saved_shards(&self, reports: &GroupReports) -> Result<(), IngesterError> {
        let table = self.table();
        let shards = table.readable();
        let has_saved = |node: u64| {
            reports.replies.iter().any(|(member, reply)| member.id == node && reply.saved_shards >= shards.total())
        };
        if self.control.shard_tenants().saved_shards() != shards && table.nodes().all(|(node, _)| has_saved(node)) {
            self.control.commit_guests(&GuestCommand::RecordSaved { shards }).await?;
        }
        Ok(())
    }

    /// Makes new shards writable once all of them have a leader and every reader has had time to learn of them.
    pub(super) async fn open_for_writes(
        &mut self,
        found: &BTreeMap<GroupId, GroupReplicas>,
        now: Instant,
    ) -> Result<(), IngesterError> {
        let table = self.table();
        let shards = table.readable();
        if table.writable() == shards {
            return Ok(());
        }
        if !all_have_leaders(shards, found) {
            self.readable_since = None;
            return Ok(());
        }
        let since = match self.readable_since {
            Some((counts, since)) if counts == shards => since,
            _ => now,
        };
        self.readable_since = Some((shards, since));
        // The first shards have no readers that could miss them.
        let first = table.writable().total() == 0;
        if first || (now - since >= self.settings.readers_grace && self.control.announce_new_shards().await) {
            self.commit(PlacementCommand::Write { shards }).await?;
        }
        Ok(())
    }
}

fn all_have_leaders(shards: ShardCounts, found: &BTreeMap<GroupId, GroupReplicas>) -> bool {
    shards.all_shards().all(|shard| found.contains_key(&shard.group()))
}
