//! Finds the document behind a secret. Anyone can guess secrets, so a wrong one must cost little.

use crate::error::PublicLinkError;
use crate::stored_link::{StoredLink, link_id};
use documents::{DocumentError, DocumentKind, DocumentOwner, SavedDocument, SavedDocuments};
use model::TenantId;
use quick_cache::Weighter;
use quick_cache::sync::Cache;
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::{Instant, sleep_until, timeout};

pub const MIN_CONFIRM_INTERVAL: Duration = Duration::from_millis(100);
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_CONCURRENT_READS: usize = 4;
const CACHE_BYTES: u64 = 32 << 20;
/// With so few, the cache has one shard, which the largest document fits into.
const ESTIMATED_CACHED_DOCUMENTS: usize = 32;
/// An estimate for a key and the allocations of an entry.
const ENTRY_BYTES: u64 = 1024;

type VisitKey = (DocumentOwner, String);

/// Keeps the documents of one kind that visitors have opened, so that they are served without the bucket.
///
/// Unless the kind is inline, an id must never get another body.
pub struct VisitedDocuments<T> {
    documents: SavedDocuments,
    kind: DocumentKind,
    visited: Cache<VisitKey, (Arc<T>, VisitStamp), VisitWeighter>,
    read_permits: Semaphore,
    /// Its holder asks the control group.
    last_confirmation: Mutex<Option<SharedConfirmation>>,
}

#[derive(Clone, Copy)]
struct VisitStamp {
    /// A version of its owner's documents that had the document.
    version: u64,
    checked: Instant,
    bytes: u64,
}

#[derive(Clone)]
struct VisitWeighter;

impl<T> Weighter<VisitKey, (Arc<T>, VisitStamp)> for VisitWeighter {
    fn weight(&self, _: &VisitKey, (_, stamp): &(Arc<T>, VisitStamp)) -> u64 {
        ENTRY_BYTES + stamp.bytes
    }
}

#[derive(Clone, Copy)]
struct SharedConfirmation {
    started: Instant,
    /// `None` if its visitor has left before the answer.
    has_succeeded: Option<bool>,
}

pub struct OpenedLink {
    pub id: String,
    pub tenant: TenantId,
    pub stored: Arc<StoredLink>,
}

impl VisitedDocuments<StoredLink> {
    pub async fn open_link(&self, secret: &str, is_access_open: bool) -> Result<OpenedLink, PublicLinkError> {
        let (tenant, _) = secret.rsplit_once('.').ok_or(PublicLinkError::Unknown)?;
        let tenant = TenantId::new(tenant).map_err(|_| PublicLinkError::Unknown)?;
        let id = link_id(secret);

        let stored = self.find(DocumentOwner::tenant(&tenant), &id, |_| true).await?;
        let stored = stored.filter(|link| link.is_in_effect(is_access_open)).ok_or(PublicLinkError::Unknown)?;
        Ok(OpenedLink { id, tenant, stored })
    }
}

impl<T: DeserializeOwned> VisitedDocuments<T> {
    pub fn new(documents: SavedDocuments, kind: DocumentKind) -> VisitedDocuments<T> {
        VisitedDocuments {
            documents,
            kind,
            visited: Cache::with_weighter(ESTIMATED_CACHED_DOCUMENTS, CACHE_BYTES, VisitWeighter),
            read_permits: Semaphore::new(MAX_CONCURRENT_READS),
            last_confirmation: Mutex::default(),
        }
    }

    /// Only a confirmation that starts after the call can deny a document, so a new link works at once on all queriers.
    pub async fn find(
        &self,
        owner: DocumentOwner,
        id: &str,
        is_wanted: impl Fn(&T) -> bool,
    ) -> Result<Option<Arc<T>>, DocumentError> {
        let key = (owner, id.to_owned());
        let version = self.documents.recent().await?.version(&key.0);
        if let Some((value, stamp)) = self.visited.get(&key)
            && is_wanted(&value)
            && stamp.version == version
        {
            return Ok(Some(value));
        }

        if let Some(value) = self.read_recent(&key).await?
            && is_wanted(&value)
        {
            return Ok(Some(value));
        }

        if !self.confirm().await {
            return Err(DocumentError::ControlGroup("this link cannot be checked".into()));
        }
        if self.documents.recent().await?.version(&key.0) == version {
            return Ok(None);
        }
        Ok(self.read_recent(&key).await?.filter(|value| is_wanted(value)))
    }

    async fn read_recent(&self, key: &VisitKey) -> Result<Option<Arc<T>>, DocumentError> {
        let (owner, id) = key;
        let called = Instant::now();
        let view = self.documents.recent().await?;
        let version = view.version(owner);

        // The record alone proves that a known body is still the right one.
        if !self.kind.rules().is_inline
            && let Some((value, stamp)) = self.visited.get(key)
            && view.list(owner, self.kind).iter().any(|entry| entry.id == *id)
        {
            return Ok(Some(self.keep(key, value, VisitStamp { version, ..stamp })));
        }

        // Visitors that have waited share a read.
        let _permit = self.read_permits.acquire().await;
        if let Some((value, stamp)) = self.visited.get(key)
            && stamp.version == version
            && stamp.checked > called
        {
            return Ok(Some(value));
        }

        let checked = Instant::now();
        let Some((value, document)) = decode_if_intact::<T>(id, view.read(owner, self.kind, id).await)? else {
            self.visited.remove(key);
            return Ok(None);
        };
        let stamp = VisitStamp { version, checked, bytes: document.body.len() as u64 };
        Ok(Some(self.keep(key, Arc::new(value), stamp)))
    }

    fn keep(&self, key: &VisitKey, value: Arc<T>, stamp: VisitStamp) -> Arc<T> {
        self.visited.insert(key.clone(), (value.clone(), stamp));
        value
    }

    /// Returns whether this querier now has all that was saved before the call.
    async fn confirm(&self) -> bool {
        let called = Instant::now();
        let mut last_confirmation = self.last_confirmation.lock().await;
        if let Some(last) = *last_confirmation {
            if last.started > called
                && let Some(has_succeeded) = last.has_succeeded
            {
                return has_succeeded;
            }
            sleep_until(last.started + MIN_CONFIRM_INTERVAL).await;
        }

        let own = last_confirmation.insert(SharedConfirmation { started: Instant::now(), has_succeeded: None });
        let has_succeeded = matches!(timeout(CONFIRM_TIMEOUT, self.documents.confirmed()).await, Ok(Ok(_)));
        own.has_succeeded = Some(has_succeeded);
        has_succeeded
    }
}

/// Returns the document of a read together with its decoded body. A damaged one is logged, and counts as missing.
pub fn decode_if_intact<T: DeserializeOwned>(
    id: &str,
    read: Result<Option<SavedDocument>, DocumentError>,
) -> Result<Option<(T, SavedDocument)>, DocumentError> {
    let Some(read) = read.transpose() else { return Ok(None) };
    match read.and_then(|document| Ok((document.decode::<T>()?, document))) {
        Err(error @ DocumentError::Damaged(_)) => {
            tracing::warn!(id, %error, "left out a document");
            Ok(None)
        }
        decoded => decoded.map(Some),
    }
}
