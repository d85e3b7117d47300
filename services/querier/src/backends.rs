//! The components from which all queries of a querier read.

pub mod matched_times;
pub mod missed_shortcuts;
pub mod pushdown_counters;
pub mod shard_heads;
pub mod split_thresholds;
pub mod summary_cache;

use crate::backends::matched_times::{MatchedTimesCache, new_matched_times_cache};
use crate::backends::missed_shortcuts::MissedShortcuts;
use crate::backends::pushdown_counters::PushdownCounters;
use crate::backends::shard_heads::ShardHeads;
use crate::backends::split_thresholds::SplitThresholds;
use crate::backends::summary_cache::{SummaryCache, new_summary_cache};
use crate::error::QueryError;
use crate::object_cache::catalog_copy::CatalogCopy;
use crate::object_cache::head_parts::HeadPartClient;
use crate::object_cache::object_alias::stored_name;
use crate::object_cache::object_readers::ObjectReaders;
use crate::object_cache::peer_queriers::PeerQueriers;
use crate::object_cache::subrange_cache::SubrangeCache;
use crate::result_cache::ResultCache;
use crate::settings::QuerierSettings;
use control::catalog::Catalog;
use control::deletes::{DeleteCommand, DeleteReply};
use mesh::ShardDirectory;
use model::{Reason, TenantId};
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tenancy::RequestCaller;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use transport::ServiceLink;
use transport::v1::DeleteRequest;
use transport::v1::control_client::ControlClient;

/// How long the control group may take to commit a delete request.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// More than a year of daily indexes. Each open one takes a connection to the store, and about 100 KiB besides.
pub const MAX_OPEN_INDEXES: usize = 512;

/// A tenant, the metrics of its exact rules that a selector matches, and whether it narrows their lines.
pub type CooldownKey = (TenantId, Vec<String>, bool);

pub struct QueryBackends {
    pub heads: ShardHeads,
    pub catalog: Arc<CatalogCopy>,
    pub object_readers: ObjectReaders,
    /// One permit for each period index that any query has open.
    pub open_indexes: Semaphore,
    pub summaries: SummaryCache,
    pub matched_times: MatchedTimesCache,
    pub missed_shortcuts: MissedShortcuts,
    /// Connects to any ingester.
    control: ServiceLink,
    /// The other queriers.
    pub peers: Arc<PeerQueriers>,
    pub pushdown_counters: PushdownCounters,
    /// `None` if `querier.results` is 0.
    pub results: Option<Arc<ResultCache>>,
    pub splits: SplitThresholds,
    /// Until when some uncounted lines are not read.
    pub uncounted_cooldowns: Mutex<HashMap<CooldownKey, Instant>>,
}

impl QueryBackends {
    pub fn new(
        directory: ShardDirectory,
        ranges: SubrangeCache,
        peers: Arc<PeerQueriers>,
        settings: &QuerierSettings,
        splits: SplitThresholds,
    ) -> QueryBackends {
        let catalog = Arc::new(CatalogCopy::new(directory.clone(), settings.catalog_age));
        QueryBackends {
            control: directory.control_link(),
            heads: ShardHeads::new(directory.clone()),
            object_readers: ObjectReaders::new(ranges, HeadPartClient::new(directory), catalog.clone(), settings),
            open_indexes: Semaphore::new(MAX_OPEN_INDEXES),
            summaries: new_summary_cache(settings.summaries),
            matched_times: new_matched_times_cache(),
            missed_shortcuts: MissedShortcuts::default(),
            catalog,
            peers,
            pushdown_counters: PushdownCounters::default(),
            results: ResultCache::new(settings),
            splits,
            uncounted_cooldowns: Mutex::default(),
        }
    }

    /// Keeps the entries of objects in `catalog`, and of the parts that leaders listed last.
    pub fn forget_replaced_objects(&self, catalog: &Catalog) {
        let parts = self.object_readers.head_parts.listed_names();
        let exists = |name: &str| parts.contains(name) || catalog.contains(stored_name(name));
        self.object_readers.retain_objects(&exists);
        self.summaries.retain(|key, _| exists(&key.object));
        self.matched_times.retain(|key, _| exists(&key.object));
        self.results.iter().for_each(|results| results.retain_partials(exists));
    }

    /// Commits a command in the control group. When this returns, queries of this querier respect it.
    pub async fn commit_delete(
        &self,
        command: &DeleteCommand,
        caller: &RequestCaller,
    ) -> Result<DeleteReply, QueryError> {
        let internal = |e: serde_json::Error| QueryError::new(Reason::Internal, e.to_string());
        let command = serde_json::to_vec(command).map_err(internal)?.into();
        let by_tenant = caller.credential().is_some_and(|credential| !credential.grants.admin);
        let mut control = ControlClient::new(self.control.clone());
        let reply = timeout(COMMIT_TIMEOUT, control.delete(DeleteRequest { command, by_tenant })).await.map_err(|_| {
            let text = format!(
                "the control group did not commit the delete request within {COMMIT_TIMEOUT:?}; it may still be committed later"
            );
            QueryError::new(Reason::Unavailable, text)
        })??;
        let reply = reply.into_inner();
        self.catalog.at_least(reply.version).await?;
        serde_json::from_slice(&reply.reply).map_err(internal)
    }
}
