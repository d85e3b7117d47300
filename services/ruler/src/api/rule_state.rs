//! The state of rules and their alerts, in the format of Prometheus.

mod params;

use super::data_source::RuleSelection;
use super::request::{RulerRequest, RulerResponse};
use crate::backend::call_ruler;
use crate::error::RulerError;
use crate::exact_rules::status::{ExactRuleStatus, ExactStatuses};
use crate::group::{RuleGroup, RuleSpec};
use crate::runtime::TimeSlice;
use crate::view::{AlertView, GroupView, GroupViews, RuleView};
use alerting::notifications::format_time;
use eval::tenant_label::TENANT_LABEL;
use futures::future::{join_all, try_join_all};
use model::{Role, RuleLanguage, TenantId};
use params::RulesParams;
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

/// The memory of parsed views, for each byte of their JSON.
const VIEW_BYTES_PER_BYTE: u64 = 8;

/// In a list for several tenants, the value of the label that tells them apart.
type TenantLabel<'a> = Option<&'a str>;
type RuleFields<'a> = (&'a RuleSpec, Option<&'a RuleView>, Option<ExactRuleStatus<'a>>, TenantLabel<'a>);

#[derive(Serialize)]
struct SuccessAnswer<T> {
    data: T,
    status: &'static str,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct GroupPage<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    group_next_token: Option<String>,
    groups: Vec<ShownGroup<'a>>,
}

/// Groups and rules are converted only while they are written: as trees they take many times their size.
#[derive(Serialize)]
struct ShownGroup<'a> {
    #[serde(flatten, serialize_with = "write_group")]
    fields: (&'a RuleGroup, Option<&'a GroupView>),
    rules: Vec<ShownRule<'a>>,
}

#[derive(Serialize)]
struct ShownRule<'a> {
    #[serde(flatten)]
    alerts: Option<ShownAlerts<'a>>,
    #[serde(flatten, serialize_with = "write_rule")]
    fields: RuleFields<'a>,
}

/// Alerts can be many, so each is converted only while it is written.
#[derive(Serialize)]
struct ShownAlerts<'a> {
    #[serde(serialize_with = "write_alerts")]
    alerts: Vec<(&'a AlertView, TenantLabel<'a>)>,
}

/// For other rulers.
pub async fn list_own_groups(request: RulerRequest) -> RulerResponse {
    request.answer(&request.ruler.own_views(&request.tenant))
}

pub async fn list_rules(request: RulerRequest) -> RulerResponse {
    let params = RulesParams::parse(request.parts.uri.query().unwrap_or_default()).map_err(RulerError::Invalid)?;
    let selection = RuleSelection::of_request(&request)?;
    let all = request.ruler.inner.sources.current();
    let mut warnings = Vec::new();
    let exact = request.tenants.iter().map(|tenant| ExactStatuses::fetch(&request.ruler.inner.backend, &all, tenant));
    let (views, exact) = tokio::join!(collect_views(&request, &mut warnings), join_all(exact));
    let mut states = Vec::new();
    for ((tenant, views), exact) in views?.into_iter().zip(exact) {
        warnings.extend(exact.warning.clone());
        warnings.extend(all.groups_of(tenant).flat_map(|(_, group)| group.warnings.clone()));
        warnings.extend(all.file_faults.iter().filter(|(owner, _)| owner == tenant).map(|(_, why)| why.clone()));
        states.push((tenant, views, exact));
    }

    let mut shown = Vec::new();
    let mut slice = TimeSlice::begin();
    for (tenant, views, exact) in &states {
        let label = tenant_label(&request, tenant);
        for ((_, name), group) in all.groups_of(tenant) {
            if !selection.has_group(group) || !params.matches_group(group) {
                continue;
            }
            let view = views.get(name).map(|view| &**view);
            let mut rules = Vec::new();
            for (n, rule) in group.rules.iter().enumerate() {
                slice.yield_if_over().await;
                if selection.has_rule(group, rule) && params.matches_rule(rule, label) {
                    let view = view.and_then(|view| view.rules.get(n));
                    rules.push(show_rule((rule, view, exact.find(group, rule), label), params.with_alerts));
                }
            }
            // Groups without matching rules are omitted if there is a filter.
            if !rules.is_empty() || !params.has_rule_filter() {
                shown.push((params::group_token(group, label), ShownGroup { fields: (group, view), rules }));
            }
        }
    }
    let (groups, group_next_token) = params.page(shown).map_err(RulerError::Invalid)?;
    request.answer(&SuccessAnswer { data: GroupPage { group_next_token, groups }, status: "success", warnings })
}

pub async fn list_alerts(request: RulerRequest) -> RulerResponse {
    let selection = RuleSelection::of_request(&request)?;
    let mut warnings = Vec::new();
    let states = collect_views(&request, &mut warnings).await?;

    let mut alerts = Vec::new();
    for (tenant, views) in &states {
        let own = match selection {
            RuleSelection::All => views.values().flat_map(|group| &group.rules).flat_map(|rule| &rule.alerts).collect(),
            RuleSelection::DataSource(_) => select_alerts(&request, tenant, views, selection),
        };
        alerts.extend(own.into_iter().map(|alert| (alert, tenant_label(&request, tenant))));
    }
    request.answer(&SuccessAnswer { data: ShownAlerts { alerts }, status: "success", warnings })
}

