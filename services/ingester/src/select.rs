//! Reads heads for queriers, on threads that do not write, and within the query's byte limit.
//!
//! An answer is sent message by message and waits for its reader, so the number of concurrent answers is limited by a
//! semaphore and not by a thread pool: a querier that reads its shards one after the other could otherwise deadlock
//! with others.

use crate::error::IngesterError;
use crate::guest_tenants::GuestTenants;
use crate::shard::LocalShard;
use block::HeadPart;
use bytes::Bytes;
use model::ByteSize;
use node::ComputePools;
use signals::{HeadReply, HeadView, QueryResources, ShardQuery};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc};
use tonic::Status;
use transport::{status, v1};

/// How long a leader may take to confirm its leadership.
pub const CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);
/// Messages queued for the reader.
const MAX_QUEUED_MESSAGES: usize = 8;
/// Replies are packed until they have this many bytes, because each message wakes the reader's threads.
const MIN_MESSAGE_BYTES: usize = 64 << 10;

pub type SelectMessages = mpsc::Receiver<Result<v1::SelectReply, Status>>;

/// Answers a query: first a `HeadPosition` that says where the head begins and lists its parts, then the other rows.
pub async fn select_from_head(
    shard: &Arc<LocalShard>,
    query: ShardQuery,
    reads: &Arc<Semaphore>,
    compute: &ComputePools,
    guests: &GuestTenants,
) -> Result<SelectMessages, IngesterError> {
    let Ok(Ok(permit)) = tokio::time::timeout(CONFIRM_TIMEOUT, reads.clone().acquire_owned()).await else {
        return Err(IngesterError::TooManyReads { shard: shard.id });
    };
    shard.confirm_leadership(CONFIRM_TIMEOUT).await?;
    let scope = guests.find_query_scope(shard, &query.tenant).await?;
    let (flushed, applied, view) = shard.view()?;
    let start = v1::HeadPosition {
        flushed: flushed.through,
        version: flushed.version.max(scope.catalog_version),
        applied,
        parts: Vec::new(),
        shard_count: scope.shard_count,
        tenant_shards: scope.tenant_shards,
    };

    // Waking a thread costs more than an empty answer.
    let is_empty = query.kind != v1::SelectKind::Tenants && !view.may_have_tenant(&query.tenant);
    if is_empty && query.kind == v1::SelectKind::Pushdown {
        let replies = [HeadReply::Position(start), HeadReply::PushdownEnd(v1::PushdownEnd::default())];
        return Ok(queue_all(replies.map(|reply| Ok(v1::SelectReply { reply: Some(reply) })).into()));
    }
    if is_empty || compute.is_inline() {
        let mut all = Vec::new();
        send_answer(start, view, query, &query_resources(|| false, compute), |message| {
            all.push(message);
            true
        });
        return Ok(queue_all(all));
    }
    let (sender, receiver) = mpsc::channel(MAX_QUEUED_MESSAGES);
    let compute = compute.clone();
    node::spawn_blocking(move || {
        let _permit = permit;
        // A closed channel means that the reader is gone.
        let channel = sender.clone();
        let resources = query_resources(move || channel.is_closed(), &compute);
        send_answer(start, view, query, &resources, |message| sender.blocking_send(message).is_ok());
    });
    Ok(receiver)
}

fn queue_all(messages: Vec<Result<v1::SelectReply, Status>>) -> SelectMessages {
    let (sender, receiver) = mpsc::channel(messages.len().max(1));
    for message in messages {
        // The channel has room, and its receiver is here.
        let _ = sender.try_send(message);
    }
    receiver
}

fn query_resources(gone: impl Fn() -> bool + Send + Sync + 'static, compute: &ComputePools) -> QueryResources {
    QueryResources {
        is_cancelled: Arc::new(gone),
        idle_threads: compute.spare_core_fn(),
        memory: compute.memory().new_query(),
    }
}

fn send_answer(
    start: v1::HeadPosition,
    view: Box<dyn HeadView>,
    mut query: ShardQuery,
    resources: &QueryResources,
    mut send: impl FnMut(Result<v1::SelectReply, Status>) -> bool,
) {
    let (parts, view) = view.split_parts(&query);
    // Like an object, a part can have a line that was sent again later.
    let part_times = parts.iter().map(|part| part.times()).filter(|times| times.overlaps(query.range));
    query.stored_until = query.stored_until.max(part_times.map(|times| times.max).max());
    let start = v1::HeadPosition { parts: parts.into_iter().map(|part| describe_part(&part)).collect(), ..start };
    if send(Ok(v1::SelectReply { reply: Some(HeadReply::Position(start)) })) {
        send_rows(&*view, &query, resources, send);
    }
}

