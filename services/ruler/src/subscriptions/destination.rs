//! Where the messages of a subscription go. A personal destination becomes a configuration with one receiver.

use crate::error::RulerError;
use crate::settings::MailSettings;
use alerting::notifications::{ConfigSource, NotificationConfig, is_plain_address};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;

const MAX_URL_BYTES: usize = 1024;
pub const NO_MAIL_SERVER: &str = "the operator has set up no mail server (ruler.notifications.mail)";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DestinationKind {
    Mail,
    Slack,
    Discord,
    Mattermost,
    Teams,
    Webhook,
    /// One of the tenant's notification configuration.
    Receiver,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SubscriptionDestination {
    pub kind: DestinationKind,
    /// A mail address, the name of a receiver, or a secret URL.
    pub target: String,
}

/// Replaces the texts of a notification. Both are templates.
pub struct FixedMessage {
    pub subject: &'static str,
    pub text: String,
}

#[derive(Clone, Copy)]
pub enum MessageForm<'a> {
    /// The default texts. A mail also links to `stop_path`.
    Outage {
        stop_path: Option<&'a str>,
    },
    Fixed(&'a FixedMessage),
}

impl SubscriptionDestination {
    /// Targets become fields that can be templates or lists, so only their plain forms are accepted.
    pub fn check(&self) -> Result<(), RulerError> {
        match self.kind {
            DestinationKind::Receiver => Ok(()),
            DestinationKind::Mail if is_plain_address(&self.target) => Ok(()),
            DestinationKind::Mail => Err(RulerError::invalid("write one mail address, such as ada@example.org")),
            _ if is_plain_url(&self.target) => Ok(()),
            _ => Err(RulerError::Invalid(format!(
                "write the URL of a webhook, such as https://chat.example.org/hooks/1, in at most {MAX_URL_BYTES} bytes"
            ))),
        }
    }

    /// `None` for a URL.
    pub fn shown_target(&self) -> Option<&str> {
        match self.kind {
            DestinationKind::Mail | DestinationKind::Receiver => Some(&self.target),
            _ => None,
        }
    }

    /// Mail gets a configuration of the operator, which reaches private addresses and hides the reasons of failures.
    /// URLs get one of a tenant, which does neither.
    pub fn build_config(
        &self,
        receiver: &str,
        mail: &MailSettings,
        form: MessageForm<'_>,
    ) -> Result<NotificationConfig, RulerError> {
        let target = &self.target;
        let (key, fields) = match self.kind {
            DestinationKind::Mail if !mail.is_set() => return Err(RulerError::invalid(NO_MAIL_SERVER)),
            DestinationKind::Mail => ("email_configs", mail_fields(target, mail, form)),
            DestinationKind::Slack => ("slack_configs", json!({ "api_url": target })),
            DestinationKind::Discord => ("discord_configs", json!({ "webhook_url": target })),
            DestinationKind::Mattermost => ("mattermost_configs", json!({ "webhook_url": target })),
            DestinationKind::Teams => ("msteamsv2_configs", json!({ "webhook_url": target })),
            DestinationKind::Webhook => ("webhook_configs", json!({ "url": target })),
            DestinationKind::Receiver => return Err(RulerError::invalid("a receiver is no personal destination")),
        };
        let text = json!({ "route": { "receiver": receiver }, "receivers": [{ "name": receiver, key: [fields] }] });

        let template_files = &match form {
            MessageForm::Fixed(message) => message.template_files(),
            MessageForm::Outage { .. } => BTreeMap::new(),
        };
        let source = match self.kind {
            DestinationKind::Mail => ConfigSource::Operator { folder: Path::new("") },
            _ => ConfigSource::Tenant { template_files, max_regex_size: None },
        };
        // The reason could quote the URL or the operator's settings.
        NotificationConfig::parse(&text.to_string(), source)
            .map_err(|_| RulerError::invalid("the destination is invalid"))
    }
}

impl FixedMessage {
    fn template_files(&self) -> BTreeMap<String, String> {
        let mut file = String::new();
        for (name, text) in
            [("__subject", self.subject), ("ouro.alerts", &self.text), ("ouro.alerts.markdown", &self.text)]
        {
            file += &format!("{{{{ define {name:?} }}}}{text}{{{{ end }}}}");
        }
        BTreeMap::from([("message".into(), file)])
    }
}

fn mail_fields(address: &str, mail: &MailSettings, form: MessageForm<'_>) -> Value {
    let mut fields = mail.to_email_config();
    fields["to"] = json!(address);
    match form {
        MessageForm::Fixed(FixedMessage { subject, text }) => {
            fields["headers"] = json!({ "Subject": subject });
            fields["text"] = json!(text);
        }
        MessageForm::Outage { stop_path: Some(path) } => {
            // Without the address of Ouro there is no link, and an empty header is left out.
            let with_url = |text: &str| ["{{ with .ExternalURL }}", text, "{{ end }}"].concat();
            let link = ["{{ . }}", path].concat();
            fields["headers"] = json!({
                "List-Unsubscribe": with_url(&format!("<{link}>")),
                "List-Unsubscribe-Post": with_url("List-Unsubscribe=One-Click"),
            });
            let footer = with_url(&format!("\n\nOr stop them without signing in:\n{link}\n"));
            fields["text"] = json!([r#"{{ template "email.default.text" . }}"#, &footer].concat());
        }
        MessageForm::Outage { stop_path: None } => {}
    }
    fields
}

pub fn is_plain_url(text: &str) -> bool {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'{');
    text.len() <= MAX_URL_BYTES && is_plain && outbound::parse_http_url(text).is_ok()
}

#[cfg(test)]
mod tests {
    use super::DestinationKind::*;
    use super::*;

    #[test]
    fn only_plain_targets_are_accepted() {
        for (kind, target, is_valid) in [
            (Mail, "a.o'neil+x@mail-1.example.org", true),
            (Mail, "a@example.org,b@example.org", false),
            (Mail, "Some words <a@example.org>", false),
            (Mail, "a@example.org\r\nSubject: b", false),
            (Mail, "{{.Tenant}}@example.org", false),
            (Mail, "a@", false),
            (Mail, &format!("{}@example.org", "a".repeat(254)), false),
            (Slack, "https://example.org/a?b=c", true),
            (Slack, "example.org", false),
            (Webhook, "https://example.org/{{.Tenant}}", false),
            (Webhook, &format!("https://example.org/{}", "a".repeat(MAX_URL_BYTES)), false),
        ] {
            assert_eq!(SubscriptionDestination { kind, target: target.into() }.check().is_ok(), is_valid, "{target}");
        }
    }

    #[test]
    fn only_mail_has_the_reach_of_the_operator() {
        let mail = MailSettings {
            smarthost: "example.org:25".into(),
            from: "Ouro <a@example.org>".into(),
            ..MailSettings::default()
        };
        for kind in [Mail, Slack, Discord, Mattermost, Teams, Webhook] {
            let target = if kind == Mail { "b@example.org" } else { "https://example.org" }.into();
            let form = MessageForm::Outage { stop_path: Some("/stop") };
            let config = SubscriptionDestination { kind, target }.build_config("r", &mail, form).expect("valid");
            assert_eq!((config.is_from_operator, config.integration_kinds("r").len()), (kind == Mail, 1), "{kind:?}");
        }
    }
}
