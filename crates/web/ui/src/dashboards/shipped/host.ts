// The dashboard of one host, from the agent or from node exporter.

import { HOST_SERIES } from "../hosts";
import { datasourceOf } from "../model/edit";
import { dashboard, graph, guide, ranking, redFrom, row, stat } from "./build";

const HOST = 'instance="$host"';
/** Images are always full and read-only. */
const DISKS = `${HOST}, fstype!~"squashfs|erofs|iso9660|ramfs"`;
const NO_METRICS = "No host metrics";

const memory = (name: string) => `max(node_memory_${name}_bytes{${HOST}})`;
const filesystem = (name: string) => `max by (mountpoint) (node_filesystem_${name}{${DISKS}})`;
const rateBy = (label: string, counter: string, matcher = "") =>
  `sum by (${label}) (rate(node_${counter}_total{${HOST}${matcher}}[$__rate_interval]))`;
const network = (name: string) => rateBy("", `network_${name}`, ', device!~"lo|veth.*"');

const CORES = `count(node_cpu_seconds_total{${HOST}, mode="idle"})`;
const USED_BYTES = `(${filesystem("size_bytes")} - ${filesystem("free_bytes")})`;
/** As `df` computes it: without the blocks that are reserved for root. */
const DISK_USE = `${USED_BYTES} / (${USED_BYTES} + ${filesystem("avail_bytes")} > 0)`;
const FAILED_UNITS = `node_systemd_unit_state{${HOST}, state="failed"}`;
const SHARE = { unit: "percentunit", min: 0, max: 1 };

export const host = dashboard(
  "Host",
  "CPU, memory, disks, network and failed units of one machine, from the agent or from node exporter.",
  [
    {
      name: "host",
      label: "Host",
      type: "query",
      datasource: datasourceOf("promql"),
      query: `label_values(${HOST_SERIES}, instance)`,
      sort: 1,
    },
  ],
  [
    guide(
      "Whether one machine runs out of something. The agent sends these metrics with `host_metrics: true`.",
      "If a number is red, find the disk or the unit below, and see in its chart when it began.",
    ),
    stat({
      title: "CPU in use",
      description: "Of all cores, in the last five minutes.",
      queries: {
        busy: `1 - sum(rate(node_cpu_seconds_total{${HOST}, mode=~"idle|iowait"}[5m])) / sum(rate(node_cpu_seconds_total{${HOST}}[5m]))`,
      },
      ...SHARE,
      decimals: 0,
      noValue: NO_METRICS,
    }),
    stat({
      title: "Memory in use",
      description: "Without caches that the kernel can free.",
      queries: { used: `1 - ${memory("MemAvailable")} / ${memory("MemTotal")}` },
      ...SHARE,
      thresholds: redFrom(0.95),
      noValue: NO_METRICS,
    }),
    stat({
      title: "Fullest disk",
      description: "Of the file systems that can be written.",
      queries: { used: `max(${DISK_USE} unless ${filesystem("readonly")} == 1)` },
      ...SHARE,
      thresholds: redFrom(0.95),
      noValue: NO_METRICS,
    }),
    stat({
      title: "Failed units",
      description: "Units of systemd. Their names are below.",
      queries: { failed: `sum(${FAILED_UNITS}) or sum(node_systemd_units{${HOST}, state="failed"})` },
      thresholds: redFrom(1),
      noValue: "No metrics of systemd",
    }),
    ranking({
      title: "Disk space in use",
      description: "`du -xh` on the mount point shows what takes the space.",
      queries: { "{{mountpoint}}": `sort_desc(topk(8, ${DISK_USE}))` },
      ...SHARE,
    }),
    graph({
      title: "Read-only file systems",
      description: "One that has turned read-only has probably had errors. `dmesg` names them.",
      queries: { "{{mountpoint}}": `${filesystem("readonly")} == 1` },
      noValue: "None reported.",
    }),
    graph({
      title: "Units that failed",
      description: "`systemctl status` with the name says why.",
      queries: { "{{name}}": `max by (name) (${FAILED_UNITS}) == 1` },
      noValue: "None reported.",
    }),
    row("CPU and memory"),
    graph({
      title: "CPU",
      description: "Much iowait points to a slow disk, and much steal to busy neighbours.",
      queries: {
        "{{mode}}": `${rateBy("mode", "cpu_seconds", ', mode!="idle"')} / scalar(${rateBy("", "cpu_seconds")})`,
      },
      unit: "percentunit",
    }),
    graph({
      title: "Load",
      description: "Above the number of cores, tasks wait for a core or a disk.",
      queries: { load: `max(node_load1{${HOST}})`, cores: CORES },
    }),
    graph({
      title: "Memory",
      description: "When used memory reaches the total, the kernel kills a process.",
      queries: {
        used: `${memory("MemTotal")} - ${memory("MemAvailable")}`,
        total: memory("MemTotal"),
        swapped: `${memory("SwapTotal")} - ${memory("SwapFree")}`,
      },
      unit: "bytes",
    }),
    row("Disks"),
    graph({
      title: "Free space",
      description: "A line that falls steadily shows when the disk will be full.",
      queries: { "{{mountpoint}}": filesystem("avail_bytes") },
      unit: "bytes",
    }),
    graph({
      title: "Inodes in use",
      description: "Without inodes, no file can be created, however much space is free.",
      queries: { "{{mountpoint}}": `1 - ${filesystem("files_free")} / (${filesystem("files")} > 0)` },
      ...SHARE,
    }),
    graph({
      title: "Disk traffic",
      description: "By device.",
      queries: {
        "{{device}} read": rateBy("device", "disk_read_bytes"),
        "{{device}} written": rateBy("device", "disk_written_bytes"),
      },
      unit: "Bps",
    }),
    row("Network"),
    graph({
      title: "Network traffic",
      description: "Without loopback and the interfaces of containers.",
      queries: { received: network("receive_bytes"), sent: network("transmit_bytes") },
      unit: "Bps",
      width: 12,
    }),
    graph({
      title: "Lost packets",
      description: "Errors point to a cable or a driver, and drops to overload.",
      queries: {
        errors: `${network("receive_errs")} + ${network("transmit_errs")}`,
        dropped: `${network("receive_drop")} + ${network("transmit_drop")}`,
      },
      unit: "pps",
      width: 12,
    }),
  ],
);
