//! Sends gossip packets over links, and receives those of other members.

use crate::gossip_streams::GossipStreams;
use crate::link_pool::{LinkPool, LinkTarget};
use crate::member_server::wait_until_closed;
use bytes::Bytes;
use cluster::{MemberList, Membership, OutgoingPackets};
use identity::ExpectedPeer;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;
use tonic::Streaming;
use tonic::{Request, Response, Status};
use transport::v1::gossip_client::GossipClient;
use transport::v1::gossip_server::Gossip;
use transport::v1::{FindMemberReply, FindMemberRequest, GossipReply, GossipRequest};

/// Timeout of a request. Later gossip is useless, because newer packets replace it.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum number of pending requests to one address, and in total.
const MAX_REQUESTS_PER_ADDRESS: usize = 4;
const MAX_REQUESTS: usize = 256;
/// Maximum number of packets in one request.
const MAX_PACKETS_PER_REQUEST: usize = 16;

/// Sends outgoing packets until the channel closes. Drops those that cannot be sent immediately. Seeds and lost
/// members get single calls.
pub(crate) async fn send_packets(
    links: LinkPool,
    mut streams: GossipStreams,
    mut members: watch::Receiver<Arc<MemberList>>,
    mut outgoing: OutgoingPackets,
) {
    let all = Arc::new(Semaphore::new(MAX_REQUESTS));
    let mut each: HashMap<String, Arc<Semaphore>> = HashMap::new();
    let mut waiting: Vec<(String, Bytes)> = Vec::new();
    while outgoing.recv_many(&mut waiting, MAX_REQUESTS).await > 0 {
        if members.has_changed().unwrap_or(false) {
            let live = members.borrow_and_update().clone();
            streams.set_members(live.iter().map(|member| &**member));
        }
        let mut packets: HashMap<String, Vec<Bytes>> = HashMap::new();
        for (address, packet) in waiting.drain(..) {
            packets.entry(address).or_default().push(packet);
        }
        each.retain(|_, places| places.available_permits() < MAX_REQUESTS_PER_ADDRESS);
        for (address, mut packets) in packets {
            packets.truncate(MAX_PACKETS_PER_REQUEST);
            if streams.reaches(&address) {
                streams.send(&address, GossipRequest { packets });
                continue;
            }
            let places =
                each.entry(address.clone()).or_insert_with(|| Arc::new(Semaphore::new(MAX_REQUESTS_PER_ADDRESS)));
            let (Ok(place), Ok(any)) = (places.clone().try_acquire_owned(), all.clone().try_acquire_owned()) else {
                continue;
            };
            let mut client = GossipClient::new(
                links.link_to(&LinkTarget { address: address.clone(), expect: ExpectedPeer::default() }),
            );
            tokio::spawn(async move {
                let _places = (place, any);
                match timeout(REQUEST_TIMEOUT, client.tell(GossipRequest { packets })).await {
                    Ok(Ok(_)) => {}
                    Ok(Err(error)) => tracing::trace!(address, error = error.message(), "gossip request failed"),
                    Err(_) => tracing::trace!(address, "gossip request timed out"),
                }
            });
        }
    }
    streams.close().await;
}

/// Receives packets from other members.
pub(crate) struct GossipReceiver {
    pub membership: Membership,
    pub own_name: String,
    /// Ends the streams, for which a closing server would wait.
    pub closed: watch::Receiver<bool>,
}

impl GossipReceiver {
    fn receive(&self, request: GossipRequest) {
        for packet in request.packets.into_iter().take(MAX_PACKETS_PER_REQUEST) {
            self.membership.receive(packet);
        }
    }

    async fn receive_all(&self, mut requests: Streaming<GossipRequest>) -> Result<(), Status> {
        while let Some(request) = requests.message().await? {
            self.receive(request);
        }
        Ok(())
    }
}

#[tonic::async_trait]
impl Gossip for GossipReceiver {
    async fn tell(&self, request: Request<GossipRequest>) -> Result<Response<GossipReply>, Status> {
        self.receive(request.into_inner());
        Ok(Response::new(GossipReply {}))
    }

    async fn keep_telling(&self, request: Request<Streaming<GossipRequest>>) -> Result<Response<GossipReply>, Status> {
        let mut closed = self.closed.clone();
        tokio::select! {
            received = self.receive_all(request.into_inner()) => received?,
            () = wait_until_closed(&mut closed) => {}
        }
        Ok(Response::new(GossipReply {}))
    }

    async fn find_member(&self, request: Request<FindMemberRequest>) -> Result<Response<FindMemberReply>, Status> {
        let name = request.into_inner().name;
        let members = self.membership.members().borrow().clone();
        let address = members.by_name(&name).map(|member| member.address.clone()).unwrap_or_default();
        Ok(Response::new(FindMemberReply { address, is_responder: name == self.own_name }))
    }
}
