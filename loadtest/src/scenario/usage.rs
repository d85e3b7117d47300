//! The CPU time and memory of processes, from Linux's /proc.

use serde::Serialize;
use std::fs::read_to_string;

/// USER_HZ.
const TICKS_PER_SECOND: f64 = 100.0;

#[derive(Debug, Default, Serialize)]
pub struct RoleUsage {
    /// Of all members together, since they started.
    pub cpu_seconds: f64,
    /// Of the largest member.
    pub peak_mib: u64,
}

impl RoleUsage {
    /// `None` on other systems.
    pub fn of_process(pid: u32) -> Option<RoleUsage> {
        let stat = read_to_string(format!("/proc/{pid}/stat")).ok()?;
        // utime and stime are fields 14 and 15. The name in field 2 may contain spaces.
        let times = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(2);
        let ticks: f64 = times.map(|field| field.parse::<f64>().ok()).sum::<Option<f64>>()?;
        Some(RoleUsage { cpu_seconds: ticks / TICKS_PER_SECOND, peak_mib: status_mib(pid, "VmHWM:")? })
    }

    pub fn include(&mut self, member: &RoleUsage) {
        self.cpu_seconds += member.cpu_seconds;
        self.peak_mib = self.peak_mib.max(member.peak_mib);
    }
}

/// The CPU time of processes, given by name and id. Those that have ended count as zero.
pub fn total_cpu_seconds(processes: &[(String, u32)]) -> f64 {
    processes.iter().filter_map(|(_, pid)| RoleUsage::of_process(*pid)).map(|usage| usage.cpu_seconds).sum()
}

/// Reads a size in the status of a process.
pub fn status_mib(pid: u32, field: &str) -> Option<u64> {
    let status = read_to_string(format!("/proc/{pid}/status")).ok()?;
    let kib: u64 = status.split_once(field)?.1.split_whitespace().next()?.parse().ok()?;
    Some(kib / 1024)
}
