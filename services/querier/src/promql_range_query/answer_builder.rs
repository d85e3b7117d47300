//! Joins the answers of consecutive periods.

use super::{StepRange, values_between};
use crate::error::QueryError;
use crate::result_cache::CachedPeriod;
use eval::value::{QueryAnnotations, QueryAnswer, QueryValue, SeriesPoints};
use model::{Labels, QueryMemory};
use std::collections::BTreeMap;

/// Collects an answer in the order of its steps.
#[derive(Default)]
pub struct AnswerBuilder {
    series: BTreeMap<Labels, SeriesPoints>,
    warnings: QueryAnnotations,
}

impl AnswerBuilder {
    /// Adds evaluated steps, which the engine has left charged.
    pub fn add_answer(&mut self, QueryAnswer { value, annotations }: QueryAnswer) {
        self.add_annotations(&annotations);
        let QueryValue::Matrix(all) = value else { return };
        for series in all {
            self.extend_series(series.labels(), series);
        }
    }

    /// Adds the requested steps of a cached period, and charges them.
    pub fn add_cached_period(
        &mut self,
        part: &CachedPeriod,
        (first, last): StepRange,
        memory: &QueryMemory,
    ) -> Result<(), QueryError> {
        self.add_annotations(&part.warnings);
        for series in &part.series {
            let points = values_between(&series.points, first, last).to_vec();
            let histograms = values_between(&series.histograms, first, last).to_vec();
            let more = SeriesPoints { labels: None, points, histograms };

            // The labels are shared with the cache.
            memory.charge(more.size() as u64)?;
            self.extend_series(series.labels(), more);
        }
        Ok(())
    }

    fn extend_series(&mut self, labels: Labels, more: SeriesPoints) {
        if more.points.is_empty() && more.histograms.is_empty() {
            return;
        }
        let whole = self.series.entry(labels).or_default();
        whole.points.extend(more.points);
        whole.histograms.extend(more.histograms);
    }

    fn add_annotations(&mut self, more: &QueryAnnotations) {
        for text in more.warnings.iter() {
            self.warnings.add_warning(text.clone());
        }
        for text in more.infos.iter() {
            self.warnings.add_info(text.clone());
        }
    }

    pub fn finish(self) -> QueryAnswer {
        let named = |(labels, series)| SeriesPoints { labels: Some(labels), ..series };
        let series = self.series.into_iter().map(named).collect();
        QueryAnswer { value: QueryValue::Matrix(series), annotations: self.warnings }
    }
}
