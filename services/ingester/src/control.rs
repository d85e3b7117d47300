//! The control group: a Raft group whose state has the parts of `control`. Every ingester has a replica. The
//! initial ingesters vote, the others are learners.
//!
//! - `service` lets other members commit commands and keep copies; `watch` finds what a copy lacks.
//! - `deletes` has the calls that check more than a role.
//! - `home_shards` passes changes on to the one shard that every query of a tenant asks.
//! - `state_copier` keeps the state in the object store, and `alerting_copy` reads what older releases kept there.
//! - `backup` takes the snapshot of a backup. `restore` fills a group from that or from the copies.
//! - `migration` imports the data of older releases, before any role works.
//! - `history` begins a new history of the catalog.
//! - `secret_removal` clears the disk of what was stored before its encryption.

mod alerting_copy;
mod backup;
mod deletes;
mod history;
mod home_shards;
mod migration;
mod restore;
mod secret_removal;
mod service;
mod state_copier;
mod watch;

pub(crate) use restore::StateRestore;
pub(crate) use secret_removal::SecretRemoval;
pub(crate) use service::SameProcess;
pub(crate) use state_copier::StateCopier;

use crate::error::IngesterError;
use crate::leadership;
use crate::peers::IngesterPeers;
use bytes::Bytes;
use consensus::{CommittedEntry, RaftGroup, RaftHost, StateMachine};
use control::catalog::{Catalog, CatalogCommand, CatalogReply};
use control::placement::{PlacementCommand, PlacementReply, PlacementTable};
use control::state::{
    ChangeLog, ClusterCommand, ClusterReply, ControlPart, ControlState, FeatureVersion, encode_entry,
};
use model::{ByteSize, GroupId, ShardId, lock};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;
use telemetry::Exposition;
use tokio::sync::watch::{Receiver, Sender};
use tokio::time::Instant;

/// How long the leader may take to confirm that this node's copy is current.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);
/// The same for the catalog, whose readers have no other source.
const CATALOG_CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);
/// The log is truncated after one entry for each so many bytes of the state, so that it is quick to replay.
const STATE_BYTES_PER_LOG_ENTRY: u64 = 4096;
/// An old log is truncated too, because it may keep journal files from being reused. That writes at most this much.
const SNAPSHOT_BYTES_PER_SECOND: u64 = 100 << 10;
/// The snapshot of a larger state is encoded on a thread of its own, and no commit waits for it.
const SMALL_STATE_BYTES: u64 = 256 << 10;

/// This node's copy of the state, and a handle to change it. Cheap to clone.
#[derive(Clone)]
pub struct ControlReplica {
    shared: Arc<ControlReplicaState>,
}

struct ControlReplicaState {
    applied_state: Mutex<AppliedState>,
    /// Notified after each entry and snapshot.
    applied: Sender<()>,
    table: Sender<Arc<PlacementTable>>,
    leading_term: Sender<Option<u64>>,
    group: OnceLock<RaftGroup>,
    peers: IngesterPeers,
    size_limit: ByteSize,
    /// Set while the state may lack changes that the object store has.
    awaits_repair: AtomicBool,
    copy_requests: Sender<state_copier::CopyRequests>,
}

struct AppliedState {
    state: ControlState,
    changes: ChangeLog,
    applied: u64,
    snapshot_index: u64,
    /// When this process last wrote a snapshot.
    snapshot_at: Option<Instant>,
    /// What `home_shards::count_shards` returns for the last snapshot on disk.
    saved_shards: u32,
}

impl AppliedState {
    fn entries_before_truncation(&self) -> u64 {
        let size_bytes = self.state.size_bytes();
        let is_old = self.snapshot_at.is_none_or(|at| at.elapsed().as_secs() > size_bytes / SNAPSHOT_BYTES_PER_SECOND);
        let has_new_shards = home_shards::count_shards(&self.state) != self.saved_shards;
        if is_old || has_new_shards { 1 } else { 1 + size_bytes / STATE_BYTES_PER_LOG_ENTRY }
    }
}

struct ControlStateMachine(Arc<ControlReplicaState>);

/// Ends the process. A replica that went on without an entry or snapshot would differ from the others unnoticed.
fn halt(index: u64, error: &control::state::ControlStateError) -> ! {
    panic!("the control group cannot continue at log index {index}: {error}")
}

