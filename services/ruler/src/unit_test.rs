//! Runs promtool's unit tests for rules with the ruler's own evaluation. Tests can have log lines as input too.

mod format;
mod notation;

use crate::alert::AlertState;
use crate::error::RulerError;
use crate::evaluate::{GroupEvaluation, RuleEvaluator};
use crate::files::yaml::{self, YamlBounds};
use crate::files::{self, GroupOrigin};
use crate::group::{GroupSource, RuleGroup};
use crate::memory::GroupMemory;
use crate::memory_account::MemoryReservation;
use crate::settings::RulerSettings;
use crate::storage::{QueryTenants, RuleStorage};
use format::{AlertExpectation, QueryExpectation, RuleTestCase, RuleTestFile};
use model::{Labels, RuleLanguage, TenantId};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const MAX_EVALUATIONS: i64 = 1_000_000;

/// Returns a text for each expectation that is not met. With `RuleLanguage::LogQl`, rules without a type are LogQL.
pub async fn run_test_file(path: &Path, api: RuleLanguage) -> Result<Vec<String>, RulerError> {
    let invalid = |why| RulerError::File { place: path.display().to_string(), why };
    let text = files::read_text(path).map_err(invalid)?;
    let file: RuleTestFile = yaml::parse_yaml(&text, YamlBounds::FILE).map_err(|error| invalid(error.to_string()))?;
    let groups = load_groups(path, &file, api)?;
    let mut failures = Vec::new();
    for (n, case) in file.tests.iter().enumerate() {
        let name = case.name.clone().unwrap_or_else(|| format!("test {}", n + 1));
        let found = run_case(&file, case, &groups).await.unwrap_or_else(|why| vec![why]);
        failures.extend(found.into_iter().map(|why| format!("{name}: {why}")));
    }
    Ok(failures)
}

fn load_groups(path: &Path, file: &RuleTestFile, api: RuleLanguage) -> Result<Vec<Arc<RuleGroup>>, RulerError> {
    let tenant = &TenantId::anonymous();
    let interval = Duration::from_millis(file.step_ms() as u64);
    let mut groups = Vec::new();
    for pattern in file.rule_files.iter().map(|pattern| path.with_file_name(pattern)) {
        let matching = settings::matching_files(&pattern);
        for path in if matching.is_empty() { vec![pattern] } else { matching } {
            let origin = GroupOrigin {
                tenant,
                source: GroupSource::Api(api),
                file: "",
                place: path.display().to_string(),
                interval,
            };
            let text = files::read_text(&path).map_err(|why| origin.failure(why))?;
            groups.extend(origin.parse_file(&text)?.groups.into_iter().map(|(group, _)| group));
        }
    }
    groups.sort_by_key(|group| file.group_eval_order.iter().position(|name| *name == group.name));
    Ok(groups)
}

/// As in promtool, time begins at zero, and all groups are evaluated at `evaluation_interval`.
async fn run_case(file: &RuleTestFile, case: &RuleTestCase, groups: &[Arc<RuleGroup>]) -> Result<Vec<String>, String> {
    let step = file.step_ms();
    let end = case.end_ms();
    if end / step > MAX_EVALUATIONS {
        return Err(format!("it needs more than {MAX_EVALUATIONS} evaluations; raise evaluation_interval"));
    }
    let settings = RulerSettings {
        external_labels: case.external_labels.0.clone(),
        external_url: case.external_url.clone(),
        ..RulerSettings::default()
    };
    let evaluator = &RuleEvaluator::new(RuleStorage::Memory(case.load_rows(step)?.into()), settings, Arc::default());
    let mut memories: Vec<_> = groups.iter().map(|group| GroupMemory::restore(group, None)).collect();
    let mut failures = Vec::new();
    for time in (0..=end).step_by(step as usize) {
        for (group, memory) in groups.iter().zip(&mut memories) {
            GroupEvaluation { evaluator, group, lease: None, memory, saved_checkpoint: &mut None }
                .evaluate(time)
                .await
                .map_err(|error| error.to_string())?;
            if let Some((rule, why)) = group
                .rules
                .iter()
                .zip(&memory.rules)
                .find_map(|(rule, memory)| Some((rule, memory.view.error.as_ref()?)))
            {
                return Err(format!("rule {} at {}: {why}", rule.name, format::TestTime(time)));
            }
        }
        let due = case.alert_rule_test.iter().filter(|expected| (time..time + step).contains(&expected.eval_time.0));
        failures.extend(due.filter_map(|expected| check_alerts(expected, groups, &memories)));
    }
    for (language, expected) in case.queries() {
        failures.extend(
            check_query(&evaluator.storage, language, expected)
                .await
                .map_err(|why| format!("{}: {why}", expected.expr))?,
        );
    }
    Ok(failures)
}

