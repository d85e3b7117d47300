//! Hosts in one process, a network with faults, and a state machine that records its calls.

use bytes::Bytes;
use journal::faults::DiskFaults;
use model::{ByteSize, GroupId, lock};
use ouro_consensus::stepper::HostStepper;
use ouro_consensus::{
    CommittedEntry, ConsensusError, ConsensusSettings, FollowerMode, GroupStatus, JournalFill, NoPeers, NodeId,
    RaftGroup, RaftHost, RaftTransport, StateMachine,
};
use std::collections::{BTreeMap, HashSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tempfile::TempDir;
use tokio::time::Instant;

/// Long enough for a machine that compiles at the same time.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(60);
pub const GROUP: GroupId = GroupId(7);
pub const ME: NodeId = NodeId(1);
/// The prefix of the data of truncation entries. The recorder does not store them, because the snapshot includes them.
pub const FLUSH_PREFIX: &[u8] = b"flushed";
/// The prefix of a recorder's snapshot.
const SNAPSHOT_PREFIX: &str = "entries";

pub fn settings() -> ConsensusSettings {
    ConsensusSettings {
        tick: Duration::from_millis(10),
        journal: journal::JournalSettings {
            segment_size: ByteSize::mib(2),
            max_size: ByteSize::mib(512),
            reserve: ByteSize(256 << 10),
            sync: true,
        },
        ..ConsensusSettings::default()
    }
}

/// The recorded calls of a state machine.
#[derive(Debug, Default)]
pub struct RecordedCalls {
    pub entries: Vec<(u64, Bytes)>,
    pub restored: Vec<(u64, Bytes)>,
    pub leadership: Vec<Option<u64>>,
    /// The number of applied entries at each leadership change.
    pub applied_at_leadership: Vec<usize>,
    /// Indexes of truncation entries.
    pub flushed: Vec<u64>,
    /// With `KeepLog`: the machine was restored and is being fed entries.
    is_fed: bool,
}

impl RecordedCalls {
    fn snapshot(&self, through: u64) -> Bytes {
        let entries = self.entries.iter().filter(|(index, _)| *index <= through);
        let lines = entries.map(|(index, data)| format!("\n{index} {}", String::from_utf8_lossy(data)));
        Bytes::from(format!("{SNAPSHOT_PREFIX}{}", lines.collect::<String>()))
    }
}

#[derive(Clone, Default)]
pub struct CallRecorder {
    seen: Arc<Mutex<RecordedCalls>>,
    /// While it is set, the machine does not apply entries.
    pub is_paused: Arc<AtomicBool>,
    /// Whether the machine has begun an entry, and waits for the pause to end.
    pub is_waiting: Arc<AtomicBool>,
}

impl CallRecorder {
    pub fn calls(&self) -> MutexGuard<'_, RecordedCalls> {
        lock(&self.seen)
    }

    pub fn entries(&self) -> Vec<Bytes> {
        self.calls().entries.iter().map(|(_, data)| data.clone()).collect()
    }

    /// A snapshot of all entries up to `through`.
    pub fn snapshot(&self, through: u64) -> Bytes {
        self.calls().snapshot(through)
    }

    /// The index of the last applied entry, and a snapshot up to it.
    pub fn last_snapshot(&self) -> (u64, Bytes) {
        let seen = self.calls();
        let through = seen.entries.last().map_or(0, |(index, _)| *index);
        (through, seen.snapshot(through))
    }

    pub fn count(&self) -> usize {
        self.calls().entries.len()
    }
}

struct RecordingMachine(CallRecorder, FollowerMode);

impl StateMachine for RecordingMachine {
    fn follower_mode(&self) -> FollowerMode {
        self.1
    }

    fn apply(&mut self, entry: CommittedEntry) -> Bytes {
        while self.0.is_paused.load(Relaxed) {
            self.0.is_waiting.store(true, Relaxed);
            std::thread::sleep(Duration::from_millis(1));
        }
        self.0.is_waiting.store(false, Relaxed);
        let mut seen = self.0.calls();
        assert!(self.1 == FollowerMode::Apply || seen.is_fed, "entry {} is none of a follower's business", entry.index);
        if entry.data.starts_with(FLUSH_PREFIX) {
            seen.flushed.push(entry.index);
            return entry.data;
        }
        let rests = entry.handle.expect("applied entries are in the journal").read().expect("reads");
        assert_eq!(rests, entry.data, "entry {} rests elsewhere", entry.index);
        assert!(seen.entries.last().is_none_or(|(last, _)| *last < entry.index), "entry {} again", entry.index);
        assert_ne!(&entry.data[..], b"panic", "told to");
        seen.entries.push((entry.index, entry.data.clone()));
        entry.data
    }

