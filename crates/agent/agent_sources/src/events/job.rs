//! A job's section `kubernetes_events`: passes events through the job's stages, with the labels and fields of Alloy.
//!
//! Its position is the time of the newest event. The events of that second are sent again after a restart, and the server
//! returns equal lines once.

use super::event::{ClusterEvent, MAX_NAME_BYTES, WrittenEvent, shorten};
use crate::logs::stream_cache::StreamCache;
use crate::pod_metrics::timing::{CHANGE_DELAY, ticks};
use agent_core::config::ConfigValue;
use agent_core::context::{LogWriter, SourceContext};
use agent_core::outbox::{OutboxError, OverflowPolicy};
use discovery::{DiscoveryHub, ObjectWatch};
use log_stages::{LogJob, PipelineRun};
use model::Labels;
use model::clock::unix_seconds;
use serde::Deserialize;
use serde_json::{Map, Value};
use std::collections::HashSet;
use std::time::Instant;

#[derive(Debug, Clone)]
pub struct EventJobConfig {
    pub labels: Labels,
    /// Empty for all.
    namespaces: Vec<String>,
    is_json: bool,
}

#[derive(Debug, Deserialize)]
#[serde(from = "WrittenEvent")]
struct ListedEvent {
    event: ClusterEvent,
    /// Without the empty ones, the count and the message.
    fields: Vec<(&'static str, String)>,
    stated_count: i64,
}

struct EventJob {
    is_json: bool,
    streams: StreamCache,
    run: PipelineRun,
    writer: LogWriter,
    position_key: String,
    /// Unix seconds. Older events were sent before the start.
    first_second: i64,
    newest_second: i64,
    /// The occurrences that the API server still has.
    sent: HashSet<u64>,
}

impl EventJobConfig {
    pub fn read(section: &ConfigValue<'_>) -> EventJobConfig {
        let mut namespaces = Vec::new();
        for item in section.get("namespaces").items() {
            match item.non_empty_text() {
                // A name becomes part of a path.
                Some(name) if name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') => {
                    namespaces.push(name.to_owned());
                }
                _ => item.error("expected the name of a namespace"),
            }
        }

        let format = section.get("log_format");
        let is_json = format.non_empty_text() == Some("json");
        if !is_json && format.non_empty_text().is_some_and(|name| name != "logfmt") {
            format.error("expected logfmt or json");
        }
        EventJobConfig { labels: section.get("labels").labels(), namespaces, is_json }
    }

    pub fn start(self, job: LogJob, context: &SourceContext, hub: &DiscoveryHub) {
        let mut paths = Vec::from_iter(self.namespaces.iter().map(|name| format!("/api/v1/namespaces/{name}/events")));
        if paths.is_empty() {
            paths.push("/api/v1/events".to_owned());
        }
        let mut watches = Vec::from_iter(paths.iter().map(|path| hub.watch_objects(path, None)));

        let position_key = format!("kubernetes_events/{}", job.name());
        let saved = context.outbox.position(&position_key).and_then(|bytes| bytes[..].try_into().ok());
        let first_second = saved.map_or(i64::MIN, i64::from_le_bytes);
        let mut task = EventJob {
            is_json: self.is_json,
            streams: StreamCache::new(&job, &self.labels, context),
            run: job.start_run(None),
            writer: context.log_writer(OverflowPolicy::PauseSource),
            position_key,
            first_second,
            newest_second: first_second,
            sent: HashSet::new(),
        };

        let status = context.status.register("kubernetes_events", job.name(), "events", None);
        context.node.spawn_until_stop(&format!("events {}", job.name()), async move {
            let mut line_ticks = ticks(CHANGE_DELAY);
            loop {
                line_ticks.tick().await;
                match task.send_new(&mut watches).await {
                    Ok(lines) => status.record_success(lines),
                    Err(error) => status.record_error(error),
                }
            }
        });
    }
}

impl EventJob {
    /// Returns the number of events.
    async fn send_new(&mut self, watches: &mut [ObjectWatch<ListedEvent>]) -> Result<u64, OutboxError> {
        // A list that comes later would have events from before the position.
        let Some(lists) = watches.iter_mut().map(|watch| watch.current().synced()).collect::<Option<Vec<_>>>() else {
            return Ok(0);
        };
        let mut events = Vec::from_iter(lists.iter().flat_map(|list| list.iter().chain(list.recently_deleted())));
        let present = HashSet::<u64>::from_iter(events.iter().map(|listed| listed.event.occurrence));
        self.sent.retain(|occurrence| present.contains(occurrence));
        events.retain(|ListedEvent { event, .. }| {
            event.unix_seconds >= self.first_second && !self.sent.contains(&event.occurrence)
        });
        events.sort_by_key(|listed| listed.event.unix_seconds);

        let mut count = 0;
        for listed in events {
            if let Some(stream) = self.streams.stream_of(&[("namespace", &listed.event.namespace)]) {
                if !self.writer.has_room(stream.tenant.as_ref()) {
                    break;
                }
                let time = listed.event.unix_seconds.saturating_mul(1_000_000_000);
                self.run.push(stream, time, &listed.format_line(self.is_json), &[], &mut self.writer);
            }
            self.sent.insert(listed.event.occurrence);
            // Tenants can write events, also with a time in the future.
            self.newest_second = self.newest_second.max(listed.event.unix_seconds.min(unix_seconds() as i64));
            self.writer.set_position(&self.position_key, Some(self.newest_second.to_le_bytes().to_vec()));
            count += 1;
            if self.writer.is_full() {
                self.writer.commit().await?;
            }
            tokio::task::coop::consume_budget().await;
        }
        self.run.flush_idle(Instant::now(), &mut self.writer);
        self.writer.commit().await?;
        Ok(count)
    }
}

impl From<WrittenEvent> for ListedEvent {
    fn from(event: WrittenEvent) -> ListedEvent {
        let object = &event.involved_object;
        let texts = [
            ("name", &object.name),
            ("kind", &object.kind),
            ("action", &event.action),
            ("objectAPIversion", &object.api_version),
            ("objectRV", &object.resource_version),
            ("eventRV", &event.metadata.resource_version),
            ("reportinginstance", &event.reporting_instance),
            ("reportingcontroller", &event.reporting_component),
            ("sourcecomponent", &event.source.component),
            ("sourcehost", &event.source.host),
            ("reason", &event.reason),
            ("type", &event.kind),
        ];
        let present = texts.into_iter().filter(|(_, text)| !text.is_empty());
        ListedEvent {
            fields: present.map(|(name, text)| (name, shorten(text, MAX_NAME_BYTES))).collect(),
            stated_count: event.count,
            event: event.into(),
        }
    }
}

impl ListedEvent {
    fn format_line(&self, is_json: bool) -> String {
        if is_json {
            let mut members =
                Map::from_iter(self.fields.iter().map(|(name, text)| (name.to_string(), (**text).into())));
            if self.stated_count != 0 {
                members.insert("count".into(), self.stated_count.into());
            }
            members.insert("msg".into(), self.event.message.clone().into());
            members.sort_keys();
            return Value::Object(members).to_string();
        }

        let mut line = String::new();
        for (name, text) in &self.fields {
            line.extend([name, "="]);
            if text.contains(|c: char| c <= ' ' || c == '"' || c == '=') {
                model::quote(&mut line, text);
            } else {
                line.push_str(text);
            }
            line.push(' ');
        }
        if self.stated_count != 0 {
            line.push_str(&format!("count={} ", self.stated_count));
        }
        line.push_str("msg=");
        model::quote(&mut line, &self.event.message);
        line + " "
    }
}
