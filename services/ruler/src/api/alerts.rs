//! The alerts and receivers of Alertmanager's API v2.

mod posted;

use super::request::{RulerRequest, RulerResponse, json_response};
use crate::dispatcher::DispatchReport;
use crate::error::RulerError;
use crate::runtime::TimeSlice;
use crate::sources::saved::SavedAlerting;
use axum::response::IntoResponse;
use model::clock::unix_millis;
use model::{MatchOp, Matcher};
use notifications::{
    AlertRoute, MatchCost, MatcherSet, NotificationConfig, PostedAlert, TrackedAlert, filter_budget, format_time,
};
use serde::Serialize;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long a request waits for a ruler that is just taking its leases.
const OWNER_WAIT: Duration = Duration::from_secs(2);
const TOO_MANY_ALERTS: &str = "alerts were refused, since too many are firing (limits.notifications.max_alerts)";
/// The maps of an alert and their spare capacity, beyond its `size_bytes`.
const ALERT_OVERHEAD_BYTES: usize = 1500;

struct TenantAlerts {
    saved: Arc<SavedAlerting>,
    config: Arc<NotificationConfig>,
    report: DispatchReport,
}

/// The parameters `filter`, `receiver`, `active`, `silenced` and `inhibited`.
struct AlertFilter {
    labels: MatcherSet,
    receiver: Matcher,
    /// Whether active, silenced and inhibited alerts are left out.
    hidden: [bool; 3],
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ShownAlert<'a> {
    #[serde(flatten)]
    posted: &'a PostedAlert,
    fingerprint: String,
    receivers: Vec<ReceiverName<'a>>,
    status: AlertStatus<'a>,
    updated_at: String,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct AlertStatus<'a> {
    inhibited_by: Vec<String>,
    silenced_by: Vec<&'a Option<String>>,
    state: &'static str,
}

#[derive(Serialize)]
struct ReceiverName<'a> {
    name: &'a str,
}

pub async fn list(request: RulerRequest) -> RulerResponse {
    let filter = AlertFilter::parse(&request)?;
    let mut answer = request.new_answer();
    let alerts = TenantAlerts::fetch(&request).await?;
    answer.push_raw("[")?;
    let write = |alert: ShownAlert<'_>, _| answer.begin_item().and_then(|()| answer.push(&alert));
    alerts.select(&filter, write).await?;
    answer.push_raw("]")?;
    answer.finish()
}

/// At the root, a client takes Ouro for the tenant's Alertmanager. If an external one has that job, the list would lack
/// its silences and the alerts of its other senders.
pub async fn list_at_root(request: RulerRequest) -> RulerResponse {
    let has_config = request.ruler.inner.services.dispatchers.services.has_operator_config()
        || request.fetch_saved().await?.config.is_some();
    if !has_config && !request.ruler.settings().alertmanagers.is_empty() {
        return Err(RulerError::NotFound("ask the external Alertmanager (ruler.alertmanagers)".into()));
    }
    list(request).await
}

