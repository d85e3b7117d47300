//! The client of one Alertmanager: `POST /api/v2/alerts`, with the alerts of one tenant per request.
//!
//! Failed requests are not retried, since firing and recently resolved alerts are sent again anyway.

use crate::error::RulerError;
use crate::settings::AlertmanagerSettings;
use alerting::notifications::PostedAlert;
use http::Method;
use model::{TenantId, lock};
use node::StopSignal;
use outbound::{
    ConnectionConfig, EndpointResponse, HttpAuthorization, HttpClient, OutboundError, SecretSource, TlsClientConfig,
};
use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use telemetry::Exposition;
use tenancy::{RelabelRules, TENANT_HEADER};
use tokio::sync::Notify;
use url::Url;

/// Alerts per request.
const MAX_BATCH: usize = 64;
/// Concurrent requests. Each is for a different tenant, so a tenant's alerts arrive in order.
const MAX_REQUESTS: usize = 8;
/// The waiting alerts of one tenant. Twice what its saved rules can have at a time.
const MAX_TENANT_BYTES: usize = 64 << 20;
const PATH: &str = "/api/v2/alerts";

type AlertBatch = (TenantId, Vec<PostedAlert>);

struct QueuedAlert {
    tenant: TenantId,
    alert: PostedAlert,
    size_bytes: usize,
}

pub(super) struct AlertmanagerClient {
    settings: AlertmanagerSettings,
    url: Url,
    /// The URL without its secrets, for logs and metrics.
    name: String,
    client: HttpClient,
    queue: Mutex<VecDeque<QueuedAlert>>,
    filled: Notify,
    sent: AtomicU64,
    failed: AtomicU64,
    dropped: AtomicU64,
}

