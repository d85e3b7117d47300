//! Reads arbitrary bytes as a JSON push. The resulting body must be readable, and refused entries must have a reason.
#![no_main]

use libfuzzer_sys::fuzz_target;
use wire::loki::{from_json, streams};

fuzz_target!(|json: &[u8]| {
    let Ok(push) = from_json(json) else { return };
    assert_eq!(push.refused > 0, push.first_error.is_some());
    for stream in streams(&push.body) {
        let stream = stream.expect("built by the crate");
        stream.entries().for_each(|entry| {
            let entry = entry.expect("built by the crate");
            entry.metadata().for_each(|pair| assert!(pair.is_ok()));
        });
    }
});
