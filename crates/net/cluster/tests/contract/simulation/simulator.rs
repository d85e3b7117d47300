//! Simulates many `Gossip` state machines in virtual time, with a network that loses, delays, duplicates and reorders
//! packets.

use bytes::Bytes;
use model::Role;
use ouro_cluster::{ClusterMember, ClusterSettings, Gossip, GossipOutput, MemberList, MembershipChange};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap, HashMap, HashSet};
use std::time::Duration;

/// The Unix time at which all simulations start.
const BEGIN: Duration = Duration::from_secs(1_800_000_000);

/// With up to this many hosts, tests check the lists that a driver would publish, which also finds changes that were
/// not reported.
const MAX_TRACKED_HOSTS: usize = 50;

pub struct GossipSimulator {
    pub now: Duration,
    pub rng: SmallRng,
    pub network: GossipNetwork,
    pub hosts: Vec<SimulatedHost>,
    pub packets: u64,
    pub bytes: u64,
    pub conflicts: u64,
    pub renewals: u64,
    settings: ClusterSettings,
    addresses: HashMap<String, usize>,
    events: BinaryHeap<Reverse<(Duration, u64, SimulatorEvent)>>,
    pushed: u64,
}

pub struct GossipNetwork {
    /// The fractions of lost and duplicated packets.
    pub loss: f64,
    pub doubles: f64,
    pub delay: std::ops::Range<Duration>,
    /// Pairs of host sets; packets from the first set to the second are dropped.
    pub cuts: Vec<(HashSet<usize>, HashSet<usize>)>,
}

/// A host that runs one process at a time.
pub struct SimulatedHost {
    pub gossip: Option<Gossip>,
    pub seeds: Vec<String>,
    pub paused: bool,
    /// The list after the last reported change, if it is tracked.
    published: Option<MemberList>,
    cluster: String,
    waiting: Vec<Bytes>,
    wake: Option<Duration>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum SimulatorEvent {
    Wake(usize),
    Deliver { from: usize, to: usize, packet: Bytes },
}

/// The properties of a member that all others should see.
type MemberView<'a> = (&'a str, u64, &'a str, u64, bool);

impl GossipSimulator {
    pub fn new(seed: u64, settings: ClusterSettings) -> GossipSimulator {
        GossipSimulator {
            now: BEGIN,
            rng: SmallRng::seed_from_u64(seed),
            network: GossipNetwork::calm(),
            hosts: Vec::new(),
            packets: 0,
            bytes: 0,
            conflicts: 0,
            renewals: 0,
            settings,
            addresses: HashMap::new(),
            events: BinaryHeap::new(),
            pushed: 0,
        }
    }

    /// Adds a host without a process.
    pub fn add_host(&mut self, cluster: &str, seeds: &[usize]) -> usize {
        let seeds = seeds.iter().map(|host| address(*host)).collect();
        let cluster = cluster.to_owned();
        let waiting = Vec::new();
        let published = None;
        self.hosts.push(SimulatedHost { gossip: None, seeds, paused: false, published, cluster, waiting, wake: None });
        self.hosts.len() - 1
    }

    /// A member as it would start on this host now.
    pub fn new_process(&mut self, name: &str, host: usize) -> ClusterMember {
        ClusterMember {
            id: self.rng.random(),
            name: name.to_owned(),
            role: Role::ALL[host % Role::ALL.len()],
            zone: ["a", "b", "c"][host % 3].to_owned(),
            address: address(host),
            version: "0.1.0".to_owned(),
            incarnation: self.now.as_millis() as u64,
            draining: false,
        }
    }

    /// Starts a process on a host and replaces any earlier one there or at its address.
    pub fn start(&mut self, host: usize, member: ClusterMember) {
        let settings = ClusterSettings { name: self.hosts[host].cluster.clone(), ..self.settings.clone() };
        let address = member.address.clone();
        let gossip = Gossip::new(member, &settings, self.rng.random(), self.now).expect("a member");
        self.stop(host);
        self.addresses.insert(address, host);
        self.hosts[host].published = (self.hosts.len() <= MAX_TRACKED_HOSTS).then(|| gossip.members());
        self.hosts[host].gossip = Some(gossip);
        self.step(host, |_, _, _| {});
    }

