//! The rows that some requests of one tenant and signal select.

use crate::error::SelectorError;
use crate::selector::DeleteSelector;
use control::deletes::DeleteRequest;
use log_columns::{ReadFailed, StoredRows};
use logql::StoredRowFilter;
use model::rows::retain_flagged;
use model::{Exemplar, Labels, LogPage, MatchOp, Matcher, SeriesSamples, TimeRange};
use std::sync::Arc;

/// Rows that must not be returned by queries or written by merges.
#[derive(Default)]
pub struct HiddenRows {
    requests: Vec<DeleteRequest>,
    /// One for each request.
    selections: Vec<(DeleteSelector, TimeRange)>,
}

/// Finds hidden rows in the batches of stored rows that one thread reads.
pub struct HiddenRowFinder {
    hidden: Arc<HiddenRows>,
    /// One for each request.
    filters: Vec<StoredRowFilter>,
}

impl HiddenRowFinder {
    pub fn new(hidden: Arc<HiddenRows>) -> HiddenRowFinder {
        let filters = hidden.selections.iter().map(|(selector, _)| selector.pipeline.for_stored_rows()).collect();
        HiddenRowFinder { hidden, filters }
    }

    /// Returns the positions of the hidden rows, in any order. The times of the batch must be exact.
    pub fn find_rows(&mut self, batch: &mut dyn StoredRows) -> Result<Vec<u32>, ReadFailed> {
        let mut found = Vec::new();
        for ((selector, range), filter) in self.hidden.selections.iter().zip(&mut self.filters) {
            if selector.matches_labels(batch.labels()) {
                let start = batch.times().partition_point(|time| *time < range.min);
                let end = batch.times().partition_point(|time| *time <= range.max);
                found.extend(filter.select_rows(batch, start as u32..end as u32)?);
            }
        }
        Ok(found)
    }
}

impl HiddenRows {
    /// All requests must be of the same signal.
    pub fn from_requests<'a>(
        requests: impl IntoIterator<Item = &'a DeleteRequest>,
    ) -> Result<HiddenRows, SelectorError> {
        let mut hidden = HiddenRows::default();
        for request in requests {
            hidden.selections.push((DeleteSelector::parse(request.signal, &request.query)?, request.range()));
            hidden.requests.push(request.clone());
        }
        Ok(hidden)
    }

    pub fn requests(&self) -> &[DeleteRequest] {
        &self.requests
    }

    pub fn is_empty(&self) -> bool {
        self.selections.is_empty()
    }

    /// Whether the text of lines is needed to decide.
    pub fn needs_lines(&self) -> bool {
        self.selections.iter().any(|(selector, _)| selector.pipeline.reads_lines())
    }

    /// Whether rows of a stream or series within a range may be hidden.
    pub fn may_hide(&self, labels: &Labels, range: TimeRange) -> bool {
        self.selections.iter().any(|(selector, own)| own.overlaps(range) && selector.matches_labels(labels))
    }

    /// Whether rows that match some matchers may be hidden.
    pub fn may_hide_selection(&self, matchers: &[Matcher]) -> bool {
        self.overlapping_selections(matchers).next().is_some()
    }

    /// Returns the matchers and the times of each request that may hide rows which match `matchers`. One cannot if the
    /// selectors require different values of a label.
    pub fn overlapping_selections(&self, matchers: &[Matcher]) -> impl Iterator<Item = (&[Matcher], TimeRange)> {
        let all = self.selections.iter().map(|(selector, range)| (&selector.matchers[..], *range));
        all.filter(move |(own, _)| !own.iter().any(|own| matchers.iter().any(|other| exclude_each_other(own, other))))
    }

    fn selections_for(&self, labels: &Labels) -> Vec<&(DeleteSelector, TimeRange)> {
        self.selections.iter().filter(|(selector, _)| selector.matches_labels(labels)).collect()
    }

    /// Returns a page without its hidden rows.
    pub fn remove_hidden(&self, page: LogPage) -> LogPage {
        let mut hidden = vec![false; page.len()];
        for (selector, range) in self.selections_for(&page.labels) {
            let candidates = (0..page.len()).filter(|row| !hidden[*row] && range.contains(page.times[*row]));
            for row in selector.pipeline.select_rows(&page, candidates) {
                hidden[row] = true;
            }
        }

        if !hidden.contains(&true) {
            return page;
        }
        page.select_rows((0..page.len()).filter(|row| !hidden[*row]))
    }

    /// Removes hidden samples from a series.
    pub fn remove_from_series(&self, series: &mut SeriesSamples) {
        let own = self.selections_for(&series.labels());
        if own.is_empty() {
            return;
        }
        let is_shown = |time: i64| !own.iter().any(|(_, range)| range.contains(time));
        let shown: Vec<bool> = series.times.iter().map(|time| is_shown(*time)).collect();
        retain_flagged(series.times.to_mut(), &shown);
        retain_flagged(&mut series.values, &shown);
        retain_flagged(&mut series.starts, &shown);
        series.histograms.retain(|sample| is_shown(sample.time));
    }

    /// Removes hidden exemplars of a series.
    pub fn remove_exemplars(&self, labels: &Labels, exemplars: &mut Vec<Exemplar>) {
        let own = self.selections_for(labels);
        exemplars.retain(|exemplar| !own.iter().any(|(_, range)| range.contains(exemplar.time)));
    }
}

fn exclude_each_other(one: &Matcher, other: &Matcher) -> bool {
    let rejects = |equal: &Matcher, test: &Matcher| equal.op == MatchOp::Equal && !test.matches(&equal.value);
    one.name == other.name && (rejects(one, other) || rejects(other, one))
}

#[cfg(test)]
mod tests;
