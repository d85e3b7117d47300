//! The thread that runs rounds: it takes queued work, steps the groups, writes one journal round, and answers.

mod intake;
mod pace;
mod peers;
mod repair;
mod truncation;

use crate::error::ConsensusError;
use crate::fetch_worker::FetchQueue;
use crate::inbox::{HostCommand, InboxContents, Proposal};
use crate::outbox::Outbox;
use crate::replica::{PreparedReady, RaftReplica};
use crate::shared::{HostShared, lock};
use crate::snapshot_worker::SnapshotQueue;
use crate::state_machine::RaftTransport;
use crate::stats::ConsensusStats;
use journal::{Journal, JournalRound};
use model::GroupId;
use pace::RoundPacer;
use peers::PeerLimiter;
use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

/// Ticks between attempts to give back space of the journal.
const RECLAIM_INTERVAL_TICKS: u64 = 20;

pub(crate) struct RoundRunner {
    shared: Arc<HostShared>,
    journal: Journal,
    replicas: BTreeMap<GroupId, RaftReplica>,
    /// The replicas that take part in this round.
    scheduled: Vec<GroupId>,
    /// Proposals that did not fit in earlier rounds.
    proposals: VecDeque<Proposal>,
    outbox: Outbox,
    fetcher: FetchQueue,
    snapshots: SnapshotQueue,
    peers: PeerLimiter,
    pace: RoundPacer,
    next_tick: Instant,
    ticks: u64,
    next_reclaim_tick: u64,
    stats: ConsensusStats,
    journal_repairs: u64,
    /// Commands that wait until the journal has room for what they write, or until a machine has applied what they
    /// truncate.
    waiting_commands: Vec<HostCommand>,
    /// The journal had no room for plain entries at the last check.
    is_full: bool,
    /// The journal has no room for anything, not even in its reserve.
    is_stalled: bool,
    /// See `HostStepper::set_write_time`.
    pub(crate) simulated_write_time: Duration,
}

impl RoundRunner {
    pub(crate) fn new(
        shared: Arc<HostShared>,
        journal: Journal,
        transport: Arc<dyn RaftTransport>,
        fetcher: FetchQueue,
        snapshots: SnapshotQueue,
        journal_repairs: u64,
    ) -> RoundRunner {
        let pace = RoundPacer::new(shared.settings.round_pace);
        let peers = PeerLimiter::new(shared.settings.max_inflight.0);
        let next_tick = Instant::now() + shared.settings.tick;
        RoundRunner {
            shared,
            journal,
            replicas: BTreeMap::new(),
            scheduled: Vec::new(),
            proposals: VecDeque::new(),
            outbox: Outbox::new(transport),
            fetcher,
            snapshots,
            peers,
            pace,
            next_tick,
            ticks: 0,
            next_reclaim_tick: RECLAIM_INTERVAL_TICKS,
            stats: ConsensusStats::default(),
            journal_repairs,
            waiting_commands: Vec::new(),
            is_full: false,
            is_stalled: false,
            simulated_write_time: Duration::ZERO,
        }
    }

    /// Runs until the host stops or fails.
    pub(crate) fn run(mut self) {
        let end = catch_unwind(AssertUnwindSafe(|| {
            while self.run_round()? {}
            self.write_commit_indexes();
            log_reclaim_error(self.journal.shrink());
            Ok::<_, ConsensusError>(())
        }));
        match end {
            Ok(Ok(())) => {}
            Ok(Err(error)) => self.shared.fail(error.to_string()),
            Err(_) => self.shared.fail("the raft thread panicked".to_owned()),
        }
        // Closing drops all pending calls, which then fail.
        self.shared.inbox.close();
    }

    /// Runs one round. Returns false if it was the last.
    fn run_round(&mut self) -> Result<bool, ConsensusError> {
        let idle = self.is_stalled || (self.scheduled.is_empty() && self.proposals.is_empty());
        let until = if idle { self.next_tick } else { Instant::now() };
        self.pace.wait(&self.shared.inbox, until);
        let mail = self.shared.inbox.take(until);
        self.process(mail)
    }

    /// Runs one round with what is queued, without waiting.
    pub(crate) fn step(&mut self) -> Result<bool, ConsensusError> {
        let mail = self.shared.inbox.take(Instant::now());
        self.process(mail)
    }

