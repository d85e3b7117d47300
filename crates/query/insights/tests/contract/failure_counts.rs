//! A tile counts a failure once, however many errors it has logged.

use crate::{input, judge, summarize};
use model::Labels;
use ouro_insights::{LogSummary, SecondsInterval, SummaryDetail, SummaryFold, build_overview};
use std::collections::BTreeMap;
use std::sync::Arc;

const HEADER: &str = "ERROR:    Exception in ASGI application";
const TRACEBACK: &str = "Traceback (most recent call last):\n  File \"/app/cart.py\", line 1, in total\nKeyError: 'id'";
const CHAIN: &str = "\nDuring handling of the above exception, another exception occurred:\n";
const FAILED: &str = "INFO:     127.0.0.1:55160 - \"GET /cart HTTP/1.1\" 500 Internal Server Error";

/// The entries of one stream, each with its delay in seconds. They are written ten times, at the end of a minute.
fn summarize_stream(name: &str, entries: &[(i64, &str)], resolution: i64) -> Arc<LogSummary> {
    let mut lines = Vec::new();
    for time in (59..3000).step_by(300) {
        lines.extend(entries.iter().map(|(delay, text)| (time + delay, (*text).to_owned())));
    }
    summarize(&[("service_name", "shop"), ("stream", name)], lines, resolution)
}

fn count_errors(summaries: &[Arc<LogSummary>]) -> u64 {
    let measured = BTreeMap::new();
    let hour = SecondsInterval { start: 0, end: 3600 };
    let tile =
        build_overview(&input(summaries), hour, &measured, judge(summaries, &measured, 3599)).applications.remove(0);
    assert_eq!(tile.error_counts.iter().sum::<u64>(), tile.errors);
    tile.errors
}

#[test]
fn the_lines_of_one_failure_count_once() {
    type Entries<'e> = &'e [(i64, &'e str)];
    let java = "java.io.IOException: closed\n\tat org.example.Cart.total(Cart.java:7)";
    let cases: [(&str, Entries<'_>, Entries<'_>, u64); 11] = [
        ("all three", &[(0, HEADER), (0, TRACEBACK)], &[(0, FAILED)], 1),
        ("one stream", &[(0, HEADER), (0, FAILED), (0, TRACEBACK)], &[], 1),
        ("the minute changes", &[(0, HEADER), (0, TRACEBACK)], &[(1, FAILED)], 1),
        ("a chain", &[(0, HEADER), (0, TRACEBACK), (0, CHAIN), (0, TRACEBACK)], &[(0, FAILED)], 1),
        ("Java", &[(0, "ERROR Servlet.service() threw"), (0, java)], &[], 1),
        ("a message explains a request", &[(0, "ERROR no upstream")], &[(0, FAILED)], 1),
        ("one request has no cause", &[(0, TRACEBACK)], &[(0, FAILED), (0, FAILED)], 2),
        ("they are far apart", &[(0, TRACEBACK)], &[(150, FAILED)], 2),
        ("a message comes earlier", &[(-20, "ERROR mail is late"), (0, TRACEBACK)], &[], 2),
        ("two exceptions", &[(0, TRACEBACK), (0, TRACEBACK)], &[], 2),
        ("two entries", &[(0, "level=error msg=late"), (0, r#"level=error msg="KeyError: 'id'""#)], &[], 2),
    ];
    for (name, stderr, stdout, failures) in cases {
        for resolution in [1, 60] {
            let summaries = [summarize_stream("err", stderr, resolution), summarize_stream("out", stdout, resolution)];
            assert_eq!(count_errors(&summaries), 10 * failures, "{name}, by {resolution} s");

            let mut fold = SummaryFold::new(SummaryDetail::Full);
            for summary in &summaries {
                fold.add(summary);
            }
            let folded = fold.finish();
            let labels: Vec<Labels> = folded.stream_labels().cloned().collect();
            let stored = LogSummary::decode(&folded.encode(), labels).expect("decodes");
            assert_eq!(count_errors(&[stored.into()]), 10 * failures, "{name}, folded");
        }
    }
}
