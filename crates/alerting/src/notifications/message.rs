//! The content of a notification, as JSON for webhooks and as data for templates.

use crate::notifications::alert::{END_REASON_ANNOTATION, LabelMap, PostedAlert, format_time, is_of_outage};
use crate::notifications::error::NotificationError;
use crate::notifications::planned::PlannedNotification;
use crate::notifications::shared_fields::TemplateField;
use crate::templates::{TemplateLibrary, TemplateValue};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Value, json};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

/// Bounds for all templates of a message together. Each has its own too, but there can be thousands.
const MAX_EXPANSION_TIME: Duration = Duration::from_secs(10);
const MAX_EXPANDED_BYTES: usize = 4 << 20;
/// For the results of templates that are parsed as JSON, which takes up to a hundred times their length.
const MAX_PARSED_BYTES: usize = 16 << 20;
const PARSED_OBJECT_BYTES: usize = 640;
const PARSED_ITEM_BYTES: usize = 128;
/// Templates get this annotation with an alert that has expired. Its status stays `resolved`, which closes incidents.
const EXPIRY_ANNOTATION: (&str, &str) = (
    END_REASON_ANNOTATION,
    "Its rule was deleted, was changed or fails, or its sender has stopped. The trouble may go on.",
);

/// An alert and its status, `firing` or `resolved`.
type ListedAlert<'a> = (Cow<'a, PostedAlert>, &'static str);

pub struct NotificationMessage<'a> {
    pub planned: &'a PlannedNotification,
    pub tenant: &'a str,
    external_url: &'a str,
    templates: &'a TemplateLibrary,
    alerts: Vec<ListedAlert<'a>>,
    /// Built for the first template that needs it. Most webhooks have none.
    data: OnceLock<TemplateValue<'static>>,
    created: Instant,
    expanded_bytes: AtomicUsize,
    parsed_bytes: AtomicUsize,
}

