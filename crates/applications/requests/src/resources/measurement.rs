//! Reads the series of pods and hosts. It keeps a span for each series and hour, and none of their samples.

use super::conventions::{RESOURCE_METRICS, ResourceMetric, ResourceOwner, ResourceQuantity, ResourceUser};
use super::scrapes::{PodScrapes, SCRAPE_METRIC};
use super::spans::{MeasuredSpan, spread_amount};
use super::{MeasuredResources, ResourceAmount, ResourceKey, ResourceUse};
use crate::increases::{CounterForm, CounterIncrease, read_increases};
use crate::intervals::{HOUR_MS, MAX_SAMPLE_GAP_MS};
use crate::reader::MetricReader;
use eval::source::select_series;
use model::labels::METRIC_NAME;
use model::{Labels, Matcher, SeriesSamples, TimeRange};
use querier::{QueryContext, QueryError};
use std::collections::{BTreeMap, BTreeSet, HashMap};

const START_METRIC: &str = "container_start_time_seconds";
/// A counter that rises faster is wrong. That of one core can seem to, because its scrapes take varying time.
const MAX_CORES: f64 = 1024.0;
const MAX_CORES_OF_ONE_CORE: f64 = 4.0;

/// One for each hour of the range.
type HourSpans = Vec<MeasuredSpan>;
type OwnerSpans = [MeasuredSpan; ResourceQuantity::TotalBytes as usize + 1];

struct ResourceMeasurement {
    /// Whole hours, with their ends and without their starts.
    range: TimeRange,
    /// Their amounts are cores or bytes, multiplied by milliseconds.
    accounts: BTreeMap<(ResourceUser, ResourceQuantity), BTreeMap<Labels, HourSpans>>,
    scrapes: PodScrapes,
}

pub fn read_resources(context: &QueryContext, range: TimeRange) -> Result<MeasuredResources, QueryError> {
    let read_range = TimeRange::new(range.min - MAX_SAMPLE_GAP_MS, range.max + MAX_SAMPLE_GAP_MS);
    let names = RESOURCE_METRICS.iter().map(|metric| metric.name.to_owned());
    let existing = MetricReader::new(context, read_range.max / 1000).find_existing(names, read_range.min / 1000)?;

    let mut all = ResourceMeasurement { range, accounts: BTreeMap::new(), scrapes: PodScrapes::default() };
    for metric in RESOURCE_METRICS.iter().filter(|metric| existing.contains(metric.name)) {
        let matchers = metric.build_matchers()?;
        if metric.quantity == ResourceQuantity::CpuSeconds {
            read_counters(context, metric, &matchers, &mut all)?;
            continue;
        }
        for series in select_series(context.series(), &matchers, read_range)? {
            let series = series?;
            context.check_budget()?;
            context.hold(all.estimate_bytes(&series.labels()))?;
            all.add_gauge(metric, &series);
        }
    }

    for job in BTreeSet::from_iter(all.scrapes.list_jobs().cloned()) {
        let matchers = [Matcher::equal(METRIC_NAME, SCRAPE_METRIC), Matcher::equal("job", job)];
        for series in select_series(context.series(), &matchers, range)? {
            context.check_budget()?;
            all.scrapes.add_results(&series?, range);
        }
    }
    Ok(all.add_up())
}

fn read_counters(
    context: &QueryContext,
    metric: &ResourceMetric,
    matchers: &[Matcher],
    all: &mut ResourceMeasurement,
) -> Result<(), QueryError> {
    let range = TimeRange::new(all.range.min, all.range.max + MAX_SAMPLE_GAP_MS);
    let mut first_values = HashMap::new();
    read_increases(context, matchers, CounterForm::Floats, range, MAX_SAMPLE_GAP_MS, |labels, increases| {
        context.hold(all.estimate_bytes(labels))?;
        all.add_increases(metric, labels, increases);
        if let Some(first) = increases.first().filter(|first| is_first_value(first)) {
            first_values.insert(without_metric(labels), (labels.clone(), *first));
        }
        Ok(())
    })?;
    if first_values.is_empty() || !metric.owner.is_in_namespace() {
        return Ok(());
    }

    // Each container has timestamps of its own, so only its start tells a new one from one that is seen for the first time.
    for series in select_series(context.series(), &[Matcher::equal(METRIC_NAME, START_METRIC)], range)? {
        let series = series?;
        context.check_budget()?;
        let Some((labels, first)) = first_values.get(&without_metric(&series.labels())) else { continue };
        if let Some(start_seconds) = series.values.iter().find(|value| value.is_finite()) {
            all.add_increases(
                metric,
                labels,
                &[CounterIncrease { since_ms: (start_seconds * 1000.0) as i64, ..*first }],
            );
        }
    }
    Ok(())
}

