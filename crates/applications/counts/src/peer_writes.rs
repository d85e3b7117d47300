//! Divides the blocks of a step between the queriers. The owner writes a block itself if its peer fails.

use crate::blocks::partition_task::PartitionTask;
use crate::error::CountError;
use crate::keeper::CountKeeper;
use control::catalog::BlockEntry;
use futures::{StreamExt, TryStreamExt, stream};
use model::Reason;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::service::Routes;
use tonic::{Request, Response, Status};
use transport::ServiceLink;
use transport::status::grpc_status;
use transport::v1::counts_client::CountsClient;
use transport::v1::counts_server::{Counts, CountsServer};
use transport::v1::{CountBlockReply, CountBlockRequest};

/// A smaller block takes only some milliseconds.
const MIN_PEER_SAMPLES: u64 = 1 << 13;
/// About a million new samples, which the peer holds in memory.
const MAX_SAMPLE_BYTES: usize = 60 << 20;
const MAX_REQUEST_BYTES: usize = 64 << 20;
const MIN_PEER_TIMEOUT: Duration = Duration::from_secs(10);
/// Several times the usual cost.
const TIMEOUT_PER_SAMPLE: Duration = Duration::from_micros(20);

/// Returns the peer of each block, by the numbers of their samples. The owner has added up the samples, so it gets a
/// large block only after each peer has one.
fn choose_peers(sizes: &[u64], peer_count: usize, sent_blocks: &AtomicUsize) -> Vec<Option<usize>> {
    let mut large_blocks = 0_usize;
    let mut chosen = Vec::new();
    for size in sizes {
        let is_large = *size >= MIN_PEER_SAMPLES;
        large_blocks += usize::from(is_large);
        if is_large && !large_blocks.is_multiple_of(peer_count + 1) {
            chosen.push(Some(sent_blocks.fetch_add(1, Relaxed) % peer_count));
        } else {
            chosen.push(None);
        }
    }
    chosen
}

impl CountKeeper {
    /// Adds the service with which other queriers have this one write their blocks.
    pub fn add_peer_service(&self, services: Routes) -> Routes {
        services.add_service(CountsServer::new(self.clone()).max_decoding_message_size(MAX_REQUEST_BYTES))
    }

    /// Uploads the blocks of a step, and returns their entries in the same order. Their serials must count from 0.
    pub(crate) async fn write_blocks(&self, tasks: Vec<PartitionTask>) -> Result<Vec<Option<BlockEntry>>, CountError> {
        let links = self.querier.list_available_peers();
        let sizes = Vec::from_iter(tasks.iter().map(PartitionTask::count_samples));
        let peers = choose_peers(&sizes, links.len(), &self.peers.sent_blocks);

        // The owner holds the inputs of one block at a time.
        let own_turn = Semaphore::new(1);
        let block_count = tasks.len() as u32;
        let mut writes = Vec::new();
        for (task, peer) in tasks.into_iter().zip(peers) {
            writes.push(self.write_block_at(peer.map(|peer| links[peer].clone()), task, block_count, &own_turn));
        }
        stream::iter(writes).buffered(links.len() + 1).try_collect().await
    }

    async fn write_block_at(
        &self,
        peer: Option<ServiceLink>,
        mut task: PartitionTask,
        block_count: u32,
        own_turn: &Semaphore,
    ) -> Result<Option<BlockEntry>, CountError> {
        if let Some(link) = peer
            && let Some(request) = node::run_blocking(|| task.encode(MAX_SAMPLE_BYTES))
        {
            match send_task(link, request, task.count_samples()).await {
                Ok(entry) => {
                    node::run_blocking(|| drop(task));
                    return Ok(entry);
                }
                Err(error) => tracing::debug!(%error, "a peer did not write a block of counts, writing it locally"),
            }
            // The peer may still upload its block, which must not replace this one.
            task.identity.serial += block_count;
        }

        let _turn = own_turn.acquire().await;
        let inputs = task.rewrite.inputs.clone();
        self.report_if_lost(self.upload_block(task).await, &inputs).await
    }

    async fn serve_write(
        self,
        request: CountBlockRequest,
        _accepted: OwnedSemaphorePermit,
    ) -> Result<Option<BlockEntry>, Status> {
        let _turn = self.peers.serving_turn.acquire().await;
        let Some(task) = self.run_on_pool(move || PartitionTask::decode(&request)).await else {
            return Err(grpc_status(Reason::BadInput, "cannot decode the block to write"));
        };
        self.upload_block(task).await.map_err(|error| grpc_status(error.reason(), error.to_string()))
    }
}

async fn send_task(link: ServiceLink, request: CountBlockRequest, samples: u64) -> Result<Option<BlockEntry>, Status> {
    let timeout = MIN_PEER_TIMEOUT + TIMEOUT_PER_SAMPLE * u32::try_from(samples).unwrap_or(u32::MAX);
    let mut client = CountsClient::new(link);
    let Ok(reply) = tokio::time::timeout(timeout, client.write_block(request)).await else {
        return Err(grpc_status(Reason::Timeout, "no answer in time"));
    };
    serde_json::from_slice(&reply?.into_inner().entry_json)
        .map_err(|error| grpc_status(Reason::Internal, format!("cannot decode the block's entry: {error}")))
}

#[tonic::async_trait]
impl Counts for CountKeeper {
    async fn write_block(&self, request: Request<CountBlockRequest>) -> Result<Response<CountBlockReply>, Status> {
        let Ok(accepted) = self.peers.accepted_writes.clone().try_acquire_owned() else {
            return Err(grpc_status(Reason::Unavailable, "this querier is busy with other blocks of counts"));
        };
        // A task of its own, because work on the pool outlasts a call that has timed out.
        let serving = tokio::spawn(self.clone().serve_write(request.into_inner(), accepted));
        let entry = serving.await.map_err(|error| grpc_status(Reason::Internal, error.to_string()))??;
        fail::fail_point!("counts::after_peer_upload", |_| Err(grpc_status(Reason::Unavailable, "fail point")));
        self.peers.served_blocks.fetch_add(1, Relaxed);
        // The owner refuses an empty text.
        Ok(Response::new(CountBlockReply { entry_json: serde_json::to_vec(&entry).unwrap_or_default().into() }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_take_turns_with_large_blocks() {
        const LARGE: u64 = MIN_PEER_SAMPLES;
        let sent_blocks = AtomicUsize::new(0);
        for (sizes, peer_count, expected) in [
            (&[LARGE, 1][..], 0, &[None, None][..]),
            (&[LARGE], 2, &[Some(0)]),
            (&[LARGE, 1, LARGE, LARGE, LARGE], 2, &[Some(1), None, Some(0), None, Some(1)]),
        ] {
            assert_eq!(choose_peers(sizes, peer_count, &sent_blocks), expected);
        }
    }
}
