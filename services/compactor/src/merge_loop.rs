//! Merges objects repeatedly, concurrently with other compactors: each merge needs a lease on its inputs.

use crate::counters::CompactorCounters;
use crate::due_deletes::DueDeletes;
use crate::error::CompactorError;
use crate::failed_inputs::FailedInputs;
use crate::lease::{self, HeldLease, LeaseResult};
use crate::merge_planner::{MergeJob, MergePlanner};
use crate::merger::{BlockMerger, MergeSummary};
use crate::peer_merges::PeerMerges;
use control::catalog::Catalog;
use model::TenantId;
use model::clock::unix_millis;
use node::StopSignal;
use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use telemetry::task_span;
use telemetry::traces::TaskFrequency;
use tokio::time::Instant;
use tracing::Instrument;
use tracing::field::{Empty, display};

pub struct MergeLoop {
    merger: Arc<BlockMerger>,
    counters: Arc<CompactorCounters>,
    peer_merges: PeerMerges,
    /// The catalog version after the last merge.
    catalog_version: u64,
    /// Inputs of merges that failed although no damage was found.
    failed: FailedInputs,
    /// Set from a failure until the next pause, because the bucket may be full.
    avoids_writes: bool,
    /// After a merge, deletes come first for half as long as it took. So neither can starve the other.
    deletes_first_until: Instant,
    /// Objects that are damaged, or wait for a retry. They are skipped, so that they do not block other merges.
    unmergeable: HashSet<String>,
}

impl MergeLoop {
    pub fn new(merger: Arc<BlockMerger>, counters: Arc<CompactorCounters>) -> MergeLoop {
        MergeLoop {
            merger,
            counters,
            peer_merges: PeerMerges::default(),
            catalog_version: 0,
            failed: FailedInputs::default(),
            avoids_writes: false,
            deletes_first_until: Instant::now(),
            unmergeable: HashSet::new(),
        }
    }

    /// Runs until the process stops.
    pub async fn run(mut self, mut stopping: StopSignal) {
        loop {
            if let Err(error) = self.merge_all(&mut stopping).await {
                self.counters.failures.fetch_add(1, Ordering::Relaxed);
                tracing::warn!(%error, "merging failed, retrying after compactor.interval");
                if matches!(error, CompactorError::Store(_)) && !self.avoids_writes {
                    self.avoids_writes = true;
                    continue;
                }
            }
            self.avoids_writes = false;

            // Check the merges of others often enough to notice that one of them has failed.
            let interval = self.merger.settings.interval;
            let ttl = self.merger.settings.lease;
            let pause = if self.peer_merges.is_empty() { interval } else { interval.min(ttl) };
            tokio::select! {
                () = stopping.wait() => return,
                () = tokio::time::sleep(pause) => {}
            }
        }
    }

    /// Merges until there is nothing left to merge, or the process stops.
    async fn merge_all(&mut self, stopping: &mut StopSignal) -> Result<(), CompactorError> {
        loop {
            let leased_job = tokio::select! {
                () = stopping.wait() => return Ok(()),
                leased_job = self.take_job() => leased_job?,
            };
            let Some((job, lease)) = leased_job else { return Ok(()) };
            let begun = Instant::now();
            // A merge can be interrupted anywhere: it leaves only unreferenced objects.
            let done = tokio::select! {
                () = stopping.wait() => {
                    lease.release().await;
                    return Ok(());
                }
                done = lease.run_while_held(self.run_job(&job, &lease)) => done,
            };
            if job.rewritten_block().is_none() {
                self.deletes_first_until = Instant::now() + begun.elapsed() / 2;
            }
            match done {
                Err(CompactorError::LeaseLost { epoch }) => {
                    tracing::warn!(epoch, "merge stopped, its lease was lost")
                }
                done => done?,
            }
        }
    }

    /// Selects the most important job that no other compactor works on, and acquires its lease.
    async fn take_job(&mut self) -> Result<Option<(MergeJob, HeldLease)>, CompactorError> {
        let merger = self.merger.clone();
        let control = &merger.control;
        let ttl = merger.settings.lease;
        let prefers_deletes = Instant::now() < self.deletes_first_until;
        loop {
            let catalog = control.catalog(self.catalog_version).await?;
            self.peer_merges.follow(control, catalog.merge_leases(), ttl).await?;
            self.update_unmergeable(&catalog).await?;
            let due = merger.due_deletes(&catalog).await?;
            let Some(job) = node::run_blocking(|| self.plan_job(&catalog, &due, prefers_deletes)) else {
                return Ok(None);
            };
            // In a wrong bucket, the inputs would be missing, or be other objects of the same names.
            merger.store.check_owner().await?;
            match lease::acquire_merge_lease(control, ttl, job.names()).await? {
                LeaseResult::Acquired(lease) => return Ok(Some((job, lease))),
                LeaseResult::HeldByOther(lease) => self.peer_merges.record_lease(&lease, Instant::now()),
                LeaseResult::InputsGone { version } => self.catalog_version = version,
            }
        }
    }

