//! The host: opens the journal, starts the threads, opens groups, and stops.

use crate::apply::{ApplyScheduler, ApplyWorker};
use crate::error::ConsensusError;
use crate::fetch_worker::{FetchQueue, FetchWorker};
use crate::group::RaftGroup;
use crate::group_slot::ApplyWork;
use crate::inbox::{HostCommand, Inbox};
use crate::node_file;
use crate::recovery;
use crate::removal;
use crate::rounds::RoundRunner;
use crate::salvage;
use crate::settings::ConsensusSettings;
use crate::shared::{GroupPhase, HostShared, lock};
use crate::snapshot::SnapshotDirectory;
use crate::snapshot_worker::{SnapshotQueue, SnapshotWorker};
use crate::state_machine::{FollowerMode, NodeId, RaftTransport, StateMachine};
use crate::stats::{ConsensusStats, JournalFill};
use crate::stepper::HostStepper;
use bytes::Bytes;
use journal::{Journal, OpenedJournal, faults::DiskFaults};
use model::GroupId;
use std::collections::hash_map::Entry;
use std::fs;
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock};
use std::thread::{self, Builder, JoinHandle};

/// The reserve of the snapshot directory is the journal's divided by this.
const SNAPSHOT_RESERVE_DIVISOR: u64 = 8;

/// Cheap to clone. The threads end and the journal closes at `shutdown`, or when the last clone is dropped.
#[derive(Clone)]
pub struct RaftHost {
    inner: Arc<RaftHostState>,
}

struct RaftHostState {
    shared: Arc<HostShared>,
    threads: Mutex<HostThreads>,
}

#[derive(Default)]
struct HostThreads {
    rounds: Vec<JoinHandle<()>>,
    appliers: Vec<JoinHandle<()>>,
}

impl RaftHost {
    /// Opens or creates the logs of node `me` in a directory, and starts the threads. The directory is bound to that
    /// node id. Returns `JournalCorrupt` for damage that no other voter can repair. Blocks on disk I/O.
    pub fn open(
        dir: &Path,
        me: NodeId,
        settings: ConsensusSettings,
        transport: Arc<dyn RaftTransport>,
    ) -> Result<RaftHost, ConsensusError> {
        RaftHost::open_with(dir, me, settings, transport, Arc::default())
    }

    /// `open` with injected disk faults.
    #[doc(hidden)]
    pub fn open_with(
        dir: &Path,
        me: NodeId,
        settings: ConsensusSettings,
        transport: Arc<dyn RaftTransport>,
        faults: Arc<DiskFaults>,
    ) -> Result<RaftHost, ConsensusError> {
        let HostParts { shared, rounds, workers, fetches, jobs } =
            HostParts::open(dir, me, settings, transport, faults, None)?;
        // From here on, dropping `inner` stops the threads that run.
        let inner = RaftHostState { shared: shared.clone(), threads: Mutex::default() };
        let start = |name: &str, work: Box<dyn FnOnce() + Send>| {
            let started = Builder::new().name(name.to_owned()).spawn(work);
            started.map_err(|error| ConsensusError::io("start the threads of", dir, &error))
        };
        for (at, worker) in workers.into_iter().enumerate() {
            let thread = start(&format!("raft-apply-{at}"), Box::new(move || worker.run()))?;
            lock(&inner.threads).appliers.push(thread);
        }
        for (name, work) in [
            ("raft-fetch", Box::new(move || fetches.run()) as Box<dyn FnOnce() + Send>),
            ("raft-cut", Box::new(move || jobs.run())),
            ("raft", Box::new(move || rounds.run())),
        ] {
            let thread = start(name, work)?;
            lock(&inner.threads).rounds.push(thread);
        }
        Ok(RaftHost { inner: Arc::new(inner) })
    }

    /// `open_with` without threads: only the stepper makes progress, and all randomness comes from `seed`.
    #[doc(hidden)]
    pub fn open_stepped(
        dir: &Path,
        me: NodeId,
        settings: ConsensusSettings,
        transport: Arc<dyn RaftTransport>,
        faults: Arc<DiskFaults>,
        seed: u64,
    ) -> Result<(RaftHost, HostStepper), ConsensusError> {
        let HostParts { shared, rounds, workers, fetches, jobs } =
            HostParts::open(dir, me, settings, transport, faults, Some(seed))?;
        let inner = RaftHostState { shared, threads: Mutex::default() };
        Ok((RaftHost { inner: Arc::new(inner) }, HostStepper { rounds, workers, fetches, jobs }))
    }

