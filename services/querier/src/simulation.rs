//! Reads rows in simulations, on a thread that must not block, with the same rules for heads and objects as queries.
//! The store must be a folder.

use crate::backends::QueryBackends;
use crate::backends::split_thresholds::SplitThresholds;
use crate::error::QueryError;
use crate::log_rows::log_reader::LogReader;
use crate::object_cache::subrange_cache::SubrangeCache;
use crate::read_control::partial_response::PartialResponse;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::signal_reader::SignalReader;
use crate::rows::tenant_rows::{RowSnapshot, TenantScope};
use crate::settings::QuerierSettings;
use mesh::ShardDirectory;
use model::clock::unix_millis;
use model::{ByteSize, LogPage, ShardId, TenantId, TimeRange};
use objects::ObjectStorage;
use std::sync::Arc;
use transport::rows;
use transport::v1::SelectKind;
use transport::v1::select_reply::Reply;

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
        let reader = LogReader::new(TenantScope {
            backends: self.backends.clone(),
            tenant: tenant.clone(),
            limits: Arc::default(),
            now_ms: unix_millis(),
            budget: ReadBudget::new(ByteSize(u64::MAX), ByteSize(u64::MAX), Arc::new(|| false)),
            partial: partial.clone(),
            runtime: tokio::runtime::Handle::current(),
        });
        let query = reader.rows().head_query(SelectKind::Rows, &[], TimeRange::ALL);
        let RowSnapshot { heads, objects, .. } = reader.rows().wait_for_snapshot(&query).await?;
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
            let Some(object) = reader.open_object(name)? else { continue };
            for page in object.pages(&logs::LineSelection::all()) {
                pages.push(page?);
            }
        }
        Ok(SimulatedRead { pages, missing_shards: partial.skipped_shards() })
    }
}
