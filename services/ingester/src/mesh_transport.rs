//! The transport of Raft messages between ingesters: one outgoing stream per peer, and the gRPC service that receives
//! them.

use crate::recovery::RecoveryLedger;
use bytes::Bytes;
use consensus::{JournalFill, NodeId, RaftHost, RaftTransport};
use mesh::{Mesh, PeerIdentity};
use model::lock;
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::metadata::MetadataValue;
use tonic::{Request, Response, Status, Streaming};
use transport::v1::raft_client::RaftClient;
use transport::v1::raft_server::Raft;
use transport::v1::{self, SendReply, SendRequest};

/// A snapshot is one message, and that of the control group can be large. Protocol Buffers allow no more.
pub const MAX_RAFT_MESSAGE_BYTES: usize = i32::MAX as usize;
/// Batches queued for one peer. Raft bounds their bytes (`consensus.max_inflight`) and sends dropped messages again.
const MAX_QUEUED_BATCHES: usize = 256;
/// Batches that are passed to the stream and not sent yet.
const MAX_BATCHES_ON_STREAM: usize = 4;
/// The delay before reconnecting to a peer.
const RECONNECT_DELAY: Duration = Duration::from_millis(200);

/// Sends the messages of all groups of this node.
pub struct MeshTransport {
    me: NodeId,
    mesh: Mesh,
    runtime: tokio::runtime::Handle,
    peers: Mutex<HashMap<u64, mpsc::Sender<SendRequest>>>,
    journal: Mutex<Option<v1::JournalFill>>,
    /// Reports peers whose messages were dropped.
    unreached: mpsc::Sender<NodeId>,
}

impl MeshTransport {
    /// Also returns the peers that were not reached. Must be called within the runtime.
    pub fn new(me: NodeId, mesh: Mesh) -> (MeshTransport, mpsc::Receiver<NodeId>) {
        let (lost, unreached) = mpsc::channel(MAX_QUEUED_BATCHES);
        let runtime = tokio::runtime::Handle::current();
        (
            MeshTransport { me, mesh, runtime, peers: Mutex::default(), journal: Mutex::default(), unreached: lost },
            unreached,
        )
    }

    fn start_stream(&self, to: NodeId) -> mpsc::Sender<SendRequest> {
        let (sender, batches) = mpsc::channel(MAX_QUEUED_BATCHES);
        let stream = PeerStream { to, mesh: self.mesh.clone(), batches, unreached: self.unreached.clone() };
        self.runtime.spawn(stream.run());
        sender
    }
}

impl RaftTransport for MeshTransport {
    /// Drops messages if the queue is full; Raft sends them again.
    fn send(&self, to: NodeId, messages: Bytes) {
        let request = SendRequest { from: self.me.0, messages, journal: *lock(&self.journal) };
        let mut peers = lock(&self.peers);
        let sender = peers.entry(to.0).or_insert_with(|| self.start_stream(to));
        if sender.try_send(request).is_err() {
            let _ = self.unreached.try_send(to);
        }
    }

    fn announce_fill(&self, fill: Option<JournalFill>) {
        *lock(&self.journal) =
            fill.map(|JournalFill { used, capacity, file }| v1::JournalFill { used, capacity, file });
    }
}

/// The outgoing stream to one peer. Ends when the transport is dropped.
struct PeerStream {
    to: NodeId,
    mesh: Mesh,
    batches: mpsc::Receiver<SendRequest>,
    unreached: mpsc::Sender<NodeId>,
}

impl PeerStream {
    async fn run(mut self) {
        while let Some(first) = self.batches.recv().await {
            self.send_until_closed(first).await;
            // Queued messages are obsolete: Raft will probe the peer first.
            while self.batches.try_recv().is_ok() {}
            let _ = self.unreached.try_send(self.to);
            tokio::time::sleep(RECONNECT_DELAY).await;
        }
    }

    /// Sends batches until the stream breaks.
    async fn send_until_closed(&mut self, first: SendRequest) {
        let Some(link) = self.mesh.link_to(self.to.0) else { return };
        let (sender, leaving) = mpsc::channel(MAX_BATCHES_ON_STREAM);
        let mut client = RaftClient::new(link).max_encoding_message_size(MAX_RAFT_MESSAGE_BYTES);
        let mut request = Request::new(ReceiverStream::new(leaving));
        // A leader of 0.4.0 logs entries in Zstandard only if all followers have said this.
        request.metadata_mut().insert("ouro-reads-zstd", MetadataValue::from_static("1"));
        let mut call = std::pin::pin!(client.send(request));
        let mut next = Some(first);
        loop {
            let piece = match next.take() {
                Some(piece) => piece,
                None => tokio::select! {
                    ended = &mut call => return self.log_end(ended),
                    piece = self.batches.recv() => match piece {
                        Some(piece) => piece,
                        None => return,
                    },
                },
            };
            tokio::select! {
                ended = &mut call => return self.log_end(ended),
                sent = sender.send(piece) => if sent.is_err() { return },
            }
        }
    }

    fn log_end(&self, ended: Result<Response<SendReply>, Status>) {
        if let Err(error) = ended {
            tracing::debug!(node = self.to.0, error = error.message(), "raft stream to a peer ended");
        }
    }
}

/// Reports unreachable peers to Raft.
pub async fn report_unreached(host: RaftHost, mut unreached: mpsc::Receiver<NodeId>) {
    while let Some(node) = unreached.recv().await {
        host.report_unreachable(node);
    }
}

/// Receives the messages of other ingesters.
pub struct RaftReceiver {
    pub host: RaftHost,
    pub mesh: Mesh,
    pub recovery_ledger: RecoveryLedger,
}

impl RaftReceiver {
    /// Whether the sender is who it claims to be: the member with this id must have the name in the peer's certificate.
    fn is_sender(&self, node: u64, peer: Option<&Arc<PeerIdentity>>) -> bool {
        let members = self.mesh.members().borrow().clone();
        match (members.by_id(node), peer) {
            (Some(member), Some(peer)) => !self.mesh.is_named() || member.name == peer.name,
            // Gossip has not announced the member yet. Raft sends the messages again.
            _ => false,
        }
    }
}

#[tonic::async_trait]
impl Raft for RaftReceiver {
    async fn send(&self, request: Request<Streaming<SendRequest>>) -> Result<Response<SendReply>, Status> {
        let peer = request.extensions().get::<Arc<PeerIdentity>>().cloned();
        let mut stream = request.into_inner();
        let mut known = None;
        while let Some(SendRequest { from, messages, journal }) = stream.message().await? {
            if self.recovery_ledger.is_lost(from) {
                continue;
            }
            if known != Some(from) {
                if !self.is_sender(from, peer.as_ref()) {
                    continue;
                }
                known = Some(from);
            }
            let fill = journal.map(|v1::JournalFill { used, capacity, file }| JournalFill { used, capacity, file });
            self.host.note_peer_fill(NodeId(from), fill.filter(|fill| fill.file > 0));
            self.host.receive(NodeId(from), messages);
        }
        Ok(Response::new(SendReply {}))
    }
}
