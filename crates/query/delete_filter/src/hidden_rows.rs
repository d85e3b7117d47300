//! The rows that some requests of one tenant and signal select.

use crate::error::SelectorError;
use crate::selector::DeleteSelector;
use control::deletes::DeleteRequest;
use model::rows::retain_flagged;
use model::{Exemplar, Labels, LogPage, MatchOp, Matcher, SeriesSamples, TimeRange};

/// Rows that must not be returned by queries or written by merges.
#[derive(Default)]
pub struct HiddenRows {
    selections: Vec<(DeleteSelector, TimeRange)>,
}

impl HiddenRows {
    /// All requests must be of the same signal.
    pub fn from_requests<'a>(
        requests: impl IntoIterator<Item = &'a DeleteRequest>,
    ) -> Result<HiddenRows, SelectorError> {
        let read = |request: &DeleteRequest| {
            DeleteSelector::parse(request.signal, &request.query).map(|own| (own, request.range()))
        };
        Ok(HiddenRows { selections: requests.into_iter().map(read).collect::<Result<_, _>>()? })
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

    /// Whether rows that match some matchers may be hidden. They cannot be if the selectors require different values of
    /// a label.
    pub fn may_hide_selection(&self, matchers: &[Matcher]) -> bool {
        let differ = |one: &Matcher, other: &Matcher| {
            one.name == other.name && one.op == MatchOp::Equal && !other.matches(&one.value)
        };
        self.selections.iter().any(|(selector, _)| {
            let mut pairs = selector.matchers.iter().flat_map(|own| matchers.iter().map(move |other| (own, other)));
            !pairs.any(|(own, other)| differ(own, other) || differ(other, own))
        })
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

#[cfg(test)]
mod tests;
