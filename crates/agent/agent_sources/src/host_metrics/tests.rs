//! Runs the collectors on a folder that has the files of a host.

mod systemd;
mod textfile;

use crate::host_metrics::HostMetrics;
use crate::host_metrics::collectors::HostCollectors;
use crate::host_metrics::sample_set::SampleSet;
use agent_core::config::ConfigFile;
use model::Labels;
use model::rows::STALE_NAN_BITS;
use proptest::prelude::*;
use source_fixture::{AgentFixture, read_settings, wait_for};
use std::collections::BTreeMap;
use std::path::Path;

const HOST: &[(&str, &str)] = &[
    ("etc/hostname", "# by cloud-init\nweb-1\n"),
    ("usr/lib/os-release", "ID=debian\nPRETTY_NAME=\"Debian 12\"\nHOME_URL=x\n"),
    ("proc/stat", "cpu  9 9 9 9\ncpu0 150 0 30 9000 700 0 1 2 3 4\nintr 77 1 2\nbtime 1700000000\n"),
    ("proc/loadavg", "0.50 1.25 2.00 1/99 4242\n"),
    ("proc/schedstat", "version 15\ncpu0 0 0 0 0 0 0 3000000000 500000000 12\ndomain0 3 0 0\n"),
    ("proc/meminfo", "MemTotal: 2048 kB\nActive(anon): 1 kB\nHugePages_Total: 3\n"),
    ("proc/vmstat", "pgmajfault 5\nnr_dirty 1\noom_kill 2\n"),
    ("proc/pressure/cpu", "some avg10=0.00 total=1500000\nfull avg10=0.00 total=0\n"),
    ("proc/pressure/io", "some avg10=0.00 total=1\nfull avg10=0.00 total=250000\n"),
    ("proc/diskstats", "8 0 sda 1 2 3 4000 5 6 7 8 9 10 11\n8 1 sda1 1 2 3 4 5 6 7 8 9 10 11\n7 0 loop0 1 2 3\n"),
    ("proc/sys/fs/file-nr", "800\t0\t9000\n"),
    ("proc/sys/net/netfilter/nf_conntrack_max", "1000\n"),
    ("proc/sys/net/netfilter/nf_conntrack_count", "1\n"),
    ("proc/net/dev", "container0: 1 1 1\n"),
    ("proc/1/net/dev", "Inter-| Receive\n face |bytes\n  eth0:12345678901 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16\n"),
    ("proc/1/net/stat/nf_conntrack", "entries found\n000000ff 00000000\n000000ff 00000000\n"),
    ("proc/1/net/snmp", "Tcp: MaxConn RetransSegs\nTcp: -1 6\n"),
    ("proc/1/net/netstat", "TcpExt: ListenDrops\nTcpExt: 2\n"),
    ("proc/1/net/snmp6", "Udp6NoPorts 4\n"),
    ("proc/1/net/sockstat", "sockets: used 20\nTCP: inuse 1 tw 3 mem 2\n"),
    ("proc/1/net/softnet_stat", "0000000a 00000001 00000002 0 0 0 0 0 0 0 0 0 00000003\n"),
    ("proc/1/net/arp", "IP address HW type Flags HW address Mask Device\n192.0.2.1 0x1 0x2 aa * eth0\n"),
    (
        "proc/1/mounts",
        "rootfs / rootfs rw 0 0\n/dev/sda1 / ext4 rw,errors=remount-ro 0 0\n/dev/sdb /my\\040disk xfs ro 0 0\n\
         nas:/ /gone nfs rw 0 0\nshm /dev/shm tmpfs rw 0 0\noverlay /merged overlay rw 0 0\n",
    ),
    (
        "proc/mdstat",
        "md1 : active raid1 sdc[2] sdb[1](F) sda[0]\n  900 blocks [2/1] [U_]\n  [>..] recovery = 1.0% (9/900)\n\n\
         md2 : active raid0 sdd[0] sde[1]\n  50 blocks\n",
    ),
    ("sys/devices/system/clocksource/clocksource0/available_clocksource", "tsc hpet\n"),
    ("my disk/file", ""),
    ("sys/class/net/eth0/operstate", "up\n"),
    ("sys/class/net/eth0/speed", "1000\n"),
    ("sys/class/net/bonding_masters", "\n"),
];

