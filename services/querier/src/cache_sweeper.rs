//! Removes what the caches hold of objects and head parts that no longer exist.
//!
//! A busy tenant's rows are in several parts, a segment and a block within minutes. Without this, a dashboard would fill
//! every cache with entries that cannot be used again.

use crate::backends::QueryBackends;
use node::StopSignal;
use std::sync::Arc;
use std::time::Duration;

const SWEEP_INTERVAL: Duration = Duration::from_secs(30);

/// Runs until the process stops.
pub async fn sweep_caches(backends: Arc<QueryBackends>, mut stopping: StopSignal) {
    let sweep = async {
        loop {
            tokio::time::sleep(SWEEP_INTERVAL).await;
            // Queries report the error if the catalog is not available.
            if !backends.object_readers.is_empty()
                && let Ok(catalog) = backends.catalog.newest().await
            {
                let backends = backends.clone();
                let _ = tokio::task::spawn_blocking(move || backends.forget_replaced_objects(&catalog)).await;
            }
        }
    };
    tokio::select! {
        () = stopping.wait() => {}
        () = sweep => {}
    }
}
