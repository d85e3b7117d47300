//! Samples and log lines in memory, which the real query engines read.

use super::line_query::{FoundLine, LineQuery};
use crate::error::RulerError;
use crate::record::{LabeledSample, RecordedValue};
use alerting::templates::label_map;
use eval::source::{LineSelection, MemorySeries, PageIter, PageSource, SeriesIter, SourceError};
use eval::value::{QueryValue, SampleValue};
use logql::LogqlExpr;
use model::rows::HistogramSample;
use model::{Labels, LogPage, Matcher, QueryMemory, RuleLanguage, SeriesSamples, TimeRange};
use promql::{PromqlExpr, PromqlOptions};
use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

#[derive(Default)]
pub struct MemoryRows {
    pub options: PromqlOptions,
    pub streams: Vec<LogPage>,
    series: BTreeMap<Labels, BTreeMap<i64, RecordedValue>>,
    /// A test evaluates each rule at hundreds of times.
    parsed_promql: HashMap<String, PromqlExpr>,
}

impl MemoryRows {
    pub fn push_samples(&mut self, labels: &Labels, samples: impl IntoIterator<Item = (i64, RecordedValue)>) {
        self.series.entry(labels.clone()).or_default().extend(samples);
    }

    pub fn query_instant(
        &mut self,
        language: RuleLanguage,
        query: &str,
        at: i64,
    ) -> Result<Vec<LabeledSample<RecordedValue>>, RulerError> {
        let value = if language == RuleLanguage::LogQl {
            let expr = logql::parse(query).map_err(RulerError::invalid)?;
            logql::evaluate_instant(self, &expr, at.saturating_mul(1_000_000), &Default::default())
                .map_err(RulerError::invalid)?
        } else {
            if !self.parsed_promql.contains_key(query) {
                self.parsed_promql.insert(query.to_owned(), promql::parse(query).map_err(RulerError::invalid)?);
            }
            let expr = &self.parsed_promql[query];
            // Each evaluation is a request of its own.
            let memory = QueryMemory::with_limit(self.options.memory.tenant_limit());
            let options = PromqlOptions { memory, ..self.options.clone() };
            promql::evaluate_instant(self, expr, at, &options).map_err(RulerError::invalid)?.value
        };
        let recorded = |value: &SampleValue| match value {
            SampleValue::Float(value) => RecordedValue::Float(*value),
            SampleValue::Histogram(value) => RecordedValue::Histogram(Box::new((**value).clone())),
        };
        match value {
            QueryValue::Scalar(points) => {
                Ok(points.iter().map(|(_, value)| (BTreeMap::new(), RecordedValue::Float(*value))).collect())
            }
            QueryValue::Vector(samples) => {
                Ok(samples.iter().map(|sample| (label_map(&sample.labels), recorded(&sample.value))).collect())
            }
            _ => Err(RulerError::invalid("the result is neither a vector nor a scalar")),
        }
    }

    pub fn query_lines(&self, query: &LineQuery) -> Result<Vec<FoundLine>, RulerError> {
        let expr = LogqlExpr::Log(query.log.clone());
        let Range { start, end } = query.range_ns;
        let streams = logql::select_entries(self, &expr, start, end, query.limit, query.direction, &Default::default());

        let mut lines = Vec::new();
        for stream in streams.map_err(RulerError::invalid)? {
            for entry in stream.entries {
                lines.push(FoundLine { time_ns: entry.time_ns, text: entry.line, labels: stream.labels.clone() });
            }
        }
        Ok(lines)
    }
}

impl MemorySeries for MemoryRows {
    fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        let mut found = Vec::new();
        for (labels, samples) in self.series.iter().filter(|(labels, _)| Matcher::all_match(matchers, *labels)) {
            let mut series = SeriesSamples::new(labels.clone());
            for (&time, value) in samples.range(range.min..).take_while(|(time, _)| **time <= range.max) {
                match value {
                    RecordedValue::Float(value) => {
                        series.times.push(time);
                        series.values.push(*value);
                    }
                    RecordedValue::Histogram(value) => {
                        series.histograms.push(HistogramSample { time, start: 0, value: value.clone().into() })
                    }
                }
            }
            found.push(series);
        }
        Ok(Box::new(found.into_iter().filter(|series| !series.is_empty()).map(Ok)))
    }
}

impl PageSource for MemoryRows {
    fn pages(&self, selection: &LineSelection) -> Result<PageIter<'_>, SourceError> {
        let matchers = selection.matchers.clone();
        let range = selection.range;
        let streams = self.streams.iter().filter(move |page| Matcher::all_match(&matchers, &page.labels));
        let pages =
            streams.map(move |page| page.select_rows((0..page.len()).filter(|row| range.contains(page.times[*row]))));
        Ok(Box::new(pages.filter(|page| !page.is_empty()).map(Ok)))
    }
}
