//! One shard on this node: its Raft group, its head, and how far it is flushed.

mod apply;
mod lost_entries;
mod memory;
mod routes;

pub use routes::{
    ChangeHistory, HeldRoute, MAX_FLUSH_WAIT, MAX_OUTAGE_WAIT, RoutePermit, RouteSlot, RouteVerdict, find_route_share,
};

use crate::error::IngesterError;
use crate::settings::FlushSettings;
use crate::shard_snapshot::{self, FlushPosition, RecentBatches};
use crate::standby_lease::StandbyLease;
use block::HeadPartPool;
use bytes::Bytes;
use consensus::RaftGroup;
use control::tenant_route::TenantRoute;
use lost_entries::AppliedEntries;
use model::{BatchId, ShardId, TenantId, lock};
use routes::RouteSlots;
use signals::{
    DecodedBatch, FrozenHead, HeadContext, HeadView, RegisteredSignal, ShardHead, ShardHeadStats, SignalProfile,
};
use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout};
use wire::batch::ShardLogEntry;

pub struct LocalShard {
    pub id: ShardId,
    /// This node's id.
    pub me: consensus::NodeId,
    signal: Arc<dyn RegisteredSignal>,
    head_context: HeadContext,
    flush: FlushSettings,
    state: Mutex<ShardState>,
    group: OnceLock<RaftGroup>,
    /// Decoded batches that are being logged, so that they need not be decoded again when they are applied.
    decoded: Mutex<HashMap<BatchId, DecodedBatch>>,
    /// Valid for one term.
    routes: Mutex<RouteSlots>,
    /// The term for which this node leads the shard and has replayed its log.
    pub leading_term: watch::Sender<Option<u64>>,
    /// The last term in which the log was compared with the bucket. Locked during that comparison.
    pub rollback_checked_term: tokio::sync::Mutex<u64>,
    /// Notified to request a flush now.
    pub flush_requested: Notify,
    /// Since when the running flush has waited for the object store or the catalog.
    pub flush_blocked_since: watch::Sender<Option<Instant>>,
    /// Notified when a part task of the head has ended.
    pub part_encoded: Notify,
    /// The head's memory as of the last entry. Read at every append, which must not wait for the lock.
    memory: AtomicU64,
    /// The part of it that flushes free.
    row_memory: AtomicU64,
    /// The log index up to which the shard is flushed.
    pub flushed_through: watch::Sender<u64>,
    /// Set when the shard is removed from this node.
    pub is_closed: watch::Sender<bool>,
    /// Why this node keeps a head while it follows.
    pub standby: StandbyLease,
    /// Notified when this node begins to build a head.
    pub replay_started: Notify,
    /// The node to which this one is to hand the shard over, until that attempt ends.
    pub successor: watch::Sender<Option<consensus::NodeId>>,
}

/// Changes only under the lock, so that a view is consistent.
struct ShardState {
    head: Arc<dyn ShardHead>,
    applied: u64,
    /// The last entry with data when this node began to lead.
    inherited_through: u64,
    flushed: FlushPosition,
    recent_batches: RecentBatches,
    /// Batches after `flushed` that were logged again and not stored: the entry's index, and the batch's position in
    /// it.
    repeated_batches: BTreeSet<(u64, usize)>,
    /// When the oldest row that is not frozen arrived.
    oldest_arrival: Option<Instant>,
    /// The last entry with rows.
    rows_through: u64,
    /// The same for each tenant in the head.
    tenants: HashMap<TenantId, u64>,
    /// The last entry of each tenant that has a route, and that route, until the log has its flush.
    unflushed_routes: HashMap<TenantId, (u64, TenantRoute)>,
    /// The memory of each tenant's rows that are not frozen.
    active_row_bytes: HashMap<TenantId, u64>,
    /// The guests whose queries are certain to ask this shard; see `guest_tenants`.
    listed_guests: BTreeSet<TenantId>,
    /// Frozen rows that wait to be flushed, oldest first.
    frozen: VecDeque<Arc<FrozenRows>>,
    /// This node leads the shard, and its head has all rows since the last flush.
    is_serving: bool,
    /// The error after which the shard cannot serve.
    failure: Option<String>,
    /// Why the last rebuild of the head has failed. The shard cannot serve until one succeeds.
    rebuild_failure: Option<String>,
    applied_entries: AppliedEntries,
    /// Lost entries that the head was built without.
    omitted_entries: BTreeSet<u64>,
    /// Those of them that may still need a gap in the catalog. The shard cannot serve while there are any.
    unrecorded_entries: BTreeSet<u64>,
    /// The catalog version that has the gaps of the others.
    gap_version: u64,
}

