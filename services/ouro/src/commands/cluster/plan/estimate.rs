//! The model: the costs of rows and requests, multiplied by the load, with headroom. It assumes three zones.

use super::args::{PlanArgs, PlannedCompression};
use super::bucket_traffic::{BucketLoad, BucketTraffic};
use super::costs::{
    BENCHMARK_GB_PER_DAY, BUCKET_BYTES, CATALOG_BYTES_PER_BLOCK, HOME_CPU_SECONDS, INDEX_BYTES_PER_GB,
    INGEST_CPU_SECONDS_PER_GB, INGESTER_CPU_SECONDS, LIFE_CPU_SECONDS_PER_GB, MEMORY_BYTES_PER_SERIES,
    MERGE_CPU_SECONDS_PER_MILLION_SAMPLES, PARSE_CPU_SECONDS_PER_GB, RowCost, SEARCH_CPU_SECONDS_PER_INDEX,
    SNAPPY_WRITES, WriteCosts, ZONE_CROSSINGS, ZSTD_WRITES,
};
use model::Role;
use serde::Serialize;
use std::collections::BTreeMap;

// Chosen.
/// Two zones can then carry the peak.
const TARGET_UTILIZATION: f64 = 0.5;
const MAX_CORES_PER_POD: f64 = 4.0;
const MAX_SERIES_PER_INGESTER: f64 = 5e6;
const ZONES: f64 = 3.0;
/// The upper bound. Large tenants need fewer.
const MERGES_PER_ROW: f64 = 3.0;
/// All that happens to a row after its flush.
const COMPACTOR_CPU_SECONDS: RowCost = RowCost {
    logs: LIFE_CPU_SECONDS_PER_GB - INGEST_CPU_SECONDS_PER_GB,
    metrics: MERGE_CPU_SECONDS_PER_MILLION_SAMPLES * MERGES_PER_ROW,
};

// From the default settings.
/// `shards.logs`. More ingesters have one each.
const MIN_LOG_SHARDS: f64 = 4.0;
/// `compactor.block_bytes`.
const BLOCK_GB: f64 = 2.0 * GIB / 1e9;
/// `ingester.flush.bytes`.
const SEGMENT_GB: f64 = 0.5 * GIB / 1e9;
/// Each shard flushes at least every `ingester.flush.age`.
const MIN_FLUSHES_PER_DAY: f64 = 96.0;
/// Indexes of past days are merged up to 4 GiB.
const MEAN_INDEX_BYTES: f64 = 3.2 * GIB;
/// Those of the current day, which are not merged yet.
const MAX_RECENT_INDEXES: f64 = 15.0;
/// With more series, a shard has a standby (`ingester.max_replay`).
const MIN_STANDBY_SERIES: f64 = 25e3;
/// An ingester keeps standbys only while all its heads fit into this share of their memory.
const STANDBY_MEMORY_SHARE: f64 = 0.75;

const DAY_SECONDS: f64 = 86_400.0;
const MONTH_DAYS: f64 = 30.0;
const GIB: f64 = (1 << 30) as f64;

#[derive(Debug, Serialize)]
pub struct CapacityPlan {
    pub lines_per_second: f64,
    pub raw_bytes_per_day: u64,
    pub life_cpu_seconds_per_gb: LifeCpuSeconds,
    pub services: Vec<ServiceSize>,
    pub log_shards: u32,
    pub bucket_bytes: u64,
    pub bucket_traffic: BucketTraffic,
    pub blocks: u64,
    pub monthly_costs: BTreeMap<&'static str, f64>,
    pub monthly_total: f64,
}

/// What the services spend on a GB of lines over its whole life, without queries.
#[derive(Debug, Serialize)]
pub struct LifeCpuSeconds {
    pub distributors: f64,
    pub ingesters: f64,
    pub compactors: f64,
}

/// The number of pods, and what each needs.
#[derive(Debug, Serialize)]
pub struct ServiceSize {
    pub role: Role,
    pub replicas: f64,
    pub cores: f64,
    pub memory_gib: f64,
    pub disk_gib: f64,
}

