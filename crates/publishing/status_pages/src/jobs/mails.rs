//! Sends the mails of each page, and deletes the addresses that have ended. It runs without a mail server too.

use crate::error::PageError;
use crate::mailing::outbox::{ClaimedMail, MAX_CLAIMED_MAILS, MailResult, PageOutbox, SEND_TIMEOUT};
use crate::mailing::records::split_record_id;
use crate::publisher::PublishedPages;
use alerting::notifications::{MailFailure, MailSender};
use documents::{DocumentKind, DocumentOwner};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use model::clock::unix_millis;
use scheduler::{NextTurn, PeriodicJob};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// For what becomes due without a change: a retry, or the start of a maintenance.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

pub struct PageMailJob(pub PublishedPages);

#[derive(Default)]
pub struct PageMailState {
    /// The version of the installation's documents when a turn last found no mail, and the time.
    idle_since: Option<(u64, Instant)>,
    /// They wait here while the store is away, so that their mails are not sent again.
    unrecorded: Vec<MailResult>,
}

impl PeriodicJob for PageMailJob {
    /// The id of a page, which may be deleted.
    type Subject = String;
    type State = PageMailState;
    type Error = PageError;

    fn owner_key(page_id: &String) -> Option<&str> {
        Some(page_id)
    }

    async fn list_subjects(&self) -> Result<Vec<String>, PageError> {
        if !self.0.has_loaded() {
            return Ok(Vec::new());
        }
        let view = self.0.sources().documents.recent().await?;
        let mut page_ids = BTreeSet::new();
        for kind in [DocumentKind::PageSignup, DocumentKind::PageSubscriber] {
            let entries = view.list(&DocumentOwner::installation(), kind);
            page_ids.extend(entries.iter().map(|entry| split_record_id(&entry.id).0.to_owned()));
        }
        Ok(page_ids.into_iter().collect())
    }

    fn plan_turn(&self, _: &String, state: &mut PageMailState) -> NextTurn {
        match state.idle_since {
            Some((version, time)) if version == self.version() && time.elapsed() < CHECK_INTERVAL => {
                NextTurn::AfterListing
            }
            _ => NextTurn::NOW,
        }
    }

    async fn run_turn(&self, page_id: &String, state: &mut PageMailState) -> Result<NextTurn, PageError> {
        state.idle_since = None;
        let version = self.version();
        let mailer = self.0.registry().options.mailer();
        let base_url = mailer.map(|mailer| mailer.base_url.as_str());
        let outbox = PageOutbox { edits: &self.0.edits(), page_id, base_url };
        state.record_results(&outbox).await?;

        let claimed = outbox.claim(unix_millis()).await?;
        if let Some(mailer) = mailer
            && !claimed.is_empty()
        {
            state.send_all(&mailer.sender, &outbox, claimed).await?;
            return Ok(NextTurn::NOW);
        }
        state.idle_since = Some((version, Instant::now()));
        Ok(NextTurn::AfterListing)
    }
}

impl PageMailJob {
    fn version(&self) -> u64 {
        self.0.sources().documents.last_version(&DocumentOwner::installation())
    }
}

impl PageMailState {
    /// Records results as they arrive, so that a crash during a slow mail repeats no other.
    async fn send_all(
        &mut self,
        sender: &MailSender,
        outbox: &PageOutbox<'_>,
        claimed: Vec<ClaimedMail>,
    ) -> Result<(), PageError> {
        let attempts = FuturesUnordered::from_iter(claimed.into_iter().map(|mail| send_claimed(sender, mail)));
        let mut finished = attempts.ready_chunks(MAX_CLAIMED_MAILS);
        let mut outcome = Ok(());
        while let Some(results) = finished.next().await {
            for (_, result) in &results {
                match result {
                    Ok(()) => {}
                    Err(MailFailure::Server(reason)) => outcome = Err(PageError::MailServer(reason.clone())),
                    Err(error) => tracing::warn!(page = outbox.page_id, %error, "a subscriber's mail was not accepted"),
                }
            }
            self.unrecorded.extend(results);
            // The other attempts must go on to their end. A failed commit is repeated below.
            let _ = self.record_results(outbox).await;
        }
        self.record_results(outbox).await.and(outcome)
    }

    async fn record_results(&mut self, outbox: &PageOutbox<'_>) -> Result<(), PageError> {
        if !self.unrecorded.is_empty() {
            outbox.record(&self.unrecorded, unix_millis()).await?;
            self.unrecorded.clear();
        }
        Ok(())
    }
}

async fn send_claimed(sender: &MailSender, claimed: ClaimedMail) -> MailResult {
    let result = sender.send(&claimed.mail, SEND_TIMEOUT).await;
    (claimed, result)
}
