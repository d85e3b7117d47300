//! Sends a planned notification through its integration.

use crate::notifications::alert::{LabelMap, PostedAlert, TrackedAlert};
use crate::notifications::config::NotificationConfig;
use crate::notifications::error::{DeliveryResult, NotificationError};
use crate::notifications::message::NotificationMessage;
use crate::notifications::planned::PlannedNotification;
use ipnet::IpNet;
use outbound::AddressPolicy;
use std::sync::Arc;
use std::time::Duration;

const TEST_NOTICE: DirectNotice = DirectNotice {
    alert_name: "TestNotification",
    summary: "This is a test from Ouro",
    description: "Someone who manages the tenant has tested this receiver. Nothing is wrong.",
};

/// A message from Ouro itself to one receiver.
pub struct DirectNotice {
    pub alert_name: &'static str,
    pub summary: &'static str,
    pub description: &'static str,
}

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
) -> DeliveryResult {
    let SendOptions { tenant, external_url, allowed_networks, timeout } = options;
    let config = config.defining(&planned.receiver);
    let policy = if config.is_from_operator { AddressPolicy::Any } else { AddressPolicy::PublicAnd(allowed_networks) };
    let message = NotificationMessage::new(planned, &config.templates, tenant, external_url.trim_end_matches('/'));
    let sent = config.integrations(&planned.receiver)[planned.integration].send(&message, policy);
    let late =
        |_| NotificationError::Undelivered(format!("no answer within {timeout:?} (ruler.notifications.timeout)"));
    tokio::time::timeout(timeout, sent).await.map_err(late)?
}

/// Like [`plan_notice`], with the text of a test.
pub fn plan_test_notifications(
    config: &NotificationConfig,
    receiver: &str,
    labels: LabelMap,
    now: i64,
) -> Vec<PlannedNotification> {
    plan_notice(config, receiver, &TEST_NOTICE, labels, now)
}

/// Plans a notification of a made-up alert for each integration of a receiver. Routes, silences and the notification
/// log do not apply. `now` is in Unix milliseconds.
pub fn plan_notice(
    config: &NotificationConfig,
    receiver: &str,
    notice: &DirectNotice,
    mut labels: LabelMap,
    now: i64,
) -> Vec<PlannedNotification> {
    let to_map = |pairs: &[(&str, &str)]| -> LabelMap {
        pairs.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect()
    };
    let group_labels = to_map(&[("alertname", notice.alert_name)]);
    labels.extend(group_labels.clone());
    let annotations = to_map(&[("summary", notice.summary), ("description", notice.description)]);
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
        firing: std::iter::once((alert.posted.fingerprint(), alert.clone())).collect(),
        resolved: Default::default(),
        entry: 0,
        planned_at: now,
        next_due_at: now,
    };
    config.integration_kinds(receiver).into_iter().enumerate().map(plan).collect()
}
