//! The memory limit of the process, and the defaults of other settings that depend on it.

use figment::Figment;
use figment::providers::Serialized;
use model::ByteSize;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::fs::read_to_string;
use std::path::{Path, PathBuf};

/// Memory of the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MemorySettings {
    /// `memory.limit`: the memory that this process may use: `auto` for the limit of its cgroup or the memory of the
    /// machine, or a size. All queries together use at most half of it, and the default sizes of caches, heads and
    /// in-flight pushes are fractions of it.
    pub limit: MemoryLimit,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum MemoryLimit {
    /// The limit of the cgroup, or the memory of the machine.
    #[default]
    Auto,
    Size(ByteSize),
}

/// Settings whose default is at most `memory / divisor` in a process with all roles. A process with one role gets twice
/// as much for each.
const MEMORY_SHARES: [(&str, u64); 16] = [
    ("ingester.memory.heads", 4),
    ("ingester.memory.parts", 8),
    ("ingester.memory.in_flight", 16),
    ("ingester.flush.memory", 8),
    // A flush holds its whole segment, and rows may not compress at all.
    ("ingester.flush.bytes", 8),
    ("ingester.logs.row_group", 32),
    ("ingester.traces.row_group", 64),
    // The other buffers of merges, indexes and rollups follow from these three.
    ("compactor.logs.row_group", 32),
    ("compactor.traces.row_group", 64),
    ("compactor.stored_block_bytes", 16),
    ("distributor.inflight", 16),
    ("querier.cache", 16),
    ("querier.indexes", 16),
    ("querier.results", 32),
    ("querier.summaries", 32),
    ("querier.spans", 16),
];

impl MemoryLimit {
    pub fn size(self) -> ByteSize {
        match self {
            MemoryLimit::Auto => available_memory(Path::new("/")),
            MemoryLimit::Size(size) => size,
        }
    }
}

impl Serialize for MemoryLimit {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            MemoryLimit::Auto => serializer.serialize_str("auto"),
            MemoryLimit::Size(size) => size.serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for MemoryLimit {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<MemoryLimit, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged, expecting = "expected auto, or a size such as 4GiB")]
        enum Raw {
            Number(u64),
            Text(String),
        }
        let size = match Raw::deserialize(deserializer)? {
            Raw::Text(text) if text.trim().eq_ignore_ascii_case("auto") => return Ok(MemoryLimit::Auto),
            Raw::Text(text) => text.parse().map_err(|e| de::Error::custom(format!("{e}, or auto")))?,
            Raw::Number(bytes) => ByteSize(bytes),
        };
        const MIN_LIMIT: ByteSize = ByteSize::mib(128);
        match size < MIN_LIMIT {
            true => Err(de::Error::custom(format!("{size} is too little memory; the minimum is {MIN_LIMIT}"))),
            false => Ok(MemoryLimit::Size(size)),
        }
    }
}

/// Lowers defaults that exceed their share of the available memory.
pub(crate) fn scale_defaults(mut defaults: Figment, limit: MemoryLimit, single_service: bool) -> Figment {
    let has = |defaults: &Figment, key: &str| defaults.find_value(key).is_ok();
    if !MEMORY_SHARES.iter().any(|(key, _)| has(&defaults, key)) {
        return defaults;
    }
    let memory = limit.size().0.saturating_mul(if single_service { 2 } else { 1 });
    for (key, part) in MEMORY_SHARES {
        let share = ByteSize(round_to_mib(memory / part));
        if defaults.extract_inner::<ByteSize>(key).is_ok_and(|default| share < default) {
            defaults = defaults.merge(Serialized::default(key, share));
        }
    }
    defaults
}

/// Rounds down to whole MiB, for readable values.
fn round_to_mib(bytes: u64) -> u64 {
    if bytes < 1 << 20 { bytes } else { bytes >> 20 << 20 }
}

/// The available memory: the minimum of the machine's memory and the limits of the process's cgroup and its ancestors.
/// `root` is the root of the file system.
fn available_memory(root: &Path) -> ByteSize {
    let machine = read_to_string(root.join("proc/meminfo")).ok().and_then(|text| parse_total(&text));
    let groups = read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    let limits = groups.lines().filter_map(|line| {
        let mut parts = line.splitn(3, ':').skip(1);
        let controllers = parts.next()?;
        let path = parts.next()?;
        let mounts = root.join("sys/fs/cgroup");
        match controllers {
            // cgroup v2, alone or beside v1.
            "" => [mounts.clone(), mounts.join("unified")]
                .iter()
                .flat_map(|mount| read_cgroup_limits(mount, path, &["memory.max", "memory.high"]))
                .min(),
            list if list.split(',').any(|name| name == "memory") => {
                read_cgroup_limits(&mounts.join("memory"), path, &["memory.limit_in_bytes"]).into_iter().min()
            }
            _ => None,
        }
    });
    ByteSize(limits.chain(machine).min().unwrap_or(u64::MAX))
}

