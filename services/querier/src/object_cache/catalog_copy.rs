//! This querier's copy of the catalog. It is refreshed when a head refers to a newer version, and when it is older than
//! `querier.catalog_age`, because the compactor deletes replaced objects after a while.

use crate::error::QueryError;
use control::catalog::Catalog;
use futures::future::select_ok;
use mesh::ShardDirectory;
use mesh::control_client::{Confirmation, ControlGroupClient, PartCopy, PartUpdate, WatchOptions};
use model::{Reason, ShardId, lock};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::{Instant, timeout_at};

/// How long a query waits for the control group.
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);
/// How long it waits for one ingester, which may lag or hang.
const INGESTER_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Another ingester is asked after each of these delays. The first answer counts.
const HEDGE_DELAYS: [Duration; 3] = [Duration::ZERO, Duration::from_millis(400), Duration::from_millis(1200)];

pub struct CatalogCopy {
    control: ControlGroupClient,
    state: Mutex<CatalogCopyState>,
    /// The maximum age of a copy before it is refreshed.
    max_age: Duration,
    /// Held while the catalog is fetched, so that only one request is under way.
    fetch_lock: AsyncMutex<()>,
}

#[derive(Clone, Default)]
struct CatalogCopyState {
    catalog: PartCopy<Catalog>,
    /// When the control group last confirmed that this version is the newest.
    checked_at: Option<Instant>,
}

impl CatalogCopy {
    pub fn new(directory: ShardDirectory, max_age: Duration) -> CatalogCopy {
        let control = ControlGroupClient::new(directory.control_link());
        CatalogCopy { control, state: Mutex::default(), max_age, fetch_lock: AsyncMutex::default() }
    }

    /// Returns a catalog with at least this version.
    pub async fn at_least(&self, version: u64) -> Result<Arc<Catalog>, QueryError> {
        if let Some(copy) = self.fresh_copy(version) {
            return Ok(copy);
        }
        let _fetching = self.fetch_lock.lock().await;
        if let Some(copy) = self.fresh_copy(version) {
            return Ok(copy); // fetched by another caller meanwhile
        }
        self.fetch(WatchOptions::at_least(version, INGESTER_TIMEOUT)).await
    }

    /// Also has the segments of each shard up to a log index. The version alone does not prove that, because a recovered
    /// or rebuilt control group uses versions again.
    pub async fn with_flushes(&self, version: u64, flushed: &[(ShardId, u64)]) -> Result<Arc<Catalog>, QueryError> {
        let has_flushes =
            |catalog: &Arc<Catalog>| flushed.iter().all(|(shard, index)| catalog.shard(*shard).through >= *index);
        let catalog = self.at_least(version).await?;
        if has_flushes(&catalog) {
            return Ok(catalog);
        }
        let _fetching = self.fetch_lock.lock().await;
        if let Some(copy) = self.fresh_copy(version).filter(has_flushes) {
            return Ok(copy);
        }
        self.fetch(WatchOptions::confirmed(Confirmation::Required(INGESTER_TIMEOUT))).await
    }

    /// Fetches the newest catalog.
    pub async fn newest(&self) -> Result<Arc<Catalog>, QueryError> {
        let _fetching = self.fetch_lock.lock().await;
        self.fetch(WatchOptions::at_least(0, INGESTER_TIMEOUT)).await
    }

    /// Has every change that was committed before the call, or fails.
    pub async fn confirmed(&self) -> Result<Arc<Catalog>, QueryError> {
        let _fetching = self.fetch_lock.lock().await;
        self.fetch(WatchOptions::confirmed(Confirmation::Required(INGESTER_TIMEOUT))).await
    }

    /// Makes the copy too old for the next query.
    #[cfg(test)]
    pub fn expire(&self) {
        lock(&self.state).checked_at = None;
    }

    /// Returns the last copy, without a request.
    pub fn last_fetched(&self) -> Arc<Catalog> {
        self.copy().catalog.part
    }

    /// Fetches the changes from any ingester, with hedged requests.
    async fn fetch(&self, options: WatchOptions) -> Result<Arc<Catalog>, QueryError> {
        let deadline = Instant::now() + FETCH_TIMEOUT;
        loop {
            match self.try_fetch(options, deadline).await {
                Err(error) if error.reason == Reason::Unavailable && Instant::now() + RETRY_PAUSE < deadline => {
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
                done => return done,
            }
        }
    }

    /// The deadline is for the beginning of an answer. The first copy of a large catalog may take longer.
    async fn try_fetch(&self, options: WatchOptions, deadline: Instant) -> Result<Arc<Catalog>, QueryError> {
        let older = self.copy().catalog;
        let checked_at = Some(Instant::now());
        let tries = HEDGE_DELAYS.map(|delay| Box::pin(self.begin_update_after(delay, &older, options, deadline)));
        let update = select_ok(tries).await?.0;
        let catalog = update.finish().await?;
        let newest = catalog.part.clone();
        *lock(&self.state) = CatalogCopyState { catalog, checked_at };
        if newest.version() < options.min_version { Err(timeout_error(options.min_version)) } else { Ok(newest) }
    }

    async fn begin_update_after(
        &self,
        delay: Duration,
        older: &PartCopy<Catalog>,
        options: WatchOptions,
        deadline: Instant,
    ) -> Result<PartUpdate<Catalog>, QueryError> {
        tokio::time::sleep(delay).await;
        let update = self.control.begin_update(older, options);
        let deadline = deadline.min(Instant::now() + INGESTER_TIMEOUT);
        Ok(timeout_at(deadline, update).await.map_err(|_| timeout_error(options.min_version))??)
    }

    fn fresh_copy(&self, version: u64) -> Option<Arc<Catalog>> {
        let CatalogCopyState { catalog, checked_at } = self.copy();
        let is_fresh = checked_at.is_some_and(|asked| asked.elapsed() < self.max_age);
        (is_fresh && catalog.part.version() >= version).then_some(catalog.part)
    }

    fn copy(&self) -> CatalogCopyState {
        lock(&self.state).clone()
    }
}

fn timeout_error(version: u64) -> QueryError {
    let text = format!("timeout while fetching version {version} of the catalog from the control group");
    QueryError::new(Reason::Unavailable, text)
}
