//! Reads the encoded parts of heads from the leaders of their shards. To the rest of the querier they are objects.
//!
//! A leader keeps a listed part for a lease, which each read renews. If a part is gone anyway, because the leader has
//! changed, the query runs again.

use crate::error::QueryError;
use crate::read_control::read_budget::ReadBudget;
use block::{HEAD_PART_LEASE, HeadPartPool, ObjectSource};
use bytes::Bytes;
use mesh::ShardDirectory;
use model::{Reason, ShardId, Signal, TenantId, TimeRange, lock};
use objects::{ObjectStorageError, ReadCosts};
use std::collections::{HashMap, HashSet};
use std::fmt;
use std::ops::Range;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;
use tokio::time::{Instant, sleep};
use transport::link::MAX_MESSAGE_BYTES;
use transport::v1::{self, read_client::ReadClient};

/// How long to look for the ingester that has a part.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// A query renews its leases this many times within their duration.
const RENEWALS_PER_LEASE: u32 = 3;

/// Names a part like an object, with all that is needed to read it: `heads/SIGNAL-INDEX/TENANT/ID-SIZE`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeadPartName {
    shard: ShardId,
    tenant: TenantId,
    id: u128,
    size: u64,
}

impl HeadPartName {
    /// Returns `None` for the names of segments and blocks.
    pub fn parse(text: &str) -> Option<HeadPartName> {
        let (shard, rest) = text.strip_prefix("heads/")?.split_once('/')?;
        let (signal, index) = shard.split_once('-')?;
        let signal = Signal::from_name(signal)?;
        let (tenant, file) = rest.split_once('/')?;
        let (id, size) = file.split_once('-')?;
        Some(HeadPartName {
            shard: ShardId::new(signal, index.parse().ok()?),
            tenant: TenantId::new(tenant).ok()?,
            id: u128::from_str_radix(id, 16).ok()?,
            size: size.parse().ok()?,
        })
    }

    pub fn tenant(&self) -> &TenantId {
        &self.tenant
    }

    pub fn size(&self) -> u64 {
        self.size
    }

    fn not_found(&self) -> ObjectStorageError {
        ObjectStorageError::NotFound { name: self.to_string() }
    }
}

impl fmt::Display for HeadPartName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "heads/{}/{}/{:032x}-{}", self.shard, self.tenant, self.id, self.size)
    }
}

/// A part that a leader has listed.
#[derive(Debug, Clone)]
pub struct ListedPart {
    pub name: HeadPartName,
    pub times: TimeRange,
}

impl ListedPart {
    pub fn decode(shard: ShardId, tenant: &TenantId, message: &v1::HeadPart) -> Result<ListedPart, QueryError> {
        let malformed = |_| QueryError::new(Reason::Internal, format!("shard {shard} listed a part without an id"));
        let id = u128::from_le_bytes(message.id[..].try_into().map_err(malformed)?);
        Ok(ListedPart {
            name: HeadPartName { shard, tenant: tenant.clone(), id, size: message.size },
            times: TimeRange::new(message.min_time, message.max_time),
        })
    }
}

pub struct HeadPartClient {
    directory: ShardDirectory,
    /// The parts of an ingester in this process. They are read directly, so that no cache holds them a second time.
    local_pool: OnceLock<Arc<HeadPartPool>>,
    /// What each leader listed last.
    listings: Mutex<HashMap<(TenantId, ShardId), Vec<HeadPartName>>>,
}

impl HeadPartClient {
    pub fn new(directory: ShardDirectory) -> HeadPartClient {
        HeadPartClient { directory, local_pool: OnceLock::new(), listings: Mutex::default() }
    }

    pub fn set_local_pool(&self, pool: Arc<HeadPartPool>) {
        self.local_pool.get_or_init(|| pool);
    }

    /// Returns `None` if the ingesters are other processes.
    pub fn open_local(&self, name: &HeadPartName) -> Option<LocalPart> {
        Some(LocalPart { pool: self.local_pool.get()?.clone(), name: name.clone(), text: name.to_string() })
    }

