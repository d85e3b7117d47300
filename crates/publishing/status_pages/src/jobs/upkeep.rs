//! What each querier does for the pages that it serves. Each step can fail or hang without the others.

use super::snapshots::restore_snapshots;
use crate::error::{PageError, within};
use crate::publisher::PublishedPages;
use crate::storage::loader::STORE_TIMEOUT;
use documents::DocumentOwner;
use scheduler::{NextTurn, PeriodicJob};
use std::fmt;
use std::time::Duration;
use tokio::time::Instant;

/// For ordinary readings. Other changes are written at once.
const LOCAL_FILE_INTERVAL: Duration = Duration::from_mins(2);

pub struct PageUpkeepJob(pub PublishedPages);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum PageUpkeepStep {
    FollowStore,
    FollowCatalog,
    SaveLocalFile,
    Render(String),
    StoreNotices(String),
    RestoreSnapshots(String),
}

#[derive(Default)]
pub struct PageUpkeepState {
    /// The step's [`PageUpkeepJob::input_of`] before its last successful turn.
    input: u64,
    succeeded_at: Option<Instant>,
}

impl PeriodicJob for PageUpkeepJob {
    type Subject = PageUpkeepStep;
    type State = PageUpkeepState;
    type Error = PageError;

    fn owner_key(_: &PageUpkeepStep) -> Option<&str> {
        None
    }

    async fn list_subjects(&self) -> Result<Vec<PageUpkeepStep>, PageError> {
        let pages = self.0.registry().list();
        let mut steps = vec![PageUpkeepStep::FollowStore];
        if !pages.is_empty() {
            steps.extend([PageUpkeepStep::FollowCatalog, PageUpkeepStep::SaveLocalFile]);
        }
        for page in pages {
            if page.is_public {
                steps.push(PageUpkeepStep::Render(page.id.clone()));
            }
            if !page.are_notices_stored() {
                steps.push(PageUpkeepStep::StoreNotices(page.id.clone()));
            }
            if self.0.is_read_here(&page) {
                steps.push(PageUpkeepStep::RestoreSnapshots(page.id.clone()));
            }
        }
        Ok(steps)
    }

    fn plan_turn(&self, step: &PageUpkeepStep, state: &mut PageUpkeepState) -> NextTurn {
        let is_due = match step {
            PageUpkeepStep::FollowStore => self.0.is_load_due(),
            PageUpkeepStep::SaveLocalFile => {
                state.succeeded_at.is_none_or(|time| time.elapsed() >= LOCAL_FILE_INTERVAL)
            }
            PageUpkeepStep::RestoreSnapshots(_) => state.succeeded_at.is_none(),
            PageUpkeepStep::FollowCatalog | PageUpkeepStep::Render(_) | PageUpkeepStep::StoreNotices(_) => true,
        };
        if is_due || state.input != self.input_of(step) { NextTurn::NOW } else { NextTurn::AfterListing }
    }

    async fn run_turn(&self, step: &PageUpkeepStep, state: &mut PageUpkeepState) -> Result<NextTurn, PageError> {
        let input = self.input_of(step);
        match step {
            PageUpkeepStep::FollowStore => self.follow_store().await?,
            PageUpkeepStep::FollowCatalog => self.follow_catalog().await,
            PageUpkeepStep::SaveLocalFile => node::run_blocking(|| self.0.registry().save_local_file()),
            PageUpkeepStep::Render(id) => self.render(id).await,
            PageUpkeepStep::StoreNotices(id) => within(STORE_TIMEOUT, self.store_notices(id)).await?,
            PageUpkeepStep::RestoreSnapshots(id) => restore_snapshots(&self.0, id).await?,
        }
        *state = PageUpkeepState { input, succeeded_at: Some(Instant::now()) };
        Ok(NextTurn::AfterListing)
    }
}

impl PageUpkeepJob {
    /// Returns a number whose change makes the step due early.
    fn input_of(&self, step: &PageUpkeepStep) -> u64 {
        match step {
            PageUpkeepStep::FollowStore => *self.0.sources().documents.watch().borrow(),
            PageUpkeepStep::SaveLocalFile => {
                let pages = self.0.registry().list();
                pages.iter().fold(0, |all, page| all ^ page.storage_stamp())
            }
            _ => 0,
        }
    }

    async fn follow_store(&self) -> Result<(), PageError> {
        if !self.0.is_load_due() {
            // Most changes are those of tenants' documents.
            let view = within(STORE_TIMEOUT, self.0.sources().documents.recent()).await?;
            if Some(view.version(&DocumentOwner::installation())) == self.0.registry().version() {
                return Ok(());
            }
        }
        self.0.load().await
    }

    async fn follow_catalog(&self) {
        let catalog = self.0.sources().catalog().await;
        if node::run_blocking(|| self.0.registry().apply_endings(&catalog)) {
            self.0.start_new_reads();
        }
    }

    async fn render(&self, id: &str) {
        let Some(page) = self.0.registry().find(id) else { return };
        if !page.is_resting() {
            self.0.follow_owner(&page).await;
        }
        page.render_if_due();
    }

    async fn store_notices(&self, id: &str) -> Result<(), PageError> {
        let Some(page) = self.0.registry().find(id) else { return Ok(()) };
        self.0.store_notices(&page, &page.notices()).await
    }
}

impl fmt::Display for PageUpkeepStep {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PageUpkeepStep::FollowStore => out.write_str("the definitions"),
            PageUpkeepStep::FollowCatalog => out.write_str("the catalog"),
            PageUpkeepStep::SaveLocalFile => out.write_str("the local file"),
            PageUpkeepStep::Render(id) => write!(out, "page {id}"),
            PageUpkeepStep::StoreNotices(id) => write!(out, "the notices of page {id}"),
            PageUpkeepStep::RestoreSnapshots(id) => write!(out, "the snapshots of page {id}"),
        }
    }
}
