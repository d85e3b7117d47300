//! Searches a stored part for rows of a delete request, with the filters that its merge would apply.

use crate::error::BuiltinSignalError;
use control::deletes::DeleteRequest;
use delete_filter::{DeleteSelector, HiddenSpans};
use logs::{LineSelection, LogPartReader};
use metrics::MetricPartReader;
use model::TimeRange;
use traces::TracePartReader;

pub fn has_deleted_lines(reader: &LogPartReader, request: &DeleteRequest) -> Result<bool, BuiltinSignalError> {
    let selector = DeleteSelector::parse(request.signal, &request.query)?;
    let selection = LineSelection {
        matchers: selector.matchers.clone(),
        range: request.range(),
        contains: logql::parse(&request.query).map_or(Ok(Vec::new()), |expr| logql::entries::required_texts(&expr))?,
        ..LineSelection::all()
    };

    for page in reader.pages(&selection) {
        let page = page?;
        if (0..page.len()).any(|row| selector.matches_line(page.line(row))) {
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
    // Such a request also removes the counts of spans that were sampled out.
    if hidden.counted_ranges(TimeRange::ALL) != [TimeRange::ALL] {
        return Ok(true);
    }

    for (group, meta) in reader.row_groups().iter().enumerate() {
        if hidden.may_hide(meta.starts) && hidden.visible_runs(&*reader.row_group(group)?, TimeRange::ALL)?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}