fn describe_part(part: &HeadPart) -> v1::HeadPart {
    let id = Bytes::copy_from_slice(&part.id().to_le_bytes());
    v1::HeadPart { id, size: part.size(), min_time: part.times().min, max_time: part.times().max }
}

fn send_rows(
    view: &dyn HeadView,
    query: &ShardQuery,
    resources: &QueryResources,
    send: impl FnMut(Result<v1::SelectReply, Status>) -> bool,
) {
    let mut sent = 0u64;
    let mut over = false;
    let mut messages = ReplyPacker { send, sends_batches: query.accepts_batches, replies: Vec::new(), bytes: 0 };
    let mut emit = |reply: HeadReply, bytes: usize| {
        sent += bytes as u64;
        over = sent > query.max_bytes;
        !over && messages.add(reply, bytes)
    };
    let result = view.select(query, resources, &mut emit);
    let status = match result {
        _ if over => limit_exceeded(
            query,
            if query.kind == v1::SelectKind::Rows { view.profile().rows_limit } else { "limits.query_memory" },
        ),
        Err(error) => status::grpc_status(error.reason(), error.to_string()),
        Ok(()) => {
            messages.flush();
            return;
        }
    };
    if messages.flush() {
        (messages.send)(Err(status));
    }
}

/// Sends replies, packed into fewer messages if the reader supports that.
struct ReplyPacker<S> {
    send: S,
    sends_batches: bool,
    replies: Vec<v1::SelectReply>,
    bytes: usize,
}

impl<S: FnMut(Result<v1::SelectReply, Status>) -> bool> ReplyPacker<S> {
    /// Returns false if the reader is gone.
    fn add(&mut self, reply: HeadReply, bytes: usize) -> bool {
        let reply = v1::SelectReply { reply: Some(reply) };
        if !self.sends_batches {
            return (self.send)(Ok(reply));
        }
        self.replies.push(reply);
        self.bytes += bytes;
        self.bytes < MIN_MESSAGE_BYTES || self.flush()
    }

    fn flush(&mut self) -> bool {
        self.bytes = 0;
        if self.replies.is_empty() {
            return true;
        }
        let replies = std::mem::take(&mut self.replies);
        (self.send)(Ok(v1::SelectReply { reply: Some(HeadReply::Batch(v1::ReplyBatch { replies })) }))
    }
}

fn limit_exceeded(query: &ShardQuery, limit: &str) -> Status {
    let text = format!(
        "the query reads more than {} of recent rows ({limit}): narrow its labels or its time range",
        ByteSize(query.max_bytes)
    );
    status::grpc_status(model::Reason::Unprocessable, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Ten replies, each a quarter of the packing size.
    fn packed_replies(sends_batches: bool) -> Vec<HeadReply> {
        let mut messages = Vec::new();
        let send = |message: Result<v1::SelectReply, Status>| {
            messages.extend(message.expect("no error").reply);
            true
        };
        let mut packed = ReplyPacker { send, sends_batches, replies: Vec::new(), bytes: 0 };
        assert!((0..10).all(|n| packed.add(HeadReply::Through(n), MIN_MESSAGE_BYTES / 4)));
        assert!(packed.flush() && packed.flush());
        messages
    }

    #[test]
    fn replies_are_packed_if_the_reader_supports_it() {
        let alone = packed_replies(false);
        assert_eq!(alone, (0..10).map(HeadReply::Through).collect::<Vec<_>>());
        let batches = packed_replies(true).into_iter().map(|message| match message {
            HeadReply::Batch(batch) => batch.replies.into_iter().filter_map(|reply| reply.reply).collect::<Vec<_>>(),
            other => vec![other],
        });
        let batches: Vec<_> = batches.collect();
        assert_eq!(batches.iter().map(Vec::len).collect::<Vec<_>>(), [4, 4, 2]);
        assert_eq!(batches.concat(), alone);
    }
}
