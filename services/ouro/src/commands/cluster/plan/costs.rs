//! What rows and requests cost. All figures of a plan that come from measurements belong here.

/// A cost for a GB of lines, and for a million samples.
#[derive(Clone, Copy)]
pub struct RowCost {
    pub logs: f64,
    pub metrics: f64,
}

/// The costs that depend on the compression of batches.
pub struct WriteCosts {
    pub distributor_cpu_seconds: RowCost,
    /// Also the traffic to one replica.
    pub journal_bytes: RowCost,
}

// The life of a package index's lines in one process, as its CDN delivers them. `loadtest/benchmark/life.py` prints
// each by its name, as the median of three runs.
/// Ingest and flush, figures, indexes and rollups, merges, and one scrub.
pub const LIFE_CPU_SECONDS_PER_GB: f64 = 27.8;
/// The part of it up to the flush. The rest is the work of compactors.
pub const INGEST_CPU_SECONDS_PER_GB: f64 = 22.8;
/// Blocks with their indexes and rollups.
pub const STORED_BYTES_PER_RAW_BYTE: f64 = 0.069;

/// What a cluster in three zones sends between them for lines, with the default of `distributor.compression`. It is an
/// ingester's `ouro_journal_entry_bytes_total` for each raw byte, times `ZONE_CROSSINGS`.
pub const ZONE_BYTES_PER_RAW_BYTE: f64 = 0.29;
/// The same with `snappy`.
const SNAPPY_ZONE_BYTES_PER_RAW_BYTE: f64 = 0.66;
/// Two of three pushes reach a leader in another zone, and each goes to two followers.
pub const ZONE_CROSSINGS: f64 = 2.0 / 3.0 + 2.0;

// Measured in a cluster, where ingest costs more than in one process. loadtest/README.md names the command for each.
pub const ZSTD_WRITES: WriteCosts = WriteCosts {
    distributor_cpu_seconds: RowCost { logs: 11.2, metrics: 2.6 },
    journal_bytes: RowCost { logs: ZONE_BYTES_PER_RAW_BYTE * 1e9 / ZONE_CROSSINGS, metrics: 12e6 },
};
pub const SNAPPY_WRITES: WriteCosts = WriteCosts {
    distributor_cpu_seconds: RowCost { logs: 11.4, metrics: 2.6 },
    journal_bytes: RowCost { logs: SNAPPY_ZONE_BYTES_PER_RAW_BYTE * 1e9 / ZONE_CROSSINGS, metrics: 40e6 },
};
/// All three replicas together, with the flush.
pub const INGESTER_CPU_SECONDS: RowCost = RowCost { logs: 37.0, metrics: 4.9 };

pub const MERGE_CPU_SECONDS_PER_MILLION_SAMPLES: f64 = 0.057;
pub const PARSE_CPU_SECONDS_PER_GB: f64 = 0.64;
pub const BUCKET_BYTES: RowCost = RowCost { logs: STORED_BYTES_PER_RAW_BYTE * 1e9, metrics: 0.9e6 };
pub const MEMORY_BYTES_PER_SERIES: f64 = 500.0;

/// In each ingester, querier and compactor.
pub const CATALOG_BYTES_PER_BLOCK: f64 = 560.0;

// Measured by `loadtest/idle_requests.py`, for one process.
/// With listings.
pub const IDLE_WRITES_PER_DAY: f64 = 7900.0;
pub const IDLE_READS_PER_DAY: f64 = 3000.0;

// Measured by `python3 -m loadtest logs.scale --days 7`, which prints each by its name.
/// It decides how many indexes a search opens.
pub const INDEX_BYTES_PER_GB: f64 = 10.1e6;
/// A search for an id, with cold caches.
pub const SEARCH_CPU_SECONDS_PER_INDEX: f64 = 0.0011;
/// The home page of a tenant with `BENCHMARK_GB_PER_DAY`.
pub const HOME_CPU_SECONDS: f64 = 1.54;

pub const BENCHMARK_GB_PER_DAY: f64 = 3100.0;
