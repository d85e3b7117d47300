//! Repeats each read of the pages that this querier computes, at its own pace.

use crate::error::PageError;
use crate::live_page::{LivePage, PAUSE_FACTOR, PageReadKey};
use crate::publisher::PublishedPages;
use crate::readings::{PageRead, PageReadQueue};
use documents::DocumentOwner;
use model::clock::unix_millis;
use page_html::format::DAY_SECONDS;
use scheduler::{NextTurn, PeriodicJob};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The shortest pause between two reads begins with this, and doubles up to `READ_INTERVAL`.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// States, figures and panels include rows that are not flushed, so no revision tells when they change.
const READ_INTERVAL: Duration = Duration::from_secs(30);
/// Figures are due within a minute. A read gives up on the open hours after five seconds, so a usual one keeps that.
const FIGURES_PAUSE_FACTOR: u32 = 8;
/// Capacity is read again when its counts change, and at the latest after this time.
const HISTORY_INTERVAL: Duration = Duration::from_mins(30);
const MAX_PAUSE: Duration = Duration::from_hours(6);
const MAX_RETRY_PAUSE: Duration = Duration::from_mins(10);

/// Changes when a read may have a new result: with a step of its counts, with its tenant's services, and with the day.
type SourceRevision = (Option<u64>, u64, i64);

pub struct PageReadJob {
    pub pages: PublishedPages,
    pub queue: PageReadQueue,
}

/// A save, a delete request or a change of maintenances makes new subjects, which are due at once.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PageReadSubject {
    id: String,
    serial: u64,
    key: PageReadKey,
    deletions: u64,
    /// 0 unless it reads figures.
    maintenance_changes: u64,
}

#[derive(Default)]
pub struct PageReadPace {
    min_pause: Duration,
    pause_end: Option<Instant>,
    /// Set if the last read was one of capacity, and has succeeded.
    last_history: Option<(Instant, SourceRevision)>,
}

impl PeriodicJob for PageReadJob {
    type Subject = PageReadSubject;
    type State = PageReadPace;
    type Error = PageError;

    /// The listing asks the ring, because a querier also reads the pages whose owner does not answer.
    fn owner_key(_: &PageReadSubject) -> Option<&str> {
        None
    }

    async fn list_subjects(&self) -> Result<Vec<PageReadSubject>, PageError> {
        let mut subjects = Vec::new();
        for page in self.pages.registry().list() {
            if !self.pages.is_read_here(&page) {
                continue;
            }
            for (key, read) in &page.reads {
                if read.queue() == self.queue {
                    let deletions = page.deletions_of(&key.0);
                    let reads_figures = matches!(read, PageRead::Figures(_));
                    subjects.push(PageReadSubject {
                        id: page.id.clone(),
                        serial: page.serial,
                        key: key.clone(),
                        deletions,
                        maintenance_changes: if reads_figures { page.maintenance_changes() } else { 0 },
                    });
                }
            }
        }
        Ok(subjects)
    }

    async fn wait_for_change(&self) {
        self.pages.wait_for_new_reads(self.queue).await;
    }

    fn plan_turn(&self, subject: &PageReadSubject, pace: &mut PageReadPace) -> NextTurn {
        if self.find_page(subject).is_none() {
            return NextTurn::AfterListing;
        }
        if let Some((begun, revision)) = pace.last_history
            && begun.elapsed() < HISTORY_INTERVAL
            && revision == self.source_revision(&subject.key)
        {
            return NextTurn::AfterListing;
        }
        pace.pause_end.map_or(NextTurn::NOW, |end| NextTurn::After(end.saturating_duration_since(Instant::now())))
    }

    async fn run_turn(&self, subject: &PageReadSubject, pace: &mut PageReadPace) -> Result<NextTurn, PageError> {
        let Some(page) = self.find_page(subject) else { return Ok(NextTurn::AfterListing) };
        let Some(read) = page.reads.get(&subject.key) else { return Ok(NextTurn::AfterListing) };
        let revision = self.source_revision(&subject.key);
        let announced = page.announced_times();
        let begun = Instant::now();
        let now = unix_millis() / 1000;
        let outcome = self.pages.sources().run_read(&subject.key.0, read, &announced, now).await;
        let has_succeeded = outcome.is_success();

        pace.min_pause = (pace.min_pause * 2).clamp(FIRST_PAUSE, READ_INTERVAL);
        pace.last_history = None;
        let pause = if self.queue == PageReadQueue::States {
            pace.min_pause
        } else if has_succeeded && matches!(read, PageRead::Figures(_)) {
            (begun.elapsed() * FIGURES_PAUSE_FACTOR).clamp(pace.min_pause, MAX_PAUSE)
        } else if has_succeeded {
            if matches!(read, PageRead::Capacity) {
                pace.last_history = Some((begun, revision));
            }
            (begun.elapsed() * PAUSE_FACTOR).clamp(pace.min_pause, MAX_PAUSE)
        } else {
            (begun.elapsed() * PAUSE_FACTOR / 10).clamp(pace.min_pause, MAX_RETRY_PAUSE)
        };
        pace.pause_end = Some(Instant::now() + pause);

        page.record(&subject.key, subject.deletions, outcome, now);
        page.render_if_due();
        if has_succeeded { Ok(NextTurn::After(pause)) } else { Err(PageError::FailedRead) }
    }
}

impl PageReadJob {
    fn find_page(&self, subject: &PageReadSubject) -> Option<Arc<LivePage>> {
        self.pages.registry().find(&subject.id).filter(|page| page.serial == subject.serial)
    }

    fn source_revision(&self, key: &PageReadKey) -> SourceRevision {
        let sources = self.pages.sources();
        let catalog = sources.querier.last_catalog();
        let today = unix_millis() / 1000 / DAY_SECONDS;
        let counts = catalog.tenant_counts(&key.0).into_iter();
        let revision = counts.flat_map(|all| all.progress.values()).map(|count| count.revision).max();
        (revision, sources.documents.last_version(&DocumentOwner::tenant(&key.0)), today)
    }
}

impl fmt::Display for PageReadSubject {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (tenant, position) = &self.key;
        write!(out, "page {}, read {} of {tenant}", self.id, position + 1)
    }
}
