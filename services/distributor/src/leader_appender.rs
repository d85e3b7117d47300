//! Appends batches to the shards' leaders over gRPC, in a compression that they accept.

use crate::shard_queues::{AppendError, AppendOutcome, RefusedRows, ShardAppender};
use control::placement::PlacementTable;
use control::tenant_route::TenantRoute;
use futures::future::BoxFuture;
use mesh::ShardDirectory;
use model::{Reason, ShardCounts, ShardId, Signal, TenantId, lock};
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;
use transport::v1::groups_client::GroupsClient;
use transport::v1::ingest_server::Ingest;
use transport::v1::{AppendReply, AppendRequest, ListGuestRequest, Outcome, RouteChange, ingest_client::IngestClient};
use transport::{ServiceLink, link::MAX_MESSAGE_BYTES, rows, status};
use wire::batch::{ShardBatch, ShardLogEntry};
use wire::payload::{self, PayloadCompression};

/// How long clients wait before a retry if a leader is full or unavailable.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// How long a shard gets snappy after it has refused Zstandard.
const ZSTD_RETRY_DELAY: Duration = Duration::from_secs(10);

pub struct LeaderAppender {
    directory: ShardDirectory,
    own_ingester: Option<Arc<dyn Ingest>>,
    /// When each shard last refused Zstandard.
    zstd_refusals: Mutex<HashMap<ShardId, Instant>>,
}

impl LeaderAppender {
    pub fn new(directory: ShardDirectory) -> LeaderAppender {
        LeaderAppender { directory, own_ingester: None, zstd_refusals: Mutex::default() }
    }

    /// Calls the ingester of a single process without gRPC, whose layers are a fixed cost of each entry.
    pub fn with_own_ingester(self, ingester: Arc<dyn Ingest>) -> LeaderAppender {
        LeaderAppender { own_ingester: Some(ingester), ..self }
    }

    /// A leader of 0.4.0 refuses Zstandard as bad input while it has not heard from one of its followers. It has stored
    /// nothing then, and gets the same batches in snappy.
    async fn send_with_fallback(
        &self,
        shard: ShardId,
        batches: Vec<ShardBatch>,
        routes: Vec<u64>,
        deadline: Instant,
    ) -> Result<Vec<AppendOutcome>, AppendError> {
        let has_zstd = batches.iter().any(|batch| payload::is_zstd(&batch.payload));
        match self.send_batches(shard, &batches, &routes, deadline).await {
            Err(error) if has_zstd && error.reason == Reason::BadInput => {
                if lock(&self.zstd_refusals).insert(shard, Instant::now()).is_none() {
                    tracing::info!(%shard, %error, "sending snappy until all replicas of the shard read zstd");
                }
                self.send_batches(shard, &convert_to_snappy(batches).await?, &routes, deadline).await
            }
            result => result,
        }
    }

    /// Sends the batches to the shard's leader. Retries are safe: the leader recognizes batches by their content hash.
    async fn send_batches(
        &self,
        shard: ShardId,
        batches: &[ShardBatch],
        routes: &[u64],
        deadline: Instant,
    ) -> Result<Vec<AppendOutcome>, AppendError> {
        let request = AppendRequest {
            shard: Some(rows::encode_shard(shard)),
            entry: ShardLogEntry::encode_batches(batches),
            reads_overload: true,
            routes: routes.to_vec(),
        };
        let call = |link: ServiceLink| {
            let request = tonic::Request::new(request.clone());
            async move {
                match &self.own_ingester {
                    Some(ingester) => ingester.append(request).await,
                    None => {
                        let mut client = IngestClient::new(link).max_decoding_message_size(MAX_MESSAGE_BYTES);
                        client.append(request).await
                    }
                }
            }
        };
        match self.directory.call_leader(shard, deadline, call).await {
            Ok(reply) => read_outcomes(shard, batches.len(), reply.into_inner()),
            Err(error) => Err(append_error(&error)),
        }
    }
}

fn has_several_zones(table: &PlacementTable) -> bool {
    let mut zones = table.nodes().map(|(_, ingester)| &ingester.zone);
    let first = zones.next();
    zones.any(|zone| Some(zone) != first)
}

