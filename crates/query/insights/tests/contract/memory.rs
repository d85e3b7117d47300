//! Reports charge what they repeat, and end when there is no room.

use crate::{input, summarize};
use ouro_insights::{InsightInput, SecondsInterval, list_errors};
use std::cell::Cell;

#[test]
fn each_error_is_charged_with_the_labels_of_its_stream() {
    let lines = ('A'..='J').map(|letter| (10, format!("{letter}badError: failed"))).collect();
    let summaries = [summarize(&[("service_name", "shop"), ("long", &"x".repeat(100_000))], lines, 1)];
    for (limit, want) in [(usize::MAX, 10), (50_000, 1)] {
        let used = Cell::new(0);
        let reserve = &|bytes| used.replace(used.get() + bytes) + bytes <= limit;
        let report =
            list_errors(&InsightInput { reserve, ..input(&summaries) }, SecondsInterval { start: 0, end: 60 }, 20);
        assert_eq!(report.errors.len(), want);
    }
}