impl AlertmanagerClient {
    pub fn new(settings: AlertmanagerSettings) -> Result<AlertmanagerClient, RulerError> {
        let bad = |why: String| RulerError::Alertmanager { url: settings.shown_url(), why };
        let mut url = Url::parse(&settings.url).map_err(|e| bad(e.to_string()))?;
        let prefix = url.path().trim_end_matches('/').trim_end_matches(PATH).to_owned();
        url.set_path(&(prefix + PATH));
        let mut shown = url.clone();
        // Fails for URLs that cannot have a password.
        let _ = if url.password().is_some() { shown.set_password(None) } else { shown.set_username("") };
        shown.set_query(None);

        let config = connection_config(&settings);
        config.tls.load_blocking().map_err(|error| bad(error.to_string()))?;
        let client = HttpClient::for_receiver(config);

        let (queue, filled) = Default::default();
        let (sent, failed, dropped) = Default::default();
        Ok(AlertmanagerClient { settings, url, name: shown.into(), client, queue, filled, sent, failed, dropped })
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn relabel(&self) -> &RelabelRules {
        &self.settings.alert_relabel_configs
    }

    /// When the queue is full, drops the oldest alerts of the tenants that have the most.
    pub fn enqueue(&self, tenant: &TenantId, alerts: Vec<PostedAlert>) {
        let queued = |alert: PostedAlert| QueuedAlert { tenant: tenant.clone(), size_bytes: alert.size_bytes(), alert };
        let alerts = Vec::from_iter(alerts.into_iter().map(queued));
        let mut queue = lock(&self.queue);
        queue.extend(alerts);
        let count = queue.len();
        limit_bytes(&mut queue, tenant);
        limit_count(&mut queue, self.settings.queue);
        self.dropped.fetch_add((count - queue.len()) as u64, Ordering::Relaxed);
        self.filled.notify_one();
    }

    /// Takes the alerts of the next requests from the queue.
    pub fn next_batches(&self) -> Vec<AlertBatch> {
        let mut batches: Vec<AlertBatch> = Vec::new();
        let mut queue = lock(&self.queue);
        let mut rest = VecDeque::new();
        for queued in queue.drain(..) {
            let is_full = batches.len() == MAX_REQUESTS;
            match batches.iter_mut().find(|(tenant, _)| *tenant == queued.tenant) {
                Some((_, batch)) if batch.len() < MAX_BATCH => batch.push(queued.alert),
                None if !is_full => batches.push((queued.tenant, vec![queued.alert])),
                _ => rest.push_back(queued),
            }
        }
        *queue = rest;
        batches.sort_by(|a, b| a.0.cmp(&b.0));
        batches
    }

    pub async fn run(self: std::sync::Arc<Self>, mut stopping: StopSignal) {
        loop {
            let batches = self.next_batches();
            if batches.is_empty() {
                tokio::select! {
                    () = stopping.wait() => return,
                    () = self.filled.notified() => continue,
                }
            }
            let delivered = futures::future::join_all(batches.iter().map(|batch| self.deliver(batch))).await;
            if stopping.is_set() && !delivered.contains(&true) {
                return;
            }
        }
    }

    /// Sends one request. Returns whether it succeeded.
    pub async fn deliver(&self, (tenant, alerts): &AlertBatch) -> bool {
        let sent = self.send(tenant, alerts).await;
        let count = if sent.is_ok() { &self.sent } else { &self.failed };
        count.fetch_add(alerts.len() as u64, Ordering::Relaxed);
        if let Err(why) = &sent {
            tracing::warn!(url = self.name, %tenant, alerts = alerts.len(), why, "failed to send alerts to an Alertmanager");
        }
        sent.is_ok()
    }

    async fn send(&self, tenant: &TenantId, alerts: &[PostedAlert]) -> Result<(), String> {
        let body = serde_json::to_vec(alerts).map_err(|e| e.to_string())?;
        let request = self.client.request(Method::POST, self.url.as_str()).map_err(describe_failure)?;
        let mut request = request.timeout(self.settings.timeout).header(TENANT_HEADER, tenant.as_str());
        for (name, value) in &self.settings.headers.0 {
            request = request.header(name, value);
        }

        let response = request.header("content-type", "application/json").body(body).send().await;
        let response = EndpointResponse::read(response.map_err(describe_failure)?).await;
        response.into_result().map(drop).map_err(describe_failure)
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        let load = |count: &AtomicU64| count.load(Ordering::Relaxed);
        for (outcome, count) in [("sent", &self.sent), ("failed", &self.failed), ("dropped", &self.dropped)] {
            let labels = [("alertmanager", self.name()), ("outcome", outcome)];
            out.counter("ouro_notifications_total", "Alerts for an Alertmanager.", &labels, load(count));
        }
        let waiting = lock(&self.queue).len() as f64;
        out.gauge("ouro_notifications_waiting", "Alerts to be sent.", &[("alertmanager", self.name())], waiting);
    }
}

fn limit_bytes(queue: &mut VecDeque<QueuedAlert>, tenant: &TenantId) {
    let mut bytes: usize = queue.iter().filter(|queued| queued.tenant == *tenant).map(|queued| queued.size_bytes).sum();
    queue.retain(|queued| {
        let is_dropped = bytes > MAX_TENANT_BYTES && queued.tenant == *tenant;
        bytes -= if is_dropped { queued.size_bytes } else { 0 };
        !is_dropped
    });
}

fn limit_count(queue: &mut VecDeque<QueuedAlert>, max_count: usize) {
    if queue.len() <= max_count {
        return;
    }
    // An alert's rank is the number of newer ones of its tenant. The lowest ranks stay, and of equal ones the newest.
    let mut counts = BTreeMap::<&TenantId, usize>::new();
    let mut ranks = Vec::new();
    for (age, queued) in queue.iter().rev().enumerate() {
        let newer = counts.entry(&queued.tenant).or_default();
        ranks.push((*newer, age));
        *newer += 1;
    }
    let first_dropped = *ranks.clone().select_nth_unstable(max_count).1;
    queue.retain(|_| ranks.pop().is_some_and(|rank| rank < first_dropped));
}

fn connection_config(settings: &AlertmanagerSettings) -> ConnectionConfig {
    if let Some(connection) = &settings.http_config {
        return connection.0.clone();
    }

    let file = |path: &Path| (!path.as_os_str().is_empty()).then(|| SecretSource::File(path.to_owned()));
    let basic = (!settings.user.is_empty()).then(|| HttpAuthorization::Basic {
        username: SecretSource::Text(settings.user.clone()),
        password: file(&settings.password_file).unwrap_or_default(),
    });
    ConnectionConfig {
        authorization: basic.or(file(&settings.bearer_token_file).map(HttpAuthorization::bearer)),
        tls: TlsClientConfig { ca: file(&settings.ca), ..TlsClientConfig::default() },
        proxy_from_environment: true,
        follow_redirects: true,
        ..ConnectionConfig::default()
    }
}

fn describe_failure(error: OutboundError) -> String {
    let OutboundError::Request(cause) = &error else { return error.to_string() };
    let setting = "ruler.alertmanagers[].ca or http_config.tls_config.ca_file";
    let advice = outbound::explain_handshake_failure(cause, setting, "write http, and not https");
    advice.unwrap_or_else(|| error.to_string())
}
