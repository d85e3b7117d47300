//! Finds the imported totals that exceed what a daily rule has counted of the same series and period. The lines of such
//! a period are only a part of it, such as one stray line, and the total has them too.

use control::catalog::imports::MONTH_TOTAL_LABEL;
use control::catalog::usage::DAY_MS;
use eval::source::{SeriesIter, SourceError};
use metrics::compare_labels;
use model::labels::METRIC_NAME;
use model::{Labels, SeriesSamples};
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::iter::Peekable;

/// The sorted names of a series' labels, without that of its metric.
pub type LabelNameList = Vec<String>;

pub fn list_label_names<'n>(names: impl Iterator<Item = &'n str>) -> LabelNameList {
    let sorted = BTreeSet::from_iter(names.filter(|name| *name != METRIC_NAME));
    sorted.into_iter().map(str::to_owned).collect()
}

/// Both kinds of series are in the order of their labels.
pub struct GreaterImports {
    pub imported: SeriesIter<'static>,
    pub counted: Peekable<SeriesIter<'static>>,
    /// A series with other labels has the same lines as some counted ones, so it would add them again.
    pub counted_names: BTreeSet<LabelNameList>,
    pub form: GreaterSample,
}

#[derive(Clone, Copy, PartialEq)]
pub enum GreaterSample {
    /// It replaces the counted one.
    DayTotal,
    /// What the counted one lacks.
    DayDifference,
    /// What all counted samples together lack. Its series keeps the label of a month's total.
    MonthDifference,
}

impl GreaterImports {
    fn take_counted(&mut self, labels: Labels) -> Result<SeriesSamples, SourceError> {
        let is_reached = |counted: &Result<SeriesSamples, SourceError>| {
            !counted.as_ref().is_ok_and(|own| compare_labels(&own.labels(), &labels) == Ordering::Greater)
        };
        while let Some(counted) = self.counted.next_if(is_reached) {
            let counted = counted?;
            if counted.labels() == labels {
                return Ok(counted);
            }
        }
        Ok(SeriesSamples::default())
    }

    fn find_next(&mut self) -> Result<Option<SeriesSamples>, SourceError> {
        while let Some(imported) = self.imported.next().transpose()? {
            let is_month = self.form == GreaterSample::MonthDifference;
            let labels = imported.labels().without(|name| is_month && name == MONTH_TOTAL_LABEL.0);
            if !self.counted_names.contains(&list_label_names(labels.iter().map(|(name, _)| name))) {
                continue;
            }

            let counted = self.take_counted(labels)?;
            let mut greater = SeriesSamples { labels: imported.labels.clone(), ..SeriesSamples::default() };
            for (time_ms, total) in imported.times.iter().zip(&imported.values) {
                let count = if is_month {
                    counted.values.iter().sum()
                } else {
                    counted.times.binary_search(time_ms).map_or(0.0, |at| counted.values[at])
                };
                if time_ms % DAY_MS == 0 && *total > count {
                    greater.times.to_mut().push(*time_ms);
                    greater.values.push(if self.form == GreaterSample::DayTotal { *total } else { total - count });
                }
            }
            if !greater.is_empty() {
                return Ok(Some(greater));
            }
        }
        Ok(None)
    }
}

impl Iterator for GreaterImports {
    type Item = Result<SeriesSamples, SourceError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.find_next().transpose()
    }
}
