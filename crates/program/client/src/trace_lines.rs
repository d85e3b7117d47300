//! The spans of a trace as the lines of a tree, with runs of equal spans folded.

use insights::traces::{STATEMENT_KEYS, normalize_statement};
use spans::{
    AttributeValue, ColumnResult, NumberField, RowLevel, SERVICE_NAME, SpanStatus, SpanTable, SpanTree, TextField,
};

const MAX_NAME_CHARS: usize = 200;
/// This many equal spans in a row are shown as one line.
const MIN_FOLDED_SPANS: usize = 4;

/// One span, or a run of equal ones. Times are nanoseconds.
pub struct TreeLine {
    pub depth: usize,
    pub text: String,
    pub start: i64,
    pub end: i64,
    pub duration: i64,
}

/// `table` has the spans of one trace.
pub fn tree_lines(table: &dyn SpanTable) -> ColumnResult<Vec<TreeLine>> {
    Ok(fold_repeats(span_lines(table)?))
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

    #[test]
    fn durations_have_about_three_digits() {
        for (nanos, want) in
            [(999, "999ns"), (1_234_567, "1.23ms"), (45_678_000_000, "45.7s"), (90_000_000_000, "1.5m")]
        {
            assert_eq!(format_nanos(nanos), want);
        }
    }
}
