//! Reads arbitrary bytes as a target file, in JSON and in YAML.

use discovery::parsers::parse_target_groups;

pub const SEEDS: &[&[u8]] = &[br#"[{"targets": ["a:80"], "labels": {"b": "c"}}]"#];

pub fn run(data: &[u8]) {
    for is_json in [true, false] {
        for group in parse_target_groups(data, is_json).unwrap_or_default() {
            group.is_loopback();
        }
    }
}
