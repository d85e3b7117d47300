//! Sends gossip to each live member on one lasting stream. A packet then costs one write, instead of a call.

use crate::link_pool::{self, LinkPool, LinkTarget};
use cluster::ClusterMember;
use futures::stream;
use identity::{ExpectedPeer, PeerConnector};
use std::collections::HashMap;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::timeout;
use transport::ServiceLink;
use transport::v1::GossipRequest;
use transport::v1::gossip_client::GossipClient;

/// Further requests for a member are dropped.
const MAX_QUEUED_REQUESTS: usize = 4;
/// How long the last packets of a leaving member may take.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) struct GossipStreams {
    connect: Box<dyn Fn(&str) -> ServiceLink + Send + Sync>,
    /// The live members, by address.
    peers: HashMap<String, StreamPeer>,
    calls: JoinSet<()>,
}

struct StreamPeer {
    incarnation: u64,
    /// `None` before the first packet.
    stream: Option<(mpsc::Sender<GossipRequest>, AbortHandle)>,
}

impl GossipStreams {
    /// Each stream has its own connection, which replaces the one in `links`.
    pub fn new(connector: PeerConnector, links: LinkPool) -> GossipStreams {
        GossipStreams::with_opener(move |address| {
            let to = LinkTarget { address: address.to_owned(), expect: ExpectedPeer::default() };
            links.remove(&to);
            link_pool::connect_without_pings(connector.clone(), to)
        })
    }

    fn with_opener(connect: impl Fn(&str) -> ServiceLink + Send + Sync + 'static) -> GossipStreams {
        GossipStreams { connect: Box::new(connect), peers: HashMap::new(), calls: JoinSet::new() }
    }

    /// Ends the streams to members that have gone or restarted.
    pub fn set_members<'a>(&mut self, live: impl Iterator<Item = &'a ClusterMember>) {
        let mut outdated = std::mem::take(&mut self.peers);
        for member in live {
            let known = outdated.get_mut(&member.address).filter(|peer| peer.incarnation == member.incarnation);
            let stream = known.and_then(|peer| peer.stream.take());
            self.peers.insert(member.address.clone(), StreamPeer { incarnation: member.incarnation, stream });
        }
        for (_, call) in outdated.into_values().filter_map(|peer| peer.stream) {
            call.abort();
        }
    }

    pub fn reaches(&self, address: &str) -> bool {
        self.peers.contains_key(address)
    }

    /// Opens a stream if there is none, or if it has broken.
    pub fn send(&mut self, address: &str, request: GossipRequest) {
        let Some(peer) = self.peers.get_mut(address) else { return };
        if peer.stream.as_ref().is_none_or(|(sender, call)| sender.is_closed() || call.is_finished()) {
            while self.calls.try_join_next().is_some() {}
            let (sender, requests) = mpsc::channel(MAX_QUEUED_REQUESTS);
            peer.stream = Some((sender, self.calls.spawn(run_stream((self.connect)(address), requests))));
        }
        if let Some((sender, _)) = &peer.stream {
            let _ = sender.try_send(request);
        }
    }

    /// Waits a moment for the queued requests to arrive.
    pub async fn close(mut self) {
        self.peers.clear();
        let _ = timeout(CLOSE_TIMEOUT, async { while self.calls.join_next().await.is_some() {} }).await;
    }
}

async fn run_stream(link: ServiceLink, mut requests: mpsc::Receiver<GossipRequest>) {
    let requests = stream::poll_fn(move |context| requests.poll_recv(context));
    if let Err(error) = GossipClient::new(link).keep_telling(requests).await {
        tracing::trace!(error = error.message(), "gossip stream ended");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gossip_transport::GossipReceiver;
    use bytes::Bytes;
    use cluster::{ClusterSettings, Membership};
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
    use tokio::sync::watch;
    use tokio::time::sleep;
    use transport::v1::gossip_server::GossipServer;

    fn member(incarnation: u64) -> ClusterMember {
        let name = "querier-1".to_owned();
        let address = "a:1".to_owned();
        let version = "1".to_owned();
        let role = model::Role::Querier;
        ClusterMember { id: 1, name, role, zone: "a".to_owned(), address, version, incarnation, draining: false }
    }

    async fn send_packet(streams: &mut GossipStreams) {
        streams.send("a:1", GossipRequest { packets: vec![Bytes::from_static(b"packet")] });
        sleep(Duration::from_millis(1)).await;
    }

    #[tokio::test(start_paused = true)]
    async fn packets_share_a_stream_until_it_ends_or_the_member_restarts() {
        let peer = member(1);
        let (membership, driver, _outgoing) =
            Membership::new(peer.clone(), &ClusterSettings::default(), 1).expect("a member");
        tokio::spawn(driver.run());
        let closed = watch::Sender::new(false);
        let own_name = peer.name.clone();
        let receiver = GossipReceiver { membership: membership.clone(), own_name, closed: closed.subscribe() };
        let link = transport::link::in_memory(GossipServer::new(receiver));
        let opened = Arc::new(AtomicUsize::new(0));
        let counter = opened.clone();
        let mut streams = GossipStreams::with_opener(move |_| {
            counter.fetch_add(1, Relaxed);
            link.clone()
        });
        let counts = || (opened.load(Relaxed), membership.stats().received);

        for _ in 0..10 {
            streams.set_members([&peer].into_iter());
            send_packet(&mut streams).await;
        }
        assert_eq!(counts(), (1, 10));

        for is_closed in [true, false] {
            closed.send_replace(is_closed);
            sleep(Duration::from_millis(1)).await;
        }
        send_packet(&mut streams).await;
        assert_eq!(counts(), (2, 11), "a server that closes ends its streams");

        streams.set_members([&ClusterMember { incarnation: 2, ..peer }].into_iter());
        streams.send("a:1", GossipRequest { packets: vec![Bytes::from_static(b"last")] });
        streams.close().await;
        sleep(Duration::from_millis(1)).await;
        assert_eq!(counts(), (3, 12));
    }
}