/// The frozen rows of one flush.
pub struct FrozenRows {
    pub rows: Box<dyn FrozenHead>,
    pub after: u64,
    pub through: u64,
    bytes_by_tenant: HashMap<TenantId, u64>,
}

impl ShardState {
    fn empty(head: Arc<dyn ShardHead>) -> ShardState {
        ShardState {
            head,
            applied: 0,
            inherited_through: 0,
            flushed: FlushPosition::default(),
            recent_batches: RecentBatches::default(),
            repeated_batches: BTreeSet::new(),
            oldest_arrival: None,
            rows_through: 0,
            tenants: HashMap::new(),
            unflushed_routes: HashMap::new(),
            active_row_bytes: HashMap::new(),
            listed_guests: BTreeSet::new(),
            frozen: VecDeque::new(),
            is_serving: false,
            failure: None,
            rebuild_failure: None,
            applied_entries: AppliedEntries::default(),
            omitted_entries: BTreeSet::new(),
            unrecorded_entries: BTreeSet::new(),
            gap_version: 0,
        }
    }

    fn find_unflushed_route(&self, tenant: &TenantId) -> Option<TenantRoute> {
        self.unflushed_routes.get(tenant).map(|(_, route)| route.clone())
    }

    fn freeze_if_any(&mut self, through: u64) {
        if self.head.stats().active_rows > 0 {
            self.freeze(through);
        }
    }

    /// Freezes the rows up to `through`, the last entry in the head.
    fn freeze(&mut self, through: u64) {
        let after = self.frozen.back().map_or(self.flushed.through, |frozen| frozen.through);
        self.oldest_arrival = None;
        let bytes_by_tenant = std::mem::take(&mut self.active_row_bytes);
        self.frozen.push_back(Arc::new(FrozenRows {
            rows: self.head.freeze(through),
            after,
            through,
            bytes_by_tenant,
        }));
    }
}

impl LocalShard {
    /// Creates a shard as a follower.
    pub fn new(
        id: ShardId,
        me: consensus::NodeId,
        signal: Arc<dyn RegisteredSignal>,
        head_context: &HeadContext,
        flush: &FlushSettings,
    ) -> Arc<LocalShard> {
        let state = ShardState::empty(signal.new_head(head_context));
        Arc::new(LocalShard {
            id,
            me,
            signal,
            head_context: head_context.clone(),
            flush: flush.clone(),
            state: Mutex::new(state),
            group: OnceLock::new(),
            decoded: Mutex::default(),
            routes: Mutex::default(),
            leading_term: watch::Sender::new(None),
            rollback_checked_term: Default::default(),
            flush_requested: Notify::new(),
            flush_blocked_since: watch::Sender::new(None),
            part_encoded: Notify::new(),
            memory: AtomicU64::new(0),
            row_memory: AtomicU64::new(0),
            flushed_through: watch::Sender::new(0),
            is_closed: watch::Sender::new(false),
            standby: StandbyLease::default(),
            replay_started: Notify::new(),
            successor: watch::Sender::new(None),
        })
    }

    pub fn set_group(&self, group: RaftGroup) {
        // Called once, before anything else.
        let _ = self.group.set(group);
    }

