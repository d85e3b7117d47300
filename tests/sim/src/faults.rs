//! Injects random faults into a run, one after the other.

use crate::ingester_process::{self, SimulatedIngester};
use crate::network::NetworkQuality;
use crate::simulation::{self, Simulation};
use consensus::RaftGroup;
use ingester::simulated;
use model::ShardCounts;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::sleep;

#[derive(Debug, Clone, Copy)]
pub enum ClusterFault {
    StartMissing,
    Crash,
    CrashInWrite,
    PowerFailure,
    Partition,
    EndPartitions,
    Pause,
    SlowDisk,
    SlowNetwork,
    BadNetwork,
    BadStore,
    TransferLead,
    LoseDisk,
    AddIngester,
    ShutDown,
    RaiseShards,
    SkipTime,
}

/// The faults with their weights. A change gives every seed another run.
pub const CLUSTER_FAULTS: [(ClusterFault, u64); 17] = [
    (ClusterFault::StartMissing, 3),
    (ClusterFault::Crash, 2),
    (ClusterFault::CrashInWrite, 2),
    (ClusterFault::PowerFailure, 1),
    (ClusterFault::Partition, 3),
    (ClusterFault::EndPartitions, 2),
    (ClusterFault::Pause, 1),
    (ClusterFault::SlowDisk, 1),
    (ClusterFault::SlowNetwork, 1),
    (ClusterFault::BadNetwork, 2),
    (ClusterFault::BadStore, 1),
    (ClusterFault::TransferLead, 1),
    (ClusterFault::LoseDisk, 1),
    (ClusterFault::AddIngester, 1),
    (ClusterFault::ShutDown, 1),
    (ClusterFault::RaiseShards, 1),
    (ClusterFault::SkipTime, 1),
];

/// Limits how often rare events may happen in a run.
#[derive(Default)]
pub struct FaultBudget {
    /// Only one disk is lost or damaged, so that every shard keeps a majority of its disks.
    pub has_failed_disk: bool,
    joined_ingesters: usize,
    has_raised_shards: bool,
}

/// Injects faults for a time.
pub async fn inject_faults(sim: &Simulation, length: Duration) {
    let begun = tokio::time::Instant::now();
    let mut budget = FaultBudget::default();
    while begun.elapsed() < length {
        sleep(sim.random.millis_in(100..2500)).await;
        if let Some(fault) = sim.random.choose_weighted(&CLUSTER_FAULTS) {
            inject_fault(sim, fault, &mut budget).await;
        }
        if sim.random.happens(100) {
            sim.check_logs();
            sim.check_catalogs();
        }
    }
}

pub async fn inject_fault(sim: &Simulation, fault: ClusterFault, budget: &mut FaultBudget) {
    let running = sim.running_names();
    let someone = || sim.random.choose(&running).and_then(|name| sim.process(name));
    match fault {
        ClusterFault::StartMissing => start_missing(sim).await,
        ClusterFault::Crash => {
            if let Some(process) = someone() {
                ingester_process::crash_ingester(sim, &process.name).await;
            }
        }
        ClusterFault::CrashInWrite => {
            if let Some(process) = someone() {
                crash_soon(sim, &process);
            }
        }
        ClusterFault::PowerFailure => {
            sim.trace.add_count("power failures", 1);
            for name in &running {
                ingester_process::crash_ingester(sim, name).await;
            }
        }
        ClusterFault::Partition => partition_network(sim),
        ClusterFault::EndPartitions => sim.network.unblock_all(),
        ClusterFault::Pause => {
            if let Some(process) = someone() {
                pause_process(sim, process);
            }
        }
        ClusterFault::SlowDisk => slow_down_disk(sim, &running),
        ClusterFault::SlowNetwork => slow_down_network(sim, &running),
        ClusterFault::BadNetwork => change_network_quality(sim),
        ClusterFault::BadStore => disturb_store(sim),
        ClusterFault::TransferLead => transfer_lead(sim, someone()),
        ClusterFault::LoseDisk => lose_disk(sim, budget, someone()).await,
        ClusterFault::AddIngester => add_ingester(sim, budget).await,
        ClusterFault::ShutDown => {
            if let Some(process) = someone() {
                shut_down(sim, process);
            }
        }
        ClusterFault::RaiseShards => raise_shards(sim, budget),
        ClusterFault::SkipTime => {
            let ahead = sim.random.millis_in(500..8000);
            sim.trace.record_event(format!("the clock jumps by {ahead:?}"));
            sim.trace.add_count("clock jumps", 1);
            tokio::time::advance(ahead).await;
        }
    }
}

