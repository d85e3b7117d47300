//! Removes deleted and expired spans from the counts of those that sampling has dropped.
//!
//! Only the keys of these spans are left. A series is deleted if a selector matches it whatever the other fields were.

use crate::call_counter::CallSpan;
use crate::cells::CellList;
use crate::counts::{CountSet, SpanCounts};
use crate::key_table::{KEYS_PER_TABLE, key_table};
use crate::keys::{CountKey, OVERFLOW_NAME, SpanCountKey, overflow_name};
use crate::series_collector::CountedSeries;
use eval::budget::EvalBudget;
use hashbrown::HashSet;
use model::TimeRange;
use spans::{GatheredSpans, RowLevel, SERVICE_NAME, SpanKind, SpanStatus};
use std::sync::Arc;
use traceql::{FieldExpr, Intrinsic, RowSet, SpanField, SpanFilter, SpansetPipeline, TraceqlResult};

/// Whether all spans of a series have the value that its key has for a field.
type KnowsField<'f> = dyn Fn(&SpanCountKey, &SpanField) -> bool + 'f;

impl SpanCounts {
    /// Returns the counts of the sampled-out spans that start within `retained`, without those that a selector matches
    /// in its range of starts.
    pub fn visible_sampled_out(
        &self,
        deleted: &[(SpansetPipeline, TimeRange)],
        retained: TimeRange,
    ) -> TraceqlResult<SpanCounts> {
        let mut set = self.sampled_out.clone();
        for (selector, range) in deleted.iter().filter(|(_, range)| range.overlaps(self.sampled_out.times)) {
            if let Some(filter) = selector.span_filter() {
                set.delete(filter.expr(), *range)?;
            }
        }
        if set.times.min < retained.min {
            set.times.min = retained.min;
            set.remove(|_| true, |_| true, |starts| starts.max < retained.min);
        }

        let is_empty = set.spans.is_empty() || set.times.is_empty();
        Ok(SpanCounts { stored: CountSet::default(), sampled_out: if is_empty { CountSet::default() } else { set } })
    }

    pub fn has_deleted_sampled_out(&self, deleted: &[(SpansetPipeline, TimeRange)]) -> TraceqlResult<bool> {
        Ok(self.visible_sampled_out(deleted, TimeRange::ALL)?.sampled_out != self.sampled_out)
    }
}

impl CountSet {
    fn delete(&mut self, selector: &FieldExpr, range: TimeRange) -> TraceqlResult<()> {
        let keys: Vec<_> = self.spans.iter().map(|series| series.key.clone()).collect();
        let deleted_keys = matching_keys(selector, &keys, &|key, field| knows_field(key, field, &self.dimensions))?;

        // Calls know only the services of their spans.
        let services: HashSet<_> = keys.iter().map(|key| &key.service).collect();
        let services: Vec<_> = services.into_iter().cloned().map(key_of_service).collect();
        let deleted_services = matching_keys(selector, &services, &knows_service)?;
        let deleted_services: HashSet<&str> = deleted_services.into_iter().map(|key| key.service()).collect();

        // A request from a round time on has only the last nanosecond of the interval before it, which stays.
        let is_deleted =
            |starts: TimeRange| range.contains(starts.min) || (starts.min..starts.max).contains(&range.min);
        self.remove(|key| deleted_keys.contains(key), |service| deleted_services.contains(service), is_deleted);
        Ok(())
    }

    /// Removes the spans with some keys, and the calls of some services, at some times.
    fn remove(
        &mut self,
        has_key: impl Fn(&SpanCountKey) -> bool,
        has_service: impl Fn(&str) -> bool,
        has_starts: impl Fn(TimeRange) -> bool,
    ) {
        remove_cells(&mut self.spans, has_key, &has_starts);
        remove_cells(&mut self.calls, |key| has_service(key.service()) || has_service(key.name()), &has_starts);

        let stays =
            |span: &CallSpan| !(has_service(&span.node.name) && has_starts(TimeRange::new(span.start, span.start)));
        self.ends.callers.retain(|end| stays(&end.span));
        self.ends.callees.retain(|end| stays(&end.span));
    }
}

