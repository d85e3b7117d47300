//! Decides when an outage begins and ends, so that it causes one message and another when it is over.
//!
//! An outage is a group of alerts, one for each application, and the dispatcher's copy of them is its only record. This
//! module keeps nothing but counts of rounds, whose loss delays a message by a few rounds.

use super::outage_alerts::{AlertTemplate, application_of, describe_trouble, outage_of, was_silent};
use crate::subscriptions::SubscribedApplications;
use alerting::notifications::PostedAlert;
use insights::{ApplicationHealth, ApplicationStatus, TenantStatus};
use std::collections::{BTreeMap, BTreeSet};

/// An outage begins when an application has been broken in this many rounds, with all that have followed it by then.
const ROUNDS_TO_BEGIN: [(ApplicationHealth, u32); 2] =
    [(ApplicationHealth::Failing, 2), (ApplicationHealth::Silent, 3)];
/// The data of one agent's applications ends within this time.
const SAME_STOP_SECONDS: i64 = 120;
/// For this long, a silence explains why other applications turn silent or lose their tiles.
const MAX_SILENCE_MS: i64 = 24 * 3_600_000;

/// By the name of the application.
type RoundCounts = BTreeMap<String, u32>;

#[derive(Default)]
pub struct OutageTracker {
    /// Of broken applications without an alert.
    broken_rounds: RoundCounts,
    /// Of applications that have an alert and are no longer broken.
    recovered_rounds: RoundCounts,
    /// Those that have an alert and have broken again.
    relapsed: BTreeSet<String>,
}

/// What one round knows.
struct OutageRound<'a> {
    applications: BTreeMap<&'a str, &'a ApplicationStatus>,
    dismissed: &'a BTreeSet<String>,
    /// Whether nothing is known of the other applications.
    is_partial: bool,
    subscribed: &'a SubscribedApplications,
    template: &'a AlertTemplate<'a>,
    previous: OutageTracker,
}

impl OutageTracker {
    /// Returns the alerts to post: each of `firing`, prolonged or ended, and those of new outages.
    pub fn advance(
        &mut self,
        firing: Vec<PostedAlert>,
        status: &TenantStatus,
        subscribed: &SubscribedApplications,
        template: &AlertTemplate<'_>,
    ) -> Vec<PostedAlert> {
        let round = OutageRound {
            applications: status.applications.iter().map(|one| (one.name.as_str(), one)).collect(),
            dismissed: &status.dismissed,
            is_partial: status.is_partial,
            subscribed,
            template,
            previous: std::mem::take(self),
        };
        let mut outages = BTreeMap::<String, Vec<PostedAlert>>::new();
        for alert in firing {
            outages.entry(outage_of(&alert).to_owned()).or_default().push(alert);
        }
        let outages = Vec::from_iter(outages.into_values());

        let mut alerts = self.begin_outages(&round, &outages);
        for outage in outages {
            alerts.extend(self.continue_outage(&round, outage));
        }
        alerts
    }

    fn begin_outages(&mut self, round: &OutageRound<'_>, outages: &[Vec<PostedAlert>]) -> Vec<PostedAlert> {
        let unreported = round.find_unreported(outages);
        for status in &unreported {
            count_round(&mut self.broken_rounds, &round.previous.broken_rounds, &status.name);
        }

        let mut alerts = Vec::new();
        for (health, min_rounds) in ROUNDS_TO_BEGIN {
            let members = Vec::from_iter(unreported.iter().copied().filter(|status| status.health == health));
            if members.iter().any(|status| self.broken_rounds[&status.name] >= min_rounds) {
                alerts.extend(round.template.begin_outage(&members));
            }
        }
        alerts
    }

    /// Applications that recover in close succession end together.
    fn continue_outage(&mut self, round: &OutageRound<'_>, outage: Vec<PostedAlert>) -> Vec<PostedAlert> {
        let template = round.template;
        let mut alerts = Vec::new();
        let mut recovered = Vec::new();
        for mut alert in outage {
            let name = application_of(&alert);
            if !round.subscribed.contains(name) || round.dismissed.contains(name) {
                alerts.push(round.end(alert));
                continue;
            }
            if round.previous.relapsed.contains(name) {
                self.relapsed.insert(name.to_owned());
            }
            match round.applications.get(name) {
                Some(status) if status.health.is_broken() => {
                    if round.previous.recovered_rounds.contains_key(name) {
                        self.relapsed.insert(name.to_owned());
                    }
                    describe_trouble(&mut alert, status);
                    alerts.push(template.prolong(alert));
                }
                // A silent application has not recovered when its tile disappears.
                None if round.is_partial || round.is_recent_silence(&alert) => alerts.push(template.prolong(alert)),
                _ => {
                    count_round(&mut self.recovered_rounds, &round.previous.recovered_rounds, name);
                    recovered.push(alert);
                }
            }
        }

        let needed_rounds = template.settings.health.recovery_rounds;
        let is_over = recovered.iter().map(application_of).all(|name| {
            self.recovered_rounds[name]
                >= needed_rounds.saturating_mul(if self.relapsed.contains(name) { 2 } else { 1 })
        });
        for alert in recovered {
            alerts.push(if is_over { round.end(alert) } else { template.prolong(alert) });
        }
        alerts
    }
}

impl<'a> OutageRound<'a> {
    /// Returns the broken applications that no outage covers.
    fn find_unreported(&self, outages: &[Vec<PostedAlert>]) -> Vec<&'a ApplicationStatus> {
        let reported = BTreeSet::from_iter(outages.iter().flatten().map(application_of));
        let agent_lost_at = outages.iter().filter_map(|outage| self.find_agent_loss(outage)).max();

        let mut unreported = Vec::new();
        for (name, status) in &self.applications {
            if !status.health.is_broken() || !self.subscribed.contains(name) || reported.contains(name) {
                continue;
            }
            // A job that runs each hour turns silent hours after its agent was lost.
            let is_explained = status.health == ApplicationHealth::Silent
                && agent_lost_at.is_some_and(|lost_at| last_seen(status) <= lost_at);
            // A subscriber of this one application has not heard of the others.
            if !is_explained || self.subscribed.names(name) {
                unreported.push(*status);
            }
        }
        unreported
    }

    /// Returns the Unix second by which an agent was lost, if several applications or the whole tenant stopped then.
    fn find_agent_loss(&self, outage: &[PostedAlert]) -> Option<i64> {
        let silent = Vec::from_iter(outage.iter().filter(|alert| self.is_recent_silence(alert)));
        let lost_at = silent.iter().map(|alert| alert.starts_at / 1000).max()? + SAME_STOP_SECONDS;
        let is_agent = silent.len() > 1 || self.applications.values().all(|status| last_seen(status) <= lost_at);
        is_agent.then_some(lost_at)
    }

    fn end(&self, alert: PostedAlert) -> PostedAlert {
        let has_tile = self.applications.contains_key(application_of(&alert));
        self.template.end(alert, has_tile)
    }

    fn is_recent_silence(&self, alert: &PostedAlert) -> bool {
        was_silent(alert) && self.template.now_ms - alert.starts_at < MAX_SILENCE_MS
    }
}

fn count_round(counts: &mut RoundCounts, previous: &RoundCounts, name: &str) {
    counts.insert(name.to_owned(), previous.get(name).map_or(1, |rounds| rounds.saturating_add(1)));
}

fn last_seen(status: &ApplicationStatus) -> i64 {
    status.details.as_ref().map_or(0, |details| details.last_seen)
}

#[cfg(test)]
mod stories;
#[cfg(test)]
mod tests;
