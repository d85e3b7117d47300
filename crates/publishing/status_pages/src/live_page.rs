//! One page in a querier, with the loops that keep it fresh. Rendering never waits for a read, so a page whose reads
//! hang still says how old it is.

use super::definition::{PageDefinition, PageNotice, StoredPage};
use super::files::{PageFiles, render_files};
use super::readings::{PageRead, PageReadings, PageSources, TenantReadings, list_problems, within};
use super::view::PageView;
use crate::html::format::DAY_SECONDS;
use futures::FutureExt;
use futures::future::join_all;
use model::clock::unix_millis;
use model::{TenantId, lock};
use objects::VersionedObject;
use serde::{Deserialize, Serialize};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout};

/// For reading states, and for rendering without news.
const STATE_INTERVAL: Duration = Duration::from_secs(30);
/// Reads of states, and retries, begin with this pause and double it.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// Figures and panels are read again when their counts change, and at the latest after this time.
const HISTORY_INTERVAL: Duration = Duration::from_mins(30);
/// A costly read or rendering pauses this many times as long as it took, whatever changes meanwhile.
const PAUSE_FACTOR: u32 = 100;
const MAX_PAUSE: Duration = Duration::from_hours(6);
const MAX_RETRY_PAUSE: Duration = Duration::from_mins(10);
const SNAPSHOT_INTERVAL: Duration = Duration::from_hours(1);
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(5);

/// All that is needed to show a page.
#[derive(Serialize, Deserialize)]
pub struct PageCopy {
    pub stored: StoredPage,
    /// Newer than that of `stored` if it could not be saved yet.
    pub notice: PageNotice,
    pub readings: PageReadings,
}

/// Its definition is fixed. A page with another one replaces it.
pub struct LivePage {
    pub id: String,
    pub is_public: bool,
    pub stored: Mutex<StoredPage>,
    pub definition: PageDefinition,
    notice: Mutex<PageNotice>,
    /// The setting `web.notice`.
    server_notice: String,
    readings: Mutex<PageReadings>,
    files: Mutex<Arc<PageFiles>>,
    /// Keeps an older rendering from replacing a newer one.
    render_turn: Mutex<()>,
    was_read: Notify,
    /// The number of reads that have not ended once.
    first_reads: watch::Sender<usize>,
    stopped: Notify,
}

impl LivePage {
    pub async fn start(id: &str, copy: PageCopy, sources: &Arc<PageSources>) -> Arc<LivePage> {
        let PageCopy { stored, notice, mut readings } = copy;
        readings.retain(|tenant, _| stored.parts.contains_key(tenant));
        let is_public = sources.backends.settings.public_links && stored.is_published(sources.backends.gate.is_open());
        let read_count = if is_public { stored.parts.values().map(|own| own.list_reads().len()).sum() } else { 0 };

        let page = Arc::new(LivePage {
            id: id.to_owned(),
            is_public,
            definition: PageDefinition::from_stored(&stored),
            notice: Mutex::new(stored.head.common.notice.clone()),
            server_notice: sources.backends.settings.notice.clone(),
            stored: Mutex::new(stored),
            readings: Mutex::new(readings),
            files: Mutex::default(),
            render_turn: Mutex::default(),
            was_read: Notify::new(),
            first_reads: watch::Sender::new(read_count),
            stopped: Notify::new(),
        });
        if is_public {
            page.load_snapshots(sources).await;
            drop(tokio::spawn(page.clone().run(sources.clone())));
        }
        page.show_notice(notice).await;
        page
    }

    pub fn stop(&self) {
        self.stopped.notify_one();
    }

    /// Empty unless the page is public.
    pub fn files(&self) -> Arc<PageFiles> {
        lock(&self.files).clone()
    }

    pub fn notice(&self) -> PageNotice {
        lock(&self.notice).clone()
    }

    pub fn tenants(&self) -> Vec<TenantId> {
        lock(&self.stored).parts.keys().cloned().collect()
    }

    pub fn problems(&self) -> Vec<String> {
        list_problems(&lock(&self.readings))
    }

    pub fn copy(&self) -> PageCopy {
        let stored = lock(&self.stored).clone();
        PageCopy { stored, notice: self.notice(), readings: lock(&self.readings).clone() }
    }

    /// Keeps the current notice if that is newer.
    pub async fn show_notice(self: &Arc<Self>, notice: PageNotice) {
        {
            let mut current = lock(&self.notice);
            if notice.written_ms > current.written_ms {
                *current = notice;
            }
        }
        self.render().await;
    }

    pub async fn wait_for_first_reads(&self) {
        let _ = self.first_reads.subscribe().wait_for(|count| *count == 0).await;
    }

    pub async fn render(self: &Arc<Self>) {
        if self.is_public {
            let page = self.clone();
            let _ = tokio::task::spawn_blocking(move || page.replace_files()).await;
        }
    }

    fn replace_files(&self) {
        let _turn = lock(&self.render_turn);
        let view = PageView::build(&self.definition, &self.notice(), &lock(&self.readings), unix_millis() / 1000);
        let files = Arc::new(render_files(&self.id, &view, &self.server_notice));
        *lock(&self.files) = files;
    }

