//! Counts the copies among samples and spans, by their keys and times as a compactor does. All of this blocks.

use crate::error::{QueryError, in_object};
use crate::metric_rows::head_series::read_head_series;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use crate::trace_rows::inline_part::open_inline_part;
use control::catalog::Catalog;
use control::catalog::counts::CountSource;
use control::catalog::usage::{ACTIVE_WINDOW_MS, DuplicateUsage, SignalUsage};
use eval::aggregate::SeriesGrouping;
use eval::source::SelectHints;
use metrics::{IdentifiedSeries, PUSHED_LABEL, is_verdict};
use model::{Signal, TimeRange};
use signals::{RowKeySource, RowKeyVisitor, count_active_series, count_copies};
use traces::TracePartReader;
use transport::v1::select_reply::Reply;

/// One pass of a count takes about 700,000 series or spans.
const MAX_LIST_BYTES: usize = 16 << 20;
/// What a row can take in all lists of a count together.
const LIST_BYTES_PER_ROW: usize = 72;

/// What the samples of heads change about the counts of their leaders.
pub struct ComparedSamples {
    pub copies: u64,
    /// The series that are active together among the compared samples.
    pub series: u64,
}

struct QueriedKeySource<'a> {
    rows: &'a TenantRows,
    times: TimeRange,
    origin: KeyOrigin<'a>,
}

enum KeyOrigin<'a> {
    /// A segment, a block or a part of a head.
    Object(String),
    Series(&'a [IdentifiedSeries]),
    InlineSpans(TracePartReader),
}

/// The hints for heads, which need to send only the times of samples, and the labels that tell a verdict of health.
pub fn encode_sample_hints() -> Vec<u8> {
    let grouping = SeriesGrouping { without: false, labels: vec![PUSHED_LABEL.to_owned()] };
    SelectHints { grouping: Some(grouping), presence_only: true, ..SelectHints::default() }.encode()
}

pub fn count_part_copies<'a>(
    rows: &TenantRows,
    catalog: &'a Catalog,
    part: &CountSource<'a>,
) -> Result<DuplicateUsage, QueryError> {
    let own = list_objects(rows, [*part]);
    let earlier = list_objects(rows, catalog.earlier_parts(part));
    Ok(catalog.estimate_copies(part, count_charged(rows, &own, part.rows, &earlier)?))
}

pub fn compare_head_samples(rows: &TenantRows, snapshot: RowSnapshot) -> Result<ComparedSamples, QueryError> {
    let (mut all, _charge) = read_head_series(snapshot.heads, &rows.budget)?;
    all.retain(|head| !is_verdict(&head.series.labels()));
    let samples = all.iter().map(|head| (head.series.times.len() + head.series.histograms.len()) as u64).sum();

    let own = [QueriedKeySource { rows, times: TimeRange::ALL, origin: KeyOrigin::Series(&all) }];
    let earlier = list_objects(rows, snapshot.catalog.count_sources(&rows.tenant, rows.signal));
    let copies = count_charged(rows, &own, samples, &earlier)?;
    Ok(ComparedSamples { copies, series: count_active_series(&own, ACTIVE_WINDOW_MS, MAX_LIST_BYTES)? })
}

/// Returns the spans of heads that repeat no other.
pub fn count_new_spans(rows: &TenantRows, snapshot: RowSnapshot) -> Result<SignalUsage, QueryError> {
    let mut own = Vec::new();
    let mut total = SignalUsage::default();
    for name in snapshot.objects.iter().filter(|name| snapshot.part_ordinal(name).is_some()) {
        if let Some(reader) = rows.backends.object_readers.traces(name, &rows.tenant, &rows.budget)? {
            add_spans(&mut total, &reader);
            let times = snapshot.object_times(name, &rows.tenant);
            own.push(QueriedKeySource { rows, times, origin: KeyOrigin::Object(name.clone()) });
        }
    }
    for reply in snapshot.heads {
        if let Reply::Encoded(block) = reply?
            && let Some(reader) = open_inline_part(block, &rows.tenant, &rows.budget)?
        {
            add_spans(&mut total, &reader);
            own.push(QueriedKeySource { rows, times: TimeRange::ALL, origin: KeyOrigin::InlineSpans(reader) });
        }
    }

    let earlier = list_objects(rows, snapshot.catalog.count_sources(&rows.tenant, rows.signal));
    let copies = count_charged(rows, &own, total.rows, &earlier)?;
    let copy_bytes = DuplicateUsage::with_average_size(copies, total.rows, total.raw_bytes).raw_bytes;
    Ok(SignalUsage { rows: total.rows.saturating_sub(copies), raw_bytes: total.raw_bytes - copy_bytes, ..total })
}

fn add_spans(total: &mut SignalUsage, reader: &TracePartReader) {
    total.rows += reader.rows();
    total.raw_bytes += reader.row_groups().iter().map(|group| group.raw_bytes).sum::<u64>();
}

/// Leaves out loss markers, and the objects that the query cannot read.
fn list_objects<'r, 'c>(
    rows: &'r TenantRows,
    parts: impl IntoIterator<Item = CountSource<'c>>,
) -> Vec<QueriedKeySource<'r>> {
    let mut objects = Vec::new();
    for part in parts.into_iter().filter(|part| part.rows > 0) {
        if let Some(name) = rows.partial.readable_name(part.name.to_owned()) {
            objects.push(QueriedKeySource { rows, times: part.times, origin: KeyOrigin::Object(name) });
        }
    }
    objects
}

fn count_charged<'a>(
    rows: &TenantRows,
    own: &[QueriedKeySource<'a>],
    own_rows: u64,
    earlier: &[QueriedKeySource<'a>],
) -> Result<u64, QueryError> {
    let mut charge = rows.budget.charge();
    charge.add((own_rows as usize).saturating_mul(LIST_BYTES_PER_ROW).min(2 * MAX_LIST_BYTES))?;
    count_copies(own, earlier, MAX_LIST_BYTES)
}

fn visit_object(rows: &TenantRows, name: &str, range: TimeRange, visit: RowKeyVisitor<'_>) -> Result<(), QueryError> {
    let TenantRows { backends, tenant, budget, .. } = rows;
    let readers = &backends.object_readers;
    if rows.signal == Signal::Traces {
        let Some(reader) = readers.traces(name, tenant, budget)? else { return Ok(()) };
        return reader.visit_span_starts(range, visit).map_err(in_object(name));
    }

    let Some(reader) = readers.metrics(name, tenant, budget)? else { return Ok(()) };
    let visited = reader.visit_sample_times(range, visit).map_err(in_object(name));
    readers.reweigh_metrics(name, tenant);
    visited
}

impl RowKeySource for QueriedKeySource<'_> {
    type Error = QueryError;

    fn times(&self) -> TimeRange {
        self.times
    }

    fn may_repeat_itself(&self) -> bool {
        self.rows.signal == Signal::Traces || matches!(self.origin, KeyOrigin::Series(_))
    }

    fn visit_rows(&self, range: TimeRange, visit: RowKeyVisitor<'_>) -> Result<(), QueryError> {
        self.rows.budget.check()?;
        match &self.origin {
            KeyOrigin::Object(name) => visit_object(self.rows, name, range, visit)?,
            KeyOrigin::InlineSpans(reader) => reader.visit_span_starts(range, visit)?,
            KeyOrigin::Series(all) => {
                for IdentifiedSeries { identity, series } in *all {
                    visit(*identity as u64, &series.times);
                    visit(*identity as u64, &Vec::from_iter(series.histograms.iter().map(|histogram| histogram.time)));
                }
            }
        }
        Ok(())
    }
}
