//! Work that still begins but no longer ends: of two messages that came in step, only one goes on.

use super::SummarizedStream;
use super::activity::ApplicationActivity;
use super::recurring::{MAX_MESSAGES, count_by_minute, is_message};
use super::wording::{MessageTone, quote_message, tone_of};
use hashbrown::HashMap;
use line_reading::{LinePattern, LineSeverity};
use model::CompactSort;
use std::cmp::Reverse;

const COMPARED_MINUTES: usize = 180;
/// Both the time in step and the time since need this many minutes with lines, and this many lines.
const MIN_MINUTES: usize = 5;
const MIN_LINES: u64 = 50;
/// Messages are in step if at most one line of this many lacks its partner in the same minute.
const LINES_PER_MISMATCH: u64 = 20;
/// The counts of a timer vary by this much. Two timers are in step without belonging together.
const TIMER_JITTER: u32 = 2;

/// Describes a message that has stopped, which casts doubt on a green tile.
pub fn find_missing_step(activity: &ApplicationActivity<'_>, streams: &[SummarizedStream<'_>]) -> Option<String> {
    let first = activity.minutes.len().saturating_sub(COMPARED_MINUTES);
    let messages = frequent_messages(streams, activity.start_of(first));
    let counts = count_by_minute(activity, streams, messages.iter().copied(), first);

    let missing = messages.iter().find(|message| {
        let own = &counts[*message];
        let Some(last) = own.iter().rposition(|count| *count > 0) else { return false };
        let goes_on = |other: &&Vec<u32>| is_frequent(&other[last + 1..]);
        let others = || counts.values().filter(goes_on);
        // A release can reword a message.
        let is_replaced = || others().any(|other| !is_frequent(&other[..last]));
        others().any(|other| are_in_step(&own[..last], &other[..last]))
            && !is_replaced()
            && tone_of(message) == MessageTone::Neutral
    })?;
    Some(format!("it no longer logs {}", quote_message(&missing.title)))
}

fn frequent_messages<'s>(streams: &[SummarizedStream<'s>], since: i64) -> Vec<&'s LinePattern> {
    let mut lines: HashMap<&LinePattern, u64> = HashMap::new();
    for (pattern, series) in streams.iter().flat_map(|stream| stream.series_since(since)) {
        if is_message(pattern) && pattern.severity == LineSeverity::Info {
            let recent = series.counts.iter().filter(|(time, _)| i64::from(*time) >= since);
            *lines.entry(pattern).or_default() += recent.map(|(_, count)| u64::from(*count)).sum::<u64>();
        }
    }

    let mut frequent: Vec<_> = lines.into_iter().filter(|(_, lines)| *lines >= MIN_LINES).collect();
    frequent.compact_sort_by_key(|&(pattern, lines)| (Reverse(lines), pattern));
    frequent.into_iter().take(MAX_MESSAGES).map(|(pattern, _)| pattern).collect()
}

fn sum_lines(minutes: &[u32]) -> u64 {
    minutes.iter().copied().map(u64::from).sum()
}

fn is_frequent(minutes: &[u32]) -> bool {
    minutes.iter().filter(|count| **count > 0).count() >= MIN_MINUTES && sum_lines(minutes) >= MIN_LINES
}

fn are_in_step(own: &[u32], other: &[u32]) -> bool {
    let mismatches: u64 = own.iter().zip(other).map(|(a, b)| u64::from(a.abs_diff(*b))).sum();
    let mut whole_minutes = own.windows(2).skip_while(|pair| pair[0] == 0).skip(1);
    mismatches * LINES_PER_MISMATCH <= sum_lines(own)
        && is_frequent(own)
        && whole_minutes.any(|pair| pair[0].abs_diff(pair[1]) > TIMER_JITTER)
}
