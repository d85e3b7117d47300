//! Finds time ranges that are closed for a tenant: no head has samples there, so the objects that the catalog names
//! have all of them.
//!
//! A late sample opens the range again, because it is in a head. Its flush creates a new object, and so does a merge.
//! As long as the objects and delete requests are the same, the rows are the same too, unless retention removes some.
//! Beyond the closed part, that holds as long as each head also counts as many samples there.

use crate::error::QueryError;
use crate::rows::tenant_rows::TenantRows;
use control::catalog::Catalog;
use metrics::HeadSampleTimes;
use model::{Matcher, ShardId, TimeRange};
use std::sync::Arc;
use transport::v1::select_reply::Reply;
use transport::v1::{OldestTime, SelectKind};

/// The closed part of a range for one tenant, with the catalog that lists its objects.
pub struct ClosedRange {
    pub catalog: Arc<Catalog>,
    flushed: Vec<(ShardId, u64)>,
    range: TimeRange,
    /// The range that the heads were asked about.
    asked: TimeRange,
    /// Of each shard in `flushed`. `None` if one does not count its samples.
    head_times: Option<Vec<HeadSampleTimes>>,
}

impl ClosedRange {
    /// Returns the closed part of a range, or `None` if a shard cannot be asked.
    pub async fn find(rows: &TenantRows, range: TimeRange) -> Result<Option<ClosedRange>, QueryError> {
        let query = rows.head_query(SelectKind::OldestTime, &[], range);
        let mut heads = rows.backends.heads.query_all(&query, &rows.partial).await?;
        let version = heads.iter().map(|head| head.catalog_version).max().unwrap_or(0);
        let flushed: Vec<_> = heads.iter().map(|head| (head.shard, head.flushed)).collect();
        let mut closed = range;
        let mut head_times = Vec::new();
        for head in &mut heads {
            match head.next_reply().await {
                Ok(Some(Reply::OldestTime(OldestTime { time, minutes, sample_counts }))) => {
                    closed.max = time.map_or(closed.max, |time| closed.max.min(time.saturating_sub(1)));
                    let times = HeadSampleTimes { range, counts: minutes.into_iter().zip(sample_counts).collect() };
                    head_times.push(if time.is_some() && times.counts.is_empty() { None } else { Some(times) });
                }
                // The leader failed.
                _ => return Ok(None),
            }
        }
        if rows.partial.is_partial() {
            return Ok(None);
        }
        let catalog = rows.backends.catalog.with_flushes(version, &flushed).await?;
        rows.report_gap(&catalog, range)?;
        Ok(Some(ClosedRange {
            catalog,
            flushed,
            range: closed,
            asked: range,
            head_times: head_times.into_iter().collect(),
        }))
    }

    pub fn contains(&self, range: TimeRange) -> bool {
        self.range.contains(range.min) && self.range.contains(range.max)
    }

    /// Returns the objects that may have samples of some selectors in a range, or `None` if part of it is not closed.
    pub fn objects(&self, rows: &TenantRows, selectors: &[&[Matcher]], range: TimeRange) -> Option<Vec<String>> {
        if self.contains(range) { self.list_objects(rows, selectors, range) } else { None }
    }

    fn list_objects(&self, rows: &TenantRows, selectors: &[&[Matcher]], range: TimeRange) -> Option<Vec<String>> {
        let mut names = self.catalog.objects(rows.signal, &rows.tenant, range, &self.flushed).ok()?;
        names.retain(|name| selectors.iter().any(|matchers| self.catalog.may_match(name, matchers)));
        Some(names)
    }

    /// Returns the names of the objects, delete requests and states of heads that determine the samples of a range, or
    /// `None` if the same names could stand for other samples.
    pub fn source_names(&self, rows: &TenantRows, selectors: &[&[Matcher]], range: TimeRange) -> Option<Vec<String>> {
        // A retention that hides only some rows of a range hides more as time passes.
        let is_retained = rows.retention.clip(range) == range;
        let is_stable =
            is_retained && rows.retention.delete_requests(range).all(|request| request.range().contains(range.max));
        if !is_stable || rows.partial.is_partial() || self.asked.intersect(range) != range {
            return None;
        }

        let newest = rows.backends.catalog.last_fetched();
        let versions = |catalog| rows.hiding_requests(catalog, range, u64::MAX).map(|request| request.version);
        if !versions(&newest).eq(versions(&self.catalog)) {
            return None;
        }

        let mut names = self.list_objects(rows, selectors, range)?;
        let mut hiding = rows.hiding_requests(&self.catalog, range, u64::MAX);
        if self.contains(range) {
            // No head has rows here, so every delete request applies, whatever version the heads know.
            names.extend(hiding.map(|request| format!("without {}", request.id())));
            return Some(names);
        }
        if hiding.next().is_some() {
            return None;
        }
        for ((shard, flushed), times) in self.flushed.iter().zip(self.head_times.as_ref()?) {
            names.push(format!("{} samples of {shard} after {flushed}", times.count_around(range)));
        }
        Some(names)
    }
}
