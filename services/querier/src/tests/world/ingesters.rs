//! Answers a querier's calls as ingesters would.

use super::*;
use control::state::ControlPart;
use futures::{StreamExt, stream};
use mesh::control_client::SharedPart;
use tonic::{Request, Response, Status};
use transport::v1::control_plane_server::{ControlPlane, ControlPlaneServer};
use transport::v1::control_server::{Control, ControlServer};
use transport::v1::read_server::{Read, ReadServer};
use transport::v1::select_reply::Reply as Rows;

impl FakeIngesters {
    pub(super) fn delete(&self, command: control::deletes::DeleteCommand) -> v1::DeleteReply {
        match self.lock().catalog.apply(&CatalogCommand::Delete { command, epoch: None }.encode()) {
            CatalogReply::Delete { reply, version } => {
                let reply = serde_json::to_vec(&reply).expect("writes").into();
                v1::DeleteReply { reply, version }
            }
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, IngesterState> {
        self.0.lock().expect("nobody panicked")
    }

    pub(super) fn link(&self) -> ServiceLink {
        let routes = tonic::service::Routes::new(ReadServer::new(self.clone()));
        link_to(routes.add_service(ControlServer::new(self.clone())).add_service(ControlPlaneServer::new(self.clone())))
    }
}

#[tonic::async_trait]
impl Read for FakeIngesters {
    type SelectStream = stream::BoxStream<'static, Result<v1::SelectReply, Status>>;

    async fn select(&self, request: Request<v1::SelectRequest>) -> Result<Response<Self::SelectStream>, Status> {
        let mut request = request.into_inner();
        let shard = rows::decode_shard(request.shard).expect("a shard");
        let mut state = self.lock();
        if state.leaderless.contains(&shard) {
            return Err(Status::unavailable("no leader"));
        }
        let mut early = None;
        if request.kind() == v1::SelectKind::NewRows
            && let Some(position) = state.early_answers.iter().position(|answer| answer.shard == shard.index)
        {
            request.through_index = Some(early.insert(state.early_answers.remove(position)).applied);
        }
        let changed = state.catalog.deletes().changed_version();
        let together = request.accepts_batches;
        let (mut replies, end) = match state.shards.iter().find(|own| own.id == shard) {
            Some(own) => own.select(request, changed),
            // The shards of other signals are empty.
            None => (vec![Rows::Position(v1::HeadPosition::default())], Ok(())),
        };
        if let (Some(early), Some(Rows::Position(position))) = (early, replies.first_mut()) {
            (position.flushed, position.version) = early.flushed;
        }
        if state.names_shards
            && let Some(Rows::Position(position)) = replies.first_mut()
        {
            name_tenant_shards(&state.shards, shard, position);
        }
        let delay = state.answer_delay;
        drop(state);
        if together {
            let batch = replies.drain(1..).map(|reply| v1::SelectReply { reply: Some(reply) }).collect();
            replies.push(Rows::Batch(v1::ReplyBatch { replies: batch }));
        }
        let replies = replies.into_iter().map(|reply| Ok(v1::SelectReply { reply: Some(reply) }));
        let replies: Vec<_> = replies.chain(end.err().map(Err)).collect();
        let delayed = async move {
            if let Some(delay) = delay {
                tokio::time::sleep(delay).await;
            }
            stream::iter(replies)
        };
        Ok(Response::new(stream::once(delayed).flatten().boxed()))
    }

    async fn read_part(&self, request: Request<v1::ReadPartRequest>) -> Result<Response<v1::ReadPartReply>, Status> {
        let v1::ReadPartRequest { tenant, id, start, end, .. } = request.into_inner();
        let tenant = TenantId::new(&tenant).expect("a name");
        let id = u128::from_le_bytes(id[..].try_into().expect("an id"));
        let data = self.lock().pool.read(&tenant, id, start..end).ok_or_else(|| Status::not_found("no such part"))?;
        Ok(Response::new(v1::ReadPartReply { data }))
    }
}

#[tonic::async_trait]
impl ControlPlane for FakeIngesters {
    type WatchStream = stream::BoxStream<'static, Result<v1::WatchReply, Status>>;

    async fn commit(&self, _: Request<v1::CommitPartRequest>) -> Result<Response<v1::CommitReply>, Status> {
        Err(Status::unimplemented("nobody commits"))
    }

    async fn watch(&self, request: Request<v1::WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let request = request.into_inner();
        if request.tag != u32::from(Catalog::TAG) {
            return Err(Status::unimplemented("only the catalog changes"));
        }
        let end = v1::WatchEnd { position: None, is_confirmed: request.needs_confirmation };
        let reply = v1::WatchReply { end: Some(end), ..v1::WatchReply::default() };
        let mut response = Response::new(stream::iter([Ok(reply)]).boxed());
        response.extensions_mut().insert(SharedPart(Arc::new(self.lock().catalog.clone())));
        Ok(response)
    }
}

#[tonic::async_trait]
impl Control for FakeIngesters {
    async fn delete(&self, request: Request<v1::DeleteRequest>) -> Result<Response<v1::DeleteReply>, Status> {
        let command = serde_json::from_slice(&request.into_inner().command).expect("a command");
        Ok(Response::new(self.delete(command)))
    }

    async fn remove_tenant(
        &self,
        _: Request<v1::RemoveTenantRequest>,
    ) -> Result<Response<v1::RemoveTenantReply>, Status> {
        Err(Status::unimplemented("nobody asks"))
    }
}
