//! What templates and webhooks get of a notification.

use super::*;
use crate::notifications::{ConfigSource, NotificationConfig, plan_test_notifications};

/// Passes a message of one firing alert.
fn with_message(check: impl FnOnce(&NotificationMessage<'_>)) {
    with_changed_message(|_| {}, check);
}

fn with_changed_message(change: impl FnOnce(&mut PlannedNotification), check: impl FnOnce(&NotificationMessage<'_>)) {
    let text = "route: {receiver: r}\nreceivers: [{name: r, webhook_configs: [{url: 'http://example.org'}]}]";
    let source = ConfigSource::Tenant { template_files: &BTreeMap::new(), max_regex_size: None };
    let config = NotificationConfig::parse(text, source).expect("valid");
    let mut planned = plan_test_notifications(&config, "r", LabelMap::new(), 1000).remove(0);
    change(&mut planned);
    check(&NotificationMessage::new(&planned, &config.templates, "shop", ""));
}

fn field(text: &str) -> TemplateField {
    TemplateField::try_from(text.to_owned()).expect(text)
}

#[test]
fn a_firing_alert_ends_at_the_zero_time() {
    with_message(|message| {
        assert_eq!(message.to_json(0)["alerts"][0]["endsAt"], "0001-01-01T00:00:00Z");
        let text = message.expand(&field("{{ range .Alerts }}{{ .EndsAt.IsZero }} {{ .EndsAt }}{{ end }}"));
        assert_eq!(text, "true 0001-01-01 00:00:00 +0000 UTC");
    });
}

#[test]
fn an_alert_that_has_only_expired_is_not_called_resolved() {
    // The alert was last posted at 1000.
    for (ends_at, word) in [(900, "RESOLVED"), (1500, "RESOLVED"), (241_000, "NO LONGER REPORTED")] {
        let end = |planned: &mut PlannedNotification| {
            planned.resolved = std::mem::take(&mut planned.firing);
            for alert in planned.resolved.values_mut() {
                Arc::make_mut(alert).posted.ends_at = ends_at;
            }
        };
        with_changed_message(end, |message| {
            let text = message.expand(&TemplateField::calling("ouro.message"));
            assert!(text.starts_with(&format!("[{word}] ")) && text.contains(&format!("\n{word} ")), "{text}");
            assert_eq!(text.contains("The trouble may go on."), word != "RESOLVED", "{text}");
            assert_eq!(message.to_json(0)["status"], "resolved");
        });
    }
}

#[test]
fn json_and_literal_fields_build_no_data() {
    with_message(|message| {
        message.to_json(0);
        assert_eq!(message.expand(&field("plain")), "plain");
        assert!(message.data.get().is_none());
    });
}

#[test]
fn an_error_is_returned_or_becomes_text() {
    with_message(|message| {
        let failing = field(r#"{{ tz "<b>" now }}"#);
        assert!(matches!(message.try_expand(&failing, false), Err(NotificationError::Refused(_))));
        assert!(message.expand_escaping(&failing, true, str::to_owned).ends_with("unknown time zone &lt;b&gt;)"));
    });
}
