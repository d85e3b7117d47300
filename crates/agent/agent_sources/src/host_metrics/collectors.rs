//! The list of collectors, which have the names of node exporter's. The kernel's manual pages describe their files.

mod clock;
mod cpu;
mod disks;
mod filesystems;
mod network;
mod protocols;
mod raid;
mod system;
mod systemd;
mod textfile;

pub use systemd::SystemdCollector;
pub use textfile::TextfileCollector;

use crate::host_metrics::host_files::HostFiles;
use crate::host_metrics::mount_prober::{MountProber, read_usage};
use crate::host_metrics::sample_set::SampleSet;
use cpu::CpuTimes;
use model::GoRegex;
use std::io;
use std::time::{Duration, Instant};

/// How long a round waits for file systems.
const MOUNT_TIMEOUT: Duration = Duration::from_secs(2);

/// What matches is left out. The expressions are not anchored.
#[derive(Debug, Clone)]
pub struct DeviceExclusions {
    pub disks: GoRegex,
    pub mount_points: GoRegex,
    pub fs_types: GoRegex,
    pub network_devices: GoRegex,
}

/// The collectors with a section of their own; `None` if it is turned off.
#[derive(Debug, Clone)]
pub struct ConfiguredCollectors {
    pub systemd: Option<SystemdCollector>,
    pub textfile: Option<TextfileCollector>,
    /// The names of other collectors that are turned off.
    pub disabled: Vec<String>,
}

pub struct HostCollectors {
    files: HostFiles,
    exclusions: DeviceExclusions,
    configured: ConfiguredCollectors,
    cpu_times: CpuTimes,
    prober: MountProber,
}

pub struct CollectionOutcome {
    /// Whether the host's `/proc` could be read at all.
    pub is_up: bool,
    /// The first failure of an essential or a configured collector.
    pub error: Option<String>,
}

type Collector = fn(&mut HostCollectors, &mut SampleSet) -> io::Result<()>;

/// These work on every host.
const ESSENTIAL_COLLECTORS: [(&str, Collector); 7] = [
    ("cpu", |host, out| host.cpu_times.collect(&host.files, out)),
    ("stat", |host, out| cpu::collect_stat(&host.files, out)),
    ("loadavg", |host, out| cpu::collect_load(&host.files, out)),
    ("meminfo", |host, out| system::collect_memory(&host.files, out)),
    ("diskstats", |host, out| disks::collect(&host.files, &host.exclusions.disks, out)),
    ("netdev", |host, out| network::collect_traffic(&host.files, &host.exclusions.network_devices, out)),
    ("netclass", |host, out| network::collect_links(&host.files, &host.exclusions.network_devices, out)),
];

/// These depend on the kernel's options, or on what is mounted. Only `node_scrape_collector_success` shows a failure.
const OPTIONAL_COLLECTORS: [(&str, Collector); 15] = [
    ("time", |host, out| clock::collect_time(&host.files, out)),
    ("timex", |_, out| clock::collect_timex(out)),
    ("mdadm", |host, out| raid::collect(&host.files, out)),
    ("uname", |host, out| system::collect_uname(&host.files, out)),
    ("os", |host, out| system::collect_os(&host.files, out)),
    ("vmstat", |host, out| system::collect_vmstat(&host.files, out)),
    ("pressure", |host, out| system::collect_pressure(&host.files, out)),
    ("filefd", |host, out| system::collect_file_descriptors(&host.files, out)),
    ("entropy", |host, out| system::collect_entropy(&host.files, out)),
    ("schedstat", |host, out| cpu::collect_scheduler(&host.files, out)),
    ("arp", |host, out| network::collect_arp(&host.files, &host.exclusions.network_devices, out)),
    ("softnet", |host, out| network::collect_softnet(&host.files, out)),
    ("netstat", |host, out| protocols::collect_netstat(&host.files, out)),
    ("sockstat", |host, out| protocols::collect_sockets(&host.files, out)),
    ("conntrack", |host, out| protocols::collect_conntrack(&host.files, out)),
];