    fn process(&mut self, mail: InboxContents) -> Result<bool, ConsensusError> {
        let stop = mail.stop;
        let begun = Instant::now();
        if let Err(error) = self.check_room() {
            self.reject_contents(mail, &error);
            if !self.is_stalled {
                return Err(error);
            }
            if begun >= self.next_tick {
                self.next_tick = begun + self.shared.settings.tick;
                self.start_truncations();
            }
            self.publish();
            return Ok(!stop);
        }
        let before = (self.stats.proposals, self.stats.entry_bytes);
        self.accept_contents(mail);
        let has_ticked = self.tick(begun);
        self.confirm_reads();
        self.persist()?;
        self.start_fetches();
        self.limit_memory();
        let proposals = self.stats.proposals - before.0;
        let bytes = self.stats.entry_bytes - before.1;
        self.pace.record_round(begun, proposals, bytes);
        if has_ticked {
            self.repair_damage();
        }
        self.reclaim_space_if_due();
        self.publish();
        Ok(!stop)
    }

    fn reclaim_space_if_due(&mut self) {
        if self.ticks >= self.next_reclaim_tick {
            self.next_reclaim_tick = self.ticks + RECLAIM_INTERVAL_TICKS;
            if self.shared.must_retire_files.swap(false, Ordering::Acquire) {
                self.journal.retire_files();
            }
            log_reclaim_error(self.journal.reclaim_space());
        }
    }

    /// Checks that there is room before the round begins: Raft cannot undo a round that was not written.
    fn check_room(&mut self) -> Result<(), ConsensusError> {
        let least = self.reserved_space();
        let room = self.journal.reserve_urgent_room(least.records, least.bytes);
        let stalled = matches!(room, Err(journal::JournalError::Full { .. }));
        if stalled != std::mem::replace(&mut self.is_stalled, stalled) {
            match stalled {
                true => tracing::error!("journal full and reserve used up; all groups wait for space"),
                false => tracing::info!("journal has room again"),
            }
        }
        match room {
            Err(error) if stalled => {
                self.set_full(true);
                Err(error.into())
            }
            // No round will be written again. The host must fail, or it would keep leading and refuse every proposal.
            Err(error @ journal::JournalError::Poisoned { .. }) => Err(error.into()),
            // Other errors return when the round is written.
            _ => Ok(()),
        }
    }

    fn set_full(&mut self, is_full: bool) {
        self.is_full = is_full;
        self.stats.journal_full_count += u64::from(is_full);
    }

    /// Returns false if no tick is due.
    fn tick(&mut self, now: Instant) -> bool {
        if now < self.next_tick {
            return false;
        }
        // Ticks that were missed on a slow disk are skipped: catching up would only start elections.
        self.next_tick = now + self.shared.settings.tick;
        self.ticks += 1;
        if self.ticks.is_multiple_of(self.shared.settings.heartbeat_ticks as u64) {
            self.outbox.release_deferred();
        }
        let election = self.shared.settings.election_ticks;
        for (id, replica) in &mut self.replicas {
            if replica.tick(self.ticks, election) {
                schedule(&mut self.scheduled, *id, replica);
            }
        }
        self.peers.reapply(&mut self.replicas);
        self.start_truncations();
        true
    }

    fn confirm_reads(&mut self) {
        for id in &self.scheduled {
            if let Some(replica) = self.replicas.get_mut(id) {
                replica.confirm_reads(&self.shared);
            }
        }
    }

    /// Writes what the scheduled replicas need to be durable, then continues them.
    fn persist(&mut self) -> Result<(), ConsensusError> {
        let mut round = JournalRound::new();
        let mut prepared: Vec<(GroupId, PreparedReady)> = Vec::new();
        for id in &self.scheduled {
            let Some(replica) = self.replicas.get_mut(id) else { continue };
            if let Some(ready) = replica.prepare(&self.shared, &mut round, &mut self.outbox)? {
                prepared.push((*id, ready));
            }
        }
        // A leader's entries travel while they are written here.
        self.outbox.flush();
        let sizes = prepared.iter().map(|(_, ready)| ready.size());
        let (entries, bytes) = sizes.fold((0, 0), |sum, size| (sum.0 + size.0, sum.1 + size.1));
        self.append(round, entries, bytes)?;
        self.announce_fill();
        for (id, ready) in prepared {
            if let Some(replica) = self.replicas.get_mut(&id) {
                self.stats.snapshots_installed += u64::from(ready.has_snapshot());
                replica.complete_round(&self.shared, ready, &mut self.outbox);
            }
        }
        self.outbox.flush();
        Ok(())
    }

