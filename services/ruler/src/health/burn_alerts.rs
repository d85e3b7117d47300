//! The alerts of error budgets that burn fast.
//!
//! They go down the tenant's routes. For subscribers, a burn is part of the application's outage, or begins one.

use super::outage_alerts::{AlertTemplate, application_of};
use crate::evaluate::outgoing_labels;
use alerting::notifications::{BURN_ALERT_NAME, END_REASON_ANNOTATION, LabelMap, PostedAlert};
use insights::{ApplicationHealth, BurnVerdict, TenantStatus};
use model::Labels;
use model::percent::encode_query;
use std::collections::{BTreeMap, BTreeSet};
use wire::discover::SERVICE_NAME;

const BURN_BADGE: &str = "burning its error budget";
const REMOVAL_REASON: &str = "Its objective or its service was removed. The trouble may go on.";
/// The alert of a short outage can begin this long after its end.
const BURN_DELAY_SECONDS: i64 = 120;

/// Returns the alerts to post: each of `firing`, prolonged or ended, and those of new burns.
pub fn advance_burns(
    firing: Vec<PostedAlert>,
    status: Option<&TenantStatus>,
    template: &AlertTemplate<'_>,
) -> Vec<PostedAlert> {
    let Some(TenantStatus { applications, burns: Some(burns), objectives, .. }) = status else {
        return firing.into_iter().map(|alert| template.prolong(alert)).collect();
    };

    let mut alerts = Vec::new();
    let reported = BTreeSet::from_iter(firing.iter().map(application_of));
    for (name, verdict) in burns {
        if let BurnVerdict::Burning { description } = verdict
            && !reported.contains(name.as_str())
        {
            alerts.push(begin_burn(name, description, template));
        }
    }

    let tiles = BTreeSet::from_iter(applications.iter().map(|one| one.name.as_str()));
    for mut alert in firing {
        let name = application_of(&alert);
        let has_tile = tiles.contains(name);
        let verdict = burns.get(name);
        if objectives.as_ref().is_some_and(|names| !names.contains(name)) {
            alert.annotations.insert(END_REASON_ANNOTATION.into(), REMOVAL_REASON.into());
        }
        if let Some(BurnVerdict::Burning { description }) = verdict {
            alert.annotations.insert("description".into(), description.clone());
        }
        alerts.push(if verdict.is_some() { template.prolong(alert) } else { template.end(alert, has_tile) });
    }
    alerts
}

pub fn has_burning_budget(status: &TenantStatus) -> bool {
    status.burns.iter().flatten().any(|(_, verdict)| matches!(verdict, BurnVerdict::Burning { .. }))
}

/// Returns the status that outages follow, in which an application is broken while its burn alert fires. The long windows
/// of that alert outlast an outage, so it no longer counts once the application has recovered.
pub fn count_burns_as_failures(status: &TenantStatus, alerts: &[PostedAlert], now_ms: i64) -> TenantStatus {
    let firing = alerts.iter().filter(|alert| alert.is_firing(now_ms));
    let firing = BTreeMap::from_iter(firing.map(|alert| (application_of(alert), alert)));

    let mut status = status.clone();
    for application in &mut status.applications {
        let Some(alert) = firing.get(application.name.as_str()) else { continue };
        let recovered = status.outages.get(&application.name).and_then(|evidence| evidence.recovered);
        let verdict = status.burns.as_ref().and_then(|burns| burns.get(&application.name));
        let is_fading = !matches!(verdict, Some(BurnVerdict::Burning { .. }))
            && recovered.is_some_and(|second| second >= alert.starts_at / 1000 - BURN_DELAY_SECONDS);
        if !application.health.is_broken() && !is_fading {
            application.health = ApplicationHealth::Failing;
            application.badge = BURN_BADGE.to_owned();
            let details = application.details.get_or_insert_default();
            details.reason = alert.annotations.get("description").cloned();
            // One alert can last through several outages.
            details.since = Some((alert.starts_at / 1000).max(now_ms / 1000 - BURN_DELAY_SECONDS));
            status.outages.entry(application.name.clone()).or_default().is_only_burning = true;
        }
    }
    status
}

fn begin_burn(name: &str, description: &str, template: &AlertTemplate<'_>) -> PostedAlert {
    let AlertTemplate { settings, tenant, now_ms } = template;
    let labels = Labels::from_pairs([("alertname", BURN_ALERT_NAME), (SERVICE_NAME, name), ("severity", "critical")]);
    let base = settings.link_base();
    let page = format!("figures?tenant={}&application={}", encode_query(tenant.as_str()), encode_query(name));
    template.prolong(PostedAlert {
        labels: outgoing_labels(settings, tenant, &labels),
        annotations: LabelMap::from([
            ("summary".into(), format!("{name} is {BURN_BADGE}")),
            ("description".into(), description.to_owned()),
        ]),
        starts_at: *now_ms,
        generator_url: format!("{base}/ui/{page}"),
        ..PostedAlert::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::RulerSettings;
    use model::TenantId;

    #[test]
    fn only_a_calm_budget_resolves_its_alert() {
        let template = AlertTemplate { settings: &RulerSettings::default(), tenant: &TenantId::anonymous(), now_ms: 0 };
        for (remaining, expected) in [("shop", None), ("blog", Some(REMOVAL_REASON))] {
            let objectives = Some([remaining.to_owned()].into());
            let status = TenantStatus { burns: Some(BTreeMap::new()), objectives, ..TenantStatus::default() };
            let ended = advance_burns(vec![begin_burn("shop", "", &template)], Some(&status), &template).remove(0);
            assert_eq!(ended.annotations.get(END_REASON_ANNOTATION).map(String::as_str), expected);
            assert_eq!(ended.ends_at, 0);
        }
    }
}
