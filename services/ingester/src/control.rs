//! The control group: a Raft group whose state machine holds the catalog, the placement, the rulers' leases, the
//! elections of HA replicas, the credentials and the documents for alerting. Every ingester has a copy. The initial
//! ingesters vote, the others are learners.

mod alerting;
mod backup;
mod credentials;
pub(crate) mod deletes;
mod elections;
mod rules;
mod state;

use crate::error::IngesterError;
use crate::leadership;
use crate::peers::IngesterPeers;
use bytes::Bytes;
use catalog::Catalog;
use consensus::{CommittedEntry, RaftGroup, RaftHost, StateMachine};
use control_state::{ClusterCommand, ClusterReply, ControlPart, ControlState, FeatureVersion, encode_entry};
use ha_tracker::ReplicaElections;
use model::{GroupId, ShardId};
use placement::PlacementTable;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

/// How long the leader may take to confirm that this node's copy is current.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);
/// The same for the catalog, whose readers have no other source.
const CATALOG_CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);

/// This node's copy of the state, and a handle to change it. Cheap to clone.
#[derive(Clone)]
pub struct ControlReplica {
    shared: Arc<ControlReplicaState>,
}

struct ControlReplicaState {
    applied_state: Mutex<AppliedState>,
    /// The version of the catalog.
    catalog_version: watch::Sender<u64>,
    table: watch::Sender<Arc<PlacementTable>>,
    /// The version of the elections.
    elections_version: watch::Sender<u64>,
    leading_term: watch::Sender<Option<u64>>,
    group: OnceLock<RaftGroup>,
    peers: IngesterPeers,
}

struct AppliedState {
    state: ControlState,
    applied: u64,
    snapshot_index: u64,
}

struct ControlStateMachine(Arc<ControlReplicaState>);

/// Ends the process. A replica that went on without an entry or snapshot would differ from the others unnoticed.
fn halt(index: u64, error: &control_state::ControlStateError) -> ! {
    panic!("the control group cannot continue at log index {index}: {error}")
}

impl StateMachine for ControlStateMachine {
    fn apply(&mut self, entry: CommittedEntry) -> Bytes {
        let mut kept = self.0.lock();
        let reply = kept.state.apply(&entry.data).unwrap_or_else(|error| halt(entry.index, &error));
        kept.applied = entry.index;
        self.0.publish(&kept.state);
        reply.into()
    }

    fn restore(&mut self, index: u64, snapshot: Bytes) {
        let mut kept = self.0.lock();
        if !snapshot.is_empty() {
            kept.state = kept.state.decode(&snapshot).unwrap_or_else(|error| halt(index, &error));
        }
        kept.applied = index;
        kept.snapshot_index = index;
        self.0.publish(&kept.state);
    }

    fn on_leadership(&mut self, term: Option<u64>) {
        self.0.leading_term.send_replace(term);
    }
}

impl ControlReplicaState {
    fn lock(&self) -> MutexGuard<'_, AppliedState> {
        self.applied_state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn publish(&self, state: &ControlState) {
        self.catalog_version.send_replace(state.part::<Catalog>().version());
        let current = state.part::<PlacementTable>();
        self.table.send_if_modified(|table| {
            let newer = table.version() != current.version();
            if newer {
                *table = current.clone();
            }
            newer
        });
        let elected = state.part::<ReplicaElections>().version();
        self.elections_version.send_if_modified(|known| std::mem::replace(known, elected) != elected);
    }
}

