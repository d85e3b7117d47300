//! Notices and maintenances, as they stand at one time.

use crate::definition::{PageDefinition, PageNotice, PageNoticeKind};
use crate::notices::{PageEvent, PageHistory, PageNotices};
use serde::Serialize;

/// Times are Unix seconds.
#[derive(Serialize)]
pub struct EventView {
    pub id: String,
    pub kind: PageNoticeKind,
    /// Whether it is a planned maintenance, and not a notice.
    pub is_planned: bool,
    pub phase: EventPhase,
    /// Whether it is an incident that a manager has ended.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_resolved: bool,
    /// The first one.
    pub text: String,
    /// The latest comes first.
    pub updates: Vec<UpdateView>,
    pub start: i64,
    /// `None` for the current notice.
    pub end: Option<i64>,
    /// When it was last changed, began or ended.
    pub updated: i64,
    /// The ids of those that are affected and still on the page. `None` for the whole page.
    pub applications: Option<Vec<String>>,
}

#[derive(Serialize)]
pub struct UpdateView {
    pub id: String,
    /// Unix seconds.
    pub time: i64,
    /// Only that of an end can be empty.
    pub text: String,
    pub is_end: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum EventPhase {
    Upcoming,
    Active,
    Ended,
    Cancelled,
}

/// Returns the latest first.
pub fn list_events(definition: &PageDefinition, notices: &PageNotices, now: i64) -> Vec<EventView> {
    let public_ids =
        Vec::from_iter(definition.applications.iter().map(|one| one.key()).zip(definition.list_public_ids()));
    let mut events = Vec::new();
    for (id, written_ms, event) in notices.history.events() {
        let (phase, reached) = choose_phase(event, now);
        let affected = public_ids.iter().filter(|(key, _)| event.applications.contains(key));
        let affected = affected.map(|(_, id)| id.clone()).collect();
        events.push(EventView {
            id: id.to_owned(),
            kind: event.kind,
            is_planned: event.is_planned,
            phase,
            is_resolved: false,
            text: event.text.clone(),
            updates: Vec::new(),
            start: event.start,
            end: Some(event.end),
            updated: reached.unwrap_or(0).max(written_ms / 1000),
            applications: if event.applications.is_empty() { None } else { Some(affected) },
        });
    }

    let notice = &notices.notice;
    if notice.is_shown() {
        events.push(EventView {
            id: notice.event_id(),
            kind: notice.kind,
            is_planned: false,
            phase: EventPhase::Active,
            is_resolved: false,
            text: notice.text.clone(),
            updates: Vec::new(),
            start: notice.written_ms / 1000,
            end: None,
            updated: notice.written_ms / 1000,
            applications: None,
        });
    }

    for event in &mut events {
        event.add_updates(&notices.history);
    }

    // The ids of notices ascend, so those of one second keep their order.
    events.sort_by_key(|event| if event.phase == EventPhase::Cancelled { event.updated } else { event.start });
    events.reverse();
    events
}

/// Returns the current notice with its latest text, for clients that show one line.
pub fn find_latest_notice(notices: &PageNotices) -> PageNotice {
    let mut notice = notices.notice.clone();
    let updates = notices.history.list_updates(&notice.event_id());
    if let Some((_, latest)) = updates.into_iter().rfind(|(_, update)| !update.is_end) {
        notice.text = latest.text.clone();
        notice.written_ms = latest.written_ms;
    }
    notice
}

/// Also returns when the phase began, unless a manager began it.
fn choose_phase(event: &PageEvent, now: i64) -> (EventPhase, Option<i64>) {
    if event.is_cancelled {
        (EventPhase::Cancelled, None)
    } else if !event.is_open(now) {
        (EventPhase::Ended, Some(event.end))
    } else if now < event.start {
        (EventPhase::Upcoming, None)
    } else {
        (EventPhase::Active, Some(event.start))
    }
}

impl EventView {
    fn add_updates(&mut self, history: &PageHistory) {
        for (id, update) in history.list_updates(&self.id).into_iter().rev() {
            self.updated = self.updated.max(update.written_ms / 1000);
            self.is_resolved |= update.is_end && self.kind == PageNoticeKind::Incident;
            let text = update.text.clone();
            if id == self.id {
                self.text = text;
            } else {
                let time = update.posted_ms / 1000;
                self.updates.push(UpdateView { id: id.to_owned(), time, text, is_end: update.is_end });
            }
        }
    }

    pub fn is_active_maintenance(&self) -> bool {
        self.is_planned && self.phase == EventPhase::Active
    }

    pub fn is_past(&self) -> bool {
        matches!(self.phase, EventPhase::Ended | EventPhase::Cancelled)
    }

    pub fn affects(&self, application_id: &str) -> bool {
        self.applications.as_ref().is_none_or(|ids| ids.iter().any(|id| id == application_id))
    }
}
