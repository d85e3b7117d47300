//! Formats a trace as a tree of its spans, each with a bar for its time.

use crate::commands::rows::query_response::format_local_time;
use crate::output::table::format_table;
use anyhow::Context;
use model::TimeRange;
use spans::{
    AttributeValue, ColumnResult, NumberField, RowLevel, SERVICE_NAME, SpanBatch, SpanStatus, SpanTable, SpanTree,
    TextField,
};

const BAR_WIDTH: usize = 24;
/// Deeper spans are not indented further.
const MAX_INDENT: usize = 30;
const MAX_NAME_CHARS: usize = 200;

/// `otlp` has the spans of one trace.
pub fn format_trace(otlp: &[u8]) -> anyhow::Result<String> {
    let table = SpanBatch::table_of(otlp).context("cannot parse the trace")?;
    let trace = table.fragments()?.first().context("the trace has no spans")?;
    let rows = span_rows(&table, trace.times)?;
    let start = format_local_time(trace.times.min);
    let count = if rows.len() == 1 { "1 span".to_owned() } else { format!("{} spans", rows.len()) };
    let tree = format_table(&["start", "duration", "time", "span"], &rows);
    Ok(format!("trace {}  {start}  {count}\n\n{tree}", trace.id))
}

fn span_rows(table: &dyn SpanTable, times: TimeRange) -> ColumnResult<Vec<Vec<String>>> {
    let starts = table.numbers(NumberField::Start)?;
    let durations = table.numbers(NumberField::Duration)?;
    let mut depths: Vec<usize> = Vec::new();
    let mut rows = Vec::new();
    for (row, parent) in table.tree()?.parents.iter().enumerate() {
        depths.push(if *parent == SpanTree::NO_PARENT { 0 } else { depths[*parent as usize] + 1 });
        let offset = starts[row].saturating_sub(times.min);
        rows.push(vec![
            format!("{:>7}", format_nanos(offset)),
            format!("{:>8}", format_nanos(durations[row])),
            format_bar(offset, durations[row], times.max.saturating_sub(times.min)),
            "  ".repeat(depths[row].min(MAX_INDENT)) + &describe_span(table, row, depths[row] == 0)?,
        ]);
    }
    Ok(rows)
}

fn describe_span(table: &dyn SpanTable, row: usize, is_top: bool) -> ColumnResult<String> {
    let one_line = |text: &str| text.chars().take(MAX_NAME_CHARS).collect::<String>().replace('\n', " ");
    let name = table.texts(TextField::Name)?.text_at(row);
    let mut text = format!("{}  {}", one_line(service_name(table, row)?), one_line(name));
    if SpanStatus::from_code(table.numbers(NumberField::Status)?[row]) == SpanStatus::Error {
        let message = one_line(table.texts(TextField::StatusMessage)?.text_at(row));
        text += &if message.is_empty() { "  [error]".to_owned() } else { format!("  [error: {message}]") };
    }
    if is_top && table.numbers(NumberField::ParentId)?[row] != 0 {
        text += "  [parent missing]";
    }
    Ok(text)
}

fn service_name(table: &dyn SpanTable, row: usize) -> ColumnResult<&str> {
    let resource = table.numbers(NumberField::Resource)?[row];
    for key in table.shapes(RowLevel::Resource)?.keys_of(resource as usize).iter().map(|key| *key as usize) {
        if &*table.attribute_keys()[key].name == SERVICE_NAME
            && let Some(AttributeValue::Text(name)) = table.attribute(key)?.value_of(resource as u32)
        {
            return Ok(name);
        }
    }
    Ok("unknown")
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
    use spans::fixture::{PlainSpan, encode_request};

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
    fn durations_have_about_three_digits() {
        for (nanos, want) in
            [(999, "999ns"), (1_234_567, "1.23ms"), (45_678_000_000, "45.7s"), (90_000_000_000, "1.5m")]
        {
            assert_eq!(format_nanos(nanos), want);
        }
    }
}
