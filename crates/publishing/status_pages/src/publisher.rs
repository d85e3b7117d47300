//! Keeps the pages of a querier in step with the store and with the other queriers.

use crate::error::PageError;
use crate::files::PageFiles;
use crate::live_page::{LivePage, SharedReadings};
use crate::lookup_cache::PageLookups;
use crate::notices::PageNotices;
use crate::peers::{PageChange, PagePeers, ReadingsRequest};
use crate::readings::PageReadQueue;
use crate::registry::{PageCopies, PageOptions, PageRegistry, version_of};
use crate::sources::PageSources;
use crate::storage::edits::PageEdits;
use crate::storage::loader::PageLoader;
use mesh::Mesh;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

/// After this time, an editor goes on with the pages in memory.
const SYNC_TIMEOUT: Duration = Duration::from_secs(8);
const FIRST_READ_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The status pages of one querier. Cheap to clone.
#[derive(Clone)]
pub struct PublishedPages(Arc<PagePublisher>);

struct PagePublisher {
    sources: PageSources,
    peers: PagePeers,
    registry: PageRegistry,
    lookups: PageLookups,
    loading: tokio::sync::Mutex<PageLoading>,
    /// Set at the start, and after a load has failed.
    is_load_due: AtomicBool,
    has_loaded: AtomicBool,
    /// One for each [`PageReadQueue`].
    new_reads: [Notify; 3],
}

#[derive(Default)]
struct PageLoading {
    loader: PageLoader,
    last_begun: Option<Instant>,
}

impl PublishedPages {
    pub(crate) fn new(sources: PageSources, options: PageOptions, mesh: Option<Mesh>) -> PublishedPages {
        PublishedPages(Arc::new(PagePublisher {
            registry: PageRegistry::new(options, sources.gate.is_open()),
            sources,
            peers: PagePeers::new(mesh),
            lookups: PageLookups::new(),
            loading: tokio::sync::Mutex::default(),
            is_load_due: AtomicBool::new(true),
            has_loaded: AtomicBool::new(false),
            new_reads: Default::default(),
        }))
    }

    /// Takes no request. A page that is not public has no files.
    pub fn find_files(&self, id: &str) -> Option<Arc<PageFiles>> {
        Some(self.registry().find(id)?.files())
    }

    /// Whether all pages were read once, so that an unknown address has no page.
    pub fn has_loaded(&self) -> bool {
        self.0.has_loaded.load(Ordering::Relaxed)
    }

    pub fn server_notice(&self) -> &str {
        &self.registry().options.server_notice
    }

    /// For other queriers. Returns once visitors see the change.
    pub async fn receive_change(&self, change: PageChange) {
        if let Some((id, notice)) = change.notice {
            let notices = PageNotices { notice, history: change.history };
            node::run_blocking(|| self.registry().show_notices(&id, &notices));
        }
        self.sync().await;
    }

    /// For other queriers. Returns `None` if the readings are unchanged.
    ///
    /// # Errors
    /// This querier does not read that version of the page.
    pub fn share_readings(&self, request: &ReadingsRequest) -> Result<Option<SharedReadings>, PageError> {
        let page = self.registry().find(&request.id).ok_or(PageError::NotFound)?;
        if page.stored.version() != request.version || !self.is_read_here(&page) {
            return Err(PageError::NotFound);
        }
        Ok(if page.revision() == request.revision { None } else { Some(page.share_readings()) })
    }

    pub(crate) fn sources(&self) -> &PageSources {
        &self.0.sources
    }

    pub(crate) fn peers(&self) -> &PagePeers {
        &self.0.peers
    }

    pub(crate) fn registry(&self) -> &PageRegistry {
        &self.0.registry
    }

    pub(crate) fn lookups(&self) -> &PageLookups {
        &self.0.lookups
    }

    pub(crate) fn edits(&self) -> PageEdits {
        let PageSources { documents, querier, gate, .. } = self.sources();
        PageEdits { documents: documents.clone(), catalog: querier.last_catalog(), is_access_open: gate.is_open() }
    }

