//! The sources of `/ready` in any process.

use crate::settings::OuroSettings;
use access::gate::AccessMode;
use mesh::ReadinessPage;
use node::{ProcessFault, ProcessNode};
use objects::ObjectStorage;
use std::time::Duration;

/// How often the object store is probed while it is available, and while it is not.
const STORE_PROBE_INTERVAL: Duration = Duration::from_secs(15);
const STORE_RETRY_DELAY: Duration = Duration::from_secs(1);

pub fn readiness_page(settings: &OuroSettings, node: &ProcessNode) -> ReadinessPage {
    let shows_causes = settings.access.mode == AccessMode::Open;
    ReadinessPage { health: node.health().clone(), shows_causes, details: settings.describe_access() }
}

/// Opens the object store and keeps probing it, so that an outage is reported before a flush or a query needs the store.
pub fn open_watched_store(settings: &OuroSettings, node: &ProcessNode) -> anyhow::Result<ObjectStorage> {
    let store = ObjectStorage::open(&settings.objects, &settings.data.join("objects"))?;
    let probed = store.clone();
    let health = node.health().clone();
    node.spawn_until_stop("object store probes", async move {
        loop {
            let failure = probed.probe().await.err();
            let pause = if failure.is_some() { STORE_RETRY_DELAY } else { STORE_PROBE_INTERVAL };
            health.report(ProcessFault::ObjectStore, failure.map(|error| error.to_string()));
            tokio::time::sleep(pause).await;
        }
    });
    Ok(store)
}