    fn restore(&mut self, index: u64, snapshot: Bytes) {
        let mut seen = self.0.calls();
        assert!(self.1 == FollowerMode::Apply || !seen.is_fed, "restored twice");
        seen.is_fed = true;
        seen.entries.clear();
        if let Some(lines) = std::str::from_utf8(&snapshot).ok().and_then(|text| text.strip_prefix(SNAPSHOT_PREFIX)) {
            let entries = lines.lines().skip(1).filter_map(|line| line.split_once(' '));
            let entries = entries.map(|(index, data)| (index.parse().expect("an index"), Bytes::from(data.to_owned())));
            seen.entries.extend(entries);
        }
        seen.restored.push((index, snapshot));
    }

    fn on_leadership(&mut self, term: Option<u64>) {
        let mut seen = self.0.calls();
        seen.leadership.push(term);
        let applied = seen.entries.len();
        seen.applied_at_leadership.push(applied);
        if self.1 == FollowerMode::KeepLog {
            assert!(seen.is_fed, "was shown nothing");
            if term.is_none() {
                seen.is_fed = false;
                seen.entries.clear();
            }
        }
    }
}

/// Opens a group with a new recorder.
pub fn open_recorded(
    host: &RaftHost,
    id: GroupId,
    voters: &[NodeId],
) -> Result<(RaftGroup, CallRecorder), ConsensusError> {
    open_recorded_as(host, id, voters, FollowerMode::Apply)
}

pub fn open_recorded_as(
    host: &RaftHost,
    id: GroupId,
    voters: &[NodeId],
    follow: FollowerMode,
) -> Result<(RaftGroup, CallRecorder), ConsensusError> {
    let recorder = CallRecorder::default();
    let group = open_with_recorder(host, id, voters, follow, &recorder)?;
    Ok((group, recorder))
}

/// Opens a group with a machine that records to `to`.
pub fn open_with_recorder(
    host: &RaftHost,
    id: GroupId,
    voters: &[NodeId],
    follow: FollowerMode,
    to: &CallRecorder,
) -> Result<RaftGroup, ConsensusError> {
    host.open_group(id, voters, Box::new(RecordingMachine(to.clone(), follow)))
}

/// Truncates the group's logs at the index that its leader has applied.
pub async fn truncate_at_applied(group: &RaftGroup, snapshot: impl Into<Bytes>) -> Result<u64, ConsensusError> {
    let through = group.applied();
    let data = Bytes::from([FLUSH_PREFIX, format!(" {through}").as_bytes()].concat());
    group.propose_truncation(data, through, snapshot.into()).await?;
    Ok(through)
}

/// A node whose groups have no other member.
pub struct SingleNode {
    pub dir: TempDir,
    pub settings: ConsensusSettings,
    pub faults: Arc<DiskFaults>,
}

impl SingleNode {
    pub fn new(settings: ConsensusSettings) -> SingleNode {
        SingleNode { dir: tempfile::tempdir().expect("a directory"), settings, faults: Arc::default() }
    }

    pub fn open_host(&self) -> RaftHost {
        self.try_open_host().expect("opens")
    }

    pub fn try_open_host(&self) -> Result<RaftHost, ConsensusError> {
        RaftHost::open_with(self.dir.path(), ME, self.settings.clone(), Arc::new(NoPeers), self.faults.clone())
    }
}

/// The number of snapshots in a node's directory.
pub fn count_snapshots(dir: &std::path::Path) -> usize {
    let files = std::fs::read_dir(dir.join("snapshots")).expect("lists");
    let names = files.map(|file| file.expect("is there").file_name().into_string().expect("is text"));
    names.filter(|name| name.contains('-')).count()
}

