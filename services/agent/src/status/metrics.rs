//! The agent's own metrics.

use super::snapshot::{StatusSnapshot, tenant_name};
use agent_core::status::SourceReport;
use std::collections::BTreeMap;
use telemetry::Exposition;

/// The metrics whose number does not grow with that of files and targets.
pub fn summarize(snapshot: &StatusSnapshot) -> Exposition {
    let mut out = Exposition::default();
    telemetry::write_process_metrics(&mut out);
    out.counter("ouro_agent_sent_lines_total", "Lines that a server has stored.", &[], snapshot.sent_lines);
    out.counter("ouro_agent_sent_samples_total", "Samples that a server has stored.", &[], snapshot.sent_samples);
    out.counter("ouro_agent_sent_spans_total", "Spans that a server has stored.", &[], snapshot.sent_spans);
    out.counter("ouro_agent_filtered_lines_total", "Lines that stages have dropped.", &[], snapshot.filtered_lines);
    for loss in &snapshot.losses {
        let labels = [("tenant", tenant_name(&loss.tenant)), ("reason", loss.reason)];
        out.counter("ouro_agent_losses_total", "How often the agent lost something.", &labels, loss.events);
        out.counter(
            "ouro_agent_lost_rows_total",
            "Lost lines, samples and spans, where their number is known.",
            &labels,
            loss.rows,
        );
        out.counter("ouro_agent_lost_bytes_total", "Lost bytes that were never split into rows.", &labels, loss.bytes);
    }
    write_queues(snapshot, &mut out);
    for sources in snapshot.sources.chunk_by(|a, b| a.kind == b.kind) {
        let labels = [("kind", sources[0].kind)];
        let failing = sources.iter().filter(|source| source.current_error().is_some()).count();
        let lag_bytes: u64 = sources.iter().map(|source| source.lag_bytes).sum();
        out.gauge("ouro_agent_sources", "Files, targets and other sources.", &labels, sources.len() as f64);
        out.gauge("ouro_agent_sources_failing", "Sources whose last attempt failed.", &labels, failing as f64);
        out.gauge("ouro_agent_lag_bytes", "Bytes that are written and not read yet.", &labels, lag_bytes as f64);
    }
    out
}

fn write_queues(snapshot: &StatusSnapshot, out: &mut Exposition) {
    let is_failing = f64::from(snapshot.disk.error.is_some());
    let memory_bytes = snapshot.disk.memory_bytes as f64;
    out.gauge("ouro_agent_disk_failing", "1 while the queue cannot be written to disk.", &[], is_failing);
    out.gauge("ouro_agent_queue_memory_bytes", "Requests that wait only in memory.", &[], memory_bytes);

    // The default tenant is always there, so that a dashboard shows a zero instead of no data.
    let mut tenants = BTreeMap::new();
    tenants.insert("", Vec::new());
    snapshot.queues.iter().for_each(|queue| tenants.entry(tenant_name(&queue.tenant)).or_default().push(queue));
    for (tenant, queues) in tenants {
        let labels = [("tenant", tenant)];
        let bytes: u64 = queues.iter().map(|queue| queue.bytes).sum();
        let age = queues.iter().map(|queue| snapshot.queue_age_seconds(queue)).max().unwrap_or(0);
        let full = queues.iter().filter(|queue| queue.is_full).count();
        out.gauge("ouro_agent_queue_bytes", "Requests that wait to be sent.", &labels, bytes as f64);
        out.gauge("ouro_agent_queue_age_seconds", "How long the oldest request has waited.", &labels, age as f64);
        out.gauge("ouro_agent_queues_full", "Queues that pause their files or drop rows.", &labels, full as f64);
    }
}

/// Adds the series of each source, which only `/metrics` has.
pub fn write_sources(snapshot: &StatusSnapshot, out: &mut Exposition) {
    let mut by_labels: BTreeMap<_, Vec<&SourceReport>> = BTreeMap::new();
    for source in &snapshot.sources {
        let tenant = tenant_name(&source.tenant);
        let labels = [("kind", source.kind), ("source_job", &source.job), ("source", &source.name), ("tenant", tenant)];
        by_labels.entry(labels).or_default().push(source);
    }
    for (labels, sources) in by_labels {
        let rows = sources.iter().map(|source| source.rows).sum();
        let lag_bytes: u64 = sources.iter().map(|source| source.lag_bytes).sum();
        out.counter("ouro_agent_source_rows_total", "Lines, samples or spans that a source has read.", &labels, rows);
        out.gauge("ouro_agent_source_lag_bytes", "Bytes of a source that are not read yet.", &labels, lag_bytes as f64);
        if let Some(error) = sources.iter().find_map(|source| source.current_error()) {
            let labels = [&labels[..], &[("error", &error.text)]].concat();
            out.gauge("ouro_agent_source_error", "1 while a source fails, with its last error.", &labels, 1.0);
        }
    }
}
