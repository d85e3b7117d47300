//! For tests without a server: the real state machine, and a bucket, both in memory.

use crate::error::DocumentError;
use crate::migration::{DocumentMigration, RecordReplica};
use crate::store::SavedDocuments;
use control::document_records::DocumentRecords;
use control::state::{ControlPart, FeatureVersion};
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream, StreamExt};
use mesh::ShardDirectory;
use mesh::control_client::SharedPart;
use model::{Reason, TenantId, lock};
use object_store::memory::InMemory;
use objects::ObjectStorage;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::task::yield_now;
use tonic::{Request, Response, Status};
use transport::status::grpc_status;
use transport::v1::control_plane_server::{ControlPlane, ControlPlaneServer};
use transport::v1::{CommitPartRequest, CommitReply, WatchEnd, WatchReply, WatchRequest};

/// Cheap to clone.
#[derive(Clone)]
pub struct DocumentFixture {
    pub bucket: ObjectStorage,
    pub records: Arc<Mutex<DocumentRecords>>,
    /// Whether the control group fails all requests.
    pub is_away: Arc<AtomicBool>,
}

impl DocumentFixture {
    /// Returns an installation without documents.
    pub async fn start() -> DocumentFixture {
        let fixture = DocumentFixture::before_migration();
        fixture.migration().import_files().await.expect("an empty bucket is migrated");
        fixture
    }

    pub(crate) fn before_migration() -> DocumentFixture {
        let bucket = ObjectStorage::from_client(Arc::new(InMemory::new()), None, Duration::from_mins(1));
        DocumentFixture { bucket, records: Arc::default(), is_away: Arc::default() }
    }

    /// Returns the documents of one more querier. It does not poll, so `recent` lacks what others save later.
    pub async fn connect(&self) -> SavedDocuments {
        let documents = SavedDocuments::new(&self.directory(), self.bucket.clone());
        // The control group may be away.
        let _ = documents.confirm().await;
        documents
    }

    pub(crate) fn directory(&self) -> ShardDirectory {
        let link = transport::link::in_memory(tonic::service::Routes::new(ControlPlaneServer::new(self.clone())));
        ShardDirectory::for_ingester(link, Arc::default())
    }

    pub(crate) fn migration(&self) -> DocumentMigration<'_> {
        DocumentMigration { bucket: &self.bucket, replica: self }
    }

    pub fn remove_tenant(&self, tenant: &TenantId) {
        lock(&self.records).remove_tenant(tenant);
    }

    /// Lets concurrent edits overtake each other.
    async fn pass_message(&self) -> Result<(), Status> {
        yield_now().await;
        if self.is_away.load(Ordering::Relaxed) { Err(grpc_status(Reason::Unavailable, "no leader")) } else { Ok(()) }
    }
}

impl RecordReplica for DocumentFixture {
    fn records(&self) -> Arc<DocumentRecords> {
        Arc::new(lock(&self.records).clone())
    }

    fn commit_records(&self, command: Vec<u8>) -> BoxFuture<'_, Result<bool, DocumentError>> {
        Box::pin(async move {
            self.pass_message().await?;
            let is_applied = lock(&self.records).apply(&command);
            self.pass_message().await?;
            Ok(is_applied)
        })
    }
}

#[tonic::async_trait]
impl ControlPlane for DocumentFixture {
    type WatchStream = BoxStream<'static, Result<WatchReply, Status>>;

    async fn commit(&self, request: Request<CommitPartRequest>) -> Result<Response<CommitReply>, Status> {
        self.pass_message().await?;
        let reply = lock(&self.records).apply_command(&request.get_ref().command, FeatureVersion::SUPPORTED);
        self.pass_message().await?;
        Ok(Response::new(CommitReply { reply: reply.into() }))
    }

    async fn watch(&self, _: Request<WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        self.pass_message().await?;
        let reply = WatchReply { end: Some(WatchEnd { position: None, is_confirmed: true }), ..WatchReply::default() };
        let mut response = Response::new(stream::iter([Ok(reply)]).boxed());
        response.extensions_mut().insert(SharedPart(Arc::new(lock(&self.records).clone())));
        Ok(response)
    }
}
