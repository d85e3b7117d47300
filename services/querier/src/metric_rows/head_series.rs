//! The series of heads: how they are requested, received, and held while they are merged with those of objects.

use crate::backends::shard_heads::HeadQuery;
use crate::error::QueryError;
use crate::metric_rows::identity_index::IdentityIndex;
use crate::metric_rows::series_partitions::milliseconds;
use crate::metric_rows::series_pushdown::find_matched_objects;
use crate::read_control::read_budget::{MemoryCharge, ReadBudget};
use crate::rows::tenant_rows::{HeadReplies, RowSnapshot, TenantRows};
use eval::source::SelectHints;
use metrics::IdentifiedSeries;
use model::{Matcher, SeriesSamples, Signal, TimeRange};
use std::sync::Arc;
use transport::rows;
use transport::v1::{SelectKind, select_reply::Reply};

/// The steps that read only heads can be pushed down separately. That visits each series twice, so it is done only if
/// their samples would take more memory than this, or more than one part in this many of the query's limit.
const MAX_FETCHED_BYTES: u64 = 32 << 20;
const MEMORY_LIMIT_DIVISOR: u64 = 16;

impl TenantRows {
    /// Asks the heads for series. Returns the hints that apply: none if rows may be hidden, because hiding needs all
    /// labels, and the newest visible sample is known only after it.
    pub(crate) fn series_snapshot(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        hints: &SelectHints,
    ) -> Result<(RowSnapshot, SelectHints), QueryError> {
        let ask = |hints: &SelectHints| {
            let query = self.head_query(SelectKind::Rows, matchers, range);
            // Leaders of older versions ignore the hints and know only `newest`.
            self.snapshot(&HeadQuery { newest: hints.newest_only, argument: &hints.encode(), ..query })
        };
        let no_hints = SelectHints::default();
        if *hints != no_hints && !self.is_known_to_hide_samples(range) {
            let snapshot = ask(hints)?;
            if snapshot.hidden.is_empty() {
                return Ok((snapshot, hints.clone()));
            }
        }
        Ok((ask(&no_hints)?, no_hints))
    }

    /// Whether the samples after `newest`, the last time in objects, are expected to be few enough to be fetched. The
    /// expectation comes from the same length of time before it. Without samples there, nothing is known.
    pub(crate) fn has_few_samples_after(&self, newest: i64, matchers: &[Matcher], range: TimeRange) -> bool {
        let length = range.max.saturating_sub(newest);
        let before = TimeRange::new(newest.saturating_sub(length), newest).intersect(range);
        let catalog = self.backends.catalog.last_fetched();
        let flushed: Vec<_> = catalog.segments().map(|segment| (segment.shard, u64::MAX)).collect();
        let objects = catalog.objects(Signal::Metrics, &self.tenant, before, &flushed).unwrap_or_default();
        // The query reads these objects too, and reports their errors.
        let found = find_matched_objects(&self.backends, &self.tenant, &objects, matchers, &self.budget);
        let samples: f64 = found.iter().flatten().map(|object| object.estimated_samples(before)).sum();
        let bytes = samples * (length as f64 / milliseconds(before)) * metrics::RAW_SAMPLE_BYTES as f64;
        samples > 0.0 && bytes <= MAX_FETCHED_BYTES.min(self.budget.limit() / MEMORY_LIMIT_DIVISOR) as f64
    }

    /// Only a snapshot knows all delete requests. This saves asking the heads twice for those that are known already.
    fn is_known_to_hide_samples(&self, range: TimeRange) -> bool {
        let catalog = self.backends.catalog.last_fetched();
        let deleted = catalog.deletes().hiding_requests(&self.tenant, Signal::Metrics, range, u64::MAX);
        deleted.chain(self.retention.delete_requests(Signal::Metrics, range)).next().is_some()
    }
}

/// Returns the series of heads and the memory charged for them.
pub(crate) fn read_head_series(
    heads: HeadReplies,
    budget: &Arc<ReadBudget>,
) -> Result<(Vec<IdentifiedSeries>, MemoryCharge), QueryError> {
    let mut all = Vec::new();
    let mut charge = budget.charge();
    for reply in heads {
        let first = all.len();
        match reply? {
            Reply::Encoded(page) => metrics::read_series_page(&page, &mut all)?,
            Reply::Page(page) => all.extend(rows::decode_series_page(page)?.into_iter().map(IdentifiedSeries::from)),
            Reply::Series(message) => all.push(rows::decode_series(message)?.into()),
            _ => continue,
        }
        charge.add(all[first..].iter().map(|head| head.series.memory_bytes()).sum())?;
    }
    Ok((all, charge))
}

/// Series of heads, each of which is taken once: by its identity, or as one of the rest.
#[derive(Default)]
pub struct HeadSeries {
    identities: Vec<u128>,
    index: IdentityIndex,
    /// Those that were taken are empty.
    all: Vec<IdentifiedSeries>,
    /// All series before this one were taken.
    next: usize,
}

impl HeadSeries {
    pub fn new(mut all: Vec<IdentifiedSeries>) -> HeadSeries {
        let identities: Vec<u128> = all.iter().map(|head| head.identity).collect();
        let index = IdentityIndex::new(&identities);
        for (at, identity) in identities.iter().enumerate() {
            // Two heads may have the same series.
            if let Some(first) = index.find(&identities, *identity).filter(|first| *first < at) {
                let again = std::mem::take(&mut all[at].series);
                all[first].series.merge(again);
            }
        }
        HeadSeries { identities, index, all, next: 0 }
    }

    pub fn take(&mut self, identity: u128) -> Option<SeriesSamples> {
        let at = self.index.find(&self.identities, identity)?;
        Some(std::mem::take(&mut self.all[at].series)).filter(|series| !series.is_empty())
    }

    /// Returns the first series that was not taken.
    pub fn peek(&mut self) -> Option<&SeriesSamples> {
        while self.all.get(self.next)?.series.is_empty() {
            self.next += 1;
        }
        Some(&self.all[self.next].series)
    }

    /// Takes the series that `peek` returns.
    pub fn take_next(&mut self) -> Option<SeriesSamples> {
        self.peek()?;
        Some(std::mem::take(&mut self.all[self.next].series))
    }
}
