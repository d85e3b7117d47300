//! The state of a simulated cluster: its processes, network and object store, and the settings of its members.

use crate::bucket::SimulatedBucket;
use crate::ingester_process::SimulatedIngester;
use crate::network::SimulatedNetwork;
use crate::random::SeededRandom;
use crate::run_trace::RunTrace;
use crate::wall_clock;
use crate::written_rows::WrittenRows;
use model::{ByteSize, ShardCounts};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Name of the cluster.
pub const CLUSTER_NAME: &str = "sim";
/// How many ingesters may join during a run.
pub const MAX_JOINING_INGESTERS: usize = 2;

/// What differs between the kinds of runs.
pub struct SimulationProfile {
    /// The number of ingesters at the start. The first three vote in the control group.
    pub ingesters: usize,
    /// The names of the compactors.
    pub compactors: &'static [&'static str],
    pub settings: ingester::IngesterSettings,
    /// What the clients write and read.
    pub signal: model::Signal,
    /// The setting `shards` at the start.
    pub shards: ShardCounts,
    /// The pause between two steps of a Raft host, in milliseconds.
    pub step_pause_ms: Range<u64>,
    /// The units of work in a step.
    pub step_units: Range<u64>,
}

/// A running simulation. Clones share its state.
#[derive(Clone)]
pub struct Simulation {
    pub profile: Arc<SimulationProfile>,
    pub random: SeededRandom,
    pub trace: RunTrace,
    pub network: SimulatedNetwork,
    pub bucket: Arc<SimulatedBucket>,
    pub rows: WrittenRows,
    pub folder: Arc<PathBuf>,
    state: Arc<Mutex<SimulationState>>,
}

/// What changes during a simulation.
pub struct SimulationState {
    /// Running ingesters by name.
    pub processes: BTreeMap<String, SimulatedIngester>,
    /// Names of the ingesters that should run.
    pub expected: BTreeSet<String>,
    /// How long a sync takes on the ingesters with slow disks.
    pub slow_disks: BTreeMap<String, Duration>,
    /// The setting `shards` of processes that start from now on.
    pub shards: ShardCounts,
    /// The leader of each group and term.
    pub leaders: BTreeMap<(u64, u64), u64>,
    /// The number of calls of `wall_time`.
    pub starts: u64,
}

impl Simulation {
    pub fn new(root: PathBuf, seed: u64, shown: bool, profile: SimulationProfile) -> Simulation {
        let random = SeededRandom::new(seed);
        let trace = RunTrace::new(shown);
        let bucket = SimulatedBucket::new(root.join("bucket"), random.clone(), trace.clone());
        let state = SimulationState {
            processes: BTreeMap::new(),
            expected: (0..profile.ingesters).map(ingester_name).collect(),
            slow_disks: BTreeMap::new(),
            shards: profile.shards,
            leaders: BTreeMap::new(),
            starts: 0,
        };
        Simulation {
            profile: Arc::new(profile),
            network: SimulatedNetwork::new(random.clone(), trace.clone()),
            random,
            trace,
            bucket,
            rows: WrittenRows::default(),
            folder: Arc::new(root),
            state: Arc::new(Mutex::new(state)),
        }
    }

    pub fn lock(&self) -> MutexGuard<'_, SimulationState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the wall-clock time of a member since 1970, which is different for each call.
    pub fn wall_time(&self, name: &str) -> Duration {
        let mut state = self.lock();
        state.starts += 1;
        wall_clock::member_time(name) + Duration::from_millis(state.starts)
    }

    /// Formats an error without the path of the run's folder, which differs between runs of a seed.
    pub fn format_error(&self, error: &impl std::fmt::Display) -> String {
        format!("{error:#}").replace(&*self.folder.to_string_lossy(), "")
    }

    pub fn running_names(&self) -> Vec<String> {
        self.lock().processes.keys().cloned().collect()
    }

    /// Returns all running ingesters.
    pub fn processes(&self) -> Vec<SimulatedIngester> {
        self.lock().processes.values().cloned().collect()
    }

    pub fn process(&self, name: &str) -> Option<SimulatedIngester> {
        self.lock().processes.get(name).cloned()
    }

    /// Returns the names of ingesters that should run and do not.
    pub fn missing_names(&self) -> Vec<String> {
        let state = self.lock();
        state.expected.iter().filter(|name| !state.processes.contains_key(*name)).cloned().collect()
    }
}

/// Returns the name of the ingester with this number.
pub fn ingester_name(number: usize) -> String {
    format!("i{number}")
}

/// Returns the address of a member by its name, which is a letter and a number.
pub fn member_address(name: &str) -> String {
    let number: u32 = name[1..].parse().unwrap_or(0);
    let network = name.bytes().next().unwrap_or(0);
    format!("10.{}.{network}.{}:4100", number / 250, number % 250 + 1)
}

pub fn member_zone(name: &str) -> String {
    let number: usize = name[1..].parse().unwrap_or(0);
    ["a", "b", "c"][number % 3].to_owned()
}

pub fn cluster_settings(name: &str) -> cluster::ClusterSettings {
    cluster::ClusterSettings {
        name: CLUSTER_NAME.to_owned(),
        member: name.to_owned(),
        zone: member_zone(name),
        advertise: member_address(name),
        seeds: (0..3).map(|number| member_address(&self::ingester_name(number))).collect(),
        ..cluster::ClusterSettings::default()
    }
}

/// Returns the profile of a run with random faults.
pub fn fault_profile(seed: u64) -> SimulationProfile {
    let mut settings = ingester_settings(seed);
    // Few shards make a run cheap, so they grow with the ingesters only in some runs.
    settings.placement.shards_per_ingester = u32::from(seed % 8 == 1);
    let signal = if seed % 8 == 5 { model::Signal::Traces } else { model::Signal::Logs };
    SimulationProfile {
        ingesters: 5,
        compactors: &[],
        settings,
        signal,
        shards: ShardCounts::from_iter([(signal, 2), (model::Signal::Metrics, 1)]),
        step_pause_ms: 1..12,
        step_units: 1..6,
    }
}

/// Returns settings with small limits and short intervals, so that a short run flushes, cuts logs and moves shards.
pub fn ingester_settings(seed: u64) -> ingester::IngesterSettings {
    let mut settings = ingester::IngesterSettings::default();
    // Heads are small, so only this gives them standbys.
    if seed.is_multiple_of(3) {
        settings.max_replay = Duration::ZERO;
    }
    settings.flush.rows = 40;
    settings.traces.group_rows = 16;
    settings.flush.age = Duration::from_secs(4);
    settings.flush.check = Duration::from_millis(500);
    settings.flush.retry = Duration::from_secs(2);
    settings.placement.control = (0..3).map(ingester_name).collect();
    settings.placement.replace_after = Duration::from_secs(20);
    settings.placement.settle = Duration::from_secs(10);
    settings.placement.readers_grace = Duration::from_secs(20);
    settings.placement.lag = 20;
    settings.consensus.election_ticks = 10;
    settings.consensus.heartbeat_ticks = 2;
    settings.consensus.round_pace = Duration::ZERO;
    settings.consensus.journal.segment_size = ByteSize(64 << 10);
    settings.consensus.journal.max_size = ByteSize::mib(4);
    settings.consensus.journal.reserve = ByteSize(64 << 10);
    settings
}
