//! Memory, pressure, and facts about the system.

use super::{keyed_lines, parse_numbers};
use crate::host_metrics::host_files::HostFiles;
use crate::host_metrics::sample_set::SampleSet;
use std::io;

/// The keys of os-release(5) that become labels.
const OS_LABELS: [&str; 12] = [
    "build_id",
    "id",
    "id_like",
    "image_id",
    "image_version",
    "name",
    "pretty_name",
    "variant",
    "variant_id",
    "version",
    "version_codename",
    "version_id",
];

pub fn collect_memory(files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
    for (key, words) in keyed_lines(&files.read("/proc/meminfo")?) {
        let key = key.replace('(', "_").replace(')', "");
        match (&parse_numbers(&words)[..], words.last()) {
            ([kibibytes], Some(&"kB")) => out.add(&format!("node_memory_{key}_bytes"), &[], kibibytes * 1024.0),
            ([count], _) => out.add(&format!("node_memory_{key}"), &[], *count),
            _ => {}
        }
    }
    Ok(())
}

pub fn collect_vmstat(files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
    for (key, values) in keyed_lines(&files.read("/proc/vmstat")?) {
        let is_fault = key.starts_with("pg") && key.contains("fault");
        if is_fault || ["oom_kill", "pgpg", "pswp"].iter().any(|prefix| key.starts_with(prefix)) {
            out.add_text(&format!("node_vmstat_{key}"), &[], values.first().unwrap_or(&""));
        }
    }
    Ok(())
}

pub fn collect_pressure(files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
    for resource in ["cpu", "io", "memory", "irq"] {
        let text = match files.read(&format!("/proc/pressure/{resource}")) {
            // Only some kernels since 6.1 have it.
            Err(_) if resource == "irq" => continue,
            text => text?,
        };
        for (extent, words) in keyed_lines(&text) {
            let state = match extent {
                "some" => "waiting",
                "full" if resource != "cpu" => "stalled",
                _ => continue,
            };
            if let Some(micros) = words.iter().find_map(|word| word.strip_prefix("total=")?.parse::<f64>().ok()) {
                out.add(&format!("node_pressure_{resource}_{state}_seconds_total"), &[], micros / 1e6);
            }
        }
    }
    Ok(())
}

pub fn collect_file_descriptors(files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
    let text = files.read("/proc/sys/fs/file-nr")?;
    if let [allocated, _, maximum] = text.split_ascii_whitespace().collect::<Vec<_>>()[..] {
        out.add_text("node_filefd_allocated", &[], allocated);
        out.add_text("node_filefd_maximum", &[], maximum);
    }
    Ok(())
}

pub fn collect_entropy(files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
    out.add_text("node_entropy_available_bits", &[], &files.read("/proc/sys/kernel/random/entropy_avail")?);
    out.add_text("node_entropy_pool_size_bits", &[], &files.read("/proc/sys/kernel/random/poolsize")?);
    Ok(())
}

pub fn collect_uname(files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
    let uname = rustix::system::uname();
    let labels = [
        ("domainname", &*uname.domainname().to_string_lossy()),
        ("machine", &uname.machine().to_string_lossy()),
        ("nodename", &files.host_name()),
        ("release", &uname.release().to_string_lossy()),
        ("sysname", &uname.sysname().to_string_lossy()),
        ("version", &uname.version().to_string_lossy()),
    ];
    out.add("node_uname_info", &labels, 1.0);
    Ok(())
}

pub fn collect_os(files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
    let text = files.read("/etc/os-release").or_else(|_| files.read("/usr/lib/os-release"))?;
    let to_label = |(key, value): (&str, _)| {
        let name = OS_LABELS.into_iter().find(|name| name.eq_ignore_ascii_case(key))?;
        Some((name, str::trim_matches(value, ['"', '\''])))
    };
    let labels: Vec<_> = text.lines().filter_map(|line| line.trim().split_once('=')).filter_map(to_label).collect();
    out.add("node_os_info", &labels, 1.0);
    Ok(())
}
