//! What the cluster must achieve without an operator, once the faults have ended and the clients have stopped.

use super::retention_model::{SIGNALS, TENANTS};
use super::row_formats::tenant_id;
use super::row_model::{ModelRow, ObservedRead};
use super::run_state::LifecycleRun;
use super::workload::{RowView, read_and_check};
use crate::faults;
use crate::simulation::Simulation;
use crate::wall_clock::true_ms;
use anyhow::{Context, Result, bail, ensure};
use control::catalog::Catalog;
use control::catalog::object_name::OBJECT_FOLDERS;
use model::Signal;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const SETTLE_TIMEOUT: Duration = Duration::from_secs(180);
const POLL_INTERVAL: Duration = Duration::from_secs(2);

pub async fn wait_until_settled(run: &LifecycleRun) -> Result<()> {
    let sim = &run.sim;
    let begun = Instant::now();
    let stopped_at = true_ms();
    let objects = list_objects(sim).await?;
    // Heads are flushed by their age.
    sleep(sim.profile.settings.flush.age + POLL_INTERVAL).await;

    while let Err(error) = check_settled(run, stopped_at, &objects).await {
        ensure!(
            begun.elapsed() < SETTLE_TIMEOUT,
            "{SETTLE_TIMEOUT:?} after the last fault, {}",
            sim.format_error(&error)
        );
        faults::start_all_missing(sim).await;
        sleep(POLL_INTERVAL).await;
    }
    sim.trace.record_max("seconds to settle", begun.elapsed().as_secs());
    Ok(())
}

/// Returns what is still to be done as an error. `objects` are those that the bucket had at `stopped_at`.
async fn check_settled(run: &LifecycleRun, stopped_at: i64, objects: &[String]) -> Result<()> {
    if let Some(problem) = run.sim.find_problem() {
        bail!(problem);
    }
    let catalog = run.catalog().context("the control group has no leader")?;
    // A damaged object stays, so that an operator can restore it.
    let damaged = run.model().damaged_objects.clone();
    if let Some(segment) = catalog.segments().find(|segment| !damaged.contains(&segment.name)) {
        bail!("{} is not merged", segment.name);
    }
    if let Some((tenant, request)) = catalog.deletes().open_requests().next() {
        bail!("delete request {} of {tenant} is still open", request.version);
    }
    check_bucket(run, &catalog, objects).await?;
    check_derived(run, &catalog, stopped_at)?;
    check_replicas(&run.sim)?;

    let reader = run.restarted_reader();
    let mut destroyed = 0;
    for tenant in TENANTS {
        for signal in SIGNALS {
            let read = read_and_check(run, &reader, tenant, signal, RowView::Stored).await;
            let read = read.with_context(|| format!("the {signal} of {tenant} cannot be read completely"))?;
            destroyed += check_expired_rows(run, &catalog, &read, stopped_at)?;
        }
    }

    let finished = TENANTS.map(|tenant| catalog.deletes().tenant_requests(&tenant_id(tenant)).len() as u64);
    run.sim.trace.add_count("delete requests finished", finished.iter().sum());
    run.sim.trace.add_count("rows that had to be destroyed", destroyed);
    Ok(())
}

async fn list_objects(sim: &Simulation) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for folder in OBJECT_FOLDERS {
        names.extend(sim.bucket.list_names(folder).await?);
    }
    Ok(names)
}

/// The bucket must have all blocks of the catalog, and none of the `earlier` objects that it does not list.
async fn check_bucket(run: &LifecycleRun, catalog: &Catalog, earlier: &[String]) -> Result<()> {
    let stored = list_objects(&run.sim).await?;
    if let Some(block) = catalog.blocks().find(|block| !stored.contains(&block.name)) {
        bail!("{} is not in the bucket", block.name);
    }

    // If a new block and one of its inputs are both damaged, all inputs stay for the operator.
    let damaged = &run.model().damaged_objects;
    let is_kept = |name: &String| {
        catalog.merge_records().iter().any(|record| {
            record.of.contains(name)
                && record.of.iter().any(|input| damaged.contains(input))
                && record.blocks.values().flatten().any(|block| damaged.contains(block))
        })
    };
    if let Some(name) = earlier.iter().find(|name| stored.contains(name) && !catalog.contains(name) && !is_kept(name)) {
        bail!("{name} is neither in the catalog nor deleted");
    }
    Ok(())
}

/// Derived objects must exist and describe only listed objects. If all tenants get them, they must cover the logs.
fn check_derived(run: &LifecycleRun, catalog: &Catalog, stopped_at: i64) -> Result<()> {
    for entry in catalog.all_derived_objects() {
        ensure!(run.sim.bucket.peek(&entry.name).is_some(), "{} is not in the bucket", entry.name);
        ensure!(entry.sources.iter().all(|name| catalog.contains(name)), "{} describes removed rows", entry.name);
    }

    // With a wrong clock, the window of a block may never close.
    if run.settings.derive_bytes.0 == 1 && run.clocks_wrong_until.load(Relaxed) == 0 {
        for block in catalog.blocks().filter(|block| block.signal == Signal::Logs && block.rows > 0) {
            let is_covered = catalog.all_derived_objects().any(|entry| entry.sources.contains(&block.name));
            let is_exempt = block.created > stopped_at || run.model().damaged_objects.contains(&block.name);
            ensure!(is_covered || is_exempt, "{} is in no derived object", block.name);
        }
    }
    Ok(())
}

/// Every replica must be able to read its whole log.
fn check_replicas(sim: &Simulation) -> Result<()> {
    for process in sim.processes() {
        for (group, _) in ingester::simulated::groups(&process.ingester) {
            ensure!(!group.damage().is_pending(), "{} has not repaired {}", process.name, group.id());
            let status = group.status();
            for index in status.first..=status.committed {
                let what = || format!("{} cannot read entry {index} of {}", process.name, group.id());
                group.read_entry(index).with_context(what)?;
            }
        }
    }
    Ok(())
}

/// A row that had expired at `stopped_at` must be gone, unless it shares an object with times of its tenant
/// that had not. Returns the number of such rows.
fn check_expired_rows(run: &LifecycleRun, catalog: &Catalog, read: &ObservedRead, stopped_at: i64) -> Result<u64> {
    let model = run.model();
    let tenant = tenant_id(read.tenant);
    let in_blocks = catalog.tenant_blocks(&tenant, read.signal).iter().map(|block| block.min..=block.max);
    let segments = catalog.segments().filter(|segment| segment.shard.signal == read.signal);
    let in_segments = segments.filter_map(|segment| segment.tenant(&tenant)).map(|part| part.min..=part.max);
    let stored_times: Vec<_> = in_blocks.chain(in_segments).collect();

    let units = read.signal.units_per_milli();
    let must_be_gone = |row: &&ModelRow| {
        let around = stored_times.iter().filter(|times| times.contains(&(row.time * units)));
        let newest = around.map(|times| times.end() / units).max().unwrap_or(row.time);
        model.policies.current.expiry(row.source, newest) < stopped_at
    };

    if let Some(row) = read.rows.iter().filter_map(|(number, _)| model.rows.get(*number)).find(must_be_gone) {
        bail!("an expired row is still stored: {row:?}");
    }
    let own = model.rows.iter().filter(|row| row.source.tenant == read.tenant && row.source.signal == read.signal);
    Ok(own.filter(must_be_gone).count() as u64)
}
