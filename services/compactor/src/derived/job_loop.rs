//! Runs the jobs of one length in turn, concurrently with merges and with other compactors.
//!
//! Rows are deleted and expire only by objects that leave the catalog. So one rule removes their traces: a derived object
//! is rewritten without such sources after `compactor.interval`, or else removed. Only an ancestor stays longer, for up
//! to `compactor.grace`.

mod settling;

use super::ancestors::is_ancestor;
use super::job::{DerivedJob, JobLength, leased_object};
use super::planner::{DerivedPlanner, find_replaced};
use super::removal::{check_derived, remove_derived};
use super::writer::write_object;
use crate::counters::CompactorCounters;
use crate::error::CompactorError;
use crate::failed_inputs::FailedInputs;
use crate::lease::{self, HeldLease, LeaseResult};
use crate::merger::BlockMerger;
use crate::peer_merges::PeerMerges;
use control::catalog::{Catalog, CatalogCommand, CatalogReply, DerivedEntry};
use control::state::FeatureVersion;
use mesh::ShardDirectory;
use model::Signal;
use model::clock::unix_millis;
use signals::DerivedKind;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

const MAX_POLL_INTERVAL: Duration = Duration::from_secs(10);
/// A tenant with 3 TB a day flushes a segment every 15 seconds.
const PROMPT_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// An outdated object is removed after this many failures, which take about ten minutes.
const MAX_REWRITE_FAILURES: u32 = 7;

enum DerivedStep {
    Remove(Arc<DerivedEntry>),
    Write(DerivedJob),
}

pub struct DerivedLoop {
    merger: Arc<BlockMerger>,
    counters: Arc<CompactorCounters>,
    directory: ShardDirectory,
    length: JobLength,
    kinds: Vec<(Signal, Arc<dyn DerivedKind>)>,
    peer_jobs: PeerMerges,
    failed: FailedInputs,
    /// Since when objects have had a source that is not in the catalog.
    outdated_since: HashMap<String, Instant>,
    /// The catalog version after the last step.
    catalog_version: u64,
    /// The catalog version without further jobs, if any change of it should be noticed at once.
    watched_version: Option<u64>,
}

impl DerivedLoop {
    pub fn new(
        merger: Arc<BlockMerger>,
        counters: Arc<CompactorCounters>,
        directory: ShardDirectory,
        length: JobLength,
    ) -> DerivedLoop {
        let mut kinds = Vec::new();
        for signal in merger.signals.iter() {
            kinds.extend(signal.derived_kinds().into_iter().map(|kind| (signal.profile().signal, kind)));
        }
        kinds.retain(|(_, kind)| length == JobLength::Long || kind.profile().is_prompt);

        DerivedLoop {
            merger,
            counters,
            directory,
            length,
            kinds,
            peer_jobs: PeerMerges::default(),
            failed: FailedInputs::default(),
            outdated_since: HashMap::new(),
            catalog_version: 0,
            watched_version: None,
        }
    }

    /// Never returns. It can be interrupted anywhere; the lease of its job then expires.
    pub async fn run(mut self) {
        loop {
            self.wait_for_changes().await;
            if let Err(error) = self.run_steps().await {
                // Merges and the maintenance report the same faults, less often.
                tracing::debug!(%error, "cannot update derived objects, retrying");
                // A rebuilt catalog can have a lower version.
                self.catalog_version = 0;
            }
        }
    }

    async fn wait_for_changes(&mut self) {
        let deadline = Instant::now() + self.poll_interval();
        if let Some(version) = self.watched_version.take() {
            while Instant::now() + PROMPT_POLL_INTERVAL < deadline {
                node::sleep_aligned(PROMPT_POLL_INTERVAL).await;
                if self.merger.control.catalog(0).await.is_ok_and(|catalog| catalog.version() != version) {
                    return;
                }
            }
        }
        tokio::time::sleep_until(deadline).await;
    }

    fn poll_interval(&self) -> Duration {
        self.merger.settings.interval.min(MAX_POLL_INTERVAL)
    }

    /// Returns when there is nothing left to do.
    async fn run_steps(&mut self) -> Result<(), CompactorError> {
        let merger = self.merger.clone();
        let ttl = merger.settings.lease;
        loop {
            let catalog = merger.control.catalog(self.catalog_version).await?;
            let mut leases = catalog.merge_leases().to_vec();
            leases.retain(|lease| lease.is_for_derived_object());
            self.peer_jobs.follow(&merger.control, &leases, ttl).await?;

            // A comparison and a rollup take turns, so that a backlog of one does not stop the other.
            let has_compared = self.length == JobLength::Short && self.settle_next_parts(&catalog).await?;

            match node::run_blocking(|| self.plan_step(&catalog)) {
                None if has_compared => {}
                None => {
                    let has_large_tenant = catalog.all_derived_objects().next().is_some();
                    self.watched_version =
                        (self.length == JobLength::Short && has_large_tenant).then(|| catalog.version());
                    return self.remove_replaced(&catalog).await;
                }
                Some(DerivedStep::Remove(entry)) => self.catalog_version = remove_derived(&merger, &entry).await?,
                Some(DerivedStep::Write(job)) => {
                    // In a wrong bucket, the sources would be other objects of the same names.
                    merger.store.check_owner().await?;
                    match lease::acquire_merge_lease(&merger.control, ttl, job.lease_inputs()).await? {
                        LeaseResult::Acquired(lease) => self.run_job(&catalog, &job, &lease).await?,
                        LeaseResult::HeldByOther(lease) => self.peer_jobs.record_lease(&lease, Instant::now()),
                        // Some members do not know derived objects yet.
                        LeaseResult::InputsGone { .. } => return Ok(()),
                    }
                }
            }
        }
    }

