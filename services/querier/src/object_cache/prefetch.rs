//! Prefetches the ends of new objects. Each query starts reading there, and most of the data that lets it skip pages
//! lies there too.

use crate::object_cache::catalog_copy::CatalogCopy;
use crate::object_cache::subrange_cache::SubrangeCache;
use control::catalog::{Catalog, CatalogChange};
use control::state::ControlPart;
use futures::{StreamExt, stream};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How often the catalog is checked for new objects.
const CATALOG_POLL_INTERVAL: Duration = Duration::from_secs(15);
/// The bytes to read of each object.
const PREFETCH_BYTES: u64 = 1 << 20;
const MAX_CONCURRENT_READS: usize = 8;

/// The time of the newest row in milliseconds, the name, and the size of an object.
type PrefetchObject = (i64, String, u64);

/// Never returns. One round fills at most a quarter of the cache.
pub async fn prefetch_object_ends(catalog: Arc<CatalogCopy>, ranges: SubrangeCache, cache: u64) {
    let mut known = Arc::default();
    loop {
        // Queries report the error if the catalog is not available.
        if let Ok(catalog) = catalog.newest().await {
            let new = list_new_objects(&known, &catalog, (cache / 4 / PREFETCH_BYTES) as usize);
            known = catalog;
            let reads = stream::iter(&new);
            reads
                .for_each_concurrent(MAX_CONCURRENT_READS, |(_, name, size)| {
                    ranges.prefetch_end(name, *size, PREFETCH_BYTES)
                })
                .await;
        }
        tokio::time::sleep(CATALOG_POLL_INTERVAL).await;
    }
}

/// Returns at most `most` of the objects that `older` lacks, newest rows first.
fn list_new_objects(older: &Catalog, newer: &Catalog, most: usize) -> Vec<PrefetchObject> {
    let mut newest = BTreeSet::new();
    for change in newer.changes_since(older) {
        newest.insert(match change {
            CatalogChange::Segment(segment) => {
                let time =
                    segment.tenants.iter().map(|tenant| tenant.max / segment.shard.signal.units_per_milli()).max();
                (time.unwrap_or(i64::MIN), segment.name.clone(), segment.bytes)
            }
            // Most blocks of counts are replaced before any query reads them.
            CatalogChange::Block(block) if block.counts.is_none() => {
                (block.max / block.signal.units_per_milli(), block.name.clone(), block.bytes)
            }
            _ => continue,
        });
        if newest.len() > most {
            newest.pop_first();
        }
    }
    newest.into_iter().rev().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Has a segment for each of these times, which is also its name. Odd ones have metrics, and even ones logs.
    fn catalog_with(times: &[i64]) -> Catalog {
        let segment = |time: &i64| {
            let (signal, max) = if time % 2 == 1 { ("metrics", *time) } else { ("logs", time * 1_000_000) };
            let tenants = json!([{"tenant": "a", "rows": 1, "min": 0, "max": max}]);
            let entry = json!({"name": time.to_string(), "shard": {"signal": signal, "index": 0}, "level": 0, "after": 0,
                "through": 1, "term": 1, "created": 0, "rows": 1, "raw_bytes": 1, "bytes": 1, "tenants": tenants});
            (time.to_string(), entry)
        };
        let segments = serde_json::Map::from_iter(times.iter().map(segment));
        serde_json::from_value(json!({"version": 1, "shards": [], "segments": segments})).expect("a catalog")
    }

    #[test]
    fn the_newest_of_the_new_objects_are_listed() {
        for (older, newer, expected) in
            [(&[][..], &[5, 7, 6][..], &["7", "6"][..]), (&[5, 7, 6], &[7, 6, 1], &["1"]), (&[7, 6], &[7], &[])]
        {
            let new = list_new_objects(&catalog_with(older), &catalog_with(newer), 2);
            assert_eq!(Vec::from_iter(new.iter().map(|(_, name, _)| name)), expected);
        }
    }
}