impl<'a> NotificationMessage<'a> {
    pub fn new(
        planned: &'a PlannedNotification,
        templates: &'a TemplateLibrary,
        tenant: &'a str,
        external_url: &'a str,
    ) -> NotificationMessage<'a> {
        let firing = planned.firing.values().map(|alert| (&alert.posted, "firing"));
        let mut alerts: Vec<_> =
            firing.chain(planned.resolved.values().map(|alert| (&alert.posted, "resolved"))).collect();
        alerts.sort_by_cached_key(|(alert, _)| sort_key(&alert.labels));
        let alerts = alerts.into_iter().map(|(alert, status)| (complete_links(alert, external_url), status)).collect();
        NotificationMessage {
            planned,
            tenant,
            external_url,
            templates,
            alerts,
            data: OnceLock::new(),
            created: Instant::now(),
            expanded_bytes: AtomicUsize::new(0),
            parsed_bytes: AtomicUsize::new(0),
        }
    }

    /// Alertmanager's webhook payload, version 4. `max_alerts` is zero for all.
    pub fn to_json(&self, max_alerts: usize) -> Value {
        let alerts = self.alerts.get(..max_alerts).filter(|first| !first.is_empty()).unwrap_or(&self.alerts);
        let mut payload = json!({
            "version": "4",
            "receiver": self.planned.receiver,
            "status": status(&self.alerts),
            "truncatedAlerts": self.alerts.len() - alerts.len(),
            "groupKey": self.planned.group_key,
            "groupLabels": self.planned.group_labels,
            "commonLabels": shared_pairs(alerts, |alert| &alert.labels),
            "commonAnnotations": shared_pairs(alerts, |alert| &alert.annotations),
            "externalURL": self.external_url,
        });
        // `json!` would copy them.
        payload["alerts"] = alerts.iter().map(alert_json).collect();
        payload
    }

    /// The labels that all alerts have.
    pub fn common_labels(&self) -> LabelMap {
        shared_pairs(&self.alerts, |alert| &alert.labels)
    }

    fn annotate_expired_alerts(&self) -> Vec<ListedAlert<'a>> {
        let mut alerts = self.alerts.clone();
        for (alert, _) in &mut alerts {
            if self.planned.resolved.get(&alert.fingerprint()).is_some_and(|ended| !ended.has_reported_end()) {
                let (name, text) = EXPIRY_ANNOTATION;
                alert.to_mut().annotations.insert(name.to_owned(), text.to_owned());
            }
        }
        alerts
    }

    /// The first value of the dot in templates.
    fn template_data(&self) -> TemplateValue<'static> {
        let alerts = &self.annotate_expired_alerts();
        let labels = |labels| TemplateValue::Labels(Arc::new(labels));
        TemplateValue::Record(Arc::new([
            ("Receiver", TemplateValue::text(&*self.planned.receiver)),
            ("Status", TemplateValue::text(status(alerts))),
            ("Alerts", TemplateValue::List(alerts.iter().map(alert_value).collect())),
            ("NotificationReason", TemplateValue::text(self.planned.reason)),
            ("GroupLabels", TemplateValue::labels(&self.planned.group_labels)),
            ("CommonLabels", labels(self.common_labels())),
            ("CommonAnnotations", labels(shared_pairs(alerts, |alert| &alert.annotations))),
            ("RouteLabels", labels(LabelMap::new())),
            ("ExternalURL", TemplateValue::text(self.external_url)),
            ("Tenant", TemplateValue::text(self.tenant)),
        ]))
    }

    /// A template that fails yields its error, because a flawed notification is better than none.
    pub fn expand(&self, field: &TemplateField) -> String {
        self.expand_escaping(field, false, str::to_owned)
    }

    /// Like [`expand`](Self::expand), with `escape` as the function `escapeText` of templates.
    pub fn expand_escaping(&self, field: &TemplateField, is_html: bool, escape: fn(&str) -> String) -> String {
        self.run_template(field, is_html, escape).unwrap_or_else(|error| {
            // The reason can quote a label.
            let text = escape(&format!("({error})"));
            if is_html { crate::templates::escape_html_text(&text) } else { text }
        })
    }

    /// For URLs and addresses, where the text of an error must not be sent. The error is
    /// [`Refused`](NotificationError::Refused), since another attempt would fail too.
    pub fn try_expand(&self, field: &TemplateField, is_html: bool) -> Result<String, NotificationError> {
        self.run_template(field, is_html, str::to_owned)
    }

    /// Parses the result of a template. Returns `None` if it is no JSON, or the message would take too much memory.
    pub fn parse_json(&self, text: &str) -> Option<Value> {
        let bytes =
            text.matches('{').count() * PARSED_OBJECT_BYTES + text.matches([',', '[']).count() * PARSED_ITEM_BYTES;
        let total = self.parsed_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes;
        (total <= MAX_PARSED_BYTES).then(|| serde_json::from_str(text).ok())?
    }

    fn run_template(
        &self,
        field: &TemplateField,
        is_html: bool,
        escape: fn(&str) -> String,
    ) -> Result<String, NotificationError> {
        let fail = |why: &str| NotificationError::Refused(format!("error expanding template: {why:.300}"));
        let template = field.template().map_err(fail)?;
        if let Some(text) = template.as_literal().filter(|_| !is_html) {
            return Ok(text.to_owned());
        }
        if self.created.elapsed() > MAX_EXPANSION_TIME
            || self.expanded_bytes.load(Ordering::Relaxed) >= MAX_EXPANDED_BYTES
        {
            return Err(fail("the message is too large"));
        }
        let data = self.data.get_or_init(|| self.template_data());
        let text = self.templates.expand(template, data, is_html, escape).map_err(|why| fail(&why.to_string()))?;
        self.expanded_bytes.fetch_add(text.len(), Ordering::Relaxed);
        Ok(text)
    }

    pub fn expand_source(&self, source: &str) -> String {
        TemplateField::try_from(source.to_owned())
            .map_or_else(|error: NotificationError| error.to_string(), |field| self.expand(&field))
    }

    /// Expands a field. One that is not set is empty.
    pub fn text(&self, field: &Option<TemplateField>) -> String {
        field.as_ref().map(|field| self.expand(field)).unwrap_or_default()
    }

    /// Expands a field, or the template with the name `default` if it is not set.
    pub fn text_or(&self, field: &Option<TemplateField>, default: &str) -> String {
        field.as_ref().map_or_else(|| self.expand(&TemplateField::calling(default)), |field| self.expand(field))
    }

    pub fn texts(&self, fields: &BTreeMap<String, TemplateField>) -> LabelMap {
        fields.iter().map(|(name, field)| (name.clone(), self.expand(field))).collect()
    }
}

