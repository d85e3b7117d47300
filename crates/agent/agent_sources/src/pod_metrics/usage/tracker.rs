//! Follows the cgroups of all pods of the node. Times are in Unix milliseconds.

use super::cadvisor::CadvisorReport;
use super::cgroups::NodeCgroups;
use super::tracked_pod::TrackedPod;
use agent_core::context::TenantPolicy;
use agent_core::status::{SourceStatus, StatusBoard};
use discovery::PodIndex;
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// The pause while no pod needs a poll. A change of a pod ends it.
const IDLE_MILLIS: i64 = 5_000;
const SEARCH_PAUSE_MILLIS: i64 = 60_000;

pub struct CgroupTracker {
    mount: PathBuf,
    node: Option<NodeCgroups>,
    searched_at: Option<i64>,
    /// By uid. `None` before the first list.
    pods: Option<HashMap<String, TrackedPod>>,
    /// The containers of cAdvisor's previous report.
    earlier_ids: HashSet<String>,
    tenants: TenantPolicy,
    board: StatusBoard,
    status: SourceStatus,
}

impl CgroupTracker {
    pub fn new(mount: PathBuf, board: &StatusBoard, tenants: TenantPolicy) -> CgroupTracker {
        let status = board.register("cgroups", "pod_state", &mount.display().to_string(), None);
        let board = board.clone();
        CgroupTracker {
            mount,
            node: None,
            searched_at: None,
            pods: None,
            earlier_ids: HashSet::new(),
            tenants,
            board,
            status,
        }
    }

    pub fn update_pods(&mut self, index: &PodIndex, now: i64) {
        self.search_cgroups(now);
        let Some(node) = &self.node else { return };
        let appeared_at = self.pods.is_some().then_some(now);
        let mut previous = self.pods.take().unwrap_or_default();
        let pods = self.pods.insert(HashMap::new());
        for pod in index.iter() {
            let tracked = match previous.remove(&pod.metadata.uid) {
                Some(unchanged) if Arc::ptr_eq(&unchanged.pod, pod) => unchanged,
                known => {
                    let Ok(tenant) = self.tenants.tenant_of(&pod.discovery_labels()) else { continue };
                    let mut tracked = known.unwrap_or_else(|| TrackedPod::new(Arc::clone(pod), None, appeared_at));
                    tracked.tenant = tenant;
                    tracked.update(pod, now);
                    tracked.poll(node, now);
                    for _ in 0..tracked.name_runs() {
                        self.board.count_lost_bytes(tracked.tenant.as_ref(), "container_unseen", 0);
                    }
                    tracked
                }
            };
            pods.insert(pod.metadata.uid.clone(), tracked);
        }
    }

    /// Reads the cgroups that are due, and returns the time until the next one is.
    pub fn poll(&mut self, now: i64) -> Duration {
        let mut next = now + IDLE_MILLIS;
        if let (Some(node), Some(pods)) = (&self.node, &mut self.pods) {
            for pod in pods.values_mut() {
                if pod.next_poll(now).is_some_and(|due| due <= now) {
                    pod.poll(node, now);
                }
                next = pod.next_poll(now).map_or(next, |due| due.min(next));
            }
        }
        Duration::from_millis(next.abs_diff(now))
    }

    /// Adds the containers that cAdvisor lacks or lags behind, in place of its values.
    pub fn add_series(&mut self, report: &mut CadvisorReport, node_name: &str, now: i64) {
        if let (Some(node), Some(pods)) = (&self.node, &mut self.pods) {
            // Pods with the same name have the same series, which belong to the latest.
            let mut pods: Vec<_> = pods.values_mut().collect();
            pods.sort_by_key(|pod| (pod.pod.is_deleted, Reverse(pod.pod.metadata.creation_timestamp)));
            let mut names = HashSet::new();
            pods.retain(|pod| names.insert((pod.pod.metadata.namespace.clone(), pod.pod.metadata.name.clone())));
            let cadvisor_series = report.series.values.len();
            for pod in pods {
                pod.poll(node, now);
                pod.name_runs();
                pod.add_series(report, &self.earlier_ids, node_name, now);
            }
            self.status.record_success((report.series.values.len() - cadvisor_series) as u64);
        }
        // A failed scrape does not make the containers new.
        if !report.container_ids.is_empty() {
            self.earlier_ids = std::mem::take(&mut report.container_ids);
        }
    }

    fn search_cgroups(&mut self, now: i64) {
        if self.node.is_some() || self.searched_at.is_some_and(|time| now - time < SEARCH_PAUSE_MILLIS) {
            return;
        }
        self.searched_at = Some(now);
        self.node = NodeCgroups::search(&self.mount);
        if self.node.is_none() {
            self.status.record_error(
                "there is no cgroup kubepods, so containers that live for seconds have no metrics; mount the node's \
                 /sys/fs/cgroup and set kubernetes.pod_state.cgroup_path, or set kubernetes.pod_state.cgroups to false",
            );
        }
    }
}
