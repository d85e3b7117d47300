//! One run of a container, from the start of its cgroup to its end. Times are in Unix milliseconds.

use super::cgroups::{Cgroup, CgroupUsage};

/// Until a run is this old, its cgroup is read even if cAdvisor has it, whose values are up to 20 s old.
pub const YOUNG_MILLIS: i64 = 30_000;
/// The last values of a short run are repeated for this long, so that a graph with steps of a minute has them.
pub const HOLD_MILLIS: i64 = 60_000;

#[derive(Debug)]
pub struct ContainerRun {
    pub id: String,
    /// The pod's status gives it, often after the run has ended. The sandbox never gets one.
    pub container: Option<String>,
    cgroup: Cgroup,
    /// `None` if the run is older than the agent.
    pub started_at: Option<i64>,
    pub ended_at: Option<i64>,
    usage: Option<CgroupUsage>,
    peak_bytes: u64,
    /// Whether any sample of it was written, by cAdvisor or from the cgroup.
    pub is_reported: bool,
    is_end_reported: bool,
}

impl ContainerRun {
    pub fn new(id: String, cgroup: Cgroup, started_at: Option<i64>) -> ContainerRun {
        ContainerRun {
            id,
            container: None,
            cgroup,
            started_at,
            ended_at: None,
            usage: None,
            peak_bytes: 0,
            is_reported: false,
            is_end_reported: false,
        }
    }

    /// Whether it has started less than `millis` before `now`, or before its end.
    pub fn is_younger(&self, millis: i64, now: i64) -> bool {
        self.started_at.is_some_and(|started_at| self.ended_at.unwrap_or(now) - started_at < millis)
    }

    /// A failure keeps the last values: the cgroup may be gone.
    pub fn read_cgroup(&mut self) {
        if let Some(usage) = self.cgroup.read_usage() {
            self.peak_bytes = self.peak_bytes.max(usage.working_set_bytes);
            self.usage = Some(usage);
        }
    }

    /// The last values that were read. After the end, the memory is the peak: the very last reading is near 0.
    pub fn usage(&self) -> Option<CgroupUsage> {
        let usage = self.usage?;
        Some(if self.ended_at.is_some() { CgroupUsage { working_set_bytes: self.peak_bytes, ..usage } } else { usage })
    }

    /// Whether its values are still wanted.
    pub fn is_current(&self, now: i64) -> bool {
        self.ended_at.is_none_or(|ended_at| self.is_younger(YOUNG_MILLIS, now) && now - ended_at <= HOLD_MILLIS)
    }

    /// Returns the samples of the CPU time at the start and at the end, each once. Without the first, `rate` would miss
    /// what was used before the first report.
    pub fn take_cpu_edges(&mut self, now: i64) -> Vec<(i64, f64)> {
        let Some(usage) = self.usage else { return Vec::new() };
        let start = self.started_at.filter(|_| !self.is_reported).map(|time| (time, 0.0));
        let is_end_due = !self.is_end_reported && self.is_younger(YOUNG_MILLIS, now);
        let end = self.ended_at.filter(|_| is_end_due).map(|time| (time, usage.cpu_seconds));
        self.is_reported = true;
        self.is_end_reported = self.ended_at.is_some();
        start.into_iter().chain(end).collect()
    }
}
