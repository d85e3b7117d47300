//! This member's copy of all credentials. Known ones are checked in memory, also while the control group is away.

use crate::gate::configured::ConfiguredAccess;
use crate::gate::credential_client::{CredentialClient, RETRY_PAUSE};
use crate::gate::credential_table::{CredentialTable, SessionTimeouts};
use crate::gate::error::AccessError;
use crate::gate::settings::{AccessMode, AccessSettings};
use arc_swap::ArcSwap;
use control::credentials::{CredentialCommand, CredentialState};
use mesh::control_client::PartCopy;
use model::clock::unix_seconds;
use model::lock;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tenancy::{LimitTable, RefusalLog};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use transport::ServiceLink;

/// A revocation reaches every member within about this time.
const FETCH_INTERVAL: Duration = Duration::from_secs(1);
/// A confirmation by the majority wakes all ingesters, so the fetches in between ask only one.
const CONFIRM_INTERVAL: Duration = Duration::from_secs(5);
/// Bounds the load that unknown tokens can put on the control group.
const MIN_FETCH_INTERVAL: Duration = Duration::from_millis(20);
const REFRESH_TIMEOUT: Duration = Duration::from_secs(5);
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// Cheap to clone.
#[derive(Clone)]
pub struct CredentialStore(Arc<CredentialStoreState>);

struct CredentialStoreState {
    table: ArcSwap<CredentialTable>,
    /// Held while the table is rebuilt.
    rebuilding: Mutex<()>,
    timeouts: SessionTimeouts,
    limits: Arc<LimitTable>,
    control: CredentialClient,
    fetch_wanted: Notify,
    /// The table has everything that was committed before this time. At first, the start of the process.
    current_as_of: watch::Sender<Instant>,
    started: Instant,
    /// Whether an ingester has answered, so that `limits` has the stored ones.
    has_fetched: watch::Sender<bool>,
    is_open: bool,
    unreported_uses: Mutex<BTreeSet<String>>,
}

impl CredentialStore {
    pub(crate) fn new(settings: &AccessSettings, control: ServiceLink, limits: Arc<LimitTable>) -> CredentialStore {
        let timeouts = SessionTimeouts::new(settings);
        let table = CredentialTable::new(Arc::default(), Arc::new(ConfiguredAccess::read(settings)), timeouts);
        table.configured.log_problems();
        let started = Instant::now();
        CredentialStore(Arc::new(CredentialStoreState {
            table: ArcSwap::from_pointee(table),
            rebuilding: Mutex::default(),
            timeouts,
            limits,
            control: CredentialClient::new(control),
            fetch_wanted: Notify::new(),
            current_as_of: watch::Sender::new(started),
            started,
            has_fetched: watch::Sender::new(false),
            is_open: settings.mode == AccessMode::Open,
            unreported_uses: Mutex::default(),
        }))
    }

    pub fn table(&self) -> Arc<CredentialTable> {
        self.0.table.load_full()
    }

    pub fn limits(&self) -> &LimitTable {
        &self.0.limits
    }

    /// Returns a table with everything that any member committed before this call. Concurrent calls share a fetch.
    pub async fn current_table(&self) -> Result<Arc<CredentialTable>, AccessError> {
        let now = Instant::now();
        let mut as_of = self.0.current_as_of.subscribe();
        self.0.fetch_wanted.notify_one();
        let fetched = timeout(REFRESH_TIMEOUT, as_of.wait_for(|time| *time > now)).await;
        fetched.map(|_| self.table()).map_err(|_| AccessError::ControlUnavailable)
    }

    /// Commits a command, and waits until it is in effect on this member.
    pub async fn commit(&self, command: CredentialCommand) -> Result<(), AccessError> {
        self.0.control.commit(&command).await?;
        // The command has succeeded even if this fails.
        let _ = self.current_table().await;
        Ok(())
    }

