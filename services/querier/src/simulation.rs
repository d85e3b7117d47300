//! Reads rows in simulations, on a thread that must not block, with the same rules for heads and objects as queries.
//! The store must be a folder.

use crate::backends::QueryBackends;
use crate::backends::shard_heads::HeadQuery;
use crate::backends::split_thresholds::SplitThresholds;
use crate::error::QueryError;
use crate::log_rows::log_reader::LogReader;
use crate::object_cache::head_parts::HeadPartName;
use crate::object_cache::subrange_cache::SubrangeCache;
use crate::read_control::partial_response::PartialResponse;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::signal_reader::SignalReader;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows, TenantScope};
use crate::settings::QuerierSettings;
use bytes::Bytes;
use mesh::ShardDirectory;
use model::clock::unix_millis;
use model::{ByteSize, LogPage, ShardId, Signal, TenantId, TimeRange};
use objects::ObjectStorage;
use std::sync::Arc;
use transport::rows;
use transport::v1::select_reply::Reply;
use transport::v1::{PartUse, SelectKind};

/// A querier without HTTP API.
pub struct SimulatedQuerier {
    backends: Arc<QueryBackends>,
    store: ObjectStorage,
}

/// All log rows of a tenant, except those in the heads of `missing` shards.
pub struct SimulatedRead {
    pub pages: Vec<LogPage>,
    pub missing_shards: Vec<ShardId>,
}

/// The head parts and objects with all spans of a tenant, except those in the heads of `missing_shards`.
pub struct SimulatedSpanRead {
    pub objects: Vec<Bytes>,
    pub missing_shards: Vec<ShardId>,
}

impl SimulatedQuerier {
    pub fn new(directory: ShardDirectory, store: ObjectStorage, settings: &QuerierSettings) -> SimulatedQuerier {
        let peers = Arc::default();
        let ranges = SubrangeCache::new(store.clone(), settings, Arc::default());
        SimulatedQuerier {
            backends: Arc::new(QueryBackends::new(directory, ranges, peers, settings, SplitThresholds::default())),
            store,
        }
    }

    fn tenant_scope(&self, tenant: &TenantId, partial: &Arc<PartialResponse>) -> TenantScope {
        TenantScope {
            backends: self.backends.clone(),
            tenant: tenant.clone(),
            limits: Arc::default(),
            now_ms: unix_millis(),
            budget: ReadBudget::new(ByteSize(u64::MAX), ByteSize(u64::MAX), Arc::new(|| false)),
            partial: partial.clone(),
            runtime: tokio::runtime::Handle::current(),
        }
    }

    /// The pools of head parts must have room, so that no leader sends spans in its answer.
    pub async fn read_spans(&self, tenant: &TenantId) -> Result<SimulatedSpanRead, QueryError> {
        let partial = Arc::new(PartialResponse::new(false));
        let rows = TenantRows::new(self.tenant_scope(tenant, &partial), Signal::Traces);
        let query = HeadQuery { parts: PartUse::Encode, ..rows.head_query(SelectKind::Rows, &[], TimeRange::ALL) };
        let mut objects = Vec::new();
        for name in rows.wait_for_snapshot(&query).await?.objects {
            let data = match HeadPartName::parse(&name) {
                Some(part) => self.backends.object_readers.head_parts.read(&part, 0..part.size()).await,
                None => {
                    let object = self.store.object(&name);
                    object.size().and_then(|size| object.read(0..size))
                }
            };
            objects.push(data.map_err(|error| QueryError::new(error.reason(), error.to_string()))?);
        }
        Ok(SimulatedSpanRead { objects, missing_shards: partial.skipped_shards() })
    }

    pub async fn read_logs(&self, tenant: &TenantId) -> Result<SimulatedRead, QueryError> {
        let partial = Arc::new(PartialResponse::new(false));
        let reader = LogReader::new(self.tenant_scope(tenant, &partial));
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