async fn start_missing(sim: &Simulation) {
    if let Some(name) = sim.random.choose(&sim.missing_names()) {
        // Sometimes it crashes during its start.
        let operations = sim.random.happens(200).then(|| sim.random.in_range(1..30) as i64);
        ingester_process::start_ingester(sim, name, operations).await;
    }
}

/// Crashes an ingester after a few more disk operations, so usually in the middle of a write.
fn crash_soon(sim: &Simulation, process: &SimulatedIngester) {
    let operations = sim.random.in_range(1..20) as i64;
    sim.trace.record_event(format!("{} will crash after {operations} disk operations", process.name));
    process.faults.operations.store(operations, Relaxed);
    sim.trace.add_count("crashes in a write", 1);
}

/// Partitions the network: splits the members into two halves, or cuts off one member, in both directions or only one.
fn partition_network(sim: &Simulation) {
    let others = ["d0", "q0"].iter().chain(sim.profile.compactors).map(|name| (*name).to_owned());
    let ingesters = (0..sim.profile.ingesters + simulation::MAX_JOINING_INGESTERS).map(simulation::ingester_name);
    let all: Vec<String> = others.chain(ingesters).collect();
    let kind = sim.random.in_range(0..4);
    let half: Vec<&String> = match kind {
        0 => all.iter().filter(|_| sim.random.happens(500)).collect(),
        _ => sim.random.choose(&all).into_iter().collect(),
    };
    for one in &half {
        for other in all.iter().filter(|other| !half.contains(other)) {
            let one = simulation::member_address(one);
            let other = simulation::member_address(other);
            if kind != 2 {
                sim.network.block(&one, &other);
            }
            if kind != 3 {
                sim.network.block(&other, &one);
            }
        }
    }
    let how = ["", "", ", only its incoming packets", ", only its outgoing packets"][kind as usize];
    sim.trace.record_event(format!("{half:?} is cut off{how}"));
    sim.trace.add_count("partitions", 1);
}

/// Pauses a process for some seconds.
fn pause_process(sim: &Simulation, process: SimulatedIngester) {
    let length = sim.random.millis_in(1_000..15_000);
    sim.trace.record_event(format!("{} is paused for {length:?}", process.name));
    sim.trace.add_count("pauses", 1);
    process.gate.shut();
    let sim = sim.clone();
    tokio::spawn(async move {
        sleep(length).await;
        // It may have crashed meanwhile.
        if sim.process(&process.name).is_some_and(|now| now.id == process.id) {
            process.gate.open();
        }
    });
}

fn slow_down_disk(sim: &Simulation, running: &[String]) {
    let mut state = sim.lock();
    state.slow_disks.clear();
    drop(state);
    if let Some(name) = sim.random.choose(running) {
        sim.trace.record_event(format!("the disk of {name} is slow"));
        sim.trace.add_count("slow disks", 1);
        sim.lock().slow_disks.insert(name.clone(), sim.random.millis_in(20..900));
    }
}

fn slow_down_network(sim: &Simulation, running: &[String]) {
    let Some(name) = sim.random.choose(running) else { return };
    let delay = sim.random.millis_in(50..800);
    sim.trace.record_counted("slow networks", format!("the packets of {name} take {delay:?} longer"));
    sim.network.set_slow_member(Some((simulation::member_address(name), delay)));
}

fn change_network_quality(sim: &Simulation) {
    let draw = |most| if sim.random.happens(500) { sim.random.in_range(0..most) } else { 0 };
    let weather = NetworkQuality {
        lost_per_mille: draw(200),
        duplicated_per_mille: draw(100),
        late_per_mille: draw(100),
        max_delay_ms: 1 + draw(60),
    };
    sim.trace.record_event(format!("the network: {weather:?}"));
    sim.network.set_quality(weather);
}

fn disturb_store(sim: &Simulation) {
    let away = sim.random.happens(400);
    let shaky = sim.random.happens(600);
    sim.trace.record_event(format!("the object store: away {away}, shaky {shaky}"));
    sim.bucket.is_away.store(away, Relaxed);
    sim.bucket.is_flaky.store(shaky, Relaxed);
}

