//! Reads and writes of block devices.

use super::parse_numbers;
use crate::host_metrics::host_files::HostFiles;
use crate::host_metrics::sample_set::SampleSet;
use model::GoRegex;
use std::io;

/// The kernel counts in sectors of this size, whatever the device's are.
const SECTOR_BYTES: f64 = 512.0;
const MILLISECOND: f64 = 0.001;

/// The columns of `/proc/diskstats` after the name, with their units. Older kernels have only the first 11 or 15.
const DISK_COLUMNS: [(&str, f64); 17] = [
    ("node_disk_reads_completed_total", 1.0),
    ("node_disk_reads_merged_total", 1.0),
    ("node_disk_read_bytes_total", SECTOR_BYTES),
    ("node_disk_read_time_seconds_total", MILLISECOND),
    ("node_disk_writes_completed_total", 1.0),
    ("node_disk_writes_merged_total", 1.0),
    ("node_disk_written_bytes_total", SECTOR_BYTES),
    ("node_disk_write_time_seconds_total", MILLISECOND),
    ("node_disk_io_now", 1.0),
    ("node_disk_io_time_seconds_total", MILLISECOND),
    ("node_disk_io_time_weighted_seconds_total", MILLISECOND),
    ("node_disk_discards_completed_total", 1.0),
    ("node_disk_discards_merged_total", 1.0),
    ("node_disk_discarded_sectors_total", 1.0),
    ("node_disk_discard_time_seconds_total", MILLISECOND),
    ("node_disk_flush_requests_total", 1.0),
    ("node_disk_flush_requests_time_seconds_total", MILLISECOND),
];

pub fn collect(files: &HostFiles, excluded: &GoRegex, out: &mut SampleSet) -> io::Result<()> {
    for line in files.read("/proc/diskstats")?.lines() {
        let words: Vec<&str> = line.split_ascii_whitespace().collect();
        let [major, minor, device, values @ ..] = &words[..] else { continue };
        if excluded.is_match(device) {
            continue;
        }
        out.add("node_disk_info", &[("device", device), ("major", major), ("minor", minor)], 1.0);
        for ((name, unit), value) in DISK_COLUMNS.iter().zip(parse_numbers(values)) {
            out.add(name, &[("device", device)], value * unit);
        }
    }
    Ok(())
}