/// Essential too. It runs late, because it may wait, and all samples have the time at which the round began.
const FILESYSTEM_COLLECTOR: (&str, Collector) =
    ("filesystem", |host, out| filesystems::collect(&host.files, &host.exclusions, &mut host.prober, out));

impl HostCollectors {
    /// Of the collectors without a section of their own.
    pub fn names() -> Vec<&'static str> {
        let all = ESSENTIAL_COLLECTORS.iter().chain(&OPTIONAL_COLLECTORS).chain([&FILESYSTEM_COLLECTOR]);
        all.map(|(name, _)| *name).collect()
    }

    pub fn new(files: HostFiles, exclusions: DeviceExclusions, configured: ConfiguredCollectors) -> HostCollectors {
        let prober = MountProber::new(read_usage, MOUNT_TIMEOUT);
        HostCollectors { files, exclusions, configured, cpu_times: CpuTimes::default(), prober }
    }

    pub fn collect(&mut self, out: &mut SampleSet) -> CollectionOutcome {
        let essential = ESSENTIAL_COLLECTORS.map(|collector| self.run(collector, out));
        for collector in OPTIONAL_COLLECTORS {
            self.run(collector, out);
        }
        let filesystem_error = self.run(FILESYSTEM_COLLECTOR, out);
        let systemd_error = self.collect_systemd(out);
        let textfile_error = self.collect_textfiles(out);

        let is_up = essential.iter().any(Option::is_none);
        let error = essential.into_iter().flatten().chain(filesystem_error).next();
        let hint = if self.files.is_in_container() { "; mount the host's / at host_metrics.root" } else { "" };
        CollectionOutcome {
            is_up,
            error: error.map(|error| format!("{error}{hint}")).or(systemd_error).or(textfile_error),
        }
    }

    fn run(&mut self, (name, collect): (&str, Collector), out: &mut SampleSet) -> Option<io::Error> {
        if self.configured.disabled.iter().any(|disabled| disabled == name) {
            return None;
        }
        measure(name, out, |out| collect(self, out))
    }

    fn collect_systemd(&self, out: &mut SampleSet) -> Option<String> {
        let systemd = self.configured.systemd.as_ref().filter(|systemd| systemd.has_systemd(&self.files))?;
        let error = measure("systemd", out, |out| systemd.collect(&self.files, out))?;
        Some(format!("cannot read systemd's units: {error} (host_metrics.systemd)"))
    }

    /// As in node exporter, the collector succeeds even if a file is invalid.
    fn collect_textfiles(&mut self, out: &mut SampleSet) -> Option<String> {
        let textfile = self.configured.textfile.as_ref()?;
        let mut error = None;
        measure("textfile", out, |out| {
            error = textfile.collect(&self.files, &mut self.prober, out);
            Ok(())
        });
        error
    }
}

/// Runs a collector, and adds its duration and success.
fn measure(
    name: &str,
    out: &mut SampleSet,
    collect: impl FnOnce(&mut SampleSet) -> io::Result<()>,
) -> Option<io::Error> {
    let begun = Instant::now();
    let error = collect(out).err();
    let labels = [("collector", name)];
    out.add("node_scrape_collector_duration_seconds", &labels, begun.elapsed().as_secs_f64());
    out.add("node_scrape_collector_success", &labels, f64::from(error.is_none()));
    error
}

/// Splits each line into its first word and the others.
fn keyed_lines(text: &str) -> impl Iterator<Item = (&str, Vec<&str>)> {
    text.lines().filter_map(|line| {
        let mut words = line.split_ascii_whitespace();
        Some((words.next()?.trim_end_matches(':'), words.collect()))
    })
}

/// Returns the words up to the first that is not a number.
fn parse_numbers(words: &[&str]) -> Vec<f64> {
    words.iter().map_while(|word| word.parse().ok()).collect()
}

fn parse_hex(word: &str) -> Option<f64> {
    u64::from_str_radix(word.trim().trim_start_matches("0x"), 16).ok().map(|number| number as f64)
}
