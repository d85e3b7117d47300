//! Explains each difference between the lines that Loki's pages have returned, and its count of them.
//!
//! Neither is exact. A count can include a resent line twice. Pages omit the last lines of a chunk that ends where Loki
//! splits queries, by default on the hour, whatever the client asks for. So the audit halves a selection whose numbers
//! differ until a metric query can return each of its lines as a series, with the text as a label.

use super::line::ImportedLine;
use crate::export::logs::split_filters::{split_by_label, split_by_text};
use crate::export::logs::{MILLISECOND_NS, count_lines, fetch_vector};
use crate::export::range::format_time;
use crate::http::{ApiClient, RequestError, parse_response};
use crate::import::progress::ImportProgress;
use crate::import::server::with_retries;
use anyhow::{Context, ensure};
use encoding::base64::decode_base64;
use logql::CompiledLineFilter;
use logql::ast::{LabelFilterExpr, LogExpr, PipelineStage};
use model::{Labels, Matcher, TimeRange};
use serde::Deserialize;
use std::collections::{BTreeMap, HashSet};

/// By default, an answer of Loki has at most 500 series and 4 MiB.
const MAX_SERIES: u64 = 500;
const MAX_SERIES_BYTES: usize = 2 << 20;
const TEXT_LABEL: &str = "ouro_text";
const TIME_LABEL: &str = "ouro_time";

pub struct SourceAudit<'a> {
    source: &'a ApiClient,
    progress: &'a ImportProgress,
    /// The lines that no page had.
    pub omitted: Vec<ImportedLine>,
}

#[derive(Clone)]
struct AuditedSelection<'l> {
    query: LogExpr,
    /// Its length is whole milliseconds.
    range: TimeRange,
    /// From the pages, oldest first.
    known: Vec<&'l ImportedLine>,
}

#[derive(Deserialize)]
struct SeriesResponse {
    data: Vec<BTreeMap<String, String>>,
}

impl<'a> SourceAudit<'a> {
    pub fn new(source: &'a ApiClient, progress: &'a ImportProgress) -> SourceAudit<'a> {
        SourceAudit { source, progress, omitted: Vec::new() }
    }

    /// If it succeeds, the source has no other lines in the range than `known` and `omitted`.
    pub async fn run(&mut self, query: &LogExpr, range: TimeRange, known: &[ImportedLine]) -> anyhow::Result<()> {
        let whole = AuditedSelection { query: query.clone(), range, known: known.iter().collect() };
        let countable = TimeRange::new(range.max + 1 - whole.milliseconds() * MILLISECOND_NS, range.max);
        let mut parts = vec![whole.within(countable)];
        while let Some(part) = parts.pop() {
            self.progress.show(format!("the source's count differs; checking {}", format_time(part.range.min)));
            let count = count_lines(self.source, &part.query, part.range).await?;
            if count == part.known.len() as u64 {
                continue;
            }

            let bytes: usize = part.known.iter().map(|line| line.memory_bytes() + line.stream.packed().len()).sum();
            if count <= MAX_SERIES
                && bytes <= MAX_SERIES_BYTES
                && let Some(series) = self.fetch_as_series(&part).await?
            {
                self.add_omitted(&part, count, series).await?;
            } else {
                parts.extend(self.halve(&part).await?);
            }
        }
        Ok(())
    }

    /// Returns `None` if the source refuses that many.
    async fn fetch_as_series(&self, part: &AuditedSelection<'_>) -> anyhow::Result<Option<Vec<(Labels, u64)>>> {
        // Loki drops a series whose label has invalid UTF-8.
        let [text, time] = ["{{__line__ | b64enc}}", "{{__timestamp__ | unixEpochNanos}}"];
        let stage = format!(r#"label_format {TEXT_LABEL}="{text}", {TIME_LABEL}="{time}""#);
        let query = format!("count_over_time({:#} | {stage} [{}ms])", part.query, part.milliseconds());
        with_retries(async || match fetch_vector(self.source, query.clone(), part.range.max).await {
            Err(RequestError { is_too_large: true, is_retryable: false, .. }) => Ok(None),
            other => other.map(Some),
        })
        .await
    }

    async fn add_omitted(
        &mut self,
        part: &AuditedSelection<'_>,
        count: u64,
        series: Vec<(Labels, u64)>,
    ) -> anyhow::Result<()> {
        let listed = series.iter().fold(0u64, |sum, (_, copies)| sum.saturating_add(*copies));
        ensure!(listed >= count, "a metric query lists only {listed} of {count} lines");

        let known: HashSet<_> = part.known.iter().map(|line| flat_id(line)).collect();
        let mut lines = Vec::new();
        for (labels, _) in series {
            let line = parse_line(&labels).filter(|line| part.range.contains(line.time));
            lines.push(line.context("a metric query does not list the lines")?);
        }
        lines.retain(|line| !known.contains(&flat_id(line)));
        if lines.is_empty() {
            return Ok(());
        }

        let streams = self.list_streams(part).await?;
        for mut line in lines {
            let fitting = streams.iter().filter(|stream| line.has_fields(stream));
            line.stream = fitting.max_by_key(|stream| stream.len()).context("a line is in no listed stream")?.clone();
            line.metadata = line.metadata.without(|name| line.stream.get(name).is_some());
            self.omitted.push(line);
        }
        Ok(())
    }

    async fn halve<'l>(&self, part: &AuditedSelection<'l>) -> anyhow::Result<[AuditedSelection<'l>; 2]> {
        if part.milliseconds() > 1 {
            return Ok(part.halve_range());
        }
        if let Some(matchers) = split_by_label(&self.list_streams(part).await?) {
            return Ok(matchers.map(|matcher| part.of_streams(matcher)));
        }
        part.halve_by_content().with_context(|| {
            let time = format_time(part.range.min);
            format!("Loki omits too many lines of one stream at {time}; set its split_queries_by_interval to 0")
        })
    }

    async fn list_streams(&self, part: &AuditedSelection<'_>) -> anyhow::Result<Vec<Labels>> {
        let selector = LogExpr { matchers: part.query.matchers.clone(), stages: Vec::new() };
        let params = [
            ("match[]", format!("{selector:#}")),
            ("start", (part.range.min - MILLISECOND_NS).to_string()),
            ("end", (part.range.max + 1).to_string()),
        ];
        let accept = ("Accept", "application/json");
        let answer = with_retries(async || self.source.get_bytes("/loki/api/v1/series", &params, accept).await).await?;

        let streams = parse_response::<SeriesResponse>(&answer)?.data.into_iter().map(Labels::from_pairs);
        Ok(streams.filter(|stream| Matcher::all_match(&selector.matchers, stream)).collect())
    }
}

