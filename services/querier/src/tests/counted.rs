//! What a query sees of the metric of an exact rule if it asks only for what was counted.

use super::{RUNTIME, TestWorld, admit, append_samples, default_limits};
use crate::{DirectQuery, Querier, RuleSamples};
use control::catalog::counts::{CountCommand, CountDefinition, CountOutput, CountProgress, SeriesPartition};
use model::clock::unix_millis;
use model::{Labels, Signal, TimeRange};

const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;
const TOTAL: &str = "sum(sum_over_time(hits[30d]))";

fn definition() -> CountDefinition {
    let output = CountOutput { record: "hits".into(), labels: Default::default(), expr: String::new() };
    CountDefinition::new(HOUR_MS, vec![output])
}

/// Returns a series of one of two partitions.
fn series_in(partition: u32) -> Labels {
    let mut names = (0..).map(|number| format!("p{number}"));
    let project = names.find(|name| SeriesPartition::index_of(name, 2) == partition).expect("a name");
    Labels::from_pairs([("__name__", "hits"), ("project", project.as_str()), ("version", "1")])
}

/// Ten days ago, at midnight.
fn past_midnight() -> i64 {
    (unix_millis() / DAY_MS - 10) * DAY_MS
}

fn run(querier: &Querier, query: DirectQuery, only_counted: bool) -> Vec<f64> {
    let rule_samples = if only_counted { RuleSamples::Published } else { RuleSamples::All };
    let query = DirectQuery { rule_samples, ..query };
    let answer = RUNTIME.block_on(querier.query_metrics(&admit("acme")[0], &query)).expect("answers");
    answer.series.iter().flat_map(|series| &series.points).map(|point| point.1).collect()
}

fn run_counted(querier: &Querier, text: &str) -> Vec<f64> {
    run(querier, DirectQuery::instant(text, unix_millis() + DAY_MS), true)
}

fn flush(world: &TestWorld) {
    world.write_segment(0);
    world.drop_flushed(0);
}

