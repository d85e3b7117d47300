//! What the dispatchers of all tenants share: the operator's configuration, connections and counters.

use super::operator_warnings::log_operator_warnings;
use super::test_quota::TestNotificationQuota;
use crate::counters::{RulerCounters, increment};
use crate::error::RulerError;
use crate::files;
use crate::settings::RulerSettings;
use crate::slot_lease::SlotLease;
use crate::sources::document_copy::DocumentCopy;
use crate::sources::saved::SavedAlerting;
use crate::subscriptions::confirmation::ConfirmationQuota;
use crate::subscriptions::routing::SubscriberRouter;
use access::gate::AccessGate;
use alerting::notifications::{
    ConfigSource, INTEGRATION_KINDS, IntegrationGates, NotificationConfig, NotificationError, PlannedNotification,
    SendOptions,
};
use model::{TenantId, lock};
use node::run_blocking;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use telemetry::Exposition;
use tenancy::LimitTable;
use tokio::sync::Semaphore;

const MAX_CONNECTIONS: usize = 128;

pub struct DispatchServices {
    pub documents: Arc<DocumentCopy>,
    pub limits: Arc<LimitTable>,
    pub counters: Arc<RulerCounters>,
    pub refused_alerts: AtomicU64,
    pub test_quota: TestNotificationQuota,
    pub confirmation_quota: ConfirmationQuota,
    pub subscribers: SubscriberRouter,
    pub gates: IntegrationGates,
    settings: RulerSettings,
    operator_config: Mutex<Arc<NotificationConfig>>,
    has_config_fault: AtomicBool,
    connections: Semaphore,
    /// By integration, owner of the configuration, and outcome.
    attempts: BTreeMap<[&'static str; 3], AtomicU64>,
}

/// Reads `ruler.notifications.file`. Without a path, nobody is notified.
pub fn read_operator_config(path: &Path) -> Result<NotificationConfig, RulerError> {
    let Some(folder) = path.parent() else { return Ok(NotificationConfig::default()) };
    let read = || {
        let text = files::read_text(path)?;
        NotificationConfig::parse(&text, ConfigSource::Operator { folder }).map_err(|error| error.to_string())
    };
    read().map_err(|why| RulerError::File { place: format!("{} (ruler.notifications.file)", path.display()), why })
}

impl DispatchServices {
    /// Fails if the operator's configuration is invalid: a ruler without it would drop notifications.
    pub fn new(
        settings: &RulerSettings,
        documents: Arc<DocumentCopy>,
        limits: Arc<LimitTable>,
        gate: Arc<AccessGate>,
    ) -> Result<DispatchServices, RulerError> {
        let owners = INTEGRATION_KINDS.iter().flat_map(|&kind| [(kind, "operator"), (kind, "tenant")]);
        let labels = owners.flat_map(|(kind, owner)| [[kind, owner, "sent"], [kind, owner, "failed"]]);
        let operator_config = read_operator_config(&settings.notifications.file)?;
        log_operator_warnings(&settings.notifications.file, &operator_config);
        Ok(DispatchServices {
            documents,
            limits,
            counters: Arc::default(),
            refused_alerts: AtomicU64::new(0),
            test_quota: TestNotificationQuota::default(),
            confirmation_quota: ConfirmationQuota::default(),
            subscribers: SubscriberRouter { gate, settings: settings.clone() },
            gates: IntegrationGates::default(),
            settings: settings.clone(),
            operator_config: Mutex::new(Arc::new(operator_config)),
            has_config_fault: AtomicBool::new(false),
            connections: Semaphore::new(MAX_CONNECTIONS),
            attempts: labels.map(|labels| (labels, AtomicU64::new(0))).collect(),
        })
    }

    pub fn has_operator_config(&self) -> bool {
        !self.settings.notifications.file.as_os_str().is_empty()
    }

    /// Returns the tenant's documents, once it is also known which of its subscribers have access.
    pub fn find_loaded(&self, tenant: &TenantId) -> Option<Arc<SavedAlerting>> {
        let saved = self.documents.last_parsed(tenant)?;
        if saved.subscriptions.is_some() && !self.subscribers.knows_credentials() {
            return None;
        }
        Some(saved)
    }

