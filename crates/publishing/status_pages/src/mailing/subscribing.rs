//! The calls of visitors. Each check of a limit sees the records that its commit replaces, so the limits hold for all
//! queriers together.

use super::address::{hash_client, hash_mailbox, parse_address};
use super::records::{
    MailAttempts, PageSignup, PageSubscriber, SignupPhase, put_record, read_record, read_records, record_id,
    split_record_id,
};
use crate::error::PageError;
use crate::news::{NewsMarks, list_news};
use crate::storage::StoredPage;
use crate::storage::edits::PageEdits;
use crate::view::events::list_events;
use documents::{DocumentEdit, DocumentError, DocumentKind, DocumentOwner};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// This limit and the next two count the sign-ups of a day.
const MAX_MAILS_PER_MAILBOX: usize = 3;
const MAX_SIGNUPS_PER_CLIENT: usize = 100;
const MAX_SIGNUPS_PER_PAGE: usize = 1000;
const MAX_SUBSCRIBERS_PER_PAGE: usize = 1000;

/// The calls for one page, at one time.
pub struct PageSubscriptions<'a> {
    pub edits: &'a PageEdits,
    pub page_id: &'a str,
    pub now_ms: i64,
}

impl PageSubscriptions<'_> {
    /// Has a job mail the link that confirms the address. Neither the result nor the work depends on who has subscribed,
    /// or on which addresses other clients have entered.
    pub async fn sign_up(&self, address: &str, client: IpAddr) -> Result<(), PageError> {
        let address = parse_address(address)?;
        let id = record_id(self.page_id, &format!("{:032x}", rand::random::<u128>()));
        let mut edit = self.edits.documents.edit(&DocumentOwner::installation()).await?;
        loop {
            let mut signup = PageSignup {
                page_created_ms: self.read_page(&edit).await?.created_ms(),
                requested_ms: self.now_ms,
                mailbox: hash_mailbox(address),
                client: hash_client(client),
                address: None,
                phase: SignupPhase::Ignored,
                attempts: MailAttempts::default(),
            };
            let mut recent = read_records::<PageSignup>(&edit, DocumentKind::PageSignup, None).await?;
            recent.retain(|_, other| !other.has_expired(self.now_ms));
            self.check_signups(&recent, signup.client)?;

            // Only the client's own sign-ups decide whether this one is stored. Otherwise the time that a commit takes
            // would tell of those of others.
            recent.retain(|_, other| other.mailbox == signup.mailbox);
            if recent.values().filter(|other| other.client == signup.client).count() >= MAX_MAILS_PER_MAILBOX {
                return Ok(());
            }
            if recent.values().filter(|other| other.phase != SignupPhase::Ignored).count() < MAX_MAILS_PER_MAILBOX {
                signup.address = Some(address.to_owned());
                signup.phase = SignupPhase::Unsent;
            }
            put_record(&mut edit, DocumentKind::PageSignup, &id, &signup)?;
            if commit_within_quota(&mut edit, PageError::TooManySignups).await? {
                return Ok(());
            }
        }
    }

    /// Returns false if the secret is unknown, has expired, or has unsubscribed. A repetition changes nothing.
    pub async fn confirm(&self, secret: &str) -> Result<bool, PageError> {
        let id = record_id(self.page_id, secret);
        let mut edit = self.edits.documents.edit(&DocumentOwner::installation()).await?;
        loop {
            let page = self.read_page(&edit).await?;
            let page_created_ms = page.created_ms();
            let mut subscribers = self.read_subscribers(&edit).await?;
            subscribers.retain(|_, subscriber| subscriber.page_created_ms == page_created_ms);
            if subscribers.contains_key(&id) {
                return Ok(true);
            }

            let signup = read_record::<PageSignup>(&edit, DocumentKind::PageSignup, &id).await?;
            let signup = signup.filter(|one| !one.has_expired(self.now_ms) && one.page_created_ms == page_created_ms);
            let Some(signup) = signup else { return Ok(false) };
            let Some(address) = signup.address.clone() else { return Ok(false) };

            // An earlier subscription stays, because the links in its mails must go on working.
            if !subscribers.values().any(|subscriber| signup.is_for(&subscriber.address)) {
                if subscribers.len() >= MAX_SUBSCRIBERS_PER_PAGE {
                    return Err(PageError::TooManySubscribers);
                }
                let now = self.now_ms / 1000;
                let events = list_events(&page.definition(), &page.head.common.notices, now);
                let told = NewsMarks::of_all(&list_news(&events, now));
                let subscriber = PageSubscriber {
                    page_created_ms,
                    address,
                    told,
                    attempts: MailAttempts::default(),
                    day_mails: (0, 0),
                };
                put_record(&mut edit, DocumentKind::PageSubscriber, &id, &subscriber)?;
            }
            if commit_within_quota(&mut edit, PageError::TooManySubscribers).await? {
                return Ok(true);
            }
        }
    }

    /// Removes the address from all records of the page, even if that is hidden. Returns false if the secret has none.
    pub async fn unsubscribe(&self, secret: &str) -> Result<bool, PageError> {
        let id = record_id(self.page_id, secret);
        let mut edit = self.edits.documents.edit(&DocumentOwner::installation()).await?;
        loop {
            // Anyone can send a wrong secret.
            if edit.read(DocumentKind::PageSubscriber, &id).await?.is_none()
                && edit.read(DocumentKind::PageSignup, &id).await?.is_none()
            {
                return Ok(false);
            }
            let subscribers = self.read_subscribers(&edit).await?;
            let signups = read_records::<PageSignup>(&edit, DocumentKind::PageSignup, Some(self.page_id)).await?;
            let subscribed = subscribers.get(&id).map(|subscriber| subscriber.address.clone());
            let Some(address) = subscribed.or_else(|| signups.get(&id)?.address.clone()) else { return Ok(false) };

            for (id, subscriber) in subscribers {
                if subscriber.address.eq_ignore_ascii_case(&address) {
                    edit.delete(DocumentKind::PageSubscriber, &id);
                }
            }
            // The sign-ups stay without the address, since they count towards the limit of its mailbox.
            for (id, signup) in signups {
                if signup.is_for(&address) {
                    put_record(&mut edit, DocumentKind::PageSignup, &id, &PageSignup { address: None, ..signup })?;
                }
            }
            if edit.commit().await? {
                return Ok(true);
            }
        }
    }

    async fn read_page(&self, edit: &DocumentEdit) -> Result<StoredPage, PageError> {
        let page = self.edits.read(edit, self.page_id).await?;
        page.filter(|page| page.offers_mail(self.edits.is_access_open)).ok_or(PageError::NotFound)
    }

    async fn read_subscribers(&self, edit: &DocumentEdit) -> Result<BTreeMap<String, PageSubscriber>, PageError> {
        read_records(edit, DocumentKind::PageSubscriber, Some(self.page_id)).await
    }

    /// Confirmed ones count too, because whoever has a domain can confirm any number of addresses.
    fn check_signups(&self, recent: &BTreeMap<String, PageSignup>, client: u16) -> Result<(), PageError> {
        let of_client = recent.values().filter(|signup| signup.client == client).count();
        let of_page = recent.keys().filter(|id| split_record_id(id).0 == self.page_id).count();
        if of_client >= MAX_SIGNUPS_PER_CLIENT || of_page >= MAX_SIGNUPS_PER_PAGE {
            return Err(PageError::TooManySignups);
        }
        Ok(())
    }
}

/// The store's own refusal advises to delete documents, which a visitor cannot do.
async fn commit_within_quota(edit: &mut DocumentEdit, refusal: PageError) -> Result<bool, PageError> {
    match edit.commit().await {
        Err(DocumentError::Refused(_)) => Err(refusal),
        result => Ok(result?),
    }
}