/// An alert is in a group of each of its routes. It is serialized once, and copied when the answer is known to fit.
pub async fn list_groups(request: RulerRequest) -> RulerResponse {
    let filter = AlertFilter::parse(&request)?;
    let mut serialized = request.new_answer();
    let alerts = TenantAlerts::fetch(&request).await?;
    let mut groups = BTreeMap::<_, Vec<Range<usize>>>::new();
    let mut answer_bytes = 0;
    alerts
        .select(&filter, |alert, routes| {
            let start = serialized.as_ref().len();
            serialized.push(&alert)?;
            let range = start..serialized.as_ref().len();
            for route in routes {
                let labels = route.group_labels(&alert.posted.labels);
                answer_bytes += range.len();
                serialized.check_size(answer_bytes)?;
                request.memory.charge(size_of_val(labels.as_slice()) as u64)?;
                groups.entry((labels, &route.receiver, route.key_hash())).or_default().push(range.clone());
            }
            Ok(())
        })
        .await?;
    let mut answer = request.new_answer();
    answer.push_raw("[")?;
    for ((labels, name, _), members) in groups {
        answer.begin_item()?;
        answer.push_raw(r#"{"alerts":["#)?;
        for range in members {
            answer.begin_item()?;
            answer.push_raw(&serialized.as_ref()[range])?;
        }
        let labels = json!(BTreeMap::from_iter(labels));
        let receiver = json!(ReceiverName { name });
        answer.push_raw(format!(r#"],"labels":{labels},"receiver":{receiver}}}"#))?;
    }
    answer.push_raw("]")?;
    answer.finish()
}

/// Adds `integrations` and `lastError` to Alertmanager's format, for the web interface.
pub async fn list_receivers(request: RulerRequest) -> RulerResponse {
    let TenantAlerts { config, report, .. } = TenantAlerts::fetch(&request).await?;
    let settings = request.ruler.settings();
    let names = BTreeSet::from_iter(config.route.reachable_receivers(&settings.tenant_labels(&request.tenant)));
    let receivers = names.into_iter().map(|name| {
        let mut shown = json!({ "name": name, "integrations": config.integration_kinds(name) });
        let is_full = report.is_full && name == config.route.receiver;
        if let Some(why) = report.errors.get(name).map(String::as_str).or(is_full.then_some(TOO_MANY_ALERTS)) {
            shown["lastError"] = json!(why);
        }
        shown
    });
    let external =
        settings.alertmanagers.first().map(|_| json!({ "name": "external", "integrations": ["alertmanager"] }));
    json_response(receivers.chain(external).collect())
}

/// Takes alerts of other senders, such as a Prometheus.
pub async fn post(request: RulerRequest) -> RulerResponse {
    let mut alerts = posted::parse_alerts(&request.body, request.limits().notifications.max_alerts)?;
    // Each attempt to reach the dispatcher has a copy.
    request.memory.charge(2 * memory_bytes(&alerts))?;
    for alert in &mut alerts {
        alert.check().map_err(RulerError::invalid)?;
        alert.labels.extend(request.ruler.settings().tenant_labels(&request.tenant));
    }
    request.fetch_saved().await?;
    if !request.ruler.is_in_use() {
        return Err(RulerError::invalid(
            "no notifications are configured; set ruler.notifications.file, or POST /api/v1/alerts",
        ));
    }
    let report = wait_for_owner(&request, Some(alerts)).await?;
    let refusal = report.errors.into_values().next().or(report.is_full.then(|| TOO_MANY_ALERTS.into()));
    refusal.map_or(Ok(().into_response()), |why| Err(RulerError::Invalid(why)))
}

/// For other rulers.
pub async fn call_own_dispatcher(request: RulerRequest) -> RulerResponse {
    let alerts = (!request.body.is_empty()).then(|| serde_json::from_slice(&request.body));
    let alerts = alerts.transpose().map_err(RulerError::invalid)?;
    request.answer(&request.ruler.inner.services.dispatchers.call_own(&request.tenant, alerts).await?)
}

fn memory_bytes<'a>(alerts: impl IntoIterator<Item = &'a PostedAlert>) -> u64 {
    alerts.into_iter().map(|alert| (alert.size_bytes() + ALERT_OVERHEAD_BYTES) as u64).sum()
}

async fn wait_for_owner(
    request: &RulerRequest,
    alerts: Option<Vec<PostedAlert>>,
) -> Result<DispatchReport, RulerError> {
    let begun = Instant::now();
    loop {
        match request.ruler.inner.services.dispatchers.call_owner(&request.tenant, alerts.clone()).await {
            Err(_) if begun.elapsed() < OWNER_WAIT => tokio::time::sleep(OWNER_WAIT / 10).await,
            report => return report,
        }
    }
}

impl TenantAlerts {
    /// Fails rather than returning too few alerts, which a client that polls would take as resolved.
    async fn fetch(request: &RulerRequest) -> Result<TenantAlerts, RulerError> {
        let saved = request.fetch_saved().await?;
        let report =
            if request.ruler.is_in_use() { wait_for_owner(request, None).await? } else { DispatchReport::default() };
        request.memory.charge(memory_bytes(report.firing.iter().map(|alert| &alert.posted)))?;
        Ok(TenantAlerts { config: request.ruler.inner.services.dispatchers.services.config(&saved), saved, report })
    }

    /// Visits the alerts that pass the filter, each with those of its routes that have the requested receiver.
    async fn select<'a>(
        &'a self,
        filter: &AlertFilter,
        mut visit: impl FnMut(ShownAlert<'a>, Vec<&'a AlertRoute>) -> Result<(), RulerError>,
    ) -> Result<(), RulerError> {
        let now = unix_millis();
        let mut slice = TimeSlice::begin();
        // The dispatcher drops alerts that are too costly only at its next plan.
        let cost = MatchCost::new(&self.config, &self.saved.silences, now);
        let firing = Vec::from_iter(self.report.firing.iter().filter(|alert| cost.check(&alert.posted.labels).is_ok()));
        let posted = Vec::from_iter(firing.iter().map(|alert| &alert.posted));
        for (alert, inhibitor) in firing.into_iter().zip(self.config.find_inhibitors(&posted, now)) {
            slice.yield_if_over().await;
            if !filter.labels.matches(&alert.posted.labels) {
                continue;
            }
            let mut routes = self.config.route.find_routes(&alert.posted.labels);
            let shown = self.show(alert, inhibitor, &routes, now);
            routes.retain(|route| filter.receiver.matches(&route.receiver));
            if !routes.is_empty() && !filter.hides(&shown.status) {
                visit(shown, routes)?;
            }
        }
        Ok(())
    }

    fn show<'a>(
        &'a self,
        TrackedAlert { posted, updated_at }: &'a TrackedAlert,
        inhibitor: Option<&PostedAlert>,
        routes: &[&'a AlertRoute],
        now: i64,
    ) -> ShownAlert<'a> {
        let fingerprint = |alert: &PostedAlert| format!("{:016x}", alert.fingerprint());
        let silences = self.saved.silences.iter().filter(|silence| silence.mutes(&posted.labels, now));
        let silenced_by = Vec::from_iter(silences.map(|silence| &silence.id));
        let state = if silenced_by.is_empty() && inhibitor.is_none() { "active" } else { "suppressed" };
        ShownAlert {
            posted,
            fingerprint: fingerprint(posted),
            receivers: routes.iter().map(|route| ReceiverName { name: &route.receiver }).collect(),
            status: AlertStatus { inhibited_by: Vec::from_iter(inhibitor.map(fingerprint)), silenced_by, state },
            updated_at: format_time(*updated_at),
        }
    }
}

impl AlertFilter {
    fn parse(request: &RulerRequest) -> Result<AlertFilter, RulerError> {
        let labels = MatcherSet::parse_filter(request.parameter("filter")).map_err(RulerError::invalid)?;
        let receiver = request.parameter("receiver").pop().unwrap_or(".*".into());
        let receiver = Matcher::with_budget("receiver".into(), MatchOp::Regex, receiver, &mut filter_budget())
            .map_err(RulerError::invalid)?;
        let is_off =
            |name| request.parameter(name).iter().any(|value| value.eq_ignore_ascii_case("false") || value == "0");
        Ok(AlertFilter { labels, receiver, hidden: ["active", "silenced", "inhibited"].map(is_off) })
    }

    fn hides(&self, status: &AlertStatus<'_>) -> bool {
        let is_silenced = !status.silenced_by.is_empty();
        let is_inhibited = !status.inhibited_by.is_empty();
        let states = [!is_silenced && !is_inhibited, is_silenced, is_inhibited];
        states.into_iter().zip(self.hidden).any(|(has_state, is_hidden)| has_state && is_hidden)
    }
}
