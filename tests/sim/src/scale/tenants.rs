//! Writes one line for each of many tenants in a round, and checks that none is lost or doubled.

use crate::clients;
use crate::simulation::Simulation;
use anyhow::{Context, Result, bail, ensure};
use distributor::{LeaderAppender, ShardAppender};
use futures::future::try_join_all;
use mesh::ShardDirectory;
use model::{ShardId, Signal, TenantId};
use querier::simulation::SimulatedQuerier;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use wire::batch::ShardBatch;

/// The default of `distributor.append_timeout`. No write may fail, not even when a zone is lost.
const WRITE_TIMEOUT: Duration = Duration::from_secs(15);
const FLUSH_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Reading all tenants would take most of a run.
pub const TENANTS_PER_READ_CHECK: usize = 20;

pub struct TenantLoad {
    sim: Simulation,
    appender: LeaderAppender,
    reader: SimulatedQuerier,
    tenants: Vec<TenantId>,
    rounds: u32,
}

impl TenantLoad {
    pub fn new(
        sim: &Simulation,
        distributor: ShardDirectory,
        querier: ShardDirectory,
        count: usize,
    ) -> Result<TenantLoad> {
        let tenants = (0..count).map(|number| TenantId::new(&format!("team-{number}"))).collect::<Result<_, _>>()?;
        let appender = LeaderAppender::new(distributor);
        Ok(TenantLoad { sim: sim.clone(), appender, reader: clients::new_reader(sim, querier), tenants, rounds: 0 })
    }

    /// Sends each tenant's line to the tenant's shard, as a distributor does.
    pub async fn write_round(&mut self) -> Result<()> {
        let total = self.appender.shards().count(Signal::Logs);
        let mut batches: BTreeMap<ShardId, Vec<ShardBatch>> = BTreeMap::new();
        for tenant in &self.tenants {
            let index = *control::ring::tenant_shards(tenant, Signal::Logs, total, 1)
                .first()
                .context("no shard is writable")?;
            let batch = clients::build_batch(tenant.clone(), &[format_line(tenant, self.rounds)], self.rounds.into());
            batches.entry(ShardId::new(Signal::Logs, index)).or_default().push(batch);
        }
        let deadline = Instant::now() + WRITE_TIMEOUT;
        let appends = batches
            .into_iter()
            .map(|(shard, batches)| clients::append_and_list(&self.appender, shard, batches, deadline));
        let outcomes = try_join_all(appends).await.context("a write failed")?;
        ensure!(outcomes.iter().flatten().all(|outcome| outcome.refused.is_empty()), "lines were refused");
        self.rounds += 1;
        Ok(())
    }

    /// Reads the lines of some random tenants.
    pub async fn check_reads(&self) -> Result<()> {
        for _ in 0..TENANTS_PER_READ_CHECK {
            let tenant = self.sim.random.choose(&self.tenants).context("there is no tenant")?;
            let read = self.reader.read_rows(tenant, Signal::Logs, Default::default()).await?;
            let lines = read.pages.iter().flat_map(|page| (0..page.len()).map(|row| page.line(row)));
            let mut lines: Vec<&str> = lines.collect();
            lines.sort_unstable();
            let written: Vec<String> = (0..self.rounds).map(|round| format_line(tenant, round)).collect();
            ensure!(read.missing_shards.is_empty(), "the shards {:?} did not answer", read.missing_shards);
            ensure!(lines == written, "{tenant} wrote {written:?} and read {lines:?}");
        }
        Ok(())
    }

    /// Checks that the segments have the right number of rows for every tenant. All rows must be flushed.
    pub fn check_catalog(&self) -> Result<()> {
        let catalog =
            self.sim.control_leader().context("the control group has no leader")?.ingester.control().catalog();
        let mut rows: BTreeMap<&TenantId, u64> = BTreeMap::new();
        for entry in catalog.segments().flat_map(|segment| &segment.tenants) {
            *rows.entry(&entry.tenant).or_default() += entry.rows;
        }
        if let Some(tenant) = self.tenants.iter().find(|tenant| rows.get(tenant) != Some(&self.rounds.into())) {
            bail!("{tenant} wrote {} rows, and the catalog has {:?}", self.rounds, rows.get(tenant));
        }
        println!("the catalog has all {} rows of {} tenants", rows.values().sum::<u64>(), rows.len());
        Ok(())
    }
}

fn format_line(tenant: &TenantId, round: u32) -> String {
    format!("{tenant} round {round:03}")
}

/// Flushes all shards at once, and waits until every ingester has the new catalog.
pub async fn flush_all(sim: &Simulation) -> Result<()> {
    let processes = sim.processes();
    let flush = async {
        try_join_all(processes.iter().map(|process| ingester::simulated::flush(&process.ingester))).await?;
        let versions = || processes.iter().map(|process| process.ingester.control().catalog().version());
        while versions().min() != versions().max() {
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    };
    timeout(FLUSH_TIMEOUT, flush).await.with_context(|| format!("a flush did not end within {FLUSH_TIMEOUT:?}"))?
}
