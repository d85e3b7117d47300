//! CPU time, load and the scheduler.

use super::{keyed_lines, parse_numbers};
use crate::host_metrics::host_files::HostFiles;
use crate::host_metrics::sample_set::SampleSet;
use std::collections::HashMap;
use std::io;

/// The columns of a CPU in `/proc/stat`: metric and `mode`.
const CPU_COLUMNS: [(&str, &str); 10] = [
    ("node_cpu_seconds_total", "user"),
    ("node_cpu_seconds_total", "nice"),
    ("node_cpu_seconds_total", "system"),
    ("node_cpu_seconds_total", "idle"),
    ("node_cpu_seconds_total", "iowait"),
    ("node_cpu_seconds_total", "irq"),
    ("node_cpu_seconds_total", "softirq"),
    ("node_cpu_seconds_total", "steal"),
    ("node_cpu_guest_seconds_total", "user"),
    ("node_cpu_guest_seconds_total", "nice"),
];
/// A time that falls by more than this has restarted, as after a CPU was offline.
const MAX_BACKWARD_SECONDS: f64 = 3.0;

/// The times of the last round, by CPU. The kernel's times, `iowait` above all, can fall a little. `rate()` would take
/// that for a restart from zero, and show a huge spike.
#[derive(Default)]
pub struct CpuTimes(HashMap<String, Vec<f64>>);

impl CpuTimes {
    pub fn collect(&mut self, files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
        let text = files.read("/proc/stat")?;
        let ticks_per_second = rustix::param::clock_ticks_per_second() as f64;
        let earlier = std::mem::take(&mut self.0);
        for (cpu, ticks) in cpu_lines(&text) {
            let mut times: Vec<f64> = ticks.iter().map(|ticks| ticks / ticks_per_second).collect();
            for (time, before) in times.iter_mut().zip(earlier.get(cpu).into_iter().flatten()) {
                if before - *time <= MAX_BACKWARD_SECONDS {
                    *time = time.max(*before);
                }
            }
            for ((name, mode), time) in CPU_COLUMNS.iter().zip(&times) {
                out.add(name, &[("cpu", cpu), ("mode", mode)], *time);
            }
            self.0.insert(cpu.to_owned(), times);
        }
        Ok(())
    }
}

pub fn collect_stat(files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
    for (key, values) in keyed_lines(&files.read("/proc/stat")?) {
        let name = match key {
            "btime" => "node_boot_time_seconds",
            "ctxt" => "node_context_switches_total",
            "intr" => "node_intr_total",
            "processes" => "node_forks_total",
            "procs_blocked" => "node_procs_blocked",
            "procs_running" => "node_procs_running",
            _ => continue,
        };
        out.add_text(name, &[], values.first().unwrap_or(&""));
    }
    Ok(())
}

pub fn collect_load(files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
    let text = files.read("/proc/loadavg")?;
    for (name, load) in ["node_load1", "node_load5", "node_load15"].iter().zip(text.split_ascii_whitespace()) {
        out.add_text(name, &[], load);
    }
    Ok(())
}

pub fn collect_scheduler(files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
    for (cpu, numbers) in cpu_lines(&files.read("/proc/schedstat")?) {
        if let Some(&[running_nanos, waiting_nanos, timeslices]) = numbers.get(6..9) {
            let labels = [("cpu", cpu)];
            out.add("node_schedstat_running_seconds_total", &labels, running_nanos / 1e9);
            out.add("node_schedstat_waiting_seconds_total", &labels, waiting_nanos / 1e9);
            out.add("node_schedstat_timeslices_total", &labels, timeslices);
        }
    }
    Ok(())
}

/// The lines of single CPUs, without that of their sum.
fn cpu_lines(text: &str) -> impl Iterator<Item = (&str, Vec<f64>)> {
    keyed_lines(text).filter_map(|(key, values)| {
        let cpu = key.strip_prefix("cpu").filter(|cpu| !cpu.is_empty())?;
        Some((cpu, parse_numbers(&values)))
    })
}
