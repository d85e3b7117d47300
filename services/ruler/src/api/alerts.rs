//! The alerts and receivers of Alertmanager's API v2.

use super::request::{RulerRequest, RulerResponse, json_response};
use crate::dispatcher::DispatchReport;
use crate::error::RulerError;
use crate::runtime::{run_blocking, unix_millis};
use crate::sources::saved::SavedAlerting;
use axum::response::IntoResponse;
use model::{MatchOp, Matcher};
use notifications::{AlertRoute, LabelMap, MatcherSet, NotificationConfig, PostedAlert, format_time};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long a request waits for a ruler that is just taking its leases.
const OWNER_WAIT: Duration = Duration::from_secs(2);
const TOO_MANY_ALERTS: &str = "alerts were refused, since too many are firing (limits.notifications.max_alerts)";

struct TenantAlerts {
    saved: Arc<SavedAlerting>,
    config: Arc<NotificationConfig>,
    report: DispatchReport,
}

struct SelectedAlert<'a> {
    labels: &'a LabelMap,
    /// Those with the requested receiver.
    routes: Vec<&'a AlertRoute>,
    json: Value,
}

pub async fn list(request: RulerRequest) -> RulerResponse {
    let alerts = TenantAlerts::fetch(&request).await?;
    run_blocking(|| json_response(alerts.select(&request)?.into_iter().map(|alert| alert.json).collect()))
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

pub async fn list_groups(request: RulerRequest) -> RulerResponse {
    let alerts = TenantAlerts::fetch(&request).await?;
    run_blocking(|| {
        let mut groups: BTreeMap<_, Vec<Value>> = BTreeMap::new();
        for SelectedAlert { labels, routes, json } in alerts.select(&request)? {
            for route in routes {
                groups
                    .entry((route.group_labels(labels), &route.receiver, route.group_key(labels)))
                    .or_default()
                    .push(json.clone());
            }
        }
        let show =
            |((labels, name, _), alerts)| json!({ "labels": labels, "receiver": { "name": name }, "alerts": alerts });
        json_response(groups.into_iter().map(show).collect())
    })
}

/// Adds `integrations` and `lastError` to Alertmanager's format, for the web interface.
pub async fn list_receivers(request: RulerRequest) -> RulerResponse {
    let (TenantAlerts { config, report, .. }, settings) =
        (TenantAlerts::fetch(&request).await?, request.ruler.settings());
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
    let mut alerts = parse_alerts(&request)?;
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
    if wait_for_owner(&request, Some(alerts)).await?.is_full {
        Err(RulerError::invalid(TOO_MANY_ALERTS))
    } else {
        Ok(().into_response())
    }
}

/// For other rulers.
pub async fn call_own_dispatcher(request: RulerRequest) -> RulerResponse {
    let alerts = (!request.body.is_empty()).then(|| parse_alerts(&request)).transpose()?;
    json_response(json!(request.ruler.inner.services.dispatchers.call_own(&request.tenant, alerts).await?))
}

fn parse_alerts(request: &RulerRequest) -> Result<Vec<PostedAlert>, RulerError> {
    run_blocking(|| serde_json::from_slice(&request.body)).map_err(RulerError::invalid)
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
        Ok(TenantAlerts { config: request.ruler.inner.services.dispatchers.services.config(&saved), saved, report })
    }

    /// Applies the parameters `filter`, `receiver`, `active`, `silenced` and `inhibited`.
    fn select(&self, request: &RulerRequest) -> Result<Vec<SelectedAlert<'_>>, RulerError> {
        let filter = MatcherSet::try_from(request.parameter("filter")).map_err(RulerError::invalid)?;
        let receiver = request.parameter("receiver").pop().unwrap_or(".*".into());
        let receiver = Matcher::new("receiver", MatchOp::Regex, receiver).map_err(RulerError::invalid)?;
        let is_off =
            |name| request.parameter(name).iter().any(|value| value.eq_ignore_ascii_case("false") || value == "0");
        let (hidden, now) = (["active", "silenced", "inhibited"].map(is_off), unix_millis());
        let inhibitions = self.config.inhibitions(self.report.firing.iter().map(|alert| &alert.posted));
        let mut selected = Vec::new();
        for alert in self.report.firing.iter().filter(|alert| filter.matches(&alert.posted.labels)) {
            let labels = &alert.posted.labels;
            let silenced_by: Vec<_> = self
                .saved
                .silences
                .iter()
                .filter(|silence| silence.mutes(labels, now))
                .map(|silence| &silence.id)
                .collect();
            let inhibited_by = Vec::from_iter(inhibitions.find_source(labels).map(|source| format!("{source:016x}")));
            let is_active = silenced_by.is_empty() && inhibited_by.is_empty();
            let (mut json, mut routes) = (json!(alert.posted), self.config.route.find_routes(labels));
            let state = if is_active { "active" } else { "suppressed" };
            json["status"] = json!({ "state": state, "silencedBy": silenced_by, "inhibitedBy": inhibited_by });
            json["fingerprint"] = format!("{:016x}", alert.posted.fingerprint()).into();
            json["updatedAt"] = format_time(alert.updated_at).into();
            json["receivers"] = routes.iter().map(|route| json!({ "name": route.receiver })).collect();
            routes.retain(|route| receiver.matches(&route.receiver));
            let states = [is_active, !silenced_by.is_empty(), !inhibited_by.is_empty()];
            if !routes.is_empty()
                && !states.into_iter().zip(hidden).any(|(has_state, is_hidden)| has_state && is_hidden)
            {
                selected.push(SelectedAlert { labels, routes, json });
            }
        }
        Ok(selected)
    }
}