impl ControlReplica {
    /// Opens the group. A new one begins with these voters; other nodes learn from them.
    pub fn open(
        host: &RaftHost,
        voters: &[consensus::NodeId],
        peers: IngesterPeers,
    ) -> Result<ControlReplica, IngesterError> {
        let shared = Arc::new(ControlReplicaState {
            applied_state: Mutex::new(AppliedState { state: state::new_state(), applied: 0, snapshot_index: 0 }),
            catalog_version: watch::Sender::new(0),
            table: watch::Sender::default(),
            elections_version: watch::Sender::new(0),
            leading_term: watch::Sender::new(None),
            group: OnceLock::new(),
            peers,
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
        self.shared.lock().state.part::<P>().clone()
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
        self.group()?.read_index(Instant::now() + CATALOG_CONFIRM_TIMEOUT).await.map_err(IngesterError::Control)?;
        Ok(self.catalog())
    }

    /// Whether this node's copy has neither a catalog nor a placement yet.
    pub fn is_new(&self) -> bool {
        let state = &self.shared.lock().state;
        state.part::<Catalog>().version() == 0 && state.part::<PlacementTable>().version() == 0
    }

    /// Waits until the catalog has at least this version.
    pub async fn catalog_at_least(&self, version: u64) -> Arc<Catalog> {
        let mut versions = self.shared.catalog_version.subscribe();
        let _ = versions.wait_for(|now| *now >= version).await;
        self.catalog()
    }

    /// This node's copy of the placement.
    pub fn table(&self) -> watch::Receiver<Arc<PlacementTable>> {
        self.shared.table.subscribe()
    }

    /// The placement with all changes that were committed before the call. `None` if no leader confirms that in time.
    pub async fn confirmed_table(&self) -> Option<Arc<PlacementTable>> {
        self.group().ok()?.read_index(Instant::now() + CONFIRM_TIMEOUT).await.ok()?;
        Some(self.shared.table.borrow().clone())
    }

    /// Waits until the placement is newer than `known`, for at most `max_wait`.
    pub async fn table_newer_than(&self, known: u64, max_wait: Duration) -> Arc<PlacementTable> {
        let mut table = self.table();
        let _ = timeout(max_wait, table.wait_for(|table| table.version() > known)).await;
        table.borrow().clone()
    }

    /// Commits a catalog command.
    pub async fn commit_catalog(
        &self,
        command: &catalog::CatalogCommand,
    ) -> Result<catalog::CatalogReply, IngesterError> {
        Ok(catalog::CatalogReply::decode(&self.commit_command(Catalog::TAG, command.encode().into(), true).await?))
    }

    /// Commits a command that concerns all parts.
    pub async fn commit_to_cluster(&self, command: &ClusterCommand) -> Result<(), IngesterError> {
        match ClusterReply::decode(&self.commit_command(ClusterCommand::TAG, command.encode().into(), true).await?) {
            ClusterReply::Done => Ok(()),
            ClusterReply::Refused { why } => Err(IngesterError::CommandRefused { why }),
        }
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
    pub async fn begin_groups(
        &self,
        groups: Vec<(GroupId, Vec<u64>)>,
    ) -> Result<placement::PlacementReply, IngesterError> {
        let catalog = self.catalog();
        let through = |group: GroupId| ShardId::from_group(group).map_or(0, |shard| catalog.shard(shard).through);
        let after = groups.iter().map(|(group, _)| (*group, through(*group))).filter(|(_, after)| *after > 0).collect();
        self.commit_placement(&placement::PlacementCommand::Place { groups, after }).await
    }

    /// Commits a placement command; this node must lead.
    pub async fn commit_placement(
        &self,
        command: &placement::PlacementCommand,
    ) -> Result<placement::PlacementReply, IngesterError> {
        let reply = self.commit_command(PlacementTable::TAG, command.encode().into(), false).await?;
        Ok(placement::PlacementReply::decode(&reply))
    }

    /// This node must lead. The entry is urgent: a full disk can only free space by committing it.
    pub async fn commit_entry(&self, entry: Bytes) -> Result<Bytes, IngesterError> {
        self.shared.lock().state.check_entry(&entry)?;
        let group = self.group()?;
        let proposed = group.propose_urgent(entry).await.map_err(IngesterError::Control)?;
        self.truncate_long_log().await;
        Ok(proposed.reply)
    }

    /// Truncates this node's log now, because it may keep a journal file that a full disk needs.
    pub async fn truncate_log(&self) {
        if let Ok(group) = self.group() {
            self.truncate_after(group, 1).await;
        }
    }

    /// Truncates this node's log if it is long. Followers must do that by themselves.
    pub async fn truncate_long_log(&self) {
        if let Ok(group) = self.group() {
            let entries = self.shared.lock().state.snapshot_cost();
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
            (through, kept.state.clone())
        };
        let truncate =
            async || group.truncate_log(through, state.encode()?.into()).await.map_err(IngesterError::Control);
        if let Err(error) = truncate().await {
            tracing::warn!(%error, "truncating the control group's log failed; will retry");
        }
    }
}