    /// Whether the control group has ever confirmed the table.
    pub fn is_loaded(&self) -> bool {
        *self.0.current_as_of.borrow() > self.0.started
    }

    /// Returns once the limits of project files apply on this member. Until then, their tenants have the defaults.
    pub async fn wait_for_limits(&self) {
        if !*self.0.has_fetched.borrow() {
            self.0.fetch_wanted.notify_one();
            let _ = self.0.has_fetched.subscribe().wait_for(|has_fetched| *has_fetched).await;
        }
    }

    pub(crate) fn has_limits(&self) -> bool {
        *self.0.has_fetched.borrow()
    }

    /// How long ago the control group last confirmed the table.
    pub(crate) fn age(&self) -> Duration {
        self.0.current_as_of.borrow().elapsed()
    }

    pub(crate) fn record_use(&self, id: &str) {
        lock(&self.0.unreported_uses).insert(id.to_owned());
    }

    pub(crate) async fn report_uses(self) {
        loop {
            node::sleep_aligned(REPORT_INTERVAL).await;
            let ids = std::mem::take(&mut *lock(&self.0.unreported_uses));
            if !ids.is_empty() {
                self.0.control.record_use(ids.into_iter().collect(), unix_seconds()).await;
            }
        }
    }

    pub(crate) async fn follow_control_group(self, refusals: Arc<RefusalLog>) {
        let mut copy = PartCopy::default();
        let mut confirms = true;
        loop {
            let start = Instant::now();
            if !self.fetch(&mut copy, confirms, &refusals).await {
                confirms = true;
                sleep(RETRY_PAUSE).await;
                continue;
            }
            if confirms {
                self.0.current_as_of.send_replace(start);
                sleep(MIN_FETCH_INTERVAL).await;
            }

            let next_fetch = node::next_aligned_time(FETCH_INTERVAL);
            let is_wanted = timeout_at(next_fetch, self.0.fetch_wanted.notified()).await.is_ok();
            confirms = is_wanted || (!self.0.is_open && self.age() >= CONFIRM_INTERVAL);
        }
    }

    /// Returns whether an ingester has answered, and with `confirms` whether the table is now known to be current.
    async fn fetch(&self, copy: &mut PartCopy<CredentialState>, confirms: bool, refusals: &RefusalLog) -> bool {
        let Some(updated) = self.0.control.update(copy, confirms).await else { return false };
        if !Arc::ptr_eq(&updated.part, &copy.part) {
            updated.part.tenants_removed_since(&copy.part).for_each(|tenant| refusals.forget(&tenant));
            let store = self.clone();
            let stored = updated.part.clone();
            if tokio::task::spawn_blocking(move || store.rebuild(Some(stored), None)).await.is_err() {
                return false;
            }
        }
        *copy = updated;
        // A replica with a new disk answers too.
        if copy.is_confirmed || copy.part.version > 0 {
            self.0.has_fetched.send_replace(true);
        }
        copy.is_confirmed || !confirms
    }

    pub(crate) fn replace_configured(&self, configured: ConfiguredAccess) {
        self.rebuild(None, Some(configured));
    }

    fn rebuild(&self, stored: Option<Arc<CredentialState>>, configured: Option<ConfiguredAccess>) {
        let _rebuilding = lock(&self.0.rebuilding);
        let old = self.table();
        let stored = stored.unwrap_or_else(|| old.stored.clone());
        let configured = configured.map_or_else(|| old.configured.clone(), Arc::new);
        let table = CredentialTable::new(stored, configured, self.0.timeouts);
        if table.stored.limits != old.stored.limits {
            self.0.limits.replace_stored(table.stored.limits.clone().into_iter().collect());
        }
        // Stored groups have no effect on an open server.
        if !self.0.is_open && table.templates() != old.templates() {
            self.0.limits.assign_templates(table.templates());
        }
        self.0.table.store(Arc::new(table));
    }
}
