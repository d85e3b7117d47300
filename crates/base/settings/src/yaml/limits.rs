//! Limits for YAML that would take very long to parse, or far more memory than its size.

/// Readers of the tree recurse.
pub const MAX_DEPTH: usize = 128;

#[derive(Debug, Clone, Copy)]
pub struct YamlLimits {
    /// Keys, scalars, aliases, lists and mappings. Reading takes about 150 bytes for each.
    pub max_values: usize,
    /// Of all scalars.
    pub max_text_bytes: usize,
    /// The estimated memory of the values that aliases repeat.
    pub max_alias_bytes: usize,
    /// The estimated memory of all values, including those.
    pub max_expanded_bytes: usize,
    /// How much may be parsed again to accept forms that YAML 1.2 forbids.
    pub max_reparsed_bytes: usize,
}

impl YamlLimits {
    /// For the operator's files, and for documents that were accepted earlier.
    pub const FILE: YamlLimits = YamlLimits {
        max_values: 16 << 20,
        max_text_bytes: 256 << 20,
        max_alias_bytes: 64 << 20,
        max_expanded_bytes: usize::MAX,
        max_reparsed_bytes: 16 << 20,
    };

    /// For a request that can save up to `bytes` of YAML. Ordinary texts of that size use less than half of the limits.
    pub fn for_request(bytes: usize) -> YamlLimits {
        let bytes = bytes.clamp(256 << 10, 64 << 20);
        YamlLimits {
            max_values: bytes / 6,
            max_text_bytes: bytes * 2,
            max_alias_bytes: (bytes * 6).min(16 << 20),
            max_expanded_bytes: usize::MAX,
            max_reparsed_bytes: 2 << 20,
        }
    }
}