fn remove_cells<K: CountKey>(
    all: &mut Vec<CountedSeries<K>>,
    has_key: impl Fn(&K) -> bool,
    has_starts: &dyn Fn(TimeRange) -> bool,
) {
    for series in all.iter_mut().filter(|series| has_key(&series.key)) {
        let kept = series.cells.iter().filter(|cell| !has_starts(cell.starts())).collect();
        series.cells = CellList::from_cells(kept, K::KEEPS_DURATIONS);
    }
    all.retain(|series| series.cells.total_count() > 0);
}

fn key_of_service(service: Option<Arc<str>>) -> SpanCountKey {
    let kind = SpanKind::default();
    let status = SpanStatus::default();
    SpanCountKey {
        service,
        name: overflow_name(),
        kind,
        status,
        is_root: false,
        dimensions: Vec::new(),
        is_check: false,
    }
}

fn knows_service(key: &SpanCountKey, field: &SpanField) -> bool {
    key.service() != OVERFLOW_NAME
        && matches!(field, SpanField::Attribute { scope: None | Some(RowLevel::Resource), name } if name == SERVICE_NAME)
}

/// All spans were counted by the `common` dimensions, and some by others too.
fn knows_field(key: &SpanCountKey, field: &SpanField, common: &[Arc<str>]) -> bool {
    match field {
        SpanField::Intrinsic(Intrinsic::Kind | Intrinsic::Status) => true,
        SpanField::Intrinsic(Intrinsic::Name) => key.has_details(),
        SpanField::Attribute { scope: None | Some(RowLevel::Span | RowLevel::Resource), name } => {
            let mut counted = key.dimensions.iter().map(|dimension| &dimension.name).chain(common);
            knows_service(key, field) || key.has_details() && counted.any(|dimension| **dimension == **name)
        }
        _ => false,
    }
}

fn matching_keys<'k>(
    selector: &FieldExpr,
    keys: &'k [SpanCountKey],
    knows: &KnowsField<'_>,
) -> TraceqlResult<HashSet<&'k SpanCountKey>> {
    let mut matching = HashSet::new();
    for keys in keys.chunks(KEYS_PER_TABLE) {
        let rows = KnownFields { keys, table: key_table(keys.iter())?, knows }.certain_rows(selector, true)?;
        matching.extend(rows.iter().map(|row| &keys[row as usize]));
    }
    Ok(matching)
}

struct KnownFields<'k> {
    keys: &'k [SpanCountKey],
    table: GatheredSpans,
    knows: &'k KnowsField<'k>,
}

impl KnownFields<'_> {
    /// Returns the rows for which an expression has an outcome whatever their unknown fields are.
    fn certain_rows(&self, expr: &FieldExpr, outcome: bool) -> TraceqlResult<RowSet> {
        let (terms, needs_all) = match expr {
            FieldExpr::Not(inner) => return self.certain_rows(inner, !outcome),
            FieldExpr::And(terms) => (terms, outcome),
            FieldExpr::Or(terms) => (terms, !outcome),
            condition if outcome => return self.matching_rows(condition.clone()),
            condition => return self.matching_rows(FieldExpr::Not(condition.clone().into())),
        };

        let mut rows = if needs_all { RowSet::all(self.keys.len()) } else { RowSet::none(self.keys.len()) };
        for term in terms {
            let of_term = self.certain_rows(term, outcome)?;
            if needs_all { rows.intersect(&of_term) } else { rows.unite(&of_term) }
        }
        Ok(rows)
    }

    fn matching_rows(&self, condition: FieldExpr) -> TraceqlResult<RowSet> {
        let keys = Vec::from_iter(self.keys);
        let mut known = RowSet::all(keys.len());
        condition
            .visit_fields(&mut |field| known.intersect(&RowSet::from_values(&keys, |key| (self.knows)(key, field))));
        // The size of the table bounds this work.
        SpanFilter::new(condition).select_rows(&self.table, &known, &EvalBudget::new(usize::MAX, &|| false))
    }
}
