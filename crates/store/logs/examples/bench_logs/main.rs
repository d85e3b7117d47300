//! Measures the storage of logs: `cargo run --release -p ouro-logs --example bench_logs COMMAND`.
//! Each command is a module.

mod corpus;
mod hostile;
mod merge;
mod repeats;

fn main() {
    match command_argument(0).as_deref() {
        Some("corpus") => corpus::main(),
        Some("hostile") => hostile::main(),
        Some("merge") => merge::main(),
        Some("repeats") => repeats::main(),
        _ => eprintln!("usage: bench_logs corpus|hostile|merge|repeats [ARGUMENTS]"),
    }
}

/// Position 0 is the command.
fn command_argument(position: usize) -> Option<String> {
    std::env::args().nth(position + 1)
}

/// User and system time of this process, in seconds.
fn cpu_seconds() -> f64 {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let fields: Vec<&str> = stat.rsplit(") ").next().unwrap_or("").split(' ').collect();
    let ticks: f64 = [11, 12].iter().filter_map(|at| fields.get(*at)?.parse::<f64>().ok()).sum();
    ticks / 100.0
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
