//! What follows the first text of a notice: updates, its end, and corrections.
//!
//! They lie beside their notice and never change it, because release 0.4.0 refuses a notice with further fields, and
//! would store its own text of a notice again and again.

use super::{PageHistory, PageNotices};
use crate::definition::{MAX_TEXT_CHARS, PageNotice, check_text};
use crate::error::PageError;
use serde::{Deserialize, Serialize};

/// For one notice. The history has room for several such notices.
const MAX_UPDATES_BYTES: usize = 32 << 10;
/// As JSON, without its text.
const UPDATE_BYTES: usize = 120;

/// Of two versions, the greater holds. One with the id of its notice corrects the first text.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NoticeUpdate {
    /// When it was last corrected.
    pub written_ms: i64,
    pub posted_ms: i64,
    /// The id of its notice.
    pub event: String,
    /// Only that of an end can be empty.
    pub text: String,
    pub is_end: bool,
}

/// A manager's request.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UpdateRequest {
    /// The id of the notice. The default is the current one.
    event: Option<String>,
    /// The id of the update whose text it replaces, or that of the notice for its first text.
    corrects: Option<String>,
    #[serde(default)]
    text: String,
    #[serde(default)]
    is_end: bool,
}

impl PageNotices {
    pub fn write_update(&mut self, request: UpdateRequest, now_ms: i64) -> Result<(), PageError> {
        let UpdateRequest { event, corrects, text, is_end } = request;
        let event = event.unwrap_or_else(|| self.notice.event_id());
        let time = self.choose_time(now_ms);
        let update = match corrects {
            Some(_) if is_end => return Err(PageError::Invalid("a correction cannot end a notice".into())),
            Some(id) => NoticeUpdate { written_ms: time, text, ..self.find_post(&event, &id)? },
            None if self.is_current(&event) => NoticeUpdate { written_ms: time, posted_ms: time, event, text, is_end },
            None => return Err(PageError::Invalid("this notice is not on the page now; write a new one".into())),
        };
        check_text("an update", &update.text, usize::from(!update.is_end)..=MAX_TEXT_CHARS)?;
        if !is_end {
            self.history.check_room(&update)?;
        }

        self.history.updates.insert(update.posted_ms.to_string(), update);
        if is_end {
            self.replace_notice(PageNotice::default(), now_ms);
        } else {
            self.history.drop_oldest();
            self.drop_orphaned_updates();
        }
        Ok(())
    }

    /// Says that the current notice has ended, without a text.
    pub(super) fn mark_end(&mut self, now_ms: i64) {
        let time = self.choose_time(now_ms);
        let event = self.notice.event_id();
        let end = NoticeUpdate { written_ms: time, posted_ms: time, event, text: String::new(), is_end: true };
        self.history.updates.insert(time.to_string(), end);
    }

    /// Updates go with their notice, when that is erased or leaves the history.
    pub(super) fn drop_orphaned_updates(&mut self) {
        let mut updates = std::mem::take(&mut self.history.updates);
        updates.retain(|_, update| self.has_notice(&update.event));
        self.history.updates = updates;
    }

    pub(super) fn is_current(&self, event: &str) -> bool {
        self.notice.is_shown() && self.notice.event_id() == event
    }

    fn has_notice(&self, event: &str) -> bool {
        self.is_current(event) || self.history.find(event).is_some_and(|past| !past.is_planned)
    }

    /// Returns an update, or one that stands for the first text.
    fn find_post(&self, event: &str, id: &str) -> Result<NoticeUpdate, PageError> {
        if let Some(update) = self.history.updates.get(id).filter(|update| update.event == event) {
            return Ok(update.clone());
        }
        let Some(posted_ms) = id.parse().ok().filter(|_| id == event && self.has_notice(event)) else {
            return Err(PageError::Invalid("the page has no notice or update with this id".into()));
        };
        Ok(NoticeUpdate { written_ms: posted_ms, posted_ms, event: id.to_owned(), text: String::new(), is_end: false })
    }
}

impl PageHistory {
    /// Returns them with their ids, the earliest first.
    pub fn list_updates(&self, event: &str) -> Vec<(&str, &NoticeUpdate)> {
        let own = self.updates.iter().filter(|(_, update)| update.event == event);
        let mut updates = Vec::from_iter(own.map(|(id, update)| (id.as_str(), update)));
        updates.sort_by_key(|(_, update)| update.posted_ms);
        updates
    }

    pub(super) fn count_update_bytes(&self, event: &str) -> usize {
        self.list_updates(event).iter().map(|(_, update)| UPDATE_BYTES + update.text.len()).sum()
    }

    /// The first text, and one that does not grow, can always be corrected.
    fn check_room(&self, update: &NoticeUpdate) -> Result<(), PageError> {
        let id = update.posted_ms.to_string();
        let former_bytes = self.updates.get(&id).map_or(0, |old| UPDATE_BYTES + old.text.len());
        let added_bytes = (UPDATE_BYTES + update.text.len()).saturating_sub(former_bytes);
        let is_full = self.count_update_bytes(&update.event) + added_bytes > MAX_UPDATES_BYTES;
        if is_full && added_bytes > 0 && id != update.event {
            return Err(PageError::Invalid(format!(
                "the updates of a notice can have {} KiB; end it, and write a new one",
                MAX_UPDATES_BYTES >> 10
            )));
        }
        Ok(())
    }
}
