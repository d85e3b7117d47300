//! The client of the service `ControlPlane`.
//!
//! Every role uses it, so its large futures are boxed and know no type of part. They are then compiled only here.

use crate::control_client::part_copy::{PartCopy, SharedPart, WatchOptions};
use crate::control_client::released_calls::{self, FetchedPart};
use bytes::Bytes;
use control::state::{ControlPart, apply_page};
use futures::future::BoxFuture;
use model::{Reason, lock};
use std::any::Any;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::{Instant, timeout};
use tonic::{Code, Status, Streaming};
use transport::ServiceLink;
use transport::link::MAX_MESSAGE_BYTES;
use transport::status::{RetryAdvice, grpc_status, retry_advice};
use transport::v1::control_plane_client::ControlPlaneClient;
use transport::v1::{CommitPartRequest, WatchReply, WatchRequest};

/// How long an ingester may take for each message, beyond the waits that it was asked for. A large part has many.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the released calls are used after an ingester of an older release has answered. It logs each other call.
const RELEASED_CALLS_PERIOD: Duration = Duration::from_secs(60);

/// Cheap to clone.
#[derive(Clone)]
pub struct ControlGroupClient {
    link: ServiceLink,
    older_ingester_seen_at: Arc<Mutex<Option<Instant>>>,
}

/// An update that an ingester has begun to send.
pub struct PartUpdate<P> {
    older: PartCopy<P>,
    progress: UpdateProgress,
}

enum UpdateProgress {
    Complete(FetchedPart),
    Streaming { shared: Option<SharedPart>, stream: Box<Streaming<WatchReply>> },
}

impl ControlGroupClient {
    /// `link` may lead to another ingester each time.
    pub fn new(link: ServiceLink) -> ControlGroupClient {
        ControlGroupClient { link, older_ingester_seen_at: Arc::default() }
    }

    /// Returns a client for one ingester of the same cluster.
    pub fn with_link(&self, link: ServiceLink) -> ControlGroupClient {
        ControlGroupClient { link, older_ingester_seen_at: self.older_ingester_seen_at.clone() }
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
        Box::pin(async move {
            let has_released_calls = released_calls::has_part(request.tag);
            if !(has_released_calls && self.has_older_ingesters()) {
                match self.service().commit(request.clone()).await {
                    Err(status) if has_released_calls && self.is_from_older_ingester(&status) => {}
                    result => return Ok(result?.into_inner().reply),
                }
            }
            released_calls::commit(self.link.clone(), request).await
        })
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
        let progress = self.request_update(request, &*copy.part, options).await?;
        Ok(PartUpdate { older: copy.clone(), progress })
    }

    fn request_update<'a>(
        &'a self,
        request: WatchRequest,
        own: &'a (dyn Any + Send + Sync),
        options: WatchOptions,
    ) -> BoxFuture<'a, Result<UpdateProgress, Status>> {
        Box::pin(async move {
            let has_released_calls = released_calls::has_part(request.tag);
            let limit = options.max_wait + options.confirmation.timeout() + MESSAGE_TIMEOUT;
            if !(has_released_calls && self.has_older_ingesters()) {
                match within(limit, self.watch(request)).await {
                    Err(status) if has_released_calls && self.is_from_older_ingester(&status) => {}
                    result => return result,
                }
            }
            within(limit, released_calls::fetch(self.link.clone(), own, options)).await.map(UpdateProgress::Complete)
        })
    }

    async fn watch(&self, request: WatchRequest) -> Result<UpdateProgress, Status> {
        let (_, stream, mut extensions) = self.service().watch(request).await?.into_parts();
        Ok(UpdateProgress::Streaming { shared: extensions.remove(), stream: Box::new(stream) })
    }

    fn service(&self) -> ControlPlaneClient<ServiceLink> {
        ControlPlaneClient::new(self.link.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES)
    }

    fn has_older_ingesters(&self) -> bool {
        let seen_at = *lock(&self.older_ingester_seen_at);
        seen_at.is_some_and(|seen_at| seen_at.elapsed() < RELEASED_CALLS_PERIOD)
    }

    /// Such an ingester refuses the path before any service sees the request.
    fn is_from_older_ingester(&self, status: &Status) -> bool {
        let is_older = matches!(status.code(), Code::PermissionDenied | Code::Unimplemented)
            && retry_advice(status) == RetryAdvice::Unreached;
        if is_older {
            *lock(&self.older_ingester_seen_at) = Some(Instant::now());
        }
        is_older
    }
}

impl<P: ControlPart> PartUpdate<P> {
    /// Receives all changes. The copy that they were requested for stays as it is.
    pub async fn finish(self) -> Result<PartCopy<P>, Status> {
        let mut copy = self.older;
        let (shared, mut stream) = match self.progress {
            UpdateProgress::Complete(fetched) => return Ok(fetched.replace_copy(copy)),
            UpdateProgress::Streaming { shared, stream } => (shared, stream),
        };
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
