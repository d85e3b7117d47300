//! What managers tell visitors: the current notice, planned maintenance, and the history of both.
//!
//! Each querier changes its own copy without the store. Copies merge entry by entry, and the later change holds.

pub mod announced;
#[cfg(test)]
mod tests;
pub mod updates;

use crate::definition::{MAX_TEXT_CHARS, PageDefinition, PageNotice, PageNoticeKind, check_text};
use crate::error::PageError;
use announced::AnnouncedTimes;
use page_html::format::{DAY_SECONDS, format_time};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use updates::NoticeUpdate;

const MAX_ENTRIES: usize = 50;
/// The control group keeps the history. This has room for the longest texts of all open maintenances.
const MAX_HISTORY_TEXT_BYTES: usize = 128 << 10;
const MAX_OPEN_MAINTENANCES: usize = 10;
const MAX_MAINTENANCE_DAYS: i64 = 31;
/// A script may record a maintenance that is just over. An earlier date is a mistake.
const MAX_DAYS_SINCE_END: i64 = 7;
/// The year 2100. A time in milliseconds is beyond it.
const MAX_UNIX_SECONDS: i64 = 4_102_444_800;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct PageNotices {
    pub notice: PageNotice,
    #[serde(default, skip_serializing_if = "PageHistory::is_unused")]
    pub history: PageHistory,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct PageHistory {
    /// When the page was created, or 0. Earlier entries are those of a deleted page with the same address.
    pub since_ms: i64,
    /// By id.
    pub entries: BTreeMap<String, HistoryEntry>,
    #[serde(skip_serializing_if = "AnnouncedTimes::is_empty")]
    pub announced: AnnouncedTimes,
    /// Those of the current notice and of past ones. An id is the Unix millisecond at which it was posted.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub updates: BTreeMap<String, NoticeUpdate>,
}

/// Of two versions, the greater holds.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HistoryEntry {
    pub written_ms: i64,
    /// `None` once it is removed. The entry stays, so that an older copy cannot bring the text back.
    pub event: Option<PageEvent>,
}

/// A past notice, or a planned maintenance. Times are Unix seconds.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct PageEvent {
    pub kind: PageNoticeKind,
    pub text: String,
    pub start: i64,
    pub end: i64,
    pub is_planned: bool,
    pub is_cancelled: bool,
    /// The keys of the affected applications. Empty for the whole page.
    pub applications: BTreeSet<u64>,
}

/// A manager's request. Times are Unix seconds.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MaintenancePlan {
    /// That of the maintenance which it replaces.
    id: Option<String>,
    text: String,
    start: i64,
    end: i64,
    /// Their public ids. Without any, the whole page is affected.
    applications: Option<Vec<String>>,
    #[serde(default)]
    is_cancelled: bool,
}

impl PageNotices {
    /// For a new page. A querier may still have the notices of a deleted page with its address.
    pub fn starting_at(now_ms: i64) -> PageNotices {
        PageNotices {
            notice: PageNotice { written_ms: now_ms, ..PageNotice::default() },
            history: PageHistory { since_ms: now_ms, ..PageHistory::default() },
        }
    }

    /// Takes what is newer in `other`. The earlier of the two notices goes to the history.
    pub fn merge(&mut self, other: &PageNotices) {
        self.history.since_ms = self.history.since_ms.max(other.history.since_ms);
        // This must see the entries that are about to be replaced or dropped.
        let entries = self.history.entries.iter().chain(&other.history.entries);
        self.history.announced.merge(&other.history.announced, entries, self.history.since_ms);

        take_greater(&mut self.history.entries, &other.history.entries);
        take_greater(&mut self.history.updates, &other.history.updates);

        let mut earlier = other.notice.clone();
        if earlier.written_ms > self.notice.written_ms {
            std::mem::swap(&mut earlier, &mut self.notice);
        }
        if earlier.written_ms < self.notice.written_ms {
            self.history.file_notice(earlier, self.notice.written_ms);
        }
        self.history.drop_oldest();
        self.drop_orphaned_updates();
    }

    /// An empty text ends the current notice. One that is only replaced does not count as resolved.
    pub fn write_notice(&mut self, notice: PageNotice, now_ms: i64) {
        if self.notice.is_shown() && !notice.is_shown() {
            self.mark_end(now_ms);
        }
        self.replace_notice(notice, now_ms);
    }

    fn replace_notice(&mut self, notice: PageNotice, now_ms: i64) {
        let notice = PageNotice { written_ms: self.choose_time(now_ms), ..notice };
        self.merge(&PageNotices { notice, history: PageHistory::default() });
    }

    /// Returns the id of the maintenance.
    pub fn plan_maintenance(
        &mut self,
        plan: MaintenancePlan,
        definition: &PageDefinition,
        now_ms: i64,
    ) -> Result<String, PageError> {
        let now = now_ms / 1000;
        let event = plan.to_event(definition, now)?;
        let id = match plan.id {
            Some(id) if self.history.find(&id).is_some_and(|former| former.is_planned) => id,
            Some(_) => return Err(PageError::Invalid("the page has no maintenance with this id".into())),
            None => format!("{:016x}", rand::random::<u64>()),
        };

        let has_same_end = self.history.find(&id).is_some_and(|former| former.end == event.end);
        if event.end < now - MAX_DAYS_SINCE_END * DAY_SECONDS && !has_same_end {
            let end = format_time(event.end);
            return Err(PageError::Invalid(format!("this maintenance would have ended on {end}; check its date")));
        }

        let open_others = self.history.events().filter(|(other, _, event)| *other != id && event.is_open(now)).count();
        if event.is_open(now) && open_others >= MAX_OPEN_MAINTENANCES {
            return Err(PageError::Invalid(format!(
                "a page can have {MAX_OPEN_MAINTENANCES} maintenances that have not ended; cancel one first"
            )));
        }
        self.set_entry(&id, Some(event), now_ms);
        Ok(id)
    }