    fn plan_job(&self, catalog: &Catalog, due: &Arc<DueDeletes>, prefers_deletes: bool) -> Option<MergeJob> {
        let BlockMerger { settings, limits, .. } = &*self.merger;
        let kept = |tenant: &TenantId, signal| limits.tenant_limits(tenant).retention.period(signal);
        let unmergeable = &self.unmergeable;
        let leased = &self.peer_merges.inputs();
        let signals: &Vec<_> = &self.merger.signals.signals().collect();
        let profiles = Vec::from_iter(self.merger.signals.iter().map(|signal| signal.profile()));
        let held_signals = &Vec::from_iter(profiles.iter().filter(|own| own.merge_holds_inputs).map(|own| own.signal));
        let ordered_signals =
            &Vec::from_iter(profiles.iter().filter(|own| own.keeps_receive_order).map(|own| own.signal));
        let now = unix_millis();
        let planner = MergePlanner {
            catalog,
            settings,
            signals,
            held_signals,
            ordered_signals,
            now,
            unmergeable,
            leased,
            due,
            prefers_deletes,
            retention: &kept,
        };
        if self.avoids_writes { planner.job_without_writes() } else { planner.next_job() }
    }

    async fn update_unmergeable(&mut self, catalog: &Catalog) -> Result<(), CompactorError> {
        self.merger.damaged.follow_catalog(catalog).await?;
        self.failed.retain(|name| catalog.contains(name));
        self.unmergeable = self.failed.waiting().chain(self.merger.damaged.names()).collect();
        Ok(())
    }

    /// Finds the inputs that made a job fail. If none is at fault, all are tried again later.
    async fn set_aside_inputs(&mut self, job: &MergeJob) -> Result<(), CompactorError> {
        let catalog = self.merger.control.catalog(self.catalog_version).await?;
        let mut has_cause = false;
        for name in job.names() {
            match self.merger.damaged.check(&catalog, &name).await {
                Ok(is_damaged) => has_cause |= is_damaged,
                Err(error) => {
                    tracing::warn!(object = name, %error, "cannot check an object");
                    has_cause = true;
                    self.retry_later(name);
                }
            }
        }
        if !has_cause {
            job.names().into_iter().for_each(|name| self.retry_later(name));
        }
        Ok(())
    }

    fn retry_later(&mut self, name: String) {
        self.failed.retry_later(name, self.merger.settings.interval);
    }

    /// Runs a job. Inputs that cannot be read are left out of the next ones.
    async fn run_job(&mut self, job: &MergeJob, lease: &HeldLease) -> Result<(), CompactorError> {
        if let Some(marked) = self.merger.mark_unaffected(job, lease).await? {
            self.counters.unaffected_blocks.fetch_add(marked.count as u64, Ordering::Relaxed);
            self.catalog_version = marked.catalog_version;
            return Ok(());
        }

        let begun = Instant::now();
        let signal = job.signal;
        let level = job.inputs.level();
        let span = task_span!(TaskFrequency::Rare, "merge", %signal, level, error = Empty);
        let merged = self.merger.run_job(job, lease).instrument(span.clone()).await;
        span.record("error", merged.as_ref().err().map(display));
        match merged {
            Ok(done) => {
                self.counters.add_merge(&done);
                self.catalog_version = done.catalog_version;
                let MergeSummary { inputs, blocks, rows, bytes, .. } = done;
                let took = begun.elapsed();
                tracing::info!(%signal, level, inputs, blocks, rows, raw = done.raw_bytes, bytes, ?took, "merged");
                Ok(())
            }
            Err(error) if error.is_transient() => Err(error),
            Err(error) => {
                self.counters.failures.fetch_add(1, Ordering::Relaxed);
                tracing::error!(%signal, level, %error, "merge failed, checking its inputs");
                self.set_aside_inputs(job).await
            }
        }
    }
}
