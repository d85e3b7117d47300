//! Removes what the caches hold of objects and head parts that no longer exist.
//!
//! A busy tenant's rows are in several parts, a segment and a block within minutes. Without this, a dashboard would fill
//! every cache with entries that cannot be used again. Deleted rows leave the caches in the same way.

use crate::backends::QueryBackends;
use crate::backends::summary_cache::forget_rolled_up_groups;
use crate::object_cache::salvaged_parts::MIN_RECHECK_INTERVAL;
use control::catalog::Catalog;
use std::sync::Arc;
use std::time::Duration;

const SWEEP_INTERVAL: Duration = Duration::from_secs(30);

/// Never returns.
pub async fn sweep_caches(backends: Arc<QueryBackends>) {
    let sweep = async {
        let mut swept = backends.catalog.last_fetched();
        loop {
            tokio::time::sleep(SWEEP_INTERVAL).await;
            // Queries report the error if the catalog is not available.
            if let Ok(catalog) = backends.catalog.newest().await {
                let backends = backends.clone();
                let before = std::mem::replace(&mut swept, catalog.clone());
                let _ = tokio::task::spawn_blocking(move || sweep_once(&backends, &before, &catalog)).await;
            }
        }
    };
    tokio::select! {
        () = sweep => {}
        () = recheck_salvaged_parts(&backends) => {}
    }
}

fn sweep_once(backends: &QueryBackends, before: &Catalog, catalog: &Catalog) {
    backends.forget_replaced_objects(catalog);
    // Row groups that a query reads despite their rollup stay cached afterwards.
    let new_objects = catalog.all_derived_objects().filter(|entry| !before.contains(&entry.name));
    forget_rolled_up_groups(&backends.summaries, new_objects.map(Arc::as_ref));
}

/// Examines damaged parts again, one at a time, so that a restored object is no longer reported. Never returns.
async fn recheck_salvaged_parts(backends: &Arc<QueryBackends>) {
    let salvaged = &backends.object_readers.salvaged;
    loop {
        tokio::time::sleep(MIN_RECHECK_INTERVAL).await;
        if !salvaged.is_empty()
            && let Ok(catalog) = backends.catalog.newest().await
            && let Some(key) = salvaged.next_recheck(&catalog)
        {
            let backends = backends.clone();
            // After an error, the part stays due.
            let _ = tokio::task::spawn_blocking(move || backends.object_readers.examine(&key)).await;
        }
    }
}