/// Replaces each file at once, since a collector may be reading.
fn write_files(root: &Path, files: &[(&str, &str)]) {
    for (name, text) in files {
        std::fs::create_dir_all(root.join(name).parent().unwrap()).unwrap();
        std::fs::write(root.join("new"), text).unwrap();
        std::fs::rename(root.join("new"), root.join(name)).unwrap();
    }
}

fn read_host_metrics(text: &str) -> HostMetrics {
    read_settings(text, HostMetrics::read)
}

fn open_host(root: &Path) -> HostCollectors {
    open_host_with(root, "")
}

fn open_host_with(root: &Path, keys: &str) -> HostCollectors {
    write_files(root, HOST);
    read_host_metrics(&format!("root: {}\n{keys}", root.display())).collectors()
}

/// The values by series, which are written as in PromQL.
fn collect(host: &mut HostCollectors) -> BTreeMap<String, f64> {
    collect_with_error(host, "")
}

#[track_caller]
fn collect_with_error(host: &mut HostCollectors, expected: &str) -> BTreeMap<String, f64> {
    let mut samples = SampleSet::new(Labels::empty());
    let error = host.collect(&mut samples).error.unwrap_or_default();
    assert!(error.contains(expected) && error.is_empty() == expected.is_empty(), "{error:?}, not {expected:?}");
    let text = |labels: Labels| format!("{}{}", labels.metric_name(), labels.without(|name| name == "__name__"));
    samples.into_samples().map(|(labels, value)| (text(labels).replace("{}", ""), value)).collect()
}

