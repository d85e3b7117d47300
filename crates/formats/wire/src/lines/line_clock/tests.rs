//! Compares the times of collected lines with those of pushed ones, and tests where they differ.

use super::*;
use crate::lines::{EntryBatch, LineDecoder, RepeatWindow};
use proptest::prelude::*;

const NOW: &str = "2024-12-01T12:00:00Z";

fn unix_nanos(time: &str) -> i64 {
    time.parse::<Timestamp>().expect("a time").as_nanosecond() as i64
}

fn berlin() -> LineOptions {
    LineOptions { timezone: TimeZone::get("Europe/Berlin").expect("a zone"), ..LineOptions::default() }
}

fn collect(mut clock: LineClock, text: &str, modified: &str) -> Vec<i64> {
    clock.read_tail(text, unix_nanos(modified));
    clock.look_ahead(text.lines(), unix_nanos(NOW));
    text.lines().map(|line| clock.read_line(line, unix_nanos(NOW))).collect()
}

/// Returns the time of each entry, by the number of its first line.
fn push(text: &str) -> Vec<(u64, i64)> {
    let mut decoder = LineDecoder::new(berlin(), unix_nanos(NOW));
    let mut batch = EntryBatch::default();
    decoder.feed(text.as_bytes(), &mut batch.entries);
    decoder.finish(&mut batch.entries);
    batch.assign_times(&mut None, unix_nanos(NOW), &mut RepeatWindow::default());
    batch.entries.iter().map(|entry| (entry.line_number, entry.time.expect("a time"))).collect()
}

proptest! {
    #[test]
    fn a_collected_file_has_the_times_of_a_pushed_one(choices in prop::collection::vec(any::<u16>(), 1..30)) {
        let undated = ["no time here", "Traceback (most recent call last):", "2031-01-01T00:00:00Z in the future"];
        for program in include_str!("../line_time/formats.txt").replace('␛', "\x1b").split("\n\n").skip(1) {
            let dated = program.lines().skip(1).filter_map(|line| Some(line.split_once(' ')?.1));
            let lines: Vec<&str> = dated.chain(undated).collect();
            let chosen: Vec<&str> = choices.iter().map(|choice| lines[usize::from(*choice) % lines.len()]).collect();
            let text = chosen.join("\n");

            let collected = collect(LineClock::new(&berlin()).assuming_zone(), &text, NOW);
            for (line_number, time) in push(&text) {
                // Equal lines of a push are some nanoseconds apart.
                let difference = time - collected[line_number as usize - 1];
                prop_assert!((0..1000).contains(&difference), "line {} of\n{}", line_number, text);
            }
        }
    }
}

#[test]
fn a_time_is_completed_by_its_file_or_left_out() {
    for (text, modified, want) in [
        // The machine's zone, also long after the last line, and in another season.
        ("2024-12-01 10:00:00 a", "2024-12-01T09:00:01Z", "2024-12-01T09:00:00Z"),
        ("2024-11-30 10:00:00 a", "2024-12-01T11:17:00Z", "2024-11-30T09:00:00Z"),
        ("2024-07-01 10:00:00 a\n2024-12-01 10:00:00 b", "2024-12-01T09:00:01Z", "2024-07-01T08:00:00Z"),
        // New York, UTC and India.
        ("2024-12-01 01:00:00 a\n2024-12-01 04:00:00 b", "2024-12-01T09:00:30Z", "2024-12-01T06:00:00Z"),
        ("2024-12-01 09:00:00 a", "2024-12-01T09:00:00Z", "2024-12-01T09:00:00Z"),
        ("2024-12-01 14:30:00 IST a", "2024-12-01T09:00:00Z", "2024-12-01T09:00:00Z"),
        // New York, or a line without a time six hours later.
        ("2024-12-01 04:00:00 a\nb", "2024-12-01T09:00:01Z", NOW),
        // A long stack trace hides no zone.
        (&format!("2024-12-01 18:00:00 a{}", "\n\tat b".repeat(100)), "2024-12-01T09:00:00Z", "2024-12-01T09:00:00Z"),
        // A zone further east, which the file does not tell.
        ("2024-12-01 01:00:00 a\n2024-12-01 12:10:00 b", "2024-12-01T09:00:00Z", NOW),
        // The year is that of the file.
        ("Dec 31 23:00:00 host a\nJan  1 10:00:00 host b", "2022-01-01T09:00:00Z", "2021-12-31T22:00:00Z"),
        ("Dec  5 10:00:00 host a", NOW, NOW),
        // Wrong clocks.
        ("1970-01-01T00:00:12Z a", NOW, NOW),
        ("2024-12-01T13:00:00Z a", NOW, NOW),
    ] {
        let times = collect(LineClock::new(&berlin()).assuming_zone(), text, modified);
        assert_eq!(times[0], unix_nanos(want), "{text}");
    }
}

#[test]
fn a_stated_zone_holds_and_a_missing_one_is_not_guessed() {
    let first_time = |clock, text| collect(clock, text, "2024-12-01T09:00:00Z")[0];
    let clock = LineClock::new(&berlin());
    assert_eq!(first_time(clock.clone(), "2024-12-01 04:00:00 a"), unix_nanos("2024-12-01T03:00:00Z"));

    let clock = clock.without_zone();
    assert_eq!(first_time(clock.clone(), "<14>Dec  1 04:00:00 host a"), unix_nanos(NOW));
    assert_eq!(first_time(clock, "<14>1 2024-12-01T04:00:00Z host - - - - a"), unix_nanos("2024-12-01T04:00:00Z"));
}

#[test]
fn a_time_in_a_stack_trace_is_text() {
    let text = "2024-12-01T09:00:00Z failed\n    2020-01-01T00:00:00Z was the deadline";
    assert_eq!(collect(LineClock::new(&berlin()), text, NOW), [unix_nanos("2024-12-01T09:00:00Z"); 2]);
}
