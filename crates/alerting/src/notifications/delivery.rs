//! Sends a planned notification through its integration.

use crate::notifications::alert::{LabelMap, PostedAlert, TrackedAlert};
use crate::notifications::config::NotificationConfig;
use crate::notifications::error::NotificationError;
use crate::notifications::message::NotificationMessage;
use crate::notifications::planned::PlannedNotification;
use ipnet::IpNet;
use outbound::AddressPolicy;
use std::sync::Arc;
use std::time::Duration;

const TEST_ALERT_NAME: &str = "TestNotification";
const TEST_SUMMARY: &str = "This is a test from Ouro";
const TEST_DESCRIPTION: &str = "Someone who manages the tenant has tested this receiver. Nothing is wrong.";

pub struct SendOptions<'a> {
    pub tenant: &'a str,
    /// The URL at which users reach Ouro, or empty.
    pub external_url: &'a str,
    /// The private networks that configurations of tenants may reach.
    pub allowed_networks: &'a [IpNet],
    pub timeout: Duration,
}

/// Makes one attempt. Templates can take long, so do not call this on a thread that serves requests.
///
/// # Panics
/// The notification was planned with another configuration.
pub async fn send_notification(
    config: &NotificationConfig,
    planned: &PlannedNotification,
    options: SendOptions<'_>,
) -> Result<(), NotificationError> {
    let SendOptions { tenant, external_url, allowed_networks, timeout } = options;
    let policy = if config.is_from_operator { AddressPolicy::Any } else { AddressPolicy::PublicAnd(allowed_networks) };
    let message = NotificationMessage::new(planned, &config.templates, tenant, external_url.trim_end_matches('/'));
    let sent = config.integrations(&planned.receiver)[planned.integration].send(&message, policy);
    let late =
        |_| NotificationError::Undelivered(format!("no answer within {timeout:?} (ruler.notifications.timeout)"));
    tokio::time::timeout(timeout, sent).await.map_err(late)?
}

/// Plans a notification of a made-up alert for each integration of a receiver. Routes, silences and the notification
/// log do not apply. `now` is in Unix milliseconds.
pub fn plan_test_notifications(
    config: &NotificationConfig,
    receiver: &str,
    mut labels: LabelMap,
    now: i64,
) -> Vec<PlannedNotification> {
    let group_labels = LabelMap::from([("alertname".into(), TEST_ALERT_NAME.into())]);
    labels.extend(group_labels.clone());
    let annotations = [("summary".into(), TEST_SUMMARY.into()), ("description".into(), TEST_DESCRIPTION.into())].into();
    let posted = PostedAlert { labels, annotations, starts_at: now, ends_at: now, generator_url: String::new() };
    let alert = Arc::new(TrackedAlert { posted, updated_at: now });
    let plan = |(integration, kind)| PlannedNotification {
        receiver: receiver.into(),
        kind,
        reason: "first notification",
        integration,
        destination: None,
        // Mail systems and PagerDuty would drop a second test with the same id or key.
        id: xxhash_rust::xxh3::xxh3_64(format!("{receiver} {integration} {now}").as_bytes()),
        group_key: format!("test/{now}"),
        group_labels: group_labels.clone(),
        firing: [(alert.posted.fingerprint(), alert.clone())].into(),
        resolved: Default::default(),
        entry: 0,
        planned_at: now,
        next_due_at: now,
    };
    config.integration_kinds(receiver).into_iter().enumerate().map(plan).collect()
}
