//! The service with which members commit commands for any part, and keep copies of it.

use super::watch::CopyUpdate;
use super::{ControlReplica, deletes};
use crate::error::IngesterError;
use bytes::Bytes;
use control::catalog::{Catalog, CatalogReply};
use control::document_records::DocumentRecords;
use control::state::{AnyPart, ControlPart, ControlStateError, PartInfo};
use mesh::PeerIdentity;
use mesh::control_client::SharedPart;
use model::{Reason, Role};
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::service::Routes;
use tonic::{Request, Response, Status};
use transport::link::MAX_MESSAGE_BYTES;
use transport::status::grpc_status;
use transport::v1::alerting_server::{Alerting, AlertingServer};
use transport::v1::control_plane_server::{ControlPlane, ControlPlaneServer};
use transport::v1::control_server::ControlServer;
use transport::v1::{self, CommitPartRequest, CommitReply, WatchEnd, WatchReply, WatchRequest};

/// Pages that are encoded before the member has received them.
const MAX_QUEUED_PAGES: usize = 2;

/// Marks a request that came from this process.
#[derive(Clone)]
pub(crate) struct SameProcess;

type WatchReplies = mpsc::Sender<Result<WatchReply, Status>>;

impl ControlReplica {
    /// The gRPC services of the control group.
    pub(crate) fn services(&self) -> Routes {
        Routes::new(ControlPlaneServer::new(self.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES))
            .add_service(ControlServer::new(self.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES))
            .add_service(AlertingServer::new(self.clone()))
    }

    /// Commits the command of another member, whose right to it is checked already.
    async fn commit_for_member(&self, tag: u8, command: Bytes, forwarded: bool) -> Result<Bytes, Status> {
        self.check_started()?;
        let reply = self.commit_command(tag, command.clone(), !forwarded).await?;
        // Compactors commit the deletion of a tenant this way.
        if tag == Catalog::TAG
            && !forwarded
            && let Ok(command) = serde_json::from_slice(&command)
        {
            deletes::inform_queries(self, &command, &CatalogReply::decode(&reply)).await?;
        }
        if tag == DocumentRecords::TAG && self.leading_term().is_some() {
            self.wait_for_copy().await;
        }
        Ok(reply)
    }

    /// Returns the tag. Ingesters and this process may do everything, others what `allows` says of the part.
    fn check_access<T>(
        &self,
        request: &Request<T>,
        tag: u32,
        allows: impl Fn(PartInfo, Role) -> bool,
    ) -> Result<u8, Status> {
        let tag = u8::try_from(tag).map_err(|_| IngesterError::from(ControlStateError::UnknownCommand).status())?;
        let role = request.extensions().get::<Arc<PeerIdentity>>().map_or(Role::Ingester, |peer| peer.role);
        let part = self.shared.lock().state.find_part(tag).map(|part| part.info);
        if role == Role::Ingester || part.is_some_and(|part| allows(part, role)) {
            return Ok(tag);
        }
        let name = part.map_or_else(|| tag.to_string(), |part| part.name.to_owned());
        Err(grpc_status(
            Reason::Forbidden,
            format!("a {role} may not do this with the part {name} of the control group"),
        ))
    }
}

#[tonic::async_trait]
impl ControlPlane for ControlReplica {
    type WatchStream = ReceiverStream<Result<WatchReply, Status>>;

    async fn commit(&self, request: Request<CommitPartRequest>) -> Result<Response<CommitReply>, Status> {
        let CommitPartRequest { tag, command, forwarded } = request.get_ref().clone();
        let tag = self.check_access(&request, tag, |part, role| (part.may_commit)(role, &command))?;
        Ok(Response::new(CommitReply { reply: self.commit_for_member(tag, command, forwarded).await? }))
    }

    async fn watch(&self, request: Request<WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let tag = self.check_access(&request, request.get_ref().tag, |part, role| part.readers.contains(&role))?;
        let update = self.find_update(tag, request.get_ref()).await?;
        let CopyUpdate { part, pages, end } = update;
        let (replies, stream) = mpsc::channel(MAX_QUEUED_PAGES);
        let mut response = Response::new(ReceiverStream::new(stream));
        let send_last = |pages| drop(replies.try_send(Ok(WatchReply { starts_empty: false, pages, end: Some(end) })));
        match (part, pages) {
            (Some(part), _) if request.extensions().get::<SameProcess>().is_some() => {
                response.extensions_mut().insert(SharedPart(part.value()));
                send_last(Vec::new());
            }
            (Some(part), None) => drop(tokio::spawn(send_whole(part, end, replies))),
            (_, pages) => send_last(pages.unwrap_or_default()),
        }
        Ok(response)
    }
}

/// `alerting.proto` says who calls this.
#[tonic::async_trait]
impl Alerting for ControlReplica {
    async fn fetch(&self, _: Request<v1::FetchAlertingRequest>) -> Result<Response<v1::FetchAlertingReply>, Status> {
        Ok(Response::new(v1::FetchAlertingReply {}))
    }
}

/// Returns `None` if the member has stopped reading.
async fn send_whole(part: AnyPart, end: WatchEnd, replies: WatchReplies) -> Option<()> {
    replies.send(Ok(WatchReply { starts_empty: true, ..WatchReply::default() })).await.ok()?;
    let empty = part.empty();
    for page in part.pages_since(&empty) {
        let reply = page.map(|page| WatchReply { pages: vec![page], ..WatchReply::default() });
        replies.send(reply.map_err(|error| IngesterError::from(error).status())).await.ok()?;
        tokio::task::yield_now().await;
    }
    replies.send(Ok(WatchReply { end: Some(end), ..WatchReply::default() })).await.ok()
}
