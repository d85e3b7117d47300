//! How far the exact rules of a tenant are counted, as fields of Prometheus's rules API.

use crate::backend::RulerBackend;
use crate::group::{RuleGroup, RuleSpec, find_name_conflicts};
use crate::sources::RuleSet;
use alerting::notifications::format_time;
use control::catalog::counts::{CountDefinition, CountStatus, IncompleteRange};
use model::clock::unix_millis;
use model::{TenantId, TimeRange};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

const STATUS_PATH: &str = "/counts/status";
/// Queriers wait longer for rulers.
const STATUS_TIMEOUT: Duration = Duration::from_secs(5);

/// The maps are by the names of counts.
#[derive(Default)]
pub struct ExactStatuses {
    counts: BTreeMap<String, (CountDefinition, CountStatus)>,
    conflicts: BTreeMap<String, String>,
    /// Why there are no `counts`.
    pub warning: Option<String>,
}

#[derive(Clone, Copy)]
pub struct ExactRuleStatus<'s> {
    /// `None` until the catalog has the rule as it is now.
    count: Option<&'s (CountDefinition, CountStatus)>,
    conflict: Option<&'s String>,
}

impl ExactStatuses {
    /// Asks a querier only if the tenant has exact rules.
    pub async fn fetch(backend: &RulerBackend, rules: &RuleSet, tenant: &TenantId) -> ExactStatuses {
        let mut statuses = ExactStatuses::default();
        if !rules.groups_of(tenant).any(|(_, group)| group.is_exact) {
            return statuses;
        }

        statuses.conflicts = find_name_conflicts(rules.groups_of(tenant).map(|(_, group)| group));
        match backend.fetch_json(STATUS_PATH, tenant, STATUS_TIMEOUT).await {
            Ok(counts) => statuses.counts = counts,
            Err(error) => statuses.warning = Some(format!("the state of exact rules is unknown: {error}")),
        }
        statuses
    }

    /// Returns `None` unless the group is exact.
    pub fn find(&self, group: &RuleGroup, rule: &RuleSpec) -> Option<ExactRuleStatus<'_>> {
        if !group.is_exact {
            return None;
        }
        let name = rule.count_name();
        let count = self.counts.get(&name).filter(|(counted, _)| rule.is_counted_by(counted, group));
        Some(ExactRuleStatus { count, conflict: self.conflicts.get(&name) })
    }
}

impl ExactRuleStatus<'_> {
    /// Completes the JSON of a rule that was never evaluated.
    pub fn add_fields(self, rule: &mut Value) {
        rule["exact"] = json!({ "state": "unknown" });
        if let Some((definition, count)) = self.count {
            rule["health"] = json!("ok");
            rule["exact"] = json!({
                "state": if is_behind(definition, count) { "behind" } else { "current" },
                "lag": count.lag_ms as f64 / 1000.0,
                "uncountedLines": count.uncounted_lines,
                "series": count.series,
                "incomplete": Vec::from_iter(count.incomplete.iter().map(incomplete_json)),
                "kept": Vec::from_iter(count.kept.ranges().map(kept_json)),
            });
        }
        if let Some(error) = self.conflict.or(self.count.and_then(|(_, count)| count.error.as_ref())) {
            rule["health"] = json!("err");
            rule["lastError"] = json!(error);
        }
    }
}

/// Whether a finished interval lacks flushed lines. A rule that has just begun has no lag yet.
fn is_behind(definition: &CountDefinition, count: &CountStatus) -> bool {
    let Some(oldest_ms) = count.oldest_uncounted_ms else { return false };
    definition.sample_time(oldest_ms.saturating_mul(1_000_000)) <= unix_millis()
}

fn kept_json(intervals: TimeRange) -> Value {
    json!({ "start": format_time(intervals.min.saturating_sub(1)), "end": format_time(intervals.max) })
}

fn incomplete_json(range: &IncompleteRange) -> Value {
    json!({
        "start": format_time(range.start_ms), "end": format_time(range.end_ms),
        "cause": range.cause, "description": range.cause.description(),
    })
}
