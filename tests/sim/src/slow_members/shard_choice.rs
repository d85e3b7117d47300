//! Follows a tenant that writes to other shards than its home, deletes rows, gets a new home, and writes without the
//! control group. Each read begins right after an acknowledgement.

use crate::simulation::{self, Simulation};
use crate::{clients, faults, ingester_process, scenario};
use anyhow::{Context, Result, bail, ensure};
use control::deletes::DeleteCommand;
use control::ring::home_shard;
use distributor::{LeaderAppender, ShardAppender};
use mesh::ShardDirectory;
use model::{ShardId, Signal, TenantId};
use querier::simulation::SimulatedQuerier;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

const SLOW_PACKET_DELAY: Duration = Duration::from_millis(600);
/// Long enough for a shard to flush a guest and drop it.
const GUEST_EXPIRY: Duration = Duration::from_secs(15);
/// Long enough for a restart and some elections.
const RESTART_TIME: Duration = Duration::from_secs(40);
/// Two for each of three ingesters, and of four.
pub const FIRST_SHARDS: u32 = 6;
const GROWN_SHARDS: u32 = 8;

struct MovingTenant<'a> {
    sim: &'a Simulation,
    id: TenantId,
    appender: LeaderAppender,
    reader: SimulatedQuerier,
    written: i64,
    lines: Vec<String>,
}

pub async fn check_tenant(sim: &Simulation, distributor: ShardDirectory, querier: ShardDirectory) -> Result<()> {
    let control = sim.control_leader().context("the control group has no leader")?.name;
    let is_suitable = |id: &TenantId| {
        let [first, later] = [FIRST_SHARDS, GROWN_SHARDS].map(|count| home_shard(id, Signal::Logs, count));
        first != later && first.and_then(|home| find_leader(sim, home)).is_some_and(|leader| leader != control)
    };
    let mut ids = (0..1000).filter_map(|number| TenantId::new(&format!("team-{number}")).ok());
    let id = ids.find(is_suitable).context("one ingester leads all shards")?;
    let reader = clients::new_reader(sim, querier.clone());
    let appender = LeaderAppender::new(distributor);
    let mut tenant = MovingTenant { sim, id, appender, reader, written: 0, lines: Vec::new() };
    let home = tenant.home()?;
    let home_leader = find_leader(sim, home).context("the home shard has no leader")?;
    tenant.write_and_read(home).await?;
    tenant.check_one_head_is_asked().await?;
    tenant.check_slow_network(&control).await?;

    // The home's copy of the control group lags behind each change, while it keeps answering queries.
    let other = (0..FIRST_SHARDS)
        .map(|index| ShardId::new(Signal::Logs, index))
        .find(|shard| find_leader(sim, *shard).as_ref() == Some(&control));
    let other = other.context("the leaders are uneven")?;
    block_briefly(sim, &control, &home_leader);
    tenant.write_and_read(other).await?;
    tenant.check_one_head_is_asked().await?;
    block_briefly(sim, &control, &home_leader);
    tenant.delete_and_read(&clients::new_reader(sim, querier)).await?;

    sim.lock().expected.insert(simulation::ingester_name(3));
    faults::start_all_missing(sim).await;
    for _ in 0..60 {
        let current = tenant.home()?;
        tenant.write_and_read(current).await?;
        sleep(Duration::from_millis(500)).await;
    }
    ensure!(tenant.home()? != home, "the shards have not grown");
    tenant.check_one_head_is_asked().await?;

    // A distributor that has missed the growth.
    tenant.write_and_read(home).await?;
    tenant.check_restart_without_control_group().await
}

fn find_leader(sim: &Simulation, shard: ShardId) -> Option<String> {
    let leader = sim.serving_leaders().get(&shard.group())?.status().leader?;
    sim.processes().into_iter().find(|process| process.id == leader).map(|process| process.name)
}

/// Drops packets for less than an election takes.
fn block_briefly(sim: &Simulation, from: &str, to: &str) {
    let network = sim.network.clone();
    network.block(&simulation::member_address(from), &simulation::member_address(to));
    tokio::spawn(async move {
        sleep(Duration::from_millis(1500)).await;
        network.unblock_all();
    });
}

