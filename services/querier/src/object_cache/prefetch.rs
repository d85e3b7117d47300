//! Prefetches the ends of new objects. Each query starts reading there, and most of the data that lets it skip pages
//! lies there too.

use crate::object_cache::catalog_copy::CatalogCopy;
use crate::object_cache::subrange_cache::SubrangeCache;
use catalog::Catalog;
use futures::{StreamExt, stream};
use node::StopSignal;
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

/// How often the catalog is checked for new objects.
const CATALOG_POLL_INTERVAL: Duration = Duration::from_secs(15);
/// The bytes to read of each object.
const PREFETCH_BYTES: u64 = 1 << 20;
const MAX_CONCURRENT_READS: usize = 8;

/// The time of the newest row, the name, and the size of an object.
type PrefetchObject<'c> = (i64, &'c str, u64);

/// Runs until the process stops. One round fills at most a quarter of the cache.
pub async fn prefetch_object_ends(
    catalog: Arc<CatalogCopy>,
    ranges: SubrangeCache,
    cache: u64,
    mut stopping: StopSignal,
) {
    let mut known = HashSet::new();
    let follow = async {
        loop {
            // Queries report the error if the catalog is not available.
            if let Ok(catalog) = catalog.newest().await {
                let new = take_new_objects(list_objects(&catalog), &mut known, (cache / 4 / PREFETCH_BYTES) as usize);
                let read = |(_, name, size)| ranges.prefetch_end(name, size, PREFETCH_BYTES);
                stream::iter(new).for_each_concurrent(MAX_CONCURRENT_READS, read).await;
            }
            tokio::time::sleep(CATALOG_POLL_INTERVAL).await;
        }
    };
    tokio::select! {
        () = stopping.wait() => {}
        () = follow => {}
    }
}

fn list_objects(catalog: &Catalog) -> Vec<PrefetchObject<'_>> {
    let segments = catalog.segments().map(|segment| {
        let newest = segment.tenants.iter().map(|tenant| tenant.max).max();
        (newest.unwrap_or(i64::MIN), segment.name.as_str(), segment.bytes)
    });
    segments.chain(catalog.blocks().map(|block| (block.max, block.name.as_str(), block.bytes))).collect()
}

/// Returns the objects that were not in `known`, newest rows first, at most `most` of them. `known` then has the names
/// of exactly these objects.
fn take_new_objects<'c>(
    objects: Vec<PrefetchObject<'c>>,
    known: &mut HashSet<String>,
    most: usize,
) -> Vec<PrefetchObject<'c>> {
    let names = objects.iter().map(|(_, name, _)| (*name).to_owned()).collect();
    let known = std::mem::replace(known, names);
    let mut new: Vec<_> = objects.into_iter().filter(|(_, name, _)| !known.contains(*name)).collect();
    new.sort_unstable_by(|a, b| b.cmp(a));
    new.truncate(most);
    new
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_object_is_reported_as_new_once() {
        let mut known = HashSet::new();
        let a = (5, "a", 1);
        let b = (7, "b", 2);
        let c = (6, "c", 3);
        let d = (1, "d", 4);
        assert_eq!(take_new_objects(vec![a, b, c], &mut known, 2), [b, c]);
        assert_eq!(take_new_objects(vec![b, c, d], &mut known, 2), [d]);
        assert_eq!(take_new_objects(vec![b, c, d], &mut known, 2), []);
        // Objects that disappeared are forgotten.
        assert_eq!(take_new_objects(vec![a, d], &mut known, 2), [a]);
    }
}
