//! The CPU time and memory of processes, from Linux's /proc, and their own metrics.

use model::lock;
use serde::Serialize;
use std::fs::read_to_string;
use std::sync::{Arc, Mutex};
use tokio::sync::{OwnedRwLockReadGuard, RwLock};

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

/// The started processes, across a planned outage.
#[derive(Default)]
pub struct ServerProcesses {
    /// Names and process ids. It is empty during the outage.
    pub running: Mutex<Vec<(String, u32)>>,
    pub usage_before_outage: Mutex<RoleUsage>,
    /// Requests share this lock, and the outage holds it alone.
    pub uptime: Arc<RwLock<()>>,
}

impl ServerProcesses {
    /// The server is not stopped until the guard is dropped. `None` if the outage has begun.
    pub fn delay_outage(&self) -> Option<OwnedRwLockReadGuard<()>> {
        Arc::clone(&self.uptime).try_read_owned().ok()
    }

    pub fn cpu_seconds(&self) -> f64 {
        let running: f64 = lock(&self.running).iter().map(|(_, pid)| process_cpu_seconds(*pid)).sum();
        running + lock(&self.usage_before_outage).cpu_seconds
    }

    pub fn resident_mib(&self) -> u64 {
        lock(&self.running).iter().filter_map(|(_, pid)| status_mib(*pid, "VmRSS:")).sum()
    }
}

/// Zero for a process that has ended.
pub fn process_cpu_seconds(pid: u32) -> f64 {
    RoleUsage::of_process(pid).map_or(0.0, |usage| usage.cpu_seconds)
}

/// Reads a size in the status of a process.
pub fn status_mib(pid: u32, field: &str) -> Option<u64> {
    let status = read_to_string(format!("/proc/{pid}/status")).ok()?;
    let kib: u64 = status.split_once(field)?.1.split_whitespace().next()?.parse().ok()?;
    Some(kib / 1024)
}

/// Adds up the series of a metric on a page of /metrics. `None` if it has none.
pub fn sum_series(page: &str, name: &str) -> Option<f64> {
    let series = page.lines().filter(|line| line.split([' ', '{']).next() == Some(name));
    series.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).reduce(|sum, value| sum + value)
}
