//! What subscribers hear of. It is derived from the page's events each time, so a mail that still waits has no text
//! that was corrected or erased since.

use crate::definition::PageNoticeKind;
use crate::view::events::{EventPhase, EventView, UpdateView};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// Older news is not worth a mail, such as after an outage of the mail server.
const MAX_NEWS_AGE_SECONDS: i64 = 24 * 3600;
/// The mark of a maintenance that has ended or was called off.
const CLOSED_MARK: i64 = 0;

/// One mail's worth: the first text of a notice, one of its updates, or the present state of a maintenance.
pub struct PageNews<'a> {
    pub event: &'a EventView,
    pub update: Option<&'a UpdateView>,
    /// For a notice, the Unix millisecond of the post. For a maintenance, a hash of its phase and times. No correction
    /// of a text changes it.
    pub mark: i64,
    /// Unix seconds.
    pub time: i64,
}

/// The last mark that an address was told of, by the id of the event.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct NewsMarks(BTreeMap<String, i64>);

/// Returns the earliest first. `now` is in Unix seconds.
pub fn list_news(events: &[EventView], now: i64) -> Vec<PageNews<'_>> {
    let mut news = Vec::new();
    for event in events.iter().rev() {
        if event.is_planned {
            let time = if event.phase == EventPhase::Ended { event.end.unwrap_or(0) } else { event.updated };
            news.push(PageNews { event, update: None, mark: mark_maintenance(event), time });
            continue;
        }
        news.push(PageNews { event, update: None, mark: event.id.parse().unwrap_or(0), time: event.start });
        for update in event.updates.iter().rev() {
            if event.kind != PageNoticeKind::Information || !update.text.trim().is_empty() {
                let mark = update.id.parse().unwrap_or(0);
                news.push(PageNews { event, update: Some(update), mark, time: update.time });
            }
        }
    }
    news.retain(|one| now - one.time < MAX_NEWS_AGE_SECONDS || (one.event.is_planned && !one.event.is_past()));
    news.sort_by_key(|one| one.time);
    news
}

fn mark_maintenance(event: &EventView) -> i64 {
    if event.is_past() {
        return CLOSED_MARK;
    }
    let state = [i64::from(event.phase == EventPhase::Active), event.start, event.end.unwrap_or(0)];
    i64::from(xxh3_64(state.map(i64::to_le_bytes).as_flattened()) as u32) + 1
}

impl NewsMarks {
    /// For a new subscriber, who has seen the page.
    pub fn of_all(news: &[PageNews<'_>]) -> NewsMarks {
        NewsMarks(news.iter().map(|one| (one.event.id.clone(), one.mark)).collect())
    }

    pub fn lacks(&self, news: &PageNews<'_>) -> bool {
        match self.0.get(&news.event.id) {
            Some(told) if news.event.is_planned => news.mark != *told,
            Some(told) => news.mark > *told,
            // Nobody needs the end of a maintenance of which they never heard.
            None => !news.event.is_planned || news.mark != CLOSED_MARK,
        }
    }

    pub fn insert(&mut self, event_id: &str, mark: i64) {
        self.0.insert(event_id.to_owned(), mark);
    }

    /// Forgets the events that are too old for a mail.
    pub fn limit_to(&mut self, news: &[PageNews<'_>]) {
        self.0.retain(|id, _| news.iter().any(|one| one.event.id == *id));
    }
}
