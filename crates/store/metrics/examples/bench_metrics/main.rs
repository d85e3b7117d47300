//! Measures the storage of metrics: `cargo run --release -p ouro-metrics --example bench_metrics COMMAND`.
//! Each command is a module.

mod corpus;
mod late_samples;
mod merge;

use std::time::Duration;

fn main() {
    match command_argument(0).as_deref() {
        Some("corpus") => corpus::main(),
        Some("late-samples") => late_samples::main(),
        Some("merge") => merge::main(),
        _ => eprintln!("usage: bench_metrics corpus|late-samples|merge [ARGUMENTS]"),
    }
}

/// Position 0 is the command.
fn command_argument(position: usize) -> Option<String> {
    std::env::args().nth(position + 1)
}

/// CPU time of this thread, since other processes may share the machine.
fn thread_cpu_time() -> Duration {
    let now = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    Duration::new(now.tv_sec as u64, now.tv_nsec as u32)
}

/// Returns a size of `/proc/self/status`, such as `VmRSS:`.
fn memory_mib(key: &str) -> f64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find(|line| line.starts_with(key)).unwrap_or_default();
    line.split_whitespace().nth(1).and_then(|n| n.parse::<f64>().ok()).unwrap_or(0.0) / 1024.0
}

fn peak_memory() -> String {
    format!("peak {:.1} MiB", memory_mib("VmHWM:"))
}
