//! Sign-ups and subscribers, as documents of the installation. None has `Debug`, so that no log gets an address.

use crate::error::PageError;
use crate::news::NewsMarks;
use control::credentials::SecretHash;
use documents::{DocumentEdit, DocumentError, DocumentKind, SavedDocument};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How long a sign-up can be confirmed, and counts towards the limits.
pub const SIGNUP_LIFETIME_MS: i64 = 24 * 3_600_000;

/// A visitor has entered an address.
#[derive(Clone, Serialize, Deserialize)]
pub struct PageSignup {
    /// Tells its page from a later one with the same address.
    pub page_created_ms: i64,
    pub requested_ms: i64,
    pub mailbox: SecretHash,
    pub client: u16,
    /// `None` if it gets no mail, has unsubscribed, or its page is gone.
    pub address: Option<String>,
    pub phase: SignupPhase,
    pub attempts: MailAttempts,
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SignupPhase {
    /// Its mailbox has had enough mails.
    Ignored,
    Unsent,
    Sent,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct PageSubscriber {
    pub page_created_ms: i64,
    pub address: String,
    pub told: NewsMarks,
    pub attempts: MailAttempts,
    /// The UTC day of its last mail, and the mails of that day.
    pub day_mails: (i64, u32),
}

/// Those at the next mail to an address.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct MailAttempts {
    /// Until then, a querier is sending it, or it waits after a failure.
    pub not_before_ms: i64,
    pub failures: u32,
}

/// The secret is all that the links in a mail need.
pub fn record_id(page_id: &str, secret: &str) -> String {
    format!("{page_id}.{secret}")
}

/// Returns the id of the page, and the secret.
pub fn split_record_id(id: &str) -> (&str, &str) {
    id.split_once('.').unwrap_or_default()
}

/// Returns the records of one page by their ids, or those of all pages.
pub async fn read_records<T: DeserializeOwned>(
    edit: &DocumentEdit,
    kind: DocumentKind,
    page_id: Option<&str>,
) -> Result<BTreeMap<String, T>, PageError> {
    let mut records = BTreeMap::new();
    for entry in edit.list(kind) {
        if page_id.is_none_or(|wanted| split_record_id(&entry.id).0 == wanted)
            && let Some(record) = read_record(edit, kind, &entry.id).await?
        {
            records.insert(entry.id, record);
        }
    }
    Ok(records)
}

pub async fn read_record<T: DeserializeOwned>(
    edit: &DocumentEdit,
    kind: DocumentKind,
    id: &str,
) -> Result<Option<T>, PageError> {
    let Some(document) = edit.read(kind, id).await? else { return Ok(None) };
    // The parser's error can quote the address.
    Ok(Some(document.decode().map_err(|_| DocumentError::Damaged(format!("one of the {}", kind.name())))?))
}

pub fn put_record(
    edit: &mut DocumentEdit,
    kind: DocumentKind,
    id: &str,
    record: &impl Serialize,
) -> Result<(), PageError> {
    edit.put(kind, id, SavedDocument::encode(record)?);
    Ok(())
}

impl PageSignup {
    pub fn has_expired(&self, now_ms: i64) -> bool {
        now_ms - self.requested_ms >= SIGNUP_LIFETIME_MS
    }

    pub fn is_for(&self, address: &str) -> bool {
        self.address.as_ref().is_some_and(|own| own.eq_ignore_ascii_case(address))
    }
}