fn tenant_label<'t>(request: &RulerRequest, tenant: &'t TenantId) -> TenantLabel<'t> {
    if request.tenants.len() > 1 { Some(tenant.as_str()) } else { None }
}

fn select_alerts<'v>(
    request: &RulerRequest,
    tenant: &TenantId,
    views: &'v GroupViews,
    selection: RuleSelection,
) -> Vec<&'v AlertView> {
    let all = request.ruler.inner.sources.current();
    let mut alerts = Vec::new();
    for ((_, name), group) in all.groups_of(tenant) {
        let Some(view) = views.get(name) else { continue };
        for (rule, state) in group.rules.iter().zip(&view.rules) {
            if selection.has_rule(group, rule) {
                alerts.extend(&state.alerts);
            }
        }
    }
    alerts
}

/// Asks for all tenants at once, so that a silent ruler costs one timeout.
async fn collect_views<'r>(
    request: &'r RulerRequest,
    warnings: &mut Vec<String>,
) -> Result<Vec<(&'r TenantId, GroupViews)>, RulerError> {
    let collected = try_join_all(request.tenants.iter().map(|tenant| collect_tenant_views(request, tenant))).await?;
    let mut states = Vec::new();
    for (tenant, (views, missing)) in request.tenants.iter().zip(collected) {
        states.push((tenant, views));
        warnings.extend(missing);
    }
    Ok(states)
}

/// Returns the state of all groups of a tenant from all rulers, and a warning for each ruler that did not answer.
async fn collect_tenant_views(
    request: &RulerRequest,
    tenant: &TenantId,
) -> Result<(GroupViews, Vec<String>), RulerError> {
    let RulerRequest { ruler, memory, .. } = request;
    let mut warnings = Vec::new();
    let mut views = ruler.own_views(tenant);
    let others = ruler.inner.backend.other_members(Role::Ruler).into_iter();
    let requests =
        others.map(|(name, link)| async move { (name, call_ruler(link, "/ruler/groups", tenant, None).await) });
    for (name, answer) in join_all(requests).await {
        memory.charge(answer.as_ref().map_or(0, |json| json.len() as u64 * VIEW_BYTES_PER_BYTE))?;
        match answer.and_then(|json| serde_json::from_slice::<GroupViews>(&json).map_err(|error| error.to_string())) {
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
    Ok((views, warnings))
}

fn group_json(group: &RuleGroup, view: Option<&GroupView>) -> Value {
    let (took, evaluated) = view.map_or((0.0, 0), |view| (view.took, view.evaluated));
    let mut shown = json!({
        "name": group.name, "file": group.file, "interval": group.interval.as_secs_f64(),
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

fn show_rule(fields: RuleFields<'_>, with_alerts: bool) -> ShownRule<'_> {
    let (rule, view, _, tenant) = fields;
    let mut alerts = Vec::new();
    if with_alerts && let Some(view) = view {
        alerts.extend(view.alerts.iter().map(|alert| (alert, tenant)));
    }
    ShownRule { alerts: rule.alerting.is_some().then_some(ShownAlerts { alerts }), fields }
}

fn with_tenant(mut shown: Value, tenant: TenantLabel<'_>) -> Value {
    if let Some(tenant) = tenant {
        shown["labels"][TENANT_LABEL] = json!(tenant);
    }
    shown
}

fn rule_json(rule: &RuleSpec, view: Option<&RuleView>) -> Value {
    let unknown = RuleView::default();
    let view = view.unwrap_or(&unknown);
    let mut shown = json!({
        "name": rule.name, "query": rule.shown_expr(), "health": view.health(), "evaluationTime": view.took,
        "lastEvaluation": format_time(view.evaluated), "type": if rule.alerting.is_some() { "alerting" } else { "recording" },
    });
    if rule.alerting.is_some() || !rule.labels.is_empty() {
        shown["labels"] = json!(rule.labels);
    }
    if rule.language == RuleLanguage::LogQl {
        shown["signal"] = json!(rule.language);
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

fn write_group<S: Serializer>(
    (group, view): &(&RuleGroup, Option<&GroupView>),
    serializer: S,
) -> Result<S::Ok, S::Error> {
    group_json(group, *view).serialize(serializer)
}

fn write_rule<S: Serializer>((rule, view, exact, tenant): &RuleFields<'_>, serializer: S) -> Result<S::Ok, S::Error> {
    let mut shown = with_tenant(rule_json(rule, *view), *tenant);
    if let Some(exact) = exact {
        exact.add_fields(&mut shown);
    }
    shown.serialize(serializer)
}

fn write_alerts<S: Serializer>(alerts: &[(&AlertView, TenantLabel<'_>)], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(alerts.iter().map(|(alert, tenant)| with_tenant(alert_json(alert), *tenant)))
}

#[cfg(test)]
mod tests;
