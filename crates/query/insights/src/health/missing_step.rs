//! Work that still begins but no longer ends: of two messages that came in step, only one goes on.

use super::messages::{LoggedMessage, MessageHistory};
use line_reading::LineSeverity;

const COMPARED_MINUTES: usize = 180;
/// Both the time in step and the time since need this many minutes with lines, and this many lines.
const MIN_MINUTES: usize = 5;
const MIN_LINES: u64 = 50;
/// Messages are in step if at most one line of this many lacks its partner in the same minute.
const LINES_PER_MISMATCH: u64 = 20;
/// The counts of a timer vary by this much. Two timers are in step without belonging together.
const TIMER_JITTER: u32 = 2;

/// Describes a message that has stopped, which casts doubt on a green tile.
pub fn find_missing_step(history: &MessageHistory<'_>) -> Option<String> {
    let frequent = list_frequent_messages(history);
    for (message, own) in &frequent {
        let last = own.len() - 1 - history.quiet_minutes(message);
        let others = frequent.iter().map(|(_, counts)| counts);
        let ongoing: Vec<_> = others.filter(|other| is_frequent(&other[last + 1..])).collect();

        let had_partner = ongoing.iter().any(|other| are_in_step(&own[..last], &other[..last]));
        // A release can reword a message.
        let is_replaced = ongoing.iter().any(|other| !is_frequent(&other[..last]));
        if had_partner && !is_replaced && message.is_routine() && !message.suggests_start() {
            return Some(format!("it no longer logs \"{}\"", message.headline()));
        }
    }
    None
}

/// Returns messages with their lines in each of the compared minutes.
fn list_frequent_messages<'h>(history: &'h MessageHistory<'_>) -> Vec<(&'h LoggedMessage<'h>, Vec<u32>)> {
    let compared = history.end.saturating_sub(COMPARED_MINUTES).max(history.first)..history.end;
    let mut frequent = Vec::new();
    for message in &history.messages {
        if message.pattern.severity == LineSeverity::Info && message.counts.sum(&compared) >= MIN_LINES as f64 {
            let mut minutes = vec![0; compared.len()];
            for &(minute, count) in message.counts.within(&compared) {
                minutes[minute - compared.start] = count;
            }
            frequent.push((message, minutes));
        }
    }
    frequent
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
