//! Encodes the agent's metrics as samples, as if they were scraped.

use agent_core::context::SampleRequest;
use model::Labels;
use model::rows::STALE_NAN_BITS;
use std::collections::HashSet;
use telemetry::{ExposedKind, Exposition};

pub struct OwnSamples {
    /// Added to each series.
    identity: Labels,
    /// The time of the last samples, and their series.
    previous: Option<(i64, HashSet<Labels>)>,
}

impl OwnSamples {
    pub fn new(identity: Labels) -> OwnSamples {
        OwnSamples { identity, previous: None }
    }

    /// A series that has ended gets a staleness marker.
    /// A new counter begins with a zero, so that `increase` sees its first event.
    pub fn encode(&mut self, metrics: &Exposition, time: i64) -> SampleRequest {
        let (previous_time, mut ended) = self.previous.take().unwrap_or((time - 1, HashSet::new()));
        let mut request = SampleRequest::default();
        let mut current = HashSet::new();
        for metric in metrics.metrics() {
            let own = metric.labels.iter().map(|(name, value)| (*name, value.as_str()));
            let labels = Labels::from_pairs(self.identity.iter().chain(own).chain([("__name__", metric.name)]));
            if !ended.remove(&labels) && metric.kind == ExposedKind::Counter {
                request.add_series(&labels, &[(previous_time, 0.0)]);
            }
            request.add_series(&labels, &[(time, metric.value)]);
            current.insert(labels);
        }
        ended.iter().for_each(|labels| request.add_series(labels, &[(time, f64::from_bits(STALE_NAN_BITS))]));
        self.previous = Some((time, current));
        request
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::prometheus::{RemoteWriteVersion, series};

    fn decode(request: SampleRequest) -> Vec<String> {
        let describe = |series: wire::prometheus::TimeSeries<'_>| {
            let values: Vec<&str> = series.labels().map(|label| label.unwrap().1).collect();
            let sample = series.samples().next().unwrap().unwrap();
            format!("{} {} {}", values.join(","), sample.time, sample.value)
        };
        let samples: Vec<_> =
            series(&request.bytes, RemoteWriteVersion::V1).map(|series| describe(series.unwrap())).collect();
        assert_eq!(samples.len() as u64, request.samples);
        samples
    }

    #[test]
    fn counters_begin_at_zero_and_ended_series_are_marked() {
        let mut samples = OwnSamples::new(Labels::from_pairs([("job", "j")]));
        let mut first = Exposition::default();
        first.gauge("age", "Age.", &[("tenant", "a")], 9.0);
        assert_eq!(decode(samples.encode(&first, 100)), ["age,j,a 100 9"]);
        let mut second = Exposition::default();
        second.counter("lost_total", "Lost.", &[("tenant", "")], 5);
        assert_eq!(
            decode(samples.encode(&second, 200)),
            ["lost_total,j 100 0", "lost_total,j 200 5", "age,j,a 200 NaN"]
        );
        assert_eq!(decode(samples.encode(&second, 300)), ["lost_total,j 300 5"]);
    }
}
