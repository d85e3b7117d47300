//! The sources of `/ready` in any process.

use crate::settings::OuroSettings;
use access::gate::AccessMode;
use mesh::ReadinessPage;
use node::{ProcessFault, ProcessHealth, ProcessNode};
use objects::ObjectStorage;
use std::time::Duration;
use tokio::time::sleep;

/// How often the object store is probed at most while it is available, and while it is not.
const STORE_PROBE_INTERVAL: Duration = Duration::from_secs(15);
const STORE_RETRY_DELAY: Duration = Duration::from_secs(1);

pub fn readiness_page(settings: &OuroSettings, node: &ProcessNode) -> ReadinessPage {
    let shows_causes = settings.access.mode == AccessMode::Open;
    ReadinessPage { health: node.health().clone(), shows_causes, details: settings.describe_access() }
}

/// Opens the object store, and reports its outages as a fault.
pub fn open_watched_store(settings: &OuroSettings, node: &ProcessNode) -> anyhow::Result<ObjectStorage> {
    let store = ObjectStorage::open(&settings.objects, &settings.data.join("objects"))?;
    node.spawn_until_stop("object store probes", watch_store(store.clone(), node.health().clone()));
    Ok(store)
}

/// Probes a bucket at the start, and after requests have failed. An idle process has some too: its checks of the owner,
/// and on one ingester the heartbeat. A folder that is missing looks empty to requests, so it is always probed.
async fn watch_store(store: ObjectStorage, health: ProcessHealth) {
    loop {
        let unanswered = store.unanswered_requests();
        let failure = store.probe().await.err();
        let has_failed = failure.is_some();
        health.report(ProcessFault::ObjectStore, failure.map(|error| error.to_string()));
        if has_failed {
            sleep(STORE_RETRY_DELAY).await;
            continue;
        }

        sleep(STORE_PROBE_INTERVAL).await;
        while !store.is_local() && store.unanswered_requests() == unanswered {
            sleep(STORE_RETRY_DELAY).await;
        }
    }
}
