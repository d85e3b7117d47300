//! Sends alerts to external Alertmanagers. Each has its own queue and task (`alertmanager`).

mod alertmanager;

use crate::error::RulerError;
use crate::settings::RulerSettings;
use alerting::notifications::PostedAlert;
use alertmanager::AlertmanagerClient;
use model::TenantId;
use node::ProcessNode;
use std::sync::Arc;
use telemetry::Exposition;
use tenancy::{RelabelOutcome, RelabelRules};

/// All Alertmanagers. Cheap to clone.
#[derive(Clone, Default)]
pub struct AlertNotifier {
    relabel: RelabelRules,
    alertmanagers: Arc<Vec<Arc<AlertmanagerClient>>>,
}

impl AlertNotifier {
    pub fn new(settings: &RulerSettings) -> Result<AlertNotifier, RulerError> {
        let all = settings.alertmanagers.iter().map(|one| AlertmanagerClient::new(one.clone()).map(Arc::new));
        let alertmanagers = Arc::new(all.collect::<Result<_, _>>()?);
        Ok(AlertNotifier { relabel: settings.alert_relabel_configs.clone(), alertmanagers })
    }

    /// Begins to send, until the process stops.
    pub fn start(&self, node: &ProcessNode) {
        for one in self.alertmanagers.iter() {
            node.spawn(format!("ruler: {}", one.name()), one.clone().run(node.stop_signal()));
        }
    }

    /// Relabels a tenant's alerts and queues them for every Alertmanager. Returns the relabeled alerts.
    pub fn enqueue(&self, tenant: &TenantId, alerts: &[PostedAlert]) -> Vec<PostedAlert> {
        let alerts = relabel_alerts(&self.relabel, alerts);
        for one in self.alertmanagers.iter().filter(|_| !alerts.is_empty()) {
            one.enqueue(tenant, relabel_alerts(one.relabel(), &alerts));
        }
        alerts
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        self.alertmanagers.iter().for_each(|one| one.write_metrics(out));
    }
}

fn relabel_alerts(rules: &RelabelRules, alerts: &[PostedAlert]) -> Vec<PostedAlert> {
    let relabel = |alert: &PostedAlert| {
        let pairs: Vec<(&str, &str)> = alert.labels.iter().map(|(name, value)| (&**name, &**value)).collect();
        let labels = match rules.apply(&pairs) {
            RelabelOutcome::Unchanged => return Some(alert.clone()),
            RelabelOutcome::Changed(now) => {
                now.into_iter().map(|(name, value)| (name.into_owned(), value.into_owned())).collect()
            }
            RelabelOutcome::Dropped => return None,
        };
        Some(PostedAlert { labels, ..alert.clone() })
    };
    alerts.iter().filter_map(relabel).collect()
}

#[cfg(test)]
mod tests;
