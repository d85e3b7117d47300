//! The lines that heads return.

use crate::backends::shard_heads::decode_head_page;
use crate::rows::head_replies::HeadReplies;
use bytes::Bytes;
use eval::source::{PageIter, SourceError};
use model::{TimeCutoff, TimeRange};
use transport::v1::select_reply::Reply;

/// Returns the pages of heads. A head is skipped as soon as all its remaining rows are beyond the cutoff.
pub fn head_pages<'a>(mut heads: HeadReplies, cutoff: Option<TimeCutoff>) -> PageIter<'a> {
    let is_beyond = move |time_bound: Option<i64>| match (&cutoff, time_bound) {
        (Some(cutoff), Some(time_bound)) if cutoff.wants_newest() => {
            cutoff.clip(TimeRange::new(i64::MIN, time_bound)).is_empty()
        }
        (Some(cutoff), Some(time_bound)) => cutoff.clip(TimeRange::new(time_bound, i64::MAX)).is_empty(),
        _ => false,
    };
    Box::new(std::iter::from_fn(move || {
        loop {
            let (shard, reply) = heads.next_with_shard()?;
            match reply {
                Ok(Reply::Logs(message)) if is_beyond(message.time_bound) => heads.skip_current_head(),
                Ok(Reply::Logs(message)) => {
                    heads.count_read(message.text.len() + message.metadata.iter().map(Bytes::len).sum::<usize>());
                    return Some(decode_head_page(shard, message).map_err(SourceError::from));
                }
                Ok(_) => {}
                Err(error) => return Some(Err(error.into())),
            }
        }
    }))
}
