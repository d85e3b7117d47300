//! Hides rows of delete requests as soon as the catalog lists the request, wherever the rows still are.
//!
//! Every head reports the minimum catalog version that a reader must know, and that includes delete requests. So all
//! queries hide the rows once the ingesters have applied the request.

use crate::error::QueryError;
use crate::querier::QueryBackends;
use crate::rows::tenant_rows::TenantRows;
use delete_filter::HiddenRows;
use deletes::{DeleteCommand, DeleteReply};
use eval::source::{
    LogDirection, LogSelection, LogSource, PageIter, RowBatch, RowSink, SeriesIter, SeriesSource, SourceError,
};
use model::{Labels, Matcher, Reason, Signal, TimeRange};
use std::collections::HashSet;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;
use tenancy::RequestCaller;
use tokio::time::timeout;
use transport::v1::{DeleteRequest, control_client::ControlClient};

/// How long the control group may take to commit a delete request.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);

impl QueryBackends {
    /// Commits a command in the control group. When this returns, queries of this querier respect it.
    pub async fn commit_delete(
        &self,
        command: &DeleteCommand,
        caller: &RequestCaller,
    ) -> Result<DeleteReply, QueryError> {
        let internal = |e: serde_json::Error| QueryError::new(Reason::Internal, e.to_string());
        let command = serde_json::to_vec(command).map_err(internal)?.into();
        let by_tenant = caller.credential().is_some_and(|credential| !credential.grants.admin);
        let mut control = ControlClient::new(self.control.clone());
        let reply = timeout(COMMIT_TIMEOUT, control.delete(DeleteRequest { command, by_tenant })).await.map_err(|_| {
            let text = format!(
                "the control group did not commit the delete request within {COMMIT_TIMEOUT:?}; it may still be committed later"
            );
            QueryError::new(Reason::Unavailable, text)
        })??;
        let reply = reply.into_inner();
        self.catalog.at_least(reply.version).await?;
        serde_json::from_slice(&reply.reply).map_err(internal)
    }
}

/// Removes hidden samples from series.
pub fn filter_series<'a>(hidden: Arc<HiddenRows>, all: SeriesIter<'a>) -> SeriesIter<'a> {
    if hidden.is_empty() {
        return all;
    }
    Box::new(all.filter_map(move |series| match series {
        Ok(mut series) => {
            hidden.remove_from_series(&mut series);
            (!series.is_empty()).then_some(Ok(series))
        }
        Err(error) => Some(Err(error)),
    }))
}

/// Removes hidden rows from pages.
pub fn filter_pages<'a>(hidden: Arc<HiddenRows>, all: PageIter<'a>) -> PageIter<'a> {
    if hidden.is_empty() {
        return all;
    }
    let shown = move |page: Result<_, _>| page.map(|page| hidden.remove_hidden(page));
    Box::new(all.map(shown).filter(|page| !page.as_ref().is_ok_and(|page| page.is_empty())))
}

/// Forwards visible rows to a sink.
pub struct VisibleRows<'t> {
    hidden: Arc<HiddenRows>,
    sink: RowSink<'t>,
    result: Result<(), SourceError>,
}

impl<'t> VisibleRows<'t> {
    pub fn new(hidden: Arc<HiddenRows>, sink: RowSink<'t>) -> VisibleRows<'t> {
        VisibleRows { hidden, sink, result: Ok(()) }
    }

    /// Forwards a batch. Rows stored as templates stay so, unless some of them may be hidden.
    pub fn take(&mut self, rows: RowBatch<'_>) -> ControlFlow<()> {
        let page = match rows {
            RowBatch::Lines(page) => page,
            // These are requested only if no rows are hidden.
            RowBatch::Counted(_) | RowBatch::Partial(_) => return (self.sink)(rows),
            RowBatch::Templated(part) => {
                let times = part.times();
                let first = times.first().copied();
                let last = times.last().copied();
                let range = TimeRange::new(first.unwrap_or(i64::MAX), last.unwrap_or(i64::MIN));
                if !self.hidden.may_hide(part.labels(), range) {
                    return (self.sink)(RowBatch::Templated(part));
                }
                let all: Vec<usize> = (0..times.len()).collect();
                match part.read_lines(&all) {
                    Ok(page) => page,
                    Err(error) => {
                        self.result = Err(error);
                        return ControlFlow::Break(());
                    }
                }
            }
        };
        let shown = self.hidden.remove_hidden(page);
        if shown.is_empty() { ControlFlow::Continue(()) } else { (self.sink)(RowBatch::Lines(shown)) }
    }

    /// Returns the error that ended reading, if there was one.
    pub fn ended(self) -> Result<(), SourceError> {
        self.result
    }
}

impl TenantRows {
    /// Returns the label sets that have visible rows. Reads the rows of those that a delete request may affect.
    pub(crate) fn without_hidden(
        &self,
        signal: Signal,
        matchers: &[Matcher],
        range: TimeRange,
        hidden: &HiddenRows,
        all: HashSet<Labels>,
    ) -> Result<HashSet<Labels>, QueryError> {
        let (touched, mut shown): (HashSet<Labels>, HashSet<Labels>) =
            all.into_iter().partition(|labels| hidden.may_hide(labels, range));
        if touched.is_empty() {
            return Ok(shown);
        }
        let failed = |e: SourceError| QueryError::new(e.reason, e.text);
        let mut see = |labels: &Labels| {
            if touched.contains(labels) && !shown.contains(labels) {
                shown.insert(labels.clone());
            }
        };
        match signal {
            Signal::Metrics => {
                for series in SeriesSource::select(self, matchers, range).map_err(failed)? {
                    see(&series.map_err(failed)?.labels());
                }
            }
            _ => {
                let matchers = matchers.to_vec();
                let contains = Vec::new();
                let needs_lines = false;
                let selection = LogSelection {
                    matchers,
                    range,
                    contains,
                    needs_lines,
                    direction: LogDirection::Forward,
                    limit: None,
                    cutoff: None,
                    time_grid: model::TimeGrid::ALL,
                    partials: None,
                };
                for page in LogSource::select(self, &selection).map_err(failed)? {
                    see(&page.map_err(failed)?.labels);
                }
            }
        }
        Ok(shown)
    }
}
