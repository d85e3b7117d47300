//! Reads arbitrary bytes as a JSON push. The resulting body must be readable, and refused entries must have a reason.

use wire::loki::{from_json, streams};

pub const SEEDS: &[&[u8]] = &[br#"{"streams":[{"stream":{"a":"b"},"values":[["1","line",{"c":"d"}]]}]}"#];

pub fn run(json: &[u8]) {
    let Ok(push) = from_json(json) else { return };
    assert_eq!(push.refused > 0, push.first_error.is_some());
    for stream in streams(&push.body) {
        let stream = stream.expect("built by the crate");
        stream.entries().for_each(|entry| {
            let entry = entry.expect("built by the crate");
            entry.metadata().for_each(|pair| assert!(pair.is_ok()));
        });
    }
}