    /// Kills the process on a host.
    pub fn stop(&mut self, host: usize) {
        let host = &mut self.hosts[host];
        (host.gossip, host.wake, host.paused) = (None, None, false);
        host.waiting.clear();
    }

    /// Swaps the clusters of two hosts.
    pub fn swap_clusters(&mut self, a: usize, b: usize) {
        let cluster = self.hosts[a].cluster.clone();
        self.hosts[a].cluster = std::mem::replace(&mut self.hosts[b].cluster, cluster);
    }

    pub fn pause(&mut self, host: usize) {
        self.hosts[host].paused = true;
    }

    /// Handles what arrived during the pause, in the order of a real process that was stopped: timers first.
    pub fn resume(&mut self, host: usize) {
        if std::mem::take(&mut self.hosts[host].paused) {
            let waiting = std::mem::take(&mut self.hosts[host].waiting);
            self.step(host, |gossip, now, out| {
                gossip.tick(now, out);
                waiting.iter().for_each(|packet| gossip.handle_packet(now, packet, out));
            });
        }
    }

    /// Runs a step of a process and executes its results.
    pub fn step(&mut self, host: usize, work: impl FnOnce(&mut Gossip, Duration, &mut GossipOutput)) {
        let SimulatedHost { gossip: Some(gossip), seeds, wake, published, .. } = &mut self.hosts[host] else { return };
        let mut out = GossipOutput::default();
        work(gossip, self.now, &mut out);
        if out.announce {
            gossip.announce(seeds, &mut out);
        }
        for change in &out.changes {
            match change {
                MembershipChange::Conflict { .. } => self.conflicts += 1,
                MembershipChange::Renewed(_) => self.renewals += 1,
                _ => {}
            }
        }
        if let Some(published) = published.as_mut().filter(|_| !out.changes.is_empty()) {
            *published = gossip.members();
        }
        let deadline = gossip.deadline();
        if let Some(deadline) = deadline.filter(|deadline| wake.is_none_or(|wake| *deadline < wake)) {
            *wake = Some(deadline);
            self.push(deadline, SimulatorEvent::Wake(host));
        }
        for (to, packet) in out.packets {
            self.send(host, to, packet);
        }
    }

    fn send(&mut self, from: usize, to: String, packet: Bytes) {
        assert!(packet.len() <= ouro_cluster::PACKET_LIMIT, "a packet of {} bytes", packet.len());
        self.packets += 1;
        self.bytes += packet.len() as u64;
        let to = self.addresses.get(&to).copied();
        let Some(to) = to.filter(|_| !self.rng.random_bool(self.network.loss)) else { return };
        if self.rng.random_bool(self.network.doubles) {
            let at = self.now + self.rng.random_range(self.network.delay.clone());
            self.push(at, SimulatorEvent::Deliver { from, to, packet: packet.clone() });
        }
        let at = self.now + self.rng.random_range(self.network.delay.clone());
        self.push(at, SimulatorEvent::Deliver { from, to, packet });
    }

    fn push(&mut self, at: Duration, event: SimulatorEvent) {
        self.pushed += 1;
        self.events.push(Reverse((at, self.pushed, event)));
    }

    pub fn run(&mut self, time: Duration) {
        let end = self.now + time;
        while let Some(Reverse((at, ..))) = self.events.peek()
            && *at <= end
        {
            let Some(Reverse((at, _, event))) = self.events.pop() else { break };
            self.now = self.now.max(at);
            match event {
                SimulatorEvent::Wake(host) if self.hosts[host].wake == Some(at) => {
                    if self.hosts[host].paused {
                        // Check again later, like a process whose timers fire late.
                        self.hosts[host].wake = Some(at + Duration::from_millis(50));
                        self.push(at + Duration::from_millis(50), SimulatorEvent::Wake(host));
                    } else {
                        self.hosts[host].wake = None;
                        self.step(host, |gossip, now, out| gossip.tick(now, out));
                    }
                }
                SimulatorEvent::Wake(_) => {}
                SimulatorEvent::Deliver { from, to, packet } => {
                    if self.network.cuts.iter().any(|(left, right)| left.contains(&from) && right.contains(&to)) {
                        continue;
                    }
                    match self.hosts[to].paused {
                        true => self.hosts[to].waiting.push(packet),
                        false => self.step(to, |gossip, now, out| gossip.handle_packet(now, &packet, out)),
                    }
                }
            }
        }
        self.now = end;
    }

