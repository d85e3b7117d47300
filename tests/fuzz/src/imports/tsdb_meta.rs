//! A block's `meta.json`.

pub const SEEDS: &[&[u8]] = &[br#"{"minTime":0,"maxTime":9,"stats":{"numSamples":1},"thanos":{"labels":{"a":"b"}}}"#];

pub fn run(data: &[u8]) {
    if let Ok(meta) = tsdb::TsdbMeta::parse(data) {
        assert!(!meta.times().is_empty());
        assert!(tsdb::RawCoverage::new(&[&meta]).find_gaps(&meta, model::TimeRange::ALL).is_empty());
    }
}
