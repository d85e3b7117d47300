//! The metric of an exact rule has the lines that its count lacks, each once.

use super::{RUNTIME, Row, TestWorld, admit, append_lines, default_limits, tenant};
use crate::{DirectQuery, QueryDialect, QueryOptions};
use control::catalog::counts::{CountCommand, CountDefinition, CountOutput, CountProgress};
use model::clock::unix_millis;
use model::{Labels, Signal, TimeRange, lock};
use std::time::{Duration, Instant};

const HOUR_MS: i64 = 3_600_000;
const TOTAL: &str = "sum(sum_over_time(hits[1d]))";

struct RuleWorld {
    world: TestWorld,
    progress: CountProgress,
    /// The start of the interval that has all lines.
    start_ms: i64,
}

impl RuleWorld {
    fn new() -> RuleWorld {
        let expr = r#"sum by (project) (count_over_time({app="api"} | logfmt [1h]))"#.to_owned();
        let output = CountOutput { record: "hits".into(), labels: [("team".into(), "x".into())].into(), expr };
        let definition = CountDefinition::new(HOUR_MS, vec![output]);
        let start_ms = (unix_millis() / HOUR_MS - 5) * HOUR_MS;

        let world = TestWorld::new(Signal::Logs, 1);
        world.apply_to_counts(CountCommand::Define([("hits".to_owned(), definition.clone())].into()));
        let progress = CountProgress::new(definition, start_ms);
        world.commit_count(progress.clone(), &[], false);
        RuleWorld { world, progress, start_ms }
    }

    /// Equal pairs give equal lines.
    fn push(&self, lines: &[(i64, &str)]) {
        let mut rows = Vec::new();
        for (number, project) in lines {
            let time = (self.start_ms + 1000 * (number + 1)) * 1_000_000;
            rows.push(Row { stream: 0, time, line: format!("project={project} n={number}"), trace: None });
        }
        append_lines(&self.world, 0, &Vec::from_iter(&rows));
    }

    fn flush(&self) {
        self.world.write_segment(0);
        self.world.drop_flushed(0);
    }

    /// Moves the cursor past all segments, which must have this many lines of the project `a` and no others.
    fn take_step(&mut self, lines: f64) {
        let catalog = RUNTIME.block_on(self.world.scope().backends.catalog.newest()).expect("a catalog");
        let tenant = tenant();
        let last = catalog.count_sources(&tenant, Signal::Logs).map(|source| source.arrival).max();
        self.progress.cursor = last.expect("a segment") + 1;

        let labels = Labels::from_pairs([("__name__", "hits"), ("project", "a"), ("team", "x")]);
        let samples = [(&labels, self.start_ms + HOUR_MS, lines)];
        self.world.commit_count(self.progress.clone(), &[(&samples[..], &samples[..])], false);
    }

    /// Returns the values, and whether the answer says that it lacks lines.
    fn run(&self, query: &DirectQuery) -> (Vec<f64>, bool) {
        let querier = self.world.querier(default_limits());
        RUNTIME.block_on(querier.newest_catalog()).expect("a catalog");
        let answer = RUNTIME.block_on(querier.query_metrics(&admit("acme")[0], query)).expect("answers");
        (answer.series.iter().flat_map(|series| &series.points).map(|point| point.1).collect(), answer.lacks_lines)
    }

    fn query(&self, text: &str) -> DirectQuery {
        DirectQuery::instant(text, self.start_ms + HOUR_MS)
    }

    fn check(&self, text: &str, want: &[f64]) {
        for rule_samples in [crate::RuleSamples::All, crate::RuleSamples::Published] {
            let query = DirectQuery { rule_samples, ..self.query(text) };
            assert_eq!(self.run(&query), (want.to_vec(), false), "{query:?}");
        }
    }
}

