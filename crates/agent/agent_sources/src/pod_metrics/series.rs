//! Writes series that the agent computes itself, and a staleness marker for each that ends.

use agent_core::context::{SAMPLE_BATCH_BYTES, SampleRequest, SourceContext};
use model::labels::METRIC_NAME;
use model::rows::STALE_NAN_BITS;
use model::{Labels, LabelsBuilder, TenantId};
use std::collections::HashMap;
use std::time::Duration;

/// After a reload, a job has twice this long to continue the series of its predecessor.
const HANDOVER_INTERVAL: Duration = Duration::from_secs(30);

/// A series and its tenant; `None` is the default tenant.
pub type SeriesKey = (Option<TenantId>, Labels);

/// All series of a job at one moment.
#[derive(Debug, Default)]
pub struct ObjectSeriesSet {
    pub values: HashMap<SeriesKey, f64>,
    /// Samples that were taken since the last set, oldest first, with times in Unix milliseconds.
    pub earlier: HashMap<SeriesKey, Vec<(i64, f64)>>,
}

/// Adds the series of one object, which share a tenant and some labels.
pub struct ObjectSeries<'s> {
    set: &'s mut ObjectSeriesSet,
    tenant: Option<TenantId>,
    shared: LabelsBuilder,
}

impl ObjectSeriesSet {
    pub fn object(&mut self, tenant: Option<TenantId>, shared: &[(&str, &str)]) -> ObjectSeries<'_> {
        let shared = LabelsBuilder::from(&Labels::from_pairs(shared.iter().copied()));
        ObjectSeries { set: self, tenant, shared }
    }

    /// The series as sorted lines of tenant, labels and value.
    #[cfg(test)]
    pub fn lines(&self, name: &str, hidden_labels: &[&str]) -> Vec<String> {
        let describe = |((tenant, labels), value): (&SeriesKey, &f64)| {
            let tenant = tenant.as_ref().map_or("-".to_owned(), TenantId::to_string);
            let shown = labels.iter().filter(|(name, _)| *name != METRIC_NAME && !hidden_labels.contains(name));
            let pairs: Vec<String> = shown.map(|(name, value)| format!("{name}={value}")).collect();
            format!("{tenant} {} {value}", pairs.join(","))
        };
        let named = self.values.iter().filter(|((_, labels), _)| labels.metric_name() == name);
        let mut lines: Vec<String> = named.map(describe).collect();
        lines.sort();
        lines
    }
}

impl ObjectSeries<'_> {
    pub fn add(&mut self, name: &str, labels: &[(&str, &str)], value: impl Into<f64>) {
        let mut all = self.shared.clone();
        all.set(METRIC_NAME, name);
        for (name, value) in labels {
            all.set(*name, *value);
        }
        self.set.values.insert((self.tenant.clone(), all.build()), value.into());
    }
}

/// Remembers the last set. Its series end with it only at a reload: they go on after a restart, or at another agent.
pub struct SeriesWriter {
    context: SourceContext,
    last_values: HashMap<SeriesKey, f64>,
    last_time: i64,
}

impl Drop for SeriesWriter {
    fn drop(&mut self) {
        if self.context.node.stop_signal().is_set() && !self.context.agent_stop.is_set() {
            let encode = |(tenant, labels): &SeriesKey| {
                let mut request = SampleRequest::default();
                self.encode_series(&mut request, labels, &[], (self.last_time, 0.0));
                (tenant.clone(), request)
            };
            self.context.samples.live_series(HANDOVER_INTERVAL).replace(self.last_values.keys().map(encode).collect());
        }
    }
}

impl SeriesWriter {
    pub fn new(context: &SourceContext) -> SeriesWriter {
        SeriesWriter { context: context.clone(), last_values: HashMap::new(), last_time: 0 }
    }

    /// Writes all series at `time`, in Unix milliseconds. Returns the number of samples.
    pub async fn write_all(&mut self, set: ObjectSeriesSet, time: i64) -> u64 {
        self.write(set, time, true).await
    }

    /// Writes only the series that are new, have changed or have ended.
    pub async fn write_changes(&mut self, set: ObjectSeriesSet, time: i64) -> u64 {
        self.write(set, time, false).await
    }

