//! The spans that some requests of one tenant select.

use crate::error::SelectorError;
use control::deletes::DeleteRequest;
use eval::budget::EvalBudget;
use model::{RegexBudget, TimeRange};
use spans::{ColumnResult, NumberField, SpanColumnError, SpanRun, SpanTable};
use traceql::{FieldExpr, RowSet, SpansetPipeline, TraceqlBody, TraceqlError};

/// Spans that must not be returned by queries or written by merges. A span's time is its start.
#[derive(Default)]
pub struct HiddenSpans {
    selections: Vec<(SpansetPipeline, TimeRange)>,
    requests: Vec<DeleteRequest>,
}

impl HiddenSpans {
    pub fn from_requests<'a>(
        requests: impl IntoIterator<Item = &'a DeleteRequest>,
    ) -> Result<HiddenSpans, SelectorError> {
        let read = |request: &DeleteRequest| {
            parse_span_selector(&request.query, &mut RegexBudget::default()).map(|own| (own, request.range()))
        };
        let requests: Vec<DeleteRequest> = requests.into_iter().cloned().collect();
        Ok(HiddenSpans { selections: requests.iter().map(read).collect::<Result<_, _>>()?, requests })
    }

    /// Returns the requests from which it was made.
    pub fn requests(&self) -> &[DeleteRequest] {
        &self.requests
    }

    pub fn is_empty(&self) -> bool {
        self.selections.is_empty()
    }

    /// Returns each selector with the starts to which it applies.
    pub fn selections(&self) -> &[(SpansetPipeline, TimeRange)] {
        &self.selections
    }

    /// Whether spans that start within a range may be hidden.
    pub fn may_hide(&self, starts: TimeRange) -> bool {
        self.selections.iter().any(|(_, range)| range.overlaps(starts))
    }

    /// Returns a text that is equal for two values only if they hide the same of the spans that start within a range.
    pub fn describe_within(&self, starts: TimeRange) -> String {
        let hiding = self.selections.iter().filter(|(_, range)| range.overlaps(starts));
        hiding.map(|(selector, range)| format!("{selector} {:?}\n", range.intersect(starts))).collect()
    }

    /// Returns the rows that start within `retained` and are not hidden, as runs of source 0. `None` if that is all rows.
    pub fn visible_runs(&self, table: &dyn SpanTable, retained: TimeRange) -> ColumnResult<Option<Vec<SpanRun>>> {
        self.visible_runs_without(table, retained, [])
    }

    /// Like [`Self::visible_runs`], without some further rows.
    pub fn visible_runs_without(
        &self,
        table: &dyn SpanTable,
        retained: TimeRange,
        rows: impl IntoIterator<Item = u32>,
    ) -> ColumnResult<Option<Vec<SpanRun>>> {
        let mut hidden = self.hidden_rows(table, retained)?;
        rows.into_iter().for_each(|row| hidden.insert(row));
        if hidden.is_empty() {
            return Ok(None);
        }
        let mut runs = Vec::new();
        for fragment in table.fragments()? {
            let mut start = fragment.rows.start;
            for end in hidden.iter_range(fragment.rows.clone()).chain([fragment.rows.end]) {
                if start < end {
                    runs.push(SpanRun { source: 0, trace_id: fragment.id, rows: start..end });
                }
                start = end + 1;
            }
        }
        Ok(Some(runs))
    }

    fn hidden_rows(&self, table: &dyn SpanTable, retained: TimeRange) -> ColumnResult<RowSet> {
        let starts = table.numbers(NumberField::Start)?;
        let mut hidden = RowSet::from_values(starts, |start| !retained.contains(start));
        // The size of a row group bounds this work.
        let budget = EvalBudget::new(usize::MAX, &|| false);
        for (selector, range) in &self.selections {
            let mut selected = RowSet::from_values(starts, |start| range.contains(start));
            if !selected.is_empty() {
                selected.intersect(&selector.matching_rows(table, &budget).map_err(column_error)?);
                hidden.unite(&selected);
            }
        }
        Ok(hidden)
    }
}

fn column_error(error: TraceqlError) -> SpanColumnError {
    match error {
        TraceqlError::Column(error) => error,
        TraceqlError::Eval(error) => SpanColumnError(error.into()),
    }
}

/// Checks the TraceQL of a delete request or a shorter retention. An empty text selects all spans.
pub fn check_span_selector(query: &str) -> Result<(), SelectorError> {
    parse_span_selector(query, &mut RegexBudget::default()).map(drop)
}

/// Whether a span is selected must not depend on the other spans of its trace, which other objects may have.
pub fn parse_span_selector(query: &str, regexes: &mut RegexBudget) -> Result<SpansetPipeline, SelectorError> {
    if query.is_empty() {
        return Ok(SpansetPipeline::default());
    }
    match traceql::parse_with_budget(query, regexes).map_err(|error| SelectorError::Invalid(error.to_string()))?.body {
        TraceqlBody::Search(pipeline)
            if pipeline.span_filter().is_some_and(|filter| combines_fields(filter.expr())) =>
        {
            Err(SelectorError::SeveralFields)
        }
        TraceqlBody::Search(pipeline) if !pipeline.without_entries().needs_whole_traces() => {
            Ok(pipeline.without_entries())
        }
        _ => Err(SelectorError::NotSingleSpans),
    }
}

/// Whether a condition has more than one field. Fields of events, links and arrays have many values, and all
/// combinations would be tried in every query and merge.
fn combines_fields(expr: &FieldExpr) -> bool {
    match expr {
        FieldExpr::Not(inner) => combines_fields(inner),
        FieldExpr::And(terms) | FieldExpr::Or(terms) => terms.iter().any(combines_fields),
        condition => {
            let mut fields = 0;
            condition.visit_fields(&mut |_| fields += 1);
            fields > 1
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_condition_of_a_selector_has_one_field() {
        for (query, want) in [
            ("{ .a = 1 && !(.b > 2 || event.c =~ `x`) } | { name = `n` }", Ok(())),
            ("{ .a = 1 && event:timeSinceStart < event:timeSinceStart }", Err(SelectorError::SeveralFields)),
            ("{ !(event.a + link.b > 1) }", Err(SelectorError::SeveralFields)),
        ] {
            assert_eq!(check_span_selector(query), want, "{query}");
        }
    }
}