#[test]
fn a_line_counts_once_wherever_its_copies_are() {
    let _within = RUNTIME.enter();
    let mut rule = RuleWorld::new();
    rule.push(&[(0, "a"), (1, "a"), (2, "a")]);
    rule.check(TOTAL, &[3.0]);
    rule.flush();
    rule.check(TOTAL, &[3.0]);
    rule.take_step(3.0);
    rule.check(TOTAL, &[3.0]);

    rule.push(&[(2, "a"), (3, "a"), (4, "b")]);
    rule.check(TOTAL, &[5.0]);
    rule.flush();
    rule.check(TOTAL, &[5.0]);
    rule.push(&[(0, "a"), (3, "a"), (5, "b")]);
    rule.check(TOTAL, &[6.0]);

    rule.check("sort(hits)", &[2.0, 4.0]);
    rule.check(r#"count_over_time(hits{project="a"}[1d])"#, &[1.0]);
    rule.check(r#"hits{project="b", team="x"}"#, &[2.0]);
    rule.check(r#"hits{project!="b"}"#, &[4.0]);
    rule.check(r#"hits{team="y"}"#, &[]);
    rule.check("sum_over_time(hits[1d] offset 1m)", &[]);
    assert_eq!(rule.run(&DirectQuery { is_stored_only: true, ..rule.query(TOTAL) }).0, [3.0]);

    // As in the stored samples, deleted lines count until their request is subtracted.
    let request = rule.world.request_delete(r#"{app="api"} |= "project=b""#, TimeRange::ALL);
    rule.check(TOTAL, &[6.0]);
    rule.progress.set_subtracted(request, i64::MAX);
    rule.world.commit_count(rule.progress.clone(), &[], false);
    rule.check("hits", &[4.0]);
}

#[test]
fn stored_samples_answer_alone_if_lines_cannot_be_added() {
    let _within = RUNTIME.enter();
    let mut rule = RuleWorld::new();
    let stored_alone = (vec![2.0], true);

    // The step is faster than the head.
    rule.push(&[(0, "a"), (1, "a")]);
    rule.world.write_segment(0);
    rule.take_step(2.0);
    rule.push(&[(2, "a")]);
    assert_eq!(rule.run(&rule.query(TOTAL)), stored_alone);
    rule.world.drop_flushed(0);
    rule.check(TOTAL, &[3.0]);

    let mut edited = rule.progress.clone();
    edited.recount.former.insert(TimeRange::new(rule.start_ms + 1, rule.start_ms + HOUR_MS));
    rule.world.commit_count(edited, &[], false);
    assert_eq!(rule.run(&rule.query(TOTAL)), stored_alone);

    let later = CountProgress { since_ms: rule.start_ms + HOUR_MS, ..rule.progress.clone() };
    rule.world.commit_count(later, &[], false);
    rule.check(TOTAL, &[2.0]);
}

#[test]
fn a_client_is_warned_only_of_the_rule_that_lacks_lines() {
    let _within = RUNTIME.enter();
    let rule = RuleWorld::new();
    rule.push(&[(0, "a")]);
    let end_ms = rule.start_ms + HOUR_MS;

    for (slow_metric, is_warned) in [("other", false), ("hits", true)] {
        let querier = rule.world.querier(default_limits());
        RUNTIME.block_on(querier.newest_catalog()).expect("a catalog");
        let key = (tenant(), vec![slow_metric.to_owned()], false);
        lock(&querier.backends().uncounted_cooldowns).insert(key, Instant::now() + Duration::from_hours(1));

        for query in [rule.query(TOTAL), DirectQuery::range(TOTAL, rule.start_ms, end_ms, HOUR_MS)] {
            let json = RUNTIME.block_on(querier.query_json(&admit("acme")[0], QueryDialect::Promql, &query));
            let json = String::from_utf8(json.expect("answers").to_vec()).expect("text");
            assert_eq!(json.contains("hits may be incomplete"), is_warned, "{json}");
            assert_eq!(json.contains(r#","1"]"#), !is_warned, "{json}");
        }
    }
}

#[test]
fn uncounted_lines_are_a_cost_of_their_query_but_not_towards_its_limit() {
    let _within = RUNTIME.enter();
    let rule = RuleWorld::new();
    rule.push(&[(0, "a"), (1, "a"), (2, "b")]);
    rule.flush();
    let querier = rule.world.querier(default_limits());
    RUNTIME.block_on(querier.newest_catalog()).expect("a catalog");

    let time_ms = rule.start_ms + HOUR_MS;
    let options = QueryOptions { adds_uncounted_lines: true, ..QueryOptions::default() };
    let costs = querier.run_query(admit("acme"), options, move |context| {
        let expr = promql::parse(TOTAL).expect("a query");
        promql::evaluate_instant(context.series(), &expr, time_ms, &context.promql_options(TOTAL, None))?;
        let used_objects = context.object_read_counts().iter().any(|count| *count > 0);
        Ok((context.counters.lines(), used_objects, context.budget.total_read() > context.budget.read()))
    });
    assert_eq!(RUNTIME.block_on(costs).expect("answers").0, (3, true, true));
}
