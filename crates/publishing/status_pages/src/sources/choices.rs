//! What the editor offers of a tenant, so that nobody types a query.

use super::PageSources;
use crate::definition::{ChosenApplication, PanelUnit, SHOWN_DAYS};
use crate::error::PageError;
use control::catalog::counts::CountOutput;
use counts::figures::{DAY_MS, FigureQuery, FigureStep, ResourceKind};
use logql::LogqlExpr;
use logql::ast::{MetricExpr, RangeOp};
use model::clock::unix_millis;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use tenancy::{ReadAccess, TenantAccess};

#[derive(Default, Serialize)]
pub struct TenantChoices {
    applications: BTreeSet<String>,
    /// The present name for each former one that a page may have.
    renamed: BTreeMap<String, String>,
    /// By the name of the metric.
    counts: BTreeMap<String, CountChoice>,
    /// Whether a page could show its capacity.
    has_hosts: bool,
}

#[derive(Default, Serialize)]
struct CountChoice {
    labels: BTreeSet<String>,
    unit: PanelUnit,
}

impl PageSources {
    /// Refuses a name that is a near miss of a known one. Other unknown names may belong to future applications.
    pub(crate) async fn check_spelling(&self, chosen: &[&ChosenApplication]) -> Result<(), PageError> {
        for tenant in BTreeSet::from_iter(chosen.iter().map(|one| &one.tenant)) {
            let admitted = self.admit(tenant)?;
            let mut known = self.list_applications(&admitted).await?;
            known.extend(self.services.read_declarations(tenant).await?.into_keys());
            known.extend(self.services.read_former_names(tenant).await?.iter().map(|(former, _)| former.clone()));

            for one in chosen.iter().filter(|one| one.tenant == *tenant && !known.contains(&one.application)) {
                let name = &one.application;
                if let Some(meant) = known.iter().find(|other| is_misspelling(name, other)) {
                    let why = format!("{tenant} has no service {name:?}; did you mean {meant:?}?");
                    return Err(PageError::Invalid(format!("{why} A new one can be added once it has sent data")));
                }
            }
        }
        Ok(())
    }

    async fn list_applications(&self, admitted: &TenantAccess<ReadAccess>) -> Result<BTreeSet<String>, PageError> {
        let PageSources { services, judge, .. } = self;
        let now_ms = unix_millis();
        let mut statuses = judge.read_stored_statuses(admitted, now_ms / 1000).await?;
        if statuses.is_empty() {
            statuses = judge.judge_applications(admitted, now_ms / 1000).await?;
        }
        let mut applications = BTreeSet::from_iter(statuses.into_iter().map(|status| status.name));
        let query = FigureQuery::new(now_ms - SHOWN_DAYS * DAY_MS, now_ms, FigureStep::Whole);
        match services.read_figures(admitted, &query).await {
            Ok(figures) => applications.extend(figures.applications.into_keys()),
            Err(error) if applications.is_empty() => return Err(error.into()),
            // The running applications can still be chosen, and the preview shows this error.
            Err(_) => {}
        }
        Ok(applications)
    }

    pub(crate) async fn list_choices(&self, admitted: &TenantAccess<ReadAccess>) -> Result<TenantChoices, PageError> {
        let PageSources { querier, services, .. } = self;
        let now_ms = unix_millis();
        let applications = self.list_applications(admitted).await?;
        let mut choices = TenantChoices { applications, ..TenantChoices::default() };
        for (former, present) in services.read_former_names(admitted.tenant()).await?.iter() {
            // An entry with this name would show the renamed service, and not the application.
            choices.applications.remove(former);
            choices.renamed.insert(former.clone(), present.clone());
        }

        let query = FigureQuery::new(now_ms - SHOWN_DAYS * DAY_MS, now_ms, FigureStep::Whole);
        if let Ok(resources) = services.counts.read_resources(admitted, &query).await {
            choices.has_hosts = resources.steps.by_key.keys().any(|key| key.kind == ResourceKind::Host);
        }

        let tenant = admitted.tenant();
        let kept = querier.newest_catalog().await?.tenant_counts(tenant).cloned().unwrap_or_default();
        for rule in kept.rules.values() {
            for output in &rule.outputs {
                let choice = choices.counts.entry(output.record.clone()).or_default();
                if !choice.add_output(output) {
                    let stored = querier.list_metric_labels(admitted, &output.record, now_ms - 2 * DAY_MS).await?;
                    choice.labels.extend(stored);
                }
                choice.labels.retain(|label| !label.starts_with("__"));
            }
        }
        Ok(choices)
    }
}

impl CountChoice {
    /// Returns whether the expression names all of its labels.
    fn add_output(&mut self, output: &CountOutput) -> bool {
        self.labels.extend(output.labels.keys().cloned());
        let Ok(LogqlExpr::Metric(expr)) = logql::parse_stored(&output.expr) else { return false };
        if expr.first_range().is_some_and(|range| range.op == RangeOp::Bytes) {
            self.unit = PanelUnit::Bytes;
        }

        let MetricExpr::Aggregation(sum) = &expr else { return false };
        let Some(grouping) = &sum.grouping else { return true };
        if !grouping.without {
            self.labels.extend(grouping.labels.clone());
        }
        !grouping.without
    }
}

/// Whether the names differ only in case, or in one letter or swap. Numbered and very short names are alike on purpose.
fn is_misspelling(name: &str, known: &str) -> bool {
    let digits = |text: &str| text.matches(char::is_numeric).collect::<String>();
    let max_distance = usize::from(name.len().max(known.len()) > 3);
    name.len().abs_diff(known.len()) <= char::MAX.len_utf8()
        && digits(name) == digits(known)
        && strsim::osa_distance(&name.to_lowercase(), &known.to_lowercase()) <= max_distance
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_near_misses_are_misspellings() {
        for (name, known) in [("shpo", "shop"), ("shopp", "shop"), ("sho", "shop"), ("API", "api"), ("a_bc", "a-bc")] {
            assert!(is_misspelling(name, known), "{name}");
        }
        for (name, known) in [("web-2", "web-1"), ("shop2", "shop"), ("app", "api"), ("blog", "shop")] {
            assert!(!is_misspelling(name, known), "{name}");
        }
    }
}
