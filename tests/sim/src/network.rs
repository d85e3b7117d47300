//! The simulated network, which loses, delays and duplicates packets, and can be partitioned.

use crate::random::SeededRandom;
use crate::run_trace::RunTrace;
use crate::traffic::TrafficMeter;
use bytes::Bytes;
use cluster::Membership;
use consensus::{RaftHost, RaftTransport};
use http_body_util::BodyExt;
use node::TaskGate;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;
use tonic::body::Body;
use tonic::service::Routes;
use tower::ServiceExt;
use transport::{ServiceLink, link};

/// How long a request waits before it fails, if it or its response was lost.
const LOST_REQUEST_TIMEOUT: Duration = Duration::from_secs(4);

/// The network of a simulation. Clones share it.
#[derive(Clone)]
pub struct SimulatedNetwork {
    pub random: SeededRandom,
    pub trace: RunTrace,
    pub traffic: TrafficMeter,
    state: Arc<Mutex<NetworkState>>,
}

#[derive(Default)]
struct NetworkState {
    /// Running members by address.
    members: BTreeMap<String, Arc<NetworkMember>>,
    /// The last address of each id.
    addresses: BTreeMap<u64, String>,
    /// Pairs of addresses: packets from the first to the second are dropped.
    blocked: BTreeSet<(String, String)>,
    quality: NetworkQuality,
    /// An address, and the further delay of all packets from and to it.
    slow_member: Option<(String, Duration)>,
}

/// The quality of the network: probabilities per mille, and a delay in milliseconds.
#[derive(Debug, Clone, Copy)]
pub struct NetworkQuality {
    pub lost_per_mille: u64,
    pub duplicated_per_mille: u64,
    pub late_per_mille: u64,
    /// The maximum delay of packets that are not late, in milliseconds.
    pub max_delay_ms: u64,
}

impl Default for NetworkQuality {
    fn default() -> NetworkQuality {
        NetworkQuality { lost_per_mille: 0, duplicated_per_mille: 0, late_per_mille: 0, max_delay_ms: 3 }
    }
}

/// A member that others can reach.
pub struct NetworkMember {
    pub id: u64,
    pub membership: Membership,
    pub services: Option<(RaftHost, Routes)>,
    pub gate: TaskGate,
    /// Becomes true when the process has crashed.
    pub gone: watch::Receiver<bool>,
}

impl SimulatedNetwork {
    pub fn new(random: SeededRandom, trace: RunTrace) -> SimulatedNetwork {
        SimulatedNetwork { random, trace, traffic: TrafficMeter::default(), state: Arc::default() }
    }

    pub fn add_member(&self, address: &str, end: NetworkMember) {
        let mut state = self.lock();
        state.addresses.insert(end.id, address.to_owned());
        state.members.insert(address.to_owned(), Arc::new(end));
    }

    pub fn remove_member(&self, address: &str) {
        self.lock().members.remove(address);
    }

    pub fn block(&self, from: &str, to: &str) {
        self.lock().blocked.insert((from.to_owned(), to.to_owned()));
    }

    pub fn unblock_all(&self) {
        self.lock().blocked.clear();
    }

    pub fn set_quality(&self, weather: NetworkQuality) {
        self.lock().quality = weather;
    }

    pub fn set_slow_member(&self, slow_member: Option<(String, Duration)>) {
        self.lock().slow_member = slow_member;
    }

    /// Decides the delay of a packet. Returns `None` if it is lost.
    fn draw_delay(&self, from: &str, to: &str) -> Option<Duration> {
        let (cut, weather) = {
            let state = self.lock();
            (state.blocked.contains(&(from.to_owned(), to.to_owned())), state.quality)
        };
        if cut || self.random.happens(weather.lost_per_mille) {
            self.trace.count_event(if cut { "packets cut off" } else { "packets lost" }, 0);
            return None;
        }
        let late = self.random.happens(weather.late_per_mille);
        if late {
            self.trace.count_event("packets late", 0);
        }

        let member_delay = match &self.lock().slow_member {
            Some((address, delay)) if (address == from) != (address == to) => *delay,
            _ => Duration::ZERO,
        };
        Some(member_delay + self.random.millis_in(if late { 20..3000 } else { 0..weather.max_delay_ms + 1 }))
    }

    fn member(&self, address: &str) -> Option<Arc<NetworkMember>> {
        self.lock().members.get(address).cloned()
    }

    /// Returns the address of a running Raft node.
    fn address_of(&self, id: u64) -> Option<String> {
        let state = self.lock();
        let is_running = |address: &&String| state.members.get(*address).is_some_and(|end| end.id == id);
        state.addresses.get(&id).filter(is_running).cloned()
    }

