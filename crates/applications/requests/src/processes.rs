//! The metrics that say whether targets and containers run.

use crate::conditions::{self, ConditionReader, in_seconds};
use crate::reader::{MetricReader, match_labels};
use insights::ProcessSignal::{EndedByMemory, MemoryKills, Probe, Restarts, Scrape, StartTime, Waiting};
use insights::{ProcessSeries, ProcessSignal, SecondsInterval};
use querier::{QueryContext, QueryError};

/// All series are read for this time. A few whose trouble began in its first third are read for the whole history.
const RECENT_SECONDS: i64 = 45 * 60;
const MAX_LONG_READS: usize = 20;

/// The name of a metric, matchers for it, and its meaning.
const PROCESS_METRICS: [(&str, &str, ProcessSignal); 18] = [
    ("up", "", Scrape),
    ("probe_success", "", Probe),
    ("pg_up", "", Probe),
    ("pgbouncer_up", "", Probe),
    ("mysql_up", "", Probe),
    ("mongodb_up", "", Probe),
    ("redis_up", "", Probe),
    ("memcached_up", "", Probe),
    ("nginx_up", "", Probe),
    ("apache_up", "", Probe),
    ("haproxy_up", "", Probe),
    ("phpfpm_up", "", Probe),
    ("process_start_time_seconds", "", StartTime),
    ("container_start_time_seconds", r#"container!="POD", "#, StartTime),
    ("container_oom_events_total", "", MemoryKills),
    ("kube_pod_container_status_restarts_total", "", Restarts),
    ("kube_pod_container_status_last_terminated_reason", r#"reason="OOMKilled", "#, EndedByMemory),
    ("kube_pod_container_status_waiting_reason", r#"reason!~"ContainerCreating|PodInitializing", "#, Waiting),
];

/// Returns the series of all targets and containers, and those of troubled hosts, up to the Unix second `now`.
pub fn measure_processes(context: &QueryContext, now: i64) -> Result<Vec<ProcessSeries>, QueryError> {
    let metrics = MetricReader::new(context, now);
    let recent = SecondsInterval { start: now - RECENT_SECONDS, end: now };
    let names = PROCESS_METRICS.iter().map(|(name, ..)| *name).chain(conditions::list_metrics());
    let existing = metrics.find_existing(names.map(str::to_owned), recent.start)?;
    let mut all = Vec::new();
    let mut long_reads = 0;

    for (metric, filter, signal) in PROCESS_METRICS.into_iter().filter(|(name, ..)| existing.contains(*name)) {
        let is_of_container = metric.contains("container_");
        for found in metrics.read_range(&format_query(metric, filter, signal), recent, 60)? {
            let labels = found.labels();
            context.hold(labels.packed().len() + size_of_val(&*found.points))?;
            let mut series = ProcessSeries {
                metric,
                signal,
                is_of_container,
                labels,
                points: in_seconds(&found.points),
                cause: None,
            };

            let is_old = series.trouble_since(now).is_some_and(|since| since < recent.start + RECENT_SECONDS / 3);
            if is_old && long_reads < MAX_LONG_READS {
                long_reads += 1;
                let matchers = filter.to_owned() + &match_labels(&["job", "instance", "pod"], &series.labels);
                let history = metrics.read_minutes(&format_query(metric, &matchers, signal))?;
                if let Some(whole) = history.iter().find(|whole| whole.labels() == series.labels) {
                    series.points = in_seconds(&whole.points);
                }
            }
            all.push(series);
        }
    }

    let conditions = ConditionReader { metrics: &metrics, existing: &existing };
    conditions.add_troubled_series(&mut all)?;
    conditions.add_causes(&mut all)?;
    Ok(all)
}

fn format_query(metric: &str, matchers: &str, signal: ProcessSignal) -> String {
    // A process that lives for seconds has stale series at most times.
    let select = |more: &str| match signal {
        StartTime => format!("max_over_time({metric}{{{more}{matchers}}}[2m])"),
        _ => format!("{metric}{{{more}{matchers}}}"),
    };
    if !metric.starts_with("container_") {
        return select("");
    }

    // cAdvisor has new series for each run of a container in a pod.
    let [in_pods, others] = [r#"pod!="", "#, r#"pod="", "#].map(select);
    format!("max by (job, instance, namespace, pod, container) ({in_pods}) or max by (job, instance, name) ({others})")
}