/// The time in which a counter has reached such a value is unknown.
fn is_first_value(increase: &CounterIncrease) -> bool {
    increase.since_ms == increase.time_ms - 1
}

fn without_metric(labels: &Labels) -> Labels {
    labels.without(|name| name == METRIC_NAME || name == "cpu")
}

/// Nothing is known of a longer gap between two samples.
fn is_measured(since_ms: i64, time_ms: i64) -> bool {
    (time_ms - MAX_SAMPLE_GAP_MS..time_ms).contains(&since_ms)
}

impl ResourceMeasurement {
    fn hour_count(&self) -> usize {
        ((self.range.max - self.range.min + 1) / HOUR_MS) as usize
    }

    fn estimate_bytes(&self, labels: &Labels) -> usize {
        2 * labels.packed().len() + self.hour_count() * size_of::<MeasuredSpan>()
    }

    fn find_spans(
        &mut self,
        owner: ResourceOwner,
        quantity: ResourceQuantity,
        labels: &Labels,
    ) -> Option<&mut HourSpans> {
        if owner.is_in_namespace() {
            self.scrapes.add_job(labels);
        }
        let count = self.hour_count();
        let accounts = self.accounts.entry((owner.identify(labels)?, quantity)).or_default();
        Some(accounts.entry(quantity.account_of(labels)).or_insert_with(|| vec![MeasuredSpan::EMPTY; count]))
    }

    fn add_increases(&mut self, metric: &ResourceMetric, labels: &Labels, increases: &[CounterIncrease]) {
        let range = self.range;
        let is_of_one_core = metric.owner == ResourceOwner::Host && labels.get("cpu").is_some();
        let max_cores = if is_of_one_core { MAX_CORES_OF_ONE_CORE } else { MAX_CORES };
        let trusted = increases.iter().filter(|increase| {
            let CounterIncrease { since_ms, time_ms, amount, is_doubtful } = **increase;
            is_measured(since_ms, time_ms)
                && !is_doubtful
                && !is_first_value(increase)
                && amount * 1000.0 <= max_cores * (time_ms - since_ms) as f64
        });

        let Some(used) = self.find_spans(metric.owner, ResourceQuantity::CpuSeconds, labels) else { return };
        for increase in trusted.clone() {
            spread_amount(used, range, increase.since_ms, increase.time_ms, increase.amount * 1000.0);
        }

        // A core is available while it reports.
        if is_of_one_core
            && labels.value("mode") == "user"
            && let Some(cores) = self.find_spans(metric.owner, ResourceQuantity::Cores, labels)
        {
            for &CounterIncrease { since_ms, time_ms, .. } in trusted {
                spread_amount(cores, range, since_ms, time_ms, (time_ms - since_ms) as f64);
            }
        }
    }

    fn add_gauge(&mut self, metric: &ResourceMetric, series: &SeriesSamples) {
        let range = self.range;
        let Some(hours) = self.find_spans(metric.owner, metric.quantity, &series.labels()) else { return };
        let is_valid = |value: f64| (0.0..u64::MAX as f64).contains(&value);
        for at in 1..series.values.len() {
            let since_ms = series.times[at - 1];
            let time_ms = series.times[at];
            let before = series.values[at - 1];
            // The last value holds up to a stale marker, which makes up for the time before the first.
            let after = if is_valid(series.values[at]) { series.values[at] } else { before };
            if is_valid(before) && is_measured(since_ms, time_ms) {
                spread_amount(
                    hours,
                    range,
                    since_ms,
                    time_ms,
                    f64::midpoint(before, after) * (time_ms - since_ms) as f64,
                );
            }
        }
    }

    /// Returns the hours of each namespace and host. The owner of a namespace is `Container`.
    fn merge_series(self) -> BTreeMap<(ResourceOwner, ResourceKey), Vec<OwnerSpans>> {
        let count = self.hour_count();
        let mut pods: BTreeMap<_, [HourSpans; 2]> = BTreeMap::new();
        for ((ResourceUser { owner, key, pod, .. }, quantity), accounts) in self.accounts {
            let is_whole = owner == ResourceOwner::WholePod;
            let owner = if is_whole { ResourceOwner::Container } else { owner };
            let [parts, whole] = pods.entry((owner, key, quantity, pod)).or_default();
            let hours = if is_whole { whole } else { parts };
            hours.resize(count, MeasuredSpan::EMPTY);
            for (at, hour) in hours.iter_mut().enumerate() {
                let mut spans = Vec::from_iter(accounts.values().map(|account| account[at]));
                hour.add(&MeasuredSpan::merge_accounts(&mut spans));
            }
        }

        // Both accounts of a pod can only lack something. Its own cgroup also has the last seconds of each container, and
        // is all that has a name if cAdvisor cannot reach the runtime.
        let mut owners: BTreeMap<_, Vec<OwnerSpans>> = BTreeMap::new();
        for ((owner, key, quantity, _), accounts) in pods {
            let hours = owners.entry((owner, key)).or_insert_with(|| vec![[MeasuredSpan::EMPTY; _]; count]);
            for (at, hour) in hours.iter_mut().enumerate() {
                let spans =
                    accounts.iter().filter_map(|account| account.get(at)).filter(|span| span.measured_ms() > 0.0);
                if let Some(greater) = spans.max_by(|a, b| a.amount.total_cmp(&b.amount)) {
                    hour[quantity as usize].add(greater);
                }
            }
        }
        owners
    }

