//! Keeps the pages of a querier in step with the bucket. One task makes all changes to the set of pages.

use super::definition::{PageNotice, StoredPage};
use super::live_page::{LivePage, PageCopy};
use super::peers::{PageChange, tell_queriers};
use super::readings::{PageReadings, PageSources, within};
use crate::api::error::WebError;
use crate::api::request::WebBackends;
use crate::api::shared_documents::was_deleted_since;
use axum::extract::State;
use axum::{Json, Router};
use http_server::{POST, RouteTable};
use mesh::Mesh;
use model::lock;
use node::ProcessNode;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout};

/// Listings only make up for lost messages of other queriers.
const LISTING_INTERVAL: Duration = Duration::from_mins(2);
const LISTING_INTERVAL_WITHOUT_PAGES: Duration = Duration::from_mins(30);
const RETRY_INTERVAL: Duration = Duration::from_secs(15);
/// How often the catalog is checked for deleted tenants and new counts.
const CATALOG_INTERVAL: Duration = Duration::from_secs(2);
const BUCKET_TIMEOUT: Duration = Duration::from_secs(10);
/// After this time, an editor goes on with the pages in memory.
const SYNC_TIMEOUT: Duration = Duration::from_secs(8);

/// The status pages of one querier. Cheap to clone.
#[derive(Clone)]
pub struct PublishedPages(Arc<PageRegistry>);

struct PageRegistry {
    node: ProcessNode,
    mesh: Option<Mesh>,
    /// A copy of all pages, for a start while the bucket is away.
    local_file: PathBuf,
    sources: OnceLock<Arc<PageSources>>,
    pages: Mutex<BTreeMap<String, Arc<LivePage>>>,
    has_loaded: AtomicBool,
    sync_wanted: Notify,
    requested_syncs: AtomicU64,
    /// The number of requests that the last sync has answered.
    finished_syncs: watch::Sender<u64>,
}

struct PagePublisher {
    pages: PublishedPages,
    sources: Arc<PageSources>,
    /// Pages from the local file that were not read from the bucket since.
    unconfirmed: BTreeSet<String>,
}

impl PublishedPages {
    /// `mesh` is `None` in a single process.
    pub fn new(mesh: Option<Mesh>, data_folder: &Path, node: &ProcessNode) -> PublishedPages {
        PublishedPages(Arc::new(PageRegistry {
            node: node.clone(),
            mesh,
            local_file: data_folder.join("status-pages.json"),
            sources: OnceLock::new(),
            pages: Mutex::default(),
            has_loaded: AtomicBool::new(false),
            sync_wanted: Notify::new(),
            requested_syncs: AtomicU64::new(0),
            finished_syncs: watch::Sender::new(0),
        }))
    }

    /// Returns the route for other queriers. It is not for clients.
    pub fn peer_router(&self) -> Router {
        RouteTable::new(self.clone()).route("/status_pages/changed", POST, receive_change).into_router()
    }

    pub(crate) fn start(&self, backends: &Arc<WebBackends>) {
        let publisher = PagePublisher {
            pages: self.clone(),
            sources: self.sources(backends).clone(),
            unconfirmed: BTreeSet::new(),
        };
        self.0.node.spawn_until_stop("status pages", publisher.run());
    }

    /// The setting `web.notice`. Empty before the start.
    pub(super) fn server_notice(&self) -> &str {
        self.0.sources.get().map_or("", |sources| &sources.backends.settings.notice)
    }

    pub(super) fn sources(&self, backends: &Arc<WebBackends>) -> &Arc<PageSources> {
        self.0.sources.get_or_init(|| Arc::new(PageSources::new(backends.clone())))
    }

    pub(super) fn find(&self, id: &str) -> Option<Arc<LivePage>> {
        lock(&self.0.pages).get(id).cloned()
    }

    pub(super) fn list(&self) -> Vec<Arc<LivePage>> {
        lock(&self.0.pages).values().cloned().collect()
    }

    /// Whether all pages were read once, so that an unknown address has no page.
    pub(super) fn has_loaded(&self) -> bool {
        self.0.has_loaded.load(Ordering::Relaxed)
    }