    pub fn group(&self) -> Result<&RaftGroup, IngesterError> {
        self.group.get().ok_or(IngesterError::ShardNotHere { shard: self.id })
    }

    /// Whether this node leads the shard and has replayed its log.
    pub fn is_serving(&self) -> bool {
        self.leading_term.borrow().is_some()
    }

    /// Waits until this node serves the shard. Returns `NotLeading` at once if another node leads it, and after
    /// `max_wait` if the replay takes longer.
    pub async fn wait_until_serving(&self, max_wait: Duration) -> Result<(), IngesterError> {
        let mut led = self.leading_term.subscribe();
        if led.borrow().is_some() {
            return Ok(());
        }
        let group = self.group()?;
        let mut status = group.watch();
        let replayed = async {
            tokio::select! {
                _ = led.wait_for(Option::is_some) => true,
                _ = status.wait_for(|status| status.leader != Some(self.me)) => false,
            }
        };
        match timeout(max_wait, replayed).await {
            Ok(true) => Ok(()),
            Ok(false) | Err(_) => Err(IngesterError::NotLeading { shard: self.id, leader: self.leader() }),
        }
    }

    /// Fills a salvaged log that has lost its flushed end with empty entries. Rows at those indexes would count as
    /// flushed. This node must serve the shard.
    pub async fn skip_flushed_indexes(&self) -> Result<(), IngesterError> {
        let group = self.group()?;
        let flushed = *self.flushed_through.borrow();
        while group.applied() < flushed {
            group.propose(Bytes::new()).await.map_err(|source| IngesterError::Consensus { shard: self.id, source })?;
        }
        Ok(())
    }

    /// The term for which this node leads, and the last entry with data that earlier leaders have logged.
    pub fn inherited_log(&self) -> Result<(u64, u64), IngesterError> {
        let state = self.lock();
        let term = *self.leading_term.borrow();
        let term = term.ok_or_else(|| IngesterError::NotLeading { shard: self.id, leader: self.leader() })?;
        Ok((term, state.inherited_through))
    }

    /// The leader, as far as this node knows.
    fn leader(&self) -> Option<consensus::NodeId> {
        self.group.get().and_then(|group| group.status().leader)
    }

    /// A view of the head, the position where it begins, and the index of the last entry in it.
    pub fn view(&self) -> Result<(FlushPosition, u64, Box<dyn HeadView>), IngesterError> {
        let state = self.lock();
        self.check_serving(&state)?;
        let start = FlushPosition { version: state.flushed.version.max(state.gap_version), ..state.flushed };
        Ok((start, state.applied, state.head.view()))
    }

    /// The tenants with batches that are not flushed.
    pub fn list_tenants(&self) -> Result<Vec<TenantId>, IngesterError> {
        let state = self.lock();
        self.check_serving(&state)?;
        Ok(state.tenants.keys().cloned().collect())
    }

    /// Whether it is certain that the shard has no unflushed batch of a tenant.
    pub fn lacks_rows_of(&self, tenant: &TenantId) -> bool {
        let state = self.lock();
        self.check_serving(&state).is_ok() && !state.tenants.contains_key(tenant)
    }

    pub fn listed_guests(&self) -> Result<BTreeSet<TenantId>, IngesterError> {
        let state = self.lock();
        self.check_serving(&state)?;
        Ok(state.listed_guests.clone())
    }

    /// Waits until a majority has confirmed this node as the leader, and the head has all committed entries.
    pub async fn confirm_leadership(&self, timeout: Duration) -> Result<(), IngesterError> {
        let confirmed = self.group()?.read_index(Instant::now() + timeout).await;
        confirmed.map(drop).map_err(|source| IngesterError::Consensus { shard: self.id, source })
    }

    pub fn profile(&self) -> SignalProfile {
        self.signal.profile()
    }

