//! The limits of a scrape.

use agent_core::config::ConfigValue;
use model::ByteSize;
use std::str::FromStr;

/// A scrape that exceeds a limit fails. The fields have the names of their keys. "No limit" is written as 0 in a file,
/// and is the largest number here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScrapeLimits {
    /// The size of a response after decompression.
    pub body_size_limit: ByteSize,
    /// The size of a line, of a metric in protobuf, and of the labels of a series.
    pub line_size_limit: ByteSize,
    /// The memory for the series and the unsent samples of one target.
    pub target_memory_limit: ByteSize,
    /// Samples in a scrape, after relabeling.
    pub sample_limit: usize,
    /// Labels of a series, after relabeling.
    pub label_limit: usize,
    /// Bytes in the name of a label.
    pub label_name_length_limit: usize,
    /// Bytes in the value of a label.
    pub label_value_length_limit: usize,
    /// Buckets of a native histogram. One that has more loses resolution until it fits.
    pub native_histogram_bucket_limit: usize,
    /// Targets of a `ScrapeJob`. With more, all of them are down.
    pub target_limit: usize,
}

impl Default for ScrapeLimits {
    fn default() -> ScrapeLimits {
        ScrapeLimits {
            body_size_limit: ByteSize::mib(256),
            line_size_limit: ByteSize(256 << 10),
            target_memory_limit: ByteSize::mib(128),
            sample_limit: 1_000_000,
            label_limit: usize::MAX,
            label_name_length_limit: usize::MAX,
            label_value_length_limit: usize::MAX,
            native_histogram_bucket_limit: usize::MAX,
            target_limit: usize::MAX,
        }
    }
}

impl ScrapeLimits {
    /// Returns these limits with those that the section sets.
    pub(super) fn with_keys(&self, section: &ConfigValue<'_>) -> ScrapeLimits {
        let size = |key, default| read_size(&section.get(key)).unwrap_or(default);
        let count = |key, default| match section.get(key).parse() {
            Some(0) => usize::MAX,
            count => count.unwrap_or(default),
        };
        ScrapeLimits {
            body_size_limit: size("body_size_limit", self.body_size_limit),
            line_size_limit: size("line_size_limit", self.line_size_limit),
            target_memory_limit: size("target_memory_limit", self.target_memory_limit),
            sample_limit: count("sample_limit", self.sample_limit),
            label_limit: count("label_limit", self.label_limit),
            label_name_length_limit: count("label_name_length_limit", self.label_name_length_limit),
            label_value_length_limit: count("label_value_length_limit", self.label_value_length_limit),
            native_histogram_bucket_limit: count("native_histogram_bucket_limit", self.native_histogram_bucket_limit),
            target_limit: count("target_limit", self.target_limit),
        }
    }
}

/// Reads a size as Prometheus does: `MB` is `MiB`, and 0 is no limit.
pub(super) fn read_size(value: &ConfigValue<'_>) -> Option<ByteSize> {
    let size = value.convert(parse_size)?;
    Some(if size.0 == 0 { ByteSize(u64::MAX) } else { size })
}

/// Prometheus and Alloy print sizes as sums, such as `1MiB512KiB`.
fn parse_size(text: &str) -> Result<ByteSize, <ByteSize as FromStr>::Err> {
    if text.trim().is_empty() {
        return text.parse();
    }
    let mut bytes: u64 = 0;
    for part in text.trim().split_inclusive('B') {
        let size: ByteSize = match part.strip_suffix('B') {
            Some(number) if number.ends_with(['K', 'M', 'G', 'T']) => format!("{number}iB").parse()?,
            _ => part.parse()?,
        };
        bytes = bytes.saturating_add(size.0);
    }
    Ok(ByteSize(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_may_be_a_sum() {
        for (text, bytes) in [("1MiB512KiB", Some(1536 << 10)), ("1KB", Some(1024)), ("0B", Some(0)), ("1KBx", None)] {
            assert_eq!(parse_size(text).ok(), bytes.map(ByteSize), "{text}");
        }
    }
}
