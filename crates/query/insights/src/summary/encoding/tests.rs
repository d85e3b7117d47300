//! Summaries survive their encoding, and malformed ones cause no panic.

use super::*;
use crate::{
    HealthInput, InsightInput, SecondsInterval, SummaryBuilder, build_overview, find_changes, judge_applications,
};
use eval::source::RowBatch;
use model::LogPage;
use std::sync::Arc;

const START_SECOND: i64 = 1_800_000_017;
/// All severities and kinds of patterns, and requests of several durations.
const LINES: [&str; 9] = [
    "2026-03-01 10:00:00,123 WARNING retry 2 of 5",
    r#"level=error msg="pay 17" err="card declined""#,
    "KeyError: 'S3_BUCKET'",
    "    raise error from None",
    "é deadbeef a@b.org /var/log",
    "GET /api/v2/orders/17 200 12ms",
    "GET /wp-admin 404 0.05ms",
    r#"{"DownstreamStatus":502,"Duration":3000000000,"RequestMethod":"POST","RequestPath":"/a?b"}"#,
    "failed",
];

/// Summarizes the same lines in two streams. The last line has metadata.
fn summarize(times_ns: &[i64], resolution: i64) -> LogSummary {
    let mut builder = SummaryBuilder::default();
    for name in ["shop", "blog"] {
        let mut page = LogPage::new(Labels::from_pairs([("service_name", name)]));
        for (time, line) in times_ns.iter().zip(LINES.iter().cycle()) {
            let metadata = [("exception_type", "OSError"), ("release", "v2")].into_iter().filter(|_| *line == "failed");
            page.push(*time, line, Labels::from_pairs(metadata));
        }
        builder.add_rows(RowBatch::Lines(page), resolution).expect("lines need no reading");
    }
    builder.finish()
}

fn spaced_times(count: i64, step_ns: i64) -> Vec<i64> {
    (0..count).map(|row| START_SECOND * SECOND_NS + row * step_ns).collect()
}

fn labels_of(summary: &LogSummary) -> Vec<Labels> {
    summary.stream_labels().cloned().collect()
}

#[test]
fn summaries_are_decoded_as_they_were() {
    let extremes = [i64::MIN, -1, 0, i64::from(u32::MAX) * SECOND_NS, i64::MAX];
    for (case, times) in [
        ("no lines", Vec::new()),
        ("one line", spaced_times(1, 0)),
        ("dense", spaced_times(500, 700_000_001)),
        ("sparse", spaced_times(40, 86_400 * SECOND_NS)),
        ("backwards", spaced_times(100, -7 * SECOND_NS)),
        ("extreme times", extremes.into_iter().flat_map(|time| [time; LINES.len()]).collect()),
    ] {
        for resolution in [1, 60] {
            let mut summary = summarize(&times, resolution);
            let decoded = LogSummary::decode(&summary.encode(), labels_of(&summary));
            for series in summary.streams.iter_mut().flat_map(|stream| &mut stream.series) {
                series.counts.sort_unstable();
                series.durations.sort_unstable_by_key(|duration| (duration.time, duration.bucket));
            }
            assert_eq!(decoded, Some(summary), "{case}, by {resolution} s");
        }
    }
}

#[test]
fn the_version_changes_with_the_encoding_and_the_patterns() {
    let bytes = summarize(&spaced_times(100, 7_000_000_001), 60).encode().concat();
    assert_eq!(
        (SUMMARY_VERSION, xxhash_rust::xxh3::xxh3_64(&bytes)),
        (6, 13663771383329243698),
        "change both or neither"
    );
}

#[test]
fn columns_of_other_streams_or_cut_short_are_refused() {
    let summary = summarize(&spaced_times(30, 7 * SECOND_NS), 60);
    let columns = summary.encode();
    let labels = labels_of(&summary);
    assert_eq!(LogSummary::decode(&columns[1..], labels.clone()), None);
    assert_eq!(LogSummary::decode(&columns, labels[1..].to_vec()), None);
    assert_eq!(LogSummary::decode(&columns, [&labels[..], &labels].concat()), None);
    for column in 0..columns.len() {
        let mut cut = columns.clone();
        cut[column].pop();
        assert_eq!(LogSummary::decode(&cut, labels.clone()), None, "column {column}");
    }
}

#[test]
fn changed_bytes_are_refused_or_can_be_reported() {
    let summary = summarize(&spaced_times(18, 7 * SECOND_NS), 60);
    let columns = summary.encode();
    let positions = columns.iter().enumerate().flat_map(|(column, bytes)| (0..bytes.len()).map(move |at| (column, at)));
    for (column, at) in positions {
        for byte in [0, 2, 0x7f, 0xff] {
            let mut changed = columns.clone();
            changed[column][at] = byte;
            let Some(decoded) = LogSummary::decode(&changed, labels_of(&summary)) else { continue };
            let input = InsightInput {
                summaries: &[Arc::new(decoded)],
                complete_since: 0,
                matchers: &[],
                settings_url: "",
                read_event: &|_, _, _| None,
                reserve: &|_| true,
            };
            let interval = SecondsInterval { start: START_SECOND + 110, end: START_SECOND + 300 };
            let measured = &Default::default();
            let history =
                HealthInput { summaries: input.summaries, matchers: &[], measured, processes: &[], now: interval.end };
            build_overview(&input, interval, measured, judge_applications(&history));
            find_changes(&input, interval);
        }
    }
}
