//! Tests which lines become one entry.

use super::{MAX_HELD_LINES, MAX_TRACE_BYTES};
use crate::lines::{LineDecoder, LineEntry, LineOptions};
use proptest::prelude::*;

/// The expected entries, separated by lines with a dash.
fn expected_entries() -> Vec<&'static str> {
    include_str!("entries.txt").split("\n-\n").map(|entry| entry.trim_matches('\n')).collect()
}

fn decode(text: &str, piece_bytes: usize) -> Vec<LineEntry> {
    let mut decoder = LineDecoder::new(LineOptions::default(), i64::MAX / 2);
    let mut entries = Vec::new();
    text.as_bytes().chunks(piece_bytes).for_each(|piece| decoder.feed(piece, &mut entries));
    decoder.finish(&mut entries);
    entries
}

#[track_caller]
fn check(entries: &[&str], separator: &str) {
    let found = decode(&entries.join(separator), usize::MAX);
    for (found, want) in found.iter().zip(entries) {
        assert_eq!(found.line, *want);
    }
    assert_eq!(found.len(), entries.len());
}

#[test]
fn stack_traces_are_single_entries() {
    check(&expected_entries(), "\n");
}

#[test]
fn ordinary_lines_around_a_trace_stay_apart() {
    let ordinary = [
        "2026-12-20 08:54:05 INFO next",
        "  2026-12-20 08:54:05 padded",
        "08:54:05.000 [main] INFO next",
        "INFO:root:next",
        " INFO next",
        "{\"msg\":\"next\"}",
        "10.0.0.1 - - [20/Dec/2026:08:54:05 +0000] \"GET / HTTP/1.1\" 200 5",
        "Listening on port 80",
        "done",
        "Error count is 0",
        "at last (finally) it works",
        "#1 of 3",
        "goroutine pool is ready",
        "note: restarting",
        "cache.clear()",
    ];
    for trace in expected_entries().into_iter().filter(|entry| entry.contains('\n')) {
        for line in ordinary {
            check(&["starting", trace, line, "2026-12-20 08:54:06 INFO last"], "\n");
            check(&["2026-12-20 08:54:03 INFO first", trace, line, line], "\n\n");
        }
    }
}

#[test]
fn the_padding_of_a_logger_is_no_indentation() {
    let trace = "Traceback (most recent call last):\n  File \"a.py\", line 1\nKeyError: 1";
    check(&["     INFO 2026-12-20 08:54:03 first", trace, "     INFO 2026-12-20 08:54:05 next"], "\n");
}

#[test]
fn long_input_is_not_held_back_without_bound() {
    let frame = "\tat shop.Main.run(Main.java:7)\n";
    for (first, repeated) in [("java.lang.StackOverflowError\n", frame), ("Error: x\n", "text\n"), ("", "text\n")] {
        let mut decoder = LineDecoder::new(LineOptions::default(), 0);
        let mut entries = Vec::new();
        let lines = 3 * MAX_TRACE_BYTES / frame.len();
        decoder.feed(format!("{first}{}", repeated.repeat(lines)).as_bytes(), &mut entries);
        let returned = entries.len();
        decoder.finish(&mut entries);
        assert!(returned > 1 && entries.len() - returned <= MAX_HELD_LINES + 1, "{first}");
        assert!(entries.iter().all(|entry| entry.line.len() <= MAX_TRACE_BYTES), "{first}");
        assert_eq!(
            entries.iter().map(|entry| entry.line.lines().count()).sum::<usize>(),
            lines + first.lines().count()
        );
    }
}

proptest! {
    /// Parts of traces in any order.
    #[test]
    fn no_line_is_lost_or_moved(
        runs in prop::collection::vec((any::<prop::sample::Index>(), 1usize..6), 0..12),
        piece_bytes in 1usize..100,
    ) {
        let all: Vec<&str> = expected_entries().into_iter().flat_map(str::lines).collect();
        let lines: Vec<&str> =
            runs.iter().flat_map(|(start, len)| all.iter().skip(start.index(all.len())).take(*len)).copied().collect();
        let text = lines.join("\n");
        let entries = decode(&text, usize::MAX);
        let found = entries.iter().flat_map(|entry| entry.line.lines()).filter(|line| !line.is_empty());
        prop_assert!(found.eq(lines.iter().copied().filter(|line| !line.is_empty())));
        for entry in &entries {
            let read = text[..entry.end_offset as usize].trim_end_matches('\n');
            prop_assert_eq!(entry.line.lines().last(), read.lines().last());
            prop_assert_eq!(entry.line.lines().next(), Some(lines[entry.line_number as usize - 1]));
        }
        prop_assert_eq!(decode(&text, piece_bytes), entries);
    }
}
