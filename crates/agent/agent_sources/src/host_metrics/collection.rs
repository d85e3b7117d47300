//! Runs the collectors once an interval, and encodes their samples as a scrape would.

use crate::host_metrics::collectors::HostCollectors;
use crate::host_metrics::sample_set::SampleSet;
use agent_core::context::{SAMPLE_BATCH_BYTES, SampleWriter, TenantRequests};
use agent_core::status::SourceStatus;
use model::Labels;
use model::clock::unix_millis;
use model::rows::STALE_NAN_BITS;
use std::collections::HashSet;
use std::time::{Duration, Instant};
use tenancy::RelabelRules;
use tokio::time::MissedTickBehavior;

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
    requests: TenantRequests,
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
            let samples = round.requests.iter().map(|(_, request)| request.samples).sum();
            live.write(round.requests).await;
            match round.error {
                None => status.record_success(samples),
                Some(error) => status.record_error(error),
            }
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
        Labels::from_pairs(self.external_labels.iter().chain(&labels))
    }
}

impl EncodedRound {
    fn add(&mut self, labels: &Labels, time: i64, value: f64) {
        let unfinished = self.requests.pop_if(|(_, request)| request.bytes.len() < SAMPLE_BATCH_BYTES / 2);
        let (_, mut request) = unfinished.unwrap_or_default();
        request.add_series(labels, &[(time, value)]);
        self.requests.push((None, request));
    }
}
