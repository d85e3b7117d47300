//! Lists the series and label values that a part has in a time range, without decoding values.
//!
//! The directory has the times of pages, and decides for most of them. Of a page that reaches far beyond the range,
//! the layout names the time vector of each series.

use super::{MetricPartReader, find_range, series_labels};
use crate::error::{MetricStoreError, corrupt};
use crate::part::label_columns::{LabelColumn, LabelCursor};
use crate::part::page_cache::PagePiece;
use crate::part::page_layout::PageLayout;
use model::{Labels, Matcher, TimeRange};
use std::sync::Arc;

/// How far from the range the nearest sample of a listed series can be. The objects of large tenants are shorter than
/// this, so none of their pages is read.
const TOLERANCE_MS: i64 = 3_600_000;

impl MetricPartReader {
    /// Returns the labels of the series that meet all matchers: all with a sample in `range`, and none whose samples
    /// are all more than an hour from it.
    pub fn series(&self, matchers: &[Matcher], range: TimeRange) -> Result<Vec<Labels>, MetricStoreError> {
        let mut filter = TimeFilter::new(self, range);
        let SeriesCandidates { mut listed, undecided } = filter.find_candidates(matchers)?;
        listed.extend(filter.decide_series(&undecided)?);
        listed.sort_unstable();

        let mut columns = self.all_labels()?;
        listed.into_iter().map(|series| series_labels(&mut columns, series)).collect()
    }

    /// Returns the values of a label in the series that [`MetricPartReader::series`] returns, sorted. An empty `name`
    /// returns the names of their labels. They come one by one, because all together can be far larger than the part.
    pub fn matching_label_values(
        &self,
        name: &str,
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Result<Box<dyn Iterator<Item = String>>, MetricStoreError> {
        let mut filter = TimeFilter::new(self, range);
        if matchers.is_empty() && self.directory.pages.iter().all(|page| filter.decide_page(page.times) == Some(true)) {
            if name.is_empty() {
                return Ok(Box::new(self.label_names().into_iter()));
            }
            return Ok(Box::new(self.column_named(name)?.into_iter().flat_map(all_values)));
        }

        let candidates = filter.find_candidates(matchers)?;
        if candidates.listed.is_empty() && candidates.undecided.is_empty() {
            return Ok(Box::new(std::iter::empty()));
        }
        let mut searches = Vec::new();
        self.for_each_column(
            |own| name.is_empty() || own == name,
            |column| searches.push(ValueSearch::new(column.clone(), name.is_empty())),
        )?;
        searches.iter_mut().for_each(|search| search.add_listed(&candidates.listed));

        // One series proves a value, and mostly the first one does. The reads of a round are prefetched together.
        for series_per_value in [1, 16, u32::MAX] {
            let mut round = Vec::new();
            for search in &searches {
                search.pick_series(&candidates.undecided, series_per_value, &mut round);
            }
            round.sort_unstable();
            round.dedup();
            let listed = filter.decide_series(&round)?;
            searches.iter_mut().for_each(|search| search.add_listed(&listed));
        }
        Ok(Box::new(searches.into_iter().flat_map(ValueSearch::into_found_texts)))
    }
}

fn all_values(column: Arc<LabelColumn>) -> impl Iterator<Item = String> {
    (1..=column.value_count() as u32).map(move |number| column.value(number).into_owned())
}

/// Matching series in ascending order, by what the directory says of their pages.
#[derive(Default)]
struct SeriesCandidates {
    listed: Vec<u32>,
    undecided: Vec<u32>,
}

/// Decides which series are listed for a range.
struct TimeFilter<'r> {
    reader: &'r MetricPartReader,
    range: TimeRange,
    /// The range with the tolerance.
    near: TimeRange,
    /// For each page of times, whether its vectors are listed. Empty until it is needed.
    vectors: Vec<Vec<bool>>,
}

