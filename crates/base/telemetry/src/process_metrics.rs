//! Memory, CPU time and open files of this process, under the names that Prometheus' client libraries use.

use crate::exposition::Exposition;
use std::fs;

/// The unit of times in `/proc` (`USER_HZ`).
const TICKS_PER_SECOND: f64 = 100.0;

/// Writes zeros on systems without `/proc`.
pub fn write_process_metrics(out: &mut Exposition) {
    let resident_bytes = read_number("status", "VmRSS:", 0) * 1024.0;
    out.gauge("process_resident_memory_bytes", "Memory of the process.", &[], resident_bytes);
    // User and system time, counted from the end of the program's name.
    let ticks = read_number("stat", ")", 11) + read_number("stat", ")", 12);
    out.float_counter("process_cpu_seconds_total", "CPU time of the process.", &[], ticks / TICKS_PER_SECOND);
    let open = fs::read_dir("/proc/self/fd").map_or(0, Iterator::count);
    out.gauge("process_open_fds", "Open files and sockets.", &[], open as f64);
    out.gauge("process_max_fds", "The limit of open files.", &[], read_number("limits", "Max open files", 0));
}

/// Parses the word at `index` after the last `marker` in a file of `/proc/self`.
fn read_number(file: &str, marker: &str, index: usize) -> f64 {
    let text = fs::read_to_string(format!("/proc/self/{file}")).unwrap_or_default();
    text.rsplit_once(marker).and_then(|(_, rest)| rest.split_whitespace().nth(index)?.parse().ok()).unwrap_or(0.0)
}