impl StateMachine for ControlStateMachine {
    fn apply(&mut self, entry: CommittedEntry) -> Bytes {
        let mut kept = self.0.lock();
        let AppliedState { state, changes, applied, .. } = &mut *kept;
        let reply = changes.apply(state, entry.index, &entry.data).unwrap_or_else(|error| halt(entry.index, &error));
        *applied = entry.index;
        self.0.publish(state);
        reply.into()
    }

    fn restore(&mut self, index: u64, snapshot: Bytes) {
        // A large snapshot takes seconds to decode, and the state that it replaces to free. Readers do not wait for that.
        let replaced = self.0.lock().state.clone();
        let state = match snapshot.is_empty() {
            true => replaced.clone(),
            false => replaced.decode(&snapshot).unwrap_or_else(|error| halt(index, &error)),
        };
        let mut kept = self.0.lock();
        *kept = AppliedState {
            saved_shards: home_shards::count_shards(&state),
            state,
            changes: ChangeLog::after_snapshot(index),
            applied: index,
            snapshot_index: index,
            snapshot_at: kept.snapshot_at,
        };
        self.0.publish(&kept.state);
    }

    fn on_leadership(&mut self, term: Option<u64>) {
        self.0.leading_term.send_replace(term);
    }
}

impl ControlReplicaState {
    fn lock(&self) -> MutexGuard<'_, AppliedState> {
        lock(&self.applied_state)
    }

    fn publish(&self, state: &ControlState) {
        self.applied.send_replace(());
        let current = state.part::<PlacementTable>();
        self.table.send_if_modified(|table| {
            let newer = table.version() != current.version();
            if newer {
                *table = current;
            }
            newer
        });
    }
}

impl ControlReplica {
    /// Opens the group, whose state has the parts of `empty_state`. A new one begins with these voters; other nodes
    /// learn from them.
    pub(crate) fn open(
        host: &RaftHost,
        voters: &[consensus::NodeId],
        peers: IngesterPeers,
        empty_state: ControlState,
        size_limit: ByteSize,
    ) -> Result<ControlReplica, IngesterError> {
        let applied = AppliedState {
            state: empty_state,
            changes: ChangeLog::default(),
            applied: 0,
            snapshot_index: 0,
            snapshot_at: None,
            saved_shards: 0,
        };
        let shared = Arc::new(ControlReplicaState {
            applied_state: Mutex::new(applied),
            applied: Sender::default(),
            table: Sender::default(),
            leading_term: Sender::new(None),
            group: OnceLock::new(),
            peers,
            size_limit,
            awaits_repair: AtomicBool::new(false),
            copy_requests: Sender::default(),
        });
        let group = host
            .open_group(GroupId::CONTROL, voters, Box::new(ControlStateMachine(shared.clone())))
            .map_err(IngesterError::Control)?;
        let _ = shared.group.set(group);
        Ok(ControlReplica { shared })
    }

    /// Waits until this node leads the group and has applied its log.
    pub async fn wait_for_leadership(&self) -> Result<(), IngesterError> {
        leadership::wait_for_leadership(self.group()?, &self.shared.leading_term).await.map_err(IngesterError::Control)
    }

    /// The term for which this node leads the group.
    pub fn leading_term(&self) -> Option<u64> {
        *self.shared.leading_term.borrow()
    }

    pub fn group(&self) -> Result<&RaftGroup, IngesterError> {
        self.shared.group.get().ok_or(IngesterError::Control(consensus::ConsensusError::Stopping))
    }

    /// This node's copy of a part.
    fn part<P: ControlPart>(&self) -> Arc<P> {
        self.shared.lock().state.part()
    }

    /// This node's copy of all parts.
    pub(crate) fn state(&self) -> ControlState {
        self.shared.lock().state.clone()
    }

    /// Waits until this node's copy has all changes that were committed before the call.
    pub(crate) async fn catch_up(&self, timeout: Duration) -> Result<(), IngesterError> {
        self.group()?.read_index(Instant::now() + timeout).await.map(drop).map_err(IngesterError::Control)
    }

    /// Like `catch_up`, and fails while the state may still be restored.
    async fn confirm(&self, timeout: Duration) -> Result<(), IngesterError> {
        self.catch_up(timeout).await?;
        self.check_started()
    }

