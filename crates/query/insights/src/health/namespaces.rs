//! Finds the applications whose access lines come from several namespaces.

use super::SummarizedStream;
use crate::summary::LogSummary;
use model::Labels;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use wire::discover::SERVICE_NAME;

/// The labels that name the namespace of a stream, the best first.
pub const NAMESPACE_LABELS: [&str; 3] = ["service_namespace", "namespace", "k8s_namespace_name"];

pub fn namespace_of(stream: &Labels) -> Option<&str> {
    NAMESPACE_LABELS.iter().find_map(|name| stream.get(name))
}

/// Those that are `split` already need only one namespace: the others may have fallen silent.
pub fn list_namesakes(summaries: &[Arc<LogSummary>], split: &BTreeSet<&str>) -> BTreeSet<String> {
    let mut first_namespaces = BTreeMap::new();
    let mut namesakes = split.clone();
    let mut serving = BTreeSet::new();
    for stream in summaries.iter().flat_map(|summary| SummarizedStream::list(summary)) {
        let (Some(name), Some(namespace)) = (stream.labels.get(SERVICE_NAME), namespace_of(stream.labels)) else {
            continue;
        };
        if *first_namespaces.entry(name).or_insert(namespace) != namespace {
            namesakes.insert(name);
        }
        if stream.totals.counts.iter().any(|(_, totals)| totals.requests.all > 0.0) {
            serving.insert(name);
        }
    }
    namesakes.intersection(&serving).map(|name| (*name).to_owned()).collect()
}