impl AuditedSelection<'_> {
    fn milliseconds(&self) -> i64 {
        (self.range.max + 1 - self.range.min) / MILLISECOND_NS
    }

    fn halve_range(&self) -> [Self; 2] {
        let TimeRange { min, max } = self.range;
        let median = self.known.get(self.known.len() / 2).map_or(min.midpoint(max), |line| line.time);
        let middle = min + ((median - min) / MILLISECOND_NS).max(1) * MILLISECOND_NS;
        [TimeRange::new(min, middle - 1), TimeRange::new(middle, max)].map(|range| self.within(range))
    }

    fn halve_by_content(&self) -> Option<[Self; 2]> {
        let texts: Vec<&str> = self.known.iter().map(|line| line.text.as_str()).collect();
        if let Some([first, second]) = split_by_text(&texts) {
            let filter = CompiledLineFilter::new(&first).ok()?;
            let stages = [first, second].map(PipelineStage::Line);
            return Some(self.divide(stages, &|line| filter.keeps(&line.text)));
        }

        let matchers = split_by_label(&Vec::from_iter(self.known.iter().map(|line| line.metadata.clone())))?;
        let stages = matchers.clone().map(|matcher| PipelineStage::Label(LabelFilterExpr::Text(matcher)));
        Some(self.divide(stages, &|line| Matcher::all_match(&matchers[..1], &line.metadata)))
    }

    fn divide(&self, stages: [PipelineStage; 2], passes_first: &dyn Fn(&ImportedLine) -> bool) -> [Self; 2] {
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

    fn of_streams(&self, matcher: Matcher) -> Self {
        let mut part = self.clone();
        part.known.retain(|line| matcher.matches(line.stream.value(&matcher.name)));
        part.query.matchers.push(matcher);
        part
    }
}

/// A series does not tell the labels of its stream from metadata.
fn flat_id(line: &ImportedLine) -> (u64, Labels) {
    (line.text_id(), Labels::from_pairs(line.stream.iter().chain(&line.metadata)))
}

/// The line has all fields as metadata.
fn parse_line(series: &Labels) -> Option<ImportedLine> {
    let time = series.get(TIME_LABEL)?.parse().ok()?;
    let text = String::from_utf8_lossy(&decode_base64(series.value(TEXT_LABEL))?).into_owned();
    let fields = series.without(|name| [TEXT_LABEL, TIME_LABEL].contains(&name));
    Some(ImportedLine::new(time, text, Labels::empty(), &fields))
}
