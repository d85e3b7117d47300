//! The mails of a page that are due. A querier claims a few by a commit, sends them, and records each result.
//!
//! Nobody else sends a claimed mail, even while two queriers take themselves for the page's owner. After a crash the
//! claim runs out, and the mail is sent again with the same id.

use super::records::{
    MailAttempts, PageSignup, PageSubscriber, SignupPhase, put_record, read_record, read_records, split_record_id,
};
use crate::error::PageError;
use crate::news::{PageNews, list_news};
use crate::readings::PageReadings;
use crate::render::mails::MailLinks;
use crate::storage::StoredPage;
use crate::storage::edits::PageEdits;
use crate::view::PageView;
use alerting::notifications::{MailFailure, PlainMail};
use documents::{DocumentEdit, DocumentKind, DocumentOwner};
use std::time::Duration;

/// They are sent at once, each over a connection of its own. A crash can repeat this many.
pub const MAX_CLAIMED_MAILS: usize = 5;
pub const SEND_TIMEOUT: Duration = Duration::from_secs(30);
/// Time for the commit of the claim, the attempt, and the commit of its result.
pub const CLAIM_MS: i64 = 45_000;
/// It doubles with each failure, so the last attempt is about three hours after the first.
const FIRST_RETRY_MS: i64 = 5000;
const MAX_FAILURES: u32 = 12;
/// A script can change a notice every minute.
pub const MAX_DAY_MAILS: u32 = 50;
const DAY_MS: i64 = 86_400_000;

pub struct PageOutbox<'a> {
    pub edits: &'a PageEdits,
    pub page_id: &'a str,
    /// `None` if no mail can be sent.
    pub base_url: Option<&'a str>,
}

pub struct ClaimedMail {
    record_id: String,
    /// The id of the event and the mark. `None` for a confirmation.
    news: Option<(String, i64)>,
    pub mail: PlainMail,
}

pub type MailResult = (ClaimedMail, Result<(), MailFailure>);

impl PageOutbox<'_> {
    /// Also deletes the records that have expired, and the addresses of a page that is gone.
    pub async fn claim(&self, now_ms: i64) -> Result<Vec<ClaimedMail>, PageError> {
        let mut edit = self.edits.documents.edit(&DocumentOwner::installation()).await?;
        loop {
            let page = self.edits.read(&edit, self.page_id).await?.filter(|page| !page.parts.is_empty());
            let created_ms = page.as_ref().map(StoredPage::created_ms);
            let subscribers = self.sweep_subscribers(&mut edit, created_ms).await?;
            let signups = self.sweep_signups(&mut edit, created_ms, now_ms).await?;

            let mut claimed = Vec::new();
            if let Some(base_url) = self.base_url
                && let Some(page) = page.filter(|page| page.offers_mail(self.edits.is_access_open))
            {
                let notices = &page.head.common.notices;
                let view = PageView::build(&page.definition(), notices, &PageReadings::new(), now_ms / 1000);
                let mut plan = ClaimPlan { edit: &mut edit, view: &view, base_url, now_ms, claimed: &mut claimed };
                // News comes first, so that a flood of sign-ups delays none.
                plan.claim_news(subscribers, page.head.common.mail_since.unwrap_or(0))?;
                plan.claim_confirmations(signups)?;
            }
            if edit.commit().await? {
                return Ok(claimed);
            }
        }
    }

    /// An address that has unsubscribed meanwhile stays away.
    pub async fn record(&self, results: &[MailResult], now_ms: i64) -> Result<(), PageError> {
        let mut edit = self.edits.documents.edit(&DocumentOwner::installation()).await?;
        loop {
            for (ClaimedMail { record_id: id, news, .. }, result) in results {
                if let Some((event_id, mark)) = news {
                    let kind = DocumentKind::PageSubscriber;
                    let Some(mut subscriber) = read_record::<PageSubscriber>(&edit, kind, id).await? else { continue };
                    if subscriber.attempts.finish(result, now_ms) {
                        subscriber.told.insert(event_id, *mark);
                        subscriber.day_mails = (now_ms / DAY_MS, count_day_mails(&subscriber, now_ms) + 1);
                    }
                    put_record(&mut edit, kind, id, &subscriber)?;
                } else {
                    let kind = DocumentKind::PageSignup;
                    let Some(mut signup) = read_record::<PageSignup>(&edit, kind, id).await? else { continue };
                    if signup.attempts.finish(result, now_ms) {
                        signup.phase = SignupPhase::Sent;
                    }
                    put_record(&mut edit, kind, id, &signup)?;
                }
            }
            if edit.commit().await? {
                return Ok(());
            }
        }
    }

    /// Returns those that stay. `created_ms` is `None` if the page is deleted, or has lost all its tenants.
    async fn sweep_subscribers(
        &self,
        edit: &mut DocumentEdit,
        created_ms: Option<i64>,
    ) -> Result<Vec<(String, PageSubscriber)>, PageError> {
        let kind = DocumentKind::PageSubscriber;
        let mut kept = Vec::new();
        for (id, subscriber) in read_records::<PageSubscriber>(edit, kind, Some(self.page_id)).await? {
            if created_ms == Some(subscriber.page_created_ms) {
                kept.push((id, subscriber));
            } else {
                edit.delete(kind, &id);
            }
        }
        Ok(kept)
    }

    /// Those of a deleted page only lose their address. A new page must not begin the limit of a mailbox anew.
    async fn sweep_signups(
        &self,
        edit: &mut DocumentEdit,
        created_ms: Option<i64>,
        now_ms: i64,
    ) -> Result<Vec<(String, PageSignup)>, PageError> {
        let kind = DocumentKind::PageSignup;
        let mut kept = Vec::new();
        for (id, signup) in read_records::<PageSignup>(edit, kind, Some(self.page_id)).await? {
            if signup.has_expired(now_ms) {
                edit.delete(kind, &id);
            } else if created_ms == Some(signup.page_created_ms) {
                kept.push((id, signup));
            } else if signup.address.is_some() {
                put_record(edit, kind, &id, &PageSignup { address: None, ..signup })?;
            }
        }
        Ok(kept)
    }
}