    fn new_head(&self) -> Arc<dyn ShardHead> {
        self.signal.new_head(&self.head_context)
    }

    pub fn head(&self) -> Arc<dyn ShardHead> {
        self.lock().head.clone()
    }

    pub fn part_pool(&self) -> Arc<HeadPartPool> {
        self.head_context.pool.clone()
    }

    pub fn stats(&self) -> ShardHeadStats {
        self.head().stats()
    }

    /// The last entry of the frozen rows that wait to be flushed, if there are any.
    pub fn frozen_through(&self) -> Option<u64> {
        self.lock().frozen.back().map(|frozen| frozen.through)
    }

    /// The last entry of the next segment, if its rows are frozen.
    pub fn next_flush_through(&self) -> Option<u64> {
        self.lock().frozen.front().map(|frozen| frozen.through)
    }

    pub fn wake_part_worker(&self) {
        (self.head_context.wake_part_worker)();
    }

    pub fn oldest_arrival(&self) -> Option<Instant> {
        self.lock().oldest_arrival
    }

    /// The index of the last entry with rows. Once the shard is flushed up to it, all rows are in the object store.
    pub fn rows_through(&self) -> u64 {
        self.lock().rows_through
    }

    /// The same for the unflushed rows of a tenant. Zero if it has none.
    pub fn tenant_rows_through(&self, tenant: &TenantId) -> u64 {
        self.lock().tenants.get(tenant).copied().unwrap_or(0)
    }

    /// Waits until the shard is flushed up to `through`. Returns an error if this node loses leadership.
    pub async fn wait_for_flush(&self, through: u64) -> Result<(), IngesterError> {
        let mut progress = self.flushed_through.subscribe();
        let mut led = self.leading_term.subscribe();
        let term = *led.borrow();
        tokio::select! {
            biased;
            _ = progress.wait_for(|flushed| *flushed >= through) => Ok(()),
            _ = led.wait_for(|now| *now != term || now.is_none()) => {
                Err(IngesterError::NotLeading { shard: self.id, leader: self.leader() })
            }
        }
    }

    /// Returns the rows to flush next: the oldest frozen ones, or else everything applied so far, which is frozen now.
    /// None if there are no rows.
    pub fn next_to_flush(&self) -> Result<Option<Arc<FrozenRows>>, IngesterError> {
        let mut state = self.lock();
        self.check_serving(&state)?;
        if state.frozen.is_empty() {
            let applied = state.applied;
            state.freeze_if_any(applied);
        }
        Ok(state.frozen.front().cloned())
    }

    /// Like `next_to_flush`, but freezes by a log entry if the shard has other voters. A standby then freezes the same
    /// rows, and can drop them after the flush without rebuilding its head.
    pub async fn freeze_for_flush(&self) -> Result<Option<Arc<FrozenRows>>, IngesterError> {
        let group = self.group()?;
        if group.status().voters.len() > 1 && self.frozen_through().is_none() {
            if self.stats().active_rows == 0 {
                return Ok(None);
            }
            self.log_urgent(ShardLogEntry::Batches(Vec::new())).await?;
        }
        self.next_to_flush()
    }

    /// Logs and applies a small entry, even if the journal is full.
    pub async fn log_urgent(&self, entry: ShardLogEntry) -> Result<(), IngesterError> {
        let logged = self.group()?.propose_urgent(entry.encode()).await;
        logged.map(drop).map_err(|source| IngesterError::Consensus { shard: self.id, source })
    }

    /// The snapshot for a flush: its position, the ids of the batches before it, and the guests.
    pub fn snapshot(&self, flushed: FlushPosition) -> Bytes {
        let state = self.lock();
        shard_snapshot::encode_snapshot(flushed, &state.recent_batches, &state.listed_guests, flushed.through)
    }

    /// Returns the index of the entry that stored a recent batch, if that is flushed.
    pub fn find_flushed_batch(&self, id: BatchId) -> Option<u64> {
        let state = self.lock();
        state.recent_batches.find_entry(id).filter(|index| *index <= state.flushed.through)
    }

