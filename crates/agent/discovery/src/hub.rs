//! Runs the discoveries of all jobs.

use crate::config::DiscoveryConfig;
use crate::kubernetes::{KubernetesAccess, ObjectQuery, ObjectWatch, PodIndex, WatchRegistry};
use crate::target_set::{TargetMerger, TargetPurpose, TargetSet};
use crate::timing::DiscoveryTiming;
use agent_core::status::StatusBoard;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use node::ProcessNode;
use serde::de::DeserializeOwned;
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;

/// Cheap to clone. It connects to nothing until one of the `watch_` methods is called, which needs a runtime.
///
/// Failures go to the status board and are retried; meanwhile the last result stays. The channels close at the stop
/// signal at the earliest.
#[derive(Clone)]
pub struct DiscoveryHub {
    node: ProcessNode,
    board: StatusBoard,
    timing: DiscoveryTiming,
    watches: Arc<WatchRegistry>,
    pods: Arc<OnceLock<watch::Receiver<PodIndex>>>,
}

impl DiscoveryHub {
    pub fn new(node: &ProcessNode, board: &StatusBoard, access: KubernetesAccess) -> DiscoveryHub {
        DiscoveryHub::with_timing(node, board, access, DiscoveryTiming::default())
    }

    pub(crate) fn with_timing(
        node: &ProcessNode,
        board: &StatusBoard,
        access: KubernetesAccess,
        timing: DiscoveryTiming,
    ) -> DiscoveryHub {
        let watches = Arc::new(WatchRegistry::new(node, board, access, timing));
        DiscoveryHub { node: node.clone(), board: board.clone(), timing, watches, pods: Arc::default() }
    }

    /// The Kubernetes node to which the agent is limited.
    pub fn node_name(&self) -> Option<&str> {
        self.watches.node_name()
    }

    /// Follows the targets of a job that scrapes. Those of `static_configs` are there at once.
    pub fn watch_targets(&self, job: &str, config: &DiscoveryConfig) -> watch::Receiver<TargetSet> {
        self.start_job(job, config, TargetPurpose::Scraping)
    }

    /// Follows the targets of a job that reads logs. Beyond those of `watch_targets`, it has:
    /// - pods without an address, finished ones, and those deleted in the last two minutes;
    /// - exactly one target for each Docker container that has started, also after it has exited, with
    ///   `__meta_docker_container_state` (`running`, `exited`, …);
    /// - `localhost` for a static group without targets.
    pub fn watch_log_targets(&self, job: &str, config: &DiscoveryConfig) -> watch::Receiver<TargetSet> {
        self.start_job(job, config, TargetPurpose::Logs)
    }

    /// Follows the pods of this node, or of the whole cluster if the agent has no node name.
    pub fn watch_pods(&self) -> watch::Receiver<PodIndex> {
        let start = || {
            let (sender, receiver) = watch::channel(PodIndex::default());
            let pods = self.watches.watch(None, ObjectQuery::pods(None, self.node_name()));
            self.node.spawn_until_stop("pod index", async move {
                tokio::select! {
                    () = PodIndex::follow(pods, sender.clone()) => {}
                    () = sender.closed() => {}
                }
            });
            receiver
        };
        self.pods.get_or_init(start).clone()
    }

    /// Follows the objects at a path such as `/apis/monitoring.coreos.com/v1/podmonitors` or `/api/v1/nodes`, with a
    /// field selector such as `metadata.name=a`. Calls with the same arguments and type share one watch.
    ///
    /// A custom resource that is not installed gives an empty set, and is looked for again each minute.
    pub fn watch_objects<T: DeserializeOwned + Send + Sync + 'static>(
        &self,
        path: &str,
        field_selector: Option<&str>,
    ) -> ObjectWatch<T> {
        self.watches.watch(None, ObjectQuery::at(path).with_fields(field_selector.unwrap_or_default()))
    }

    /// Like `watch_objects`. A missing right is no failure: it is logged once, and tried again each minute.
    pub fn watch_optional_objects<T: DeserializeOwned + Send + Sync + 'static>(
        &self,
        path: &str,
        field_selector: Option<&str>,
    ) -> ObjectWatch<T> {
        let mut query = ObjectQuery::at(path).with_fields(field_selector.unwrap_or_default());
        query.is_optional = true;
        self.watches.watch(None, query)
    }

    fn start_job(&self, job: &str, config: &DiscoveryConfig, purpose: TargetPurpose) -> watch::Receiver<TargetSet> {
        let (merger, receiver) = TargetMerger::new(job, &self.board);
        let DiscoveryConfig { groups: _, files, dns, http, kubernetes, docker } = config.clone();
        let part = || merger.add_part();
        let mut tasks: Vec<BoxFuture<'static, ()>> = Vec::new();
        tasks.extend(files.into_iter().map(|files| files.run(part(), purpose, self.timing).boxed()));
        tasks.extend(dns.into_iter().map(|dns| dns.run(part(), self.timing).boxed()));
        tasks.extend(http.into_iter().map(|http| http.run(part(), self.timing).boxed()));
        tasks.extend(docker.into_iter().map(|docker| docker.run(part(), purpose, self.timing).boxed()));
        tasks.extend(kubernetes.into_iter().map(|role| role.run(part(), purpose, Arc::clone(&self.watches)).boxed()));
        part().publish(config.listed_targets(purpose), true);
        self.node.spawn_until_stop(&format!("discovery of {job}"), async move {
            let run_all = join_all(tasks).then(|_| std::future::pending());
            tokio::select! {
                () = merger.closed() => {}
                () = run_all => {}
            }
        });
        receiver
    }
}