impl MovingTenant<'_> {
    fn home(&self) -> Result<ShardId> {
        home_shard(&self.id, Signal::Logs, self.appender.shards().count(Signal::Logs)).context("no shard is writable")
    }

    async fn write_and_read(&mut self, shard: ShardId) -> Result<()> {
        self.write(shard).await?;
        self.check_read().await
    }

    async fn write(&mut self, shard: ShardId) -> Result<()> {
        self.written += 1;
        let lines = [format!("line {:04}", self.written)];
        let batch = clients::build_batch(self.id.clone(), &lines, self.written);
        let refusal = clients::append_until_answered(self.sim, &self.appender, shard, batch).await;
        ensure!(refusal.is_none(), "a line was refused: {refusal:?}");
        self.lines.extend(lines);
        Ok(())
    }

    /// New leaders accept a guest that their shard has listed, and none that it has dropped.
    async fn check_restart_without_control_group(&mut self) -> Result<()> {
        let sim = self.sim;
        let survivors = [2, 3].map(simulation::ingester_name);
        let nodes: Vec<_> = survivors.iter().filter_map(|name| sim.process(name)).map(|process| process.id).collect();
        let keeps_majority = |shard: &ShardId| {
            let status = sim.serving_leaders().get(&shard.group()).map(|group| group.status());
            status.is_some_and(|status| nodes.iter().all(|node| status.voters.contains(node)))
        };
        let home = self.home()?;
        let shards = (0..GROWN_SHARDS).map(|index| ShardId::new(Signal::Logs, index));
        let shards: Vec<ShardId> = shards.filter(|shard| *shard != home).filter(keeps_majority).collect();
        let [dropped, in_snapshot, in_log, ..] = shards[..] else { bail!("only {shards:?} have moved") };

        self.write_and_read(dropped).await?;
        for _ in 0..GUEST_EXPIRY.as_secs() {
            self.write(in_snapshot).await?;
            sleep(Duration::from_secs(1)).await;
        }
        self.write(in_log).await?;
        for name in sim.running_names() {
            ingester_process::crash_ingester(sim, &name).await;
        }
        for name in &survivors {
            ingester_process::start_ingester(sim, name, None).await;
        }

        for shard in [in_snapshot, in_log] {
            timeout(RESTART_TIME, self.write(shard)).await.with_context(|| format!("{shard} refuses its guest"))??;
        }
        ensure!(timeout(GUEST_EXPIRY, self.write(dropped)).await.is_err(), "{dropped} accepts a dropped guest");

        faults::start_all_missing(sim).await;
        scenario::wait_healthy(sim).await;
        // The retry of that line.
        self.written -= 1;
        self.write_and_read(dropped).await
    }

    async fn delete_and_read(&mut self, other_querier: &SimulatedQuerier) -> Result<()> {
        let command = DeleteCommand::Request {
            tenant: self.id.clone(),
            signal: Signal::Logs,
            query: r#"{app="sim"}"#.to_owned(),
            start: 0,
            end: clients::FIRST_ROW_NS + self.written,
            created: model::clock::unix_millis(),
        };
        if other_querier.commit_delete(&command).await.is_err() {
            // It was lost with the dropped packets.
            other_querier.commit_delete(&command).await?;
        }
        self.lines.clear();
        self.check_read().await
    }

    async fn check_read(&self) -> Result<()> {
        let read = self.reader.read_rows(&self.id, Signal::Logs, Default::default()).await?;
        let lines = read.pages.iter().flat_map(|page| (0..page.len()).map(|row| page.line(row)));
        let mut lines: Vec<&str> = lines.collect();
        lines.sort_unstable();
        ensure!(read.missing_shards.is_empty(), "the shards {:?} did not answer", read.missing_shards);
        ensure!(lines == self.lines, "{} has {:?} and read {lines:?}", self.id, self.lines);
        Ok(())
    }

    async fn check_one_head_is_asked(&self) -> Result<()> {
        sleep(GUEST_EXPIRY).await;
        // The first read still guesses the former shards, and finds the leader.
        self.check_read().await?;
        self.sim.network.traffic.start();
        self.check_read().await?;
        let calls = self.sim.network.traffic.stop().get("Read/Select").map(|counts| counts.messages);
        ensure!(calls == Some(1), "a query made {calls:?} calls to heads");
        Ok(())
    }

    /// The median counts, because a read that fetches the catalog may try the slow ingester first.
    async fn check_slow_network(&self, slow: &str) -> Result<()> {
        self.sim.network.set_slow_member(Some((simulation::member_address(slow), SLOW_PACKET_DELAY)));
        let mut times = Vec::new();
        for _ in 0..7 {
            let begun = Instant::now();
            self.check_read().await?;
            times.push(begun.elapsed());
        }
        self.sim.network.set_slow_member(None);
        times.sort_unstable();
        ensure!(times[3] < SLOW_PACKET_DELAY, "reads took {times:?} while {slow} was slow");
        Ok(())
    }
}
