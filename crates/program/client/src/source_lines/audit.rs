//! Explains each difference between the lines that Loki's pages have returned, and its count of them.
//!
//! Neither is exact. A count can include a resent line twice. Pages omit the last lines of a chunk that ends where Loki
//! splits queries, by default on the hour, whatever the client asks for. So the audit halves a selection whose numbers
//! differ until a metric query can return each of its lines as a series, with the text as a label.

use super::batches::CountableBatch;
use super::line::ReturnedLine;
use super::selection::AuditedSelection;
use crate::export::logs::split_filters::{MAX_FILTERS, split_by_label};
use crate::export::logs::{MILLISECOND_NS, count_lines, fetch_vector};
use crate::export::progress::with_retries;
use crate::http::{ApiClient, RequestError, parse_response};
use anyhow::{Context, ensure};
use encoding::base64::decode_base64;
use indicatif::HumanCount;
use logql::ast::LogExpr;
use model::{Labels, Matcher};
use printing::format_time;
use serde::Deserialize;
use std::collections::{BTreeMap, HashSet};

/// By default, an answer of Loki has at most 500 series and 4 MiB.
const MAX_SERIES: u64 = 500;
const MAX_SERIES_BYTES: usize = 2 << 20;
const MAX_PREFIX_BYTES: usize = 256 << 10;
const TEXT_LABEL: &str = "ouro_text";
const TIME_LABEL: &str = "ouro_time";

struct SourceAudit<'a> {
    source: &'a ApiClient,
    /// The lines that no page had.
    omitted: Vec<ReturnedLine>,
}

#[derive(Deserialize)]
struct SeriesResponse {
    data: Vec<BTreeMap<String, String>>,
}

/// Adds the lines that the pages have omitted, also those before an error. Without one, the batch is then complete.
///
/// `stated` is the source's count. The query may have line filters, but no other stages.
pub async fn audit_batch(
    source: &ApiClient,
    query: &LogExpr,
    batch: &mut CountableBatch,
    stated: u64,
    show_time: &dyn Fn(i64),
) -> anyhow::Result<()> {
    if stated == batch.lines.len() as u64 {
        return Ok(());
    }

    let whole = AuditedSelection { query: query.clone(), range: batch.range, known: batch.lines.iter().collect() };
    let mut audit = SourceAudit { source, omitted: Vec::new() };
    let result = audit.run(whole, show_time).await;

    batch.lines.extend(audit.omitted);
    batch.lines.sort_by_key(|line| line.time);
    let [stated, returned] = [stated, batch.lines.len() as u64].map(HumanCount);
    result.with_context(|| format!("the source counts {stated} lines, but returned {returned}"))
}

impl SourceAudit<'_> {
    async fn run(&mut self, whole: AuditedSelection<'_>, show_time: &dyn Fn(i64)) -> anyhow::Result<()> {
        let mut parts = vec![whole];
        while let Some(part) = parts.pop() {
            show_time(part.range.min);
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

    async fn fetch_as_series(&self, part: &AuditedSelection<'_>) -> anyhow::Result<Option<Vec<(Labels, u64)>>> {
        // Loki drops a series whose label has invalid UTF-8.
        let [text, time] = ["{{__line__ | b64enc}}", "{{__timestamp__ | unixEpochNanos}}"];
        let stage = format!(r#"label_format {TEXT_LABEL}="{text}", {TIME_LABEL}="{time}""#);
        let query = format!("count_over_time({:#} | {stage} [{}ms])", part.query, part.milliseconds());
        self.fetch_unless_refused(query, part.range.max).await
    }

    /// Returns `None` if the answer may be too large.
    async fn fetch_unless_refused(&self, query: String, time: i64) -> anyhow::Result<Option<Vec<(Labels, u64)>>> {
        with_retries(async || match fetch_vector(self.source, query.clone(), time).await {
            Err(RequestError { is_too_large: true, .. }) => Ok(None),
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

        let time = format_time(part.range.min);
        let failure =
            || format!("it does not list those of one stream at {time}; try again, or raise its max_query_series");
        ensure!(part.query.stages.len() < MAX_FILTERS, failure());
        let texts: Vec<&str> = part.known.iter().map(|line| line.text.as_str()).collect();
        if let Some(halves) = part.halve_by_text(&texts).or_else(|| part.halve_by_metadata()) {
            return Ok(halves);
        }
        self.halve_by_prefixes(part).await?.with_context(failure)
    }

    /// For lines of which no page had one. Searches for a length at which their beginnings differ, but are still few.
    async fn halve_by_prefixes<'l>(
        &self,
        part: &AuditedSelection<'l>,
    ) -> anyhow::Result<Option<[AuditedSelection<'l>; 2]>> {
        let mut lengths = 1..MAX_PREFIX_BYTES;
        while !lengths.is_empty() {
            let length = lengths.start.midpoint(lengths.end).min(lengths.start * 8);
            let stage = format!(r#"label_format {TEXT_LABEL}="{{{{__line__ | trunc {length} | b64enc}}}}""#);
            let query = format!("sum by ({TEXT_LABEL}) (count_over_time({:#} | {stage} [1ms]))", part.query);
            let Some(series) = self.fetch_unless_refused(query, part.range.max).await? else {
                lengths.end = length;
                continue;
            };

            let texts: Vec<String> = series.iter().filter_map(|(labels, _)| decode_text(labels)).collect();
            // A prefix can end within a character.
            let whole = texts.iter().filter(|text| !text.ends_with(char::REPLACEMENT_CHARACTER));
            if let Some(halves) = part.halve_by_text(&Vec::from_iter(whole.map(String::as_str))) {
                return Ok(Some(halves));
            }
            lengths.start = length + 1;
        }
        Ok(None)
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

/// A series does not tell the labels of its stream from metadata.
fn flat_id(line: &ReturnedLine) -> (i64, String, Labels) {
    (line.time, line.text.clone(), Labels::from_pairs(line.fields()))
}

/// The line has all fields as metadata.
fn parse_line(series: &Labels) -> Option<ReturnedLine> {
    let time = series.get(TIME_LABEL)?.parse().ok()?;
    let text = decode_text(series)?;
    let fields = series.without(|name| [TEXT_LABEL, TIME_LABEL].contains(&name));
    Some(ReturnedLine::new(time, text, Labels::empty(), &fields))
}

/// Replaces each invalid byte, as Loki does in pages.
fn decode_text(series: &Labels) -> Option<String> {
    let mut text = String::new();
    for chunk in decode_base64(series.value(TEXT_LABEL))?.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(std::iter::repeat_n(char::REPLACEMENT_CHARACTER, chunk.invalid().len()));
    }
    Some(text)
}
