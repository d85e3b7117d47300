//! A query and a range, with the lines that pages have returned for them. Its two halves select each line once.

use super::line::ReturnedLine;
use crate::export::logs::MILLISECOND_NS;
use crate::export::logs::split_filters::{split_by_label, split_by_text};
use logql::CompiledLineFilter;
use logql::ast::{LabelFilterExpr, LogExpr, PipelineStage};
use model::{Matcher, TimeRange};

#[derive(Clone)]
pub struct AuditedSelection<'l> {
    pub query: LogExpr,
    /// Its length is whole milliseconds.
    pub range: TimeRange,
    /// From the pages, oldest first.
    pub known: Vec<&'l ReturnedLine>,
}

impl AuditedSelection<'_> {
    pub fn milliseconds(&self) -> i64 {
        (self.range.max + 1 - self.range.min) / MILLISECOND_NS
    }

    pub fn halve_range(&self) -> [Self; 2] {
        let TimeRange { min, max } = self.range;
        let median = self.known.get(self.known.len() / 2).map_or(min.midpoint(max), |line| line.time);
        let middle = min + ((median - min) / MILLISECOND_NS).max(1) * MILLISECOND_NS;
        [TimeRange::new(min, middle - 1), TimeRange::new(middle, max)].map(|range| self.within(range))
    }

    /// Divides the lines where the examples differ.
    pub fn halve_by_text(&self, examples: &[&str]) -> Option<[Self; 2]> {
        let filters = split_by_text(examples)?;
        let first = CompiledLineFilter::new(&filters[0]).ok()?;
        Some(self.divide(filters.map(PipelineStage::Line), &|line| first.keeps(&line.text)))
    }

    pub fn halve_by_metadata(&self) -> Option<[Self; 2]> {
        let matchers = split_by_label(&Vec::from_iter(self.known.iter().map(|line| line.metadata.clone())))?;
        let stages = matchers.clone().map(|matcher| PipelineStage::Label(LabelFilterExpr::Text(matcher)));
        Some(self.divide(stages, &|line| Matcher::all_match(&matchers[..1], &line.metadata)))
    }

    fn divide(&self, stages: [PipelineStage; 2], passes_first: &dyn Fn(&ReturnedLine) -> bool) -> [Self; 2] {
        let mut halves = stages.map(|stage| {
            let mut half = self.clone();
            half.query.stages.push(stage);
            half
        });
        halves[0].known.retain(|line| passes_first(line));
        halves[1].known.retain(|line| !passes_first(line));
        halves
    }

    fn within(&self, range: TimeRange) -> Self {
        let mut part = AuditedSelection { range, ..self.clone() };
        part.known.retain(|line| range.contains(line.time));
        part
    }

    pub fn of_streams(&self, matcher: Matcher) -> Self {
        let mut part = self.clone();
        part.known.retain(|line| matcher.matches(line.stream.value(&matcher.name)));
        part.query.matchers.push(matcher);
        part
    }
}