pub async fn wait_until(what: &str, mut done: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !done() {
        assert!(begun.elapsed() < TEST_TIMEOUT, "waited too long: {what}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

pub async fn wait_for_status(group: &RaftGroup, what: &str, done: impl FnMut(&GroupStatus) -> bool) -> GroupStatus {
    let mut status = group.watch();
    let waited = tokio::time::timeout(TEST_TIMEOUT, status.wait_for(done)).await;
    waited.unwrap_or_else(|_| panic!("waited too long: {what}")).expect("the group is open").clone()
}

pub async fn wait_for_leadership(group: &RaftGroup) -> GroupStatus {
    wait_for_status(group, "lead", |status| status.leader == Some(ME) && status.committed > 1).await
}

pub async fn propose(group: &RaftGroup, data: impl Into<Bytes>) -> u64 {
    group.propose(data.into()).await.expect("is logged").index
}

pub fn numbered_entries(range: std::ops::Range<usize>) -> Vec<Bytes> {
    range.map(|n| Bytes::from(format!("entry {n}"))).collect()
}

pub fn deadline() -> Instant {
    Instant::now() + TEST_TIMEOUT
}

/// Delivers messages immediately to the nodes that run.
#[derive(Default)]
pub struct TestNetwork {
    hosts: Mutex<BTreeMap<u64, RaftHost>>,
    partitioned: Mutex<HashSet<u64>>,
    fills: Mutex<BTreeMap<NodeId, Option<JournalFill>>>,
    /// One of this many batches is lost; 0 loses none.
    pub loss_interval: AtomicU64,
    serial: AtomicU64,
    /// The largest batch sent, in bytes.
    pub largest_batch: AtomicU64,
}

impl TestNetwork {
    pub fn add_stepped_host(self: &Arc<Self>, id: NodeId, node: &SingleNode, seed: u64) -> (RaftHost, HostStepper) {
        let link = Arc::new(TestTransport(id, self.clone()));
        let opened = RaftHost::open_stepped(node.dir.path(), id, node.settings.clone(), link, Arc::default(), seed);
        let (host, stepper) = opened.expect("opens");
        lock(&self.hosts).insert(id.0, host.clone());
        (host, stepper)
    }
}

struct TestTransport(NodeId, Arc<TestNetwork>);

impl RaftTransport for TestTransport {
    fn send(&self, to: NodeId, messages: Bytes) {
        let net = &self.1;
        net.largest_batch.fetch_max(messages.len() as u64, Relaxed);
        // Mixed, so that losses are not in step with the traffic.
        let serial = net.serial.fetch_add(1, Relaxed).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 33;
        let loses = net.loss_interval.load(Relaxed);
        let lost = loses > 0 && serial.is_multiple_of(loses);
        let cut = net.partitioned.lock().expect("sound");
        if lost || cut.contains(&self.0.0) || cut.contains(&to.0) {
            return;
        }
        drop(cut);
        let host = net.hosts.lock().expect("sound").get(&to.0).cloned();
        if let Some(host) = host {
            host.note_peer_fill(self.0, lock(&net.fills).get(&self.0).copied().flatten());
            host.receive(self.0, messages);
        }
    }

    fn announce_fill(&self, fill: Option<JournalFill>) {
        lock(&self.1.fills).insert(self.0, fill);
    }
}

/// Three nodes with one group.
pub struct RaftTestCluster {
    pub net: Arc<TestNetwork>,
    pub settings: ConsensusSettings,
    pub nodes: BTreeMap<u64, TestMember>,
    dirs: BTreeMap<u64, TempDir>,
    follow: FollowerMode,
}

pub struct TestMember {
    pub group: RaftGroup,
    pub recorder: CallRecorder,
}

pub fn voters() -> Vec<NodeId> {
    vec![NodeId(1), NodeId(2), NodeId(3)]
}

/// The network and its hosts refer to each other, so they would run until the program ends.
impl Drop for RaftTestCluster {
    fn drop(&mut self) {
        for node in Vec::from_iter(self.nodes.keys().map(|node| NodeId(*node))) {
            self.recorder(node).is_paused.store(false, Relaxed);
            self.stop_node(node);
        }
    }
}

impl RaftTestCluster {
    pub fn new(settings: ConsensusSettings) -> RaftTestCluster {
        RaftTestCluster::with_mode(settings, FollowerMode::Apply)
    }

    pub fn with_mode(mut settings: ConsensusSettings, follow: FollowerMode) -> RaftTestCluster {
        // On a busy disk, a sync outlasts the election timeout of these short ticks.
        settings.journal.sync = false;
        let net = Arc::default();
        let nodes = BTreeMap::new();
        let dirs = BTreeMap::new();
        let mut cluster = RaftTestCluster { net, settings, nodes, dirs, follow };
        voters().into_iter().for_each(|node| cluster.start_node(node, &voters()));
        cluster
    }

    /// Starts or restarts a node.
    pub fn start_node(&mut self, node: NodeId, voters: &[NodeId]) {
        let dir = self.dirs.entry(node.0).or_insert_with(|| tempfile::tempdir().expect("a directory"));
        let link = Arc::new(TestTransport(node, self.net.clone()));
        let host = RaftHost::open(dir.path(), node, self.settings.clone(), link).expect("opens");
        self.net.hosts.lock().expect("sound").insert(node.0, host.clone());
        self.open_group_on(node, voters).expect("opens");
    }

    /// Opens the group on a running node.
    pub fn open_group_on(&mut self, node: NodeId, voters: &[NodeId]) -> Result<(), ConsensusError> {
        let (group, recorder) = open_recorded_as(&self.host(node), GROUP, voters, self.follow)?;
        self.nodes.insert(node.0, TestMember { group, recorder });
        Ok(())
    }

    pub fn dir(&self, node: NodeId) -> &std::path::Path {
        self.dirs[&node.0].path()
    }

    pub fn count_snapshots(&self, node: NodeId) -> usize {
        count_snapshots(self.dir(node))
    }

    /// Transfers leadership to a node, retrying until it leads.
    pub async fn transfer_leadership(&self, to: NodeId) {
        loop {
            let leader = self.wait_for_leader().await;
            // The transfer fails if an election comes in between.
            if leader == to || self.group(leader).transfer_leadership(to).await.is_ok() {
                return;
            }
        }
    }

    pub fn host(&self, node: NodeId) -> RaftHost {
        self.net.hosts.lock().expect("sound")[&node.0].clone()
    }

    /// Stops a node as a crash does.
    pub fn stop_node(&mut self, node: NodeId) {
        let host = self.net.hosts.lock().expect("sound").remove(&node.0);
        self.nodes.remove(&node.0);
        drop(host);
    }

    pub fn partition(&self, node: NodeId) {
        self.net.partitioned.lock().expect("sound").insert(node.0);
    }

    pub fn heal(&self) {
        self.net.partitioned.lock().expect("sound").clear();
    }

    pub fn group(&self, node: NodeId) -> &RaftGroup {
        &self.nodes[&node.0].group
    }

    pub fn recorder(&self, node: NodeId) -> &CallRecorder {
        &self.nodes[&node.0].recorder
    }

    fn leader_of(&self, among: impl Fn(u64) -> bool) -> Option<NodeId> {
        let statuses = self.nodes.iter().map(|(id, member)| (*id, member.group.status()));
        let newest =
            statuses.filter(|(id, _)| among(*id)).max_by_key(|(id, s)| (s.term, s.leader == Some(NodeId(*id))))?;
        (newest.1.leader == Some(NodeId(newest.0))).then_some(NodeId(newest.0))
    }

    /// Waits for a leader whose machine knows that it leads.
    pub async fn wait_for_leader(&self) -> NodeId {
        self.wait_for_leader_among(|_| true).await
    }

    pub async fn wait_for_leader_among(&self, among: impl Fn(u64) -> bool) -> NodeId {
        let mut found = None;
        wait_until("a leader", || {
            found = self.leader_of(&among);
            found.is_some_and(|node| matches!(self.recorder(node).calls().leadership.last(), Some(Some(_))))
        })
        .await;
        found.expect("was found")
    }

    pub fn follower(&self, leader: NodeId) -> NodeId {
        voters().into_iter().find(|node| *node != leader && self.nodes.contains_key(&node.0)).expect("there are others")
    }

    /// Proposes to the current leader until the entry is logged.
    pub async fn propose(&self, data: impl Into<Bytes>) -> u64 {
        let data = data.into();
        loop {
            match self.try_propose(data.clone()).await {
                Ok(index) => return index,
                Err(ConsensusError::NotLeader { .. }) => {}
                Err(error) => panic!("{error}"),
            }
        }
    }

    /// Proposes once to the current leader.
    pub async fn try_propose(&self, data: impl Into<Bytes>) -> Result<u64, ConsensusError> {
        let leader = self.wait_for_leader().await;
        self.group(leader).propose(data.into()).await.map(|proposed| proposed.index)
    }

    /// Waits until all running nodes have applied `count` entries, and checks that they are the same.
    pub async fn check_same_entries(&self, count: usize) {
        wait_until("all nodes have applied the same", || {
            self.nodes.values().all(|member| member.recorder.count() >= count)
        })
        .await;
        let first = self.nodes.values().next().expect("one runs").recorder.entries();
        for (id, member) in &self.nodes {
            assert_eq!(member.recorder.entries(), first, "node {id}");
        }
    }
}