struct ClaimPlan<'a> {
    edit: &'a mut DocumentEdit,
    view: &'a PageView,
    base_url: &'a str,
    now_ms: i64,
    claimed: &'a mut Vec<ClaimedMail>,
}

impl ClaimPlan<'_> {
    /// An address gets one mail at a time, and so gets them in order. `since` is a Unix second.
    fn claim_news(&mut self, mut subscribers: Vec<(String, PageSubscriber)>, since: i64) -> Result<(), PageError> {
        let all_news = list_news(&self.view.events, self.now_ms / 1000);
        // While mails are behind, the same addresses must not get all of them.
        subscribers.sort_by_key(|(_, subscriber)| count_day_mails(subscriber, self.now_ms));
        for (record_id, mut subscriber) in subscribers {
            let due = all_news.iter().find(|news| news.time >= since && subscriber.told.lacks(news));
            let Some(news) = due else { continue };
            if count_day_mails(&subscriber, self.now_ms) >= MAX_DAY_MAILS || !self.try_claim(&mut subscriber.attempts) {
                continue;
            }
            subscriber.told.limit_to(&all_news);
            put_record(self.edit, DocumentKind::PageSubscriber, &record_id, &subscriber)?;

            let mail = self.links(&record_id).render_news(self.view, news, subscriber.address);
            let PageNews { event, mark, .. } = news;
            self.claimed.push(ClaimedMail { record_id, news: Some((event.id.clone(), *mark)), mail });
        }
        Ok(())
    }

    fn claim_confirmations(&mut self, signups: Vec<(String, PageSignup)>) -> Result<(), PageError> {
        for (record_id, mut signup) in signups {
            let Some(address) = signup.address.clone() else { continue };
            if signup.phase != SignupPhase::Unsent || !self.try_claim(&mut signup.attempts) {
                continue;
            }
            put_record(self.edit, DocumentKind::PageSignup, &record_id, &signup)?;

            let mail = self.links(&record_id).render_confirmation(self.view, address);
            self.claimed.push(ClaimedMail { record_id, news: None, mail });
        }
        Ok(())
    }

    fn try_claim(&self, attempts: &mut MailAttempts) -> bool {
        if self.claimed.len() >= MAX_CLAIMED_MAILS || self.now_ms < attempts.not_before_ms {
            return false;
        }
        attempts.not_before_ms = self.now_ms + CLAIM_MS;
        true
    }

    fn links<'b>(&'b self, record_id: &'b str) -> MailLinks<'b> {
        let (page_id, secret) = split_record_id(record_id);
        MailLinks { base_url: self.base_url, page_id, secret }
    }
}

fn count_day_mails(subscriber: &PageSubscriber, now_ms: i64) -> u32 {
    let (day, mails) = subscriber.day_mails;
    if day == now_ms / DAY_MS { mails } else { 0 }
}

impl MailAttempts {
    /// Ends the claim. Returns whether the mail is done with. A refusal removes no subscriber, because a server with
    /// wrong settings refuses everyone.
    fn finish(&mut self, result: &Result<(), MailFailure>, now_ms: i64) -> bool {
        match result {
            // The job pauses instead, for all mails.
            Err(MailFailure::Server(_)) => self.not_before_ms = 0,
            Err(MailFailure::Deferred(_)) if self.failures + 1 < MAX_FAILURES => {
                self.not_before_ms = now_ms + (FIRST_RETRY_MS << self.failures);
                self.failures += 1;
            }
            _ => {
                *self = MailAttempts::default();
                return true;
            }
        }
        false
    }
}
