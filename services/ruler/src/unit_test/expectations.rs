//! Compares alerts and the results of queries with what a test expects. Each function describes the difference.

use super::format::{AlertExpectation, ExpectedSample, QueryExpectation};
use super::notation::format_value;
use crate::alert::AlertState;
use crate::group::RuleGroup;
use crate::memory::GroupMemory;
use crate::record::RecordedValue;
use crate::storage::memory_rows::MemoryRows;
use alerting::notifications::LabelMap;
use model::{Labels, RuleLanguage};
use std::collections::HashMap;
use std::sync::Arc;

/// Values that differ in their last bits can still round to different texts.
const RELATIVE_TOLERANCE: f64 = 1e-14;

pub fn check_alerts(
    expected: &AlertExpectation,
    groups: &[Arc<RuleGroup>],
    memories: &[GroupMemory],
) -> Option<String> {
    let name = &expected.alertname;
    if name.is_empty() {
        return Some(format!("the entry of alert_rule_test at {} needs an alertname", expected.eval_time));
    }
    let rules = groups.iter().zip(memories).flat_map(|(group, memory)| group.rules.iter().zip(&memory.rules));
    let alerts = rules.filter(|(rule, _)| rule.name == *name).flat_map(|(_, memory)| &memory.alerts);
    let firing = alerts.filter(|(_, alert)| alert.progress.state == AlertState::Firing);
    let show = |labels: &Labels, annotations: &LabelMap| format!("{labels} {}", Labels::from_pairs(annotations));
    let want = expected
        .exp_alerts
        .iter()
        .map(|alert| show(&Labels::from_pairs(&alert.exp_labels.0).with("alertname", name), &alert.exp_annotations.0));
    let got = firing.map(|(labels, alert)| show(labels, &alert.annotations));
    describe_difference(format!("alert {name} at {}", expected.eval_time), want.collect(), got.collect())
}

pub fn check_query(
    expected: &QueryExpectation,
    language: RuleLanguage,
    rows: &mut MemoryRows,
    start_ms: i64,
) -> Option<String> {
    let title = format!("{} at {}", expected.expr.trim(), expected.eval_time);
    let want = match expected.exp_samples.iter().map(ExpectedSample::parse).collect::<Result<Vec<_>, _>>() {
        Ok(want) => want,
        Err(why) => return Some(format!("{title}: {why}")),
    };
    let found = match rows.query_instant(language, &expected.expr, start_ms + expected.eval_time.0) {
        Ok(found) => found,
        Err(error) => return Some(format!("{title}: {error}")),
    };
    let wanted_values: HashMap<_, _> = want.iter().map(|(labels, value)| (labels, value)).collect();
    let show = |labels: &Labels, value: &RecordedValue| format!("{labels} {}", format_value(value));
    let got = found.into_iter().map(|(labels, value)| {
        let labels = Labels::from_pairs(labels);
        let close = wanted_values.get(&labels).copied().filter(|wanted| is_close(wanted, &value));
        show(&labels, close.unwrap_or(&value))
    });
    describe_difference(title, want.iter().map(|(labels, value)| show(labels, value)).collect(), got.collect())
}

fn is_close(wanted: &RecordedValue, got: &RecordedValue) -> bool {
    let floats = wanted.as_float().zip(got.as_float());
    floats.is_some_and(|(wanted, got)| (wanted - got).abs() < RELATIVE_TOLERANCE * wanted.abs())
}

fn describe_difference(title: String, want: Vec<String>, got: Vec<String>) -> Option<String> {
    let [want, got] = [want, got].map(|mut lines| {
        lines.sort();
        if lines.is_empty() { "nothing".to_owned() } else { lines.join("\n            ") }
    });
    (want != got).then(|| format!("{title}\n  expected: {want}\n  got:      {got}"))
}
