//! Follows the cgroups of the containers of one pod. Times are in Unix milliseconds.

use super::cadvisor::CadvisorReport;
use super::cgroups::{Cgroup, NodeCgroups};
use super::container_series::{CPU_SERIES, MEMORY_SERIES, container_ids, container_series};
use super::runs::{ContainerRun, HOLD_MILLIS, YOUNG_MILLIS};
use discovery::{ContainerStatus, Pod};
use model::TenantId;
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

/// What a container uses after the last reading is lost, so this is small against a second.
const FAST_POLL_MILLIS: i64 = 25;
const SLOW_POLL_MILLIS: i64 = 250;
/// How long after a start, or after a change of the pod, its cgroups are read at the fast rate.
const FAST_MILLIS: i64 = 5_000;
/// The same for a pod that waits for a container to start.
const FAST_WAIT_MILLIS: i64 = 30_000;
const MAX_RUNS: usize = 256;

pub struct TrackedPod {
    pub pod: Arc<Pod>,
    pub tenant: Option<TenantId>,
    cgroup: Option<Cgroup>,
    /// The oldest first.
    runs: Vec<ContainerRun>,
    /// The ids in the pod's status that have been seen as a cgroup, or given up.
    settled_ids: HashSet<String>,
    changed_at: Option<i64>,
    /// `None` until the cgroups from before the start of the agent are known.
    polled_at: Option<i64>,
}

impl TrackedPod {
    /// `appeared_at` is `None` for a pod that is older than the agent.
    pub fn new(pod: Arc<Pod>, tenant: Option<TenantId>, appeared_at: Option<i64>) -> TrackedPod {
        let past_ids = container_ids(&pod).filter(|_| appeared_at.is_none()).map(|(id, _)| id.to_owned());
        let settled_ids = past_ids.collect();
        TrackedPod {
            pod,
            tenant,
            cgroup: None,
            runs: Vec::new(),
            settled_ids,
            changed_at: appeared_at,
            polled_at: appeared_at,
        }
    }

    pub fn update(&mut self, pod: &Arc<Pod>, now: i64) {
        if container_ids(pod).ne(container_ids(&self.pod)) || pod.status.phase != self.pod.status.phase {
            self.changed_at = Some(now);
        }
        self.pod = Arc::clone(pod);
    }

    /// When the cgroups should be read next; `None` if the next report is soon enough.
    pub fn next_poll(&self, now: i64) -> Option<i64> {
        let is_live = !self.pod.is_deleted && !self.pod.is_finished();
        let has_changed_within = |millis| is_live && self.changed_at.is_some_and(|time| now - time < millis);
        let has_run_within = |millis| self.runs.iter().any(|run| run.ended_at.is_none() && run.is_younger(millis, now));
        let is_waiting = is_live && self.awaits_container();
        let is_fast =
            has_run_within(FAST_MILLIS) || has_changed_within(if is_waiting { FAST_WAIT_MILLIS } else { FAST_MILLIS });
        let pause = match is_fast {
            true => FAST_POLL_MILLIS,
            false => (is_waiting || has_run_within(YOUNG_MILLIS)).then_some(SLOW_POLL_MILLIS)?,
        };
        Some(self.polled_at.map_or(now, |polled_at| polled_at.min(now) + pause))
    }

    /// Finds new and ended runs, and reads the young ones.
    pub fn poll(&mut self, node: &NodeCgroups, now: i64) {
        if self.cgroup.is_none() {
            let mut uids = [self.pod.metadata.uid.as_str()].into_iter().chain(self.pod.mirror_uid());
            self.cgroup = uids.find_map(|uid| node.find_pod(uid));
        }
        let listed = self.cgroup.as_ref().map(Cgroup::containers).unwrap_or_default();
        let is_listed = |run: &ContainerRun| listed.iter().any(|(id, _)| *id == run.id);
        self.runs.retain(|run| is_listed(run) || run.ended_at.is_none_or(|ended_at| now - ended_at <= HOLD_MILLIS));
        self.runs.iter_mut().filter(|run| !is_listed(run)).for_each(|run| _ = run.ended_at.get_or_insert(now));
        for (id, cgroup) in listed {
            if self.runs.len() < MAX_RUNS && self.runs.iter().all(|run| run.id != id) {
                self.runs.push(ContainerRun::new(id, cgroup, self.polled_at.map(|_| now)));
            }
        }
        let young = self.runs.iter_mut().filter(|run| run.ended_at.is_none() && run.is_younger(YOUNG_MILLIS, now));
        young.for_each(ContainerRun::read_cgroup);
        self.polled_at = Some(now);
    }

    /// Names the runs by the pod's status, which only the kubelet writes. Returns how many came and went unseen.
    pub fn name_runs(&mut self) -> u64 {
        let mut missed = 0;
        let mut settled_ids = HashSet::new();
        for (id, container) in container_ids(&self.pod) {
            let is_new = settled_ids.insert(id.to_owned()) && !self.settled_ids.contains(id);
            match self.runs.iter_mut().find(|run| run.id == id) {
                Some(run) => run.container = Some(container.to_owned()),
                None => missed += u64::from(is_new),
            }
        }
        self.settled_ids = settled_ids;
        missed
    }

    /// `earlier_ids` are the containers of cAdvisor's previous report.
    pub fn add_series(&mut self, report: &mut CadvisorReport, earlier_ids: &HashSet<String>, node: &str, now: i64) {
        self.runs.iter_mut().for_each(|run| run.is_reported |= earlier_ids.contains(&run.id));
        let containers: BTreeSet<String> = self.runs.iter().filter_map(|run| run.container.clone()).collect();
        for container in containers {
            self.add_container(report, &container, node, now);
        }
    }

    fn add_container(&mut self, report: &mut CadvisorReport, container: &str, node: &str, now: i64) {
        let key = |name| (self.tenant.clone(), container_series(name, node, &self.pod, container));
        let mut runs: Vec<_> = self.runs.iter_mut().filter(|run| run.container.as_deref() == Some(container)).collect();
        let is_from_cgroup =
            |run: &ContainerRun| run.is_younger(YOUNG_MILLIS, now) || !report.container_ids.contains(&run.id);
        runs.iter_mut().filter(|run| run.ended_at.is_none() && is_from_cgroup(run)).for_each(|run| run.read_cgroup());
        let edges: Vec<_> = runs.iter_mut().flat_map(|run| run.take_cpu_edges(now)).collect();
        let Some((latest, usage)) = runs.last().and_then(|run| Some((run, run.usage()?))) else { return };
        let values = &mut report.series.values;
        if is_from_cgroup(latest) && latest.is_current(now) {
            values.insert(key(CPU_SERIES), usage.cpu_seconds);
            values.insert(key(MEMORY_SERIES), usage.working_set_bytes as f64);
        } else if report.container_ids.contains(&latest.id) {
            // cAdvisor's counter can lag behind the last one from the cgroup, and a drop would count as a restart.
            values.entry(key(CPU_SERIES)).and_modify(|seconds| *seconds = seconds.max(usage.cpu_seconds));
        }
        report.series.earlier.entry(key(CPU_SERIES)).or_default().extend(edges);
    }

    /// Whether a container is about to start, or to start again.
    fn awaits_container(&self) -> bool {
        let is_waiting = |status: &ContainerStatus| status.state.waiting.is_some();
        self.pod.status.phase != "Running" || self.pod.container_statuses().any(is_waiting)
    }
}