/// Parses `MemTotal:       24683520 kB` to bytes.
fn parse_total(meminfo: &str) -> Option<u64> {
    let line = meminfo.lines().find(|line| line.starts_with("MemTotal:"))?;
    line.split_whitespace().nth(1)?.parse::<u64>().ok()?.checked_mul(1024)
}

/// Reads the limits of a cgroup and its ancestors. In a container, `path` can be one of the host; then only the mount
/// point itself exists.
fn read_cgroup_limits(mount: &Path, path: &str, files: &[&str]) -> Vec<u64> {
    let group: PathBuf = mount.join(path.trim_start_matches('/'));
    let groups = group.ancestors().take_while(|folder| folder.starts_with(mount));
    let read = |file: PathBuf| read_to_string(file).ok()?.trim().parse::<u64>().ok();
    groups.flat_map(|folder| files.iter().filter_map(move |file| read(folder.join(file)))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    fn check(files: &[(&str, &str)], want: u64) {
        let dir = tempfile::tempdir().expect("a folder");
        for (path, text) in [("proc/meminfo", "MemTotal: 8388608 kB\nMemFree: 1 kB\n")].iter().chain(files) {
            let path = dir.path().join(path);
            std::fs::create_dir_all(path.parent().expect("a parent")).expect("created");
            std::fs::write(path, text).expect("written");
        }
        assert_eq!(available_memory(dir.path()), ByteSize(want), "{files:?}");
    }

    #[test]
    fn the_lowest_limit_applies() {
        check(&[], 8 * GIB);
        // cgroup v2, inside and outside of a container.
        check(&[("proc/self/cgroup", "0::/\n"), ("sys/fs/cgroup/memory.max", "1073741824\n")], GIB);
        check(&[("proc/self/cgroup", "0::/a/b\n"), ("sys/fs/cgroup/a/memory.max", "2147483648\n")], 2 * GIB);
        check(&[("proc/self/cgroup", "0::/x\n"), ("sys/fs/cgroup/x/memory.max", "max\n")], 8 * GIB);
        check(&[("proc/self/cgroup", "0::/x\n"), ("sys/fs/cgroup/x/memory.high", "1073741824\n")], GIB);
        check(&[("proc/self/cgroup", "0::/../../pod\n"), ("sys/fs/cgroup/memory.max", "1073741824\n")], GIB);
        // cgroup v1, which reports a very large number for "no limit".
        let old = "9:cpu,cpuacct:/\n5:memory:/docker/1\n0::/\n";
        let file = "sys/fs/cgroup/memory/memory.limit_in_bytes";
        check(&[("proc/self/cgroup", old), (file, "1073741824\n")], GIB);
        check(&[("proc/self/cgroup", old), (file, "9223372036854771712\n")], 8 * GIB);
    }

    #[derive(Debug, Clone, Serialize, Deserialize, PartialEq)]
    struct SampleMemory {
        heads: ByteSize,
    }

    #[derive(Debug, Clone, Serialize, Deserialize, PartialEq)]
    struct SampleIngester {
        memory: SampleMemory,
    }

    #[derive(Debug, Clone, Serialize, Deserialize, PartialEq)]
    struct SampleSettings {
        memory: MemorySettings,
        ingester: SampleIngester,
    }

    impl Default for SampleSettings {
        fn default() -> SampleSettings {
            let memory = SampleMemory { heads: ByteSize::mib(1024) };
            SampleSettings { memory: MemorySettings::default(), ingester: SampleIngester { memory } }
        }
    }

    #[test]
    fn defaults_follow_the_memory_and_what_is_set_stays() {
        let heads = |pairs: &[(&str, &str)]| {
            let flags = pairs.iter().fold(crate::SettingsSources::default(), |sources, (key, value)| {
                sources.with_flag(key, Some((*value).to_owned()))
            });
            flags.for_single_service(true).load::<SampleSettings>().expect("loads").ingester.memory.heads
        };
        assert_eq!(heads(&[("memory.limit", "1GiB")]), ByteSize::mib(512), "half, for an ingester alone");
        assert_eq!(heads(&[("memory.limit", "64GiB")]), ByteSize::mib(1024));
        assert_eq!(heads(&[("memory.limit", "1GiB"), ("ingester.memory.heads", "900MiB")]), ByteSize::mib(900));
        let wrong =
            crate::SettingsSources::default().with_flag("memory.limit", Some("much".into())).load::<SampleSettings>();
        let text = wrong.expect_err("refused").to_string();
        assert!(text.contains("memory.limit") && text.contains("auto"), "{text}");
    }
}
