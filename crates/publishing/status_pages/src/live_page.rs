//! One page in the memory of a querier. Nothing here waits for a read, so a page whose reads hang still says how old
//! it is.

use crate::definition::PageDefinition;
use crate::files::{PageFiles, render_files};
use crate::notices::PageNotices;
use crate::notices::announced::AnnouncedTimes;
use crate::readings::{LastRead, PageRead, PageReadOutcome, PageReadings, TenantReadings};
use crate::readings::{deletion_stamp, list_problems};
use crate::storage::StoredPage;
use crate::view::PageView;
use control::catalog::Catalog;
use model::clock::unix_millis;
use model::{TenantId, lock};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// A costly read or rendering pauses this many times as long as it took, whatever changes meanwhile.
pub const PAUSE_FACTOR: u32 = 100;
const MIN_RENDER_PAUSE: Duration = Duration::from_secs(1);
const MAX_RENDER_PAUSE: Duration = Duration::from_secs(10);
/// For rendering without news.
const RENDER_INTERVAL: Duration = Duration::from_secs(30);
/// After a delete request, visitors get the former files until all is read again, but no longer than this. Otherwise
/// each request would empty the page for a moment.
const MAX_REREAD_WAIT: Duration = Duration::from_secs(5);

/// A tenant, and the position among its reads.
pub type PageReadKey = (TenantId, usize);

/// All that is needed to show a page. The local file has one for each.
#[derive(Serialize, Deserialize)]
pub struct PageCopy {
    pub stored: StoredPage,
    /// They can be newer than those of `stored`.
    #[serde(flatten)]
    pub notices: PageNotices,
    pub readings: PageReadings,
    /// That of the listing with this page.
    #[serde(default)]
    pub store_version: Option<u64>,
}

/// What the querier that reads a page passes to the others.
#[derive(Clone, Serialize, Deserialize)]
pub struct SharedReadings {
    /// Random, and new with each change.
    revision: u64,
    tenants: PageReadings,
    /// The reads that have not ended since the start, or since their tenant's last delete request.
    unread: BTreeSet<PageReadKey>,
}

/// Its definition is fixed. A page with another one replaces it.
pub struct LivePage {
    pub id: String,
    /// Tells it from the pages that it replaces.
    pub serial: u64,
    pub is_public: bool,
    pub has_mail_form: bool,
    pub stored: StoredPage,
    pub definition: PageDefinition,
    /// Empty unless the page is public.
    pub reads: BTreeMap<PageReadKey, PageRead>,
    /// Whether the last request for the readings of another querier has failed.
    pub is_owner_silent: AtomicBool,
    server_notice: String,
    state: Mutex<LivePageState>,
    files: Mutex<Arc<PageFiles>>,
    /// Keeps an older rendering from replacing a newer one.
    render_turn: Mutex<()>,
}

struct LivePageState {
    notices: PageNotices,
    /// What the store was last known to have.
    stored_notices: PageNotices,
    maintenance_changes: u64,
    readings: SharedReadings,
    rendered_revision: u64,
    render_pause_end: Instant,
    /// Set while the files may show deleted text.
    reread_deadline: Option<Instant>,
}

impl PageCopy {
    pub fn new(stored: StoredPage) -> PageCopy {
        PageCopy { stored, notices: PageNotices::default(), readings: PageReadings::new(), store_version: None }
    }
}

impl LivePage {
    /// Returns a page without files.
    pub fn new(id: &str, mut copy: PageCopy, is_public: bool, server_notice: &str) -> LivePage {
        let definition = copy.stored.definition();
        let mut reads = BTreeMap::new();
        let mut tenants = PageReadings::new();
        if is_public {
            for (tenant, selection) in &copy.stored.parts {
                let mut own = copy.readings.remove(tenant).unwrap_or_default().limited_to(selection);
                if definition.find_overlap_tenant() != Some(tenant) {
                    own.overlaps = LastRead::default();
                }
                tenants.insert(tenant.clone(), own);
                for (position, read) in definition.list_reads(tenant, selection).into_iter().enumerate() {
                    reads.insert((tenant.clone(), position), read);
                }
            }
        }

        let stored_notices = copy.stored.head.common.notices.clone();
        let mut notices = stored_notices.clone();
        notices.merge(&copy.notices);
        let state = LivePageState {
            notices,
            stored_notices,
            maintenance_changes: 0,
            readings: SharedReadings { revision: rand::random(), tenants, unread: reads.keys().cloned().collect() },
            rendered_revision: 0,
            render_pause_end: Instant::now(),
            reread_deadline: None,
        };
        LivePage {
            id: id.to_owned(),
            serial: rand::random(),
            is_public,
            has_mail_form: is_public && copy.stored.head.common.mail_since.is_some(),
            definition,
            stored: copy.stored,
            reads,
            is_owner_silent: AtomicBool::new(false),
            server_notice: server_notice.to_owned(),
            state: Mutex::new(state),
            files: Mutex::default(),
            render_turn: Mutex::default(),
        }
    }