/// Per second.
struct IngestRate {
    log_gb: f64,
    million_samples: f64,
}

impl IngestRate {
    fn per_second(&self, cost: RowCost) -> f64 {
        self.log_gb * cost.logs + self.million_samples * cost.metrics
    }
}

/// The logs within the retention, if one tenant sends them all.
struct StoredLogs {
    gb_per_day: f64,
    days: f64,
}

impl StoredLogs {
    fn blocks(&self) -> f64 {
        self.gb_per_day * self.days / BLOCK_GB
    }

    /// For searches and the home page. The few blocks of a small tenant count as indexes.
    fn lookup_cores(&self, args: &PlanArgs) -> f64 {
        let indexes_per_day = (self.gb_per_day * INDEX_BYTES_PER_GB / MEAN_INDEX_BYTES).ceil();
        let indexes = (indexes_per_day * self.days + MAX_RECENT_INDEXES).min(self.blocks());
        let searches = args.searches_per_minute * indexes * SEARCH_CPU_SECONDS_PER_INDEX;
        let home_views = args.home_views_per_minute * HOME_CPU_SECONDS * self.gb_per_day / BENCHMARK_GB_PER_DAY;
        (searches + home_views) / 60.0
    }
}

impl CapacityPlan {
    pub fn new(args: &PlanArgs) -> CapacityPlan {
        let lines_per_second = args.requests_per_day * args.lines_per_request / DAY_SECONDS;
        let million_samples = args.series / args.scrape_interval.as_secs_f64() / 1e6;
        let mean = IngestRate { log_gb: lines_per_second * args.line_bytes / 1e9, million_samples };
        let peak = IngestRate { log_gb: mean.log_gb * args.peak, million_samples };
        let stored =
            StoredLogs { gb_per_day: mean.log_gb * DAY_SECONDS, days: args.retention.as_secs_f64() / DAY_SECONDS };

        let query_cores = peak.log_gb * args.reads_per_line * PARSE_CPU_SECONDS_PER_GB + stored.lookup_cores(args);
        let compactor_cores = mean.per_second(COMPACTOR_CPU_SECONDS);
        // Each job of a compactor runs on one thread, so more cores would not help.
        let min_compactors = compactor_cores / TARGET_UTILIZATION;
        let writes = match args.compression {
            PlannedCompression::Snappy => SNAPPY_WRITES,
            PlannedCompression::Zstd => ZSTD_WRITES,
        };
        let ingesters = size_ingesters(args, &peak, &writes).with_catalog(&stored);
        let log_shards = ingesters.replicas.max(MIN_LOG_SHARDS);
        let services = vec![
            ServiceSize::new(Role::Distributor, peak.per_second(writes.distributor_cpu_seconds), 2.0),
            ingesters,
            ServiceSize::new(Role::Querier, query_cores, 2.0).with_catalog(&stored),
            ServiceSize::new(Role::Compactor, compactor_cores, min_compactors).with_catalog(&stored),
            ServiceSize::new(Role::Ruler, 0.0, 1.0),
        ];

        let bucket_bytes = mean.per_second(BUCKET_BYTES) * args.retention.as_secs_f64();
        let bucket_traffic = estimate_bucket_traffic(&mean, &stored, bucket_bytes, log_shards);
        let request_cost_per_day = bucket_traffic.writes_per_day as f64 / 1000.0 * args.prices.write_price
            + bucket_traffic.reads_per_day as f64 / 1000.0 * args.prices.read_price;
        let scrub_gib = bucket_traffic.scrub_bytes_per_day as f64 * MONTH_DAYS / GIB;

        let traffic_bytes = mean.per_second(writes.journal_bytes) * ZONE_CROSSINGS * MONTH_DAYS * DAY_SECONDS;
        let sum = |each: fn(&ServiceSize) -> f64| services.iter().map(|size| size.replicas * each(size)).sum::<f64>();
        let mut monthly_costs = BTreeMap::new();
        monthly_costs.extend([
            ("cores", sum(|size| size.cores) * args.prices.core_price),
            ("memory", sum(|size| size.memory_gib) * args.prices.memory_price),
            ("disks", sum(|size| size.disk_gib) * args.prices.disk_price),
            ("bucket", bucket_bytes / GIB * args.prices.bucket_price),
            ("bucket requests", request_cost_per_day * MONTH_DAYS),
            ("traffic of the scrub", scrub_gib * args.prices.egress_price),
            ("traffic between zones", traffic_bytes / GIB * args.prices.traffic_price),
        ]);
        CapacityPlan {
            lines_per_second,
            raw_bytes_per_day: (mean.log_gb * 1e9 * DAY_SECONDS) as u64,
            life_cpu_seconds_per_gb: LifeCpuSeconds {
                distributors: writes.distributor_cpu_seconds.logs,
                ingesters: INGESTER_CPU_SECONDS.logs,
                compactors: COMPACTOR_CPU_SECONDS.logs,
            },
            services,
            log_shards: log_shards as u32,
            bucket_bytes: bucket_bytes as u64,
            bucket_traffic,
            blocks: stored.blocks() as u64,
            monthly_total: monthly_costs.values().sum(),
            monthly_costs,
        }
    }
}

