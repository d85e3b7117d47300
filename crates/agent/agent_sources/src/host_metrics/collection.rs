//! Runs the collectors once an interval, and encodes their samples as a scrape would.

use crate::host_metrics::collectors::HostCollectors;
use crate::host_metrics::sample_set::SampleSet;
use agent_core::context::{SAMPLE_BATCH_BYTES, SERIES_FIELD, SampleWriter};
use agent_core::status::SourceStatus;
use encoding::protobuf::put_bytes;
use model::clock::unix_millis;
use model::rows::STALE_NAN_BITS;
use model::{Labels, LabelsBuilder};
use std::collections::HashSet;
use std::time::{Duration, Instant};
use tenancy::RelabelRules;
use tokio::time::MissedTickBehavior;
use wire::prometheus::write::{put_labels, put_sample};

pub struct HostCollection {
    collectors: HostCollectors,
    /// `job` and `instance`.
    target_labels: Labels,
    rules: RelabelRules,
    external_labels: Labels,
    /// The series of the last round, as they were sent.
    live_series: HashSet<Labels>,
}

#[derive(Default)]
struct EncodedRound {
    /// Remote write requests with their numbers of samples.
    requests: Vec<(Vec<u8>, u64)>,
    error: Option<String>,
}

impl HostCollection {
    pub fn new(collectors: HostCollectors, target_labels: Labels, rules: RelabelRules, external: Labels) -> Self {
        HostCollection { collectors, target_labels, rules, external_labels: external, live_series: HashSet::new() }
    }

    /// Its series get staleness markers if a reload ends them, but not when the agent stops.
    pub async fn run(mut self, interval: Duration, writer: SampleWriter, status: SourceStatus) {
        let mut ticks = tokio::time::interval(interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut live = writer.live_series(interval);
        loop {
            ticks.tick().await;
            let collecting = tokio::task::spawn_blocking(move || (self.collect(), self));
            let Ok((round, collection)) = collecting.await else { return };
            self = collection;
            for (request, samples) in &round.requests {
                writer.write(None, request, *samples).await;
            }
            match round.error {
                None => status.record_success(round.requests.iter().map(|(_, samples)| samples).sum()),
                Some(error) => status.record_error(error),
            }
            live.replace(round.requests.into_iter().map(|(request, _)| (None, request)));
        }
    }

    fn collect(&mut self) -> EncodedRound {
        let time = unix_millis();
        let begun = Instant::now();
        let mut samples = SampleSet::new(self.target_labels.clone());
        let outcome = self.collectors.collect(&mut samples);

        let mut report = SampleSet::new(self.target_labels.clone());
        report.add("up", &[], f64::from(outcome.is_up));
        report.add("scrape_duration_seconds", &[], begun.elapsed().as_secs_f64());
        report.add("scrape_samples_scraped", &[], samples.count() as f64);

        let relabeled =
            samples.into_samples().filter_map(|(labels, value)| Some((self.rules.relabel(&labels)?, value)));
        let mut round = EncodedRound { error: outcome.error, ..EncodedRound::default() };
        let mut live_series = HashSet::with_capacity(self.live_series.len());
        // The first of equal series counts, so a text file cannot replace `up`.
        for (labels, value) in report.into_samples().chain(relabeled) {
            let labels = self.add_external_labels(labels);
            if live_series.insert(labels.clone()) {
                round.add(&labels, time, value);
            }
        }
        for ended in self.live_series.difference(&live_series) {
            round.add(ended, time, f64::from_bits(STALE_NAN_BITS));
        }
        self.live_series = live_series;
        round
    }

    fn add_external_labels(&self, labels: Labels) -> Labels {
        if self.external_labels.is_empty() {
            return labels;
        }
        let mut all = LabelsBuilder::from(&self.external_labels);
        for (name, value) in &labels {
            all.set(name, value);
        }
        all.build()
    }
}

impl EncodedRound {
    fn add(&mut self, labels: &Labels, time: i64, value: f64) {
        let mut series = Vec::new();
        put_labels(&mut series, labels);
        put_sample(&mut series, time, value);
        let unfinished = self.requests.pop_if(|(request, _)| request.len() < SAMPLE_BATCH_BYTES / 2);
        let (mut request, samples) = unfinished.unwrap_or_default();
        put_bytes(&mut request, SERIES_FIELD, &series);
        self.requests.push((request, samples + 1));
    }
}
