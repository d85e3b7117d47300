//! Compares the acknowledged lines with those that queries count. Lines have no ids, and there are too many to read back.

use super::queries::counted_downloads;
use super::{CdnRun, TENANT, unix_seconds};
use crate::args::TargetArgs;
use crate::pypi::COUNTED_PACKAGE;
use crate::state::BodyOutcome;
use crate::verify::{QUERY_TIMEOUT, TargetReader};
use anyhow::Context;
use model::lock;
use sample_data::pypi::formats::LineFormat;
use serde::Serialize;
use serde_json::Value;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Keeps each query far below the default limits of time and bytes.
const MAX_COUNTED_SECONDS: i64 = 600;

#[derive(Debug, Clone, Copy, Default, Serialize)]
struct SentLines {
    acknowledged: u64,
    /// Their requests got no definite answer.
    maybe: u64,
}

#[derive(Debug, Clone, Default)]
pub struct LineTally {
    by_format: [SentLines; 4],
    counted_downloads: SentLines,
}

#[derive(Debug, Serialize)]
struct LineCount {
    name: String,
    #[serde(flatten)]
    sent: SentLines,
    /// `None` if a query failed.
    counted: Option<u64>,
}

#[derive(Debug, Serialize)]
pub struct CdnFindings {
    counts: Vec<LineCount>,
    /// Searches that were answered with exactly the planted lines.
    right_searches: u64,
    wrong_searches: u64,
}

impl SentLines {
    fn add(&mut self, lines: u64, outcome: BodyOutcome) {
        match outcome {
            BodyOutcome::Acked => self.acknowledged += lines,
            BodyOutcome::Maybe => self.maybe += lines,
            BodyOutcome::Refused => {}
        }
    }
}

impl LineTally {
    pub fn record_batch(&mut self, format: LineFormat, lines: u64, counted_downloads: u64, outcome: BodyOutcome) {
        self.by_format[format as usize].add(lines, outcome);
        self.counted_downloads.add(counted_downloads, outcome);
    }
}

impl LineCount {
    fn is_right(&self) -> bool {
        let SentLines { acknowledged, maybe } = self.sent;
        self.counted.is_some_and(|counted| (acknowledged..=acknowledged + maybe).contains(&counted))
    }
}

impl CdnFindings {
    /// Counts each stream, which stored counts can answer, and one package, for which lines must be read. A query that
    /// fails is a finding, so that the report of a long run is not lost.
    pub async fn collect(run: &CdnRun, target: &TargetArgs) -> anyhow::Result<CdnFindings> {
        tokio::time::sleep(target.settle).await;
        let reader = TargetReader::new(target, QUERY_TIMEOUT, Arc::default())?;
        let tally = lock(&run.tally).clone();
        let mut selections = Vec::new();
        for (format, sent) in LineFormat::ALL.into_iter().zip(tally.by_format) {
            selections.push((format.service_name().to_owned(), run.stream(format), sent));
        }
        selections.push((format!("downloads of {COUNTED_PACKAGE}"), counted_downloads(run), tally.counted_downloads));

        let mut counts = Vec::new();
        for (name, selection, sent) in selections {
            let counted = count_lines(&reader, &selection, run.start_unix_seconds).await;
            if let Err(error) = &counted {
                eprintln!("cannot count {name}: {error:#}");
            }
            counts.push(LineCount { name, sent, counted: counted.ok() });
        }
        let right_searches = run.right_searches.load(Relaxed);
        Ok(CdnFindings { counts, right_searches, wrong_searches: run.wrong_searches.load(Relaxed) })
    }

    pub fn is_clean(&self) -> bool {
        let has_lines = self.counts.iter().any(|count| count.sent.acknowledged > 0);
        has_lines && self.wrong_searches == 0 && self.counts.iter().all(LineCount::is_right)
    }
}

async fn count_lines(reader: &TargetReader, selection: &str, start_unix_seconds: i64) -> anyhow::Result<u64> {
    // A window includes its end and not its start.
    let mut after = start_unix_seconds - 1;
    let last = unix_seconds() + 1;
    let mut total = 0;
    while after < last {
        let end = last.min(after + MAX_COUNTED_SECONDS);
        let query = format!("sum(count_over_time({selection} [{}s]))", end - after);
        let answer = reader.get(TENANT, "/loki/api/v1/query", &[("query", query), ("time", end.to_string())]).await?;
        let answer: Value = serde_json::from_slice(&answer)?;
        for series in answer["data"]["result"].as_array().context("the answer has no result")? {
            total += series["value"][1].as_str().context("a series has no value")?.parse::<f64>()? as u64;
        }
        after = end;
    }
    Ok(total)
}

impl fmt::Display for CdnFindings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:<22} {:>12} {:>12} {:>12}", "lines", "acknowledged", "unanswered", "counted")?;
        for count in &self.counts {
            let SentLines { acknowledged, maybe } = count.sent;
            let counted = count.counted.map_or_else(|| "-".to_owned(), |counted| counted.to_string());
            let verdict = if count.is_right() { "" } else { "  WRONG" };
            writeln!(f, "{:<22} {acknowledged:>12} {maybe:>12} {counted:>12}{verdict}", count.name)?;
        }
        let answered = self.right_searches + self.wrong_searches;
        writeln!(f, "{} of {answered} answered searches found exactly the planted lines", self.right_searches)
    }
}