    /// Opens a group. If it is new, it begins with these voters, which must be the same on each of them; open it
    /// without voters on a node that becomes a member later. The machine is restored from the newest snapshot before
    /// this returns, and the log after it is applied in the background; with [`FollowerMode::KeepLog`] both happen when
    /// the node becomes leader. Returns `Removed` if this node has removed the group and voters are given. Blocks on
    /// disk I/O.
    pub fn open_group(
        &self,
        id: GroupId,
        voters: &[NodeId],
        machine: Box<dyn StateMachine>,
    ) -> Result<RaftGroup, ConsensusError> {
        self.open_group_after(id, voters, 0, machine)
    }

    /// Like `open_group`. The first entry of a new group gets the index after `after`, which must be the same on all
    /// voters. Use it to continue a group whose log was lost.
    pub fn open_group_after(
        &self,
        id: GroupId,
        voters: &[NodeId],
        after: u64,
        mut machine: Box<dyn StateMachine>,
    ) -> Result<RaftGroup, ConsensusError> {
        let shared = &self.inner.shared;
        shared.check()?;
        match lock(&shared.phases).entry(id) {
            Entry::Vacant(vacant) => vacant.insert(GroupPhase::Opening),
            Entry::Occupied(found) if *found.get() == GroupPhase::Removing => {
                return Err(ConsensusError::Transitioning { group: id });
            }
            Entry::Occupied(_) => return Err(ConsensusError::AlreadyOpen { group: id }),
        };
        let follow = machine.follower_mode();
        let found = recovery::open_replica(shared, id, (voters, after), follow).inspect_err(|_| {
            lock(&shared.phases).remove(&id);
        })?;
        let group = RaftGroup::new(Arc::clone(shared), Arc::clone(&found.slot));
        machine.on_open(&group);
        if let Some((index, data)) = found.snapshot
            && follow == FollowerMode::Apply
        {
            machine.restore(index, data);
        }
        shared.appliers.push(&found.slot, ApplyWork::Open(machine));
        shared.inbox.push_command(HostCommand::Open(Box::new(found.replica)));
        lock(&shared.phases).insert(id, GroupPhase::Open);
        Ok(group)
    }

    /// Removes a group from this node, after the cluster has decided so: pending calls return `Removed`, the machine is
    /// dropped, and log and snapshots are deleted. A tombstone keeps what Raft must remember, so that the node never
    /// votes twice in a term and never forgets which entries it had acknowledged. The group may come back if it is
    /// opened without voters. Does nothing for a group that is unknown or already removed. Continues if the caller
    /// drops the future. `JournalFull` means that there was no room for the tombstone and nothing has changed.
    pub async fn remove_group(&self, id: GroupId) -> Result<(), ConsensusError> {
        removal::remove_group(&self.inner.shared, id).await
    }

    /// The groups and senders of messages that this node could not use since the last call: the group is not open here,
    /// or the sender asks for votes and is not a member. It reveals members that missed their removal. They do no harm,
    /// because members ignore vote requests while they hear from a leader. It also reveals leaders that send entries to
    /// a group that is not open here yet.
    pub fn take_foreign_senders(&self) -> Vec<(GroupId, NodeId)> {
        std::mem::take(&mut *lock(&self.inner.shared.foreign_senders)).into_iter().collect()
    }

    /// Handles a batch that another node passed to [`RaftTransport::send`].
    pub fn receive(&self, from: NodeId, messages: Bytes) {
        self.inner.shared.inbox.push_messages(from, messages);
    }

    /// Takes what another node has passed to [`RaftTransport::announce_fill`].
    pub fn note_peer_fill(&self, from: NodeId, fill: Option<JournalFill>) {
        let mut fills = lock(&self.inner.shared.peer_fills);
        match fill {
            Some(fill) => fills.insert(from, fill),
            None => fills.remove(&from),
        };
    }

    /// Reports that messages to a node may be lost, so that its followers are probed at once.
    pub fn report_unreachable(&self, node: NodeId) {
        self.inner.shared.inbox.push_command(HostCommand::Unreachable { node });
    }

    /// The groups that were in the journal when it was opened, open or not, without removed ones.
    pub fn known_groups(&self) -> Vec<GroupId> {
        let known = lock(&self.inner.shared.known_logs);
        known.iter().filter(|(_, log)| !removal::is_removed(log)).map(|(group, _)| *group).collect()
    }

    pub fn stats(&self) -> ConsensusStats {
        *lock(&self.inner.shared.stats)
    }

    /// Why the host has failed. It accepts nothing afterwards.
    pub fn failure(&self) -> Option<String> {
        self.inner.shared.failed.get().cloned()
    }

    /// Measures the disk of the journal and the snapshots.
    pub fn disk_space(&self) -> std::io::Result<journal::DiskSpace> {
        journal::DiskSpace::measure(self.inner.shared.files.path_on_disk())
    }

