//! Names in messages and routes fill neither folded summaries nor reports.

use crate::{TimedLines, input, judge, summarize};
use eval::source::RowBatch;
use model::{Labels, LogPage};
use ouro_insights::*;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::sync::Arc;

const HOUR: SecondsInterval = SecondsInterval { start: 36_000, end: 39_600 };
const RARE_ERRORS: [&str; 3] = ["ERROR disk is full", "GET /checkout 503", "KeyError: 'S3_URL'"];

/// Returns a summary for each minute, with `repeats` lines of each title and random names for its wildcards.
fn summarize_hour(titles: &[&str], repeats: usize) -> Vec<Arc<LogSummary>> {
    let mut rng = StdRng::seed_from_u64(1);
    let mut name = || String::from_iter((0..6).map(|_| rng.random_range('g'..='z')));
    let summarize_minute = |second: i64| {
        let lines = titles.repeat(repeats).into_iter().map(|title| (second, title.replace("<_>", &name())));
        let mut lines: TimedLines = lines.collect();
        if second == HOUR.start + 600 {
            lines.extend(RARE_ERRORS.map(|line| (second, line.to_owned())));
        }
        summarize(&[("service_name", "site")], lines, 60)
    };
    (HOUR.start..HOUR.end).step_by(60).map(summarize_minute).collect()
}

fn fold(summaries: &[Arc<LogSummary>]) -> Arc<LogSummary> {
    let mut fold = SummaryFold::new(SummaryDetail::Full);
    summaries.iter().for_each(|summary| fold.add(summary));
    let summary = fold.finish();
    Arc::new(LogSummary::decode(&summary.encode(), summary.stream_labels().cloned().collect()).expect("decodes"))
}

fn home_page(summaries: &[Arc<LogSummary>]) -> OverviewReport {
    let measured = BTreeMap::new();
    build_overview(&input(summaries), HOUR, &measured, judge(summaries, &measured, HOUR.end))
}

#[test]
fn variants_are_counted_under_their_title() {
    let titles = ["ERROR mail to <_> failed", "built the package <_>", "removed the owner <_> of <_>", "GET /<_> 200"];
    let plain = summarize_hour(&titles, 120);
    let total = fold(&Vec::from_iter(plain[..58].chunks(10).map(fold)));
    assert!(total.memory_bytes() < 200_000, "{}", total.memory_bytes());

    let counts = titles.iter().map(|title| (title.replace('/', ""), 7200));
    let expected: BTreeMap<_, _> = counts.chain(RARE_ERRORS.map(|title| (title.to_owned(), 1))).collect();
    for summaries in [Vec::from_iter(plain[58..].iter().cloned().chain([total])), plain] {
        let report = find_changes(&input(&summaries), HOUR);
        assert!(report.warnings.is_empty(), "{:?}", report.warnings);
        assert!(report.largest.iter().all(|row| row.query.contains("=~") == (row.count > 1)));
        assert_eq!(BTreeMap::from_iter(report.largest.into_iter().map(|row| (row.title, row.count))), expected);
    }
}

#[test]
fn a_few_more_variants_are_not_new() {
    let history = fold(&summarize_hour(&["ERROR mail to <_> failed"], 20));
    let recent = summarize(&[("service_name", "site")], vec![(HOUR.end, "ERROR mail to ann failed".to_owned())], 60);
    let report = find_changes(&input(&[history, recent]), SecondsInterval { start: HOUR.end, end: HOUR.end + 60 });
    assert!(report.patterns.iter().all(|row| row.change != ChangeKind::New), "{report:?}");
}

#[test]
fn unrelated_messages_lose_their_titles_and_errors_do_not() {
    let plain = summarize_hour(&["<_>"], 400);
    let folded = [fold(&plain)];
    assert!(folded[0].memory_bytes() < 2_000_000, "{}", folded[0].memory_bytes());

    let home = home_page(&folded);
    assert_eq!((home.applications[0].lines, home.warnings.len()), (24_003, 0));
    assert_eq!(format!("{home:?}"), format!("{:?}", home_page(&plain)));
    assert_eq!(list_errors(&input(&folded), HOUR, 10).errors.len(), RARE_ERRORS.len());
    assert!(find_changes(&input(&folded), HOUR).largest.iter().all(|row| !row.title.is_empty()));
}

/// Summarizes a row group in which a flood of errors comes before rare ones, of its own application and of another.
fn summarize_flood(title: &str, lines: usize, rng: &mut StdRng) -> Arc<LogSummary> {
    let mut builder = SummaryBuilder::default();
    for (application, title, lines) in
        [("mirror", title, lines), ("mirror", "ERROR disk is full", 2), ("shop", "ERROR no database", 3)]
    {
        let mut page = LogPage::new(Labels::from_pairs([("service_name", application)]));
        for _ in 0..lines {
            let name = String::from_iter((0..6).map(|_| rng.random_range('g'..='z')));
            page.push(HOUR.start * 1_000_000_000, &title.replace("<_>", &name), Labels::empty());
        }
        builder.add_rows(RowBatch::Lines(page), 60).expect("lines need no reading");
    }
    Arc::new(builder.finish())
}

#[test]
fn a_flood_of_errors_keeps_its_total_and_hides_no_others() {
    let mut rng = StdRng::seed_from_u64(1);
    for (title, groups, want_first, max_bytes) in [
        ("ERROR cannot fetch the project <_>", 1, "ERROR cannot fetch the project <_>", 200_000),
        ("ERROR <_>", 3, OTHER_ERRORS_TITLE, 3_000_000),
    ] {
        let plain = Vec::from_iter((0..groups).map(|_| summarize_flood(title, 5500, &mut rng)));
        let folded = vec![fold(&plain)];
        assert!(plain[0].memory_bytes().max(folded[0].memory_bytes()) < max_bytes, "{title}");

        for summaries in [plain, folded] {
            let rows = list_errors(&input(&summaries), HOUR, usize::MAX).errors;
            assert!(rows.len() <= 10_100, "{}", rows.len());
            assert_eq!(rows[0].title, want_first);
            assert_eq!(rows.iter().map(|row| row.count).sum::<u64>(), 5505 * groups);
            assert!(rows.iter().any(|row| row.title == "ERROR no database" && row.count == 3 * groups));
            assert!(rows.iter().any(|row| row.title == "ERROR disk is full"), "{title}");
            assert!(want_first == OTHER_ERRORS_TITLE || rows.len() == 3);
        }
    }
}
