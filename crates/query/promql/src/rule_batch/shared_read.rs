//! One read that serves several selectors.

use crate::ast::PromqlExpr;
use crate::options::PromqlOptions;
use crate::sample_range::selector_ranges;
use eval::source::{SeriesSource, SourceError, select_series};
use model::labels::METRIC_NAME;
use model::{MatchOp, Matcher, Reason, SeriesSamples, TimeRange};
use std::cell::{Cell, OnceCell};
use std::collections::{BTreeSet, HashMap};

/// Selectors that look back at most this far share a read. Others share one only with those of the same range.
const RECENT_MS: i64 = 15 * 60_000;

type SeriesByName = HashMap<String, Vec<SeriesSamples>>;

pub(super) struct SharedRead<'a> {
    selectors: Vec<&'a [Matcher]>,
    range: TimeRange,
    /// Is read for the first selector that needs it. `None` if it was too large.
    series: OnceCell<Option<SeriesByName>>,
}

impl<'a> SharedRead<'a> {
    /// Groups the selectors of queries at one time. A selector must list its metric names to take part.
    pub fn plan(exprs: &'a [PromqlExpr], time: i64, options: &PromqlOptions) -> Vec<SharedRead<'a>> {
        let is_recent = |range: TimeRange| range.min >= time.saturating_sub(RECENT_MS) && range.max <= time;
        let mut reads: Vec<SharedRead<'a>> = Vec::new();
        let selectors = exprs.iter().flat_map(|expr| selector_ranges(expr, time, options));
        for (matchers, range) in selectors.filter(|(matchers, _)| listed_values(matchers, METRIC_NAME).is_some()) {
            match reads.iter_mut().find(|read| read.range == range || (is_recent(read.range) && is_recent(range))) {
                Some(read) => {
                    read.selectors.push(matchers);
                    read.range = read.range.union(range);
                }
                None => reads.push(SharedRead { selectors: vec![matchers], range, series: OnceCell::new() }),
            }
        }
        reads.retain(|read| read.selectors.len() > 1);
        reads
    }

    pub fn covers(&self, matchers: &[Matcher], range: TimeRange) -> bool {
        self.range.union(range) == self.range && self.selectors.contains(&matchers)
    }

    pub fn is_too_large(&self) -> bool {
        matches!(self.series.get(), Some(None))
    }

    /// Reads the series unless that was done. Returns false if they exceed `bytes_left`, from which they are taken.
    pub fn load(&self, source: &dyn SeriesSource, bytes_left: &Cell<usize>) -> Result<bool, SourceError> {
        if self.series.get().is_none() {
            let found = match self.read(source, bytes_left) {
                Err(error) if error.reason == Reason::Unprocessable => None,
                found => found?,
            };
            self.series.get_or_init(|| found);
        }
        Ok(!self.is_too_large())
    }

    fn read(&self, source: &dyn SeriesSource, bytes_left: &Cell<usize>) -> Result<Option<SeriesByName>, SourceError> {
        let Some(matchers) = covering_matchers(&self.selectors) else { return Ok(None) };
        let mut by_name = SeriesByName::new();
        for series in select_series(source, &matchers, self.range)? {
            let series = series?;
            let Some(left) = bytes_left.get().checked_sub(series.memory_bytes()) else { return Ok(None) };
            bytes_left.set(left);
            by_name.entry(series.labels().metric_name().to_owned()).or_default().push(series);
        }
        Ok(Some(by_name))
    }

    /// Returns the result of a selector that this read covers, after [`Self::load`].
    pub fn select(&self, matchers: &[Matcher], range: TimeRange) -> Vec<SeriesSamples> {
        let Some(Some(by_name)) = self.series.get() else { return Vec::new() };
        let names = listed_values(matchers, METRIC_NAME).unwrap_or_default();
        let candidates = names.iter().filter_map(|name| by_name.get(name)).flatten();
        let matching = candidates.filter(|series| Matcher::all_match(matchers, &series.labels()));
        matching.map(|series| clip_series(series, range)).filter(|series| !series.is_empty()).collect()
    }
}

/// Returns the values that a selector allows for a label, if it lists them.
fn listed_values<'m>(matchers: &'m [Matcher], name: &str) -> Option<&'m [String]> {
    matchers.iter().filter(|matcher| matcher.name == name).find_map(Matcher::values)
}

/// Returns matchers that select all series of these selectors, and few others. Fails if a list is too long to compile.
pub(super) fn covering_matchers(selectors: &[&[Matcher]]) -> Option<Vec<Matcher>> {
    let mut covering = Vec::new();
    for matcher in *selectors.first()? {
        if selectors.iter().all(|other| other.contains(matcher)) {
            covering.push(matcher.clone());
            continue;
        }
        let lists: Option<Vec<_>> = selectors.iter().map(|other| listed_values(other, &matcher.name)).collect();
        if let Some(lists) = lists {
            let values: BTreeSet<&String> = lists.into_iter().flatten().collect();
            let alternatives: Vec<String> = values.into_iter().map(|value| regex_syntax::escape(value)).collect();
            covering.push(Matcher::new(&matcher.name, MatchOp::Regex, alternatives.join("|")).ok()?);
        }
    }
    Some(covering)
}

fn clip_series(series: &SeriesSamples, range: TimeRange) -> SeriesSamples {
    // Its samples within the range follow from those around it.
    if series.repeat_ms > 0 {
        return series.clone();
    }
    let first = series.times.partition_point(|time| *time < range.min);
    let end = series.times.partition_point(|time| *time <= range.max).max(first);
    SeriesSamples {
        labels: series.labels.clone(),
        times: series.times[first..end].to_vec().into(),
        values: series.values[first..end].to_vec(),
        starts: series.starts.get(first..end).unwrap_or_default().to_vec(),
        histograms: series.histograms.iter().filter(|sample| range.contains(sample.time)).cloned().collect(),
        repeat_ms: 0,
    }
}
