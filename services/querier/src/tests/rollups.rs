//! Rollups change no answer, and their sources are not opened.

use super::*;
use crate::log_rows::hidden_times::HiddenRowCheck;
use crate::log_rows::line_counts::{LineMeasure, count_lines};
use crate::log_rows::rollups::take_summaries;
use crate::log_rows::summaries::{summarize_and_count_logs, summarize_logs};
use crate::log_rows::summary_request::SummaryRequest;
use insights::{HealthInput, InsightInput, SecondsInterval};
use stored_logs::rollup::ROLLUP_KIND;
use tenancy::{RetentionSettings, ShorterRetention};
use transport::v1::SelectKind;

const MINUTE: i64 = 60 * SECOND;
const LINES: [&str; 6] = ["GET /a 200 9ms", "GET /b 500 700ms", "level=warn msg=slow", "KeyError: 'A'", "", "done"];

/// Each is completed with a range.
const SUMMED_QUERIES: [&str; 7] = [
    r#"sum(count_over_time({app=~".+"}"#,
    r#"sum by (pod) (bytes_over_time({app="api"}"#,
    r#"sum by (line_level) (count_over_time({app=~".+"} | classify"#,
    r#"sum by (level, detected_level) (count_over_time({app=~".+"} |= "" | drop __error__"#,
    r#"sum by (app) (bytes_rate({app=~".+"} | classify | request_status >= 500"#,
    r#"sum by (name) (rate({app=~".+"} | detected_level!="warn" | label_format name=pod"#,
    r#"sum(absent_over_time({pod="a"}"#,
];
const OTHER_QUERIES: [&str; 4] = [
    r#"sum by (trace) (count_over_time({app=~".+"}"#,
    r#"sum without (pod) (count_over_time({app=~".+"}"#,
    r#"sum by (line_pattern) (count_over_time({app=~".+"} | classify"#,
    r#"sum by (level) (count_over_time({app=~".+"} | logfmt"#,
];

/// Returns rows of two hours in order. Those of a stream come in threes with one time.
fn ordered_rows(chance: &mut TestChoices) -> Vec<Row> {
    let mut rows = Vec::new();
    for at in 1..240 {
        let stream = chance.choose(3);
        let time = at * 30 * SECOND + [0, 0, 1, -1, SECOND / 2][chance.choose(5)];
        let first = chance.choose(4);
        let trace = (chance.choose(40) == 0).then_some("t");
        rows.extend(LINES[first..first + 3].iter().map(|line| Row { stream, time, line: (*line).to_owned(), trace }));
    }
    rows
}

fn flush_rows(world: &TestWorld, rows: &[&Row]) {
    rows.chunks(20).for_each(|batch| append_lines(world, 0, batch));
    world.write_segment(0);
    world.drop_flushed(0);
}

fn evaluate(reader: &LogReader, query: &str, range: TimeRange, step: i64) -> PointMap {
    let expr = logql::parse(&format!("{query} [{}ms]))", step / 1_000_000)).expect("a query");
    let options = logql::LogqlOptions::default();
    collect_points(
        logql::evaluate_range(&reader.lines(), &expr, range.min, range.max, step, &options).expect("evaluates"),
    )
}

/// Returns the lines and the bytes of each stream and step.
fn count_by_step(reader: &LogReader, range: TimeRange, step: Option<i64>) -> BTreeMap<(Labels, i64), [u64; 2]> {
    let mut all = BTreeMap::<_, [u64; 2]>::new();
    let add = |labels: &Labels, sums: &[eval::source::RowSum]| {
        for sum in sums {
            let total = all.entry((labels.clone(), step.map_or(0, |step| sum.time / step))).or_default();
            *total = [total[0] + sum.rows, total[1] + sum.bytes];
        }
    };
    count_lines(&reader.lines(), &[], range, step, LineMeasure::LinesAndBytes, add).expect("counts");
    all
}

/// Returns the home page, the errors and the changes.
fn reports(reader: &LogReader, matchers: &[Matcher], interval: SecondsInterval) -> serde_json::Value {
    reports_of(reader, &SummaryRequest::new(matchers, interval, 0, 0))
}

fn reports_of(reader: &LogReader, request: &SummaryRequest) -> serde_json::Value {
    let matchers = &request.matchers[..];
    let interval = request.interval;
    let (summaries, complete_since) = summarize_logs(reader.rows(), request, &|| None).expect("summaries");
    let summaries = &summaries[..];
    let measured = &BTreeMap::new();
    let verdicts = insights::judge_applications(&HealthInput {
        summaries,
        matchers,
        measured,
        processes: &[],
        now: interval.end - 1,
    });
    let input = InsightInput {
        summaries,
        complete_since,
        matchers,
        settings_url: "",
        read_event: &|_, _, _| None,
        reserve: &|_| true,
    };

    let overview = insights::build_overview(&input, interval, measured, verdicts);
    let changes = insights::find_changes(&input, SecondsInterval { start: interval.end - 240, ..interval });
    serde_json::json!([overview, insights::list_errors(&input, interval, 20), changes])
}

