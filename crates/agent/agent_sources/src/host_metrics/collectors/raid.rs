//! Software RAID. In `/proc/mdstat`, an array has a line with its disks, and indented lines with its size and progress.

use crate::host_metrics::host_files::HostFiles;
use crate::host_metrics::sample_set::SampleSet;
use std::io;

const STATES: [&str; 5] = ["active", "inactive", "recovering", "resync", "check"];
/// The kernel's word for an operation, and the state during it.
const OPERATIONS: [(&str, &str); 3] = [("recovery", "recovering"), ("resync", "resync"), ("check", "check")];

pub fn collect(files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
    let text = files.read("/proc/mdstat")?;
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        let Some((device, summary)) = line.split_once(" : ").filter(|_| line.starts_with("md")) else { continue };
        let details: Vec<&str> = lines.clone().take_while(|line| line.starts_with([' ', '\t'])).collect();
        add_disks(device, summary, details.first().unwrap_or(&""), out);
        add_progress(device, summary, &details, out);

        for name in ["raid_disks", "degraded"] {
            let text = files.read(&format!("/sys/block/{device}/md/{name}")).unwrap_or_default();
            out.add_text(&format!("node_md_{name}"), &[("device", device)], &text);
        }
    }
    Ok(())
}

fn add_disks(device: &str, summary: &str, size_line: &str, out: &mut SampleSet) {
    let count = |mark: &str| summary.matches(mark).count() as f64;
    let (required, active) = match find_ratio(size_line, '[', ']') {
        _ if summary.starts_with("inactive") => (0.0, 0.0),
        Some(disks) => disks,
        // An array without redundancy needs all its disks.
        None => (count("["), count("[")),
    };
    out.add("node_md_disks_required", &[("device", device)], required);
    for (state, disks) in [("active", active), ("failed", count("(F)")), ("spare", count("(S)"))] {
        out.add("node_md_disks", &[("device", device), ("state", state)], disks);
    }
}

fn add_progress(device: &str, summary: &str, details: &[&str], out: &mut SampleSet) {
    let find_line = |word: &str| details.iter().find(|line| line.contains(word));
    let operation = OPERATIONS.into_iter().find_map(|(word, state)| Some((state, find_line(word)?)));
    let current = operation.map(|(state, _)| state).or(summary.split(' ').next());
    for state in STATES {
        out.add("node_md_state", &[("device", device), ("state", state)], f64::from(current == Some(state)));
    }

    let blocks: f64 = details.first().and_then(|line| line.split_whitespace().next()?.parse().ok()).unwrap_or(0.0);
    // An operation that is delayed or pending has no numbers.
    let synced = operation.map_or(blocks, |(_, line)| find_ratio(line, '(', ')').map_or(0.0, |(done, _)| done));
    out.add("node_md_blocks", &[("device", device)], blocks);
    out.add("node_md_blocks_synced", &[("device", device)], synced);
}

/// Finds a word such as `[4/3]`.
fn find_ratio(line: &str, open: char, close: char) -> Option<(f64, f64)> {
    line.split_whitespace().find_map(|word| {
        let (first, second) = word.strip_prefix(open)?.strip_suffix(close)?.split_once('/')?;
        first.parse().ok().zip(second.parse().ok())
    })
}
