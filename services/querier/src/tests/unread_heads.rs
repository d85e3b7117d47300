//! A query can hold the answers of more tenants than a leader has permits.

use crate::backends::shard_heads::{HeadQuery, ShardHeads};
use crate::read_control::partial_response::PartialResponse;
use crate::read_control::read_budget::ReadBudget;
use control::placement::{PlacementCommand, PlacementTable};
use futures::stream::{self, BoxStream, StreamExt};
use mesh::ShardDirectory;
use model::{ByteSize, Reason, ShardCounts, Signal};
use std::sync::Arc;
use tokio::sync::Semaphore;
use tonic::{Request, Response, Status};
use transport::v1::read_server::{Read, ReadServer};
use transport::v1::select_reply::Reply;
use transport::v1::{self, SelectKind};

const MESSAGES: usize = 6;
/// Enough for the transport not to read ahead.
const MESSAGE_BYTES: usize = 32 << 10;

/// Holds a permit until an answer was read.
struct LimitedLeader(Arc<Semaphore>);

#[tonic::async_trait]
impl Read for LimitedLeader {
    type SelectStream = BoxStream<'static, Result<v1::SelectReply, Status>>;

    async fn select(&self, _: Request<v1::SelectRequest>) -> Result<Response<Self::SelectStream>, Status> {
        let permit = self.0.clone().acquire_owned().await;
        let rows = std::iter::repeat_n(Reply::Encoded(vec![0; MESSAGE_BYTES].into()), MESSAGES);
        let replies = stream::iter([Reply::Position(v1::HeadPosition::default())].into_iter().chain(rows));
        let messages = replies.map(move |reply| {
            let _held = &permit;
            Ok(v1::SelectReply { reply: Some(reply) })
        });
        Ok(Response::new(messages.boxed()))
    }

    async fn read_part(&self, _: Request<v1::ReadPartRequest>) -> Result<Response<v1::ReadPartReply>, Status> {
        Err(Status::unimplemented("there are no parts"))
    }
}

/// Asks for 300 answers before it reads any. Returns the number of their messages.
async fn read_many_answers(memory_limit: ByteSize) -> Result<usize, Reason> {
    let mut table = PlacementTable::default();
    table.apply(&PlacementCommand::Read { shards: ShardCounts::from_iter([(Signal::Logs, 1)]) }.encode());
    let link = transport::link::in_memory(ReadServer::new(LimitedLeader(Arc::new(Semaphore::new(32)))));
    let heads = ShardHeads::new(ShardDirectory::for_ingester(link, Arc::new(table)));

    let tenant = super::tenant();
    let budget = ReadBudget::new(memory_limit, ByteSize(u64::MAX), Arc::new(|| false));
    let query = HeadQuery::new(&tenant, Signal::Logs, SelectKind::Rows);
    let query = HeadQuery { budget: Some(&budget), has_other_tenants: true, ..query };
    let mut answers = Vec::new();
    for _ in 0..300 {
        answers.extend(heads.query_all(&query, &PartialResponse::new(true)).await.map_err(|error| error.reason)?);
    }

    let mut count = 0;
    for mut answer in answers {
        while answer.next_reply().await.map_err(|error| error.reason)?.is_some() {
            count += 1;
        }
    }
    Ok(count)
}

#[tokio::test(start_paused = true)]
async fn unread_answers_are_received_within_the_memory_limit() {
    assert_eq!(read_many_answers(ByteSize(u64::MAX)).await, Ok(300 * MESSAGES));
    assert_eq!(read_many_answers(ByteSize::mib(1)).await, Err(Reason::Unprocessable));
}
