//! Which reports have a link. Anyone can ask for unknown links, so these requests share their listings of the bucket.

use super::archive::ReportArchive;
use crate::api::error::WebError;
use model::lock;
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const MIN_LISTING_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Default)]
pub struct LinkIndex {
    serials: Mutex<BTreeSet<u64>>,
    /// Its holder lists the links.
    last_listing: tokio::sync::Mutex<Option<LinkListing>>,
}

#[derive(Clone, Copy)]
struct LinkListing {
    started: Instant,
    has_succeeded: bool,
}

impl LinkIndex {
    /// Only a listing that starts after the call can deny a link, so a new one works at once on all queriers.
    pub async fn may_have_link(&self, archive: &ReportArchive, serial: u64) -> Result<bool, WebError> {
        if !lock(&self.serials).contains(&serial) {
            self.refresh(archive).await?;
        }
        Ok(lock(&self.serials).contains(&serial))
    }

    async fn refresh(&self, archive: &ReportArchive) -> Result<(), WebError> {
        let called = Instant::now();
        let mut last_listing = self.last_listing.lock().await;
        if let Some(last) = *last_listing {
            if last.started > called {
                return if last.has_succeeded { Ok(()) } else { Err(WebError::Late) };
            }
            sleep_until(last.started + MIN_LISTING_INTERVAL).await;
        }

        let listing = last_listing.insert(LinkListing { started: Instant::now(), has_succeeded: false });
        let serials = archive.list_links().await?;
        *lock(&self.serials) = serials;
        listing.has_succeeded = true;
        Ok(())
    }
}