    async fn remove_replaced(&mut self, catalog: &Catalog) -> Result<(), CompactorError> {
        // An older compactor would build them again.
        if self.length != JobLength::Long || self.directory.has_member_below(FeatureVersion::CURRENT_DERIVED_KINDS) {
            return Ok(());
        }
        for entry in find_replaced(catalog, &self.kinds) {
            self.catalog_version = remove_derived(&self.merger, &entry).await?;
        }
        Ok(())
    }

    fn plan_step(&mut self, catalog: &Catalog) -> Option<DerivedStep> {
        let settings = &*self.merger.settings;
        self.outdated_since.retain(|name, _| catalog.contains(name));
        let mut outdated = Vec::new();
        let mut ancestors = Vec::new();
        let length = self.length;
        for entry in catalog.all_derived_objects().filter(|_| length == JobLength::Long) {
            let remaining = entry.sources.iter().filter(|name| catalog.contains(name)).count();
            if remaining > 0 && remaining == entry.sources.len() {
                continue;
            }
            let waited = self.outdated_since.entry(entry.name.clone()).or_insert_with(Instant::now).elapsed();
            if waited < settings.grace && self.can_inherit(entry) && is_ancestor(catalog, entry) {
                ancestors.push(entry.clone());
            } else if remaining == 0 {
                return Some(DerivedStep::Remove(entry.clone()));
            } else if waited >= settings.interval {
                // Sources tend to leave one after the other, and one rewrite should do for many.
                outdated.push(entry.clone());
            }
        }

        self.failed.retain(|input| catalog.contains(leased_object(input)));
        let mut skipped = self.peer_jobs.inputs();
        skipped.extend(self.failed.waiting().chain(self.merger.damaged.names()));
        let kinds = &self.kinds;
        let planner = DerivedPlanner {
            catalog,
            settings,
            kinds,
            length,
            now: unix_millis(),
            skipped: &skipped,
            outdated: &outdated,
            ancestors: &ancestors,
        };
        match outdated.iter().find(|entry| planner.scope_of(entry).is_none()) {
            Some(unknown) => Some(DerivedStep::Remove(unknown.clone())),
            None => planner.next_job().map(DerivedStep::Write),
        }
    }

    fn can_inherit(&self, entry: &DerivedEntry) -> bool {
        let of_signal = self.kinds.iter().filter(|(signal, _)| *signal == entry.signal);
        of_signal.map(|(_, kind)| kind.profile()).any(|profile| profile.name == entry.kind && profile.can_inherit)
    }

    async fn run_job(&mut self, catalog: &Catalog, job: &DerivedJob, lease: &HeldLease) -> Result<(), CompactorError> {
        let Err(error) = lease.run_while_held(self.write_and_commit(catalog, job, lease)).await else { return Ok(()) };
        let mut failures = 0;
        let first_pause = self.poll_interval();
        for input in job.lease_inputs() {
            failures = self.failed.retry_later(input, first_pause);
        }
        if let [outdated] = &job.inputs[..]
            && failures >= MAX_REWRITE_FAILURES
        {
            self.catalog_version = remove_derived(&self.merger, outdated).await?;
        }

        // Sources are not leased, so a merge can replace them meanwhile.
        if let CompactorError::InputsGone { version } = error {
            self.catalog_version = self.catalog_version.max(version);
            return Ok(());
        }
        self.counters.derived_failures.fetch_add(1, Ordering::Relaxed);
        tracing::warn!(tenant = %job.scope.tenant, %error, "cannot write a derived object; queries are slower");
        if error.is_transient() { Err(error) } else { self.check_inputs(job).await }
    }

    async fn write_and_commit(
        &mut self,
        catalog: &Catalog,
        job: &DerivedJob,
        lease: &HeldLease,
    ) -> Result<(), CompactorError> {
        let begun = Instant::now();
        let entry = write_object(&self.merger, catalog, job, lease).await?;
        let epoch = lease.epoch;
        let replace = CatalogCommand::ReplaceDerived { epoch, removed: job.input_names(), added: Some(entry.clone()) };
        self.catalog_version = match lease.commit(&replace).await? {
            CatalogReply::Done { version } => version,
            CatalogReply::Gone { version } => return Err(CompactorError::InputsGone { version }),
            CatalogReply::Fenced { .. } => return Err(CompactorError::LeaseLost { epoch }),
            other => return Err(CompactorError::Refused(format!("{other:?}"))),
        };

        let inputs = job.inputs.len();
        let jobs = if inputs == 0 { &self.counters.derived_builds } else { &self.counters.derived_merges };
        jobs.fetch_add(1, Ordering::Relaxed);
        let sources = entry.sources.len();
        let ancestors = job.ancestors.len();
        let bytes = entry.bytes;
        let took = begun.elapsed();
        tracing::info!(object = entry.name, inputs, sources, ancestors, bytes, ?took, "derived object written");
        Ok(())
    }

    /// Looks for damage in the objects that a failed job has read.
    async fn check_inputs(&self, job: &DerivedJob) -> Result<(), CompactorError> {
        let catalog = self.merger.control.catalog(self.catalog_version).await?;
        for ancestor in job.ancestors.iter().filter(|ancestor| catalog.contains(&ancestor.name)) {
            check_derived(&self.merger, &self.counters, ancestor).await?;
        }
        for input in job.lease_inputs() {
            let name = leased_object(&input);
            if let Some(entry) = catalog.derived_object(name) {
                check_derived(&self.merger, &self.counters, entry).await?;
            } else if catalog.contains(name) {
                self.merger.damaged.check(&catalog, name).await?;
            }
        }
        Ok(())
    }
}
