//! Shares each watch between all jobs.

use super::access::{ApiLocation, KubernetesAccess};
use super::api_server::ApiServer;
use super::list_watch::ListWatch;
use super::object_query::ObjectQuery;
use super::object_set::ObjectSet;
use super::object_store::{ObjectStore, TypedStore};
use crate::target_set::STATUS_KIND;
use crate::timing::DiscoveryTiming;
use agent_core::status::StatusBoard;
use futures::FutureExt;
use futures::future::BoxFuture;
use model::lock;
use node::ProcessNode;
use serde::de::DeserializeOwned;
use std::any::Any;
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
    /// A `watch::Receiver<ObjectSet<T>>`.
    receiver: Box<dyn Any + Send>,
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
    ) -> watch::Receiver<ObjectSet<T>> {
        let location = location.unwrap_or(&self.access.location);
        let mut watches = lock(&self.watches);
        let of_server = || watches.iter().filter(|shared| shared.server.location == *location);
        let mut of_query = of_server().filter(|shared| shared.query == query);
        if let Some(receiver) = of_query.find_map(|shared| shared.receiver.downcast_ref()) {
            return watch::Receiver::clone(receiver);
        }
        let server = of_server().next().map(|shared| Arc::clone(&shared.server));
        let server = server.unwrap_or_else(|| Arc::new(ApiServer::new(location.clone())));
        let (sender, receiver) = watch::channel(ObjectSet::default());
        let unused = remove_when_unused(Arc::clone(&self.watches), sender.clone()).boxed();
        self.start_watch(Arc::clone(&server), query.clone(), Box::new(TypedStore::new(sender, self.timing)), unused);
        watches.push(SharedWatch { server, query, receiver: Box::new(receiver.clone()) });
        receiver
    }

    fn start_watch(
        &self,
        server: Arc<ApiServer>,
        query: ObjectQuery,
        store: Box<dyn ObjectStore>,
        unused: BoxFuture<'static, ()>,
    ) {
        let name = query.to_string();
        let status = self.board.register(STATUS_KIND, STATUS_JOB, &name, None);
        let watch = ListWatch { server, query, store, status, timing: self.timing, version: None };
        self.node.spawn_until_stop(&format!("watch of {name}"), async move {
            tokio::select! {
                () = watch.run() => {}
                () = unused => {}
            }
        });
    }
}

/// Returns once the registry has held the only receiver of a watch, and has dropped it.
async fn remove_when_unused<T: 'static>(watches: Arc<Mutex<Vec<SharedWatch>>>, sender: watch::Sender<T>) {
    loop {
        tokio::time::sleep(USE_CHECK_INTERVAL).await;
        let mut watches = lock(&watches);
        if sender.receiver_count() == 1 {
            let own = sender.subscribe();
            return watches
                .retain(|shared| shared.receiver.downcast_ref().is_none_or(|other| !own.same_channel(other)));
        }
    }
}
