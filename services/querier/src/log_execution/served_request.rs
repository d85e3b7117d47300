//! Evaluates the request of another querier, or the hedge of one that this querier has sent.

use crate::error::QueryError;
use crate::log_execution::ordered_pages::OrderedPages;
use crate::log_execution::peer_request::PeerRequest;
use crate::log_execution::read_observers::ReadObservers;
use crate::log_execution::row_run::run_on_threads;
use crate::log_plan::opening::open_row_groups;
use crate::log_plan::scan_plan::{ObjectSet, ScanPlan, UnitScope};
use crate::log_plan::search_order::ScopedObject;
use crate::log_plan::tenant_scan::TenantScan;
use crate::log_plan::time_slices::cut_into_slices;
use crate::log_rows::pending_object::PendingObject;
use crate::pushdown::served_task::ServedTask;
use crate::read_control::read_counters::ReadCounters;
use crate::rows::tenant_rows::TenantRows;
use control::deletes::DeleteRequest;
use delete_filter::HiddenRows;
use eval::source::{
    LogRead, LogSource, PageScans, PartialResult, PlannedScan, PushdownPlan, ScanOptions, SearchOptions, SourceError,
};
use model::{Signal, TimeRange};
use std::sync::Arc;
use stored_logs::added_labels::AddedLabels;
use transport::v1::RowGroupSpan;

/// Bounds the list of row groups that a request can make this querier build. Objects have a few hundred.
const MAX_ROW_GROUPS: u32 = 1 << 16;

/// Sends the partial result or the best lines to the caller, and then the costs. Blocks.
pub fn evaluate_request(
    task: &ServedTask<'_>,
    request: &PeerRequest,
    observers: ReadObservers,
) -> Result<(), QueryError> {
    let (envelope, engine_task) = request.open_task()?;
    let source = RequestedRows {
        rows: task.tenant_rows(Signal::Logs),
        request,
        added: envelope.added,
        hidden: Arc::new(decode_hidden_rows(&envelope.hiding_requests)?),
        observers,
    };

    let options = task.logql_options();
    let mut emit = |message| task.send_partial(message);
    if matches!(request, PeerRequest::RowGroups(_)) || logql::is_metric_task(engine_task) {
        logql::evaluate_task(&source, engine_task, &options, &mut emit)?;
        task.send_costs(&source.observers.counters)?;
    } else {
        logql::evaluate_search_task(&source, engine_task, request.range(), &options, &mut emit)?;
        // The caller counts the lines that it gets. A querier of 0.4.0 takes this number for the rows that were read.
        let counters = ReadCounters::default();
        let lines = options.scan_stats.counts().rows_read;
        counters.add_partial_result(&PartialResult { lines, ..PartialResult::default() });
        task.send_costs(&counters)?;
    }
    Ok(task.send_scan_counts(options.scan_stats.counts())?)
}

fn decode_hidden_rows(requests: &[u8]) -> Result<HiddenRows, QueryError> {
    if requests.is_empty() {
        return Ok(HiddenRows::default());
    }
    let requests: Vec<DeleteRequest> = serde_json::from_slice(requests)
        .map_err(|error| QueryError::bad_input(format!("cannot decode the delete requests of a task: {error}")))?;
    Ok(HiddenRows::from_requests(&requests)?)
}

struct RequestedRows<'r> {
    rows: TenantRows,
    request: &'r PeerRequest,
    added: AddedLabels,
    hidden: Arc<HiddenRows>,
    observers: ReadObservers,
}

impl RequestedRows<'_> {
    /// The caller has applied the retention to the range of its request.
    fn tenant_scan(&self, read: &LogRead) -> TenantScan {
        let mut tenant = TenantScan::new(self.rows.clone(), self.added.clone(), &read.selection);
        tenant.selection.range = tenant.selection.range.intersect(self.request.range());
        tenant
    }

    fn objects(&self) -> Vec<PendingObject> {
        match self.request {
            PeerRequest::Objects(request) => request.objects.iter().map(PendingObject::decode).collect(),
            PeerRequest::RowGroups(request) => group_by_object(&request.row_groups),
        }
    }
}

impl LogSource for RequestedRows<'_> {
    fn search_lines(&self, read: &LogRead, search: &SearchOptions) -> Result<PageScans<'_>, SourceError> {
        let scope = UnitScope::new(self.tenant_scan(read), self.hidden.clone());
        let objects = self.objects().into_iter().map(|object| ScopedObject { scope: scope.clone(), object });
        let mut pages = OrderedPages::new(&self.rows, search.clone(), objects.collect(), self.observers.clone());
        Ok(Box::new(std::iter::from_fn(move || pages.next_scan().transpose())))
    }

    fn scan_rows(&self, read: &LogRead, scan: &ScanOptions) -> Result<PlannedScan<'_>, SourceError> {
        let scope = UnitScope::new(self.tenant_scan(read).with_options(scan), self.hidden.clone());
        let plan = match self.request {
            PeerRequest::RowGroups(_) => open_row_groups(&scope, &self.objects())?,
            PeerRequest::Objects(_) => {
                ScanPlan { units: scope.object_units(ObjectSet::new(self.objects())) }.rewrite(cut_into_slices)
            }
        };
        let local = Some(run_on_threads(plan, self.observers.clone()));
        Ok(PushdownPlan { local, finished: Vec::new(), remote: None })
    }
}

/// Returns each object once, with the row groups of all its spans.
fn group_by_object(spans: &[RowGroupSpan]) -> Vec<PendingObject> {
    let mut objects: Vec<PendingObject> = Vec::new();
    for RowGroupSpan { object: name, start, end, is_looked_up } in spans {
        let position = objects.iter().rposition(|object| object.name == *name).unwrap_or_else(|| {
            objects.push(PendingObject::new(name.clone(), TimeRange::ALL, objects.len() as u64));
            objects.len() - 1
        });
        objects[position].is_looked_up = *is_looked_up;
        let groups = objects[position].groups.get_or_insert_default();
        groups.extend(*start..MAX_ROW_GROUPS.min(*end));
        groups.sort_unstable();
        groups.dedup();
    }
    objects
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_spans_of_an_object_are_joined() {
        let span = |(object, start, end): (&str, u32, u32)| RowGroupSpan {
            object: object.to_owned(),
            start,
            end,
            is_looked_up: object == "b",
        };
        let objects = group_by_object(&[("a", 5, 7), ("b", 0, 1), ("a", 1, 2), ("c", 3, 2), ("a", 6, 8)].map(span));
        let found: Vec<_> = objects.iter().map(|object| (object.name.as_str(), object.groups.as_deref())).collect();
        assert_eq!(found, [("a", Some(&[1, 5, 6, 7][..])), ("b", Some(&[0])), ("c", Some(&[]))]);
        assert_eq!(Vec::from_iter(objects.iter().map(|object| object.is_looked_up)), [false, true, false]);
    }
}
