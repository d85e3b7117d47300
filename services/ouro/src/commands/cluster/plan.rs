//! `ouro plan`: estimates the size and cost of a cluster. loadtest/README.md has the measurements behind it.

mod args;
mod bucket_traffic;
mod costs;
mod estimate;

pub use args::PlanArgs;

use crate::output::table::format_table;
use estimate::{CapacityPlan, LifeCpuSeconds, ServiceSize};
use model::ByteSize;

/// About what the default of `ingester.control_size` holds.
const MAX_DEFAULT_BLOCKS: u64 = 2_000_000;

pub fn print_plan(args: &PlanArgs) -> anyhow::Result<()> {
    let plan = CapacityPlan::new(args);
    if args.json {
        printing::print_document(&serde_json::to_string_pretty(&plan)?);
        return Ok(());
    }
    println!(
        "{:.0} lines/s on average, {} a day; sized for {} times that, and {} series",
        plan.lines_per_second,
        ByteSize(plan.raw_bytes_per_day),
        args.peak,
        args.series
    );
    let LifeCpuSeconds { distributors, ingesters, compactors } = plan.life_cpu_seconds_per_gb;
    println!(
        "the whole life of a GB: {:.0} CPU s; {distributors:.0} in distributors, {ingesters:.0} in ingesters, \
         {compactors:.0} in compactors\n",
        distributors + ingesters + compactors
    );
    let services: Vec<_> = plan.services.iter().map(service_row).collect();
    println!("{}", format_table(&["service", "replicas", "cores each", "memory GiB", "disk GiB"], &services));
    println!("bucket: {}; shards of logs: {}", ByteSize(plan.bucket_bytes), plan.log_shards);
    println!(
        "a day, without queries: {} writes and listings, {} reads; the scrub reads {}\n",
        plan.bucket_traffic.writes_per_day,
        plan.bucket_traffic.reads_per_day,
        ByteSize(plan.bucket_traffic.scrub_bytes_per_day)
    );
    let costs = plan.monthly_costs.iter().chain([(&"total", &plan.monthly_total)]);
    let costs: Vec<_> = costs.map(|(item, cost)| vec![item.to_string(), format!("{cost:.0}")]).collect();
    println!("{}", format_table(&["cost", "a month"], &costs));
    if plan.blocks > MAX_DEFAULT_BLOCKS {
        println!("The catalog will list {} blocks, so raise ingester.control_size.", plan.blocks);
    }
    println!("This is an estimate. --help lists the assumed load and prices.");
    Ok(())
}

fn service_row(service: &ServiceSize) -> Vec<String> {
    let numbers = [service.replicas, service.cores, service.memory_gib, service.disk_gib];
    [service.role.to_string()].into_iter().chain(numbers.map(|number| number.to_string())).collect()
}