fn check_alerts(expected: &AlertExpectation, groups: &[Arc<RuleGroup>], memories: &[GroupMemory]) -> Option<String> {
    let name = &expected.alertname;
    let rules = groups.iter().zip(memories).flat_map(|(group, memory)| group.rules.iter().zip(&memory.rules));
    let alerts = rules.filter(|(rule, _)| rule.name == *name).flat_map(|(_, memory)| &memory.alerts);
    let firing = alerts.filter(|(_, alert)| alert.progress.state == AlertState::Firing);
    let show = |labels: &Labels, annotations: &notifications::LabelMap| {
        format!("{labels} {}", Labels::from_pairs(annotations))
    };
    let want = expected
        .exp_alerts
        .iter()
        .map(|alert| show(&Labels::from_pairs(&alert.exp_labels.0).with("alertname", name), &alert.exp_annotations.0));
    let got = firing.map(|(labels, alert)| show(labels, &alert.annotations));
    describe_difference(format!("alert {name} at {}", expected.eval_time), want.collect(), got.collect())
}

async fn check_query(
    storage: &RuleStorage,
    language: RuleLanguage,
    expected: &QueryExpectation,
) -> Result<Option<String>, String> {
    let show = |labels: Labels, value| format!("{labels} {}", notation::format_value(&value));
    let tenants = QueryTenants { owner: &TenantId::anonymous(), sources: &[] };
    let found = storage
        .query_instant(tenants, language, &expected.expr, expected.eval_time.0, &mut MemoryReservation::default())
        .await
        .map_err(|error| error.to_string())?;
    let got = found.into_iter().map(|(labels, value)| show(Labels::from_pairs(labels), value));
    let want = expected.exp_samples.iter().map(|sample| sample.parse().map(|(labels, value)| show(labels, value)));
    Ok(describe_difference(
        format!("{} at {}", expected.expr.trim(), expected.eval_time),
        want.collect::<Result<_, _>>()?,
        got.collect(),
    ))
}

fn describe_difference(title: String, want: Vec<String>, got: Vec<String>) -> Option<String> {
    let [want, got] = [want, got].map(|mut lines| {
        lines.sort();
        if lines.is_empty() { "nothing".to_owned() } else { lines.join("\n            ") }
    });
    (want != got).then(|| format!("{title}\n  expected: {want}\n  got:      {got}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn run(path: &str) -> Vec<String> {
        run_test_file(&Path::new(env!("CARGO_MANIFEST_DIR")).join(path), RuleLanguage::PromQl).await.expect(path)
    }

    #[tokio::test]
    async fn shipped_rules_pass_their_tests() {
        // promtool runs the long tests of this set.
        let own = include_str!("../../../deploy/alerts/ouro.yaml");
        files::lint_text(Path::new("ouro.yaml"), own, RuleLanguage::PromQl).expect("valid");
        for set in ["application", "kubernetes"] {
            assert_eq!(run(&format!("../../deploy/alerts/{set}.test.yaml")).await.join("\n"), "");
        }
    }

    #[tokio::test]
    async fn only_wrong_expectations_fail() {
        let want = [
            "wrong: alert Errors at 1m\n  expected: {alertname=\"Errors\"} {}\n  got:      nothing",
            "wrong: 1 + 1 at 0s\n  expected: {} 3\n  got:      {} 2",
        ];
        assert_eq!(run("tests/fixtures/logs.test.yaml").await, want);
    }
}
