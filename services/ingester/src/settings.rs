//! The settings of an ingester.

use model::{ByteSize, InvalidSetting};
use serde::{Deserialize, Serialize};
use signals::ShardHeadStats;
use std::time::Duration;

/// The default of `placement.moves` grows with the cluster, so that a large one replaces a zone as fast as a small one.
const INGESTERS_PER_MOVE: usize = 5;
const MIN_DEFAULT_MOVES: usize = 2;
/// Every query asks all shards of its signal, and a mistake cannot be undone.
const MAX_SHARDS_PER_INGESTER: u32 = 8;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct IngesterSettings {
    /// When heads are flushed to the object store.
    pub flush: FlushSettings,
    /// Memory limits of heads, of their encoded lines, and of batches in flight.
    pub memory: HeadMemorySettings,
    /// The most concurrent reads of heads. One query reads each shard of its tenant. Further reads wait for up to 5
    /// seconds and then fail.
    pub reads: usize,
    /// The size limit of the control group's state: the catalog, at about 500 bytes a block, and what tenants save. Above
    /// it, tenants cannot save more rules or silences. Above twice as much, flushes wait too.
    pub control_size: ByteSize,
    /// In a cluster: how long an ingester that is asked to stop keeps running while shards need its vote, or while all
    /// ingesters stop and flush. See [Stops](../operating/lifecycle.md#stops).
    #[serde(with = "settings::duration")]
    pub stop_timeout: Duration,
    /// In a cluster: if a new leader would take about this long to replay a shard's log, one follower keeps a head too.
    /// See [Changes of leader](../operating/lifecycle.md#changes-of-leader).
    #[serde(with = "settings::duration")]
    pub max_replay: Duration,
    /// The placement of shards in a cluster.
    pub placement: PlacementSettings,
    /// The replicated log.
    pub consensus: consensus::ConsensusSettings,
    /// The encoding of logs.
    pub logs: logs::LogStoreSettings,
    /// The encoding of metrics.
    pub metrics: metrics::MetricStoreSettings,
    /// The encoding of traces.
    pub traces: traces::TraceStoreSettings,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FlushSettings {
    /// Flush a head when its rows have this many bytes before compression; a sample counts 16. It also limits the size
    /// of segments while the object store is unavailable and after a restart.
    pub bytes: ByteSize,
    /// Flush a head when it has this many rows. It limits segments in the same way.
    pub rows: u64,
    /// Flush a head when that frees this much memory.
    pub memory: ByteSize,
    /// Flush a head when its oldest row arrived this long ago.
    #[serde(with = "settings::duration")]
    pub age: Duration,
    /// How often heads are checked.
    #[serde(with = "settings::duration")]
    pub check: Duration,
    /// The longest delay between two attempts while the object store is unavailable.
    #[serde(with = "settings::duration")]
    pub retry: Duration,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct HeadMemorySettings {
    /// The memory limit of all heads. Near it, the tenants that fill them get no new series, or 503 until a flush has
    /// freed memory. See [Heads](../operating/limits.md#heads).
    pub heads: ByteSize,
    /// Memory for recent log lines and spans in encoded form, a tenth to a twentieth of their size. Above it, heads are
    /// flushed early, and queries parse further rows from the journal, which takes up to 30 times as long.
    pub parts: ByteSize,
    /// The memory limit of batches that are being logged and applied. Above it, writes are refused with 503.
    pub in_flight: ByteSize,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PlacementSettings {
    /// The number of replicas of each shard, 1 to 5, in different zones if there are enough. Must be the same in every
    /// ingester.
    pub replicas: usize,
    /// The names of the ingesters that begin the control group and vote in it: 1, 3 or 5. Must be the same in every
    /// ingester.
    pub control: Vec<String>,
    /// How often the leader of the control group compares the placement with the ingesters that are live.
    #[serde(with = "settings::duration")]
    pub interval: Duration,
    /// The most shards that move to other ingesters at the same time. By default one for every five ingesters, and at
    /// least 2.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub moves: Option<usize>,
    /// With at least `replicas` ingesters, the shards of each signal are raised to this many for each ingester. They
    /// are never lowered. With 0, only `shards` counts.
    pub shards_per_ingester: u32,
    /// A new replica gets its vote when it lacks at most this many log entries.
    pub lag: u64,
    /// An ingester that is away for this long is replaced by others.
    #[serde(with = "settings::duration")]
    pub replace_after: Duration,
    /// How long new shards wait until there are as many ingesters as `replicas`, and how long the number of ingesters
    /// must be steady before shards are added for them. A tenant gets fewer shards after 20 times as long with little
    /// load.
    #[serde(with = "settings::duration")]
    pub settle: Duration,
    /// How long distributors wait before they write to new shards, so that every querier knows these shards. Must be
    /// longer than queriers take to learn of a new placement.
    #[serde(with = "settings::duration")]
    pub readers_grace: Duration,
}

impl Default for PlacementSettings {
    fn default() -> PlacementSettings {
        PlacementSettings {
            replicas: 3,
            control: Vec::new(),
            interval: Duration::from_secs(1),
            moves: None,
            shards_per_ingester: 1,
            lag: 200,
            replace_after: Duration::from_secs(5 * 60),
            settle: Duration::from_secs(30),
            readers_grace: Duration::from_secs(60),
        }
    }
}

impl FlushSettings {
    /// Whether the rows since the last freeze are enough for a segment.
    pub fn fills_segment(&self, stats: &ShardHeadStats) -> bool {
        stats.active_rows >= self.rows.max(1) || stats.active_raw_bytes >= self.bytes.0 && stats.active_rows > 0
    }

    /// Whether a flush would free enough memory.
    pub fn frees_enough_memory(&self, stats: &ShardHeadStats) -> bool {
        stats.flushed_bytes >= self.memory.0
    }
}

impl PlacementSettings {
    /// The most shards that move at the same time in a cluster of this size.
    pub fn max_moves(&self, ingesters: usize) -> usize {
        self.moves.unwrap_or((ingesters / INGESTERS_PER_MOVE).max(MIN_DEFAULT_MOVES))
    }

    /// Checks the settings of an ingester in a cluster. The error names the key, its value and its bounds.
    pub fn check(&self) -> Result<(), InvalidSetting> {
        if !(1..=5).contains(&self.replicas) {
            let why = format!("is {}, it must be 1 to 5", self.replicas);
            return Err(InvalidSetting::new("ingester.placement.replicas", why));
        }
        if self.shards_per_ingester > MAX_SHARDS_PER_INGESTER {
            let why = format!("is {}, it must be 0 to {MAX_SHARDS_PER_INGESTER}", self.shards_per_ingester);
            return Err(InvalidSetting::new("ingester.placement.shards_per_ingester", why));
        }
        let mut names = self.control.clone();
        names.sort_unstable();
        names.dedup();
        if names.len() != self.control.len() || !matches!(names.len(), 1 | 3 | 5) {
            let why =
                format!("is {:?}, it must name 1, 3 or 5 ingesters: those that begin the control group", self.control);
            return Err(InvalidSetting::new("ingester.placement.control", why));
        }
        match self.interval.is_zero() {
            true => Err(InvalidSetting::new("ingester.placement.interval", "is 0s, it must be longer")),
            false => Ok(()),
        }
    }
}

impl Default for IngesterSettings {
    fn default() -> IngesterSettings {
        IngesterSettings {
            placement: PlacementSettings::default(),
            flush: FlushSettings::default(),
            memory: HeadMemorySettings::default(),
            reads: 256,
            control_size: ByteSize::mib(1024),
            stop_timeout: Duration::from_secs(20),
            max_replay: Duration::from_secs(1),
            consensus: consensus::ConsensusSettings::default(),
            logs: logs::LogStoreSettings::default(),
            metrics: metrics::MetricStoreSettings::default(),
            traces: traces::TraceStoreSettings::default(),
        }
    }
}

impl Default for FlushSettings {
    fn default() -> FlushSettings {
        FlushSettings {
            bytes: ByteSize::mib(512),
            rows: 20_000_000,
            memory: ByteSize::mib(192),
            age: Duration::from_secs(15 * 60),
            check: Duration::from_secs(1),
            retry: Duration::from_secs(15),
        }
    }
}

impl Default for HeadMemorySettings {
    fn default() -> HeadMemorySettings {
        HeadMemorySettings { heads: ByteSize::mib(1024), parts: ByteSize::mib(256), in_flight: ByteSize::mib(128) }
    }
}
