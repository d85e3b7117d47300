//! One round of one tenant: fetches its verdicts, stores them, and updates its alerts.

use super::burn_alerts::{advance_burns, count_burns_as_failures, has_burning_budget};
use super::health_series::HealthSeries;
use super::outage_alerts::{AlertTemplate, adopt_alerts};
use super::outages::OutageTracker;
use crate::error::RulerError;
use crate::ruler::Ruler;
use alerting::notifications::{PostedAlert, is_of_burn, is_of_outage};
use insights::TenantStatus;
use insights::judge_calls::{JUDGE_ROUND, STORE_OUTAGES};
use model::TenantId;
use model::clock::unix_millis;
use std::time::Duration;

/// Messages must not wait long for a bucket that hangs.
const OUTAGES_TIMEOUT: Duration = Duration::from_secs(5);
/// An external Alertmanager gets the end of a burn only once. If it misses that, the alert expires.
const EXTERNAL_LIFETIME_MS: i64 = 15 * 60_000;

pub struct TenantJudge {
    series: HealthSeries,
    alerts: HealthAlerts,
}

struct HealthAlerts {
    ruler: Ruler,
    tenant: TenantId,
    outages: OutageTracker,
    has_stored_outages: bool,
    may_have_alerts: bool,
}

impl TenantJudge {
    pub fn new(ruler: Ruler, tenant: TenantId) -> TenantJudge {
        let series = HealthSeries::new(ruler.clone(), tenant.clone());
        let outages = OutageTracker::default();
        let alerts = HealthAlerts { ruler, tenant, outages, has_stored_outages: false, may_have_alerts: true };
        TenantJudge { series, alerts }
    }

    pub fn has_unfinished_outages(&self) -> bool {
        self.alerts.outages.records().iter().any(|record| record.is_open() || record.is_unsaved)
    }

    /// `time_ms` is that of the samples.
    pub async fn run_round(&mut self, time_ms: i64) -> Result<(), RulerError> {
        let HealthAlerts { ruler, tenant, .. } = &self.alerts;
        let status = match ruler.inner.backend.call_judge(JUDGE_ROUND, tenant, (), ruler.settings().timeout).await {
            Ok(status) => status,
            Err(error) => return self.alerts.advance(None).await.and(Err(error)),
        };
        // Series must not wait for a bucket that hangs, nor messages for an ingester.
        let stored = self.series.store(&status.applications, time_ms);
        let (stored, alerted) = tokio::join!(stored, self.alerts.advance(Some(&status)));
        stored.and(alerted)
    }
}

impl HealthAlerts {
    async fn advance(&mut self, status: Option<&TenantStatus>) -> Result<(), RulerError> {
        if status.is_some() && !self.has_stored_outages {
            self.exchange_outages().await;
        }
        let alerted = self.update_alerts(status).await;
        if status.is_some() && self.outages.list_unsaved().next().is_some() {
            self.exchange_outages().await;
        }
        alerted
    }

    /// Stores the changed records, and takes the stored ones. After a failure, the next round tries again.
    async fn exchange_outages(&mut self) {
        let changed = Vec::from_iter(self.outages.list_unsaved().cloned());
        match self.ruler.inner.backend.call_judge(STORE_OUTAGES, &self.tenant, changed, OUTAGES_TIMEOUT).await {
            Ok(stored) => {
                self.outages.take_stored(stored);
                self.has_stored_outages = true;
            }
            Err(error) => tracing::debug!(tenant = %self.tenant, %error, "failed to exchange the records of outages"),
        }
    }

    /// Without a status, the alerts go on as they are.
    async fn update_alerts(&mut self, status: Option<&TenantStatus>) -> Result<(), RulerError> {
        let Some(subscribed) = self.ruler.subscribed_applications(&self.tenant) else { return Ok(()) };
        let has_burn = status.is_some_and(has_burning_budget);
        if has_burn && !self.ruler.is_in_use() {
            self.ruler.begin_use(&self.tenant).await?;
        }
        let needs_alerts = !subscribed.is_empty() || self.may_have_alerts || has_burn;
        let has_dispatcher = needs_alerts && (!subscribed.is_empty() || self.ruler.is_in_use());
        let firing = if has_dispatcher { self.fetch_firing().await? } else { Vec::new() };
        let (burns, outages): (Vec<_>, Vec<_>) = firing.into_iter().partition(|alert| is_of_burn(&alert.labels));

        let now_ms = unix_millis();
        let template = AlertTemplate { settings: self.ruler.settings(), tenant: &self.tenant, now_ms };
        let mut alerts = advance_burns(burns, status, &template);
        self.send_to_alertmanagers(alerts.clone(), now_ms);
        if let Some(status) = status {
            let status = count_burns_as_failures(status, &alerts, now_ms);
            self.outages.adopt(adopt_alerts(&outages, now_ms));
            self.outages.advance(&status, &self.ruler.settings().health, now_ms);
            alerts.extend(template.list_outage_alerts(outages, self.outages.records(), &status, &subscribed));
        } else {
            alerts.extend(outages.into_iter().map(|alert| template.prolong(alert)));
        }

        if !has_dispatcher {
            return Ok(());
        }
        self.may_have_alerts = !alerts.is_empty();
        if self.may_have_alerts {
            self.ruler.inner.services.dispatchers.call_owner(&self.tenant, Some(alerts)).await?;
        }
        Ok(())
    }

    /// Returns the alerts of outages and burns.
    async fn fetch_firing(&self) -> Result<Vec<PostedAlert>, RulerError> {
        let mut firing = Vec::new();
        for alert in self.ruler.inner.services.dispatchers.call_owner(&self.tenant, None).await?.firing {
            if is_of_outage(&alert.posted.labels) || is_of_burn(&alert.posted.labels) {
                firing.push(alert.posted.clone());
            }
        }
        Ok(firing)
    }

    fn send_to_alertmanagers(&self, mut burns: Vec<PostedAlert>, now_ms: i64) {
        for alert in &mut burns {
            alert.ends_at = alert.ends_at.min(now_ms + EXTERNAL_LIFETIME_MS);
        }
        self.ruler.inner.services.notifier.enqueue(&self.tenant, &burns);
    }
}