    /// Sends a packet. `arrive` runs at its arrival, so never if it is lost, and twice if it is duplicated.
    fn send_packet(&self, from: &str, to: &str, size: usize, arrive: impl Fn(&NetworkMember) + Send + Sync + 'static) {
        let arrive = Arc::new(arrive);
        let twice = self.random.happens(self.lock().quality.duplicated_per_mille);
        if twice {
            self.trace.count_event("packets twice", 0);
        }
        for _ in 0..if twice { 2 } else { 1 } {
            self.trace.count_event("packets", size as u64);
            let Some(delay) = self.draw_delay(from, to) else { continue };
            let net = self.clone();
            let to = to.to_owned();
            let arrive = arrive.clone();
            tokio::spawn(async move {
                sleep(delay).await;
                let Some(end) = net.member(&to) else { return };
                end.gate.wrap_future(std::future::ready(())).await;
                arrive(&end);
            });
        }
    }

    /// Sends a gossip packet.
    pub fn send_gossip(&self, from: &str, to: &str, packet: Bytes) {
        let size = packet.len();
        self.traffic.record_message("gossip");
        self.traffic.record_bytes("gossip", [from, to], size);
        self.send_packet(from, to, size, move |end| end.membership.receive(packet.clone()));
    }

    /// Returns a link for requests from one member to another.
    pub fn link(&self, from: &str, to: &str) -> ServiceLink {
        let net = self.clone();
        let from = from.to_owned();
        let to = to.to_owned();
        link::in_memory(tower::service_fn(move |request| {
            let net = net.clone();
            let from = from.clone();
            let to = to.clone();
            async move { net.send_request(&from, &to, request).await }
        }))
    }

    async fn send_request(
        &self,
        from: &str,
        to: &str,
        request: http::Request<Body>,
    ) -> io::Result<http::Response<Body>> {
        self.trace.count_event("requests", 0);
        let kind = request.uri().path().trim_start_matches("/ouro.v1.").to_owned();
        self.traffic.record_message(&kind);
        let request = request.map(|body| self.count_body(&kind, [from, to], body));
        let Some(delay) = self.draw_delay(from, to) else { return self.time_out("the request").await };
        sleep(delay).await;
        let refused = || io::Error::new(io::ErrorKind::ConnectionRefused, format!("no member at {to}"));
        let end = self.member(to).ok_or_else(refused)?;
        let (_, services) = end.services.clone().ok_or_else(refused)?;
        let mut gone = end.gone.clone();
        // The response is collected before it is sent, so a process that crashes meanwhile sends none of it.
        let call = end.gate.wrap_future(async move {
            let (head, body) = services.oneshot(request).await.map_err(io::Error::other)?.into_parts();
            let body = body.collect().await.map_err(io::Error::other)?;
            Ok::<_, io::Error>(http::Response::from_parts(head, Body::new(body)))
        });
        let answer = tokio::select! {
            biased;
            _ = gone.wait_for(|gone| *gone) => return Err(io::ErrorKind::ConnectionReset.into()),
            answer = call => answer?,
        };
        let Some(delay) = self.draw_delay(to, from) else { return self.time_out("the response").await };
        sleep(delay).await;
        Ok(answer.map(|body| self.count_body(&kind, [from, to], body)))
    }

    /// Counts the bytes of a body while it is read.
    fn count_body(&self, kind: &str, addresses: [&str; 2], body: Body) -> Body {
        let traffic = self.traffic.clone();
        let kind = kind.to_owned();
        let [from, to] = addresses.map(str::to_owned);
        Body::new(body.map_frame(move |frame| {
            traffic.record_bytes(&kind, [&from, &to], frame.data_ref().map_or(0, Bytes::len));
            frame
        }))
    }

    async fn time_out<T>(&self, what: &str) -> io::Result<T> {
        sleep(LOST_REQUEST_TIMEOUT).await;
        Err(io::Error::new(io::ErrorKind::TimedOut, format!("{what} did not arrive")))
    }

    fn lock(&self) -> MutexGuard<'_, NetworkState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Sends the Raft messages of one node.
pub struct SimulatedTransport {
    pub network: SimulatedNetwork,
    pub id: consensus::NodeId,
    pub address: String,
}

impl RaftTransport for SimulatedTransport {
    fn send(&self, to: consensus::NodeId, messages: Bytes) {
        let Some(address) = self.network.address_of(to.0) else { return };
        let from = self.id;
        let size = messages.len();
        self.network.traffic.record_message("Raft");
        self.network.traffic.record_bytes("Raft", [&self.address, &address], size);
        self.network.send_packet(&self.address, &address, size, move |end| {
            if let Some((host, _)) = end.services.as_ref().filter(|_| end.id == to.0) {
                host.receive(from, messages.clone());
            }
        });
    }
}
