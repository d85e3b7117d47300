//! Writes each occurrence of an event once, and saves that in the same commit.

use super::event::ClusterEvent;
use super::subjects::{EventSubject, EventSubjects};
use crate::logs::files::service_name_of;
use agent_core::context::{LogStream, LogWriter, NAMESPACE_LABEL, SourceContext, TenantPolicy};
use agent_core::outbox::{OutboxError, OverflowPolicy};
use discovery::ObjectSet;
use model::Labels;
use std::collections::{HashMap, HashSet};
use std::time::Duration;
use tokio::time::Instant;

/// The server knows events by this job, and does not take them for lines of the application.
pub const EVENT_JOB: (&str, &str) = ("job", "kubernetes-events");
/// The application of events without a workload.
const OTHER_SERVICE: &str = "kubernetes";
const POSITION_PREFIX: &str = "event/";
/// Further events are sent again after a restart, and the server hides the duplicates.
const MAX_SAVED_EVENTS: usize = 10_000;
const MAX_SUBJECT_WAIT: Duration = Duration::from_secs(10);

/// Its sets hold occurrences, for as long as the API server has them.
pub struct EventSender {
    writer: LogWriter,
    tenants: TenantPolicy,
    finished: HashSet<u64>,
    saved: HashSet<u64>,
    /// Those of the first list, which another agent may have sent.
    inherited: Option<HashSet<u64>>,
    waiting_since: HashMap<u64, Instant>,
}

enum EventRoute {
    Send(LogStream),
    Wait,
    Skip,
}

impl EventSender {
    pub fn new(context: &SourceContext) -> EventSender {
        let positions = context.outbox.positions(POSITION_PREFIX);
        let saved: HashSet<u64> =
            positions.iter().filter_map(|(key, _)| key[POSITION_PREFIX.len()..].parse().ok()).collect();
        EventSender {
            writer: context.log_writer(OverflowPolicy::PauseSource),
            tenants: context.tenants.clone(),
            finished: saved.clone(),
            saved,
            inherited: None,
            waiting_since: HashMap::new(),
        }
    }

    /// Returns the number of lines.
    pub async fn send_new(
        &mut self,
        events: &ObjectSet<ClusterEvent>,
        subjects: &EventSubjects,
    ) -> Result<u64, OutboxError> {
        let mut all: Vec<&ClusterEvent> = events.iter().chain(events.recently_deleted()).collect();
        let present: HashSet<u64> = all.iter().map(|event| event.occurrence).collect();
        self.forget_absent(&present);
        self.inherited.get_or_insert(present);
        all.retain(|event| !self.finished.contains(&event.occurrence));

        let mut lines = 0;
        for event in all {
            match self.route(event, subjects) {
                EventRoute::Send(stream) if self.writer.has_room(stream.tenant.as_ref()) => {
                    self.write_line(&stream, event);
                    lines += 1;
                }
                EventRoute::Send(_) | EventRoute::Wait => {}
                EventRoute::Skip => {
                    self.finished.insert(event.occurrence);
                }
            }
            if self.writer.is_full() {
                self.writer.commit().await?;
            }
            tokio::task::coop::consume_budget().await;
        }
        self.writer.commit().await?;
        Ok(lines)
    }

    fn forget_absent(&mut self, present: &HashSet<u64>) {
        self.finished.retain(|occurrence| present.contains(occurrence));
        self.waiting_since.retain(|occurrence, _| present.contains(occurrence));
        for occurrence in self.saved.extract_if(|occurrence| !present.contains(occurrence)) {
            self.writer.set_position(&format!("{POSITION_PREFIX}{occurrence}"), None);
        }
    }

    fn route(&mut self, event: &ClusterEvent, subjects: &EventSubjects) -> EventRoute {
        let mut discovered = Labels::from_pairs([(NAMESPACE_LABEL, event.namespace.as_str())]);
        let mut service = String::new();
        match subjects.find(event) {
            EventSubject::Pod(pod) => {
                discovered = pod.discovery_labels();
                service = service_name_of(&pod, event.container.as_deref());
            }
            EventSubject::Other if event.object_kind == "CronJob" => service.clone_from(&event.object_name),
            EventSubject::Other => {}
            EventSubject::NotListed => return EventRoute::Wait,
            EventSubject::Missing => {
                if self.waiting_since.entry(event.occurrence).or_insert_with(Instant::now).elapsed() < MAX_SUBJECT_WAIT
                {
                    return EventRoute::Wait;
                }
                // An agent that knew the object has used other labels, so the line would show twice.
                let is_inherited = self.inherited.as_ref().is_some_and(|all| all.contains(&event.occurrence));
                if is_inherited || self.tenants.needs_pod() {
                    return EventRoute::Skip;
                }
            }
        }

        let Ok(tenant) = self.tenants.tenant_of(&discovered) else { return EventRoute::Skip };
        let service = if service.is_empty() { OTHER_SERVICE } else { &service };
        let labels = Labels::from_pairs([EVENT_JOB, ("namespace", &event.namespace), ("service_name", service)]);
        EventRoute::Send(LogStream { tenant, labels })
    }

    fn write_line(&mut self, stream: &LogStream, event: &ClusterEvent) {
        let time = event.unix_seconds.saturating_mul(1_000_000_000);
        self.writer.push(stream, time, &event.format_line(), &[("event_uid", &event.uid)]);

        self.finished.insert(event.occurrence);
        if self.saved.len() < MAX_SAVED_EVENTS {
            self.saved.insert(event.occurrence);
            self.writer.set_position(&format!("{POSITION_PREFIX}{}", event.occurrence), Some(Vec::new()));
        }
    }
}
