//! Finds what would spoil the notifications of a configuration that loads: templates that fail, and placeholders.
//!
//! Alertmanager notices these only when it sends. The check walks the YAML, so it reaches every kind of integration.

use crate::notifications::alert::LabelMap;
use crate::notifications::config::{NotificationConfig, parse_config_tree};
use crate::notifications::delivery::plan_test_notifications;
use crate::notifications::message::NotificationMessage;
use crate::notifications::planned::PlannedNotification;
use crate::notifications::shared_fields::{TemplateField, has_invalid_host};
use outbound::HIDDEN_SECRET;
use settings::yaml::YamlNode;
use std::fmt;
use std::time::{Duration, Instant};

const MAX_WARNINGS: usize = 100;
const SAMPLE_LABELS: [(&str, &str); 3] = [("instance", "host:9100"), ("job", "node"), ("severity", "warning")];
const SAMPLE_TENANT: &str = "sample";
const SAMPLE_URL: &str = "https://ouro.example.org";
const SAMPLE_TIME_MS: i64 = 1_700_000_000_000;
/// Keys that begin like this hold credentials, in which braces mean nothing.
const CREDENTIAL_KEYS: [&str; 3] = ["auth_", "http_config", "tls_config"];

#[derive(Debug)]
pub struct ConfigWarning {
    /// Such as `receiver "a", slack_configs[0].text`.
    place: String,
    why: String,
    /// The field is no valid template, so it fails for every alert.
    pub is_syntax_error: bool,
}

impl fmt::Display for ConfigWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.place, self.why)
    }
}

/// Tries the templates of `config`, which was parsed from `text`, on a firing and a resolved alert. Sends nothing.
/// After `time_limit` it only checks their syntax. Syntax errors come first.
pub fn find_config_warnings(config: &NotificationConfig, text: &str, time_limit: Duration) -> Vec<ConfigWarning> {
    let Ok(root) = parse_config_tree(text) else { return Vec::new() };
    let mut check = ConfigCheck { config, deadline: Instant::now() + time_limit, is_late: false, warnings: Vec::new() };
    if let Some(global) = root.get("global") {
        check.check_node(global, "global", None);
    }
    for receiver in root.get("receivers").map_or(&[][..], YamlNode::items) {
        check.check_receiver(receiver);
    }
    check.warnings.sort_by_key(|warning| !warning.is_syntax_error);
    check.warnings.truncate(MAX_WARNINGS);
    check.warnings
}

struct ConfigCheck<'a> {
    config: &'a NotificationConfig,
    deadline: Instant,
    is_late: bool,
    warnings: Vec<ConfigWarning>,
}

/// The messages that an integration would send, each with the status of its alert.
type SampleMessages<'a> = [(&'static str, NotificationMessage<'a>)];

