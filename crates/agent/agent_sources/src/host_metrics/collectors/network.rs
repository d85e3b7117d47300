//! Network devices.

use super::{parse_hex, parse_numbers};
use crate::host_metrics::host_files::HostFiles;
use crate::host_metrics::sample_set::SampleSet;
use model::GoRegex;
use std::collections::BTreeMap;
use std::io;

/// The columns of `/proc/net/dev`.
const TRAFFIC_COLUMNS: [&str; 16] = [
    "node_network_receive_bytes_total",
    "node_network_receive_packets_total",
    "node_network_receive_errs_total",
    "node_network_receive_drop_total",
    "node_network_receive_fifo_total",
    "node_network_receive_frame_total",
    "node_network_receive_compressed_total",
    "node_network_receive_multicast_total",
    "node_network_transmit_bytes_total",
    "node_network_transmit_packets_total",
    "node_network_transmit_errs_total",
    "node_network_transmit_drop_total",
    "node_network_transmit_fifo_total",
    "node_network_transmit_colls_total",
    "node_network_transmit_carrier_total",
    "node_network_transmit_compressed_total",
];

/// Files of a device in `/sys/class/net`, and their metrics.
const LINK_FILES: [(&str, &str); 8] = [
    ("carrier", "node_network_carrier"),
    ("carrier_changes", "node_network_carrier_changes_total"),
    ("dormant", "node_network_dormant"),
    ("ifindex", "node_network_iface_id"),
    ("mtu", "node_network_mtu_bytes"),
    ("statistics/rx_nohandler", "node_network_receive_nohandler_total"),
    ("tx_queue_len", "node_network_transmit_queue_length"),
    ("type", "node_network_protocol_type"),
];
const BYTES_PER_MEGABIT: f64 = 125_000.0;

pub fn collect_traffic(files: &HostFiles, excluded: &GoRegex, out: &mut SampleSet) -> io::Result<()> {
    for line in files.read_net("dev")?.lines() {
        // A long number follows the colon without a space.
        let Some((device, values)) = line.trim_start().rsplit_once(':') else { continue };
        if excluded.is_match(device) {
            continue;
        }
        let values: Vec<&str> = values.split_ascii_whitespace().collect();
        for (name, value) in TRAFFIC_COLUMNS.iter().zip(parse_numbers(&values)) {
            out.add(name, &[("device", device)], value);
        }
    }
    Ok(())
}

pub fn collect_links(files: &HostFiles, excluded: &GoRegex, out: &mut SampleSet) -> io::Result<()> {
    for entry in files.list("/sys/class/net")? {
        if !excluded.is_match(&entry) {
            collect_link(files, &entry, out);
        }
    }
    Ok(())
}

/// Some files cannot be read while a device is down, and a device may vanish at any time.
fn collect_link(files: &HostFiles, device: &str, out: &mut SampleSet) {
    let read = |file| files.read(&format!("/sys/class/net/{device}/{file}")).unwrap_or_default().trim().to_owned();
    let state = read("operstate");
    if state.is_empty() {
        return;
    }
    let labels = [("device", device)];
    out.add("node_network_up", &labels, f64::from(state == "up"));
    for (file, name) in LINK_FILES {
        out.add_text(name, &labels, &read(file));
    }
    if let Some(flags) = parse_hex(&read("flags")) {
        out.add("node_network_flags", &labels, flags);
    }
    if let Ok(megabits) = read("speed").parse::<f64>() {
        out.add("node_network_speed_bytes", &labels, megabits * BYTES_PER_MEGABIT);
    }
    let details = ["address", "broadcast", "duplex", "ifalias"].map(|file| (file, read(file)));
    let mut info = vec![("device", device), ("operstate", &state)];
    info.extend(details.iter().map(|(name, value)| (*name, value.as_str())));
    out.add("node_network_info", &info, 1.0);
}

pub fn collect_arp(files: &HostFiles, excluded: &GoRegex, out: &mut SampleSet) -> io::Result<()> {
    let table = files.read_net("arp")?;
    let mut entries = BTreeMap::<&str, f64>::new();
    for device in table.lines().skip(1).filter_map(|line| line.split_ascii_whitespace().next_back()) {
        *entries.entry(device).or_default() += 1.0;
    }
    for (device, count) in entries.into_iter().filter(|(device, _)| !excluded.is_match(device)) {
        out.add("node_arp_entries", &[("device", device)], count);
    }
    Ok(())
}

pub fn collect_softnet(files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
    const NAMES: [&str; 3] =
        ["node_softnet_processed_total", "node_softnet_dropped_total", "node_softnet_times_squeezed_total"];
    /// Since Linux 5.10. CPUs that are offline have no line.
    const CPU_COLUMN: usize = 12;
    for (position, line) in files.read_net("softnet_stat")?.lines().enumerate() {
        let values: Vec<f64> = line.split_ascii_whitespace().map_while(parse_hex).collect();
        let cpu = values.get(CPU_COLUMN).copied().unwrap_or(position as f64).to_string();
        for (name, value) in NAMES.iter().zip(values) {
            out.add(name, &[("cpu", &cpu)], value);
        }
    }
    Ok(())
}