    async fn write(&mut self, set: ObjectSeriesSet, time: i64, repeats_values: bool) -> u64 {
        // Two samples of a series must not have the same time.
        let time = if time == self.last_time { time + 1 } else { time };
        let is_wanted = |(key, value): &(&SeriesKey, &f64)| repeats_values || self.last_values.get(key) != Some(value);
        let current = set.values.iter().filter(is_wanted).map(|(key, value)| (key, *value));
        let ended = self.last_values.keys().filter(|key| !set.values.contains_key(key));
        let mut rows: Vec<(&SeriesKey, f64)> = current.collect();
        rows.extend(ended.map(|key| (key, f64::from_bits(STALE_NAN_BITS))));
        rows.sort_unstable_by(|a, b| a.0.0.cmp(&b.0.0));

        let mut total = 0;
        for rows in rows.chunk_by(|a, b| a.0.0 == b.0.0) {
            let mut request = SampleRequest::default();
            for (at, (key, value)) in rows.iter().enumerate() {
                let earlier = set.earlier.get(key).map_or(&[][..], Vec::as_slice);
                self.encode_series(&mut request, &key.1, earlier, (time, *value));
                if at + 1 == rows.len() || request.bytes.len() >= SAMPLE_BATCH_BYTES / 8 {
                    self.context.samples.write(key.0.as_ref(), &request.bytes, request.samples).await;
                    total += std::mem::take(&mut request).samples;
                }
            }
        }
        self.last_values = set.values;
        self.last_time = time;
        total
    }

    fn encode_series(&self, request: &mut SampleRequest, labels: &Labels, earlier: &[(i64, f64)], last: (i64, f64)) {
        let mut samples = Vec::new();
        // A sample that could not be attributed before the last set was written moves behind that set.
        let mut previous_time = self.last_time;
        for (time, value) in earlier {
            previous_time = (*time).min(last.0 - earlier.len() as i64).max(previous_time + 1);
            if previous_time < last.0 {
                samples.push((previous_time, *value));
            }
        }
        samples.push(last);

        let external = &self.context.external_labels;
        match external.is_empty() {
            true => request.add_series(labels, &samples),
            false => request.add_series(&Labels::from_pairs(external.iter().chain(labels)), &samples),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use source_fixture::AgentFixture;

    fn set_of(values: &[(&str, f64)]) -> ObjectSeriesSet {
        let mut set = ObjectSeriesSet::default();
        let mut object = set.object(Some(TenantId::new("docs").unwrap()), &[("cluster", "own")]);
        values.iter().for_each(|(name, value)| object.add(name, &[], *value));
        set
    }

    #[tokio::test]
    async fn changes_earlier_samples_and_ends_are_written_in_order() {
        let mut agent = AgentFixture::start().await;
        agent.context.external_labels = Labels::from_pairs([("cluster", "external"), ("region", "eu")]);
        let mut writer = SeriesWriter::new(&agent.context);
        writer.write_all(set_of(&[("ends", 1.0), ("stays", 2.0), ("grows", 3.0)]), 1000).await;
        let mut set = set_of(&[("stays", 2.0), ("grows", 5.0)]);
        let grows = set.values.keys().find(|key| key.1.metric_name() == "grows").unwrap().clone();
        set.earlier.insert(grows, vec![(900, 0.0), (1500, 4.0)]);
        writer.write_changes(set, 2000).await;
        drop(writer);
        agent.stop().await;

        let samples = agent.server.samples();
        let of = |name: &str| -> Vec<(i64, u64)> {
            let named = samples.iter().filter(|sample| sample.labels.metric_name() == name);
            named.map(|sample| (sample.time, sample.value.to_bits())).collect()
        };
        assert_eq!(of("ends"), [(1000, 1f64.to_bits()), (2000, STALE_NAN_BITS)]);
        assert_eq!(of("stays"), [(1000, 2f64.to_bits())]);
        let grown = [(1000, 3f64), (1001, 0.0), (1500, 4.0), (2000, 5.0)];
        assert_eq!(of("grows"), grown.map(|(time, value)| (time, value.to_bits())));
        let first = &samples[0];
        assert_eq!(
            (&*first.tenant, first.labels.value("cluster"), first.labels.value("region")),
            ("docs", "own", "eu")
        );
    }
}
