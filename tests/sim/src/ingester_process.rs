//! Starts, steps and crashes the ingesters of a simulation. They run the production code on disks that lose what was
//! not synced.

use crate::network::{NetworkMember, SimulatedTransport};
use crate::simulation::{self, Simulation};
use anyhow::Result;
use cluster::{ClusterMember, MembershipDriver, OutgoingPackets};
use consensus::stepper::HostStepper;
use consensus::{NodeId as Id, RaftHost};
use ingester::{Ingester, simulated};
use journal::faults::DiskFaults;
use mesh::Mesh;
use model::Role;
use node::{ProcessNode, TaskGate};
use std::path::PathBuf;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// How long a start may wait for the object store before it is abandoned.
const START_TIMEOUT: Duration = Duration::from_secs(20);

/// A running ingester. Clones share it.
#[derive(Clone)]
pub struct SimulatedIngester {
    pub name: String,
    pub id: Id,
    pub ingester: Ingester,
    pub mesh: Mesh,
    pub gate: TaskGate,
    pub faults: Arc<DiskFaults>,
    node: ProcessNode,
    gone: watch::Sender<bool>,
    stepper: Arc<Mutex<Option<HostStepper>>>,
}

/// Starts an ingester. With `operations`, it crashes after that many disk operations.
pub async fn start_ingester(sim: &Simulation, name: &str, operations: Option<i64>) {
    let open = TaskGate::for_process(name).wrap_future(open_ingester(sim, name, operations));
    match timeout(START_TIMEOUT, open).await {
        Err(_) => sim.trace.record_event(format!("{name} did not start: the object store did not answer")),
        Ok(Err(error)) if operations.is_some() => {
            sim.trace.record_event(format!("{name} crashed during its start: {}", sim.format_error(&error)));
        }
        Ok(Err(error)) => sim.trace.record_violation(format!("{name} failed to start: {}", sim.format_error(&error))),
        Ok(Ok(id)) => sim.trace.record_event(format!("{name} runs as {}", id.0 % 10_000)),
    }
}

pub fn raft_folder(sim: &Simulation, name: &str) -> PathBuf {
    sim.folder.join(name).join("raft")
}

async fn open_ingester(sim: &Simulation, name: &str, operations: Option<i64>) -> Result<Id> {
    let settings = &sim.profile.settings;
    let cluster = simulation::cluster_settings(name);
    let folder = raft_folder(sim, name);
    let address = simulation::member_address(name);
    let drawn = sim.random.next_u64();
    let id =
        simulated::node_id(&folder, simulation::CLUSTER_NAME, name, settings, &sim.bucket.open_store(), drawn).await?;
    let me = describe_member(name, id.0, Role::Ingester);
    let net = sim.network.clone();
    let from = address.clone();
    let (mesh, membership, driver, outgoing) =
        Mesh::simulated(&cluster, me, (sim.wall_time(name), sim.random.next_u64()), move |to| net.link(&from, to))?;
    let faults = Arc::new(DiskFaults::simulated());
    if let Some(operations) = operations {
        faults.operations.store(operations, Relaxed);
    }
    let wire = Arc::new(SimulatedTransport { network: sim.network.clone(), id, address: address.clone() });
    let seed = sim.random.next_u64();
    let opened = RaftHost::open_stepped(&folder, id, settings.consensus.clone(), wire, faults.clone(), seed);
    let (host, stepper) = match opened {
        Ok(opened) => opened,
        Err(error) => {
            faults.crash(|| sim.random.happens(500))?;
            return Err(error.into());
        }
    };
    let gate = TaskGate::for_process(name);
    let node = ProcessNode::simulated(gate.clone());
    let shards = sim.lock().shards;
    let seat = (host.clone(), id);
    let signals = builtin_signals::registry(&settings.logs, &settings.metrics, &settings.traces);
    let (ingester, routes) = simulated::join(seat, &mesh, settings, signals, shards, sim.bucket.open_store(), &node)?;
    let (gone, watched) = watch::channel(false);
    let process = SimulatedIngester {
        name: name.to_owned(),
        id,
        ingester,
        mesh,
        gate: gate.clone(),
        faults,
        node: node.clone(),
        gone,
        stepper: Arc::new(Mutex::new(Some(stepper))),
    };
    run_gossip(sim, &node, driver, outgoing, address.clone());
    node.spawn("steps", run_steps(sim.clone(), process.clone(), host.clone()));
    sim.network.add_member(
        &address,
        NetworkMember { id: id.0, membership, services: Some((host, routes)), gate, gone: watched },
    );
    sim.lock().processes.insert(name.to_owned(), process);
    sim.trace.add_count("starts", 1);
    Ok(id)
}