    /// A change before a restore, repair or migration would prevent it, and a reader would miss what it brings.
    fn check_started(&self) -> Result<(), IngesterError> {
        if self.awaits_repair() || self.is_new() {
            return Err(IngesterError::Starting);
        }
        Ok(self.feature_version().check_floor()?)
    }

    pub(crate) fn awaits_repair(&self) -> bool {
        self.shared.awaits_repair.load(Ordering::Relaxed)
    }

    pub(crate) fn set_awaits_repair(&self, awaits_repair: bool) {
        self.shared.awaits_repair.store(awaits_repair, Ordering::Relaxed);
    }

    /// Waits until the part with this tag has at least this version.
    async fn wait_for_version(&self, tag: u8, version: u64) {
        let mut applied = self.shared.applied.subscribe();
        let is_older = || self.shared.lock().state.find_part(tag).is_some_and(|part| part.version() < version);
        while is_older() && applied.changed().await.is_ok() {}
    }

    pub fn feature_version(&self) -> FeatureVersion {
        self.shared.lock().state.feature_version()
    }

    /// This node's copy of the catalog.
    pub fn catalog(&self) -> Arc<Catalog> {
        self.part()
    }

    /// The catalog with all changes that were committed before the call.
    pub async fn confirmed_catalog(&self) -> Result<Arc<Catalog>, IngesterError> {
        self.catch_up(CATALOG_CONFIRM_TIMEOUT).await?;
        Ok(self.catalog())
    }

    /// Whether this node's copy has neither a catalog nor a placement yet.
    pub fn is_new(&self) -> bool {
        let state = &self.shared.lock().state;
        state.part::<Catalog>().version() == 0 && state.part::<PlacementTable>().version() == 0
    }

    /// This node's copy of the placement.
    pub fn table(&self) -> Receiver<Arc<PlacementTable>> {
        self.shared.table.subscribe()
    }

    /// The placement with all changes that were committed before the call. `None` if no leader confirms that in time.
    pub async fn confirmed_table(&self) -> Option<Arc<PlacementTable>> {
        self.catch_up(CONFIRM_TIMEOUT).await.ok()?;
        Some(self.shared.table.borrow().clone())
    }

    /// Commits a catalog command.
    pub async fn commit_catalog(&self, command: &CatalogCommand) -> Result<CatalogReply, IngesterError> {
        Ok(CatalogReply::decode(&self.commit_command(Catalog::TAG, command.encode().into(), true).await?))
    }

    /// Commits a command that concerns all parts.
    pub async fn commit_to_cluster(&self, command: &ClusterCommand) -> Result<(), IngesterError> {
        check_cluster_reply(&self.commit_command(ClusterCommand::TAG, command.encode().into(), true).await?)
    }

    /// Does nothing if the group has this version. The snapshot keeps later starts from replaying under older ones.
    pub(crate) async fn raise_version(&self, version: FeatureVersion) -> Result<(), IngesterError> {
        if self.feature_version() < version {
            self.commit_to_cluster(&ClusterCommand::RaiseVersion { version }).await?;
            self.truncate_log().await;
            tracing::info!(%version, "feature version raised");
        }
        Ok(())
    }

    /// Commits an encoded command for the part with this tag, and returns the encoded reply. With `forward`, a follower
    /// passes it to the leader.
    pub async fn commit_command(&self, tag: u8, command: Bytes, forward: bool) -> Result<Bytes, IngesterError> {
        match self.commit_entry(encode_entry(tag, &command).into()).await {
            Err(IngesterError::Control(consensus::ConsensusError::NotLeader { leader: Some(leader), .. }))
                if forward =>
            {
                self.shared.peers.forward_command(leader.0, tag, command).await
            }
            result => result,
        }
    }

    /// Begins groups with these voters; this node must lead. The log of a shard that has segments in the catalog
    /// continues after the last of them.
    pub async fn begin_groups(&self, groups: Vec<(GroupId, Vec<u64>)>) -> Result<PlacementReply, IngesterError> {
        let catalog = self.catalog();
        let through = |group: GroupId| ShardId::from_group(group).map_or(0, |shard| catalog.shard(shard).through);
        let after = groups.iter().map(|(group, _)| (*group, through(*group))).filter(|(_, after)| *after > 0).collect();
        self.commit_placement(&PlacementCommand::Place { groups, after }).await
    }