async fn convert_to_snappy(batches: Vec<ShardBatch>) -> Result<Vec<ShardBatch>, AppendError> {
    let convert = |batch: ShardBatch| {
        let payload = payload::compress(&batch.body().ok()?, PayloadCompression::Snappy);
        Some(ShardBatch { payload, ..batch })
    };
    let converted = tokio::task::spawn_blocking(move || batches.into_iter().map(convert).collect()).await;
    let failure = || AppendError::new(Reason::Internal, "converting a batch to snappy failed".to_owned());
    converted.ok().flatten().ok_or_else(failure)
}

/// Reads the outcome of each of `count` batches.
fn read_outcomes(shard: ShardId, count: usize, reply: AppendReply) -> Result<Vec<AppendOutcome>, AppendError> {
    if reply.outcomes.len() != count {
        let text = format!("shard {shard} answered for {} batches of {count}", reply.outcomes.len());
        return Err(AppendError::new(Reason::Internal, text));
    }
    let refusals = |refused: Vec<transport::v1::Refusal>| {
        refused.into_iter().map(|r| RefusedRows { text: r.text, count: r.rows, reason: r.reason }).collect()
    };
    let read = |sent: Outcome| AppendOutcome {
        refused: refusals(sent.refused),
        is_unlisted: sent.is_unlisted,
        overload: sent.overload,
        needs_route: sent.needs_route,
    };
    Ok(reply.outcomes.into_iter().map(read).collect())
}

/// Converts the error of an ingester, which names the shard where that matters.
fn append_error(error: &tonic::Status) -> AppendError {
    let reason = status::status_reason(error);
    let text = error.message().to_owned();
    let later = matches!(reason, Reason::Unavailable | Reason::OverLimit | Reason::Timeout);
    AppendError { reason, text, retry_after: later.then_some(RETRY_AFTER) }
}

impl ShardAppender for LeaderAppender {
    fn shards(&self) -> ShardCounts {
        self.directory.table().writable()
    }

    fn shards_by_load(&self, tenant: &TenantId, signal: Signal) -> u32 {
        self.directory.table().shards_by_load(tenant, signal)
    }

    fn is_remote(&self) -> bool {
        self.directory.is_cluster()
    }

    fn prefers_zstd(&self) -> bool {
        has_several_zones(&self.directory.table())
    }

    fn accepts_zstd(&self, shard: ShardId) -> bool {
        lock(&self.zstd_refusals).get(&shard).is_none_or(|refused| refused.elapsed() >= ZSTD_RETRY_DELAY)
    }

    fn append(
        &self,
        shard: ShardId,
        batches: Vec<ShardBatch>,
        routes: Vec<u64>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Vec<AppendOutcome>, AppendError>> {
        Box::pin(self.send_with_fallback(shard, batches, routes, deadline))
    }

    fn take_route<'a>(
        &'a self,
        shard: ShardId,
        tenant: &'a TenantId,
        route: &'a TenantRoute,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<TenantRoute, AppendError>> {
        let call = move |link: ServiceLink| async move {
            let shard = Some(rows::encode_shard(shard));
            let change = RouteChange { shard, tenant: tenant.to_string(), route: route.encode() };
            match IngestClient::new(link).take_route(change).await {
                Ok(reply) => TenantRoute::decode(&reply.get_ref().route)
                    .ok_or_else(|| status::grpc_status(Reason::Internal, "the shard's route is malformed")),
                // An ingester of 0.4.0 has taken over, which stores any route.
                Err(status) if status.code() == tonic::Code::PermissionDenied => Ok(route.clone()),
                Err(status) => Err(status),
            }
        };
        Box::pin(async move {
            self.directory.call_leader(shard, deadline, call).await.map_err(|error| append_error(&error))
        })
    }

    fn list_guest(
        &self,
        shard: ShardId,
        tenant: TenantId,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<(), AppendError>> {
        let call = move |link: ServiceLink| {
            let request = ListGuestRequest { shard: Some(rows::encode_shard(shard)), tenant: tenant.to_string() };
            async move { GroupsClient::new(link).list_guest(request).await }
        };
        Box::pin(async move {
            self.directory.call_leader(shard, deadline, call).await.map(drop).map_err(|error| append_error(&error))
        })
    }
}
