//! The labels and texts of the alert of a broken application.

use crate::evaluate::outgoing_labels;
use crate::settings::RulerSettings;
use alerting::notifications::{LabelMap, OUTAGE_ALERT_NAME, OUTAGE_LABEL, PostedAlert};
use insights::{ApplicationHealth, ApplicationStatus};
use model::percent::encode_query;
use model::{Labels, TenantId};
use wire::discover::SERVICE_NAME;

/// Marks an end that is no recovery.
pub const GONE_ANNOTATION: &str = "gone";
const HEALTH_ANNOTATION: &str = "health";
/// An alert that expired would tell its subscribers that the outage is over, so it outlasts a long failure of Ouro.
const LIFETIME_MS: i64 = 24 * 3_600_000;
/// The page of a link begins this long before the trouble.
const LINK_LEAD_SECONDS: i64 = 3600;

/// What all alerts of a round share.
pub struct AlertTemplate<'a> {
    pub settings: &'a RulerSettings,
    pub tenant: &'a TenantId,
    pub now_ms: i64,
}

impl AlertTemplate<'_> {
    /// Returns an alert for each application of a new outage. They all have the same health.
    pub fn begin_outage(&self, members: &[&ApplicationStatus]) -> Vec<PostedAlert> {
        let mut alerts = Vec::new();
        for status in members {
            let outage = format!("{}-{}", status.health.name(), self.now_ms / 1000);
            let labels = Labels::from_pairs([
                ("alertname", OUTAGE_ALERT_NAME),
                (SERVICE_NAME, &status.name),
                (OUTAGE_LABEL, &outage),
                ("severity", "critical"),
            ]);
            let since = status.details.as_ref().and_then(|details| details.since);
            let starts_at = since.map_or(self.now_ms, |since| self.now_ms.min(since * 1000));
            let link = self.format_link(members, starts_at);
            let mut alert = PostedAlert {
                labels: outgoing_labels(self.settings, self.tenant, &labels),
                annotations: LabelMap::from([
                    ("summary".into(), summarize(status, members.len())),
                    ("link".into(), link.clone()),
                ]),
                starts_at,
                generator_url: link,
                ..PostedAlert::default()
            };
            describe_trouble(&mut alert, status);
            alerts.push(self.prolong(alert));
        }
        alerts
    }

    /// Leads to what changed in the lines of one application, or else to Home as it is now.
    fn format_link(&self, members: &[&ApplicationStatus], start_ms: i64) -> String {
        let base = self.settings.external_url.trim_end_matches('/');
        let common =
            format!("tenant={}&from={}", encode_query(self.tenant.as_str()), start_ms - LINK_LEAD_SECONDS * 1000);
        if let [only] = members
            && let Some(selector) = only.details.as_ref().and_then(|details| details.selector.as_ref())
        {
            return format!("{base}/ui/changes?{common}&query={}&find=true", encode_query(selector));
        }
        format!("{base}/ui/?{common}&to={}", self.now_ms)
    }

    pub fn prolong(&self, alert: PostedAlert) -> PostedAlert {
        PostedAlert { ends_at: self.now_ms + LIFETIME_MS, ..alert }
    }

    pub fn end(&self, mut alert: PostedAlert, has_tile: bool) -> PostedAlert {
        if !has_tile {
            alert.annotations.insert(GONE_ANNOTATION.to_owned(), "true".to_owned());
        }
        PostedAlert { ends_at: self.now_ms, ..alert }
    }
}

/// Gives an alert the texts of its tile. They stay while its health does, since a tile's figures fade as it recovers.
pub fn describe_trouble(alert: &mut PostedAlert, status: &ApplicationStatus) {
    let health = status.health.name();
    let previous = alert.annotations.insert(HEALTH_ANNOTATION.to_owned(), health.to_owned());
    if previous.as_deref() == Some(health) {
        return;
    }

    let details = status.details.clone().unwrap_or_default();
    for (name, text) in [("description", details.reason), ("cause", details.cause), ("hint", details.hint)] {
        match text {
            Some(text) => alert.annotations.insert(name.to_owned(), text),
            None => alert.annotations.remove(name),
        };
    }
}

fn summarize(status: &ApplicationStatus, member_count: usize) -> String {
    match (status.health, member_count) {
        (ApplicationHealth::Silent, 1) => format!("{} has gone silent", status.name),
        (ApplicationHealth::Silent, _) => format!("{member_count} applications stopped sending at once"),
        (_, 1) => format!("{} is {}", status.name, status.badge),
        _ => format!("{member_count} applications are failing"),
    }
}

pub fn application_of(alert: &PostedAlert) -> &str {
    alert.labels.get(SERVICE_NAME).map_or("", String::as_str)
}

pub fn outage_of(alert: &PostedAlert) -> &str {
    alert.labels.get(OUTAGE_LABEL).map_or("", String::as_str)
}

/// Whether the application was silent when it was last broken.
pub fn was_silent(alert: &PostedAlert) -> bool {
    alert.annotations.get(HEALTH_ANNOTATION).is_some_and(|health| health == ApplicationHealth::Silent.name())
}
