//! Selects the objects with the rows that are not in heads.

use crate::catalog::entry::RowPlace;
use crate::catalog::state::Catalog;
use model::{Matcher, ShardId, Signal, TenantId, TimeRange};

/// A block has log entries that the reader already has from a head, which was read before they were flushed. The reader
/// must read the heads again.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the head of shard {shard} was read from log index {flushed} on, and {block} has rows up to {through}")]
pub struct StaleHead {
    pub shard: ShardId,
    pub flushed: u64,
    pub block: String,
    pub through: u64,
}

impl Catalog {
    /// The names of the objects that have a tenant's rows within the range, oldest rows first. `heads` has the log
    /// index of each shard after which the reader has the rows from the head. Of other shards, all segments count.
    pub fn objects(
        &self,
        signal: Signal,
        tenant: &TenantId,
        range: TimeRange,
        heads: &[(ShardId, u64)],
    ) -> Result<Vec<String>, StaleHead> {
        let flushed = |shard: ShardId| heads.iter().find(|(id, _)| *id == shard).map(|(_, flushed)| *flushed);
        let mut found: Vec<(RowPlace, bool, &String)> = Vec::new();
        for segment in self.segments().filter(|s| s.shard.signal == signal && s.has_rows(tenant, range)) {
            if flushed(segment.shard).is_none_or(|flushed| segment.after < flushed) {
                found.push((segment.place(), false, &segment.name));
            }
        }
        for block in self.tenant_blocks(tenant, signal).iter().filter(|block| block.has_rows(tenant, range)) {
            for &(shard, through) in &block.flushed {
                if let Some(flushed) = flushed(shard).filter(|flushed| *flushed < through) {
                    return Err(StaleHead { shard, flushed, block: block.name.clone(), through });
                }
            }
            // The first of two samples is kept, which must be the recounted one.
            found.push((block.place, self.is_set_aside(block), &block.name));
        }
        found.sort_unstable();
        Ok(found.into_iter().map(|(_, _, name)| name.clone()).collect())
    }

    /// False for a block in which no series matches.
    pub fn may_match(&self, name: &str, matchers: &[Matcher]) -> bool {
        self.block(name).is_none_or(|block| block.may_match(matchers))
    }

    /// The latest time in the objects that may have a tenant's matching rows within the range. None if there are no
    /// such objects.
    pub fn newest_time(
        &self,
        signal: Signal,
        tenant: &TenantId,
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Option<i64> {
        let segments =
            self.segments().filter(|segment| segment.shard.signal == signal && segment.has_rows(tenant, range));
        let segments = segments.filter_map(|segment| segment.tenant(tenant)).map(|entry| entry.max);
        let blocks = self.tenant_blocks(tenant, signal).iter().filter(|block| block.has_rows(tenant, range));
        segments.chain(blocks.filter(|block| block.may_match(matchers)).map(|block| block.max)).max()
    }
}