    /// A node with a full disk takes no entries anyway. Its groups go on without it, so it must not slow them down.
    fn announce_fill(&self) {
        let fill = self.shared.journal_fill(self.journal.stats().bytes);
        let is_disk_full = self.is_full && fill.capacity + fill.file <= self.shared.settings.journal.max_size.0;
        self.outbox.announce_fill((!is_disk_full).then_some(fill));
    }

    fn append(&mut self, mut round: JournalRound, entries: u64, bytes: u64) -> Result<(), ConsensusError> {
        if round.is_empty() {
            return Ok(());
        }
        // Plain entries were accepted only if there was room for them; everything else may use the reserve.
        round.urgent();
        fail::fail_point!("consensus::before_append");
        // If the write fails although there was room, Raft holds entries that the disk does not. The host then stops
        // until it is opened again from disk.
        let begun = Instant::now();
        self.journal.append(round)?;
        self.stats.write_time += begun.elapsed() + self.simulated_write_time;
        fail::fail_point!("consensus::after_append");
        self.stats.rounds += 1;
        self.stats.entries += entries;
        self.stats.entry_bytes += bytes;
        Ok(())
    }

    /// Starts reading entries that followers need and memory does not hold.
    fn start_fetches(&mut self) {
        let mut left = Vec::new();
        for id in std::mem::take(&mut self.scheduled) {
            let Some(replica) = self.replicas.get_mut(&id) else { continue };
            replica.publish();
            replica.is_scheduled = false;
            for wanted in replica.store_mut().take_fetch_requests() {
                if let Err(wanted) = self.fetcher.fetch(wanted) {
                    // Raft asks again when it next hears from the follower.
                    replica.store_mut().take_waiting_contexts(wanted.low);
                }
            }
            if replica.has_ready() {
                schedule(&mut left, id, replica);
            }
        }
        self.scheduled = left;
    }

    /// Enforces the limits on cached entries and on bytes in flight.
    fn limit_memory(&mut self) {
        self.peers.update(&mut self.replicas);
        let total =
            |replicas: &BTreeMap<GroupId, RaftReplica>| replicas.values().map(|r| r.store().cached_bytes).sum::<u64>();
        self.stats.cache_bytes = total(&self.replicas);
        while self.stats.cache_bytes > self.shared.settings.cache.0 {
            let Some(largest) = self.replicas.values_mut().max_by_key(|r| r.store().cached_bytes) else { return };
            largest.store_mut().shrink_cache();
            self.stats.cache_bytes = total(&self.replicas);
        }
    }

    fn publish(&mut self) {
        let journal = self.journal.stats();
        let stats = &mut self.stats;
        stats.groups = self.replicas.len() as u64;
        stats.leading = self.replicas.values().filter(|replica| replica.is_leader()).count() as u64;
        (stats.syncs, stats.journal_segments, stats.journal_bytes) = (journal.syncs, journal.files, journal.bytes);
        stats.repairs = self.journal_repairs + self.shared.files.repairs();
        stats.journal_spare_bytes = journal.spare_bytes;
        (stats.messages_sent, stats.batches_sent) = (self.outbox.messages, self.outbox.sent_batches);
        *lock(&self.shared.stats) = *stats;
        self.publish_pressure();
    }

    fn publish_pressure(&self) {
        let pressed = if self.is_pressed() { self.journal.oldest_groups() } else { Vec::new() };
        *lock(&self.shared.pressure) = pressed;
    }

    fn is_pressed(&self) -> bool {
        self.is_full || self.shared.journal_fill(self.journal.stats().bytes).excess() > 0
    }

    /// Writes the commit indexes, which rounds omit, so that the next start can apply entries before a leader is known.
    fn write_commit_indexes(&mut self) {
        let mut round = JournalRound::new();
        round.urgent();
        self.replicas.values_mut().for_each(|replica| replica.write_commit(&mut round));
        if let Err(error) = self.journal.append(round) {
            tracing::warn!(%error, "commit indexes not written; replicas learn them from their leaders");
        }
    }
}

/// All logs are intact. If the journal has stopped, the next round fails the host.
fn log_reclaim_error(result: Result<(), journal::JournalError>) {
    if let Err(error) = result {
        tracing::warn!(%error, "cannot give back space of the journal");
    }
}

/// Adds the replica to the current round.
fn schedule(touched: &mut Vec<GroupId>, id: GroupId, replica: &mut RaftReplica) {
    if !std::mem::replace(&mut replica.is_scheduled, true) {
        touched.push(id);
    }
}