    /// Erases a maintenance, a past notice, or the current one.
    pub fn remove_event(&mut self, id: &str, now_ms: i64) -> Result<(), PageError> {
        if self.is_current(id) {
            self.replace_notice(PageNotice::default(), now_ms);
        } else if !self.history.entries.contains_key(id) {
            return Err(PageError::Invalid("the page has no notice or maintenance with this id".into()));
        }
        self.set_entry(id, None, now_ms);
        Ok(())
    }

    pub fn last_change_ms(&self) -> i64 {
        let times = self.history.entries.values().map(|entry| entry.written_ms);
        let times = times.chain(self.history.updates.values().map(|update| update.written_ms));
        times.fold(self.notice.written_ms.max(self.history.since_ms), i64::max)
    }

    /// A change must hold against all that it has seen, even if the clock of another querier is ahead.
    fn choose_time(&self, now_ms: i64) -> i64 {
        now_ms.max(self.last_change_ms() + 1)
    }

    fn set_entry(&mut self, id: &str, event: Option<PageEvent>, now_ms: i64) {
        let mut change = PageNotices::default();
        change.history.entries.insert(id.to_owned(), HistoryEntry { written_ms: self.choose_time(now_ms), event });
        self.merge(&change);
    }
}

fn take_greater<T: Clone + Ord>(own: &mut BTreeMap<String, T>, other: &BTreeMap<String, T>) {
    for (id, theirs) in other {
        if own.get(id).is_none_or(|ours| ours < theirs) {
            own.insert(id.clone(), theirs.clone());
        }
    }
}

impl PageHistory {
    /// Returns each event with its id and the Unix millisecond of its last change.
    pub fn events(&self) -> impl Iterator<Item = (&str, i64, &PageEvent)> {
        self.entries.iter().filter_map(|(id, entry)| Some((id.as_str(), entry.written_ms, entry.event.as_ref()?)))
    }

    fn is_unused(&self) -> bool {
        self.since_ms == 0 && self.entries.is_empty() && self.announced.is_empty() && self.updates.is_empty()
    }

    fn find(&self, id: &str) -> Option<&PageEvent> {
        self.entries.get(id)?.event.as_ref()
    }

    /// An entry that exists knows better when the notice ended, or that it was removed.
    fn file_notice(&mut self, notice: PageNotice, end_ms: i64) {
        if !notice.is_shown() {
            return;
        }
        let id = notice.event_id();
        let PageNotice { text, kind, written_ms } = notice;
        let event = PageEvent { kind, text, start: written_ms / 1000, end: end_ms / 1000, ..PageEvent::default() };
        self.entries.entry(id).or_insert(HistoryEntry { written_ms, event: Some(event) });
    }

    /// It does not look at the clock, so that all queriers keep the same entries.
    fn drop_oldest(&mut self) {
        let mut entries = Vec::from_iter(std::mem::take(&mut self.entries));
        entries.retain(|(_, entry)| entry.written_ms > self.since_ms);
        entries.sort_by_key(|(_, entry)| Reverse(entry.rank_ms()));

        let mut text_bytes = 0;
        for (id, entry) in entries.into_iter().take(MAX_ENTRIES) {
            text_bytes += entry.event.as_ref().map_or(0, |event| event.text.len() + self.count_update_bytes(&id));
            if entry.event.is_none() || text_bytes <= MAX_HISTORY_TEXT_BYTES {
                self.entries.insert(id, entry);
            }
        }
    }
}

impl HistoryEntry {
    /// A maintenance begins to age at its end, so that no flood of notices drops it before.
    fn rank_ms(&self) -> i64 {
        match &self.event {
            Some(event) if event.is_planned && !event.is_cancelled => {
                self.written_ms.max(event.end.saturating_mul(1000))
            }
            _ => self.written_ms,
        }
    }
}

impl PageEvent {
    /// Whether it is a maintenance that is to come or in progress.
    pub fn is_open(&self, now: i64) -> bool {
        self.is_planned && !self.is_cancelled && now < self.end
    }
}

impl MaintenancePlan {
    fn to_event(&self, definition: &PageDefinition, now: i64) -> Result<PageEvent, PageError> {
        self.check()?;
        let ids = definition.list_public_ids();
        let mut applications = BTreeSet::new();
        for id in self.applications.iter().flatten() {
            let Some(position) = ids.iter().position(|known| known == id) else {
                return Err(PageError::Invalid(format!("the page has no service with the id {id:.200}")));
            };
            applications.insert(definition.applications[position].key());
        }

        // What has begun has taken place, so a cancellation ends it.
        let has_begun = self.start < now;
        Ok(PageEvent {
            kind: PageNoticeKind::Maintenance,
            text: self.text.clone(),
            start: self.start,
            end: if self.is_cancelled && has_begun { self.end.min(now) } else { self.end },
            is_planned: true,
            is_cancelled: self.is_cancelled && !has_begun,
            applications,
        })
    }

    fn check(&self) -> Result<(), PageError> {
        check_text("the text of a maintenance", &self.text, 1..=MAX_TEXT_CHARS)?;
        if ![self.start, self.end].iter().all(|time| (0..=MAX_UNIX_SECONDS).contains(time)) {
            return Err(PageError::Invalid("start and end are Unix seconds between the years 1970 and 2100".into()));
        }
        if !(1..=MAX_MAINTENANCE_DAYS * DAY_SECONDS).contains(&(self.end - self.start)) {
            return Err(PageError::Invalid(format!(
                "a maintenance must end after its start, and within {MAX_MAINTENANCE_DAYS} days"
            )));
        }
        Ok(())
    }
}