impl ServiceSize {
    fn new(role: Role, busy_cores: f64, min_replicas: f64) -> ServiceSize {
        let all_cores = busy_cores / TARGET_UTILIZATION;
        let step = if role == Role::Ingester { ZONES } else { 1.0 };
        let replicas = round_up(min_replicas.max(all_cores / MAX_CORES_PER_POD), step);
        let cores = round_up(all_cores / replicas, 0.5);
        let (memory_gib, disk_gib) = match role {
            Role::Ruler => (0.5, 0.0),
            Role::Distributor => (1.0, 0.0),
            // The disk is for the inputs of a merge, and a derived object.
            Role::Compactor => (2.0 * cores.ceil(), 15.0),
            // The disk is for the cache.
            _ => (2.0 * cores.ceil(), 10.0),
        };
        ServiceSize { role, replicas, cores, memory_gib, disk_gib }
    }

    fn with_catalog(self, stored: &StoredLogs) -> ServiceSize {
        let catalog_gib = stored.blocks() * CATALOG_BYTES_PER_BLOCK / GIB / TARGET_UTILIZATION;
        ServiceSize { memory_gib: self.memory_gib + catalog_gib.round(), ..self }
    }
}

fn size_ingesters(args: &PlanArgs, peak: &IngestRate, writes: &WriteCosts) -> ServiceSize {
    let min_replicas = ZONES * args.series / MAX_SERIES_PER_INGESTER;
    let size = ServiceSize::new(Role::Ingester, peak.per_second(INGESTER_CPU_SECONDS), min_replicas);
    // Each zone has every row once.
    let share = ZONES / size.replicas;
    // When a zone is lost, each remaining replica has a head: as the leader or as the standby.
    let usable_memory = if args.series < MIN_STANDBY_SERIES { 1.0 } else { STANDBY_MEMORY_SHARE };
    let series_gib = share * args.series * MEMORY_BYTES_PER_SERIES / GIB / usable_memory / TARGET_UTILIZATION;
    let journal_gib = share * peak.per_second(writes.journal_bytes) * args.store_outage.as_secs_f64() / GIB;
    // As in the chart, the journal may fill 80 % of its volume.
    ServiceSize {
        memory_gib: size.memory_gib + series_gib.round(),
        disk_gib: round_up(journal_gib / 0.8, 20.0),
        ..size
    }
}

fn estimate_bucket_traffic(
    mean: &IngestRate,
    stored: &StoredLogs,
    stored_bytes: f64,
    log_shards: f64,
) -> BucketTraffic {
    let flushed_bytes = mean.per_second(BUCKET_BYTES) * DAY_SECONDS;
    let segments = (stored.gb_per_day / SEGMENT_GB).max(log_shards * MIN_FLUSHES_PER_DAY);
    let blocks = stored.gb_per_day / BLOCK_GB;
    BucketTraffic::new(&BucketLoad {
        stored_bytes,
        // Each day leaves at least one block.
        stored_objects: stored.blocks().max(stored.days),
        written_bytes_per_day: flushed_bytes * (1.0 + MERGES_PER_ROW),
        written_objects_per_day: segments + blocks * MERGES_PER_ROW,
    })
}

