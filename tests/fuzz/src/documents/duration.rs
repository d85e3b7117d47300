//! Parses arbitrary text as a duration. The dialects agree on its length, and settings read back what is formatted.

use model::duration::DurationDialect::{Go, LogQl, Prometheus, Settings, TraceQl};

pub const SEEDS: &[&[u8]] = &[b"1y2w3d4h5m6s7ms", b"-1.5h30us", b" 584.9y "];

pub fn run(data: &[u8]) {
    let Ok(text) = str::from_utf8(data) else { return };
    let lengths: Vec<i64> =
        [Prometheus, Go, LogQl, TraceQl].into_iter().filter_map(|dialect| dialect.parse_nanos(text).ok()).collect();
    assert!(lengths.iter().all(|nanos| *nanos == lengths[0]));

    if let Ok(duration) = Settings.parse(text) {
        assert_eq!(Settings.parse(&model::duration::format(duration)), Ok(duration));
    }
}
