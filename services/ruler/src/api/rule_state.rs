//! The state of rules and their alerts, in the format of Prometheus.

mod params;

use super::request::{RulerRequest, RulerResponse, json_response};
use crate::backend::call_ruler;
use crate::error::RulerError;
use crate::group::{RuleGroup, RuleSpec};
use crate::ruler::Ruler;
use crate::view::{AlertView, GroupView, GroupViews, RuleView};
use model::{Role, Signal, TenantId};
use notifications::format_time;
use params::RulesParams;
use serde_json::{Value, json};
use std::sync::Arc;

/// For other rulers.
pub async fn list_own_groups(request: RulerRequest) -> RulerResponse {
    json_response(json!(request.ruler.own_views(&request.tenant)))
}

pub async fn list_rules(RulerRequest { ruler, tenant, parts, .. }: RulerRequest) -> RulerResponse {
    let params = RulesParams::parse(parts.uri.query().unwrap_or_default()).map_err(RulerError::Invalid)?;
    let (views, mut warnings) = collect_views(&ruler, &tenant).await;
    let rules = ruler.inner.sources.current();
    warnings.extend(rules.groups_of(&tenant).flat_map(|(_, group)| group.warnings.clone()));
    warnings.extend(rules.file_faults.iter().filter(|(owner, _)| *owner == tenant).map(|(_, why)| why.clone()));
    let groups = rules.groups_of(&tenant).map(|(_, group)| group).filter(|group| params.matches_group(group));
    let shown: Vec<(String, Value)> = groups
        .filter_map(|group| {
            let view = views.get(&group.key().1);
            let rules: Vec<Value> = (0..group.rules.len())
                .filter(|n| params.matches_rule(&group.rules[*n]))
                .map(|n| rule_json(&group.rules[n], view.and_then(|view| view.rules.get(n)), params.with_alerts))
                .collect();
            // Groups without matching rules are omitted if there is a filter.
            (!rules.is_empty() || !params.has_rule_filter())
                .then(|| (params::group_token(group), group_json(group, view, rules)))
        })
        .collect();
    match params.page(shown) {
        Ok((groups, None)) => success(json!({ "groups": groups }), &warnings),
        Ok((groups, Some(token))) => success(json!({ "groups": groups, "groupNextToken": token }), &warnings),
        Err(why) => Err(RulerError::Invalid(why)),
    }
}

pub async fn list_alerts(RulerRequest { ruler, tenant, .. }: RulerRequest) -> RulerResponse {
    let (views, warnings) = collect_views(&ruler, &tenant).await;
    let alerts = views.values().flat_map(|group| &group.rules).flat_map(|rule| &rule.alerts);
    success(json!({ "alerts": alerts.map(alert_json).collect::<Vec<_>>() }), &warnings)
}

/// Returns the state of all groups of a tenant from all rulers, and a warning for each ruler that did not answer.
async fn collect_views(ruler: &Ruler, tenant: &TenantId) -> (GroupViews, Vec<String>) {
    let (mut views, mut warnings) = (ruler.own_views(tenant), Vec::new());
    let others = ruler.inner.backend.other_members(Role::Ruler).into_iter();
    let requests = others
        .map(|(name, link)| async move { (name, call_ruler::<GroupViews>(link, "/ruler/groups", tenant, None).await) });
    for (name, answer) in futures::future::join_all(requests).await {
        match answer {
            // While a group moves, two rulers can return it. Use the later evaluation.
            Ok(theirs) => theirs.into_iter().for_each(|(key, view)| {
                let known = views.get(&key).map_or(-1, |known| known.evaluated);
                if view.evaluated > known {
                    views.insert(key, view);
                }
            }),
            Err(why) => warnings.push(format!("ruler {name} did not return the state of its groups: {why}")),
        }
    }
    (views, warnings)
}

fn group_json(group: &Arc<RuleGroup>, view: Option<&GroupView>, rules: Vec<Value>) -> Value {
    let (took, evaluated) = view.map_or((0.0, 0), |view| (view.took, view.evaluated));
    let mut shown = json!({
        "name": group.name, "file": group.file, "rules": rules, "interval": group.interval.as_secs_f64(),
        "limit": group.limit, "evaluationTime": took, "lastEvaluation": format_time(evaluated),
    });
    if let Some(source) = group.source.name() {
        shown["source"] = json!(source);
    }
    if !group.source_tenants.is_empty() {
        shown["sourceTenants"] = json!(group.source_tenants);
    }
    shown
}

fn rule_json(rule: &RuleSpec, view: Option<&RuleView>, with_alerts: bool) -> Value {
    let unknown = RuleView::default();
    let view = view.unwrap_or(&unknown);
    let mut shown = json!({
        "name": rule.name, "query": rule.printed_expr, "health": view.health(), "evaluationTime": view.took,
        "lastEvaluation": format_time(view.evaluated), "type": if rule.alerting.is_some() { "alerting" } else { "recording" },
    });
    if rule.alerting.is_some() || !rule.labels.is_empty() {
        shown["labels"] = json!(rule.labels);
    }
    if rule.signal == Signal::Logs {
        shown["signal"] = json!(rule.signal);
    }
    if let Some(error) = &view.error {
        shown["lastError"] = json!(error);
    }
    if let Some(alerting) = &rule.alerting {
        let firing = view.alerts.iter().any(|alert| alert.state == crate::alert::AlertState::Firing);
        let state = if firing {
            "firing"
        } else if view.alerts.is_empty() {
            "inactive"
        } else {
            "pending"
        };
        shown["state"] = json!(state);
        shown["duration"] = json!(alerting.hold_duration.as_secs_f64());
        shown["keepFiringFor"] = json!(alerting.keep_firing_for.as_secs_f64());
        shown["annotations"] = json!(alerting.annotations);
        shown["alerts"] = match with_alerts {
            true => view.alerts.iter().map(alert_json).collect(),
            false => json!([]),
        };
    }
    shown
}

fn alert_json(alert: &AlertView) -> Value {
    let mut shown = json!({
        "labels": alert.labels, "annotations": alert.annotations, "state": alert.state,
        "activeAt": format_time(alert.active_at), "value": alert.value,
    });
    if let Some(since) = alert.keep_since {
        shown["keepFiringSince"] = json!(format_time(since));
    }
    shown
}

fn success(data: Value, warnings: &[String]) -> RulerResponse {
    let mut answer = json!({ "status": "success", "data": data });
    if !warnings.is_empty() {
        answer["warnings"] = json!(warnings);
    }
    json_response(answer)
}

#[cfg(test)]
mod tests;
