//! Aggregates arbitrary bytes as StatsD. The result must be a valid remote write.

use wire::prometheus::{RemoteWriteVersion, series};

pub const SEEDS: &[&[u8]] = &[b"a.b:1|c|@0.5|#c:d\ne:2|ms\nf:-3|g"];

pub fn run(datagram: &[u8]) {
    for request in agent_sources::receivers::parsers::aggregate_datagram(datagram) {
        for series in series(&request, RemoteWriteVersion::V1) {
            let series = series.expect("a valid series");
            assert!(series.labels().any(|label| label.expect("a valid label").0 == "__name__"));
            assert!(series.samples().all(|sample| sample.is_ok()));
            assert!(series.histograms().all(|sample| sample.is_ok()));
        }
    }
}
