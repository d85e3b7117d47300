//! A member's copy of a store of documents, and conditional changes to it.

use crate::control_client::client::{ControlGroupClient, within};
use crate::control_client::part_copy::{Confirmation, PartCopy, WatchOptions};
use control::document_store::{DocumentCommand, DocumentFamily, DocumentStore};
use model::lock;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;
use tonic::Status;
use transport::ServiceLink;

/// How long a change through another member takes to arrive.
pub const STORE_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A confirmation wakes all ingesters, so most polls go without.
const CONFIRM_INTERVAL: Duration = Duration::from_secs(5);
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(3);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

pub struct DocumentStoreClient<F: DocumentFamily> {
    control: ControlGroupClient,
    copy: Mutex<PartCopy<DocumentStore<F>>>,
    /// When the last confirmed fetch began. An update is relative to the copy that it was requested for, so fetches
    /// take turns.
    fetch_turn: tokio::sync::Mutex<Option<Instant>>,
}

impl<F: DocumentFamily> DocumentStoreClient<F> {
    pub fn new(control: ServiceLink) -> Self {
        let control = ControlGroupClient::new(control);
        DocumentStoreClient { control, copy: Mutex::default(), fetch_turn: tokio::sync::Mutex::default() }
    }

    /// Empty before the first answer.
    pub fn last_store(&self) -> Arc<DocumentStore<F>> {
        lock(&self.copy).part.clone()
    }

    /// With `must_confirm`, the copy gets every change that was committed before the call. Otherwise one ingester may
    /// answer alone while the last confirmation is recent.
    pub async fn refresh(&self, must_confirm: bool) -> Result<(), Status> {
        let called_at = Instant::now();
        let mut last_begun = within(REQUEST_TIMEOUT, async { Ok(self.fetch_turn.lock().await) }).await?;
        // All callers that have waited share one fetch, so many requests of one tenant delay another's by one turn.
        if last_begun.is_some_and(|begun| begun > called_at) {
            return Ok(());
        }

        let begun = Instant::now();
        let older = lock(&self.copy).clone();
        let confirms = must_confirm || last_begun.is_none_or(|last| begun - last >= CONFIRM_INTERVAL);
        let confirmation = if confirms { Confirmation::Required(CONFIRM_TIMEOUT) } else { Confirmation::None };
        let options = WatchOptions::confirmed(confirmation);
        let newer = within(REQUEST_TIMEOUT, self.control.begin_update(&older, options)).await?.finish().await?;
        *lock(&self.copy) = newer;
        if confirms {
            *last_begun = Some(begun);
        }
        Ok(())
    }

    /// Returns false if another change of the owner came first. After an error, the changes may still be applied.
    pub async fn commit(
        &self,
        owner: F::Owner,
        planned_on: u64,
        changes: Vec<(F::Key, Option<F::Text>)>,
        min_version: u64,
    ) -> Result<bool, Status> {
        let command = DocumentCommand::<F>::Change { tenant: owner, planned_on, changes, now: min_version }.encode();
        Ok(within(REQUEST_TIMEOUT, self.control.commit::<DocumentStore<F>>(command)).await? == "true")
    }
}