#[test]
fn other_samples_show_only_before_the_first_counted_interval() {
    let _within = RUNTIME.enter();
    let world = TestWorld::new(Signal::Metrics, 1);
    let start = past_midnight();
    let [first, second] = [0, 1].map(series_in);
    let foreign = first.with("version", "pushed");
    let counted = [[(&first, start + HOUR_MS, 1.0)], [(&second, start + 2 * DAY_MS, 2.0)]];
    let blocks = [(&counted[0][..], &counted[0][..]), (&counted[1][..], &counted[1][..])];
    // The rule was saved or edited today, and has counted the stored lines.
    let progress = CountProgress::new(definition(), unix_millis());
    world.commit_count(progress.clone(), &blocks, false);

    append_samples(&world, 0, &[(&foreign, start - DAY_MS, 10.0), (&first, start, 20.0)]);
    append_samples(&world, 0, &[(&first, start + 1, 100.0), (&second, start + HOUR_MS, 200.0)]);
    append_samples(&world, 0, &[(&foreign, start + 2 * DAY_MS, 400.0)]);
    let querier = world.querier(default_limits());
    let daily = || DirectQuery::range("sum(sum_over_time(hits[1d]))", start - DAY_MS, start + 2 * DAY_MS, DAY_MS);
    let check = || {
        assert_eq!(run_counted(&querier, TOTAL), [33.0]);
        assert_eq!(run_counted(&querier, "topk(1, sum by (project) (sum_over_time(hits[30d])))"), [31.0]);
        assert_eq!(
            run_counted(&querier, &format!("sum(sum_over_time(hits[2d] @ {}))", (start + 2 * DAY_MS) / 1000)),
            [3.0]
        );
        // The loaded and the counted sample of `first` are in one series.
        assert_eq!(run_counted(&querier, "sort(count_over_time(hits[30d]))"), [1.0, 1.0, 2.0]);
        let of_second = format!("sum(sum_over_time(hits{{project={:?}}}[30d]))", second.value("project"));
        assert_eq!(run_counted(&querier, &of_second), [2.0]);
        // All kinds of queries share the cache of results.
        for _ in 0..2 {
            for (rule_samples, expected) in [(RuleSamples::Counted, 3.0), (RuleSamples::Other, 30.0)] {
                let query = DirectQuery { rule_samples, ..daily() };
                let answer = RUNTIME.block_on(querier.query_metrics(&admit("acme")[0], &query)).expect("answers");
                assert_eq!(answer.series[0].points.iter().map(|point| point.1).sum::<f64>(), expected);
            }
            assert_eq!(run(&querier, daily(), false), [10.0, 20.0, 301.0, 402.0]);
            assert_eq!(run(&querier, daily(), true), [10.0, 20.0, 1.0, 2.0]);
        }
    };

    check();
    flush(&world);
    check();
    world.commit_count(progress, &[], true);
    check();

    world.request_delete(r#"{version="1"}"#, TimeRange::new(start, start + HOUR_MS));
    assert_eq!(run_counted(&querier, TOTAL), [12.0]);
}

#[test]
fn a_stray_old_line_hides_no_imported_totals_of_other_days() {
    let _within = RUNTIME.enter();
    let world = TestWorld::new(Signal::Metrics, 1);
    let start = past_midnight();
    let first = series_in(0);
    let second = first.with("version", "later");
    // One block has the stray line and the later one.
    let counted = [(&first, start + HOUR_MS, 1.0), (&second, start + 3 * DAY_MS + HOUR_MS, 2.0)];
    world.commit_count(CountProgress::new(definition(), start + 5 * DAY_MS), &[(&counted, &counted)], false);

    // The totals of the days that end 1 and 4 days after the start have counted lines. The last is of a day after the rule was saved.
    let totals = [(0, 10.0), (1, 20.0), (2, 300.0), (3, 4000.0), (4, 50.0), (6, 60.0)];
    let series = totals.map(|(day, _)| first.with("version", &day.to_string()));
    let samples = series.iter().zip(totals).map(|(labels, (day, total))| (labels, start + day * DAY_MS, total));
    world.import_samples(&Vec::from_iter(samples));

    let querier = world.querier(default_limits());
    assert_eq!(run_counted(&querier, TOTAL), [4373.0]);
    assert_eq!(run_counted(&querier, "sort(max_over_time(hits[30d]))"), [1.0, 2.0, 10.0, 60.0, 300.0, 4000.0]);

    let others = DirectQuery { rule_samples: RuleSamples::Other, ..DirectQuery::instant(TOTAL, unix_millis()) };
    let answer = RUNTIME.block_on(querier.query_metrics(&admit("acme")[0], &others)).expect("answers");
    assert_eq!(answer.series[0].points[0].1, 4440.0);
}

#[test]
fn a_day_with_lines_and_a_total_has_the_greater_for_each_series() {
    let _within = RUNTIME.enter();
    let world = TestWorld::new(Signal::Metrics, 1);
    let end = past_midnight();
    let [a, b, c, d] = ["a", "b", "c", "d"].map(|version| series_in(0).with("version", version));
    let counted = [(&a, end, 1.0), (&b, end, 30.0), (&d, end, 4000.0)];
    let daily = CountDefinition { interval_ms: DAY_MS, ..definition() };
    world.commit_count(CountProgress::new(daily, end + 2 * DAY_MS), &[(&counted, &counted)], false);
    world.import_samples(&[(&a, end, 5.0), (&b, end, 20.0), (&c, end, 600.0)]);
    // It has the lines of all versions again.
    world.import_samples(&[(&a.without(|name| name == "version"), end, 70_000.0)]);

    let querier = world.querier(default_limits());
    assert_eq!(run_counted(&querier, TOTAL), [4635.0]);
    assert_eq!(run_counted(&querier, "sort(max_over_time(hits[30d]))"), [5.0, 30.0, 600.0, 4000.0]);
}

#[test]
fn a_month_with_lines_and_a_total_has_the_greater_for_each_series() {
    let _within = RUNTIME.enter();
    let world = TestWorld::new(Signal::Metrics, 1);
    // 1 February, 1 March and 1 April 2024.
    let [january_end, february_end, march_end] = [19_754, 19_783, 19_814].map(|day| day * DAY_MS);
    let [a, b, c] = ["a", "b", "c"].map(|version| series_in(0).with("version", version));
    // The last day of January has no line, and that of February has one.
    let counted = [(&a, january_end - 9 * DAY_MS, 1.0), (&b, january_end - DAY_MS, 30.0), (&c, february_end, 2.0)];
    let daily = CountDefinition { interval_ms: DAY_MS, ..definition() };
    world.commit_count(CountProgress::new(daily, unix_millis()), &[(&counted, &counted)], false);
    let [a, b, c] = [&a, &b, &c].map(|labels| labels.with("total_period", "month"));
    world.import_samples(&[(&a, january_end, 5.0), (&b, january_end, 20.0), (&c, february_end, 600.0)]);
    world.import_samples(&[(&a, march_end, 7000.0)]);

    let querier = world.querier(default_limits());
    let ask = |text: &str| run(&querier, DirectQuery::instant(text, march_end), true);
    assert_eq!(ask("sum(sum_over_time(hits[100d]))"), [7635.0]);
    assert_eq!(ask("sort(max_over_time(hits[100d]))"), [1.0, 2.0, 30.0, 598.0, 7000.0]);
}

#[test]
fn a_rule_without_samples_covers_the_time_since_its_start() {
    let _within = RUNTIME.enter();
    let world = TestWorld::new(Signal::Metrics, 1);
    let start = past_midnight();
    let series = series_in(0);
    let tomorrow = unix_millis() + DAY_MS / 2;
    append_samples(&world, 0, &[(&series, start, 1.0), (&series, start + 1, 10.0), (&series, tomorrow, 100.0)]);
    let querier = world.querier(default_limits());
    assert_eq!(run_counted(&querier, TOTAL), [111.0], "no rule has this name");

    world.apply_to_counts(CountCommand::Define([("hits".to_owned(), definition())].into()));
    assert_eq!(run_counted(&querier, TOTAL), [11.0]);

    world.commit_count(CountProgress::new(definition(), start + HOUR_MS / 2), &[], false);
    assert_eq!(run_counted(&querier, TOTAL), [1.0]);
}

#[test]
fn subtotals_are_used_beside_other_samples() {
    let _within = RUNTIME.enter();
    let world = TestWorld::new(Signal::Metrics, 1);
    let start = past_midnight();
    let [first, second] = [0, 1].map(series_in);
    // Subtotals that differ from the samples show which of them were read.
    let [samples, subtotals] =
        [1.0, 2.0].map(|value| [[(&first, start + HOUR_MS, value)], [(&second, start + HOUR_MS, value)]]);
    let blocks = [(&samples[0][..], &subtotals[0][..]), (&samples[1][..], &subtotals[1][..])];
    world.commit_count(CountProgress::new(definition(), start), &blocks, false);
    append_samples(&world, 0, &[(&first, start, 10.0), (&first, start + DAY_MS, 100.0)]);

    let querier = world.querier(default_limits());
    assert_eq!(run_counted(&querier, TOTAL), [14.0]);
    let of_second = format!("sum(sum_over_time(hits{{project={:?}}}[30d]))", second.value("project"));
    assert_eq!(run_counted(&querier, &of_second), [2.0], "one partition");
    flush(&world);
    assert_eq!(run_counted(&querier, TOTAL), [14.0]);
}