    fn add_up(mut self) -> MeasuredResources {
        let first_end_ms = self.range.min - 1 + HOUR_MS;
        let scrapes = std::mem::take(&mut self.scrapes);

        // Hosts come before root cgroups, which count only in the hours in which their cluster has no host.
        let mut all = MeasuredResources::new();
        let mut hours_with_hosts = BTreeSet::new();
        for ((owner, key), hours) in self.merge_series() {
            for (at, spans) in hours.iter().enumerate() {
                let end_ms = first_end_ms + at as i64 * HOUR_MS;
                let mut used = convert_spans(spans);
                if owner.is_in_namespace() {
                    let share = scrapes.find_share(&key.cluster, at);
                    used.cpu.measured_ms *= share;
                    used.memory.measured_ms *= share;
                }
                let is_repeated =
                    owner == ResourceOwner::RootCgroup && hours_with_hosts.contains(&(key.cluster.clone(), end_ms));
                if is_repeated || used.measured_ms() == 0.0 {
                    continue;
                }
                if owner == ResourceOwner::Host {
                    hours_with_hosts.insert((key.cluster.clone(), end_ms));
                }
                all.entry(key.clone()).or_default().insert(end_ms, used);
            }
        }
        all
    }
}

fn convert_spans([cpu, cores, used_bytes, unused_bytes, total_bytes]: &OwnerSpans) -> ResourceUse {
    let capacity_during = |capacity: &MeasuredSpan, used: &MeasuredSpan| {
        if capacity.measured_ms() > 0.0 { capacity.amount * used.measured_ms() / capacity.measured_ms() } else { 0.0 }
    };
    let mut memory = *used_bytes;
    if unused_bytes.measured_ms() > 0.0 && total_bytes.measured_ms() > 0.0 {
        memory = *unused_bytes;
        memory.amount = (capacity_during(total_bytes, unused_bytes) - unused_bytes.amount).max(0.0);
    }
    ResourceUse {
        cpu: ResourceAmount {
            used: cpu.amount,
            available: capacity_during(cores, cpu),
            measured_ms: cpu.measured_ms(),
        },
        memory: ResourceAmount {
            used: memory.amount / HOUR_MS as f64,
            available: capacity_during(total_bytes, &memory) / HOUR_MS as f64,
            measured_ms: memory.measured_ms(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use querier::parse_selector;
    use std::ops::RangeInclusive;

    const MINUTE_MS: i64 = 60_000;

    /// Takes series with their minutes, and with their value or their increase in each second. Returns each name with its
    /// core minutes and byte minutes, both used and available, and its measured minutes.
    fn measure(all_series: &[(&str, RangeInclusive<i64>, f64)]) -> Vec<(String, [f64; 5])> {
        let mut all = ResourceMeasurement {
            range: TimeRange::new(1, HOUR_MS),
            accounts: BTreeMap::new(),
            scrapes: PodScrapes::default(),
        };
        for (selector, minutes, value) in all_series {
            let (name, rest) = selector.split_once('{').expect("a name");
            let matchers = parse_selector(&format!(r#"{{__name__="{name}", {rest}"#)).expect("a selector");
            let labels = Labels::from_pairs(matchers.into_iter().map(|matcher| (matcher.name, matcher.value)));
            let times = Vec::from_iter(minutes.clone().map(|minute| minute * MINUTE_MS));
            for metric in &RESOURCE_METRICS {
                let wanted = metric.build_matchers().expect("a selector");
                if !wanted.iter().all(|matcher| matcher.matches(labels.value(&matcher.name))) {
                    continue;
                }
                if metric.quantity == ResourceQuantity::CpuSeconds {
                    let increases = times.windows(2).map(|pair| CounterIncrease {
                        since_ms: pair[0],
                        time_ms: pair[1],
                        amount: 60.0 * value,
                        is_doubtful: false,
                    });
                    all.add_increases(metric, &labels, &Vec::from_iter(increases));
                } else {
                    let values = vec![*value; times.len()];
                    let series = SeriesSamples::new(labels.clone());
                    all.add_gauge(metric, &SeriesSamples { times: times.clone().into(), values, ..series });
                }
            }
        }

        let mut found = Vec::new();
        for (key, hours) in all.add_up() {
            let used @ ResourceUse { cpu, memory } = hours[&HOUR_MS];
            let minutes = [
                cpu.used / 6e4,
                cpu.available / 6e4,
                memory.used * 60.0,
                memory.available * 60.0,
                used.measured_ms() / 6e4,
            ];
            found.push((key.to_string(), minutes.map(f64::round)));
        }
        found
    }

    #[test]
    fn a_container_counts_once() {
        let series = |metric: &str, more: &str| format!(r#"container_{metric}{{namespace="shop", pod="web", {more}}}"#);
        let [cpu, memory] = ["cpu_usage_seconds_total", "memory_working_set_bytes"];
        let found = measure(&[
            (&series(cpu, r#"container="app", id="/first""#), 0..=30, 1.0),
            (&series(cpu, r#"container="app", id="/second""#), 30..=60, 2.0),
            (&series(memory, r#"container="app", id="/first""#), 0..=35, 100.0),
            (&series(memory, r#"container="app", id="/second""#), 30..=60, 100.0),
            (&series(cpu, r#"container="sidecar""#), 10..=12, 1.0),
            (&series(cpu, r#"container="app", cluster="eu""#), 0..=20, 1.0),
            // None of these adds anything.
            (&series(cpu, r#"container="app", metrics_path="/metrics/resource""#), 5..=60, 1.5),
            (&series(memory, r#"container="app", replica="b""#), 0..=20, 100.0),
            (&series(cpu, r#"id="/pod""#), 0..=60, 1.5),
            (&series(cpu, r#"id="/pod/sandbox", image="pause""#), 0..=60, 2.0),
            (&series(cpu, r#"container="POD""#), 0..=60, 2.0),
            (&series(cpu, r#"container="broken""#), 0..=60, 1e9),
            (&series(memory, r#"container="broken""#), 0..=60, -1.0),
        ]);
        assert_eq!(
            found,
            [("shop".into(), [92.0, 0.0, 6000.0, 0.0, 60.0]), ("eu/shop".into(), [20.0, 0.0, 0.0, 0.0, 20.0])]
        );
    }

    #[test]
    fn a_pod_counts_whole_if_its_containers_lack_something() {
        let found = measure(&[
            (r#"container_cpu_usage_seconds_total{namespace="shop", pod="a", container="app"}"#, 0..=60, 0.0),
            (r#"container_cpu_usage_seconds_total{namespace="shop", pod="a", job="one"}"#, 0..=60, 1.0),
            (r#"container_cpu_usage_seconds_total{namespace="shop", pod="a", job="two"}"#, 0..=60, 1.0),
            (r#"container_cpu_usage_seconds_total{namespace="shop", pod="b", container="app"}"#, 0..=60, 2.0),
            (r#"container_memory_working_set_bytes{namespace="shop", pod="a"}"#, 0..=60, 10.0),
        ]);
        assert_eq!(found, [("shop".into(), [180.0, 0.0, 600.0, 0.0, 60.0])]);
    }

    #[test]
    fn a_host_has_the_capacity_of_its_measured_time() {
        let of_cadvisor = [
            (r#"container_cpu_usage_seconds_total{id="/", instance="a:10250"}"#, 0..=60, 1.0),
            (r#"machine_cpu_cores{instance="a:10250"}"#, 0..=60, 4.0),
            (r#"machine_memory_bytes{instance="a:10250"}"#, 0..=60, 100.0),
        ];
        assert_eq!(measure(&of_cadvisor), [("a:10250".into(), [60.0, 240.0, 0.0, 0.0, 60.0])]);

        let of_node_exporter = [
            (r#"node_cpu_seconds_total{instance="a", cpu="0", mode="user"}"#, 0..=30, 0.5),
            (r#"node_cpu_seconds_total{instance="a", cpu="1", mode="user"}"#, 0..=30, 0.0),
            (r#"node_cpu_seconds_total{instance="a", cpu="1", mode="system"}"#, 0..=30, 0.1),
            (r#"node_cpu_seconds_total{instance="a", cpu="1", mode="idle"}"#, 0..=30, 0.8),
            (r#"node_cpu_seconds_total{instance="a", cpu="1", mode="steal"}"#, 0..=30, 0.1),
            (r#"node_memory_MemTotal_bytes{instance="a"}"#, 0..=60, 100.0),
            (r#"node_memory_MemAvailable_bytes{instance="a"}"#, 0..=30, 70.0),
        ];
        let found = measure(&[&of_cadvisor[..], &of_node_exporter].concat());
        assert_eq!(found, [("a".into(), [18.0, 60.0, 900.0, 3000.0, 30.0])]);
    }
}
