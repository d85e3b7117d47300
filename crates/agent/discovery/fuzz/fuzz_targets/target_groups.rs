//! Reads arbitrary bytes as a target file, in JSON and in YAML.
#![no_main]

use discovery::parsers::parse_target_groups;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    for is_json in [true, false] {
        for group in parse_target_groups(data, is_json).unwrap_or_default() {
            group.is_loopback();
        }
    }
});
