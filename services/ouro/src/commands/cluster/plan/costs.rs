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

// Measured; loadtest/README.md names the command for each.
pub const SNAPPY_WRITES: WriteCosts = WriteCosts {
    distributor_cpu_seconds: RowCost { logs: 9.6, metrics: 3.3 },
    journal_bytes: RowCost { logs: 286e6, metrics: 40e6 },
};
pub const ZSTD_WRITES: WriteCosts = WriteCosts {
    distributor_cpu_seconds: RowCost { logs: 12.0, metrics: 3.3 },
    journal_bytes: RowCost { logs: 147e6, metrics: 12e6 },
};
/// All three replicas together, with the flush.
pub const INGESTER_CPU_SECONDS: RowCost = RowCost { logs: 22.3, metrics: 5.3 };
pub const MERGE_CPU_SECONDS: RowCost = RowCost { logs: 7.5, metrics: 0.057 };
pub const PARSE_CPU_SECONDS_PER_GB: f64 = 0.64;
pub const BUCKET_BYTES: RowCost = RowCost { logs: 54e6, metrics: 0.9e6 };
pub const MEMORY_BYTES_PER_SERIES: f64 = 500.0;

/// In each ingester, querier and compactor.
pub const CATALOG_BYTES_PER_BLOCK: f64 = 560.0;

// Measured by `loadtest/idle_requests.py`, for a cluster.
/// With listings.
pub const IDLE_WRITES_PER_DAY: f64 = 6500.0;
pub const IDLE_READS_PER_DAY: f64 = 3000.0;

// Measured by `loadtest/logs/scale.py --days 7`, which prints each by its name.
/// One pass over the lines, for both kinds of derived objects.
pub const DERIVE_CPU_SECONDS_PER_GB: f64 = 17.2;
pub const INDEX_BYTES_PER_GB: f64 = 10.1e6;
pub const ROLLUP_BYTES_PER_GB: f64 = 0.9e6;
/// A search for an id, with cold caches.
pub const SEARCH_CPU_SECONDS_PER_INDEX: f64 = 0.006;
/// The home page of a tenant with `BENCHMARK_GB_PER_DAY`.
pub const HOME_CPU_SECONDS: f64 = 2.8;

pub const BENCHMARK_GB_PER_DAY: f64 = 3100.0;