    /// The operator's configuration applies to every tenant, beside its own one and its subscriptions.
    pub fn config(&self, saved: &SavedAlerting) -> Arc<NotificationConfig> {
        let operator = lock(&self.operator_config).clone();
        if saved.config_fault().is_some() {
            return Arc::new(operator.without_tenant_routes());
        }
        let base = match &saved.config {
            None => operator,
            Some(own) if !self.has_operator_config() => own.clone(),
            Some(own) => {
                let mut known = lock(&saved.with_operator_routes);
                known.take_if(|config| config.digest != own.digest_with(&operator));
                known.get_or_insert_with(|| Arc::new(own.with_operator_routes(&operator))).clone()
            }
        };
        match &saved.subscriptions {
            Some(subscriptions) => self.subscribers.extend_config(&base, subscriptions),
            None => base,
        }
    }

    pub async fn follow_operator_config(self: Arc<Self>) {
        loop {
            node::sleep_aligned(self.settings.reload).await;
            let read = run_blocking(|| read_operator_config(&self.settings.notifications.file));
            match (self.has_config_fault.swap(read.is_err(), Ordering::Relaxed), read) {
                // The active one has open connections.
                (_, Ok(config)) if config.digest == lock(&self.operator_config).digest => {}
                (_, Ok(config)) => {
                    run_blocking(|| log_operator_warnings(&self.settings.notifications.file, &config));
                    *lock(&self.operator_config) = Arc::new(config);
                }
                (false, Err(error)) => {
                    tracing::error!(%error, "invalid notification configuration; the previous one stays active")
                }
                (true, Err(_)) => {}
            }
        }
    }

    /// Expands templates, so do not poll this on an async worker. Returns `None`, and makes no attempt, if the lease has
    /// ended or the integration has failed since the plan.
    pub async fn send(
        &self,
        tenant: &TenantId,
        lease: &SlotLease,
        config: &NotificationConfig,
        planned: &PlannedNotification,
    ) -> Option<Result<(), NotificationError>> {
        let _connection = self.connections.acquire().await;
        if lease.check().is_err() || self.gates.for_tenant(tenant.as_str()).has_closed_since(config, planned) {
            return None;
        }
        let sent = self.deliver(tenant, config, planned).await;
        let owner = if config.defining(&planned.receiver).is_from_operator { "operator" } else { "tenant" };
        increment(&self.attempts[&[planned.kind, owner, if sent.is_ok() { "sent" } else { "failed" }]]);
        Some(sent)
    }

    /// Like `send`, but any ruler may call it. A test that fails does not count as a lost notification.
    pub async fn send_test(
        &self,
        tenant: &TenantId,
        config: &NotificationConfig,
        planned: &PlannedNotification,
    ) -> Result<(), NotificationError> {
        let _connection = self.connections.acquire().await;
        self.deliver(tenant, config, planned).await
    }

    async fn deliver(
        &self,
        tenant: &TenantId,
        config: &NotificationConfig,
        planned: &PlannedNotification,
    ) -> Result<(), NotificationError> {
        let RulerSettings { external_url, notifications: own, .. } = &self.settings;
        let external_url = match config.subscriber_url(planned) {
            Some(url) if external_url.is_empty() => url,
            _ => self.settings.link_base(),
        };
        let options = SendOptions {
            tenant: tenant.as_str(),
            external_url,
            allowed_networks: &own.allowed_networks,
            timeout: own.timeout,
        };
        alerting::notifications::send_notification(config, planned, options).await
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        for ([integration, config, outcome], count) in &self.attempts {
            let labels = [("integration", *integration), ("config", config), ("outcome", outcome)];
            out.counter(
                "ouro_receiver_notifications_total",
                "Attempts to notify receivers.",
                &labels,
                count.load(Ordering::Relaxed),
            );
        }
        out.counter(
            "ouro_alerts_refused_total",
            "Alerts above the limit of their tenant.",
            &[],
            self.refused_alerts.load(Ordering::Relaxed),
        );
        out.gauge(
            "ouro_notification_file_fault",
            "1 while ruler.notifications.file is invalid.",
            &[],
            self.has_config_fault.load(Ordering::Relaxed).into(),
        );
    }
}
