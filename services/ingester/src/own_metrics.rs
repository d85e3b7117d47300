//! The ingester's own metrics.

use crate::flush::FlushCounters;
use crate::settings::HeadMemorySettings;
use model::{ByteSize, Signal};
use signals::{SeriesMemory, ShardHeadStats};
use std::sync::atomic::Ordering;
use telemetry::Exposition;

pub fn write_counters(
    out: &mut Exposition,
    log: &consensus::ConsensusStats,
    counts: &FlushCounters,
    away: bool,
    in_flight: u64,
) {
    let load = |count: &std::sync::atomic::AtomicU64| count.load(Ordering::Relaxed);
    out.counter("ouro_flush_segments_total", "Segments written to the object store.", &[], load(&counts.segments));
    out.counter("ouro_flush_rows_total", "Rows written to the object store.", &[], load(&counts.rows));
    out.counter("ouro_flush_raw_bytes_total", "Bytes of rows before encoding.", &[], load(&counts.raw_bytes));
    out.counter("ouro_flush_bytes_total", "Bytes of segments.", &[], load(&counts.bytes));
    out.counter(
        "ouro_flush_failures_total",
        "Failed flush attempts; their rows stay in the log.",
        &[],
        load(&counts.failures),
    );
    let away = f64::from(u8::from(away));
    out.gauge("ouro_object_store_unreachable", "1 while flushes cannot reach the object store.", &[], away);
    out.gauge("ouro_ingester_in_flight_bytes", "Batches being logged and applied.", &[], in_flight as f64);
    out.counter("ouro_journal_rounds_total", "Rounds written to the log.", &[], log.rounds);
    out.counter("ouro_journal_syncs_total", "Syncs of the log.", &[], log.syncs);
    let help = "Time that rounds took to write and sync the log.";
    out.float_counter("ouro_journal_write_seconds_total", help, &[], log.write_time.as_secs_f64());
    let help = "Bytes of entries written to the log. Followers receive them from leaders.";
    out.counter("ouro_journal_entry_bytes_total", help, &[], log.entry_bytes);
    let help = "Damaged entries and files of the log that were repaired or replaced.";
    out.counter("ouro_journal_repairs_total", help, &[], log.repairs);
    out.gauge("ouro_journal_bytes", "Segments of the log on disk.", &[], log.journal_bytes as f64);
}

/// The limits above which writes are refused, so that alerts can be defined relative to them.
pub fn write_limits(out: &mut Exposition, memory: &HeadMemorySettings, journal: ByteSize) {
    for (name, help, limit) in [
        ("ouro_head_memory_limit_bytes", "Memory limit of heads (ingester.memory.heads).", memory.heads),
        ("ouro_head_part_limit_bytes", "Memory limit of encoded lines (ingester.memory.parts).", memory.parts),
        (
            "ouro_ingester_in_flight_limit_bytes",
            "Memory limit of batches in flight (ingester.memory.in_flight).",
            memory.in_flight,
        ),
        ("ouro_journal_limit_bytes", "Disk limit of the journal (ingester.consensus.journal.max_size).", journal),
    ] {
        out.gauge(name, help, &[], limit.0 as f64);
    }
}

pub fn write_series_memory(out: &mut Exposition, series: &SeriesMemory) {
    out.gauge("ouro_head_series_bytes", "Memory of series in heads, without samples.", &[], series.used().0 as f64);
    let help = "Memory of series from which the largest tenant gets no new ones.";
    out.gauge("ouro_head_series_limit_bytes", help, &[], series.series_limit().0 as f64);
}

pub fn write_disk(out: &mut Exposition, host: &consensus::RaftHost, journal_limit: ByteSize) {
    let (Ok(disk), log) = (host.disk_space(), host.stats()) else { return };
    out.gauge("ouro_data_disk_bytes", "Size of the journal's disk.", &[], disk.total_bytes as f64);
    out.gauge("ouro_data_disk_free_bytes", "Free space on the journal's disk.", &[], disk.free_bytes as f64);
    let capacity = disk.free_bytes.saturating_add(log.journal_bytes + log.journal_spare_bytes).min(journal_limit.0);
    let help = "Size that the journal can reach, within its limit and on its disk.";
    out.gauge("ouro_journal_capacity_bytes", help, &[], capacity as f64);
}

pub fn write_heads(out: &mut Exposition, signal: Signal, stats: &[ShardHeadStats]) {
    let labels = &[("signal", signal.name())];
    let sum = |value: fn(&ShardHeadStats) -> u64| stats.iter().map(value).sum::<u64>() as f64;
    out.gauge("ouro_head_rows", "Rows that are not flushed yet.", labels, sum(|s| s.rows));
    out.gauge(
        "ouro_head_raw_bytes",
        "Bytes of the rows that are not flushed yet, before compression.",
        labels,
        sum(|s| s.raw_bytes),
    );
    out.gauge("ouro_head_memory_bytes", "Memory of heads.", labels, sum(|s| s.memory_bytes));
    out.gauge("ouro_head_series", "Series in heads.", labels, sum(|s| s.series));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_those_of_the_settings() {
        let memory =
            HeadMemorySettings { heads: ByteSize::mib(3), parts: ByteSize::mib(4), in_flight: ByteSize::mib(2) };
        let mut out = Exposition::default();
        write_limits(&mut out, &memory, ByteSize::mib(1));
        let text = out.to_text();
        for (name, mib) in [("head_memory", 3), ("head_part", 4), ("ingester_in_flight", 2), ("journal", 1)] {
            let line = format!("ouro_{name}_limit_bytes {}\n", mib << 20);
            assert!(text.contains(&line), "{line} is not in {text}");
        }
    }
}