    /// Commits a placement command; this node must lead.
    pub async fn commit_placement(&self, command: &PlacementCommand) -> Result<PlacementReply, IngesterError> {
        let reply = self.commit_command(PlacementTable::TAG, command.encode().into(), false).await?;
        Ok(PlacementReply::decode(&reply))
    }

    /// Commits a [`PlacementCommand::Spread`] from any node.
    pub(crate) async fn commit_spread(&self, command: &PlacementCommand) -> Result<(), IngesterError> {
        let reply = self.commit_command(PlacementTable::TAG, command.encode().into(), true).await?;
        if let PlacementReply::Refused { why } = PlacementReply::decode(&reply) {
            return Err(IngesterError::CommandRefused { why });
        }
        if let PlacementCommand::Spread { tenant, signal, from, to } = command {
            tracing::info!(%tenant, %signal, from, to, "the shards of a tenant follow its load");
        }
        Ok(())
    }

    /// This node must lead. The entry is urgent: a full disk can only free space by committing it.
    async fn commit_entry(&self, entry: Bytes) -> Result<Bytes, IngesterError> {
        self.state().check_entry(&entry, self.shared.size_limit)?;
        let proposed = self.group()?.propose_urgent(entry).await.map_err(IngesterError::Control)?;
        if self.state().size_bytes() <= SMALL_STATE_BYTES {
            self.truncate_long_log().await;
        }
        Ok(proposed.reply)
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        let state = self.state();
        let version = state.feature_version().0;
        out.gauge("ouro_feature_version", "The feature version that all members support.", &[], version.into());
        for part in state.parts() {
            let labels = [("part", part.info.name)];
            let help = "Estimated size of a part of the control group's state.";
            out.gauge("ouro_control_state_bytes", help, &labels, part.size_bytes() as f64);
        }
        let help = "Objects and ranges of segments that a rebuild of the catalog could not place.";
        out.gauge("ouro_catalog_gaps", help, &[], state.part::<Catalog>().gaps().count() as f64);
        let help = "Size limit of the control group's state (ingester.control_size).";
        out.gauge("ouro_control_state_limit_bytes", help, &[], self.shared.size_limit.0 as f64);
    }

    /// Stores a snapshot and truncates this node's log now.
    pub async fn truncate_log(&self) {
        if let Ok(group) = self.group() {
            self.truncate_after(group, 1).await;
        }
    }

    /// Truncates this node's log if it is long or old. Followers must do that by themselves.
    pub async fn truncate_long_log(&self) {
        if let Ok(group) = self.group() {
            let entries = self.shared.lock().entries_before_truncation();
            self.truncate_after(group, entries).await;
        }
    }

    /// Truncates the log if this many entries were applied since the last snapshot.
    async fn truncate_after(&self, group: &RaftGroup, entries: u64) {
        let seen = group.applied();
        let (through, state) = {
            let mut kept = self.shared.lock();
            // Raft's own entries do not change `applied`. If another entry was applied since `seen`, the state is newer
            // than `seen`.
            let through = kept.applied.max(seen);
            if through < kept.snapshot_index + entries || through > seen {
                return;
            }
            kept.snapshot_index = through;
            kept.snapshot_at = Some(Instant::now());
            (through, kept.state.clone())
        };
        let shards = home_shards::count_shards(&state);
        let truncate = async || {
            let is_small = state.size_bytes() <= SMALL_STATE_BYTES;
            let snapshot = if is_small { state.encode() } else { run_blocking(move || state.encode()).await? };
            group.truncate_log(through, snapshot?.into()).await.map_err(IngesterError::Control)
        };
        match truncate().await {
            Ok(()) => self.record_saved_shards(shards),
            Err(error) => tracing::warn!(%error, "truncating the control group's log failed; will retry"),
        }
    }
}

fn check_cluster_reply(reply: &[u8]) -> Result<(), IngesterError> {
    match ClusterReply::decode(reply) {
        ClusterReply::Done => Ok(()),
        ClusterReply::Refused { why } => Err(IngesterError::CommandRefused { why }),
    }
}

/// For work that follows the size of the state.
async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, IngesterError> {
    tokio::task::spawn_blocking(work).await.map_err(|_| IngesterError::Control(consensus::ConsensusError::Stopping))
}

#[cfg(test)]
mod tests;