    /// Runs until all live processes of a cluster list exactly each other; returns the time that took.
    pub fn run_until_agreement(&mut self, cluster: &str, bound: Duration) -> Result<Duration, String> {
        let start = self.now;
        let mut wrong = 0;
        loop {
            match self.check_agreement_from(&mut wrong, cluster) {
                Ok(()) => return Ok(self.now - start),
                Err(text) if self.now - start >= bound => return Err(format!("not after {bound:?}: {text}")),
                Err(_) => self.run(Duration::from_millis(100)),
            }
        }
    }

    /// Checks the lists of all live processes. An error names a wrong one.
    pub fn check_agreement(&self, cluster: &str) -> Result<(), String> {
        self.check_agreement_from(&mut 0, cluster)
    }

    /// Checks the host `first` first, and sets it to a host that is wrong, because it will most likely be wrong again.
    fn check_agreement_from(&self, first: &mut usize, cluster: &str) -> Result<(), String> {
        let running = |at: usize| {
            let host = self.hosts.get(at).filter(|host| host.cluster == cluster)?;
            Some((at, host, host.gossip.as_ref()?))
        };
        let hosts = self.hosts.len();
        let expected: BTreeSet<MemberView<'_>> =
            (0..hosts).filter_map(running).map(|(_, _, gossip)| member_view(gossip.me())).collect();
        for (at, host, gossip) in (*first..hosts).chain(0..*first).filter_map(running) {
            let members = host.published.clone().unwrap_or_else(|| gossip.members());
            // Both are sorted by name.
            let found = || members.iter().map(|member| member_view(member));
            if !found().eq(expected.iter().copied()) {
                let found = BTreeSet::from_iter(found());
                *first = at;
                let names = |set: Vec<&MemberView<'_>>| {
                    set.iter().map(|seen| format!("{seen:?}")).collect::<Vec<_>>().join(" ")
                };
                return Err(format!(
                    "{} misses [{}], lists too much [{}]",
                    gossip.me().name,
                    names(expected.difference(&found).collect()),
                    names(found.difference(&expected).collect())
                ));
            }
        }
        Ok(())
    }

    pub fn members(&self, host: usize) -> MemberList {
        self.hosts[host].gossip.as_ref().map(Gossip::members).unwrap_or_default()
    }

    pub fn live(&self) -> Vec<usize> {
        (0..self.hosts.len()).filter(|host| self.hosts[*host].gossip.is_some()).collect()
    }
}

impl GossipNetwork {
    pub fn calm() -> GossipNetwork {
        let delay = Duration::from_micros(200)..Duration::from_millis(5);
        GossipNetwork { loss: 0.0, doubles: 0.0, delay, cuts: Vec::new() }
    }

    /// Loses up to a sixth of all packets, duplicates some, and is sometimes slower than the probe timeout.
    pub fn bad(rng: &mut SmallRng) -> GossipNetwork {
        let delay = Duration::from_millis(1)..Duration::from_millis(rng.random_range(10..400));
        let loss = rng.random_range(0.0..0.16);
        let doubles = rng.random_range(0.0..0.1);
        GossipNetwork { loss, doubles, delay, cuts: Vec::new() }
    }
}

pub fn address(host: usize) -> String {
    format!("10.0.{}.{}:4100", host / 250, host % 250)
}

fn member_view(member: &ClusterMember) -> MemberView<'_> {
    (&member.name, member.id, &member.address, member.incarnation, member.draining)
}
