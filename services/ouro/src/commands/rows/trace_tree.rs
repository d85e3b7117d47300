//! Formats a trace as a tree of its spans, each with a bar for its time.

use crate::output::table::format_table;
use anyhow::Context;
use client::trace_lines::{TreeLine, format_nanos, tree_lines};
use model::TimeRange;
use printing::format_local_time;
use spans::{SpanBatch, SpanTable};

const BAR_WIDTH: usize = 24;
/// Deeper spans are not indented further.
const MAX_INDENT: usize = 30;

/// `otlp` has the spans of one trace.
pub fn format_trace(otlp: &[u8]) -> anyhow::Result<String> {
    let table = SpanBatch::table_of(otlp).context("cannot parse the trace")?;
    let trace = table.fragments()?.first().context("the trace has no spans")?;
    let lines = tree_lines(&table)?;
    let rows: Vec<_> = lines.iter().map(|line| format_line(line, trace.times)).collect();
    let start = format_local_time(trace.times.min);
    let count = if trace.rows.len() == 1 { "1 span".to_owned() } else { format!("{} spans", trace.rows.len()) };
    let tree = format_table(&["start", "duration", "time", "span"], &rows);
    Ok(format!("trace {}  {start}  {count}\n\n{tree}", trace.id))
}

fn format_line(line: &TreeLine, trace: TimeRange) -> Vec<String> {
    let offset = line.start.saturating_sub(trace.min);
    vec![
        format!("{:>7}", format_nanos(offset)),
        format!("{:>8}", format_nanos(line.duration)),
        format_bar(offset, line.end.saturating_sub(line.start), trace.max.saturating_sub(trace.min)),
        "  ".repeat(line.depth.min(MAX_INDENT)) + &line.text,
    ]
}

/// Every span fills at least one cell.
fn format_bar(offset: i64, duration: i64, total: i64) -> String {
    let cell = |nanos: i64| nanos as f64 / total.max(1) as f64 * BAR_WIDTH as f64;
    let first = (cell(offset) as usize).min(BAR_WIDTH - 1);
    let end = (cell(offset.saturating_add(duration)).ceil() as usize).clamp(first + 1, BAR_WIDTH);
    (0..BAR_WIDTH).map(|at| if (first..end).contains(&at) { '█' } else { '·' }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use spans::SpanStatus;
    use spans::fixture::{PlainSpan, PlainValue, encode_request};

    #[test]
    fn spans_are_indented_below_their_parents() {
        let failed = PlainSpan::new(1, 2, 1, "SELECT").at(12_000_000, 6_000_000).in_service("db");
        let spans = [
            PlainSpan { status: SpanStatus::Error, status_message: "lock\ntimeout".into(), ..failed },
            PlainSpan::new(1, 3, 9, "late").at(24_000_000, -5),
            PlainSpan::new(1, 1, 0, "GET /").at(0, 24_000_000).in_service("web"),
        ];
        let text = format_trace(&encode_request(&spans)).expect("a tree");
        let want = [
            "     0s      24ms  ████████████████████████  web  GET /",
            "   12ms       6ms  ············██████······    db  SELECT  [error: lock timeout]",
            "   24ms      -5ns  ·······················█  unknown  late  [parent missing]",
        ];
        assert_eq!(text.lines().skip(3).collect::<Vec<_>>(), want);
    }

    #[test]
    fn repeated_statements_are_one_line() {
        let query = |id: u64| {
            let statement = PlainValue::Text(format!("SELECT a WHERE id = {id}"));
            PlainSpan::new(1, id, 1, "SELECT").at(id as i64 * 2000, 1000).with("db.statement", statement)
        };
        let mut spans =
            vec![PlainSpan::new(1, 1, 0, "GET /").at(0, 24_000), PlainSpan::new(1, 9, 7, "fetch").at(14_000, 1000)];
        spans.extend((2..8).map(query));
        let text = format_trace(&encode_request(&spans)).expect("a tree");
        let want = [
            "     0s      24µs  ████████████████████████  unknown  GET /",
            "    4µs       5µs  ····█████████···········    5 × unknown  SELECT a WHERE id = ?",
            "   14µs       1µs  ··············█·········    unknown  SELECT a WHERE id = ?",
            "   14µs       1µs  ··············█·········      unknown  fetch",
        ];
        assert_eq!(text.lines().skip(3).collect::<Vec<_>>(), want);
        assert!(text.contains("8 spans"));
    }
}
