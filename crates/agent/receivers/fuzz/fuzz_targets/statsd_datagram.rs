//! Aggregates arbitrary bytes as StatsD. The result must be a valid remote write.
#![no_main]

use libfuzzer_sys::fuzz_target;
use wire::prometheus::{RemoteWriteVersion, series};

fuzz_target!(|datagram: &[u8]| {
    for request in receivers::parsers::aggregate_datagram(datagram) {
        for series in series(&request, RemoteWriteVersion::V1) {
            let series = series.expect("a valid series");
            assert!(series.labels().any(|label| label.expect("a valid label").0 == "__name__"));
            assert!(series.samples().all(|sample| sample.is_ok()));
            assert!(series.histograms().all(|sample| sample.is_ok()));
        }
    }
});
