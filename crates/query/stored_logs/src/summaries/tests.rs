//! Stored summaries equal computed ones, stay small, and are never needed for the rows.

use super::*;
use crate::annotator::{MIN_GROUP_ROWS, new_annotator};
use crate::test_parts::{fill_head, flush_head, noise};
use block::{MemorySections, TenantPart};
use eval::source::RowBatch;
use insights::{COARSE_RESOLUTION_SECONDS, SummaryBuilder};
use logs::{LineSelection, LogHead, LogMerge, LogStoreSettings};
use model::{ByteSize, Labels, TimeRange};
use std::sync::Arc;

const SUMMARIES_SECTION: u8 = 7;
const STREAMS: [&str; 2] = [r#"{app="shop"}"#, r#"{app="blog", level="warn"}"#];
const MANY_ROWS: u64 = MAX_UNSUMMARIZED_ROWS + 1;

fn request_line(row: u64) -> String {
    let status = [200, 200, 503][row as usize % 3];
    format!(
        r#"{{"id":"{:x}","method":"GET","path":"/a/{row}","status":{status},"duration_ms":{}}}"#,
        noise(row),
        row % 9
    )
}

/// Each line has a pattern of its own.
fn unique_line(row: u64) -> String {
    (0..12).map(|letter| char::from(b'g' + (noise(row) >> (4 * letter) & 15) as u8)).collect()
}

/// Returns a head with twenty lines a second, in several row groups.
fn build_head(rows: u64, line: impl Fn(u64) -> String) -> LogHead {
    let entry = |row: u64| {
        (STREAMS[row as usize % 2], 1_800_000_000_000_000_000 + row as i64 * 50_000_001, line(row), Labels::empty())
    };
    fill_head(&(0..rows).map(entry).collect::<Vec<_>>(), new_annotator)
}

fn summarized_part(rows: u64, line: impl Fn(u64) -> String) -> TenantPart {
    flush_head(&build_head(rows, line))
}

fn open_part(part: &TenantPart) -> LogPartReader {
    LogPartReader::open(Arc::new(MemorySections(part.sections.clone()))).expect("opens")
}

fn with_changed_section(part: &TenantPart, change: impl FnOnce(&mut Vec<u8>)) -> LogPartReader {
    let mut part = part.clone();
    let (_, section) = part.sections.iter_mut().find(|(kind, _)| *kind == SUMMARIES_SECTION).expect("has summaries");
    let mut bytes = section.to_vec();
    change(&mut bytes);
    *section = bytes.into();
    open_part(&part)
}

/// Describes the applications and errors of a summary.
fn describe(summary: LogSummary) -> serde_json::Value {
    let interval = insights::SecondsInterval::covering(summary.times());
    let input = insights::InsightInput {
        summaries: &[Arc::new(summary)],
        complete_since: 0,
        matchers: &[],
        settings_url: "",
        read_event: &|_, _, _| None,
        reserve: &|_| true,
    };
    let measured = &Default::default();
    let history = insights::HealthInput {
        summaries: input.summaries,
        matchers: &[],
        measured,
        processes: &[],
        now: interval.end,
    };
    let overview = insights::build_overview(&input, interval, measured, insights::judge_applications(&history));
    serde_json::json!([overview, insights::list_errors(&input, interval, 1000)])
}

#[test]
fn stored_summaries_equal_those_of_the_lines() {
    let flushed = summarized_part(MANY_ROWS, request_line);
    check_summaries(&flushed);

    let head = build_head(MANY_ROWS, request_line);
    for task in head.part_tasks() {
        task.run().expect("encodes");
    }
    assert!(head.part_bytes() > 0);
    check_summaries(&flush_head(&head));

    let settings = LogStoreSettings { row_group: ByteSize(64 << 10), page_rows: 50, ..Default::default() };
    let merge = LogMerge::new(flushed.tenant.clone(), &[open_part(&flushed)], TimeRange::ALL, u64::MAX, &settings);
    check_summaries(&merge.expect("opens").with_annotator(new_annotator).next().expect("a part").expect("merges"));
}

fn check_summaries(part: &TenantPart) {
    let reader = open_part(part);
    assert!(reader.group_row_counts().count() > 5);
    for (group, rows) in reader.group_row_counts().enumerate() {
        let mut builder = SummaryBuilder::default();
        for page in reader.pages_in_groups(&LineSelection::all(), group..group + 1) {
            builder.add_rows(RowBatch::Lines(page.expect("a page")), COARSE_RESOLUTION_SECONDS).expect("counted");
        }
        let want = (rows >= MIN_GROUP_ROWS).then(|| describe(builder.finish()));
        assert_eq!(read_summary(&reader, group).expect("readable").map(describe), want, "row group {group}");
    }
}

#[test]
fn small_parts_and_lines_without_patterns_get_no_section() {
    for part in [summarized_part(MAX_UNSUMMARIZED_ROWS, request_line), summarized_part(MANY_ROWS, unique_line)] {
        assert!(part.sections.iter().all(|(kind, _)| *kind != SUMMARIES_SECTION), "{} rows", part.rows);
        assert_eq!(read_summary(&open_part(&part), 0).expect("readable"), None);
    }
}

#[test]
fn row_groups_after_one_without_a_summary_have_theirs() {
    let line = |row| {
        if row < MANY_ROWS / 2 {
            [0, 1, 2, 3].map(|word| unique_line(4 * row + word)).join(" ")
        } else {
            request_line(row)
        }
    };
    let reader = open_part(&summarized_part(MANY_ROWS, line));
    let has_summary = |group| read_summary(&reader, group).expect("readable").is_some();
    assert_eq!([0, reader.group_row_counts().count() - 2].map(has_summary), [false, true]);
}

#[test]
fn damage_is_noticed_and_other_versions_are_ignored() {
    let part = summarized_part(MANY_ROWS, request_line);
    let groups = 0..open_part(&part).group_row_counts().count();
    let read_all = |reader| groups.clone().map(|group| read_summary(&reader, group)).collect::<Result<Vec<_>, _>>();
    let mut section_len = 0;
    assert!(read_all(with_changed_section(&part, |bytes| section_len = bytes.len())).is_ok());
    for at in (1..section_len).step_by(41) {
        assert!(read_all(with_changed_section(&part, |bytes| bytes[at] ^= 1)).is_err(), "byte {at}");
        assert!(read_all(with_changed_section(&part, |bytes| bytes.truncate(at))).is_err(), "cut at {at}");
    }
    for version in [SUMMARY_VERSION - 1, SUMMARY_VERSION + 1] {
        let other = with_changed_section(&part, |bytes| *bytes = vec![version, 0xff]);
        assert!(read_all(other.clone()).expect("ignored").iter().all(Option::is_none));
        other.verify().expect("the rows are whole");

        let count_lines = |group| read_or_compute_summary(&other, group).expect("computes").count_lines_since(0);
        assert_eq!(groups.clone().map(count_lines).sum::<u64>(), MANY_ROWS);
    }
}
