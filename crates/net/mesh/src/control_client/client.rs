//! The client of the service `ControlPlane`.
//!
//! Every role uses it, so its large futures are boxed and know no type of part. They are then compiled only here.

use crate::control_client::hedging::call_hedged;
use crate::control_client::part_copy::{PartCopy, SharedPart, WatchOptions};
use bytes::Bytes;
use control::state::{ControlPart, apply_page};
use futures::future::BoxFuture;
use model::Reason;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use tonic::{Status, Streaming};
use transport::ServiceLink;
use transport::link::MAX_MESSAGE_BYTES;
use transport::status::grpc_status;
use transport::v1::control_plane_client::ControlPlaneClient;
use transport::v1::{CommitPartRequest, WatchReply, WatchRequest};

/// How long an ingester may take for each message, beyond the waits that it was asked for. A large part has many.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(5);

type WatchResponse = tonic::Response<Streaming<WatchReply>>;

/// Cheap to clone.
#[derive(Clone)]
pub struct ControlGroupClient {
    link: ServiceLink,
}

/// An update that an ingester has begun to send.
pub struct PartUpdate<P> {
    older: PartCopy<P>,
    shared: Option<SharedPart>,
    stream: Box<Streaming<WatchReply>>,
}

impl ControlGroupClient {
    /// `link` may lead to another ingester each time.
    pub fn new(link: ServiceLink) -> ControlGroupClient {
        ControlGroupClient { link }
    }

    /// Commits an encoded command, and returns the encoded reply. The caller sets the deadline.
    pub async fn commit<P: ControlPart>(&self, command: Vec<u8>) -> Result<Bytes, Status> {
        self.send_command(CommitPartRequest { tag: P::TAG.into(), command: command.into(), forwarded: false }).await
    }

    /// For an ingester that passes a command on to the leader.
    pub async fn forward(&self, tag: u8, command: Bytes) -> Result<Bytes, Status> {
        self.send_command(CommitPartRequest { tag: tag.into(), command, forwarded: true }).await
    }

    fn send_command(&self, request: CommitPartRequest) -> BoxFuture<'_, Result<Bytes, Status>> {
        Box::pin(async move { Ok(self.service().commit(request).await?.into_inner().reply) })
    }

    /// Returns the copy, brought up to date.
    pub async fn update<P: ControlPart>(
        &self,
        copy: &PartCopy<P>,
        options: WatchOptions,
    ) -> Result<PartCopy<P>, Status> {
        self.begin_update(copy, options).await?.finish().await
    }

    /// Returns when an ingester answers. Of several hedged calls, only one needs to be finished.
    pub async fn begin_update<P: ControlPart>(
        &self,
        copy: &PartCopy<P>,
        options: WatchOptions,
    ) -> Result<PartUpdate<P>, Status> {
        let request = WatchRequest {
            tag: P::TAG.into(),
            position: copy.position,
            known_version: copy.part.version(),
            min_version: options.min_version,
            max_wait_ms: options.max_wait.as_millis() as u32,
            confirm_timeout_ms: options.confirmation.timeout().as_millis() as u32,
            needs_confirmation: options.confirmation.is_required(),
        };
        let limit = options.max_wait + options.confirmation.timeout() + MESSAGE_TIMEOUT;
        let (_, stream, mut extensions) = self.watch(request, limit).await?.into_parts();
        Ok(PartUpdate { older: copy.clone(), shared: extensions.remove(), stream: Box::new(stream) })
    }

    fn watch(&self, request: WatchRequest, limit: Duration) -> BoxFuture<'_, tonic::Result<WatchResponse>> {
        Box::pin(within(limit, async move {
            let call = || async { self.service().watch(request).await };
            // A request that waits for a change is slow at every ingester.
            if request.max_wait_ms == 0 { call_hedged(call).await } else { call().await }
        }))
    }

    fn service(&self) -> ControlPlaneClient<ServiceLink> {
        ControlPlaneClient::new(self.link.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES)
    }
}

impl<P: ControlPart> PartUpdate<P> {
    /// Receives all changes. The copy that they were requested for stays as it is.
    pub async fn finish(self) -> Result<PartCopy<P>, Status> {
        let PartUpdate { older: mut copy, shared, mut stream } = self;
        if let Some(part) = shared.and_then(|SharedPart(part)| part.downcast().ok()) {
            copy.part = part;
        }

        while let Some(reply) = next_reply(&mut stream).await? {
            if reply.starts_empty {
                copy.part = Arc::default();
            }
            for (number, page) in reply.pages.iter().enumerate() {
                if number > 0 || reply.end.is_none() {
                    tokio::task::yield_now().await;
                }
                apply_page(Arc::make_mut(&mut copy.part), page)
                    .map_err(|error| grpc_status(Reason::Internal, error.to_string()))?;
            }
            if let Some(end) = reply.end {
                // Without its trailers, the stream would be reset.
                let _ = next_reply(&mut stream).await;
                let position = end.position.or(copy.position);
                return Ok(PartCopy { part: copy.part, is_confirmed: end.is_confirmed, position });
            }
        }
        Err(grpc_status(Reason::Unavailable, format!("an ingester stopped while it sent the part {}", P::NAME)))
    }
}

fn next_reply(stream: &mut Streaming<WatchReply>) -> BoxFuture<'_, Result<Option<WatchReply>, Status>> {
    Box::pin(within(MESSAGE_TIMEOUT, stream.message()))
}

pub(super) async fn within<T>(limit: Duration, call: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    let late = |_| grpc_status(Reason::Unavailable, format!("no answer from the control group within {limit:?}"));
    timeout(limit, call).await.map_err(late)?
}