    /// Waits for an attempt to bring the pages up to date. Concurrent calls share one.
    pub(super) async fn sync(&self) {
        let number = self.0.requested_syncs.fetch_add(1, Ordering::SeqCst) + 1;
        self.0.sync_wanted.notify_one();
        let _ = timeout(SYNC_TIMEOUT, self.0.finished_syncs.subscribe().wait_for(|finished| *finished >= number)).await;
    }

    /// Has all queriers take up a change in the bucket.
    pub(super) async fn announce_change(&self) {
        let change = PageChange::default();
        tokio::join!(self.sync(), tell_queriers(self.0.mesh.as_ref(), &change));
    }

    /// Shows a notice on all queriers, even while the bucket is away. Each sync tries to store it.
    pub(super) async fn announce_notice(&self, page: &Arc<LivePage>, notice: PageNotice) {
        page.show_notice(notice.clone()).await;
        self.sync().await;
        tell_queriers(self.0.mesh.as_ref(), &PageChange { notice: Some((page.id.clone(), notice)) }).await;
    }
}

async fn receive_change(State(pages): State<PublishedPages>, Json(change): Json<PageChange>) {
    if let Some((id, notice)) = change.notice
        && let Some(page) = pages.find(&id)
    {
        page.show_notice(notice).await;
    }
    pages.sync().await;
}

impl PagePublisher {
    async fn run(mut self) {
        let shared = self.pages.0.clone();
        let mut is_first = true;
        loop {
            let requested = shared.requested_syncs.load(Ordering::SeqCst);
            let interval = match self.load_pages().await {
                Ok(()) => {
                    shared.has_loaded.store(true, Ordering::Relaxed);
                    if self.pages.list().is_empty() { LISTING_INTERVAL_WITHOUT_PAGES } else { LISTING_INTERVAL }
                }
                Err(error) => {
                    if is_first {
                        self.load_local_file().await;
                    }
                    // The store reports its own failures, which is enough for an installation without pages.
                    if !self.pages.list().is_empty() {
                        tracing::warn!(?error, "cannot synchronize status pages with the bucket, retrying");
                    }
                    RETRY_INTERVAL
                }
            };
            is_first = false;
            self.end_expired_pages().await;
            self.follow_catalog().await;
            self.save_local_file().await;
            shared.finished_syncs.send_replace(requested);

            let next = Instant::now() + interval;
            while Instant::now() < next && timeout(CATALOG_INTERVAL, shared.sync_wanted.notified()).await.is_err() {
                self.end_expired_pages().await;
                self.follow_catalog().await;
            }
        }
    }

    async fn load_pages(&mut self) -> Result<(), WebError> {
        let versions = within(BUCKET_TIMEOUT, self.sources.documents.list()).await?;
        for page in self.pages.list() {
            if !versions.contains_key(&page.id) {
                lock(&self.pages.0.pages).remove(&page.id);
                page.stop();
            }
        }

        let mut result = Ok(());
        for (id, version) in &versions {
            match self.load_page(id, version).await {
                Ok(()) => result = result.and(self.store_notice(id).await),
                Err(WebError::Json(error)) => tracing::warn!(page = id, %error, "a stored status page is invalid"),
                Err(error) => result = Err(error),
            }
        }
        result
    }

    async fn load_page(&mut self, id: &str, version: &str) -> Result<(), WebError> {
        let current = self.pages.find(id);
        if !self.unconfirmed.contains(id)
            && current.as_ref().is_some_and(|page| lock(&page.stored).head.version == version)
        {
            return Ok(());
        }
        let read: Option<StoredPage> = within(BUCKET_TIMEOUT, self.sources.documents.read(id)).await?;
        let Some(mut stored) = read else { return Ok(()) };
        stored.hide_deleted_tenants(&lock(&self.sources.catalog));
        self.unconfirmed.remove(id);

        match current {
            None => {
                self.start_page(id, PageCopy { stored, notice: PageNotice::default(), readings: PageReadings::new() })
                    .await
            }
            Some(page) if differs_only_in_notice(&page, &stored) => {
                let notice = stored.head.common.notice.clone();
                *lock(&page.stored) = stored;
                page.show_notice(notice).await;
            }
            Some(page) => self.start_page(id, PageCopy { stored, ..page.copy() }).await,
        }
        Ok(())
    }