/// The next multiple of `step`, at least one.
fn round_up(value: f64, step: f64) -> f64 {
    (value / step).ceil().max(1.0) * step
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::cluster::plan::costs::ZONE_BYTES_PER_RAW_BYTE;
    use clap::Parser;

    fn plan(flags: &str) -> Option<CapacityPlan> {
        let args = PlanArgs::try_parse_from(format!("plan --requests-per-day {flags}").split(' '));
        args.ok().as_ref().map(CapacityPlan::new)
    }

    #[test]
    fn plans_grow_with_the_load_and_fill_all_zones() {
        let plans = ["0", "5e9", "5e9 --series 2e7", "5e11"].map(|flags| plan(flags).expect("valid"));
        assert!(plans.is_sorted_by(|a, b| a.monthly_total < b.monthly_total));
        for plan in plans {
            assert!(plan.services.iter().all(|size| size.replicas >= 1.0 && size.cores <= MAX_CORES_PER_POD));
            assert_eq!(plan.services[1].replicas % ZONES, 0.0);
        }
        let ten_gb = plan("1e6 --line-bytes 1000 --series 0 --retention 10d").expect("valid");
        assert!((ten_gb.bucket_bytes as f64 - 10.0 * BUCKET_BYTES.logs).abs() < 2.0);
    }

    #[test]
    fn searches_over_a_longer_retention_need_more_queriers() {
        let cores = |flags: &str| {
            let plan = plan(flags).expect("valid");
            plan.services[2].replicas * plan.services[2].cores
        };
        assert!(cores("5e9 --retention 365d") > cores("5e9 --retention 7d"));
        for load in ["5e9 --searches-per-minute 0", "1e5"] {
            assert_eq!(cores(&format!("{load} --retention 365d")), cores(&format!("{load} --retention 7d")), "{load}");
        }
    }

    #[test]
    fn compactors_are_sized_for_the_life_after_the_flush() {
        assert_eq!(plan("1e6").expect("valid").services[3].replicas, 1.0);
        // A GB a second.
        let plan = plan("8.64e10 --line-bytes 1000 --series 0").expect("valid");
        let busy_threads = LIFE_CPU_SECONDS_PER_GB - INGEST_CPU_SECONDS_PER_GB;
        assert!((plan.services[3].replicas - busy_threads / TARGET_UTILIZATION).abs() <= 1.0);
    }

    #[test]
    fn traffic_between_zones_follows_the_compression() {
        let bytes_per_raw_byte = |flags: &str| {
            let plan = plan(&format!("5e9 --series 0 --traffic-price 1{flags}")).expect("valid");
            plan.monthly_costs["traffic between zones"] * GIB / MONTH_DAYS / plan.raw_bytes_per_day as f64
        };
        assert!((bytes_per_raw_byte("") - ZONE_BYTES_PER_RAW_BYTE).abs() < 1e-6);
        assert!(bytes_per_raw_byte(" --compression snappy") > 1.5 * ZONE_BYTES_PER_RAW_BYTE);
    }

    #[test]
    fn requests_and_the_scrub_are_priced() {
        let cost = |flags: &str, item: &str| plan(flags).expect("valid").monthly_costs[item];
        assert!(
            cost("0", "bucket requests") > 0.0 && cost("5e9", "bucket requests") > 5.0 * cost("0", "bucket requests")
        );
        assert!((2000.0..2532.0).contains(&cost("5e9 --egress-price 1", "traffic of the scrub")));
    }

    #[test]
    fn impossible_loads_are_refused() {
        for flags in ["nan", "inf", "many", "1 --peak 0.5", "1 --scrape-interval 0s", "1 --core-price=-1"] {
            assert!(plan(flags).is_none(), "{flags}");
        }
    }
}
