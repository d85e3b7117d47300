//! The lines that heads return.

use crate::backends::shard_heads::decode_head_page;
use crate::error::QueryError;
use crate::read_control::read_budget::MemoryCharge;
use crate::rows::head_replies::HeadReplies;
use bytes::Bytes;
use eval::source::{PageIter, SourceError};
use hashbrown::HashMap;
use model::{LogPage, ShardId, TimeCutoff, TimeRange};
use transport::v1::select_reply::Reply;

/// The hashes of four million lines. Heads have more unencoded ones only while they can neither encode nor flush.
const UNCHARGED_HASH_BYTES: usize = 32 << 20;

/// The lines that heads have returned, by the key of their stream. A push that is retried after its stream has changed
/// shards can be in two heads.
struct ReturnedLines {
    streams: HashMap<u64, StreamHashes>,
    size_bytes: usize,
    charge: MemoryCharge,
}

struct StreamHashes {
    shard: ShardId,
    hashes: Vec<u64>,
    /// This many are from the heads before `shard`, and sorted.
    earlier: usize,
}

impl ReturnedLines {
    /// Removes the lines that another head has returned. The pages of a head must be consecutive.
    fn remove_repeats(&mut self, shard: ShardId, page: LogPage) -> Result<LogPage, QueryError> {
        let key = logs::stream_key(page.labels.as_packed());
        let stream = self.streams.entry(key).or_insert(StreamHashes { shard, hashes: Vec::new(), earlier: 0 });
        if stream.shard != shard {
            stream.shard = shard;
            stream.hashes.sort_unstable();
            stream.earlier = stream.hashes.len();
        }

        let first = stream.hashes.len();
        self.size_bytes += page.len() * size_of::<u64>() + if first == 0 { size_of::<StreamHashes>() } else { 0 };
        self.charge.resize(self.size_bytes.saturating_sub(UNCHARGED_HASH_BYTES))?;
        stream.hashes.extend((0..page.len()).map(|row| page.line_hash(row) as u64 ^ page.times[row] as u64));
        if stream.earlier == 0 {
            return Ok(page);
        }

        let is_new = |row: &usize| stream.hashes[..stream.earlier].binary_search(&stream.hashes[first + row]).is_err();
        Ok(page.select_rows((0..page.len()).filter(is_new)))
    }
}

/// Returns the pages of heads. A head is skipped as soon as all its remaining rows are beyond the cutoff.
/// Without a cutoff, a line that is in several heads is returned once.
pub fn head_pages<'a>(mut heads: HeadReplies, cutoff: Option<TimeCutoff>) -> PageIter<'a> {
    let compares_heads = cutoff.is_none() && heads.heads.len() > 1;
    let mut returned = ReturnedLines { streams: HashMap::new(), size_bytes: 0, charge: heads.new_charge() };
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
                    let mut page = decode_head_page(shard, message);
                    if compares_heads {
                        page = page.and_then(|page| returned.remove_repeats(shard, page));
                    }
                    if !page.as_ref().is_ok_and(LogPage::is_empty) {
                        return Some(page.map_err(SourceError::from));
                    }
                }
                Ok(_) => {}
                Err(error) => return Some(Err(error.into())),
            }
        }
    }))
}
