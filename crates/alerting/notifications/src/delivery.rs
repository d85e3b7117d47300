//! Sends a planned notification through its integration.

use crate::config::NotificationConfig;
use crate::error::NotificationError;
use crate::message::NotificationMessage;
use crate::network::AddressPolicy;
use crate::planned::PlannedNotification;
use ipnet::IpNet;
use std::time::Duration;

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
    crypto::install();
    let SendOptions { tenant, external_url, allowed_networks, timeout } = options;
    let policy = if config.is_from_operator { AddressPolicy::Any } else { AddressPolicy::PublicAnd(allowed_networks) };
    let message = NotificationMessage::new(planned, &config.templates, tenant, external_url.trim_end_matches('/'));
    let sent = config.integrations(&planned.receiver)[planned.integration].send(&message, policy);
    let late =
        |_| NotificationError::Undelivered(format!("no answer within {timeout:?} (ruler.notifications.timeout)"));
    tokio::time::timeout(timeout, sent).await.map_err(late)?
}
