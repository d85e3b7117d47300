//! The settings of a distributor.

use model::{ByteSize, InvalidSetting};
use serde::{Deserialize, Serialize};
use std::time::Duration;

const MAX_LINGER: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DistributorSettings {
    /// Memory for pushes in flight, counted as received and decompressed bytes. Pushes beyond it are answered with 503
    /// and retried by agents. One tenant may use half of what the others leave. Raise it if `ouro_push_inflight_bytes`
    /// stays near this limit.
    pub inflight: ByteSize,
    /// How long a push's body may take to arrive. Raise it for agents with slow connections.
    #[serde(with = "settings::duration")]
    pub read_timeout: Duration,
    /// How long shards may take to store a push before it is answered with 504.
    #[serde(with = "settings::duration")]
    pub append_timeout: Duration,
    /// The most compressed bytes that are combined into one entry of a shard's log while other entries are in flight.
    /// Larger entries mean fewer writes and more memory.
    pub gather: ByteSize,
    /// How long pushes may wait for others, so that they share calls and disk syncs. They wait only while many
    /// arrive from senders that this does not slow down. At most 1s; zero turns it off.
    #[serde(with = "settings::duration")]
    pub linger: Duration,
    /// How rows are compressed on their way to ingesters and in the journal: `snappy`; `zstd`, which halves the
    /// traffic for more CPU time; or `auto`, which is `zstd` if the ingesters are in several zones, and for
    /// batches of at least 256 KiB of lines that must be compressed anyway.
    pub compression: CompressionSetting,
    /// The most entries in flight to one shard at a time. Pieces of divided pushes start a further one only if they
    /// fill it.
    pub appends: u32,
    /// The number of series whose checked labels are cached, at 8 bytes each. It is rounded up to a power of two. Raise
    /// it to at least the number of active series if `ouro_labels_checked_total` grows quickly.
    pub known_series: u32,
    /// Bodies of at least this size, received and decompressed bytes together, are checked on a separate thread, so
    /// that they do not delay other requests.
    pub offload: ByteSize,
    /// The answer to Fastly's challenge, which decides which services may send logs here: hex SHA-256 hashes of service
    /// ids, or `*` for any service. Empty: none.
    pub fastly_challenge: Vec<String>,
}

/// The values of `distributor.compression`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CompressionSetting {
    Auto,
    Snappy,
    Zstd,
}

impl DistributorSettings {
    /// Returns an error that names the invalid key.
    pub fn check(&self) -> Result<(), InvalidSetting> {
        if self.linger > MAX_LINGER {
            let why = format!("is {:?}, it must be at most {MAX_LINGER:?}", self.linger);
            return Err(InvalidSetting::new("distributor.linger", why));
        }
        let is_hash = |text: &String| text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        match self.fastly_challenge.iter().find(|text| *text != "*" && !is_hash(text)) {
            Some(text) => Err(InvalidSetting::new(
                "distributor.fastly_challenge",
                format!("has {text:?}: write * or 64 hex digits"),
            )),
            None => Ok(()),
        }
    }
}

impl Default for DistributorSettings {
    fn default() -> DistributorSettings {
        DistributorSettings {
            inflight: ByteSize::mib(64),
            read_timeout: Duration::from_secs(30),
            append_timeout: Duration::from_secs(15),
            gather: ByteSize(256 << 10),
            linger: Duration::from_millis(50),
            compression: CompressionSetting::Auto,
            appends: 4,
            known_series: 1 << 18,
            offload: ByteSize(256 << 10),
            fastly_challenge: Vec::new(),
        }
    }
}
