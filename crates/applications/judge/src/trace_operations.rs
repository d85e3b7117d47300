//! Reports the database queries of each view and task, from the newest spans of a range.

use insights::traces::{OperationAnalysis, OperationOrder, OperationReport};
use model::{TimeRange, lock};
use querier::{QueryContext, QueryError};
use serde::Serialize;
use spans::SpanTable;
use std::cmp::Reverse;
use std::sync::{Mutex, PoisonError};
use stored_traces::{column_error, traceql_error};
use traceql::SpansetPipeline;
use traces::SpanGroupMeta;

/// A page shows the report without being asked, so it must not read a whole month.
const MAX_ANALYZED_SPANS: u64 = 2_000_000;

pub struct OperationSelection {
    pub service: Option<String>,
    /// A request or task counts if this selects its own span.
    pub spans: SpansetPipeline,
    pub order: OperationOrder,
}

#[derive(Serialize)]
pub struct TraceOperationListing {
    pub operations: Vec<OperationReport>,
    pub is_complete: bool,
    /// Whether the figures rest on sampled traces.
    pub is_estimated: bool,
    pub warnings: Vec<String>,
}

pub fn report_operations(
    context: &QueryContext,
    range: TimeRange,
    selection: &OperationSelection,
) -> Result<TraceOperationListing, QueryError> {
    let parts = context.spans().parts(range)?;
    let row_groups = parts.iter().flat_map(|part| part.row_groups());
    let analyzed = newest_range(row_groups, range, MAX_ANALYZED_SPANS);
    let is_estimated = context.check_sampling(&parts, analyzed)?;
    let analysis = Mutex::new(OperationAnalysis::new(analyzed, selection.service.clone()));
    let add_traces = |_: &mut (), table: &dyn SpanTable, positions: &[usize]| {
        let fragments = table.fragments().map_err(column_error)?;
        let traces = Vec::from_iter(positions.iter().map(|position| *position as u32));
        let selected = selection.spans.matching_rows_in(table, &traces, &context.spans().eval_budget());
        let selected = selected.map_err(traceql_error)?;

        let mut analysis = lock(&analysis);
        let bytes_before = analysis.memory_bytes();
        let traces = positions.iter().map(|position| &fragments[*position]);
        analysis.add_traces(table, traces, &|row| selected.contains(row)).map_err(column_error)?;
        Ok(context.hold(analysis.memory_bytes() - bytes_before)?)
    };
    stored_traces::visit_traces(context.spans(), Some(&selection.spans), analyzed, || (), add_traces)?;
    let analysis = analysis.into_inner().unwrap_or_else(PoisonError::into_inner);
    let is_complete = analysis.is_complete() && analyzed == range;
    Ok(TraceOperationListing {
        operations: analysis.finish(selection.order),
        is_complete,
        is_estimated,
        warnings: Vec::new(),
    })
}

/// Shortens a range from its start until it has about `max_spans`.
fn newest_range<'g>(
    row_groups: impl Iterator<Item = &'g SpanGroupMeta>,
    range: TimeRange,
    max_spans: u64,
) -> TimeRange {
    let mut row_groups: Vec<_> = row_groups.filter(|group| group.starts.overlaps(range)).collect();
    row_groups.sort_by_key(|group| Reverse(group.starts.min));
    let mut spans = 0;
    let mut start = range.max;
    for group in row_groups {
        if spans >= max_spans {
            return range.intersect(TimeRange::new(start, range.max));
        }
        spans += u64::from(group.spans);
        start = group.starts.min;
    }
    range
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_with_many_spans_is_shortened() {
        let row_groups = [0, 10, 20, 30].map(|start| {
            let starts = TimeRange::new(start, start + 9);
            SpanGroupMeta { spans: 5, traces: 1, raw_bytes: 0, starts, times: starts }
        });
        for (max_spans, start) in [(5, 20), (6, 10), (15, 3), (100, 3)] {
            assert_eq!(newest_range(row_groups.iter(), TimeRange::new(3, 25), max_spans), TimeRange::new(start, 25));
        }
    }
}