#[test]
fn sources_in_order_are_not_opened() {
    check_sources_are_not_opened(|_| {}, 18, false);
}

#[test]
fn settled_sources_are_not_opened() {
    // Neighbours share a time; one line is late; several senders cover the same time.
    check_sources_are_not_opened(|_| {}, 20, true);
    check_sources_are_not_opened(|rows| rows.rotate_left(1), 20, true);
    check_sources_are_not_opened(|rows| rows.sort_by_key(|row| row.line.len()), 130, true);
}

#[test]
fn only_a_source_with_repeats_is_opened() {
    let world = TestWorld::new(Signal::Logs, 1);
    let rows = ordered_rows(&mut seeded_choices(0));
    for segment in Vec::from_iter(rows.iter().chain(&rows[100..110])).chunks(130) {
        flush_rows(&world, segment);
    }
    world.settle_objects(|| true);
    world.derive_object(ROLLUP_KIND).expect("a rollup");

    let _within = RUNTIME.enter();
    let sums = count_by_step(&world.log_reader(), TimeRange::new(0, 120 * MINUTE - 1), None);
    assert_eq!(sums.values().map(|sum| sum[0]).sum::<u64>(), rows.len() as u64);
    assert_eq!(count_home_lines(&world), rows.len() as u64);
    let backends = world.scope().backends;
    let catalog = backends.catalog.last_fetched();
    assert_eq!(catalog.segments().filter(|own| backends.object_readers.has_logs(&own.name, &tenant())).count(), 1);
}

#[test]
fn repeats_of_small_segments_count_once_and_are_no_late_lines() {
    let world = TestWorld::new(Signal::Logs, 1);
    let rows = ordered_rows(&mut seeded_choices(0));
    for segment in [&rows[..200], &rows[200..400]] {
        flush_rows(&world, &Vec::from_iter(segment));
    }
    world.merge_objects(0, 2, u64::MAX);
    // The first repeats lines of the block, and the second those of the first.
    for segment in [&rows[380..500], &rows[490..]] {
        flush_rows(&world, &Vec::from_iter(segment));
    }
    let count_lines_before = || {
        let _within = RUNTIME.enter();
        assert_eq!(count_home_lines(&world), rows.len() as u64);
        let request = SummaryRequest::new(&[], SecondsInterval { start: 1800, end: 7200 }, 1800, 1800);
        let counted = summarize_and_count_logs(world.log_reader().rows(), &request, 0, &|| None);
        counted.expect("summaries").count_lines_before(1800)
    };

    let unsettled = count_lines_before();
    world.settle_objects(|| true);

    let earlier_lines = rows.iter().filter(|row| row.time < 30 * MINUTE).count() as u64;
    assert!(unsettled >= earlier_lines);
    assert_eq!(count_lines_before(), earlier_lines);
}

fn count_home_lines(world: &TestWorld) -> u64 {
    let home = reports(&world.log_reader(), &[], SecondsInterval { start: 0, end: 7200 });
    home[0]["applications"].as_array().expect("a list").iter().filter_map(|own| own["lines"].as_u64()).sum()
}

