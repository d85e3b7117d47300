//! `POST /flush`: asks the leader of every shard in the cluster to flush.

use axum::Router;
use axum::extract::{Query, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use futures::{StreamExt, stream};
use http_server::{POST, RouteTable};
use mesh::ShardDirectory;
use model::ShardId;
use serde::Deserialize;
use std::time::Duration;
use tokio::time::Instant;
use transport::rows;
use transport::v1::{FlushRequest, ingest_client::IngestClient};

/// Longer than a leader waits for its flush, so that the leader's error arrives.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(55);
/// Shards flushed at the same time.
const MAX_CONCURRENT_FLUSHES: usize = 16;

#[derive(Debug, Deserialize)]
struct FlushParams {
    /// Answer only when all rows that were acknowledged before are in the object store.
    #[serde(default)]
    wait: bool,
}

/// `POST /flush`, optionally with `wait=true`. In a cluster, ingesters and queriers serve it.
pub fn flush_router(directory: ShardDirectory) -> Router {
    RouteTable::new(directory).route("/flush", POST, flush).into_router()
}

/// Returns 204, or 503 with a line for each shard that was not flushed.
async fn flush(State(directory): State<ShardDirectory>, Query(params): Query<FlushParams>) -> Response {
    match flush_all(&directory, params.wait).await {
        Ok(()) => StatusCode::NO_CONTENT.into_response(),
        Err(why) => (StatusCode::SERVICE_UNAVAILABLE, why).into_response(),
    }
}

async fn flush_all(directory: &ShardDirectory, wait: bool) -> Result<(), String> {
    let table = directory.table();
    let shards: Vec<ShardId> = table.groups().filter_map(|(group, _)| ShardId::from_group(group)).collect();
    let all = shards.len();
    if all == 0 {
        return Err("no shard is known yet\n".to_owned());
    }
    let failed = flush_shards(directory, shards, wait).await;
    if failed.is_empty() {
        return Ok(());
    }
    let lines: String = failed.iter().map(|(shard, why)| format!("{shard}: {why}\n")).collect();
    Err(format!("{} of {all} shards were not flushed:\n{lines}", failed.len()))
}

/// Returns the shards that were not flushed, in order, with the reason.
pub(crate) async fn flush_shards(
    directory: &ShardDirectory,
    shards: Vec<ShardId>,
    wait: bool,
) -> Vec<(ShardId, String)> {
    let deadline = Instant::now() + FLUSH_TIMEOUT;
    let flush = async |shard| flush_shard(directory, shard, wait, deadline).await.err().map(|why| (shard, why));
    let flushes = stream::iter(shards).map(flush).buffer_unordered(MAX_CONCURRENT_FLUSHES);
    let mut failed: Vec<_> = flushes.filter_map(std::future::ready).collect().await;
    failed.sort();
    failed
}

async fn flush_shard(directory: &ShardDirectory, shard: ShardId, wait: bool, deadline: Instant) -> Result<(), String> {
    let request = FlushRequest { wait, shard: Some(rows::encode_shard(shard)) };
    let call = |link| async move { IngestClient::new(link).flush(request).await };
    match directory.call_leader(shard, deadline, call).await {
        Ok(_) => Ok(()),
        Err(error) => Err(error.message().to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use control::placement::{PlacementCommand, PlacementTable};
    use model::{ShardCounts, Signal};
    use std::sync::Arc;
    use transport::link;

    /// A directory in which no shard has a leader.
    fn directory_without_leaders(shards: &[ShardId]) -> ShardDirectory {
        let groups = shards.iter().map(|shard| (shard.group(), vec![1])).collect();
        let mut table = PlacementTable::default();
        for command in [
            PlacementCommand::Read { shards: ShardCounts::default() },
            PlacementCommand::Place { groups, after: Vec::new() },
        ] {
            table.apply(&command.encode());
        }
        ShardDirectory::for_ingester(link::select_per_request(|| None), Arc::new(table))
    }

    #[tokio::test]
    async fn shards_that_were_not_flushed_are_listed() {
        let shards = [ShardId { signal: Signal::Logs, index: 1 }, ShardId { signal: Signal::Metrics, index: 0 }];
        let why = flush_all(&directory_without_leaders(&shards), true).await.expect_err("nobody flushes");
        assert!(why.starts_with("2 of 2 shards were not flushed:\nlogs-1: "), "{why}");
        assert!(why.contains("\nmetrics-0: "), "{why}");
    }

    #[tokio::test]
    async fn flushing_without_known_shards_fails() {
        assert_eq!(flush_all(&directory_without_leaders(&[]), false).await, Err("no shard is known yet\n".to_owned()));
    }
}
