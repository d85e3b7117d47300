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

use crate::notifications::alert::LabelMap;
use crate::notifications::error::{NotificationError, invalid};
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
    /// An item of the receiver's list for this kind.
    type Config;

    /// Validates the configuration, and completes it from `global`.
    fn new(config: Self::Config, context: &ConfigContext<'_>) -> Result<Self, NotificationError>;

    fn sends_resolved(&self) -> bool;

    /// A failure or a pause holds back only the messages for which these fields are equal.
    fn destination_fields(&self) -> DestinationFields<'_> {
        DestinationFields::default()
    }

    /// Makes one attempt.
    async fn notify(
        &self,
        message: &NotificationMessage<'_>,
        policy: AddressPolicy<'_>,
    ) -> Result<(), NotificationError>;
}

/// Defines all that has one entry for each kind.
macro_rules! integration_kinds {
    ($($name:literal, $key:ident => $variant:ident($client:ty);)*) => {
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

        pub(crate) enum ReceiverIntegration {
            $($variant(Box<$client>),)*
        }

        impl ReceiverText {
            pub fn integration_count(&self) -> usize {
                [$(self.$key.len()),*].iter().sum()
            }

            pub fn build(self, context: &ConfigContext<'_>) -> Result<Vec<ReceiverIntegration>, NotificationError> {
                self.refuse_missing_kinds()?;
                let mut all = Vec::new();
                $(all.extend(build_all(stringify!($key), self.$key, context)?.map(ReceiverIntegration::$variant));)*
                Ok(all)
            }
        }

        impl ReceiverIntegration {
            pub fn kind(&self) -> &'static str {
                match self {
                    $(Self::$variant(_) => $name,)*
                }
            }

            pub fn sends_resolved(&self) -> bool {
                match self {
                    $(Self::$variant(client) => client.sends_resolved(),)*
                }
            }

            pub fn destination_fields(&self) -> DestinationFields<'_> {
                match self {
                    $(Self::$variant(client) => client.destination_fields(),)*
                }
            }

            pub async fn send(
                &self,
                message: &NotificationMessage<'_>,
                policy: AddressPolicy<'_>,
            ) -> Result<(), NotificationError> {
                match self {
                    $(Self::$variant(client) => client.notify(message, policy).await,)*
                }
            }
        }
    };
}

// The saved notification log refers to these names and to positions in a receiver. Add new kinds at the end.
integration_kinds! {
    "webhook", webhook_configs => Webhook(webhook::WebhookIntegration);
    "email", email_configs => Email(email::EmailIntegration);
    "slack", slack_configs => Slack(slack::SlackIntegration);
    "pagerduty", pagerduty_configs => PagerDuty(pagerduty::PagerDutyIntegration);
    "discord", discord_configs => Discord(discord::DiscordIntegration);
    "telegram", telegram_configs => Telegram(telegram::TelegramIntegration);
    "msteams", msteams_configs => TeamsConnector(teams::TeamsConnectorIntegration);
    "msteamsv2", msteamsv2_configs => TeamsWorkflow(teams::TeamsWorkflowIntegration);
    "mattermost", mattermost_configs => Mattermost(mattermost::MattermostIntegration);
    "opsgenie", opsgenie_configs => Opsgenie(opsgenie::OpsgenieIntegration);
    "pushover", pushover_configs => Pushover(pushover::PushoverIntegration);
    "wechat", wechat_configs => WeChat(wechat::WeChatIntegration);
    "victorops", victorops_configs => VictorOps(victorops::VictorOpsIntegration);
    "webex", webex_configs => Webex(webex::WebexIntegration);
    "rocketchat", rocketchat_configs => RocketChat(rocketchat::RocketChatIntegration);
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

fn build_all<K: IntegrationKind>(
    key: &str,
    configs: Vec<K::Config>,
    context: &ConfigContext<'_>,
) -> Result<impl Iterator<Item = Box<K>>, NotificationError> {
    if configs.len() > MAX_INTEGRATIONS {
        return invalid(format!("{key}: there are {}; the limit is {MAX_INTEGRATIONS}", configs.len()));
    }
    let built: Result<Vec<K>, _> = configs.into_iter().map(|config| K::new(config, context)).collect();
    Ok(built.or_else(|error| invalid(format!("{key}: {error}")))?.into_iter().map(Box::new))
}

impl IntegrationKind for email::EmailIntegration {
    type Config = email::EmailConfig;

    fn new(config: Self::Config, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        config.build(context)
    }

    fn sends_resolved(&self) -> bool {
        self.config.send_resolved
    }

    fn destination_fields(&self) -> DestinationFields<'_> {
        DestinationFields::default().with_templates([&self.from, &self.to])
    }

    async fn notify(
        &self,
        message: &NotificationMessage<'_>,
        policy: AddressPolicy<'_>,
    ) -> Result<(), NotificationError> {
        self.send(message, policy).await
    }
}

#[cfg(test)]
mod tests;
