//! Reads the alerts of a request. An invalid alert does not affect the others.

use super::PostedAlert;
use super::api_json::ApiObject;
use crate::notifications::error::{NotificationError, invalid};
use serde::de::{Deserializer, Error, SeqAccess, Visitor};
use serde_json::value::RawValue;
use std::fmt;

/// Up to here, the dispatcher takes the alerts for which the tenant has room.
const MIN_BATCH_LIMIT: usize = 10_000;

#[derive(Debug, Default)]
pub struct PostedBatch {
    /// The valid ones.
    pub alerts: Vec<PostedAlert>,
    invalid_count: usize,
    first_mistake: Option<String>,
}

impl PostedBatch {
    /// A request can resolve all `max_alerts` of a tenant, and raise as many.
    ///
    /// # Errors
    /// The body is not a list in JSON, or the list is too long.
    pub fn parse(body: &[u8], max_alerts: usize) -> Result<PostedBatch, NotificationError> {
        let text = String::from_utf8_lossy(body);
        let visitor = PostedBatchVisitor { limit: max_alerts.saturating_mul(2).max(MIN_BATCH_LIMIT) };
        serde_json::Deserializer::from_str(&text).deserialize_any(visitor).or_else(|error| invalid(error.to_string()))
    }

    /// Describes the invalid alerts, if there are any.
    pub fn refusal(&self) -> Option<String> {
        let mistake = self.first_mistake.as_ref()?;
        Some(format!("refused {} of {} alerts; {mistake}", self.invalid_count, self.posted_count()))
    }

    fn posted_count(&self) -> usize {
        self.alerts.len() + self.invalid_count
    }

    fn add(&mut self, json: &RawValue) {
        let number = self.posted_count() + 1;
        match read_alert(json) {
            Ok(alert) => self.alerts.push(alert),
            Err(error) => {
                self.invalid_count += 1;
                self.first_mistake.get_or_insert_with(|| format!("alert {number}: {error}"));
            }
        }
    }
}

fn read_alert(json: &RawValue) -> Result<PostedAlert, NotificationError> {
    let fields = ApiObject::parse(json.get()).or_else(|_| invalid("an alert must be an object"))?;
    let mut alert = PostedAlert {
        labels: fields.labels("labels")?,
        annotations: fields.labels("annotations")?,
        starts_at: fields.time("startsAt")?,
        ends_at: fields.time("endsAt")?,
        generator_url: fields.text("generatorURL")?,
    };
    alert.labels.retain(|_, value| !value.is_empty());
    if alert.labels.is_empty() || alert.labels.contains_key("") {
        return invalid("an alert needs at least one label, and each label a name");
    }
    if alert.ends_at != 0 && alert.ends_at < alert.starts_at {
        return invalid("an alert must not end before it starts");
    }
    Ok(alert)
}

/// Stops at the first alert that exceeds the limit, since a parsed alert is many times larger than its JSON.
struct PostedBatchVisitor {
    limit: usize,
}

impl<'de> Visitor<'de> for PostedBatchVisitor {
    type Value = PostedBatch;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of alerts")
    }

    /// Go writes an empty list as `null`.
    fn visit_unit<E>(self) -> Result<PostedBatch, E> {
        Ok(PostedBatch::default())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<PostedBatch, A::Error> {
        let mut batch = PostedBatch::default();
        let limit = self.limit;
        while let Some(json) = items.next_element()? {
            if batch.posted_count() == limit {
                let why =
                    format!("a request can have {limit} alerts (limits.notifications.max_alerts); there are more");
                return Err(A::Error::custom(why));
            }
            batch.add(json);
        }
        Ok(batch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    /// `want` has the fields of the only valid alert that are not empty.
    fn check(body: impl AsRef<[u8]>, want: Value, refusal: Option<&str>) {
        let shown = String::from_utf8_lossy(body.as_ref());
        let batch = PostedBatch::parse(body.as_ref(), 1).expect(&shown);
        assert_eq!(batch.alerts, [serde_json::from_value::<PostedAlert>(want).expect("an alert")], "{shown}");
        assert_eq!(batch.refusal().as_deref(), refusal, "{shown}");
    }

    #[test]
    fn alerts_are_read_in_all_forms_of_alertmanager() {
        for body in [
            r#"[{"labels": {"a": "b"}, "annotations": null, "startsAt": null, "endsAt": "", "generatorURL": null}]"#,
            r#"[{"labels": {"a": "b", "c": "", "d": null, "": ""}, "status": "firing", "fingerprint": 1}]"#,
            r#"[{"labels": {"a": "old"}, "labels": {"a": "older", "a": "b"}}]"#,
            r#"[{"LABELS": {"a": "b"}}] more"#,
        ] {
            check(body, json!({ "labels": { "a": "b" } }), None);
        }
        check(
            r#"[{"Labels": {"é.A": "b"}, "Annotations": {"c": null}, "startsat": "2020-01-02 03:04", "generatorUrl": "u"}]"#,
            json!({ "labels": { "é.A": "b" }, "annotations": { "c": "" }, "startsAt": "2020-01-02T03:04Z", "generatorURL": "u" }),
            None,
        );
        let broken = b"[{\"labels\": {\"a\": \"\xff \\ud83d \\ud83d\\ude00 \\ud83d\"}}]";
        check(broken, json!({ "labels": { "a": "\u{fffd} \u{fffd} \u{1f600} \u{fffd}" } }), None);
        assert!(PostedBatch::parse(b"null", 1).expect("an empty list").alerts.is_empty());
    }

    #[test]
    fn invalid_alerts_do_not_drop_the_others() {
        let no_label = "an alert needs at least one label, and each label a name";
        for (bad, why) in [
            ("null", no_label),
            (r#"{"labels": {"a": ""}}"#, no_label),
            (r#"{"labels": {"": "a"}}"#, no_label),
            ("[5]", "an alert must be an object"),
            (r#"{"labels": {"a": 5}}"#, "labels must be an object whose values are strings"),
            (r#"{"labels": {"a": "c"}, "endsAt": 5}"#, "endsAt must be a time such as \"2026-01-02T15:04:05Z\""),
            (
                r#"{"labels": {"a": "c"}, "startsAt": "2021-01-01", "endsAt": "2020-01-01"}"#,
                "an alert must not end before it starts",
            ),
        ] {
            let body = format!(r#"[{bad}, {{"labels": {{"a": "b"}}}}, {{}}]"#);
            check(body, json!({ "labels": { "a": "b" } }), Some(&format!("refused 2 of 3 alerts; alert 1: {why}")));
        }
    }

    #[test]
    fn a_body_must_be_a_list_of_limited_length() {
        for (body, why) in [
            (String::new(), "EOF"),
            ("{}".into(), "a list of alerts"),
            ("[".repeat(100_000), "EOF"),
            (format!("[{}0]", "0,".repeat(MIN_BATCH_LIMIT)), "limits.notifications.max_alerts"),
        ] {
            let error = PostedBatch::parse(body.as_bytes(), 1).expect_err(why).to_string();
            assert!(error.contains(why), "{error}");
        }
    }
}
