//! Counters of IP, TCP and UDP, sockets, and tracked connections.

use super::{keyed_lines, parse_hex};
use crate::host_metrics::host_files::HostFiles;
use crate::host_metrics::sample_set::SampleSet;
use std::io;

/// Whether node exporter reports a counter by default. The kernel has several hundred.
fn is_reported(protocol: &str, counter: &str) -> bool {
    let counters: &[&str] = match protocol {
        "Ip" => &["Forwarding"],
        "Ip6" | "IpExt" => &["InOctets", "OutOctets"],
        "Icmp" | "Icmp6" => &["InMsgs", "OutMsgs"],
        "Tcp" => &["ActiveOpens", "CurrEstab", "InSegs", "OutRsts", "OutSegs", "PassiveOpens", "RetransSegs"],
        "TcpExt" if counter.starts_with("Listen") || counter.starts_with("Syncookies") => return true,
        "TcpExt" => &["TCPOFOQueue", "TCPRcvQDrop", "TCPSynRetrans", "TCPTimeouts"],
        "Udp" | "Udp6" => &["InDatagrams", "NoPorts", "OutDatagrams", "RcvbufErrors", "SndbufErrors"],
        _ => &[],
    };
    matches!(counter, "InErrors" | "InErrs") || counters.contains(&counter)
}

pub fn collect_netstat(files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
    let mut add = |protocol: &str, counter: &str, value: &str| {
        if is_reported(protocol, counter) {
            out.add_text(&format!("node_netstat_{protocol}_{counter}"), &[], value);
        }
    };
    for file in ["snmp", "netstat"] {
        let text = files.read_net(file)?;
        // A line of names is followed by a line of values.
        let mut lines = keyed_lines(&text);
        while let (Some((protocol, counters)), Some((_, values))) = (lines.next(), lines.next()) {
            counters.iter().zip(values).for_each(|(counter, value)| add(protocol, counter, value));
        }
    }
    // The file is missing if IPv6 is off. Its names are like `Udp6NoPorts`.
    for (name, values) in keyed_lines(&files.read_net("snmp6").unwrap_or_default()) {
        if let (Some(version), [value]) = (name.find('6'), &values[..]) {
            let (protocol, counter) = name.split_at(version + 1);
            add(protocol, counter, value);
        }
    }
    Ok(())
}

pub fn collect_sockets(files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
    let text = files.read_net("sockstat")? + &files.read_net("sockstat6").unwrap_or_default();
    for (protocol, words) in keyed_lines(&text) {
        for [counter, value] in words.as_chunks().0 {
            let Ok(value) = value.parse::<f64>() else { continue };
            out.add(&format!("node_sockstat_{protocol}_{counter}"), &[], value);
            if *counter == "mem" {
                out.add(&format!("node_sockstat_{protocol}_mem_bytes"), &[], value * rustix::param::page_size() as f64);
            }
        }
    }
    Ok(())
}

pub fn collect_conntrack(files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
    out.add_text("node_nf_conntrack_entries_limit", &[], &files.read("/proc/sys/net/netfilter/nf_conntrack_max")?);
    if !files.is_in_container() {
        out.add_text("node_nf_conntrack_entries", &[], &files.read("/proc/sys/net/netfilter/nf_conntrack_count")?);
        return Ok(());
    }
    // That file has the count of the reader's network. This table has the host's, but not every kernel has the table.
    let table = files.read_net("stat/nf_conntrack")?;
    if let Some(entries) = keyed_lines(&table).nth(1).and_then(|(entries, _)| parse_hex(entries)) {
        out.add("node_nf_conntrack_entries", &[], entries);
    }
    Ok(())
}