    /// Waits for an attempt to bring the pages up to date, which goes on if the caller gives up. The job repeats a
    /// failed one, and reports its error.
    pub(crate) async fn sync(&self) {
        let pages = self.clone();
        let _ = timeout(SYNC_TIMEOUT, tokio::spawn(async move { pages.load().await })).await;
    }

    /// Has all queriers take up a change in the store.
    pub(crate) async fn announce_change(&self) {
        let change = PageChange::default();
        tokio::join!(self.sync(), self.peers().tell_all(&change));
    }

    pub(crate) fn is_load_due(&self) -> bool {
        self.0.is_load_due.load(Ordering::Relaxed)
    }

    /// Calls that wait at the same time share one attempt. Must not be cancelled.
    pub(crate) async fn load(&self) -> Result<(), PageError> {
        let called = Instant::now();
        let mut loading = self.0.loading.lock().await;
        let former = match loading.last_begun {
            Some(begun) if begun > called => return Ok(()),
            Some(_) => PageCopies::new(),
            None => node::run_blocking(|| self.registry().read_local_file()),
        };
        loading.last_begun = Some(Instant::now());

        let result = self.load_changes(&mut loading.loader, former).await;
        self.0.is_load_due.store(result.is_err(), Ordering::Relaxed);
        self.start_new_reads();
        result
    }

    /// Fetches the catalog before it shows a page, because former readings may have deleted text.
    async fn load_changes(&self, loader: &mut PageLoader, former: PageCopies) -> Result<(), PageError> {
        let known_version = self.registry().version().or(version_of(&former));
        match loader.load(&self.sources().documents, known_version).await {
            Ok(None) => Ok(()),
            Ok(Some(listing)) => {
                let catalog = if listing.pages.is_empty() { Arc::default() } else { self.sources().catalog().await };
                node::run_blocking(|| self.registry().replace_pages(listing, former, &catalog));
                self.0.has_loaded.store(true, Ordering::Relaxed);
                Ok(())
            }
            Err(error) => {
                if !former.is_empty() {
                    let catalog = self.sources().catalog().await;
                    node::run_blocking(|| self.registry().restore_pages(former, &catalog));
                }
                Err(error)
            }
        }
    }

    pub(crate) async fn store_notices(&self, page: &LivePage, notices: &PageNotices) -> Result<(), PageError> {
        self.edits().store_notices(&page.id, notices).await?;
        page.mark_notices_stored(notices);
        Ok(())
    }

    pub(crate) fn is_read_here(&self, page: &LivePage) -> bool {
        page.is_public && (page.is_owner_silent.load(Ordering::Relaxed) || self.peers().ring.owns(&page.id))
    }

    /// Takes the readings of the querier that owns the page, unless that is this one.
    pub(crate) async fn follow_owner(&self, page: &LivePage) {
        let Some(owner) = self.peers().ring.other_owner(&page.id) else { return };
        let request =
            ReadingsRequest { id: page.id.clone(), version: page.stored.version(), revision: page.revision() };
        let answer = self.peers().fetch_readings(&owner, &request).await;

        let was_silent = page.is_owner_silent.swap(answer.is_err(), Ordering::Relaxed);
        if was_silent != answer.is_err() {
            self.start_new_reads();
        }
        if let Ok(Some(shared)) = answer {
            page.adopt_readings(shared, &self.sources().querier.last_catalog());
        }
    }

    pub(crate) async fn wait_for_first_reads(&self, page: &LivePage) {
        while !page.is_all_read() {
            sleep(FIRST_READ_POLL_INTERVAL).await;
            if !self.is_read_here(page) {
                self.follow_owner(page).await;
            }
        }
    }

    /// Has the jobs list their reads now.
    pub(crate) fn start_new_reads(&self) {
        for signal in &self.0.new_reads {
            signal.notify_one();
        }
    }

    pub(crate) async fn wait_for_new_reads(&self, queue: PageReadQueue) {
        self.0.new_reads[queue as usize].notified().await;
    }
}
