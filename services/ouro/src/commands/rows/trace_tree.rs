//! Formats a trace as a tree of its spans, each with a bar for its time.

use crate::commands::rows::query_response::format_local_time;
use crate::output::table::format_table;
use anyhow::Context;
use insights::traces::{STATEMENT_KEYS, normalize_statement};
use model::TimeRange;
use spans::{
    AttributeValue, ColumnResult, NumberField, RowLevel, SERVICE_NAME, SpanBatch, SpanStatus, SpanTable, SpanTree,
    TextField,
};

const BAR_WIDTH: usize = 24;
/// Deeper spans are not indented further.
const MAX_INDENT: usize = 30;
const MAX_NAME_CHARS: usize = 200;
/// This many equal spans in a row are shown as one line.
const MIN_FOLDED_SPANS: usize = 4;

/// One span, or a run of equal ones.
struct TreeLine {
    depth: usize,
    text: String,
    start: i64,
    end: i64,
    duration: i64,
}

/// `otlp` has the spans of one trace.
pub fn format_trace(otlp: &[u8]) -> anyhow::Result<String> {
    let table = SpanBatch::table_of(otlp).context("cannot parse the trace")?;
    let trace = table.fragments()?.first().context("the trace has no spans")?;
    let lines = fold_repeats(span_lines(&table)?);
    let rows: Vec<_> = lines.iter().map(|line| format_line(line, trace.times)).collect();
    let start = format_local_time(trace.times.min);
    let count = if trace.rows.len() == 1 { "1 span".to_owned() } else { format!("{} spans", trace.rows.len()) };
    let tree = format_table(&["start", "duration", "time", "span"], &rows);
    Ok(format!("trace {}  {start}  {count}\n\n{tree}", trace.id))
}

fn span_lines(table: &dyn SpanTable) -> ColumnResult<Vec<TreeLine>> {
    let starts = table.numbers(NumberField::Start)?;
    let durations = table.numbers(NumberField::Duration)?;
    let mut lines: Vec<TreeLine> = Vec::new();
    for (row, parent) in table.tree()?.parents.iter().enumerate() {
        let depth = if *parent == SpanTree::NO_PARENT { 0 } else { lines[*parent as usize].depth + 1 };
        let start = starts[row];
        let duration = durations[row];
        let text = describe_span(table, row, depth == 0)?;
        lines.push(TreeLine { depth, text, start, end: start.saturating_add(duration), duration });
    }
    Ok(lines)
}

/// A folded line has the sum of the durations. A span with children ends a run, and keeps its own line.
fn fold_repeats(lines: Vec<TreeLine>) -> Vec<TreeLine> {
    let mut folded = Vec::new();
    let mut run: Vec<TreeLine> = Vec::new();
    let mut lines = lines.into_iter().peekable();
    while let Some(line) = lines.next() {
        let is_leaf = lines.peek().is_none_or(|next| next.depth <= line.depth);
        if !run.last().is_some_and(|last| is_leaf && last.depth == line.depth && last.text == line.text) {
            folded.append(&mut fold_run(std::mem::take(&mut run)));
        }
        run.push(line);
    }
    folded.append(&mut fold_run(run));
    folded
}

fn fold_run(run: Vec<TreeLine>) -> Vec<TreeLine> {
    if run.len() < MIN_FOLDED_SPANS {
        return run;
    }
    vec![TreeLine {
        text: format!("{} × {}", run.len(), run[0].text),
        end: run.iter().map(|line| line.end).fold(i64::MIN, i64::max),
        duration: run.iter().map(|line| line.duration).fold(0, i64::saturating_add),
        ..run[0]
    }]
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

/// A statement is shown without its values, and in place of a name that it repeats.
fn describe_span(table: &dyn SpanTable, row: usize, is_top: bool) -> ColumnResult<String> {
    let one_line = |text: &str| text.chars().take(MAX_NAME_CHARS).collect::<String>().replace('\n', " ");
    let resource = table.numbers(NumberField::Resource)?[row] as usize;
    let service = find_text(table, RowLevel::Resource, resource, &[SERVICE_NAME])?.unwrap_or("unknown");
    let name = table.texts(TextField::Name)?.text_at(row);
    let operation = match find_text(table, RowLevel::Span, row, &STATEMENT_KEYS)? {
        Some(statement) if statement.starts_with(name) => normalize_statement(statement),
        Some(statement) => format!("{name}: {}", normalize_statement(statement)),
        None => name.to_owned(),
    };
    let mut text = format!("{}  {}", one_line(service), one_line(&operation));
    if SpanStatus::from_code(table.numbers(NumberField::Status)?[row]) == SpanStatus::Error {
        let message = one_line(table.texts(TextField::StatusMessage)?.text_at(row));
        text += &if message.is_empty() { "  [error]".to_owned() } else { format!("  [error: {message}]") };
    }
    if is_top && table.numbers(NumberField::ParentId)?[row] != 0 {
        text += "  [parent missing]";
    }
    Ok(text)
}

/// Returns the first text attribute of a row that has one of these names.
fn find_text<'t>(
    table: &'t dyn SpanTable,
    level: RowLevel,
    row: usize,
    names: &[&str],
) -> ColumnResult<Option<&'t str>> {
    for key in table.shapes(level)?.keys_of(row).iter().map(|key| *key as usize) {
        if names.contains(&&*table.attribute_keys()[key].name)
            && let Some(AttributeValue::Text(text)) = table.attribute(key)?.value_of(row as u32)
        {
            return Ok(Some(text));
        }
    }
    Ok(None)
}

/// Every span fills at least one cell.
fn format_bar(offset: i64, duration: i64, total: i64) -> String {
    let cell = |nanos: i64| nanos as f64 / total.max(1) as f64 * BAR_WIDTH as f64;
    let first = (cell(offset) as usize).min(BAR_WIDTH - 1);
    let end = (cell(offset.saturating_add(duration)).ceil() as usize).clamp(first + 1, BAR_WIDTH);
    (0..BAR_WIDTH).map(|at| if (first..end).contains(&at) { '█' } else { '·' }).collect()
}

/// Formats a duration with about three digits.
pub fn format_nanos(nanos: i64) -> String {
    let units = [("h", 3600e9), ("m", 60e9), ("s", 1e9), ("ms", 1e6), ("µs", 1e3)];
    let nanos = nanos as f64;
    let Some((unit, length)) = units.into_iter().find(|(_, length)| nanos.abs() >= *length) else {
        return if nanos == 0.0 { "0s".to_owned() } else { format!("{nanos}ns") };
    };
    let value = nanos / length;
    let scale = [100.0, 10.0, 1.0][(value.abs().log10() as usize).min(2)];
    format!("{}{unit}", (value * scale).round() / scale)
}

#[cfg(test)]
mod tests {
    use super::*;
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

    #[test]
    fn durations_have_about_three_digits() {
        for (nanos, want) in
            [(999, "999ns"), (1_234_567, "1.23ms"), (45_678_000_000, "45.7s"), (90_000_000_000, "1.5m")]
        {
            assert_eq!(format_nanos(nanos), want);
        }
    }
}