/// Shortens a text to what a service accepts.
pub fn truncate(text: String, max_chars: usize) -> String {
    if text.chars().count() <= max_chars { text } else { text.chars().take(max_chars - 1).chain(['…']).collect() }
}

/// The links of an outage can be paths, since each of its subscribers may reach Ouro at another address.
fn complete_links<'a>(alert: &'a PostedAlert, external_url: &str) -> Cow<'a, PostedAlert> {
    if !is_of_outage(&alert.labels) {
        return Cow::Borrowed(alert);
    }
    let mut alert = alert.clone();
    for link in alert.annotations.get_mut("link").into_iter().chain([&mut alert.generator_url]) {
        if link.starts_with('/') {
            link.insert_str(0, external_url);
        }
    }
    Cow::Owned(alert)
}

/// Alertmanager's order: by job, by instance, by the number of labels, and then by the labels. Of two alerts, the one
/// that lacks a label comes first.
fn sort_key(labels: &LabelMap) -> impl Ord {
    let first = ["job", "instance"].map(|name| (!labels.contains_key(name), labels.get(name)));
    (first, labels.len(), Vec::from_iter(labels.iter().map(|(name, value)| (std::cmp::Reverse(name), value))))
}

fn status(alerts: &[ListedAlert<'_>]) -> &'static str {
    if alerts.iter().any(|(_, status)| *status == "firing") { "firing" } else { "resolved" }
}

fn shared_pairs(alerts: &[ListedAlert<'_>], pairs: fn(&PostedAlert) -> &LabelMap) -> LabelMap {
    let mut shared = alerts.first().map(|(alert, _)| pairs(alert).clone()).unwrap_or_default();
    shared.retain(|name, value| alerts.iter().all(|(alert, _)| pairs(alert).get(name) == Some(value)));
    shared
}

/// As in Alertmanager, a firing alert ends at Go's zero time. Its expiry is of no use to receivers.
fn shown_end((alert, status): &ListedAlert<'_>) -> i64 {
    if *status == "firing" { 0 } else { alert.ends_at }
}

fn alert_json(listed @ (alert, status): &ListedAlert<'_>) -> Value {
    json!({
        "status": status,
        "labels": alert.labels,
        "annotations": alert.annotations,
        "startsAt": format_time(alert.starts_at),
        "endsAt": format_time(shown_end(listed)),
        "generatorURL": alert.generator_url,
        "fingerprint": format!("{:016x}", alert.fingerprint()),
    })
}

fn alert_value(listed @ (alert, status): &ListedAlert<'_>) -> TemplateValue<'static> {
    TemplateValue::Record(Arc::new([
        ("Status", TemplateValue::text(*status)),
        ("Labels", TemplateValue::labels(&alert.labels)),
        ("Annotations", TemplateValue::labels(&alert.annotations)),
        ("StartsAt", time_value(alert.starts_at)),
        ("EndsAt", time_value(shown_end(listed))),
        ("GeneratorURL", TemplateValue::text(&*alert.generator_url)),
        ("Fingerprint", TemplateValue::text(format!("{:016x}", alert.fingerprint()))),
    ]))
}

/// Zero becomes Go's zero time, as in [`format_time`].
fn time_value(millis: i64) -> TemplateValue<'static> {
    let time = match millis {
        0 => crate::templates::ZERO_TIME,
        _ => Timestamp::from_millisecond(millis).unwrap_or(Timestamp::MAX),
    };
    TemplateValue::zoned(time.to_zoned_datetime(TimeZone::UTC))
}

#[cfg(test)]
mod tests;
