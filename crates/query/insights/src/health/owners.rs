//! Finds the application that a target or a container belongs to.

use super::SummarizedStream;
use super::measured::{ProcessSeries, ProcessSignal};
use hashbrown::{HashMap, HashSet};
use model::Labels;
use serde::{Deserialize, Serialize};
use wire::discover::SERVICE_NAME;

const NAMESPACE_LABELS: [&str; 3] = ["exported_namespace", "namespace", "k8s_namespace_name"];
/// Labels of a target that may name its application, the best first.
const NAME_LABELS: [&str; 5] = ["app", "application", "service", "job", "instance"];
/// Kubernetes draws the suffixes of pods' names from these, and numbers those of a StatefulSet.
const SUFFIX_CHARACTERS: &str = "bcdfghjklmnpqrstvwxz0123456789";
const MIN_SUFFIX_BYTES: usize = 5;
const MAX_PLACES: usize = 32;

/// The namespaces, workloads and containers that an application has logged from, the latest last.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ApplicationPlaces(Vec<[String; 3]>);

impl ApplicationPlaces {
    pub fn add(&mut self, streams: &[SummarizedStream<'_>]) {
        let mut last_lines = HashMap::new();
        for stream in streams {
            let last_ns = last_lines.entry(container_of(stream.labels)).or_insert(i64::MIN);
            *last_ns = stream.own_times.max.max(*last_ns);
        }
        let mut places = Vec::from_iter(last_lines.into_iter().filter(|(place, _)| *place != [""; 3]));
        places.sort_unstable_by_key(|(place, last_ns)| (*last_ns, *place));

        for (place, _) in &places[places.len().saturating_sub(MAX_PLACES)..] {
            self.0.retain(|known| known != place);
            self.0.push(place.map(str::to_owned));
        }
        self.0.drain(..self.0.len().saturating_sub(MAX_PLACES));
    }

    pub fn memory_bytes(&self) -> usize {
        self.0.iter().flatten().map(|name| size_of::<String>() + name.len()).sum()
    }

    /// If it runs in several, the first by name.
    pub fn find_namespace(&self, processes: &[&ProcessSeries]) -> Option<String> {
        let of_processes = processes.iter().map(|series| container_of(&series.labels)[0]);
        let all = self.0.iter().map(|[namespace, ..]| namespace.as_str()).chain(of_processes);
        all.filter(|namespace| !namespace.is_empty()).min().map(str::to_owned)
    }
}

/// `'s` is the lifetime of names, and `'p` that of places.
#[derive(Default)]
pub struct ProcessOwners<'s, 'p> {
    names: HashSet<&'s str>,
    /// By namespace, workload and container. Each of these can be empty.
    containers: HashMap<[&'p str; 3], &'s str>,
}

impl<'s: 'p, 'p> ProcessOwners<'s, 'p> {
    pub fn add_application(&mut self, name: &'s str, places: &'p ApplicationPlaces) {
        self.names.insert(name);
        for [namespace, workload, container] in places.0.iter().map(|place| place.each_ref().map(String::as_str)) {
            self.containers.insert([namespace, workload, container], name);
            if !workload.is_empty() {
                self.containers.entry([namespace, workload, ""]).or_insert(name);
            }
        }
    }

    /// A workload that has never started has no lines, but the agent states which name they will have.
    pub fn add_unstarted_pods(&mut self, all: &'s [ProcessSeries]) {
        for series in all.iter().filter(|series| series.signal == ProcessSignal::StartFailure) {
            if let Some(name) = series.labels.get(SERVICE_NAME) {
                self.containers.entry(container_of(&series.labels)).or_insert(name);
            }
        }
    }

    /// Returns the name of a known application, or else a name for a new one.
    pub fn owner_of(&self, series: &'s ProcessSeries) -> Option<&'s str> {
        let labels = &series.labels;
        let place @ [namespace, workload, container] = container_of(labels);
        let places = [place, [namespace, workload, ""], [namespace, "", container]];
        let mut places = places.iter().filter(|[_, workload, container]| !workload.is_empty() || !container.is_empty());
        let by_logs = places.find_map(|place| self.containers.get(place).copied());
        let is_known = |name: &&str| self.names.contains(name);

        // The other labels of these series are those of their exporter.
        if series.is_of_container {
            let mut names = [workload, container].into_iter().filter(|name| !name.is_empty());
            return by_logs.or_else(|| names.clone().find(is_known)).or_else(|| names.next());
        }

        let mut names = NAME_LABELS.iter().filter_map(|name| labels.get(name));
        let job = labels.get("job").and_then(|job| job.rsplit('/').next());
        labels
            .get(SERVICE_NAME)
            .or(by_logs)
            .or_else(|| names.clone().chain(job).find(is_known))
            .or_else(|| host_of(series.probed_url()?))
            .or_else(|| names.next()?.rsplit('/').next())
            .filter(|name| !name.is_empty())
    }
}

/// Leaves out the credentials that a URL may have.
fn host_of(url: &str) -> Option<&str> {
    url.split('/').nth(2)?.rsplit('@').next()
}

/// Namespace, workload and container. cAdvisor has the name of a Docker container in `name`.
fn container_of(labels: &Labels) -> [&str; 3] {
    let first = |names: &[&str]| names.iter().find_map(|name| labels.get(name)).unwrap_or_default();
    [
        first(&NAMESPACE_LABELS),
        workload_of(first(&["exported_pod", "pod", "pod_name", "k8s_pod_name"])),
        first(&["exported_container", "container", "container_name", "k8s_container_name", "name"]),
    ]
}

/// A pod that cannot start has no lines, but its predecessors have.
fn workload_of(mut pod: &str) -> &str {
    while let Some((rest, suffix)) = pod.rsplit_once('-')
        && suffix.chars().all(|letter| SUFFIX_CHARACTERS.contains(letter))
        && (suffix.len() >= MIN_SUFFIX_BYTES || suffix.parse::<u32>().is_ok())
    {
        pod = rest;
    }
    pod
}
