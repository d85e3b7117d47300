//! A query waits for a leader that is busy, and does not answer without it.

use crate::backends::shard_heads::{HeadQuery, ShardHeads};
use crate::read_control::partial_response::PartialResponse;
use crate::read_control::read_budget::ReadBudget;
use control::placement::{PlacementCommand, PlacementTable};
use futures::stream::{self, BoxStream, StreamExt};
use mesh::ShardDirectory;
use model::{ByteSize, ShardCounts, Signal};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tonic::{Request, Response, Status};
use transport::v1::read_server::{Read, ReadServer};
use transport::v1::select_reply::Reply;
use transport::v1::{self, SelectKind};

/// Applies one entry a second, and encodes it 20 seconds later. An answer with rows takes 70 seconds.
struct LaggingLeader(Instant);

#[tonic::async_trait]
impl Read for LaggingLeader {
    type SelectStream = BoxStream<'static, Result<v1::SelectReply, Status>>;

    async fn select(&self, request: Request<v1::SelectRequest>) -> Result<Response<Self::SelectStream>, Status> {
        let request = request.into_inner();
        let applied = self.0.elapsed().as_secs();
        let has_backlog = request.through_index.unwrap_or(applied) + 20 > applied;
        let is_encoding = has_backlog && request.awaits_backlog && !request.skips_backlog;
        let message = async move {
            if !is_encoding {
                sleep(Duration::from_secs(70)).await;
            }
            let position = v1::HeadPosition { applied, is_encoding, ..v1::HeadPosition::default() };
            Ok(v1::SelectReply { reply: Some(Reply::Position(position)) })
        };
        Ok(Response::new(stream::once(message).boxed()))
    }

    async fn read_part(&self, _: Request<v1::ReadPartRequest>) -> Result<Response<v1::ReadPartReply>, Status> {
        Err(Status::unimplemented("there are no parts"))
    }
}

fn connect(begun: Instant) -> ShardHeads {
    let mut table = PlacementTable::default();
    table.apply(&PlacementCommand::Read { shards: ShardCounts::from_iter([(Signal::Logs, 1)]) }.encode());
    let link = transport::link::in_memory(ReadServer::new(LaggingLeader(begun)));
    ShardHeads::new(ShardDirectory::for_ingester(link, Arc::new(table)))
}

#[tokio::test(start_paused = true)]
async fn a_query_waits_for_the_rows_before_it_until_its_own_deadline() {
    for (skips_backlog, deadline_seconds, applied) in [(false, 300, Some(20)), (true, 300, Some(0)), (false, 10, None)]
    {
        let begun = Instant::now();
        let heads = connect(begun);

        let tenant = super::tenant();
        let is_cancelled = Arc::new(move || begun.elapsed().as_secs() >= deadline_seconds);
        let budget = ReadBudget::new(ByteSize(u64::MAX), ByteSize(u64::MAX), is_cancelled);
        let query = HeadQuery { budget: Some(&budget), ..HeadQuery::new(&tenant, Signal::Logs, SelectKind::Rows) };
        let partial = PartialResponse::new(false).skip_backlog(skips_backlog);
        assert_eq!(heads.query_all(&query, &partial).await.ok().map(|heads| heads[0].applied), applied);
        if let Some(applied) = applied {
            // A scan asks again if a segment was flushed meanwhile.
            let again = heads.query_all(&query, &partial).await.expect("answers");
            assert_eq!(again[0].applied, applied + 70);
        }
        assert!(!partial.is_partial());
    }
}

#[tokio::test(start_paused = true)]
async fn the_waits_for_a_permit_and_for_a_backlog_overlap() {
    let heads = connect(Instant::now());
    let tenant = super::tenant();
    let budget = ReadBudget::new(ByteSize(u64::MAX), ByteSize(u64::MAX), Arc::new(|| false));
    let query = HeadQuery { budget: Some(&budget), ..HeadQuery::new(&tenant, Signal::Logs, SelectKind::Rows) };
    let queued = async {
        sleep(Duration::from_secs(5)).await;
        let partial = PartialResponse::new(false);
        sleep(Duration::from_secs(15)).await;
        heads.query_all(&query, &partial).await.expect("answers")[0].applied
    };
    let first = PartialResponse::new(false);
    let (_, applied) = tokio::join!(heads.query_all(&query, &first), queued);
    assert_eq!(applied, 25);
}
