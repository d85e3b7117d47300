//! Reads arbitrary text as YAML. Aliases must not expand it beyond the limit, and any tree can be converted.

use settings::yaml::{self, YamlLimits, YamlNode};

pub const SEEDS: &[&[u8]] = &[
    b"a: &a {b: [1, 'c', ~]}\nd:\n  <<: *a\n  e: |\n    text\n---\n- !!str 2\n- \"\\u00e9\\/\"\n",
    b"[&a [x, x, x], &b [*a, *a, *a], &c [*b, *b, *b], *c]",
];
const MAX_BYTES: usize = 1 << 14;

fn count_nodes(node: &YamlNode) -> usize {
    let children = node.items().iter().chain(node.entries().iter().map(|(_, value)| value));
    1 + children.map(count_nodes).sum::<usize>()
}

pub fn run(data: &[u8]) {
    let Ok(text) = str::from_utf8(data) else { return };
    let limits = YamlLimits { max_alias_bytes: MAX_BYTES, max_reparsed_bytes: MAX_BYTES, ..YamlLimits::FILE };
    let _ = yaml::parse_first(text, limits).map_err(|error| error.to_string());

    for document in yaml::parse_all(text, limits).unwrap_or_default() {
        assert!(count_nodes(&document) <= 2 * text.len() + MAX_BYTES);
        let _ = document.check_keys();
        let _ = document.deserialize::<serde_json::Value>();
        yaml::to_string(&document.to_value());
    }
}
