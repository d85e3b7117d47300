//! Limits for YAML that would take very long to parse, or far more memory than its size.

/// The parser visits all open brackets for each token, and readers of the tree recurse.
pub const MAX_DEPTH: usize = 128;
/// The parser compares each `%TAG` directive with all others, and copies its prefix into each tag that uses it.
pub const MAX_DIRECTIVE_BYTES: usize = 256;

#[derive(Debug, Clone, Copy)]
pub struct YamlLimits {
    /// Values, separators and brackets. Reading takes about 150 bytes for each.
    pub max_tokens: usize,
    /// Of all scalars, as they are written.
    pub max_text_bytes: usize,
    /// The estimated memory of the values that aliases repeat.
    pub max_alias_bytes: usize,
    /// The estimated memory of all values, including those.
    pub max_expanded_bytes: usize,
    /// How much may be parsed again to accept forms that only YAML 1.2 has.
    pub max_reparsed_bytes: usize,
}

impl YamlLimits {
    /// For the operator's files, and for documents that were accepted earlier.
    pub const FILE: YamlLimits = YamlLimits {
        max_tokens: 32 << 20,
        max_text_bytes: 256 << 20,
        max_alias_bytes: 64 << 20,
        max_expanded_bytes: usize::MAX,
        max_reparsed_bytes: 16 << 20,
    };

    /// For a request that can save up to `bytes` of YAML. Ordinary texts of that size use less than half of the limits.
    pub fn for_request(bytes: usize) -> YamlLimits {
        let bytes = bytes.clamp(256 << 10, 64 << 20);
        YamlLimits {
            max_tokens: bytes / 3,
            max_text_bytes: bytes * 2,
            max_alias_bytes: (bytes * 6).min(16 << 20),
            max_expanded_bytes: usize::MAX,
            max_reparsed_bytes: 0,
        }
    }
}
