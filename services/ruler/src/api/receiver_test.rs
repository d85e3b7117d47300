//! Sends a test notification to a receiver, and answers with the outcome of each of its integrations.

use super::request::{RulerRequest, RulerResponse};
use super::{config_editing, notification_config};
use crate::dispatcher::{DispatchServices, MAX_CONCURRENT_SENDS};
use crate::error::RulerError;
use alerting::notifications::{
    IntegrationGates, IntegrationId, NotificationConfig, NotificationError, PlannedNotification, describe_failure,
    format_time, plan_test_notifications,
};
use futures::{StreamExt, stream};
use model::TenantId;
use model::clock::unix_millis;
use serde::{Deserialize, Serialize};
use settings::yaml::{self, YamlValue};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};

/// Less than a querier waits before it repeats the request at another ruler.
const TEST_TIMEOUT: Duration = Duration::from_secs(6);
/// A test goes ahead if the tenant's dispatcher does not tell its pauses by then.
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ReceiverTestBody {
    receiver: String,
    /// A configuration to use in place of the saved one.
    config: Option<YamlValue>,
}

#[derive(Serialize)]
struct IntegrationOutcome {
    integration: &'static str,
    error: Option<String>,
}

struct ReceiverTest {
    services: Arc<DispatchServices>,
    tenant: TenantId,
    config: Arc<NotificationConfig>,
    gates: IntegrationGates,
    /// Those of the ruler that sends the tenant's notifications.
    reported_pauses: Vec<(IntegrationId, i64)>,
    deadline: Instant,
}

pub async fn send(request: RulerRequest) -> RulerResponse {
    let deadline = Instant::now() + TEST_TIMEOUT;
    let ReceiverTestBody { receiver, config } = config_editing::parse_body(&request)?;
    let services = request.ruler.inner.services.dispatchers.services.clone();
    services.test_quota.admit(&request.tenant, request.limits().notifications.max_per_minute, unix_millis())?;
    let queue = request.ruler.inner.services.scheduler.tenant_queue(&request.tenant);
    let is_draft = config.is_some();
    let config = match config {
        Some(draft) => {
            let _turn = queue.change_turn.acquire().await;
            let document = config_editing::with_stored_templates(&request, yaml::to_string(&draft)).await?;
            Arc::new(notification_config::validate(&request, &document).await?)
        }
        None => {
            let saved = request.fetch_saved().await?;
            saved.config_fault().map_or(Ok(()), |why| Err(RulerError::invalid(why)))?;
            services.config(&saved)
        }
    };
    let planned = plan(&request, &config, &receiver)?;
    services.test_quota.charge(&request.tenant, planned.len() - 1, unix_millis())?;
    request.audit("notifications tested", &receiver);

    // A draft can have another address, so it neither waits for a pause nor causes one.
    let gates = if is_draft { IntegrationGates::default() } else { services.gates.for_tenant(request.tenant.as_str()) };
    let reported_pauses = if is_draft { Vec::new() } else { fetch_pauses(&request).await };
    let test = ReceiverTest { services, tenant: request.tenant.clone(), config, gates, reported_pauses, deadline };
    // Templates can take seconds, which they must not spend on the threads that serve requests.
    let sending = tokio::spawn(async move { queue.evaluation_threads.poll(test.send_all(planned)).await });
    let outcomes = sending.await.map_err(|error| RulerError::Unavailable(error.to_string()))?;
    request.answer(&outcomes)
}

async fn fetch_pauses(request: &RulerRequest) -> Vec<(IntegrationId, i64)> {
    let report = request.ruler.inner.services.dispatchers.call_owner(&request.tenant, None);
    timeout(REPORT_TIMEOUT, report).await.ok().and_then(Result::ok).unwrap_or_default().pauses
}

/// Returns at least one notification.
fn plan(
    request: &RulerRequest,
    config: &NotificationConfig,
    receiver: &str,
) -> Result<Vec<PlannedNotification>, RulerError> {
    let labels = request.ruler.settings().tenant_labels(&request.tenant);
    // The operator's file also has the receivers of other tenants. The answer must not tell whether one exists.
    let is_of_tenant = !config.is_from_operator && config.has_own_receiver(receiver);
    let is_allowed = is_of_tenant || config.receiver_names(&labels).contains(receiver);
    let planned = plan_test_notifications(config, receiver, labels, unix_millis());
    if !is_allowed || planned.is_empty() {
        return Err(RulerError::NotFound(format!(
            "the tenant has no receiver \"{receiver:.80}\" that notifies anyone"
        )));
    }
    Ok(planned)
}

impl ReceiverTest {
    async fn send_all(&self, planned: Vec<PlannedNotification>) -> Vec<IntegrationOutcome> {
        stream::iter(planned).map(|planned| self.send_one(planned)).buffered(MAX_CONCURRENT_SENDS).collect().await
    }

    async fn send_one(&self, mut planned: PlannedNotification) -> IntegrationOutcome {
        if Instant::now() < self.deadline {
            self.config.set_destination(&mut planned, self.tenant.as_str());
        }
        let error = match self.paused_until(&planned) {
            Some(until) => {
                Some(format!("not tried, because the service has asked for a pause until {}", format_time(until)))
            }
            None => self.attempt(&planned).await.err().map(|error| self.note_failure(&planned, &error)),
        };
        IntegrationOutcome { integration: planned.kind, error }
    }

    fn paused_until(&self, planned: &PlannedNotification) -> Option<i64> {
        let integration = planned.integration_id();
        let reported = self.reported_pauses.iter().find(|(paused, _)| *paused == integration).map(|(_, until)| *until);
        reported.max(self.gates.paused_until(&self.config, &integration, unix_millis()))
    }

    async fn attempt(&self, planned: &PlannedNotification) -> Result<(), NotificationError> {
        // A timeout cannot interrupt templates, so none may begin late.
        if Instant::now() >= self.deadline {
            let why = format!("not tried, because the test took more than {TEST_TIMEOUT:?}");
            return Err(NotificationError::Undelivered(why));
        }
        let sent = timeout_at(self.deadline, self.services.send_test(&self.tenant, &self.config, planned)).await;
        sent.unwrap_or_else(|_| Err(NotificationError::Undelivered(format!("no answer within {TEST_TIMEOUT:?}"))))
    }

    /// Returns the text for the tenant.
    fn note_failure(&self, planned: &PlannedNotification, error: &NotificationError) -> String {
        self.gates.record_test(&self.config, planned, error, unix_millis());
        let is_from_operator = self.config.defining(&planned.receiver).is_from_operator;
        if is_from_operator {
            let error = describe_failure(error, false);
            tracing::warn!(tenant = %self.tenant, receiver = planned.receiver, error, "a test notification failed");
        }
        describe_failure(error, is_from_operator)
    }
}