    async fn run(self: Arc<Self>, sources: Arc<PageSources>) {
        let mut loops = vec![self.keep_rendering().boxed(), self.keep_snapshots(&sources).boxed()];
        for (tenant, selection) in self.definition.split_by_tenant() {
            for read in selection.list_reads() {
                loops.push(self.keep_reading(&sources, tenant.clone(), read).boxed());
            }
        }
        tokio::select! {
            () = self.stopped.notified() => {}
            _ = join_all(loops) => {}
        }
    }

    async fn keep_rendering(self: &Arc<Self>) {
        let _ = timeout(FIRST_PAUSE, self.wait_for_first_reads()).await;
        loop {
            let begun = Instant::now();
            self.render().await;
            sleep((begun.elapsed() * PAUSE_FACTOR).clamp(FIRST_PAUSE, STATE_INTERVAL / 3)).await;
            let _ = timeout(STATE_INTERVAL, self.was_read.notified()).await;
        }
    }

    async fn keep_reading(&self, sources: &PageSources, tenant: TenantId, read: PageRead) {
        let mut pause = FIRST_PAUSE;
        let mut is_first = true;
        loop {
            let permit = sources.permits_for(&read).acquire().await;
            let revision = source_revision(sources, &tenant, &read);
            let begun = Instant::now();
            let has_succeeded = sources.run_read(&tenant, &read, &self.readings).await;
            let took = begun.elapsed();
            drop(permit);

            self.was_read.notify_one();
            if is_first {
                self.first_reads.send_modify(|count| *count -= 1);
                is_first = false;
            }

            if matches!(read, PageRead::States(_)) {
                sleep(pause).await;
            } else if has_succeeded {
                sleep((took * PAUSE_FACTOR).clamp(pause, MAX_PAUSE)).await;
                while begun.elapsed() < HISTORY_INTERVAL && source_revision(sources, &tenant, &read) == revision {
                    sleep(2 * FIRST_PAUSE).await;
                }
            } else {
                sleep((took * PAUSE_FACTOR / 10).clamp(pause, MAX_RETRY_PAUSE)).await;
            }
            pause = STATE_INTERVAL.min(2 * pause);
        }
    }

    /// A querier that starts while data cannot be read shows these snapshots.
    async fn keep_snapshots(&self, sources: &PageSources) {
        self.wait_for_first_reads().await;
        // The counts of a new page may still be catching up.
        let mut pause = STATE_INTERVAL;
        loop {
            for tenant in self.tenants() {
                let Some(json) = self.encode_snapshot(&tenant) else { continue };
                if let Err(error) = self.snapshot(sources, &tenant).write(&sources.backends.store, json.into()).await {
                    tracing::warn!(page = self.id, %error, "cannot save the figures of a status page, retrying later");
                    break;
                }
            }
            sleep(pause).await;
            pause = SNAPSHOT_INTERVAL.min(4 * pause);
        }
    }

    /// Returns `None` if no history can be read now, so that it does not replace a better snapshot.
    fn encode_snapshot(&self, tenant: &TenantId) -> Option<Vec<u8>> {
        let own = lock(&self.readings).get(tenant)?.clone();
        let has_figures = own.figures.time.is_some() && own.figures.error.is_none();
        if !has_figures && own.panels.values().all(|panel| panel.error.is_some()) {
            return None;
        }
        serde_json::to_vec(&own).ok()
    }

    /// Gives each tenant its readings, without those that the page no longer shows.
    async fn load_snapshots(&self, sources: &PageSources) {
        let mut loads = Vec::new();
        for (tenant, selection) in self.definition.split_by_tenant() {
            loads.push(async move {
                let known = lock(&self.readings).remove(&tenant);
                let mut own = match known {
                    Some(known) => known,
                    None => self.read_snapshot(sources, &tenant).await.unwrap_or_default(),
                };
                own.panels.retain(|query, _| selection.panels.values().any(|panel| panel.query() == *query));
                if selection.applications.is_empty() {
                    own = TenantReadings { panels: own.panels, ..TenantReadings::default() };
                }
                lock(&self.readings).insert(tenant, own);
            });
        }
        join_all(loads).await;
    }

    async fn read_snapshot(&self, sources: &PageSources, tenant: &TenantId) -> Option<TenantReadings> {
        let read = async { Ok(self.snapshot(sources, tenant).read(&sources.backends.store).await?) };
        let mut readings: TenantReadings = serde_json::from_slice(&within(SNAPSHOT_TIMEOUT, read).await.ok()??).ok()?;
        readings.distrust_states();
        Some(readings)
    }

    fn snapshot(&self, sources: &PageSources, tenant: &TenantId) -> VersionedObject {
        VersionedObject::new(format!("{}/readings", sources.documents.part_folder(tenant, &self.id)))
    }
}

/// Changes when a read may have a new result: with a step of its counts, and with the day.
fn source_revision(sources: &PageSources, tenant: &TenantId, read: &PageRead) -> (Option<u64>, i64) {
    let catalog = lock(&sources.catalog).clone();
    let revision = match read {
        PageRead::Panel(panel) => panel.find_count(&catalog).map(|count| count.revision),
        _ => {
            catalog.tenant_counts(tenant).and_then(|counts| counts.progress.values().map(|count| count.revision).max())
        }
    };
    (revision, unix_millis() / 1000 / DAY_SECONDS)
}
