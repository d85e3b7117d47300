//! The model: measured costs of a row, multiplied by the load, with headroom. It assumes three zones.

use super::args::{PlanArgs, PlannedCompression};
use model::Role;
use serde::Serialize;
use std::collections::BTreeMap;

/// A cost for a GB of lines, and for a million samples.
#[derive(Clone, Copy)]
struct RowCost {
    logs: f64,
    metrics: f64,
}

/// The costs that depend on the compression of batches.
struct WriteCosts {
    distributor_cpu_seconds: RowCost,
    /// Also the traffic to one replica.
    journal_bytes: RowCost,
}

// Measured; docs/capacity.md names the command for each.
const SNAPPY_WRITES: WriteCosts = WriteCosts {
    distributor_cpu_seconds: RowCost { logs: 9.6, metrics: 3.3 },
    journal_bytes: RowCost { logs: 286e6, metrics: 40e6 },
};
const ZSTD_WRITES: WriteCosts = WriteCosts {
    distributor_cpu_seconds: RowCost { logs: 12.0, metrics: 3.3 },
    journal_bytes: RowCost { logs: 147e6, metrics: 12e6 },
};
/// All three replicas together, with the flush.
const INGESTER_CPU_SECONDS: RowCost = RowCost { logs: 22.3, metrics: 5.3 };
const MERGE_CPU_SECONDS: RowCost = RowCost { logs: 7.5, metrics: 0.057 };
const PARSE_CPU_SECONDS_PER_GB: f64 = 0.64;
const BUCKET_BYTES: RowCost = RowCost { logs: 54e6, metrics: 0.9e6 };
const MEMORY_BYTES_PER_SERIES: f64 = 500.0;

// Chosen.
/// Two zones can then carry the peak.
const TARGET_UTILIZATION: f64 = 0.5;
const MAX_CORES_PER_POD: f64 = 4.0;
const MAX_SERIES_PER_INGESTER: f64 = 5e6;
const MAX_SHARD_GB_PER_SECOND: f64 = 0.01;
const ZONES: f64 = 3.0;
/// Two of three pushes reach a leader in another zone, and each goes to two followers.
const ZONE_CROSSINGS: f64 = 2.0 / 3.0 + 2.0;
/// The upper bound. Large tenants need fewer.
const MERGES_PER_ROW: f64 = 3.0;

const DAY_SECONDS: f64 = 86_400.0;
const GIB: f64 = (1 << 30) as f64;