impl ConfigCheck<'_> {
    fn check_receiver(&mut self, receiver: &YamlNode) {
        let name = receiver.get("name").map_or("", |name| &name.text);
        let labels: LabelMap =
            SAMPLE_LABELS.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let planned = plan_test_notifications(self.config, name, labels, SAMPLE_TIME_MS);
        for (key, integrations) in receiver.entries() {
            let of_kind = planned.iter().filter(|planned| key.text.strip_suffix("_configs") == Some(planned.kind));
            for (index, (node, firing)) in integrations.items().iter().zip(of_kind).enumerate() {
                self.check_integration(node, &format!("receiver \"{name:.100}\", {}[{index}]", key.text), firing);
            }
        }
    }

    fn check_integration(&mut self, node: &YamlNode, place: &str, firing: &PlannedNotification) {
        let config = self.config;
        let mut resolved = firing.clone();
        std::mem::swap(&mut resolved.firing, &mut resolved.resolved);
        let render = |planned| NotificationMessage::new(planned, &config.templates, SAMPLE_TENANT, SAMPLE_URL);
        let mut messages = vec![("firing", render(firing))];
        if config.integrations(&firing.receiver)[firing.integration].sends_resolved {
            messages.push(("resolved", render(&resolved)));
        }
        self.check_node(node, place, Some(&messages));
    }

    /// `messages` is `None` where there are no templates. Places are cut, since keys can be long and deeply nested.
    fn check_node(&mut self, node: &YamlNode, place: &str, messages: Option<&SampleMessages<'_>>) {
        for (index, item) in node.items().iter().enumerate() {
            self.check_node(item, &format!("{place:.300}[{index}]"), messages);
        }
        for (key, value) in node.entries() {
            let is_credential = CREDENTIAL_KEYS.iter().any(|start| key.text.starts_with(start));
            self.check_node(value, &format!("{place:.300}.{:.100}", key.text), messages.filter(|_| !is_credential));
        }
        if node.text == HIDDEN_SECRET {
            self.warn(place, format!("Alertmanager prints {HIDDEN_SECRET} in place of a secret; set the real value"));
        } else if let Some(messages) = messages.filter(|_| node.text.contains("{{")) {
            self.check_template(&node.text, place, messages);
        } else if place.ends_with("url") && has_invalid_host(&node.text) {
            self.warn(place, "the host or the port of the URL is not valid".into());
        }
    }

    fn check_template(&mut self, text: &str, place: &str, messages: &SampleMessages<'_>) {
        match TemplateField::try_from(text.to_owned()) {
            Ok(field) => self.try_template(&field, place, messages),
            Err(error) => {
                self.warnings.push(ConfigWarning {
                    place: place.into(),
                    why: error.to_string(),
                    is_syntax_error: true,
                });
            }
        }
    }

    fn try_template(&mut self, field: &TemplateField, place: &str, messages: &SampleMessages<'_>) {
        if Instant::now() >= self.deadline {
            if !std::mem::replace(&mut self.is_late, true) {
                self.warn(
                    place,
                    "this template and later ones were not tried, because the earlier ones took too long".into(),
                );
            }
            return;
        }
        let is_html = place.ends_with("].html");
        for (status, message) in messages {
            if let Err(error) = message.try_expand(field, is_html) {
                return self.warn(place, format!("for a {status} sample alert: {error}"));
            }
        }
    }

    fn warn(&mut self, place: &str, why: String) {
        self.warnings.push(ConfigWarning { place: place.into(), why, is_syntax_error: false });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notifications::shared_fields::ConfigSource;

    fn find_warnings(fields: &str, time_limit: Duration) -> Vec<ConfigWarning> {
        let text = format!(
            "global: {{slack_api_url: 'http://h', smtp_from: a@example.org, smtp_smarthost: 'h:25'}}\n\
             route: {{receiver: 'null'}}\nreceivers: [{{name: null}}, {{name: r, {fields}}}]"
        );
        let config = NotificationConfig::parse(&text, ConfigSource::Operator { folder: "unused".as_ref() });
        find_config_warnings(&config.expect(fields), &text, time_limit)
    }

    #[test]
    fn flaws_load_and_are_named() {
        for (fields, want) in [
            ("slack_configs: [{text: '{{ .Status }} {{ .CommonLabels.absent }}'}]", &[][..]),
            ("slack_configs: [{}, {text: '{{ nope }}'}]", &["receiver \"r\", slack_configs[1].text: ", "\"nope\""]),
            ("slack_configs: [{footer: '{{ template \"t\" . }}'}]", &["[0].footer: for a firing", "\"t\""]),
            ("slack_configs: [{fields: [{title: a, value: '{{ .Labels }}'}]}]", &["[0].fields[0].value", "Labels"]),
            ("slack_configs: [{<<: {text: '{{ .Labels }}'}}]", &["[0].text"]),
            ("slack_configs: [{text: '{{ index .Alerts.Firing 0 }}'}]", &[]),
            ("slack_configs: [{text: '{{ index .Alerts.Firing 0 }}', send_resolved: yes}]", &["for a resolved"]),
            ("email_configs: [{to: b@example.org, headers: {Subject: '{{ .Nope }}'}}]", &["[0].headers.Subject"]),
            ("email_configs: [{to: b@example.org, auth_username: u, auth_password: 'a{{b'}]", &[]),
            ("webhook_configs: [{url: 'http://h/{{ .Nope }}'}]", &["webhook_configs[0].url"]),
            ("webhook_configs: [{url: 'http://<host>:80/'}]", &["webhook_configs[0].url", "not valid"]),
            ("webhook_configs: [{url: <secret>}]", &["webhook_configs[0].url", "set the real value"]),
        ] {
            let found: Vec<_> =
                find_warnings(fields, Duration::from_secs(3600)).iter().map(ToString::to_string).collect();
            assert_eq!(found.len(), usize::from(!want.is_empty()), "{fields}: {found:?}");
            assert!(want.iter().all(|words| found[0].contains(words)), "{fields}: {found:?}");
        }
    }

    #[test]
    fn only_syntax_is_checked_after_the_time_limit() {
        let fields = "slack_configs: [{title: '{{ .Nope }}', footer: '{{ .Nope }}', text: '{{ nope }}'}]";
        let found = find_warnings(fields, Duration::ZERO);
        assert!(
            matches!(&found[..], [first, last] if first.is_syntax_error && last.why.contains("not tried")),
            "{found:?}"
        );
    }
}