#[test]
fn the_files_below_the_root_give_node_exporters_series() {
    let root = tempfile::tempdir().unwrap();
    let samples = collect(&mut open_host(root.path()));
    for (series, value) in [
        (r#"node_cpu_seconds_total{cpu="0", mode="user"}"#, 1.5),
        (r#"node_cpu_guest_seconds_total{cpu="0", mode="nice"}"#, 0.04),
        (r#"node_schedstat_waiting_seconds_total{cpu="0"}"#, 0.5),
        ("node_boot_time_seconds", 1.7e9),
        ("node_load5", 1.25),
        (r#"node_md_disks{device="md1", state="active"}"#, 1.0),
        (r#"node_md_disks{device="md1", state="failed"}"#, 1.0),
        (r#"node_md_state{device="md1", state="recovering"}"#, 1.0),
        (r#"node_md_blocks_synced{device="md1"}"#, 9.0),
        (r#"node_md_disks_required{device="md2"}"#, 2.0),
        (r#"node_md_state{device="md2", state="active"}"#, 1.0),
        (r#"node_time_clocksource_available_info{clocksource="hpet", device="0"}"#, 1.0),
        ("node_textfile_scrape_error", 0.0),
        ("node_memory_Active_anon_bytes", 1024.0),
        ("node_memory_HugePages_Total", 3.0),
        ("node_vmstat_pgmajfault", 5.0),
        ("node_pressure_cpu_waiting_seconds_total", 1.5),
        ("node_pressure_io_stalled_seconds_total", 0.25),
        ("node_filefd_maximum", 9000.0),
        (r#"node_disk_read_bytes_total{device="sda"}"#, 1536.0),
        (r#"node_disk_read_time_seconds_total{device="sda"}"#, 4.0),
        (r#"node_network_receive_bytes_total{device="eth0"}"#, 12_345_678_901.0),
        (r#"node_network_transmit_drop_total{device="eth0"}"#, 12.0),
        (r#"node_network_speed_bytes{device="eth0"}"#, 1.25e8),
        (r#"node_softnet_processed_total{cpu="3"}"#, 10.0),
        (r#"node_arp_entries{device="eth0"}"#, 1.0),
        ("node_nf_conntrack_entries", 255.0),
        ("node_netstat_Tcp_RetransSegs", 6.0),
        ("node_netstat_Udp6_NoPorts", 4.0),
        ("node_sockstat_TCP_tw", 3.0),
        (r#"node_filesystem_readonly{device="/dev/sda1", fstype="ext4", mountpoint="/"}"#, 0.0),
        (r#"node_filesystem_readonly{device="/dev/sdb", fstype="xfs", mountpoint="/my disk"}"#, 1.0),
        (r#"node_filesystem_device_error{device="/dev/sdb", fstype="xfs", mountpoint="/my disk"}"#, 0.0),
        (r#"node_filesystem_device_error{device="nas:/", fstype="nfs", mountpoint="/gone"}"#, 1.0),
        (r#"node_os_info{id="debian", pretty_name="Debian 12"}"#, 1.0),
        (r#"node_scrape_collector_success{collector="entropy"}"#, 0.0),
    ] {
        assert_eq!(samples.get(series), Some(&value), "{series}");
    }
    assert!(samples.keys().any(|series| series.contains(r#"nodename="web-1""#)));
    for left_out in
        ["\"sda1", "loop0", "container0", "bonding", "rootfs", "shm", "overlay", "nr_dirty", "MaxConn", "cpu_stalled"]
    {
        assert_eq!(samples.keys().find(|series| series.contains(left_out)), None);
    }
}

#[test]
fn cpu_time_falls_only_when_it_restarts() {
    let root = tempfile::tempdir().unwrap();
    let mut host = open_host(root.path());
    let seconds = [700, 699, 701, 5].map(|iowait| {
        write_files(root.path(), &[("proc/stat", &format!("cpu0 1 1 1 1 {iowait}\n"))]);
        collect(&mut host)[r#"node_cpu_seconds_total{cpu="0", mode="iowait"}"#]
    });
    assert_eq!(seconds, [7.0, 7.0, 7.01, 0.05]);
}

#[tokio::test]
async fn only_a_device_that_vanishes_gets_staleness_markers() {
    let mut agent = AgentFixture::start().await;
    agent.context.external_labels = Labels::from_pairs([("cluster", "a"), ("job", "other")]);
    let root = agent.folder().join("host");
    write_files(&root, HOST);
    let rules = "metric_relabel_configs: [{source_labels: [__name__], regex: 'node_load.*|up', action: drop}]";
    read_host_metrics(&format!("{{root: {}, interval: 100ms, {rules}}}", root.display())).start(&agent.context);
    let up = wait_for("up", || agent.server.samples().into_iter().find(|it| it.labels.metric_name() == "up")).await;
    assert_eq!(up.labels.to_string(), r#"{__name__="up", cluster="a", instance="web-1", job="node"}"#);
    assert_eq!(up.value, 1.0);

    write_files(&root, &[("proc/diskstats", "")]);
    let markers = || agent.server.samples().into_iter().filter(|sample| sample.value.to_bits() == STALE_NAN_BITS);
    wait_for("a marker", || markers().next()).await;
    agent.stop().await;
    assert_eq!(markers().filter(|marker| marker.labels.value("device") == "sda").count(), 12);
    assert_eq!(markers().filter(|marker| !marker.labels.metric_name().starts_with("node_filesystem")).count(), 12);
    assert!(agent.server.samples().iter().all(|sample| sample.labels.metric_name() != "node_load1"));
}

#[tokio::test]
async fn a_wrong_root_is_down_and_says_why() {
    let agent = AgentFixture::start().await;
    let settings = read_host_metrics(&format!("root: {}/none", agent.folder().display()));
    settings.on_node(Some("node-7")).start(&agent.context);
    let up = wait_for("up", || agent.server.samples().into_iter().find(|it| it.labels.metric_name() == "up")).await;
    assert_eq!((up.value, up.labels.value("instance")), (0.0, "node-7"));
    let error = wait_for("the error", || agent.context.status.sources()[0].current_error().cloned()).await;
    assert!(error.text.contains("none/proc/stat") && error.text.contains("host_metrics.root"), "{}", error.text);
}

#[test]
fn invalid_settings_are_named() {
    let file = ConfigFile::parse("agent.yaml", "interval: 0s\nexclude_disks: '('\n");
    HostMetrics::read(&file.root());
    let keys: Vec<_> = file.finish().into_iter().map(|finding| finding.key).collect();
    assert_eq!(keys, ["interval", "exclude_disks"]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn damaged_files_cause_no_panic(cut in 0usize..80, noise in r"[ 0-9a-z6é:=\\\n-]{0,12}") {
        let root = tempfile::tempdir().unwrap();
        let mut host = open_host(root.path());
        for (name, text) in HOST {
            let (start, end) = text.split_at(cut % (text.len() + 1));
            write_files(root.path(), &[(name, &format!("{start}{noise}{}", &end[end.len() / 2..]))]);
        }
        collect(&mut host);
    }
}

#[test]
fn a_disabled_collector_has_no_series() {
    let root = tempfile::tempdir().unwrap();
    let samples = collect(&mut open_host_with(root.path(), "disable_collectors: [loadavg]"));
    assert!(samples.contains_key("node_boot_time_seconds") && !samples.contains_key("node_load5"));
}
