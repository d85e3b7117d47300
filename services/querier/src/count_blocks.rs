//! Reads chosen blocks of counts through the caches. It asks no head, and opens no other object.

use crate::error::QueryError;
use crate::execution::QueryOptions;
use crate::execution::query_context::QueryContext;
use crate::querier::Querier;
use control::catalog::Catalog;
use eval::source::SampleSelection;
use model::{Matcher, MemoryReservation, QueryMemory, SeriesSamples, TimeRange};
use std::sync::Arc;
use tenancy::{ReadAccess, TenantAccess};

pub struct CountBlockReader<'c> {
    context: &'c QueryContext,
}

impl Querier {
    /// Runs `work` as a query, which fails if any row cannot be read.
    pub async fn read_count_blocks<T: Send + 'static>(
        &self,
        admitted: TenantAccess<ReadAccess>,
        work: impl Fn(&CountBlockReader<'_>) -> Result<T, QueryError> + Send + Sync + 'static,
    ) -> Result<T, QueryError> {
        let work = move |context: &QueryContext| work(&CountBlockReader { context });
        let options = QueryOptions { require_complete: true, ..QueryOptions::default() };
        Ok(self.run_query(vec![admitted], options, work).await?.0)
    }
}

impl CountBlockReader<'_> {
    pub fn memory(&self) -> &Arc<QueryMemory> {
        &self.context.memory
    }

    /// Returns the samples that are neither expired nor deleted, and their memory.
    pub fn select(
        &self,
        catalog: &Arc<Catalog>,
        blocks: &[String],
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Result<(Vec<SeriesSamples>, MemoryReservation), QueryError> {
        let reservation = MemoryReservation::new(self.memory());
        let mut all = Vec::new();
        for reader in self.context.metrics.tenants() {
            let opened = reader.open_blocks(catalog, blocks, &SampleSelection::new(matchers, range))?;
            for series in opened.into_runs(1)?.into_iter().flatten() {
                let series = series?;
                self.context.budget.check()?;
                reservation.add(series.memory_bytes())?;
                all.push(series);
            }
        }
        Ok((all, reservation))
    }
}
