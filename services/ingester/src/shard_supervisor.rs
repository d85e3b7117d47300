//! Opens and closes shards as the placement assigns them to this node.

use crate::error::IngesterError;
use crate::flush::HeadFlusher;
use crate::handover::{HandoverContext, ShardHandover};
use crate::leadership;
use crate::open_shards::OpenShards;
use crate::shard::LocalShard;
use crate::shard_state_machine::ShardStateMachine;
use consensus::RaftHost;
use control::placement::{GroupPlacement, PlacementCommand, PlacementTable};
use model::{ShardCounts, ShardId};
use node::{ProcessNode, StopSignal};
use signals::{HeadContext, SignalRegistry};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// How often the placement is checked even if no change was announced.
const PLACEMENT_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Cheap to clone.
#[derive(Clone)]
pub struct ShardSupervisor {
    pub host: RaftHost,
    pub me: consensus::NodeId,
    pub flusher: HeadFlusher,
    pub handover: HandoverContext,
    pub node: ProcessNode,
    pub signals: SignalRegistry,
    pub head_context: HeadContext,
    pub shards: Arc<OpenShards>,
}

impl ShardSupervisor {
    /// Follows the placement until the process stops.
    pub async fn run(self, mut table: watch::Receiver<Arc<PlacementTable>>, mut stopping: StopSignal) {
        loop {
            let now = table.borrow_and_update().clone();
            let open_before = self.shards.all().len();
            if let Err(error) = self.open_placed(&now) {
                tracing::error!(%error, "cannot open a shard that is placed here; will retry");
            }
            // After a crash, a node without a leader knows only the placement of its last snapshot. A recovery would
            // overlook the replicas that are newer.
            if self.shards.all().len() > open_before {
                self.flusher.control.truncate_log().await;
            }
            self.close_removed(&now).await;
            tokio::select! {
                () = stopping.wait() => return,
                () = node::sleep_aligned(PLACEMENT_CHECK_INTERVAL) => {}
                changed = table.changed() => if changed.is_err() { return },
            }
        }
    }

    /// Closes shards that are no longer placed on this node. The group has removed this node before the placement did.
    async fn close_removed(&self, table: &PlacementTable) {
        let shards = &self.shards;
        let is_here =
            |id, table: &PlacementTable| table.shard(id).is_some_and(|placed| placed.nodes.contains(&self.me.0));
        if shards.all().iter().all(|shard| is_here(shard.id, table)) {
            return;
        }
        // A replay of the control log publishes old tables, and the shard may have returned since.
        let Some(table) = self.flusher.control.confirmed_table().await else { return };
        for shard in shards.all().into_iter().filter(|shard| !is_here(shard.id, &table)) {
            shards.remove(shard.id);
            shard.is_closed.send_replace(true);
            match self.host.remove_group(shard.id.group()).await {
                Ok(()) => tracing::info!(shard = %shard.id, "removed a shard from this ingester"),
                Err(error) => {
                    tracing::error!(shard = %shard.id, %error, "cannot remove a shard that is no longer placed here")
                }
            }
            // Its series must stop counting, even while a request still holds the shard.
            shard.change_leadership(None);
        }
    }

    /// Opens shards that are placed on this node and not open yet.
    pub fn open_placed(&self, table: &PlacementTable) -> Result<(), IngesterError> {
        let placed = |(group, placed): (_, &GroupPlacement)| {
            let here = placed.nodes.contains(&self.me.0);
            ShardId::from_group(group).filter(|_| here).map(|shard| (shard, placed.clone()))
        };
        for (shard, placed) in table.groups().filter_map(placed) {
            self.open_shard(shard, &placed)?;
        }
        Ok(())
    }

    fn open_shard(&self, id: ShardId, placed: &GroupPlacement) -> Result<(), IngesterError> {
        if self.shards.find(id).is_ok() {
            return Ok(());
        }
        let signal = self.signals.get(id.signal)?.clone();
        let shard = LocalShard::new(id, self.me, signal, &self.head_context, &self.flusher.settings);
        // Nodes that joined the group later start without voters and receive the log from the others.
        let began = placed.first.contains(&self.me.0);
        let voters: Vec<_> = placed.first.iter().filter(|_| began).map(|node| consensus::NodeId(*node)).collect();
        let machine = || Box::new(ShardStateMachine { shard: shard.clone(), control: self.flusher.control.clone() });
        let opened = match self.host.open_group_after(id.group(), &voters, placed.after, machine()) {
            // It was an initial voter, was removed, and comes back: it must start without voters too.
            Err(consensus::ConsensusError::Removed { .. }) => self.host.open_group(id.group(), &[], machine()),
            opened => opened,
        };
        let group = opened.map_err(|source| IngesterError::Consensus { shard: id, source })?;

        let handover = ShardHandover { shard: shard.clone(), group, context: self.handover.clone() };
        self.node.spawn_until_stop(&format!("ingester: handovers of {id}"), handover.run());
        let checks = self.flusher.rollback_check().run(shard.clone());
        self.node.spawn_until_stop(&format!("ingester: rollback checks of {id}"), checks);
        let flushes = self.flusher.clone().run(shard.clone(), self.node.stop_signal());
        self.node.spawn(format!("ingester: flushes of {id}"), flushes);
        self.shards.add(shard);
        Ok(())
    }

    /// Places every shard on this node, with at least `shards` shards. For a node without peers.
    pub async fn place_all(&self, shards: ShardCounts) -> Result<Arc<PlacementTable>, IngesterError> {
        let control = &self.flusher.control;
        // Queries find the segments of a restored catalog only if their shards exist.
        let shards = control::placement::include_shards(shards, control.catalog().shards().map(|(shard, _)| shard));
        let shards = self.signals.supported_shards(shards, control.feature_version());
        let now = || control.table().borrow().clone();
        if now().readable().max_each(shards) != now().readable() || now().writable() != now().readable() {
            let shards = now().readable().max_each(shards);
            control.commit_placement(&PlacementCommand::Read { shards }).await?;
            control.commit_placement(&PlacementCommand::Write { shards }).await?;
        }
        let unplaced = now().missing_shards(now().readable());
        if !unplaced.is_empty() {
            let groups = unplaced.into_iter().map(|shard| (shard.group(), vec![self.me.0])).collect();
            control.begin_groups(groups).await?;
        }
        Ok(now())
    }

    /// Waits until this node leads all its shards. For a node without peers.
    pub async fn wait_for_leadership(&self) -> Result<(), IngesterError> {
        for shard in self.shards.all() {
            let led = leadership::wait_for_leadership(shard.group()?, &shard.leading_term).await;
            led.map_err(|source| IngesterError::Consensus { shard: shard.id, source })?;
        }
        Ok(())
    }
}