    /// Records a leader's parts. Returns those that it listed before and has dropped since.
    pub fn replace_listing(&self, tenant: &TenantId, shard: ShardId, parts: &[ListedPart]) -> Vec<HeadPartName> {
        let mut listings = lock(&self.listings);
        let key = (tenant.clone(), shard);
        let mut before = listings.remove(&key).unwrap_or_default();
        before.retain(|name| parts.iter().all(|part| part.name.id != name.id));
        if !parts.is_empty() {
            listings.insert(key, parts.iter().map(|part| part.name.clone()).collect());
        }
        before
    }

    /// Returns the names of all parts that leaders listed last.
    pub fn listed_names(&self) -> HashSet<String> {
        let listings = lock(&self.listings);
        listings.values().flatten().map(HeadPartName::to_string).collect()
    }

    /// Reads a range. Every failure is reported as a missing part, so that the query asks the leaders again.
    pub async fn read(&self, name: &HeadPartName, range: Range<u64>) -> Result<Bytes, ObjectStorageError> {
        let request = v1::ReadPartRequest {
            tenant: name.tenant.to_string(),
            id: Bytes::copy_from_slice(&name.id.to_le_bytes()),
            start: range.start,
            end: range.end,
        };
        let call = |link| {
            let request = request.clone();
            async move { ReadClient::new(link).max_decoding_message_size(MAX_MESSAGE_BYTES).read_part(request).await }
        };
        let reply = self.directory.call_leader(name.shard, Instant::now() + READ_TIMEOUT, call).await;
        let reply = reply.inspect_err(|error| tracing::debug!(%name, error = error.message(), "cannot read a part"));
        let data = reply.ok().map(|reply| reply.into_inner().data);
        data.filter(|data| data.len() as u64 == range.end - range.start).ok_or_else(|| name.not_found())
    }

    /// Renews the leases of parts for as long as the query of `budget` runs. It may need them only after it has read
    /// many objects. Must be called within the Tokio runtime.
    pub fn renew_leases(self: &Arc<Self>, parts: Vec<HeadPartName>, budget: &Arc<ReadBudget>) {
        let client = self.clone();
        let query = Arc::downgrade(budget);
        tokio::spawn(async move {
            loop {
                sleep(HEAD_PART_LEASE / RENEWALS_PER_LEASE).await;
                if query.upgrade().is_none_or(|budget| budget.check().is_err()) {
                    return;
                }
                // The query finds out by itself if a part is gone.
                futures::future::join_all(parts.iter().map(|part| client.read(part, 0..0))).await;
            }
        });
    }
}

/// A part of an ingester in this process.
pub struct LocalPart {
    pool: Arc<HeadPartPool>,
    name: HeadPartName,
    text: String,
}

impl ObjectSource for LocalPart {
    fn name(&self) -> &str {
        &self.text
    }

    fn size(&self) -> Result<u64, ObjectStorageError> {
        Ok(self.name.size)
    }

    fn read(&self, range: Range<u64>) -> Result<Bytes, ObjectStorageError> {
        self.pool.read(&self.name.tenant, self.name.id, range).ok_or_else(|| self.name.not_found())
    }

    fn has_cheap_reads(&self) -> bool {
        true
    }

    fn with_costs(self: Arc<Self>, _: &Arc<ReadCosts>) -> Arc<dyn ObjectSource> {
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_parsed_and_found_in_errors() {
        let tenant = TenantId::new("a-b.(c)").expect("a tenant");
        let name = HeadPartName { shard: ShardId::new(Signal::Logs, 12), tenant, id: 7, size: 4096 };
        let text = name.to_string();
        assert_eq!(HeadPartName::parse(&text), Some(name.clone()));
        assert_eq!(QueryError::from(name.not_found()).unreadable_object(), Some(text.as_str()));
        for other in ["heads/logs-0/a/7", "heads/logs/a/7-1", "heads/logs-0/../7-1", "blocks/a/logs/7-1.blk", ""] {
            assert_eq!(HeadPartName::parse(other), None, "{other}");
        }
    }

    #[test]
    fn a_part_with_a_malformed_id_is_an_error() {
        let message = v1::HeadPart { id: Bytes::from_static(b"short"), ..v1::HeadPart::default() };
        assert!(ListedPart::decode(ShardId::new(Signal::Logs, 0), &TenantId::anonymous(), &message).is_err());
    }
}