    /// Empty unless the page is public.
    pub fn files(&self) -> Arc<PageFiles> {
        lock(&self.files).clone()
    }

    pub fn copy(&self) -> PageCopy {
        let state = lock(&self.state);
        let mut stored = self.stored.clone();
        // Those with which the page was loaded may have text that was removed since.
        stored.head.common.notices = state.stored_notices.clone();
        PageCopy { notices: state.notices.clone(), readings: state.readings.tenants.clone(), ..PageCopy::new(stored) }
    }

    pub fn notices(&self) -> PageNotices {
        lock(&self.state).notices.clone()
    }

    pub fn announced_times(&self) -> AnnouncedTimes {
        lock(&self.state).notices.history.announced.clone()
    }

    /// How often the [`Self::announced_times`] have changed.
    pub fn maintenance_changes(&self) -> u64 {
        lock(&self.state).maintenance_changes
    }

    pub fn are_notices_stored(&self) -> bool {
        let state = lock(&self.state);
        state.stored_notices == state.notices
    }

    /// A late call with older notices only causes another attempt to store the newer ones.
    pub fn mark_notices_stored(&self, notices: &PageNotices) {
        lock(&self.state).stored_notices = notices.clone();
    }

    /// Renders the page, unless it has all of them.
    pub fn show_notices(&self, notices: &PageNotices) {
        let mut state = lock(&self.state);
        let before = state.notices.clone();
        state.notices.merge(notices);
        let has_changed = state.notices != before;
        if state.notices.history.announced != before.history.announced {
            state.maintenance_changes += 1;
        }
        drop(state);

        if has_changed {
            self.render();
        }
    }

    pub fn problems(&self) -> Vec<String> {
        list_problems(&lock(&self.state).readings.tenants)
    }

    pub fn revision(&self) -> u64 {
        lock(&self.state).readings.revision
    }

    /// Whether each read has ended, even if it failed.
    pub fn is_all_read(&self) -> bool {
        lock(&self.state).readings.unread.is_empty()
    }

    /// Changes when stored readings become outdated: with a save, a delete request, and the reads after them.
    pub fn storage_stamp(&self) -> u64 {
        let state = lock(&self.state);
        let seed = self.serial.rotate_left(u32::from(state.readings.unread.is_empty()));
        state.readings.tenants.values().fold(seed, |stamp, own| xxh3_64_with_seed(&own.deletions.to_le_bytes(), stamp))
    }

    pub fn readings_of(&self, tenant: &TenantId) -> Option<TenantReadings> {
        lock(&self.state).readings.tenants.get(tenant).cloned()
    }

    /// See [`TenantReadings::deletions`].
    pub fn deletions_of(&self, tenant: &TenantId) -> u64 {
        lock(&self.state).readings.tenants.get(tenant).map_or(0, |own| own.deletions)
    }

    /// `deletions` and the Unix second `begun` are from before the read. It is dropped if a delete request came since.
    pub fn record(&self, key: &PageReadKey, deletions: u64, outcome: PageReadOutcome, begun: i64) {
        let mut state = lock(&self.state);
        let Some(own) = state.readings.tenants.get_mut(&key.0).filter(|own| own.deletions == deletions) else { return };
        own.record(outcome, begun);
        state.readings.revision = rand::random();
        if state.readings.unread.remove(key) && state.readings.unread.is_empty() {
            state.render_pause_end = Instant::now();
        }
    }