fn check_sources_are_not_opened(arrange: fn(&mut [&Row]), segment_rows: usize, is_settled: bool) {
    let world = TestWorld::new(Signal::Logs, 1);
    let rows = ordered_rows(&mut seeded_choices(0));
    let mut sent = Vec::from_iter(&rows);
    arrange(&mut sent);
    for segment in sent.chunks(segment_rows) {
        flush_rows(&world, segment);
    }
    world.settle_objects(|| is_settled);
    world.derive_object(ROLLUP_KIND).expect("a rollup");
    world.request_delete(r#"{app="absent"}"#, TimeRange::ALL);

    let _within = RUNTIME.enter();
    let reader = world.log_reader();
    let range = TimeRange::new(21 * MINUTE, 100 * MINUTE - 1);
    let selected = || rows.iter().filter(|row| range.contains(row.time));
    let counted = [selected().count() as u64, selected().map(|row| row.line.len() as u64).sum()];
    for step in [7 * SECOND, 5 * MINUTE] {
        SUMMED_QUERIES.iter().for_each(|query| drop(evaluate(&reader, query, range, step)));
        let sums = count_by_step(&reader, range, Some(step));
        assert_eq!([0, 1].map(|measure| sums.values().map(|sum| sum[measure]).sum::<u64>()), counted);
    }
    let home = reports(&reader, &[Matcher::equal("app", "web")], SecondsInterval { start: 0, end: 7200 });
    assert_eq!(home[0]["applications"][0]["lines"], rows.iter().filter(|row| row.stream == 2).count());
    assert!(world.scope().backends.object_readers.is_empty());

    // A stream that begins before the range and ends after it may have no row within.
    assert_eq!(reader.label_values("pod", &[], range).expect("values").join(" "), "a b");
    assert!(world.scope().backends.object_readers.is_empty() || !sent.is_sorted_by_key(|row| row.time));
}

#[test]
fn a_request_costs_only_the_sources_whose_rows_it_hides() {
    let world = TestWorld::new(Signal::Logs, 1);
    let mut rows = ordered_rows(&mut seeded_choices(0));
    rows[300].line = "password".into();
    for segment in Vec::from_iter(&rows).chunks(120) {
        flush_rows(&world, segment);
    }
    world.derive_object(ROLLUP_KIND).expect("a rollup");
    let read_home = || {
        let _within = RUNTIME.enter();
        let reader = world.log_reader();
        let request = SummaryRequest::new(&[], SecondsInterval { start: 0, end: 7200 }, 0, 0);
        let mut snapshot =
            reader.rows().snapshot(&reader.rows().head_query(SelectKind::Rows, &[], TimeRange::ALL)).expect("rows");
        let hidden = snapshot.hidden.clone();
        take_summaries(reader.rows(), &mut snapshot, &request, &mut HiddenRowCheck::new(reader.rows(), &hidden))
            .expect("read");
        snapshot.objects.len()
    };

    // The last number is that of the hidden rows, and of the objects that are read for their sake.
    for (selector, times, expected) in [
        (r#"{app=~".+"} |= "secret""#, TimeRange::ALL, 0),
        (r#"{app=~".+"} |= "password""#, TimeRange::new(0, rows[300].time - 1), 0),
        (r#"{app=~".+"} |= "password""#, TimeRange::new(0, rows[300].time), 1),
    ] {
        world.request_delete(selector, times);
        for _ in 0..2 {
            assert_eq!(
                (read_home(), count_home_lines(&world)),
                (expected, (rows.len() - expected) as u64),
                "{selector}"
            );
        }
    }
}

#[test]
fn a_short_range_with_many_rows_is_not_read() {
    let world = TestWorld::new(Signal::Logs, 1);
    flush_rows(&world, &Vec::from_iter(&ordered_rows(&mut seeded_choices(0))[..60]));
    world.derive_object(ROLLUP_KIND).expect("a rollup");

    let _within = RUNTIME.enter();
    let mut request = SummaryRequest::new(&[], SecondsInterval { start: 0, end: 900 }, 0, 0);
    for max_zoomed_rows in [59, 61] {
        request.max_zoomed_rows = max_zoomed_rows;
        summarize_logs(world.log_reader().rows(), &request, &|| None).expect("summaries");
        assert_eq!(world.scope().backends.object_readers.is_empty(), max_zoomed_rows < 60);
    }
}

#[test]
fn a_large_source_at_the_start_is_not_opened() {
    let world = TestWorld::new(Signal::Logs, 1);
    Vec::from_iter(&ordered_rows(&mut seeded_choices(0))).chunks(120).for_each(|segment| flush_rows(&world, segment));
    world.derive_object(ROLLUP_KIND).expect("a rollup");

    let _within = RUNTIME.enter();
    let request = SummaryRequest::for_overview(&[], SecondsInterval { start: 1800, end: 7200 }, 0);
    let [folded, opened] = [119, 120].map(|max_cut_rows| {
        let reports = reports_of(&world.log_reader(), &SummaryRequest { max_cut_rows, ..request.clone() });
        assert_eq!(world.scope().backends.object_readers.is_empty(), max_cut_rows < 120);
        reports
    });
    assert_eq!(folded, opened);
}

#[test]
fn summaries_that_do_not_fit_are_folded_into_one() {
    let world = TestWorld::new(Signal::Logs, 1);
    let rows = ordered_rows(&mut seeded_choices(0));
    let mut rollups = Vec::new();
    for segment in Vec::from_iter(&rows).chunks(120) {
        flush_rows(&world, segment);
        rollups.extend(world.derive_object(ROLLUP_KIND));
    }
    world.lose_object(&rollups[2]);

    let _within = RUNTIME.enter();
    let reader = world.log_reader();
    let whole = SummaryRequest::for_overview(&[], SecondsInterval { start: 0, end: 7200 }, 0);
    let folded = SummaryRequest { max_folded_bytes: 0, ..whole.clone() };
    let count = |request: &SummaryRequest| summarize_logs(reader.rows(), request, &|| None).expect("summaries").0.len();
    assert_eq!(count(&folded) + 4, count(&whole));
    assert_eq!(reports_of(&reader, &folded)[0], reports_of(&reader, &whole)[0]);
}

/// Stores rows, of which some are late or sent twice. The choices do not depend on `has_rollups`.
fn random_world(mut chance: TestChoices, has_rollups: bool) -> TestWorld {
    let world = TestWorld::new(Signal::Logs, 1);
    let rows = ordered_rows(&mut chance);
    let size = [40, 130][chance.choose(2)];
    for start in (0..rows.len()).step_by(size) {
        let mut segment: Vec<&Row> = rows[start..].iter().take(size).collect();
        if chance.choose(4) == 0 {
            segment.push(&rows[start.saturating_sub([0, 1, 1, 30][chance.choose(4)])]);
        }
        flush_rows(&world, &segment);
        world.settle_objects(|| chance.choose(5) == 0 && has_rollups);

        let damage = (chance.choose(4) == 0).then(|| 37 * chance.choose(256));
        if chance.choose(3) == 0 && has_rollups {
            let rollup = world.derive_object(ROLLUP_KIND).expect("a rollup");
            damage.into_iter().for_each(|position| world.damage_object(&rollup, position));
        }
        if chance.choose(8) == 0 {
            world.merge_objects(chance.choose(9), 2, u64::MAX);
        }
    }

    let again = &rows[2 * chance.choose(256)];
    append_lines(&world, 0, &[again, &Row { line: "late".into(), ..again.clone() }]);
    if chance.choose(3) == 0 {
        world.request_delete(r#"{pod="a"} |= "GET""#, TimeRange::new(50 * MINUTE, 70 * MINUTE));
    }
    world
}

#[test]
fn answers_equal_those_without_rollups() {
    for seed in 0..12 {
        let mut chance = seeded_choices(seed);
        let worlds = [true, false].map(|has_rollups| random_world(chance.clone(), has_rollups));
        let mut keep = || std::time::Duration::from_millis([0, 0, 5_000_001, 6_000_000][chance.choose(4)]);
        let shorter = vec![ShorterRetention::new(Signal::Logs, r#"{pod="b"}"#, keep())];
        let retention = RetentionSettings { periods: [(Signal::Logs, keep())].into_iter().collect(), shorter };
        let open = |world: &TestWorld| LogReader::new(world.scope_with_retention(retention.clone(), 7_200_000));
        let [rolled, plain] = worlds.each_ref().map(open);
        let mut report_cases = Vec::new();

        let _within = RUNTIME.enter();
        for query in SUMMED_QUERIES.iter().chain(&OTHER_QUERIES) {
            let start = chance.choose(60) as i64 * MINUTE + [0, 0, 30 * SECOND, 1, SECOND / 4][chance.choose(5)];
            let range = TimeRange::new(start, start + [1, 30, 120][chance.choose(3)] * MINUTE - 1);
            let step = [15 * SECOND, MINUTE, 40 * MINUTE, 20 * MINUTE + SECOND / 2][chance.choose(4)];
            let matchers = [vec![], vec![Matcher::equal("app", "api")], vec![Matcher::equal("pod", "a")]];
            let matchers = &matchers[chance.choose(3)];

            let case = format!("seed {seed}: {query}, {matchers:?}, {range:?}, step {step}");
            assert_eq!(evaluate(&rolled, query, range, step), evaluate(&plain, query, range, step), "{case}");
            let step = (chance.choose(2) == 0).then_some(step);
            assert_eq!(count_by_step(&rolled, range, step), count_by_step(&plain, range, step), "{case}");
            assert_eq!(
                rolled.series(matchers, range).expect("series"),
                plain.series(matchers, range).expect("series"),
                "{case}"
            );
            report_cases.push((matchers.clone(), SecondsInterval::covering(range), case));
        }

        // A folded summary has the repeats of its sources until a compactor has found them.
        for world in &worlds {
            world.settle_objects(|| true);
        }
        let [rolled, plain] = worlds.each_ref().map(open);
        for (matchers, interval, case) in report_cases {
            assert_eq!(reports(&rolled, &matchers, interval), reports(&plain, &matchers, interval), "{case}");
        }
    }
}
