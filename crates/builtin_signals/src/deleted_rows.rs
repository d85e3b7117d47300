//! Searches a stored part for rows of a delete request, with the filters that its merge would apply.

use crate::error::BuiltinSignalError;
use control::deletes::DeleteRequest;
use delete_filter::{DeleteSelector, HiddenSpans};
use logs::{LineSelection, LogPartReader};
use metrics::MetricPartReader;
use model::TimeRange;
use span_metrics::SpanCounts;
use traces::TracePartReader;

/// Selects at least the lines of a request, in all streams.
pub fn select_by_text(request: &DeleteRequest) -> Result<LineSelection, BuiltinSignalError> {
    let mut selection = LineSelection { range: request.range(), ..LineSelection::all() };
    if let Ok(expr) = logql::parse_stored(&request.query) {
        selection.contains = logql::entries::required_texts(&expr)?;
        selection.hints.condition = logql::entries::index_condition(&expr)?;
    }
    Ok(selection)
}

pub fn has_deleted_lines(reader: &LogPartReader, request: &DeleteRequest) -> Result<bool, BuiltinSignalError> {
    let selector = DeleteSelector::parse(request.signal, &request.query)?;
    let selection = LineSelection { matchers: selector.matchers.clone(), ..select_by_text(request)? };

    for page in reader.pages(&selection) {
        let page = page?;
        if !selector.pipeline.select_rows(&page, 0..page.len()).is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

pub fn has_deleted_samples(reader: &MetricPartReader, request: &DeleteRequest) -> Result<bool, BuiltinSignalError> {
    let matchers = delete_filter::parse_matchers(request.signal, &request.query)?;
    let first_series = reader.select(&matchers, request.range())?.next().transpose()?;
    Ok(first_series.is_some() || !reader.exemplars(&matchers, request.range())?.is_empty())
}

pub fn has_deleted_spans(reader: &TracePartReader, request: &DeleteRequest) -> Result<bool, BuiltinSignalError> {
    let hidden = HiddenSpans::from_requests([request])?;
    if let Some(section) = reader.span_counts_section()?
        && SpanCounts::decode(&section)?.has_deleted_sampled_out(hidden.selections())?
    {
        return Ok(true);
    }

    for (group, meta) in reader.row_groups().iter().enumerate() {
        if hidden.may_hide(meta.starts) && hidden.visible_runs(&*reader.row_group(group)?, TimeRange::ALL)?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}
