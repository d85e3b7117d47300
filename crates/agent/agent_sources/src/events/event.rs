//! An event of the core API. Tenants can write events, so each text has a limit.

use discovery::{ObjectTime, null_as_default};
use serde::Deserialize;
use xxhash_rust::xxh3::xxh3_64;

/// The limits of the API `events.k8s.io`, and of names. The core API does not enforce them.
const MAX_MESSAGE_BYTES: usize = 1024;
pub const MAX_NAME_BYTES: usize = 253;

#[derive(Debug, Deserialize)]
#[serde(from = "WrittenEvent")]
pub struct ClusterEvent {
    /// Changes when Kubernetes counts a repetition.
    pub occurrence: u64,
    pub uid: String,
    /// That of the event itself. Empty if it is about a node, or another object of the whole cluster.
    pub namespace: String,
    pub object_kind: String,
    pub object_name: String,
    pub object_uid: String,
    pub container: Option<String>,
    pub is_warning: bool,
    pub reason: String,
    pub message: String,
    pub count: i64,
    pub unix_seconds: i64,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct WrittenEvent {
    pub metadata: EventMeta,
    pub involved_object: InvolvedObject,
    #[serde(rename = "type")]
    pub kind: String,
    pub reason: String,
    pub action: String,
    pub reporting_component: String,
    pub reporting_instance: String,
    #[serde(deserialize_with = "null_as_default")]
    pub source: EventSource,
    message: String,
    pub count: i64,
    last_timestamp: Option<String>,
    event_time: Option<String>,
    #[serde(deserialize_with = "null_as_default")]
    series: EventSeries,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct EventMeta {
    namespace: String,
    uid: String,
    pub resource_version: String,
    creation_timestamp: Option<ObjectTime>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct InvolvedObject {
    pub kind: String,
    pub namespace: String,
    pub name: String,
    pub api_version: String,
    pub resource_version: String,
    uid: String,
    /// Such as `spec.containers{web}`.
    field_path: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct EventSource {
    pub component: String,
    pub host: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct EventSeries {
    count: i64,
    last_observed_time: Option<String>,
}

impl From<WrittenEvent> for ClusterEvent {
    fn from(event: WrittenEvent) -> ClusterEvent {
        let WrittenEvent { metadata, involved_object: object, series, .. } = event;
        let count = event.count.max(series.count).max(1);
        let stated = series.last_observed_time.or(event.last_timestamp).or(event.event_time);
        let unix_seconds = match stated.and_then(|text| text.parse::<jiff::Timestamp>().ok()) {
            Some(time) => time.as_second(),
            None => metadata.creation_timestamp.map_or(0, |time| time.unix_seconds),
        };

        // Kubernetes keeps the events of nodes in these namespaces. Those in any other stay with its tenant.
        let is_of_cluster = object.namespace.is_empty() && matches!(&*metadata.namespace, "default" | "kube-system");
        let container = object.field_path.split_once('{').and_then(|(_, rest)| rest.strip_suffix('}'));
        ClusterEvent {
            occurrence: xxh3_64(format!("{} {count} {unix_seconds}", metadata.uid).as_bytes()),
            uid: metadata.uid,
            namespace: if is_of_cluster { String::new() } else { metadata.namespace },
            object_kind: shorten(&object.kind, MAX_NAME_BYTES),
            object_name: shorten(&object.name, MAX_NAME_BYTES),
            object_uid: shorten(&object.uid, MAX_NAME_BYTES),
            container: container.map(|name| shorten(name, MAX_NAME_BYTES)),
            is_warning: event.kind == "Warning",
            reason: shorten(&event.reason, MAX_NAME_BYTES),
            message: shorten(event.message.trim(), MAX_MESSAGE_BYTES),
            count,
            unix_seconds,
        }
    }
}

impl ClusterEvent {
    /// Formats as logfmt.
    pub fn format_line(&self) -> String {
        let mut line = String::from(if self.is_warning { "level=warn" } else { "level=info" });
        let fields = [
            ("msg", &self.message),
            ("reason", &self.reason),
            ("kind", &self.object_kind),
            ("name", &self.object_name),
        ];
        for (name, value) in fields {
            line.extend([" ", name, "="]);
            model::quote(&mut line, value);
        }
        format!("{line} count={}", self.count)
    }
}

pub fn shorten(text: &str, max_bytes: usize) -> String {
    text[..text.floor_char_boundary(max_bytes)].to_owned()
}
