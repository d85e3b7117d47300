//! The ways in which a receiver is notified. A kind of integration is a module with an [`IntegrationKind`], and a line
//! in the table below.

mod destination;
mod discord;
mod email;
mod http_endpoint;
mod mattermost;
mod opsgenie;
mod pagerduty;
mod pushover;
mod rocketchat;
mod service_api;
mod slack;
mod teams;
mod telegram;
#[cfg(test)]
mod test_certificates;
mod text;
mod victorops;
mod webex;
mod webhook;
mod wechat;

pub use email::sender::{MailFailure, MailSender, PlainMail, is_plain_address};

use crate::notifications::alert::LabelMap;
use crate::notifications::error::{DeliveryResult, NotificationError, invalid};
use crate::notifications::message::NotificationMessage;
use crate::notifications::shared_fields::ConfigContext;
use destination::DestinationFields;
use outbound::AddressPolicy;
use serde::Deserialize;
use serde::de::IgnoredAny;

/// Of each kind, in one receiver.
const MAX_INTEGRATIONS: usize = 10;

/// The client of one service.
pub(crate) trait IntegrationKind: Sized {
    /// An item of the receiver's list for this kind. It has the field `send_resolved: Option<bool>`.
    type Config;

    /// Validates the configuration, and completes it from `global`.
    fn new(config: Self::Config, context: &ConfigContext<'_>) -> Result<Self, NotificationError>;

    /// A failure or a pause holds back only the messages for which these fields are equal.
    fn destination_fields(&self) -> DestinationFields<'_> {
        DestinationFields::default()
    }

    /// Makes one attempt.
    async fn notify(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult;
}

pub(crate) struct ReceiverIntegration {
    pub kind: &'static str,
    pub sends_resolved: bool,
    client: IntegrationClient,
}

/// Defines all that has one entry for each kind.
macro_rules! integration_kinds {
    ($($name:literal, $key:ident => $variant:ident($client:ty), send_resolved = $default:literal;)*) => {
        pub const INTEGRATION_KINDS: &[&str] = &[$($name),*];

        #[derive(Default, Deserialize)]
        #[serde(default, deny_unknown_fields)]
        pub(crate) struct ReceiverText {
            pub name: String,
            /// Ignored: they only filter Alertmanager's list of receivers.
            #[serde(rename = "labels")]
            _labels: LabelMap,
            $($key: Vec<<$client as IntegrationKind>::Config>,)*
            // Ouro lacks these kinds, but generated files have empty lists of them.
            sns_configs: Vec<IgnoredAny>,
            jira_configs: Vec<IgnoredAny>,
            incidentio_configs: Vec<IgnoredAny>,
        }

        enum IntegrationClient {
            $($variant(Box<$client>),)*
        }

        impl ReceiverText {
            pub fn integration_count(&self) -> usize {
                [$(self.$key.len()),*].iter().sum()
            }

            pub fn build(self, context: &ConfigContext<'_>) -> Result<Vec<ReceiverIntegration>, NotificationError> {
                self.refuse_missing_kinds()?;
                let mut all = Vec::new();
                $(
                    let key = stringify!($key);
                    check_count(key, self.$key.len())?;
                    for config in self.$key {
                        let sends_resolved = config.send_resolved.unwrap_or($default);
                        let client = <$client>::new(config, context).map_err(|error| error.with_prefix(key))?;
                        let client = IntegrationClient::$variant(Box::new(client));
                        all.push(ReceiverIntegration { kind: $name, sends_resolved, client });
                    }
                )*
                Ok(all)
            }
        }

        impl ReceiverIntegration {
            pub fn destination_fields(&self) -> DestinationFields<'_> {
                match &self.client {
                    $(IntegrationClient::$variant(client) => client.destination_fields(),)*
                }
            }

            pub async fn send(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult {
                match &self.client {
                    $(IntegrationClient::$variant(client) => client.notify(message, policy).await,)*
                }
            }
        }
    };
}

// The saved notification log refers to these names and to positions in a receiver. Add new kinds at the end.
// The defaults of `send_resolved` are Alertmanager's.
integration_kinds! {
    "webhook", webhook_configs => Webhook(webhook::WebhookIntegration), send_resolved = true;
    "email", email_configs => Email(email::EmailIntegration), send_resolved = false;
    "slack", slack_configs => Slack(slack::SlackIntegration), send_resolved = false;
    "pagerduty", pagerduty_configs => PagerDuty(pagerduty::PagerDutyIntegration), send_resolved = true;
    "discord", discord_configs => Discord(discord::DiscordIntegration), send_resolved = true;
    "telegram", telegram_configs => Telegram(telegram::TelegramIntegration), send_resolved = true;
    "msteams", msteams_configs => TeamsConnector(teams::TeamsConnectorIntegration), send_resolved = true;
    "msteamsv2", msteamsv2_configs => TeamsWorkflow(teams::TeamsWorkflowIntegration), send_resolved = true;
    "mattermost", mattermost_configs => Mattermost(mattermost::MattermostIntegration), send_resolved = true;
    "opsgenie", opsgenie_configs => Opsgenie(opsgenie::OpsgenieIntegration), send_resolved = true;
    "pushover", pushover_configs => Pushover(pushover::PushoverIntegration), send_resolved = true;
    "wechat", wechat_configs => WeChat(wechat::WeChatIntegration), send_resolved = false;
    "victorops", victorops_configs => VictorOps(victorops::VictorOpsIntegration), send_resolved = true;
    "webex", webex_configs => Webex(webex::WebexIntegration), send_resolved = true;
    "rocketchat", rocketchat_configs => RocketChat(rocketchat::RocketChatIntegration), send_resolved = false;
}

impl ReceiverText {
    fn refuse_missing_kinds(&self) -> Result<(), NotificationError> {
        let missing = [
            ("sns_configs", &self.sns_configs),
            ("jira_configs", &self.jira_configs),
            ("incidentio_configs", &self.incidentio_configs),
        ];
        match missing.iter().find(|(_, configs)| !configs.is_empty()) {
            Some((key, _)) => invalid(format!("`{key}`: Ouro does not have this kind of receiver; use a webhook")),
            None => Ok(()),
        }
    }
}

fn check_count(key: &str, count: usize) -> Result<(), NotificationError> {
    if count > MAX_INTEGRATIONS {
        return invalid(format!("{key}: there are {count}; the limit is {MAX_INTEGRATIONS}"));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
