//! Size and free space of mounted file systems.

use super::DeviceExclusions;
use crate::host_metrics::host_files::HostFiles;
use crate::host_metrics::mount_prober::{FilesystemUsage, MountProber};
use crate::host_metrics::sample_set::SampleSet;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;

struct MountEntry {
    device: String,
    fs_type: String,
    is_read_only: bool,
}

pub fn collect(
    files: &HostFiles,
    exclusions: &DeviceExclusions,
    prober: &mut MountProber,
    out: &mut SampleSet,
) -> io::Result<()> {
    // Of several mounts at one path, only the last can be measured.
    let mut mounts: BTreeMap<PathBuf, MountEntry> =
        read_mount_table(files)?.split(|byte| *byte == b'\n').filter_map(parse_mount).collect();
    mounts.retain(|path, mount| {
        !exclusions.mount_points.is_match(&path.to_string_lossy()) && !exclusions.fs_types.is_match(&mount.fs_type)
    });
    let usages = prober.measure(mounts.keys().map(|path| files.path(path)).collect());
    for ((path, mount), usage) in mounts.iter().zip(usages) {
        add_samples(&path.to_string_lossy(), mount, usage, out);
    }
    Ok(())
}

/// The agent's own table is only the second choice: a sandbox shows writable file systems as read-only.
fn read_mount_table(files: &HostFiles) -> io::Result<Vec<u8>> {
    match files.read_bytes("/proc/1/mounts") {
        Err(_) if !files.is_in_container() => files.read_bytes("/proc/self/mounts"),
        table => table,
    }
}

fn parse_mount(line: &[u8]) -> Option<(PathBuf, MountEntry)> {
    let mut fields = line.split(|byte| *byte == b' ').map(unescape_field);
    let device = String::from_utf8_lossy(&fields.next()?).into_owned();
    let path = OsString::from_vec(fields.next()?).into();
    let fs_type = String::from_utf8_lossy(&fields.next()?).into_owned();
    let is_read_only = fields.next()?.split(|byte| *byte == b',').any(|option| option == b"ro");
    Some((path, MountEntry { device, fs_type, is_read_only }))
}

/// The kernel writes white space and backslashes in octal, as in `\040`.
fn unescape_field(mut field: &[u8]) -> Vec<u8> {
    let mut plain = Vec::with_capacity(field.len());
    loop {
        field = match field {
            [b'\\', high @ b'0'..=b'3', middle @ b'0'..=b'7', low @ b'0'..=b'7', rest @ ..] => {
                plain.push((high - b'0') << 6 | (middle - b'0') << 3 | (low - b'0'));
                rest
            }
            [byte, rest @ ..] => {
                plain.push(*byte);
                rest
            }
            [] => return plain,
        };
    }
}

fn add_samples(mount_point: &str, mount: &MountEntry, usage: Option<FilesystemUsage>, out: &mut SampleSet) {
    let labels = [("device", mount.device.as_str()), ("fstype", &mount.fs_type), ("mountpoint", mount_point)];
    out.add("node_filesystem_device_error", &labels, f64::from(usage.is_none()));
    out.add("node_filesystem_readonly", &labels, f64::from(mount.is_read_only));
    let Some(usage) = usage else { return };
    out.add("node_filesystem_size_bytes", &labels, usage.size_bytes);
    out.add("node_filesystem_free_bytes", &labels, usage.free_bytes);
    out.add("node_filesystem_avail_bytes", &labels, usage.available_bytes);
    out.add("node_filesystem_files", &labels, usage.files);
    out.add("node_filesystem_files_free", &labels, usage.free_files);
}
