//! The step that settles new parts of logs, before they get a rollup.

use super::DerivedLoop;
use crate::error::CompactorError;
use crate::lease::{self, LeaseResult};
use crate::repeats::{ComparisonJob, list_unsettled};
use control::catalog::Catalog;
use std::sync::atomic::Ordering::Relaxed;
use tokio::time::Instant;

impl DerivedLoop {
    /// Gives each tenant one turn. Returns false if there is nothing to do.
    pub(super) async fn settle_next_parts(&mut self, catalog: &Catalog) -> Result<bool, CompactorError> {
        let jobs = node::run_blocking(|| self.plan_comparisons(catalog));
        if jobs.is_empty() {
            return Ok(false);
        }
        for job in jobs {
            self.run_comparison(catalog, job).await?;
        }
        Ok(true)
    }

    async fn run_comparison(&mut self, catalog: &Catalog, job: ComparisonJob) -> Result<(), CompactorError> {
        let merger = self.merger.clone();
        // In a wrong bucket, these would be other objects of the same names.
        merger.store.check_owner().await?;
        match lease::acquire_merge_lease(&merger.control, merger.settings.lease, job.lease_inputs()).await? {
            LeaseResult::Acquired(lease) => match lease.run_while_held(merger.settle(catalog, &job)).await {
                Ok((version, lines)) => {
                    self.catalog_version = version;
                    self.counters.repeated_lines.fetch_add(lines, Relaxed);
                }
                Err(CompactorError::InputsGone { version }) => self.catalog_version = version,
                Err(error) => self.postpone_comparison(catalog, &job, error).await?,
            },
            LeaseResult::HeldByOther(lease) => self.peer_jobs.record_lease(&lease, Instant::now()),
            LeaseResult::InputsGone { version } => return Err(CompactorError::InputsGone { version }),
        }
        Ok(())
    }

    fn plan_comparisons(&self, catalog: &Catalog) -> Vec<ComparisonJob> {
        let unsettled = list_unsettled(catalog, &self.merger.settings);
        self.counters.unsettled_lines.store(unsettled.iter().map(|part| part.rows).sum(), Relaxed);

        let mut skipped = self.peer_jobs.inputs();
        skipped.extend(self.failed.waiting());
        let mut damaged = Vec::new();
        for object in self.merger.damaged.list() {
            let parts = catalog.lines_in(&object.name);
            damaged.extend(parts.filter(|part| object.findings.iter().any(|finding| finding.tenant == *part.tenant)));
        }
        ComparisonJob::plan(&unsettled, &skipped, &damaged)
    }

    async fn postpone_comparison(
        &mut self,
        catalog: &Catalog,
        job: &ComparisonJob,
        error: CompactorError,
    ) -> Result<(), CompactorError> {
        tracing::warn!(tenant = %job.tenant, %error, "cannot look for repeated lines; counts are slower");
        self.counters.derived_failures.fetch_add(1, Relaxed);
        for input in job.lease_inputs() {
            self.failed.retry_later(input, self.poll_interval());
        }
        match &error {
            CompactorError::Comparison(read) if !error.is_transient() => {
                self.merger.damaged.check(catalog, &read.object).await.map(drop)
            }
            _ => Err(error),
        }
    }
}