    async fn store_notice(&self, id: &str) -> Result<(), WebError> {
        let Some(page) = self.pages.find(id) else { return Ok(()) };
        let mut head = lock(&page.stored).head.clone();
        let notice = page.notice();
        if notice.written_ms > head.common.notice.written_ms {
            head.common.notice = notice;
            let written = within(BUCKET_TIMEOUT, self.sources.documents.write_head(id, head)).await?;
            lock(&page.stored).head = written;
        }
        Ok(())
    }

    async fn start_page(&self, id: &str, copy: PageCopy) {
        let page = LivePage::start(id, copy, &self.sources).await;
        let replaced = lock(&self.pages.0.pages).insert(id.to_owned(), page.clone());
        if let Some(replaced) = replaced {
            replaced.stop();
            // A notice may have arrived since the copy was made.
            page.show_notice(replaced.notice()).await;
        }
    }

    async fn end_expired_pages(&self) {
        for page in self.pages.list() {
            if page.is_public && !lock(&page.stored).is_published(self.sources.backends.gate.is_open()) {
                self.start_page(&page.id, page.copy()).await;
            }
        }
    }

    /// Takes deleted tenants off the pages. The compactor removes their parts from the bucket.
    async fn follow_catalog(&self) {
        let pages = self.pages.list();
        if pages.is_empty() {
            return;
        }
        let Ok(Ok(catalog)) = timeout(CATALOG_INTERVAL, self.sources.backends.querier.newest_catalog()).await else {
            return;
        };
        *lock(&self.sources.catalog) = catalog.clone();

        for page in pages {
            let written_ms = lock(&page.stored).head.parts_written_ms;
            if page.tenants().iter().any(|tenant| was_deleted_since(&catalog, tenant, written_ms)) {
                let mut copy = page.copy();
                copy.stored.hide_deleted_tenants(&catalog);
                self.start_page(&page.id, copy).await;
                self.save_local_file().await;
            }
        }
    }

    async fn load_local_file(&mut self) {
        let json = tokio::fs::read(&self.pages.0.local_file).await.unwrap_or_default();
        let copies: Vec<(String, PageCopy)> = serde_json::from_slice(&json).unwrap_or_default();
        for (id, mut copy) in copies {
            if self.pages.find(&id).is_none() {
                for readings in copy.readings.values_mut() {
                    readings.distrust_states();
                }
                self.start_page(&id, copy).await;
                self.unconfirmed.insert(id);
            }
        }
    }

    async fn save_local_file(&self) {
        let pages = self.pages.clone();
        if let Ok(Err(error)) = tokio::task::spawn_blocking(move || write_local_file(&pages)).await {
            tracing::warn!(file = ?self.pages.0.local_file, %error, "cannot save the local copy of status pages");
        }
    }
}

impl Drop for PagePublisher {
    fn drop(&mut self) {
        for page in self.pages.list() {
            page.stop();
        }
    }
}

fn differs_only_in_notice(page: &LivePage, new: &StoredPage) -> bool {
    let old = lock(&page.stored);
    old.head.parts_version == new.head.parts_version
        && old.head.common.is_withdrawn == new.head.common.is_withdrawn
        && old.parts == new.parts
}

fn write_local_file(pages: &PublishedPages) -> std::io::Result<()> {
    let path = &pages.0.local_file;
    let copies = Vec::from_iter(pages.list().iter().map(|page| (page.id.clone(), page.copy())));
    if copies.is_empty() {
        return if path.exists() { std::fs::remove_file(path) } else { Ok(()) };
    }
    std::fs::create_dir_all(path.with_file_name(""))?;
    journal::replace_file(path, &path.with_extension("new"), &serde_json::to_vec(&copies)?)
}