    /// Returns the flush position and the last applied entry, if the log has entries but none of them has unflushed
    /// rows. No flush would remove them.
    pub fn find_rowless_log(&self) -> Option<(FlushPosition, u64)> {
        let group = self.group.get()?;
        // Read first: the state then includes at least these entries.
        let applied = group.applied();
        let state = self.lock();
        self.check_serving(&state).ok()?;
        let is_rowless = state.rows_through <= state.flushed.through && state.flushed.through <= applied;
        if !is_rowless || group.status().first > applied {
            return None;
        }
        Some((state.flushed, applied))
    }

    /// Truncates the log of every replica up to `through`. The entries after `flushed` must have no rows. Returns the
    /// index of the entry that this logs.
    pub async fn log_flushed(&self, flushed: FlushPosition, through: u64) -> Result<u64, IngesterError> {
        let entry = ShardLogEntry::Flushed { through: flushed.through, version: flushed.version }.encode();
        let logged = self.group()?.propose_truncation(entry, through, self.snapshot(flushed)).await;
        logged.map(|logged| logged.index).map_err(|source| IngesterError::Consensus { shard: self.id, source })
    }

    /// Stores decoded batches until they are applied.
    pub fn store_decoded(&self, decoded: Vec<(BatchId, DecodedBatch)>) {
        lock(&self.decoded).extend(decoded);
    }

    pub fn drop_decoded(&self, ids: &[BatchId]) {
        let mut decoded = lock(&self.decoded);
        ids.iter().for_each(|id| drop(decoded.remove(id)));
    }

    /// Starts from a snapshot of the log at `index`. `known` is the shard's position in the catalog.
    pub fn restore(&self, index: u64, data: Bytes, known: FlushPosition) {
        let mut state = self.lock();
        *state = ShardState::empty(self.new_head());
        match shard_snapshot::decode_snapshot(data) {
            None => state.failure = Some(IngesterError::Snapshot(self.id).to_string()),
            Some((flushed, recent, guests)) => {
                // A catalog that was rebuilt has other versions than the snapshot.
                state.flushed = if known.through >= flushed.through { known } else { flushed };
                state.recent_batches = recent;
                state.listed_guests = guests;
                state.applied = index.max(state.flushed.through);
            }
        }
        self.flushed_through.send_replace(state.flushed.through);
        self.replay_started.notify_one();
    }

    /// With a term: this node leads and its head is complete. With None: it no longer leads, and the head is dropped.
    pub fn change_leadership(&self, term: Option<u64>) {
        let mut state = self.lock();
        let previous_head = state.head.clone();
        match term {
            Some(_) => {
                self.omit_unapplied_entries(&mut state);
                state.is_serving = true;
                state.head.begin_serving();
                state.inherited_through = state.applied;
            }
            None => *state = ShardState::empty(self.new_head()),
        }
        self.update_memory(&state);
        *lock(&self.routes) = RouteSlots::default();
        self.leading_term.send_replace(term);

        // Freeing a large head takes long, and requests that are to be redirected need the lock.
        drop(state);
        drop(previous_head);
    }

    fn check_serving(&self, state: &ShardState) -> Result<(), IngesterError> {
        match state.failure.as_ref().or(state.rebuild_failure.as_ref()) {
            None if !state.is_serving => Err(IngesterError::NotLeading { shard: self.id, leader: self.leader() }),
            None if !state.unrecorded_entries.is_empty() => Err(IngesterError::LossNotRecorded { shard: self.id }),
            None => Ok(()),
            Some(why) => Err(IngesterError::LogEntry { shard: self.id, index: state.applied, why: why.clone() }),
        }
    }

    fn lock(&self) -> MutexGuard<'_, ShardState> {
        lock(&self.state)
    }
}

#[cfg(test)]
mod tests;
