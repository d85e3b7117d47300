//! Reads rows that were flushed before a tail polled them. They are in objects, together with rows that the tail may
//! have returned already.

use crate::backends::shard_heads::HeadStream;
use crate::error::{QueryError, in_object};
use crate::log_rows::seen_rows::SeenRows;
use crate::rows::tenant_rows::TenantRows;
use control::catalog::Catalog;
use model::{Labels, LogPage, Matcher, ShardId, TimeRange};
use node::ComputePools;
use std::collections::BTreeMap;

/// The maximum bytes of rows that are read for one gap. For further rows, only labels and times are kept.
const MAX_GAP_BYTES: usize = 32 << 20;

/// The log entries `after < index <= through` of a shard, in objects that the catalog lists since `version`.
pub struct FlushedGap {
    pub shard: ShardId,
    pub after: u64,
    pub through: u64,
    pub version: u64,
}

#[derive(Default)]
pub struct GapRows {
    pub pages: Vec<LogPage>,
    pub dropped: Vec<(Labels, i64)>,
}

impl FlushedGap {
    /// Returns what the shards other than `heads` have flushed since `positions`. The tenant may have written to one
    /// and left it between two polls. Without a catalog, a later poll finds the same.
    pub async fn find_without_heads(
        rows: &TenantRows,
        heads: &[HeadStream],
        positions: &BTreeMap<ShardId, u64>,
    ) -> Vec<FlushedGap> {
        let Some(version) = heads.iter().map(|head| head.catalog_version).max() else { return Vec::new() };
        let Ok(catalog) = rows.backends.catalog.at_least(version).await else { return Vec::new() };
        let gaps = catalog.shards().map(|(shard, entry)| {
            let after = positions.get(&shard).copied().unwrap_or(0);
            FlushedGap { shard, after, through: entry.through, version: catalog.version() }
        });
        let is_other = |shard: ShardId| shard.signal == rows.signal && heads.iter().all(|head| head.shard != shard);
        gaps.filter(|gap| gap.after < gap.through && is_other(gap.shard)).collect()
    }

    /// Returns the rows that have certainly not been returned.
    pub async fn read_new_rows(
        &self,
        rows: &TenantRows,
        matchers: &[Matcher],
        contains: &[String],
        seen: &mut SeenRows,
        compute: &ComputePools,
    ) -> Result<GapRows, QueryError> {
        let range = rows.retention.clip(TimeRange::new(seen.floor(), i64::MAX));
        let catalog = rows.backends.catalog.at_least(self.version).await?;
        let objects = self.overlapping_objects(&catalog, rows, range);
        if objects.is_empty() {
            return Ok(GapRows::default());
        }

        let matchers = matchers.to_vec();
        let contains = contains.to_vec();
        let selection = logs::LineSelection { matchers, range, contains, ..logs::LineSelection::all() };
        let reader = rows.clone();
        let mut taken = std::mem::take(seen);
        let work = move || {
            let found = read_unseen_rows(&reader, &objects, &selection, &mut taken);
            (found, taken)
        };
        let permit = compute.read_permits().acquire(rows.tenant.as_str()).await;
        let (found, taken) = compute.read(permit, work).await;
        *seen = taken;
        found
    }

    fn overlapping_objects(&self, catalog: &Catalog, rows: &TenantRows, range: TimeRange) -> Vec<String> {
        let tenant = &rows.tenant;
        let segments = catalog.segments().filter(|segment| {
            let is_of_gap = segment.after < self.through && segment.through > self.after;
            segment.shard == self.shard && is_of_gap && segment.has_rows(tenant, range)
        });
        let blocks = catalog.tenant_blocks(tenant, self.shard.signal).iter().filter(|block| {
            let is_of_gap = block.flushed.iter().any(|(shard, through)| *shard == self.shard && *through > self.after);
            is_of_gap && block.has_rows(tenant, range)
        });
        segments.map(|segment| segment.name.clone()).chain(blocks.map(|block| block.name.clone())).collect()
    }
}

/// Blocks.
fn read_unseen_rows(
    rows: &TenantRows,
    objects: &[String],
    selection: &logs::LineSelection,
    seen: &mut SeenRows,
) -> Result<GapRows, QueryError> {
    let mut found = GapRows::default();
    let mut bytes = 0;
    for (ordinal, name) in (0..).zip(objects) {
        let Some(reader) = rows.backends.object_readers.logs(name, &rows.tenant, &rows.budget)? else { continue };
        for page in reader.pages(selection) {
            rows.budget.check()?;
            let page = page.map_err(in_object(name))?;
            let mut new = page.select_rows((0..page.len()).filter(|row| seen.is_new(&page, *row)));
            new.receive_order.0 = ordinal;
            if new.is_empty() {
                continue;
            }
            seen.record(&new);
            bytes += new.memory_bytes();
            match bytes <= MAX_GAP_BYTES {
                true => found.pages.push(new),
                false => found.dropped.extend(new.times.iter().map(|time| (new.labels.clone(), *time))),
            }
        }
    }
    Ok(found)
}
