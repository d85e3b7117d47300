//! Finds time ranges that are closed for a tenant: no head has samples there, so the objects that the catalog names
//! have all of them.
//!
//! A late sample opens the range again, because it is in a head. Its flush creates a new object, and so does a merge.
//! As long as the objects and delete requests are the same, the rows are the same too, unless retention removes some.

use crate::error::QueryError;
use crate::federation::FederatedRows;
use crate::promql_range_query::ClosedSource;
use crate::result_cache::SourceObjects;
use crate::rows::tenant_rows::TenantRows;
use catalog::Catalog;
use deletes::DeleteRequest;
use model::{ShardId, Signal, TenantId, TimeRange};
use std::sync::Arc;
use transport::v1::{OldestTime, SelectKind, select_reply::Reply};

/// The closed part of a range for one tenant, with the catalog that lists its objects.
pub struct ClosedRange {
    catalog: Arc<Catalog>,
    flushed: Vec<(ShardId, u64)>,
    range: TimeRange,
}

impl ClosedRange {
    /// Returns the objects that have samples in a range, or `None` if part of it is not closed.
    pub fn objects(&self, tenant: &TenantId, range: TimeRange) -> Option<Vec<String>> {
        let is_closed = self.range.contains(range.min) && self.range.contains(range.max);
        let objects = || self.catalog.objects(Signal::Metrics, tenant, range, &self.flushed).ok();
        is_closed.then(objects).flatten()
    }

    /// Returns the delete requests that hide samples in a range.
    pub fn delete_requests(&self, tenant: &TenantId, range: TimeRange) -> impl Iterator<Item = &Arc<DeleteRequest>> {
        // No head has rows here, so every delete request applies, whatever version the heads know.
        self.catalog.deletes().hiding_requests(tenant, Signal::Metrics, range, u64::MAX)
    }
}

impl TenantRows {
    /// Returns the closed part of a range, or `None` if a shard cannot be asked.
    pub async fn find_closed_range(&self, range: TimeRange) -> Result<Option<ClosedRange>, QueryError> {
        let mut heads =
            self.backends.heads.query_all(&self.head_query(SelectKind::OldestTime, &[], range), &self.partial).await?;
        let version = heads.iter().map(|head| head.catalog_version).max().unwrap_or(0);
        let flushed = heads.iter().map(|head| (head.shard, head.flushed)).collect();
        let mut closed = range;
        for head in &mut heads {
            match head.next_reply().await {
                Ok(Some(Reply::OldestTime(OldestTime { time }))) => {
                    closed.max = time.map_or(closed.max, |time| closed.max.min(time.saturating_sub(1)));
                }
                // The leader failed, or runs an older version.
                _ => return Ok(None),
            }
        }
        if self.partial.is_partial() {
            return Ok(None);
        }
        Ok(Some(ClosedRange { catalog: self.backends.catalog.at_least(version).await?, flushed, range: closed }))
    }
}

impl ClosedSource for FederatedRows {
    fn source_objects(&self, range: TimeRange) -> Option<SourceObjects> {
        let of = |rows: &TenantRows| {
            let closed = rows.closed.as_ref()?;
            let is_kept = rows.retention.clip(Signal::Metrics, range) == range;
            // A shorter retention that hides only some rows of a range hides more as time passes, so such a range
            // cannot be cached.
            let mut passed = rows.retention.delete_requests(Signal::Metrics, range);
            let is_still = is_kept && passed.all(|request| request.range().contains(range.max));
            let mut objects = is_still.then(|| closed.objects(&rows.tenant, range)).flatten()?;
            let hiding = closed
                .delete_requests(&rows.tenant, range)
                .chain(rows.retention.delete_requests(Signal::Metrics, range));
            objects.extend(hiding.map(|request| format!("without {}", request.id())));
            Some(objects)
        };
        self.tenants().map(of).collect()
    }
}
