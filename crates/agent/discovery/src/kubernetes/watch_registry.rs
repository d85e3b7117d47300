//! Shares each watch between all jobs.

use super::access::{ApiLocation, KubernetesAccess};
use super::api_server::ApiServer;
use super::list_watch::ListWatch;
use super::object_query::ObjectQuery;
use super::object_set::{ObjectWatch, StoredObjects};
use super::object_store::{ObjectDecoder, ObjectStore};
use crate::target_set::STATUS_KIND;
use crate::timing::DiscoveryTiming;
use agent_core::status::StatusBoard;
use model::lock;
use node::ProcessNode;
use serde::de::DeserializeOwned;
use std::any::TypeId;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;

/// Watches belong to no single job, and appear under this name on the status board.
const STATUS_JOB: &str = "kubernetes";
const USE_CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// A watch runs for as long as a job uses it.
pub struct WatchRegistry {
    node: ProcessNode,
    board: StatusBoard,
    access: KubernetesAccess,
    pub(super) timing: DiscoveryTiming,
    watches: Arc<Mutex<Vec<SharedWatch>>>,
}

struct SharedWatch {
    server: Arc<ApiServer>,
    query: ObjectQuery,
    object_type: TypeId,
    sender: watch::Sender<StoredObjects>,
}

impl WatchRegistry {
    pub fn new(node: &ProcessNode, board: &StatusBoard, access: KubernetesAccess, timing: DiscoveryTiming) -> Self {
        WatchRegistry { node: node.clone(), board: board.clone(), access, timing, watches: Arc::default() }
    }

    pub fn node_name(&self) -> Option<&str> {
        self.access.node_name()
    }

    /// Without `location`, uses the agent's own API server.
    pub fn watch<T: DeserializeOwned + Send + Sync + 'static>(
        &self,
        location: Option<&ApiLocation>,
        query: ObjectQuery,
    ) -> ObjectWatch<T> {
        let decode: ObjectDecoder = |json| Ok(Arc::new(serde_json::from_slice::<T>(json)?));
        ObjectWatch::new(self.subscribe(location, query, TypeId::of::<T>(), decode))
    }

    fn subscribe(
        &self,
        location: Option<&ApiLocation>,
        query: ObjectQuery,
        object_type: TypeId,
        decode: ObjectDecoder,
    ) -> watch::Receiver<StoredObjects> {
        let location = location.unwrap_or(&self.access.location);
        let mut watches = lock(&self.watches);
        let of_server = || watches.iter().filter(|shared| shared.server.location == *location);
        if let Some(shared) = of_server().find(|shared| shared.query == query && shared.object_type == object_type) {
            return shared.sender.subscribe();
        }

        let server = of_server().next().map(|shared| Arc::clone(&shared.server));
        let server = server.unwrap_or_else(|| Arc::new(ApiServer::new(location.clone())));
        let (sender, receiver) = watch::channel(StoredObjects::default());
        watches.push(SharedWatch {
            server: Arc::clone(&server),
            query: query.clone(),
            object_type,
            sender: sender.clone(),
        });

        let unused = remove_when_unused(Arc::clone(&self.watches), sender.clone());
        let store = ObjectStore::new(decode, sender, self.timing);
        let name = query.to_string();
        let status = self.board.register(STATUS_KIND, STATUS_JOB, &name, None);
        let watch =
            ListWatch { server, query, store, status, timing: self.timing, version: None, has_warned_of_right: false };
        self.node.spawn_until_stop(&format!("watch of {name}"), async move {
            tokio::select! {
                () = watch.run() => {}
                () = unused => {}
            }
        });
        receiver
    }
}

/// Returns once a watch has no receiver, and has left the registry.
async fn remove_when_unused(watches: Arc<Mutex<Vec<SharedWatch>>>, sender: watch::Sender<StoredObjects>) {
    loop {
        tokio::time::sleep(USE_CHECK_INTERVAL).await;
        let mut watches = lock(&watches);
        if sender.is_closed() {
            return watches.retain(|shared| !shared.sender.same_channel(&sender));
        }
    }
}