impl<'r> TimeFilter<'r> {
    fn new(reader: &'r MetricPartReader, range: TimeRange) -> TimeFilter<'r> {
        let near = TimeRange::new(range.min.saturating_sub(TOLERANCE_MS), range.max.saturating_add(TOLERANCE_MS));
        TimeFilter { reader, range, near, vectors: vec![Vec::new(); reader.times_places.len()] }
    }

    /// Returns whether the series of a page are listed, or `None` if that depends on their own times.
    fn decide_page(&self, times: TimeRange) -> Option<bool> {
        if !times.overlaps(self.range) {
            return Some(false);
        }
        (times.intersect(self.near) == times).then_some(true)
    }

    fn find_candidates(&self, matchers: &[Matcher]) -> Result<SeriesCandidates, MetricStoreError> {
        let mut candidates = SeriesCandidates::default();
        for (page, series) in split_by_page(self.reader, &self.reader.matching_series(matchers)?) {
            match self.decide_page(self.reader.directory.pages[page].times) {
                Some(true) => candidates.listed.extend_from_slice(series),
                Some(false) => {}
                None => candidates.undecided.extend_from_slice(series),
            }
        }
        Ok(candidates)
    }

    /// Returns the listed ones of some series. Both are in ascending order.
    fn decide_series(&mut self, undecided: &[u32]) -> Result<Vec<u32>, MetricStoreError> {
        let reader = self.reader;
        let mut listed = Vec::new();
        let mut uncached = Vec::new();
        for (page, series) in split_by_page(reader, undecided) {
            match reader.pieces.get::<PageLayout>(PagePiece::Layout { page }) {
                Some(layout) => self.decide_by_layout(page, &layout, series, &mut listed)?,
                None => uncached.extend_from_slice(series),
            }
        }

        let mut pages = reader.read_series(uncached.clone(), self.range);
        for (page, series) in split_by_page(reader, &uncached) {
            let layout = pages.next_layout()?;
            self.decide_by_layout(page, &layout, series, &mut listed)?;
        }
        listed.sort_unstable();
        Ok(listed)
    }

    fn decide_by_layout(
        &mut self,
        page: usize,
        layout: &PageLayout,
        series: &[u32],
        listed: &mut Vec<u32>,
    ) -> Result<(), MetricStoreError> {
        let first = self.reader.pages_places[page].numbers.start;
        for &number in series {
            let own = &layout.all_series[(number - first) as usize];
            if self.decide_vector(own.times)? || self.decide_vector(own.histogram_times)? {
                listed.push(number);
            }
        }
        Ok(())
    }

    fn decide_vector(&mut self, number: Option<u32>) -> Result<bool, MetricStoreError> {
        let Some(number) = number else { return Ok(false) };
        let places = &self.reader.times_places;
        let Some(page) = find_range(places, number) else {
            return corrupt("a series refers to an unknown time vector");
        };
        if self.vectors[page].is_empty() {
            self.vectors[page] = self.reader.times_page(page)?.iter().map(|times| self.lists_times(times)).collect();
        }
        Ok(self.vectors[page][(number - places[page].numbers.start) as usize])
    }

    /// A range between two scrapes lists a series, and one within a long gap does not.
    fn lists_times(&self, times: &[i64]) -> bool {
        let Some((first, last)) = times.first().zip(times.last()) else { return false };
        let next = times.get(times.partition_point(|time| *time < self.near.min));
        TimeRange::new(*first, *last).overlaps(self.range) && next.is_some_and(|time| *time <= self.near.max)
    }
}

/// Returns the pages of ascending series, each with those in it.
fn split_by_page<'s>(reader: &MetricPartReader, mut rest: &'s [u32]) -> impl Iterator<Item = (usize, &'s [u32])> {
    std::iter::from_fn(move || {
        let (page, count) = reader.next_page(rest)?;
        Some((page, rest.split_off(..count)?))
    })
}

/// Finds the values of a label that listed series have.
struct ValueSearch {
    column: Arc<LabelColumn>,
    /// Only the name is wanted, so all values count as number 1.
    is_for_name: bool,
    /// By value number. Number 0 is the absent value, which is never missing.
    is_missing: Vec<bool>,
    missing_count: usize,
}

impl ValueSearch {
    fn new(column: Arc<LabelColumn>, is_for_name: bool) -> ValueSearch {
        let missing_count = if is_for_name { 1 } else { column.value_count() };
        let is_missing = (0..=missing_count).map(|number| number > 0).collect();
        ValueSearch { column, is_for_name, is_missing, missing_count }
    }

    /// Returns the value number of a series if no listed series has it yet.
    fn missing_number(&self, cursor: &mut LabelCursor, series: u32) -> Option<usize> {
        let number = cursor.value_number(series) as usize;
        let number = if self.is_for_name { number.min(1) } else { number };
        self.is_missing.get(number)?.then_some(number)
    }

    fn add_listed(&mut self, listed: &[u32]) {
        let mut cursor = LabelCursor::new(self.column.clone());
        for &series in listed {
            if self.missing_count == 0 {
                return;
            }
            if let Some(number) = self.missing_number(&mut cursor, series) {
                self.is_missing[number] = false;
                self.missing_count -= 1;
            }
        }
    }

    /// Adds the first series of each missing value to `picked`.
    fn pick_series(&self, undecided: &[u32], series_per_value: u32, picked: &mut Vec<u32>) {
        if self.missing_count == 0 {
            return;
        }
        let mut cursor = LabelCursor::new(self.column.clone());
        let mut counts = vec![0; self.is_missing.len()];
        for &series in undecided {
            if let Some(number) = self.missing_number(&mut cursor, series)
                && counts[number] < series_per_value
            {
                counts[number] += 1;
                picked.push(series);
            }
        }
    }

    fn into_found_texts(self) -> impl Iterator<Item = String> {
        let found = (1..self.is_missing.len()).filter(move |number| !self.is_missing[*number]);
        found.map(move |number| {
            if self.is_for_name { self.column.name.to_string() } else { self.column.value(number as u32).into_owned() }
        })
    }
}

#[cfg(test)]
mod tests;