#[derive(Debug, Serialize)]
pub struct CapacityPlan {
    pub lines_per_second: f64,
    pub raw_bytes_per_day: u64,
    pub services: Vec<ServiceSize>,
    pub log_shards: u32,
    pub bucket_bytes: u64,
    pub monthly_costs: BTreeMap<&'static str, f64>,
    pub monthly_total: f64,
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

impl CapacityPlan {
    pub fn new(args: &PlanArgs) -> CapacityPlan {
        let lines_per_second = args.requests_per_day * args.lines_per_request / DAY_SECONDS;
        let million_samples = args.series / args.scrape_interval.as_secs_f64() / 1e6;
        let mean = IngestRate { log_gb: lines_per_second * args.line_bytes / 1e9, million_samples };
        let peak = IngestRate { log_gb: mean.log_gb * args.peak, million_samples };
        let query_cores = peak.log_gb * args.reads_per_line * PARSE_CPU_SECONDS_PER_GB;
        let writes = match args.compression {
            PlannedCompression::Snappy => SNAPPY_WRITES,
            PlannedCompression::Zstd => ZSTD_WRITES,
        };
        let services = vec![
            ServiceSize::new(Role::Distributor, peak.per_second(writes.distributor_cpu_seconds), 2.0),
            size_ingesters(args, &peak, &writes),
            ServiceSize::new(Role::Querier, query_cores, 2.0),
            ServiceSize::new(Role::Compactor, mean.per_second(MERGE_CPU_SECONDS) * MERGES_PER_ROW, 1.0),
            ServiceSize::new(Role::Ruler, 0.0, 1.0),
        ];
        let bucket_bytes = mean.per_second(BUCKET_BYTES) * args.retention.as_secs_f64();
        let traffic_bytes = mean.per_second(writes.journal_bytes) * ZONE_CROSSINGS * 30.0 * DAY_SECONDS;
        let sum = |each: fn(&ServiceSize) -> f64| services.iter().map(|size| size.replicas * each(size)).sum::<f64>();
        let monthly_costs = BTreeMap::from([
            ("cores", sum(|size| size.cores) * args.prices.core_price),
            ("memory", sum(|size| size.memory_gib) * args.prices.memory_price),
            ("disks", sum(|size| size.disk_gib) * args.prices.disk_price),
            ("bucket", bucket_bytes / GIB * args.prices.bucket_price),
            ("traffic between zones", traffic_bytes / GIB * args.prices.traffic_price),
        ]);
        CapacityPlan {
            lines_per_second,
            raw_bytes_per_day: (mean.log_gb * 1e9 * DAY_SECONDS) as u64,
            services,
            log_shards: round_up(peak.log_gb / MAX_SHARD_GB_PER_SECOND, 4.0) as u32,
            bucket_bytes: bucket_bytes as u64,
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
            // The disk is for the cache, or the inputs of a merge.
            _ => (2.0 * cores.ceil(), 10.0),
        };
        ServiceSize { role, replicas, cores, memory_gib, disk_gib }
    }
}

fn size_ingesters(args: &PlanArgs, peak: &IngestRate, writes: &WriteCosts) -> ServiceSize {
    let min_replicas = ZONES * args.series / MAX_SERIES_PER_INGESTER;
    let size = ServiceSize::new(Role::Ingester, peak.per_second(INGESTER_CPU_SECONDS), min_replicas);
    // Each zone has every row once.
    let share = ZONES / size.replicas;
    let series_gib = share * args.series * MEMORY_BYTES_PER_SERIES / GIB / TARGET_UTILIZATION;
    let journal_gib = share * peak.per_second(writes.journal_bytes) * args.store_outage.as_secs_f64() / GIB;
    // As in the chart, the journal may fill 80 % of its volume.
    ServiceSize {
        memory_gib: size.memory_gib + series_gib.round(),
        disk_gib: round_up(journal_gib / 0.8, 20.0),
        ..size
    }
}

/// The next multiple of `step`, at least one.
fn round_up(value: f64, step: f64) -> f64 {
    (value / step).ceil().max(1.0) * step
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    fn plan(flags: &str) -> Option<CapacityPlan> {
        let args = PlanArgs::try_parse_from(format!("plan --requests-per-day {flags}").split(' '));
        args.ok().as_ref().map(CapacityPlan::new)
    }

    #[test]
    fn plans_grow_with_the_load_and_fill_all_zones() {
        let plans =
            ["0", "5e9 --compression zstd", "5e9", "5e9 --series 2e7", "5e11"].map(|flags| plan(flags).expect("valid"));
        assert!(plans.is_sorted_by(|a, b| a.monthly_total < b.monthly_total));
        for plan in plans {
            assert!(plan.services.iter().all(|size| size.replicas >= 1.0 && size.cores <= MAX_CORES_PER_POD));
            assert_eq!(plan.services[1].replicas % ZONES, 0.0);
        }
        let ten_gb = plan("1e6 --line-bytes 1000 --series 0 --retention 10d").expect("valid");
        assert!((ten_gb.bucket_bytes as f64 - 10.0 * BUCKET_BYTES.logs).abs() < 2.0);
    }

    #[test]
    fn impossible_loads_are_refused() {
        for flags in ["nan", "inf", "many", "1 --peak 0.5", "1 --scrape-interval 0s", "1 --core-price=-1"] {
            assert!(plan(flags).is_none(), "{flags}");
        }
    }
}
