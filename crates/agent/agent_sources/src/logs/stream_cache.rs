//! Finds the stream of each line of a source whose lines have labels of their own.

use agent_core::context::{LogStream, SourceContext, TenantPolicy};
use log_stages::LogJob;
use model::{Labels, LabelsBuilder};
use std::collections::HashMap;
use tenancy::RelabelAction;

/// The cache is emptied at this size, because senders choose the labels.
const MAX_CACHE_BYTES: usize = 1 << 20;
const ENTRY_OVERHEAD_BYTES: usize = 128;

pub struct StreamCache {
    job: LogJob,
    job_labels: Labels,
    tenants: TenantPolicy,
    /// The labels that the job's rules read; `None` if they may read any.
    used_names: Option<Vec<String>>,
    /// `None` for labels that the rules drop.
    streams: HashMap<Vec<u8>, Option<LogStream>>,
    cache_bytes: usize,
    key: Vec<u8>,
}

impl StreamCache {
    pub fn new(job: &LogJob, job_labels: &Labels, context: &SourceContext) -> StreamCache {
        let rules = job.relabel_settings();
        let names = rules.iter().flat_map(|rule| rule.source_labels.iter().chain([&rule.target_label]));
        let maps_labels = rules.iter().any(|rule| rule.action == RelabelAction::LabelMap);
        StreamCache {
            job: job.clone(),
            job_labels: job_labels.clone(),
            tenants: context.tenants.clone(),
            used_names: (!maps_labels).then(|| names.filter(|name| name.starts_with("__")).cloned().collect()),
            streams: HashMap::new(),
            cache_bytes: 0,
            key: Vec::new(),
        }
    }

    /// Whether the internal label `prefix` + `name`, in any case, can affect a stream. Leave out the others: labels
    /// such as a process id would make the cache useless.
    pub fn uses_label(&self, prefix: &str, name: &str) -> bool {
        let is_same = |used: &String| used.strip_prefix(prefix).is_some_and(|used| used.eq_ignore_ascii_case(name));
        self.used_names.as_ref().is_none_or(|names| names.iter().any(is_same))
    }

    /// Returns `None` if the line is dropped. The job's own labels take precedence over `labels`.
    pub fn stream_of<N: AsRef<str>, V: AsRef<str>>(&mut self, labels: &[(N, V)]) -> Option<&LogStream> {
        self.key.clear();
        for text in labels.iter().flat_map(|(name, value)| [name.as_ref(), value.as_ref()]) {
            self.key.extend_from_slice(text.as_bytes());
            // No UTF-8 text has this byte.
            self.key.push(0xff);
        }
        if !self.streams.contains_key(&self.key) {
            self.insert(labels.iter().map(|(name, value)| (name.as_ref(), value.as_ref())).collect());
        }
        self.streams.get(&self.key)?.as_ref()
    }

    fn insert(&mut self, labels: Vec<(&str, &str)>) {
        let mut discovered = LabelsBuilder::default();
        for (name, value) in labels.into_iter().chain(&self.job_labels) {
            discovered.set(name, value);
        }
        let stream = self.job.stream_of(&discovered.build(), &self.tenants).ok().map(|(stream, _)| stream);
        if self.cache_bytes >= MAX_CACHE_BYTES {
            self.streams.clear();
            self.cache_bytes = 0;
        }
        let stream_bytes = stream.as_ref().map_or(0, |stream| stream.labels.packed().len());
        self.cache_bytes += self.key.len() + stream_bytes + ENTRY_OVERHEAD_BYTES;
        self.streams.insert(self.key.clone(), stream);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use agent_core::config::ConfigFile;
    use source_fixture::AgentFixture;

    #[tokio::test]
    async fn the_cache_is_bounded_and_knows_the_labels_of_the_rules() {
        let fixture = AgentFixture::start().await;
        let text = "{job_name: a, relabel_configs: [{source_labels: [__from], regex: debug, action: drop}]}";
        let job = LogJob::read(&ConfigFile::parse("job.yaml", text).root());
        let mut cache = StreamCache::new(&job, &Labels::from_pairs([("job", "a")]), &fixture.context);
        assert!(cache.uses_label("__", "FROM") && !cache.uses_label("__", "pid"));
        let padding = "x".repeat(1000);
        for number in 0..3000 {
            assert!(cache.stream_of(&[("__from", number.to_string()), ("__other", padding.clone())]).is_some());
        }
        assert!(cache.streams.len() <= MAX_CACHE_BYTES / padding.len());
        assert_eq!(cache.stream_of(&[("__from", "debug")]), None);
    }
}
