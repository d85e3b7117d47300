//! Any lines are counted once, and the queries for their patterns are valid LogQL.

use eval::source::RowBatch;
use insights::{InsightInput, SecondsInterval, SummaryBuilder};
use model::{Labels, LogPage};

pub const SEEDS: &[&[u8]] = &[b"GET /a took 12 ms\0GET /b took 7 ms\0ERROR no disk"];

pub fn run(data: &[u8]) {
    let Ok(text) = str::from_utf8(data) else { return };
    let mut page = LogPage::new(Labels::from_pairs([("app", "a")]));
    let mut builder = SummaryBuilder::default();
    text.split('\0').zip(0..40).for_each(|(line, second)| page.push(second * 1_000_000_000, line, Labels::empty()));
    builder.add_rows(RowBatch::Lines(page.clone()), 1).expect("lines need no reading");
    let summaries = &[builder.finish().into()];
    let read_event = &|_: &Labels, time_ns, title: &str| insights::fold_event(&page, time_ns, title);
    let reserve = &|_| true;
    let input = InsightInput { summaries, complete_since: 0, matchers: &[], settings_url: "", read_event, reserve };
    let report = insights::find_changes(&input, SecondsInterval { start: 1, end: 40 });
    assert_eq!(report.line_counts.iter().sum::<u64>(), page.len() as u64);
    for pattern in report.largest {
        assert!(logql::parse(&pattern.query).is_ok(), "{}", pattern.query);
        assert!(read_event(&page.labels, pattern.last_seen * 1_000_000_000, &pattern.title).is_some());
    }
}
