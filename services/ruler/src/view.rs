//! The state of groups and rules, as rulers exchange it and as the API returns it.

use crate::alert::{AlertState, AlertsByLabels, sort_by_labels};
use alerting::templates::label_map;
use model::go_float;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// Groups by file and name.
pub type GroupViews = BTreeMap<String, Arc<GroupView>>;
/// The task of a group replaces the view after each evaluation.
pub type SharedGroupView = Arc<Mutex<Arc<GroupView>>>;

#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct GroupView {
    /// The duration of the last evaluation in seconds.
    pub took: f64,
    /// The time of the last evaluation in Unix milliseconds, or zero if there was none.
    pub evaluated: i64,
    pub rules: Vec<RuleView>,
}

#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct RuleView {
    pub took: f64,
    pub evaluated: i64,
    /// The error of the last evaluation.
    pub error: Option<String>,
    pub alerts: Vec<AlertView>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AlertView {
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
    pub state: AlertState,
    pub active_at: i64,
    pub keep_since: Option<i64>,
    /// The value in the format of Prometheus.
    pub value: String,
}

impl RuleView {
    /// Returns `ok`, `err`, or `unknown` before the first evaluation, as in Prometheus.
    pub fn health(&self) -> &'static str {
        match (&self.error, self.evaluated) {
            (Some(_), _) => "err",
            (None, 0) => "unknown",
            (None, _) => "ok",
        }
    }
}

/// Returns the pending and firing alerts, sorted by labels.
pub fn alert_views(alerts: &AlertsByLabels) -> Vec<AlertView> {
    let mut active: Vec<_> = alerts.iter().filter(|(_, alert)| alert.is_active()).collect();
    sort_by_labels(&mut active);
    let view = |(labels, alert): (&model::Labels, &crate::alert::RuleAlert)| AlertView {
        labels: label_map(labels),
        annotations: alert.annotations.clone(),
        state: alert.progress.state,
        active_at: alert.progress.active_at,
        keep_since: alert.progress.keep_since,
        value: go_float::scientific(alert.value, None),
    };
    active.into_iter().map(view).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_written_as_prometheus_does() {
        for (value, want) in
            [(1.0, "1e+00"), (0.0, "0e+00"), (-1234.5, "-1.2345e+03"), (1e-7, "1e-07"), (1e123, "1e+123")]
        {
            assert_eq!(go_float::scientific(value, None), want);
        }
    }
}