pub fn describe_member(name: &str, id: u64, role: Role) -> ClusterMember {
    ClusterMember {
        id,
        name: name.to_owned(),
        role,
        zone: simulation::member_zone(name),
        address: simulation::member_address(name),
        version: control::state::FeatureVersion::announce("0.0.0"),
        incarnation: 0,
        draining: false,
    }
}

/// Runs the gossip of a member, and sends its packets over the simulated network.
pub fn run_gossip(
    sim: &Simulation,
    node: &ProcessNode,
    driver: MembershipDriver,
    mut outgoing: OutgoingPackets,
    address: String,
) {
    let net = sim.network.clone();
    node.spawn("gossip", driver.run());
    node.spawn("gossip out", async move {
        while let Some((to, packet)) = outgoing.recv().await {
            net.send_gossip(&address, &to, packet);
        }
    });
}

/// Runs an ingester's Raft host. Each step runs a few of its units of work, in random order, and one round.
async fn run_steps(sim: Simulation, process: SimulatedIngester, host: RaftHost) {
    let name = process.name.clone();
    let mut sync_wait = Duration::ZERO;
    loop {
        sleep(sync_wait + sim.random.millis_in(sim.profile.step_pause_ms.clone())).await;
        let sync_time = sim.lock().slow_disks.get(&name).copied().unwrap_or_default();
        let rounds_before = host.stats().rounds;
        let mut guard = process.stepper.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(stepper) = guard.as_mut() else { return };
        stepper.set_write_time(sync_time);
        let mut run = || {
            for _ in 0..sim.random.in_range(sim.profile.step_units.clone()) {
                match sim.random.in_range(0..4) {
                    0 => drop(stepper.run_apply_turn(0)),
                    1 => drop(stepper.run_apply_turn(1)),
                    2 => drop(stepper.run_fetch()),
                    _ => drop(stepper.run_snapshot_job()),
                }
            }
            stepper.run_round()
        };
        sim.trace.count_event("steps", 0);
        let done = run();
        drop(guard);

        let stats = host.stats();
        sync_wait = if stats.rounds > rounds_before { sync_time } else { Duration::ZERO };
        sim.trace.record_max("snapshots installed", stats.snapshots_installed);
        if stats.repairs > 0 {
            sim.trace.record_max("journal repairs", stats.repairs);
        }
        match done {
            Ok(()) => sim.check_leaders(&process),
            Err(error) => {
                sim.trace.record_event(format!("{name} crashed in a round: {}", sim.format_error(&error)));
                let sim = sim.clone();
                let name = name.clone();
                tokio::spawn(async move { crash_ingester(&sim, &name).await });
                return;
            }
        }
    }
}

/// Crashes an ingester with its machine. Each disk sector that was not synced may be lost.
pub async fn crash_ingester(sim: &Simulation, name: &str) {
    let Some(process) = sim.lock().processes.remove(name) else { return };
    sim.network.remove_member(&simulation::member_address(name));
    // From here on, none of its tasks is polled.
    process.gate.shut();
    process.gone.send_replace(true);
    drop(process.stepper.lock().unwrap_or_else(PoisonError::into_inner).take());
    process.node.drain(Duration::ZERO).await;
    let lost = [0, 300, 1000][sim.random.in_range(0..3) as usize];
    let chance = sim.random.clone();
    match process.faults.crash(|| chance.happens(lost)) {
        Ok(sectors) => {
            sim.trace.add_count("sectors lost", sectors);
            sim.trace.record_event(format!("{name} crashed and lost {sectors} sectors"));
        }
        Err(error) => {
            sim.trace.record_violation(format!("the crash of the disk of {name} could not be simulated: {error}"))
        }
    }
    sim.trace.add_count("crashes", 1);
}

/// Crashes an ingester and deletes its disk.
pub async fn wipe_ingester(sim: &Simulation, name: &str) {
    crash_ingester(sim, name).await;
    // The folder is missing if the ingester never started.
    let _ = std::fs::remove_dir_all(sim.folder.join(name));
    sim.trace.add_count("disks wiped", 1);
    sim.trace.record_event(format!("{name} lost its disk"));
}
