//! Finds the one event that says most about the lines of an alert, with its stack trace.

use crate::error::RulerError;
use crate::group::RuleGroup;
use crate::storage::RuleStorage;
use crate::storage::line_query::{FoundLine, LineQuery};
use alerting::templates::AlertEvent;
use eval::source::LogDirection;
use line_reading::{LineReader, MaskedValues, fold_event};
use logql::ast::LogExpr;
use model::{Labels, LogPage};
use wire::discover::DETECTED_LEVEL;

/// The lines of a stack trace are looked for within this time and number of lines on either side.
const EVENT_SPAN_NS: i64 = 1_000_000_000;
const MAX_EVENT_LINES: usize = 100;
const MAX_TITLE_CHARS: usize = 120;
/// The rest of a message must fit beside it in Discord's or Telegram's 4,096 characters.
const MAX_TEXT_CHARS: usize = 2000;

pub async fn fetch_event(
    storage: &RuleStorage,
    group: &RuleGroup,
    query: &LineQuery,
) -> Result<AlertEvent, RulerError> {
    let lines = storage.query_lines(group.into(), query).await?;
    let Some((chosen, LineReader { pattern, values, .. })) = choose_line(&lines) else {
        return Ok(AlertEvent::default());
    };

    // The filters of the query drop the frames that are lines of their own.
    let time_ns = chosen.time_ns;
    let mut page = LogPage::new(Labels::empty());
    for (range_ns, direction) in [
        (time_ns.saturating_sub(EVENT_SPAN_NS)..time_ns, LogDirection::Backward),
        (time_ns..time_ns.saturating_add(EVENT_SPAN_NS), LogDirection::Forward),
    ] {
        let log = LogExpr { matchers: query.log.matchers.clone(), stages: Vec::new() };
        let around = LineQuery { log, range_ns, limit: MAX_EVENT_LINES, direction };
        let neighbours = storage.query_lines(group.into(), &around).await?;
        for line in neighbours.into_iter().filter(|line| has_source_of(line, chosen)) {
            page.push(line.time_ns, &line.text, line.labels);
        }
    }

    // A query that rewrites its lines may do so to keep their secrets out of messages.
    let is_unchanged = (0..page.len()).any(|row| page.times[row] == time_ns && page.line(row) == chosen.text);
    let folded = fold_event(&page, time_ns, &pattern.title).filter(|_| is_unchanged);
    let text = folded.as_deref().unwrap_or(&chosen.text).trim_end();
    let title = MaskedValues(values.into()).fill(&pattern.title);
    let title = if title.is_empty() { text.lines().next().unwrap_or_default() } else { &title };
    Ok(AlertEvent { title: shorten(title, MAX_TITLE_CHARS), text: shorten(text, MAX_TEXT_CHARS) })
}

/// Returns a line and its reading. Errors come first, then exceptions, messages, the most frequent, and the newest.
fn choose_line(lines: &[FoundLine]) -> Option<(&FoundLine, LineReader)> {
    let read = |line: &FoundLine| {
        let mut reader = LineReader::default();
        reader.read_line(&line.text, Some(&line.labels), None);
        reader
    };
    let mut readings: Vec<_> = lines.iter().map(read).collect();

    let best = (0..lines.len()).max_by_key(|at| {
        let pattern = &readings[*at].pattern;
        let count = readings.iter().filter(|other| other.pattern.title == pattern.title).count();
        (!pattern.title.is_empty(), pattern.is_error(), pattern.is_exception(), pattern.request().is_none(), count)
    })?;
    Some((&lines[best], readings.swap_remove(best)))
}

/// The stages of its query may have added labels to `chosen`.
fn has_source_of(line: &FoundLine, chosen: &FoundLine) -> bool {
    line.labels.iter().all(|(name, value)| name == DETECTED_LEVEL || chosen.labels.get(name) == Some(value))
}

/// Cuts out the middle: some languages name the cause first, and others last.
fn shorten(text: &str, max_chars: usize) -> String {
    let head_end = text.char_indices().nth(max_chars / 2);
    let tail_start = text.char_indices().nth_back(max_chars / 2);
    match head_end.zip(tail_start) {
        Some(((end, _), (start, _))) if end < start => format!("{} … {}", &text[..end], &text[start..]),
        _ => text.to_owned(),
    }
}