    pub fn share_readings(&self) -> SharedReadings {
        lock(&self.state).readings.clone()
    }

    /// Takes the readings of the owner, which may have learnt of a delete request earlier or later than this querier.
    pub fn adopt_readings(&self, mut shared: SharedReadings, catalog: &Catalog) {
        let mut state = lock(&self.state);
        self.forget_deleted_in(&mut state, catalog);
        // An owner that has just started may know less.
        for (tenant, own) in std::mem::take(&mut state.readings.tenants) {
            let Some(theirs) = shared.tenants.get_mut(&tenant) else { continue };
            // States are the first read of a tenant that has any.
            if shared.unread.contains(&(tenant, 0)) {
                theirs.states = own.states.clone();
            }
            theirs.take_newer_history(own);
        }
        if shared.unread.is_empty() && !state.readings.unread.is_empty() {
            state.render_pause_end = Instant::now();
        }
        state.readings = shared;
        self.forget_deleted_in(&mut state, catalog);
    }

    pub fn restore_snapshot(&self, tenant: &TenantId, snapshot: TenantReadings, catalog: &Catalog) {
        let Some(selection) = self.stored.parts.get(tenant) else { return };
        let mut state = lock(&self.state);
        let Some(own) = state.readings.tenants.get_mut(tenant) else { return };
        // A querier that starts without the control group and without a local file knows no better.
        if deletion_stamp(catalog, tenant).is_none() && own.deletions == 0 {
            own.forget_deleted(snapshot.deletions);
        }
        own.take_newer_history(snapshot.limited_to(selection));
        state.readings.revision = rand::random();
    }

    /// Drops what was read under other delete requests than those of the catalog. Returns whether there was any.
    pub fn forget_deleted(&self, catalog: &Catalog) -> bool {
        self.forget_deleted_in(&mut lock(&self.state), catalog)
    }

    fn forget_deleted_in(&self, state: &mut LivePageState, catalog: &Catalog) -> bool {
        let mut has_changed = false;
        for (tenant, own) in &mut state.readings.tenants {
            if deletion_stamp(catalog, tenant).is_some_and(|stamp| own.forget_deleted(stamp)) {
                state.readings.unread.extend(self.reads.keys().filter(|key| key.0 == *tenant).cloned());
                has_changed = true;
            }
        }
        if has_changed {
            state.readings.revision = rand::random();
            state.reread_deadline = state.reread_deadline.or(Some(Instant::now() + MAX_REREAD_WAIT));
        }
        has_changed
    }

    /// Whether new readings would not be rendered yet.
    pub fn is_resting(&self) -> bool {
        let state = lock(&self.state);
        state.readings.unread.is_empty() && Instant::now() < state.render_pause_end
    }

    pub fn render_if_due(&self) {
        let is_due = lock(&self.state).is_render_due(Instant::now());
        if is_due {
            node::run_blocking(|| self.render());
        }
    }

    /// Takes milliseconds.
    pub fn render(&self) {
        if !self.is_public {
            return;
        }
        let _turn = lock(&self.render_turn);
        let begun = Instant::now();
        let mut state = lock(&self.state);
        let mut view = PageView::build(&self.definition, &state.notices, &state.readings.tenants, unix_millis() / 1000);
        view.has_mail_form = self.has_mail_form;
        state.rendered_revision = state.readings.revision;
        state.reread_deadline = None;
        // Reads that end meanwhile must not line up for renderings of their own.
        state.render_pause_end = begun + MAX_RENDER_PAUSE;
        drop(state);

        let files = Arc::new(render_files(&self.id, &view, &self.server_notice));
        *lock(&self.files) = files;
        let pause = (begun.elapsed() * PAUSE_FACTOR).clamp(MIN_RENDER_PAUSE, MAX_RENDER_PAUSE);
        let mut state = lock(&self.state);
        state.render_pause_end = state.render_pause_end.min(begun + pause);
    }
}

impl LivePageState {
    fn is_render_due(&self, now: Instant) -> bool {
        match self.reread_deadline {
            Some(deadline) => now >= deadline || self.readings.unread.is_empty(),
            None if self.rendered_revision != self.readings.revision => now >= self.render_pause_end,
            None => now >= self.render_pause_end + RENDER_INTERVAL,
        }
    }
}
