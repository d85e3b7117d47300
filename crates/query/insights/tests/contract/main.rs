//! What people see for the logs of applications that work, and that break.

mod any_program;
mod blind_spots;
mod ended_work;
mod error_history;
mod error_rows;
mod failure_counts;
mod frames;
mod health;
mod healthy_community;
mod healthy_days;
mod kubernetes_events;
mod long_tail;
mod marks;
mod memory;
mod memory_of_outages;
mod percentiles;
mod planted_faults;
mod quiet_programs;
mod recordings;
mod rounds;
mod stories;
mod traces;
mod usual_day;

use eval::source::RowBatch;
use model::{Labels, LogPage};
use ouro_insights::{
    HealthInput, HealthVerdict, InsightInput, LogSummary, MeasuredApplication, SummaryBuilder, judge_applications,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Lines with their time in seconds.
type TimedLines = Vec<(i64, String)>;

fn summarize(labels: &[(&str, &str)], lines: TimedLines, resolution: i64) -> Arc<LogSummary> {
    let mut page = LogPage::new(Labels::from_pairs(labels.iter().copied()));
    let mut builder = SummaryBuilder::default();
    for (second, text) in lines {
        text.lines().for_each(|line| page.push(second * 1_000_000_000, line, Labels::empty()));
    }
    builder.add_rows(RowBatch::Lines(page), resolution).expect("lines need no reading");
    Arc::new(builder.finish())
}

fn judge(
    summaries: &[Arc<LogSummary>],
    measured: &BTreeMap<String, MeasuredApplication>,
    now: i64,
) -> Vec<HealthVerdict> {
    judge_applications(&HealthInput { summaries, matchers: &[], measured, processes: &[], now })
}

fn input(summaries: &[Arc<LogSummary>]) -> InsightInput<'_> {
    InsightInput {
        summaries,
        complete_since: 0,
        matchers: &[],
        settings_url: "https://platform/{service_name}",
        read_event: &|_, _, _| Some("os.environ[name]".into()),
        reserve: &|_| true,
    }
}
