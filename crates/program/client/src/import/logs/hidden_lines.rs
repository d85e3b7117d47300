//! Fetches the lines that no log query of Loki returns.
//!
//! Loki omits the last lines of a chunk if their time equals the start of a query. It also splits each query, by default
//! at the full hours. So a chunk that ends on the hour loses lines, whatever the client asks for. A metric query does see
//! them, and can return their text as a label.

use super::line::ImportedLine;
use crate::export::logs::split_filters::split_by_label;
use crate::export::logs::{count_lines, fetch_vector};
use crate::http::{ApiClient, parse_response};
use crate::import::server::with_retries;
use anyhow::Context;
use encoding::base64::decode_base64;
use logql::ast::LogExpr;
use model::{Labels, Matcher, TimeRange};
use serde::Deserialize;
use std::collections::{BTreeMap, HashMap, HashSet};
use xxhash_rust::xxh3::xxh3_64_with_seed;

const MILLISECOND_NS: i64 = 1_000_000;
const MINUTE_NS: i64 = 60_000 * MILLISECOND_NS;
const TEXT_LABEL: &str = "ouro_text";
const TIME_LABEL: &str = "ouro_time";

#[derive(Default)]
pub struct HiddenLineFinder {
    /// For each full minute and stream, the hashes of the lines that were read at exactly that time.
    known: HashMap<i64, HashMap<Labels, Vec<u64>>>,
}

#[derive(Deserialize)]
struct SeriesResponse {
    data: Vec<BTreeMap<String, String>>,
}

/// Returns the times at which Loki may split queries, the likeliest first.
pub fn split_times(range: TimeRange) -> impl Iterator<Item = i64> {
    let mut minutes = Vec::from_iter((range.min + MINUTE_NS - 1) / MINUTE_NS..=range.max / MINUTE_NS);
    minutes.sort_by_key(|minute| [60, 15, 5].map(|interval| minute % interval != 0));
    minutes.into_iter().map(|minute| minute * MINUTE_NS)
}

impl HiddenLineFinder {
    /// The line must have the labels of the source.
    pub fn remember(&mut self, line: &ImportedLine) {
        if line.time % MINUTE_NS == 0 {
            self.known.entry(line.time).or_default().entry(line.stream.clone()).or_default().push(hash_line(line));
        }
    }

    /// Adds the unknown lines of a time to `found`, also those before an error.
    pub async fn fetch_lines(
        &self,
        source: &ApiClient,
        query: &LogExpr,
        time: i64,
        found: &mut Vec<ImportedLine>,
    ) -> anyhow::Result<()> {
        let mut parts = vec![query.clone()];
        while let Some(part) = parts.pop() {
            let known = self.known_hashes(&part, time);
            let last_millisecond = TimeRange::new(time + 1 - MILLISECOND_NS, time);
            if count_lines(source, &part, last_millisecond).await? <= known.len() as u64 {
                continue;
            }

            let streams = list_streams(source, &part, time).await?;
            let error = match fetch_as_series(source, &part, time, &streams).await {
                Ok(lines) => {
                    let known: HashSet<u64> = HashSet::from_iter(known);
                    found.extend(lines.into_iter().filter(|line| !known.contains(&hash_line(line))));
                    continue;
                }
                Err(error) => error,
            };

            // Loki limits the series of an answer.
            for matcher in split_by_label(&streams).ok_or(error)? {
                let mut part = part.clone();
                part.matchers.push(matcher);
                parts.push(part);
            }
        }
        Ok(())
    }

    fn known_hashes(&self, query: &LogExpr, time: i64) -> Vec<u64> {
        let streams = self.known.get(&time).into_iter().flatten();
        let selected = streams.filter(|(stream, _)| Matcher::all_match(&query.matchers, *stream));
        selected.flat_map(|(_, hashes)| hashes).copied().collect()
    }
}

/// A series does not tell labels from metadata, so the hash does not either.
fn hash_line(line: &ImportedLine) -> u64 {
    xxh3_64_with_seed(Labels::from_pairs(line.stream.iter().chain(&line.metadata)).packed(), line.text_id())
}

async fn list_streams(source: &ApiClient, query: &LogExpr, time: i64) -> anyhow::Result<Vec<Labels>> {
    let [start, end] = [time - MILLISECOND_NS, time + MILLISECOND_NS].map(|time| time.to_string());
    let params = [("match[]", format!("{query:#}")), ("start", start), ("end", end)];
    let accept = ("Accept", "application/json");
    let answer = with_retries(async || source.get_bytes("/loki/api/v1/series", &params, accept).await).await?;

    let streams = parse_response::<SeriesResponse>(&answer)?.data.into_iter().map(Labels::from_pairs);
    Ok(streams.filter(|stream| Matcher::all_match(&query.matchers, stream)).collect())
}

async fn fetch_as_series(
    source: &ApiClient,
    query: &LogExpr,
    time: i64,
    streams: &[Labels],
) -> anyhow::Result<Vec<ImportedLine>> {
    // Loki drops a series whose label has invalid UTF-8 or the replacement character.
    let [text, nanos] = ["{{__line__ | b64enc}}", "{{__timestamp__ | unixEpochNanos}}"];
    let stages = format!(r#"label_format {TEXT_LABEL}="{text}", {TIME_LABEL}="{nanos}" | {TIME_LABEL}="{time}""#);
    let query = format!("count_over_time({query:#} | {stages} [1ms])");
    let series = with_retries(async || fetch_vector(source, query.clone(), time).await).await?;
    series.iter().map(|(labels, _)| to_line(labels, time, streams)).collect()
}

fn to_line(series: &Labels, time: i64, streams: &[Labels]) -> anyhow::Result<ImportedLine> {
    let text = decode_base64(series.value(TEXT_LABEL)).context("the response has invalid base64")?;
    let fitting = streams.iter().filter(|stream| stream.iter().all(|(name, value)| series.value(name) == value));
    let stream = fitting.max_by_key(|stream| stream.len()).context("a line belongs to no listed stream")?;
    let metadata = series.without(|name| [TEXT_LABEL, TIME_LABEL].contains(&name) || stream.get(name).is_some());
    Ok(ImportedLine::new(time, String::from_utf8_lossy(&text).into_owned(), stream.clone(), &metadata))
}
