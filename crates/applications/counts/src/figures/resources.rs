//! The stored hours of namespaces and hosts: how a measurement changes them, and their sums.

use super::answer::{HOUR_MS, TenantFigures};
use super::changes::add_differences;
use super::grid::FigureGrid;
use super::hours::{HourSamples, copy_samples};
use crate::blocks::CountSample;
use model::labels::METRIC_NAME;
use model::{Labels, QueryMemory, SeriesSamples, TimeRange};
use querier::QueryError;
use querier::figure_names::RESOURCE_METRIC_NAMES;
use requests::{MeasuredResources, ResourceAmount, ResourceKey, ResourceKind, ResourceUse};
use std::collections::{BTreeMap, BTreeSet};

const CLUSTER_LABEL: &str = "cluster";

type ResourceSamples = HourSamples<{ RESOURCE_METRIC_NAMES.len() }>;

/// Each list has an item for each step.
#[derive(Debug, Default)]
pub struct TenantResources {
    /// Has no applications, and says how complete the figures are.
    pub limits: TenantFigures,
    pub steps: ResourceSteps,
}

#[derive(Debug, Default)]
pub struct ResourceSteps {
    pub by_key: BTreeMap<ResourceKey, Vec<ResourceUse>>,
    /// For each kind and cluster, the milliseconds in which any of its namespaces or hosts reported processor time, and
    /// those in which any reported memory.
    pub reported_ms: BTreeMap<(ResourceKind, String), Vec<[f64; 2]>>,
}

impl ResourceSteps {
    /// Adds the stored hours with these ends, and charges new keys to `memory`.
    pub(super) fn add_hours(
        &mut self,
        grid: FigureGrid,
        stored: &[SeriesSamples],
        ends: TimeRange,
        memory: &QueryMemory,
    ) -> Result<(), QueryError> {
        let count = ((grid.end_ms - grid.start_ms) / grid.step_ms) as usize;
        let step_of = |at: usize| ((ends.min + (at as i64 - 1) * HOUR_MS - grid.start_ms) / grid.step_ms) as usize;

        let mut longest_ms: BTreeMap<_, Vec<[f64; 2]>> = BTreeMap::new();
        for (key, series) in group_by_key(stored) {
            if !self.by_key.contains_key(&key) {
                memory.charge((key.name.len() + count * size_of::<ResourceUse>()) as u64)?;
            }
            let hours = read_hours(&series, ends);
            let longest =
                longest_ms.entry((key.kind, key.cluster.clone())).or_insert_with(|| vec![[0.0; 2]; hours.len()]);
            let steps = self.by_key.entry(key).or_insert_with(|| vec![ResourceUse::default(); count]);
            for (at, hour) in hours.iter().map(decode_hour).enumerate() {
                steps[step_of(at)].add(&hour);
                let [cpu_ms, memory_ms] = longest[at];
                longest[at] = [cpu_ms.max(hour.cpu.measured_ms), memory_ms.max(hour.memory.measured_ms)];
            }
        }

        for (group, hours) in longest_ms {
            let steps = self.reported_ms.entry(group).or_insert_with(|| vec![[0.0; 2]; count]);
            for (at, [cpu_ms, memory_ms]) in hours.into_iter().enumerate() {
                let sums = &mut steps[step_of(at)];
                *sums = [sums[0] + cpu_ms, sums[1] + memory_ms];
            }
        }
        Ok(())
    }
}

/// Only the hours with the ends `with_all_samples` can fall. Others may have lost rows since they were stored.
pub fn list_resource_changes(
    stored: &[SeriesSamples],
    measured: &MeasuredResources,
    with_all_samples: TimeRange,
    ends: TimeRange,
) -> Vec<CountSample> {
    let mut keys = group_by_key(stored);
    for key in measured.keys() {
        keys.entry(key.clone()).or_default();
    }
    let hosts = measured.iter().filter(|(key, _)| key.kind == ResourceKind::Host);
    let hours_with_hosts =
        BTreeSet::from_iter(hosts.flat_map(|(key, hours)| hours.keys().map(|end_ms| (&key.cluster, *end_ms))));

    let mut changes = Vec::new();
    for (key, series) in &keys {
        let before = read_hours(series, ends);
        let mut after = before.clone();
        for (end_ms, samples) in (ends.min..).step_by(HOUR_MS as usize).zip(&mut after) {
            let is_whole = with_all_samples.contains(end_ms);
            if let Some(found) = measured.get(key).and_then(|hours| hours.get(&end_ms)) {
                update_hour(samples, found, is_whole);
            } else if is_whole && key.kind == ResourceKind::Host && hours_with_hosts.contains(&(&key.cluster, end_ms)) {
                // Late samples of node exporter have taken the place of cAdvisor's account, under another name.
                *samples = HourSamples::EMPTY;
            }
        }
        add_differences(Some(&before), &after, |metric| build_labels(key, metric), ends, &mut changes);
    }
    changes
}

