//! The lines of one or several tenants for the LogQL engine.

use crate::federation::{FederatedRows, send_rows};
use crate::log_rows::log_reader::LogReader;
use crate::log_rows::shared_search::SearchQuery;
use crate::rows::signal_reader::SignalReader;
use eval::source::{
    LocalRows, LogSelection, LogSource, PageIter, PageScans, PushdownPlan, RemoteTasks, RowProducer, SourceError,
    produce_pages,
};
use eval::tenant_label::SplitMatchers;

impl FederatedRows<LogReader> {
    /// Returns these rows with detected levels for lines without one.
    pub fn with_levels(&self) -> FederatedRows<LogReader> {
        let mut rows = self.clone();
        rows.tenants = rows.tenants.into_iter().map(LogReader::with_levels).collect();
        rows
    }

    /// Lets other queriers take part in a log query. They could not add the label that rows of several tenants get.
    pub fn with_search(mut self, query: SearchQuery) -> FederatedRows<LogReader> {
        if let [only] = &mut self.tenants[..] {
            only.share_search(query);
        }
        self
    }

    fn count_pages<'a>(&'a self, pages: PageIter<'a>) -> PageIter<'a> {
        Box::new(self.budget.check_each(pages).inspect(|page| self.counters.count_page(page)))
    }

    fn wrap_producers<'a>(&'a self, runs: Vec<RowProducer<'a>>) -> Vec<RowProducer<'a>> {
        runs.into_iter().map(|run| self.counters.wrap_producer(run, &self.budget)).collect()
    }
}

impl LogSource for FederatedRows<LogReader> {
    fn select(&self, selection: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        let pages: PageIter<'_> = match self.single_tenant() {
            Some(only) => only.select(selection)?,
            None => {
                let split = SplitMatchers::new(&selection.matchers);
                // Rows that are removed here would be missing from the limit.
                let limit = selection.limit.filter(|_| !split.filters_rows());
                let stored = LogSelection { matchers: split.stored.clone(), limit, ..selection.clone() };
                let tenants = self.read_tenants(self.matching_tenants(&split), move |reader, sender| {
                    send_rows(reader.select(&stored), sender);
                });
                Box::new(tenants.filter_map(move |found| match found {
                    Ok((reader, mut page)) => {
                        page.labels = split.label_if_matching(&page.labels, &reader.rows().tenant)?;
                        Some(Ok(page))
                    }
                    Err(error) => Some(Err(error.into())),
                }))
            }
        };
        Ok(self.count_pages(pages))
    }

    fn select_scans(&self, selection: &LogSelection) -> Result<PageScans<'_>, SourceError> {
        let Some(only) = self.single_tenant() else {
            return Ok(Box::new(std::iter::once(self.select(selection))));
        };
        let scans = self.budget.check_each(only.select_scans(selection)?);
        Ok(Box::new(scans.map(|scan| Ok(self.count_pages(scan?)))))
    }

    /// With a single tenant, rows are returned as they are stored; with several, as lines.
    fn select_rows(&self, selection: &LogSelection, ways: usize) -> Result<Vec<RowProducer<'_>>, SourceError> {
        let Some(only) = self.single_tenant() else {
            return Ok(vec![produce_pages(self.select(selection)?)]);
        };
        Ok(self.wrap_producers(only.select_rows(selection, ways)?))
    }

    fn push_down(
        &self,
        selection: &LogSelection,
        task: &[u8],
    ) -> Result<Option<PushdownPlan<'_, RowProducer<'_>>>, SourceError> {
        let Some(only) = self.single_tenant() else { return Ok(None) };
        let Some(plan) = only.push_down(selection, task)? else { return Ok(None) };
        // Counts the rows of each part.
        plan.finished.iter().for_each(|result| self.counters.add_partial_result(result));
        let local = plan.local.map(|divide| -> LocalRows<'_, RowProducer<'_>> {
            Box::new(move |ways| Ok(self.wrap_producers(divide(ways)?)))
        });
        let remote = plan.remote.map(|wait| -> RemoteTasks<'_> {
            Box::new(move |threads| {
                let results = wait(threads)?;
                results.iter().for_each(|result| self.counters.add_partial_result(result));
                Ok(results)
            })
        });
        Ok(Some(PushdownPlan { local, finished: plan.finished, remote }))
    }
}
