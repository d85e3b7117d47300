//! Reads rows in simulations, on a thread that must not block, with the same rules for heads and objects as queries.
//! The store must be a folder.

use crate::backends::shard_heads::HeadQuery;
use crate::backends::split_thresholds::SplitThresholds;
use crate::error::QueryError;
use crate::object_cache::subrange_cache::SubrangeCache;
use crate::querier::QueryBackends;
use crate::read_control::partial_response::PartialResponse;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::retention_filter::RetentionFilter;
use crate::rows::tenant_rows::{RowSnapshot, SNAPSHOT_ATTEMPTS, SNAPSHOT_RETRY_PAUSE, TenantRows};
use crate::settings::QuerierSettings;
use mesh::ShardDirectory;
use model::{ByteSize, LogPage, Reason, ShardId, Signal, TenantId, TimeRange};
use objects::ObjectStorage;
use std::sync::Arc;
use tenancy::RetentionSettings;
use transport::{rows, v1::SelectKind, v1::select_reply::Reply};

/// A querier without HTTP API.
pub struct SimulatedQuerier {
    backends: Arc<QueryBackends>,
}

/// All log rows of a tenant, except those in the heads of `missing` shards.
pub struct SimulatedRead {
    pub pages: Vec<LogPage>,
    pub missing_shards: Vec<ShardId>,
}

impl SimulatedQuerier {
    pub fn new(directory: ShardDirectory, store: ObjectStorage, settings: &QuerierSettings) -> SimulatedQuerier {
        let peers = Arc::default();
        let ranges = SubrangeCache::new(store, settings, Arc::default());
        SimulatedQuerier {
            backends: Arc::new(QueryBackends::new(directory, ranges, peers, settings, SplitThresholds::default())),
        }
    }

    pub async fn read_logs(&self, tenant: &TenantId) -> Result<SimulatedRead, QueryError> {
        let partial = Arc::new(PartialResponse::new(false));
        let source = TenantRows {
            backends: self.backends.clone(),
            tenant: tenant.clone(),
            retention: RetentionFilter::new(&RetentionSettings::default()),
            budget: ReadBudget::new(ByteSize(u64::MAX), ByteSize(u64::MAX), Arc::new(|| false)),
            partial: partial.clone(),
            runtime: tokio::runtime::Handle::current(),
            closed: None,
            tail_start: None,
            limits: Arc::default(),
            add_levels: false,
        };
        let query = source.head_query(SelectKind::Rows, &[], TimeRange::ALL);
        let RowSnapshot { heads, objects, .. } =
            take_snapshot(&source, &HeadQuery { signal: Signal::Logs, ..query }).await?;
        let mut pages = Vec::new();
        for mut head in heads.heads {
            loop {
                match head.next_reply().await {
                    Ok(Some(Reply::Logs(message))) => pages.push(rows::decode_log_page(message)?),
                    Ok(Some(_)) => {}
                    Ok(None) => break,
                    Err(error) => {
                        partial.skip_shard(head.shard, error)?;
                        break;
                    }
                }
            }
        }
        for name in &objects {
            let Some(reader) = self.backends.object_readers.logs(name, tenant, &source.budget)? else { continue };
            for page in reader.pages(&logs::LineSelection::all()) {
                pages.push(page?);
            }
        }
        Ok(SimulatedRead { pages, missing_shards: partial.skipped_shards() })
    }
}

async fn take_snapshot(source: &TenantRows, query: &HeadQuery<'_>) -> Result<RowSnapshot, QueryError> {
    for _ in 0..SNAPSHOT_ATTEMPTS {
        if let Ok(snapshot) = source.try_snapshot(query).await? {
            return Ok(snapshot);
        }
        tokio::time::sleep(SNAPSHOT_RETRY_PAUSE).await;
    }
    Err(QueryError::new(Reason::Unavailable, "the heads were flushed repeatedly while they were read: retry the query"))
}