fn update_hour(samples: &mut ResourceSamples, found: &ResourceUse, is_whole: bool) {
    let mut hour = decode_hour(samples);
    for (old, new) in [(&mut hour.cpu, found.cpu), (&mut hour.memory, found.memory)] {
        if is_whole || (new.measured_ms >= old.measured_ms && new.used.round() >= old.used) {
            *old = new;
        }
    }
    *samples = encode_hour(&hour);
}

fn label_of(kind: ResourceKind) -> &'static str {
    match kind {
        ResourceKind::Namespace => "namespace",
        ResourceKind::Host => "host",
    }
}

fn build_labels(key: &ResourceKey, metric: usize) -> Labels {
    let pairs =
        [(METRIC_NAME, RESOURCE_METRIC_NAMES[metric]), (label_of(key.kind), &key.name), (CLUSTER_LABEL, &key.cluster)];
    Labels::from_pairs(pairs.into_iter().filter(|(_, value)| !value.is_empty()))
}

/// Returns each series with the position of its metric, and leaves out those of other metrics.
fn group_by_key(all: &[SeriesSamples]) -> BTreeMap<ResourceKey, Vec<(usize, &SeriesSamples)>> {
    let mut groups: BTreeMap<ResourceKey, Vec<_>> = BTreeMap::new();
    for series in all {
        let labels = series.labels();
        let Some(metric) = RESOURCE_METRIC_NAMES.iter().position(|name| *name == labels.metric_name()) else {
            continue;
        };
        for kind in [ResourceKind::Namespace, ResourceKind::Host] {
            if let Some(name) = labels.get(label_of(kind)) {
                let key = ResourceKey { kind, cluster: labels.value(CLUSTER_LABEL).to_owned(), name: name.to_owned() };
                groups.entry(key).or_default().push((metric, series));
            }
        }
    }
    groups
}

fn read_hours(all: &[(usize, &SeriesSamples)], ends: TimeRange) -> Vec<ResourceSamples> {
    let mut hours = vec![HourSamples::EMPTY; ((ends.max - ends.min) / HOUR_MS + 1) as usize];
    for (metric, series) in all {
        copy_samples(series, ends, *metric, &mut hours);
    }
    hours
}

fn decode_hour(samples: &ResourceSamples) -> ResourceUse {
    let [cpu, memory] = [0, 3].map(|first: usize| ResourceAmount {
        used: samples.value(first),
        available: samples.value(first + 1),
        measured_ms: samples.value(first + 2),
    });
    ResourceUse { cpu, memory }
}

fn encode_hour(hour: &ResourceUse) -> ResourceSamples {
    let mut samples = HourSamples::EMPTY;
    let values = [hour.cpu, hour.memory].map(|amount| [amount.used, amount.available, amount.measured_ms]);
    for (metric, value) in values.as_flattened().iter().enumerate() {
        samples.set_unless_zero(metric, *value);
    }
    samples
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENDS: TimeRange = TimeRange { min: HOUR_MS, max: HOUR_MS };

    fn measure(name: &str, used: f64, measured_ms: f64) -> MeasuredResources {
        let key = ResourceKey { kind: ResourceKind::Host, cluster: String::new(), name: name.into() };
        let hour = ResourceUse { cpu: ResourceAmount { used, available: 0.0, measured_ms }, ..ResourceUse::default() };
        [(key, [(HOUR_MS, hour)].into())].into()
    }

    #[test]
    fn late_rows_correct_an_hour_and_expiry_does_not() {
        let first = list_resource_changes(&[], &measure("a", 50.0, 100.0), TimeRange::EMPTY, ENDS);
        let stored = Vec::from_iter(first.into_iter().map(|sample| SeriesSamples {
            times: vec![sample.time_ms].into(),
            values: vec![sample.value],
            ..SeriesSamples::new(sample.labels)
        }));
        for (measured, with_all_samples, expected) in [
            (measure("a", 50.0, 100.0), ENDS, vec![]),
            (MeasuredResources::new(), ENDS, vec![]),
            (measure("a", 70.0, 130.0), TimeRange::EMPTY, vec![20.0, 30.0]),
            (measure("a", 40.0, 100.0), ENDS, vec![-10.0]),
            (measure("a", 40.0, 100.0), TimeRange::EMPTY, vec![]),
            (measure("b", 7.0, 9.0), TimeRange::EMPTY, vec![7.0, 9.0]),
            // The samples of the other name are subtracted.
            (measure("b", 7.0, 9.0), ENDS, vec![50.0, 100.0, 7.0, 9.0]),
        ] {
            let changes = list_resource_changes(&stored, &measured, with_all_samples, ENDS);
            assert_eq!(Vec::from_iter(changes.iter().map(|change| change.value)), expected, "{measured:?}");
        }
    }
}
