//! The result of checking a push, and types that the checks of all signals share.

use crate::counters::DistributorCounters;
use crate::discard::{DiscardReason, DiscardedRows};
use crate::known_series::KnownSeries;
use crate::shorter_retentions::ShorterRetentions;
use crate::time_rules::TimeRules;
use bytes::Bytes;
use encoding::error::DecodeError;
use model::TimeRange;
use tenancy::{RetentionSettings, TenantAccess, WriteAccess};
use wire::batch::{BodyFormat, ShardBatch, StreamHeader};
use wire::prometheus::{self, RemoteWriteVersion};

/// A push without its refused rows.
#[derive(Debug)]
pub struct CheckedPush {
    pub format: BodyFormat,
    /// Uncompressed.
    pub body: Vec<u8>,
    /// The body as received, compressed by snappy, if its content equals `body`.
    pub payload: Option<Bytes>,
    /// The time range of all remaining rows, in the unit of the signal.
    pub times: TimeRange,
    pub rows: u32,
    /// Only for logs: the streams in the order of the body.
    pub streams: Vec<StreamHeader>,
    /// Only for metrics: the series in the order of the body.
    pub series: Vec<SeriesRows>,
    pub written: WrittenCounts,
    /// Whether there is nothing to store. A push of metadata alone is not empty.
    pub is_empty: bool,
    pub refused: RefusalSummary,
}

impl CheckedPush {
    /// Returns the rows of a batch, so that they can be divided again.
    pub fn of_batch(batch: ShardBatch) -> Result<CheckedPush, DecodeError> {
        let body = batch.body()?;
        let header = batch.header;
        let mut series = Vec::new();
        if let Some(version) = RemoteWriteVersion::from_format(header.format) {
            for read in prometheus::series(&body, version) {
                let read = read?;
                let mut rows = SeriesRows { key: read.key(), rows: 0, times: TimeRange::EMPTY };
                let floats = read.samples().flatten().map(|sample| sample.time);
                for time in floats.chain(read.histograms().flatten().map(|sample| sample.time)) {
                    rows.rows += 1;
                    rows.times.include(time);
                }
                series.push(rows);
            }
        }
        Ok(CheckedPush {
            format: header.format,
            body,
            times: header.times,
            rows: header.rows,
            streams: header.streams,
            series,
            is_empty: false,
            ..CheckedPush::without_lines()
        })
    }

    /// A push of logs without lines.
    pub fn without_lines() -> CheckedPush {
        CheckedPush {
            format: BodyFormat::LokiPush,
            body: Vec::new(),
            payload: None,
            times: TimeRange::EMPTY,
            rows: 0,
            streams: Vec::new(),
            series: Vec::new(),
            written: WrittenCounts::default(),
            is_empty: true,
            refused: RefusalSummary::default(),
        }
    }
}

/// Stored samples by type, for the headers of remote write 2.0. Lines are not counted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WrittenCounts {
    pub samples: u64,
    pub histograms: u64,
    pub exemplars: u64,
}

/// The part of a series that routing to shards needs.
#[derive(Debug, Clone, Copy)]
pub struct SeriesRows {
    pub key: u128,
    pub rows: u32,
    pub times: TimeRange,
}

/// The refused rows of a push, by reason.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RefusalSummary {
    pub rows: DiscardedRows,
    /// Rows dropped by relabeling rules (`limits.relabel`). They are not an error.
    pub dropped_by_rules: u64,
    /// The first error text of each reason, in the order in which they occurred.
    pub examples: Vec<(DiscardReason, String)>,
}

impl RefusalSummary {
    /// Summarizes `rows` refused for one reason. Without a text, nothing was refused.
    pub fn from_reason(discard: DiscardReason, rows: u64, why: Option<String>) -> RefusalSummary {
        let mut refusals = RefusalSummary::default();
        if let Some(why) = why {
            refusals.add(discard, rows, || why);
        }
        refusals
    }

    /// Adds refused rows. Only the first text of each reason is kept.
    pub fn add(&mut self, discard: DiscardReason, rows: u64, text: impl FnOnce() -> String) {
        self.rows.add(discard, rows);
        if self.examples.iter().all(|(known, _)| *known != discard) {
            self.examples.push((discard, text()));
        }
    }

    /// The first error text, followed by the name of its reason.
    pub fn first_error(&self) -> Option<String> {
        self.examples.first().map(|(discard, text)| format!("{text} [{}]", discard.name()))
    }

    /// Adds the rows that an earlier step refused. Their text takes precedence.
    pub fn merge_earlier(&mut self, earlier: RefusalSummary) {
        self.rows.merge(&earlier.rows);
        self.dropped_by_rules += earlier.dropped_by_rules;
        for (discard, text) in std::mem::replace(&mut self.examples, earlier.examples) {
            self.add(discard, 0, || text);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.examples.is_empty()
    }
}

/// The limits and caches that a push is checked with.
pub struct CheckContext<'a> {
    pub admitted: &'a TenantAccess<WriteAccess>,
    pub known_series: &'a KnownSeries,
    pub counters: &'a DistributorCounters,
    /// Applies instead of the one in the limits; see `push_retention`.
    pub retention: &'a RetentionSettings,
    pub times: TimeRules,
    pub shorter: ShorterRetentions<'a>,
    /// Whether a ruler stores its verdicts with this push.
    pub has_verdicts: bool,
}

/// Shortens a text for use in errors.
pub fn shorten_text(text: &str) -> String {
    const MOST: usize = 300;
    match text.char_indices().nth(MOST) {
        Some((at, _)) => format!("{}… ({} bytes)", &text[..at], text.len()),
        None => text.to_owned(),
    }
}
