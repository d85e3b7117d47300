//! Tests that equal lines become distinct entries, in their order and within their millisecond.

use super::*;
use proptest::prelude::*;

const SECOND: i64 = 1_000_000_000;

/// The time and the value of [`REPEAT_METADATA`] that a line gets.
fn place(window: &mut RepeatWindow, time: i64, line: &str) -> (i64, Option<String>) {
    let mut entry = LineEntry {
        time: None,
        precision_nanos: 1,
        line: line.into(),
        metadata: Vec::new(),
        end_offset: 0,
        line_number: 0,
    };
    window.place_entry(&mut entry, time);
    (entry.time.expect("a time"), entry.metadata.pop().map(|(_, round)| round))
}

/// Adds lines of other times, until all earlier ones have left the window.
fn overflow(window: &mut RepeatWindow, from: i64) {
    for number in 0..WINDOW_LINES as i64 {
        let time = from + number * NANOS_PER_MILLI;
        assert_eq!(place(window, time, "other"), (time, None));
    }
}

#[test]
fn only_repeats_and_later_lines_of_their_time_are_moved() {
    let check = |lines: &[(i64, &str)], want: &[i64]| {
        let mut window = RepeatWindow::default();
        let times: Vec<i64> = lines.iter().map(|(time, line)| place(&mut window, *time, line).0).collect();
        assert_eq!(times, want, "{lines:?}");
    };
    check(&[(0, "a"), (0, "b"), (SECOND, "a")], &[0, 0, SECOND]);
    check(&[(0, "a"), (0, "a"), (0, "a")], &[0, 1, 2]);
    check(&[(0, "a"), (0, "b"), (0, "a"), (0, "c"), (SECOND, "c")], &[0, 0, 1, 1, SECOND]);
    check(&[(0, "a"), (SECOND, "a"), (0, "a"), (-SECOND, "a"), (-SECOND, "a")], &[0, SECOND, 1, -SECOND, 1 - SECOND]);
    // A moved line and a line that really has that time.
    check(&[(0, "a"), (0, "a"), (1, "a")], &[0, 1, 2]);
    check(&[(1, "a"), (0, "a"), (0, "a")], &[1, 0, 3]);
}

#[test]
fn a_full_millisecond_continues_with_metadata() {
    for time in [SECOND - 2, -2, i64::MAX - 1] {
        let mut window = RepeatWindow::default();
        let placed = [(); 5].map(|()| place(&mut window, time, "a"));
        let want = [(0, None), (1, None), (0, Some("1")), (1, Some("1")), (0, Some("2"))];
        assert_eq!(placed, want.map(|(added, round)| (time + added, round.map(str::to_owned))));
    }
}

#[test]
fn lines_that_left_the_window_are_not_repeated() {
    let mut window = RepeatWindow::default();
    for added in 0..WINDOW_LINES as i64 + 10 {
        assert_eq!(place(&mut window, 0, "a"), (added, None));
    }
    overflow(&mut window, SECOND);
    assert_eq!((window.lines.len(), window.keys.len(), window.steps.len()), (WINDOW_LINES, WINDOW_LINES, 0));
    let mut restored = RepeatWindow::restore(window.summary(), window.lines().clone()).expect("belongs together");
    for window in [&mut window, &mut restored] {
        assert_eq!(place(window, 0, "a").0, WINDOW_LINES as i64 + 10);
        assert_eq!(place(window, -SECOND, "a").0, -SECOND);
    }
    assert!(RepeatWindow::restore(window.summary(), window.lines().iter().copied().skip(1)).is_none());
}

proptest! {
    #[test]
    fn any_lines_are_distinct_and_keep_order_and_millisecond(
        lines in prop::collection::vec((prop::sample::select(&[-1, 0, 1, 3, 999_998, SECOND][..]), "[abc]"), 0..200),
        restart in 0..200usize,
    ) {
        let mut window = RepeatWindow::default();
        let mut restarted = RepeatWindow::default();
        let mut entries = HashSet::new();
        let mut last_times = HashMap::new();
        for (index, (time, line)) in lines.into_iter().enumerate() {
            if index == restart {
                restarted = RepeatWindow::restore(window.summary(), window.lines().clone()).expect("belongs together");
            }
            let (stored, round) = place(&mut window, time, &line);
            prop_assert_eq!(place(&mut restarted, time, &line), (stored, round.clone()));
            prop_assert_eq!(stored.div_euclid(NANOS_PER_MILLI), time.div_euclid(NANOS_PER_MILLI));
            prop_assert!(round.is_some() || last_times.insert(time, stored).unwrap_or(time) <= stored);
            prop_assert!(entries.insert((stored, line, round)));
        }
    }
}