/// Asks a random voter of a random group to take over the lead.
fn transfer_lead(sim: &Simulation, process: Option<SimulatedIngester>) {
    let Some(process) = process else { return };
    let groups: Vec<RaftGroup> = simulated::groups(&process.ingester).into_iter().map(|(group, _)| group).collect();
    let Some(group) = sim.random.choose(&groups).cloned() else { return };
    let voters = group.status().voters;
    let Some(to) = sim.random.choose(&voters).copied() else { return };
    sim.trace.add_count("transfers", 1);
    tokio::spawn(simulated::begin_transfer(process.ingester, group, to));
}

async fn lose_disk(sim: &Simulation, budget: &mut FaultBudget, process: Option<SimulatedIngester>) {
    let Some(process) = process.filter(|process| !budget.has_failed_disk && !may_be_one_of_two_voters(sim, process))
    else {
        return;
    };
    budget.has_failed_disk = true;
    ingester_process::wipe_ingester(sim, &process.name).await;
    if sim.random.happens(300) && !sim.profile.settings.placement.control.contains(&process.name) {
        sim.trace.record_event(format!("{} is lost for good", process.name));
        sim.lock().expected.remove(&process.name);
    }
}

/// Such a group would lose its majority with the disk. Shards begin that way if only two ingesters run after `settle`,
/// and an ingester that knows of no shard yet may have missed that.
fn may_be_one_of_two_voters(sim: &Simulation, process: &SimulatedIngester) -> bool {
    let knows_no_shard = process.ingester.control().table().borrow().groups().next().is_none();
    if knows_no_shard && sim.trace.elapsed() >= sim.profile.settings.placement.settle {
        return true;
    }
    simulated::groups(&process.ingester).iter().any(|(group, _)| group.status().voters.len() == 2)
}

async fn add_ingester(sim: &Simulation, budget: &mut FaultBudget) {
    if budget.joined_ingesters < simulation::MAX_JOINING_INGESTERS {
        let name = simulation::ingester_name(sim.profile.ingesters + budget.joined_ingesters);
        budget.joined_ingesters += 1;
        sim.trace.record_event(format!("{name} joins"));
        sim.trace.add_count("joins", 1);
        sim.lock().expected.insert(name.clone());
        ingester_process::start_ingester(sim, &name, None).await;
    }
}

/// Shuts an ingester down gracefully: it hands over its leads first, and is restarted later.
fn shut_down(sim: &Simulation, process: SimulatedIngester) {
    sim.trace.record_event(format!("{} shuts down", process.name));
    sim.trace.add_count("leaves", 1);
    let sim = sim.clone();
    let gate = process.gate.clone();
    tokio::spawn(gate.wrap_future(async move {
        process.ingester.leave(&process.mesh).await;
        if sim.process(&process.name).is_some_and(|now| now.id == process.id) {
            // The process exits after that.
            tokio::spawn(async move { ingester_process::crash_ingester(&sim, &process.name).await });
        }
    }));
}

/// Raises the number of shards in the settings of processes that start from now on.
fn raise_shards(sim: &Simulation, budget: &mut FaultBudget) {
    if !std::mem::replace(&mut budget.has_raised_shards, true) {
        sim.trace.record_event("the number of shards is raised");
        sim.trace.add_count("raised shards", 1);
        sim.lock().shards = ShardCounts::from_iter([(sim.profile.signal, 4), (model::Signal::Metrics, 1)]);
    }
}

/// Ends all faults, and starts all missing ingesters.
pub async fn end_faults(sim: &Simulation) {
    sim.trace.record_event("all faults end");
    sim.network.unblock_all();
    sim.network.set_quality(NetworkQuality::default());
    sim.bucket.is_away.store(false, Relaxed);
    sim.bucket.is_flaky.store(false, Relaxed);
    sim.network.set_slow_member(None);
    sim.lock().slow_disks.clear();
    for process in sim.processes() {
        process.gate.open();
        process.faults.operations.store(i64::MAX / 2, Relaxed);
    }
    start_all_missing(sim).await;
}

/// Starts all ingesters that should run and do not.
pub async fn start_all_missing(sim: &Simulation) {
    for name in sim.missing_names() {
        ingester_process::start_ingester(sim, &name, None).await;
    }
}