    /// Lets the journal's capacity follow the free space on its disk. Call it every second.
    pub fn measure_journal_capacity(&self) {
        let Ok(disk) = self.disk_space() else { return };
        let stats = self.stats();
        let capacity = disk.free_bytes.saturating_add(stats.journal_bytes + stats.journal_spare_bytes);
        self.inner.shared.disk_capacity.store(capacity, std::sync::atomic::Ordering::Relaxed);
    }

    /// The groups whose entries keep the journal's oldest file, while the journal is over three quarters of its
    /// capacity or its disk is full. Their leaders should flush and call `propose_truncation`, which truncates the log
    /// of every member.
    pub fn journal_pressure(&self) -> Vec<GroupId> {
        lock(&self.inner.shared.pressure).clone()
    }

    /// Makes the bytes of all entries that were truncated so far leave the journal's directory: each file is removed as
    /// soon as no other entry needs it. Call it again after a restart.
    pub fn retire_journal_files(&self) {
        self.inner.shared.must_retire_files.store(true, std::sync::atomic::Ordering::Release);
    }

    /// Finishes the current round and stops. Pending calls return `Stopping`. Other clones are useless afterwards.
    pub async fn shutdown(self) {
        // This fails only if the runtime stops first; then the drop stops the host.
        let _ = tokio::task::spawn_blocking(move || self.inner.stop()).await;
    }
}

/// The parts of a host before anything runs.
struct HostParts {
    shared: Arc<HostShared>,
    rounds: RoundRunner,
    workers: Vec<ApplyWorker>,
    fetches: FetchWorker,
    jobs: SnapshotWorker,
}

impl HostParts {
    fn open(
        dir: &Path,
        me: NodeId,
        settings: ConsensusSettings,
        transport: Arc<dyn RaftTransport>,
        faults: Arc<DiskFaults>,
        simulation_seed: Option<u64>,
    ) -> Result<HostParts, ConsensusError> {
        settings.check()?;
        if me.0 == 0 {
            return Err(model::InvalidSetting::new("the node id", "must not be zero").into());
        }
        fs::create_dir_all(dir).map_err(|e| ConsensusError::io("make", dir, &e))?;
        node_file::check_owner(dir, me)?;
        let repairs = salvage::salvage_without_loss(dir, me, transport.has_peers())?;
        let OpenedJournal { journal, groups } =
            Journal::open_with(&dir.join("journal"), settings.journal.clone(), faults)?;
        // The journal's lock protects this file too.
        node_file::claim_directory(dir, me)?;

        let reserve = settings.journal.reserve.0 / SNAPSHOT_RESERVE_DIVISOR;
        let files = Arc::new(SnapshotDirectory::open(&dir.join("snapshots"), reserve)?);
        let reader = journal.reader();
        removal::remove_leftover_snapshots(&files, &groups)?;
        let (appliers, workers) = ApplyScheduler::new(settings.apply_threads, me, &reader, &files);
        let shared = Arc::new(HostShared {
            me,
            settings,
            inbox: Inbox::default(),
            reader,
            original: salvage::open_original(dir, &groups),
            files,
            appliers,
            must_retire_files: Default::default(),
            known_logs: Mutex::new(groups),
            phases: Mutex::default(),
            foreign_senders: Mutex::default(),
            stats: Mutex::default(),
            pressure: Mutex::default(),
            disk_capacity: u64::MAX.into(),
            peer_fills: Mutex::default(),
            failed: OnceLock::new(),
            simulation_seed,
        });
        let (fetcher, fetches) = FetchQueue::new(&shared);
        let (cutter, jobs) = SnapshotQueue::new(&shared);
        let rounds = RoundRunner::new(Arc::clone(&shared), journal, transport, fetcher, cutter, repairs);
        Ok(HostParts { shared, rounds, workers, fetches, jobs })
    }
}

impl RaftHostState {
    fn stop(&self) {
        self.shared.inbox.stop();
        let HostThreads { rounds, appliers } = std::mem::take(&mut *lock(&self.threads));
        rounds.into_iter().for_each(join_thread);
        self.shared.inbox.close();
        self.shared.appliers.stop();
        appliers.into_iter().for_each(join_thread);
    }
}

impl Drop for RaftHostState {
    fn drop(&mut self) {
        self.stop();
    }
}

/// The last host may be dropped by a state machine on one of these threads, which cannot join itself.
fn join_thread(thread: JoinHandle<()>) {
    if thread.thread().id() != thread::current().id() {
        // The panic hook has reported a panic already.
        let _ = thread.join();
    }
}
