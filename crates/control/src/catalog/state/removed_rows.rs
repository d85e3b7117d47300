//! Tells whether flushed rows are certain to be stored still. Only then may a shard drop a repeat of their batch.

use super::Catalog;
use model::{ShardId, TenantId, TimeRange};

impl Catalog {
    /// Whether a delete request or a retention may have removed some of the rows that a tenant has in entry `index` of
    /// a shard's log. `times` are those of the rows.
    pub fn may_have_removed_rows(&self, tenant: &TenantId, shard: ShardId, index: u64, times: TimeRange) -> bool {
        // Heads and segments never lose rows. Most retries end here.
        let is_in_head = index > self.shard(shard).through;
        let mut segments = self.segments().filter(|segment| segment.shard == shard);
        if is_in_head || segments.any(|segment| segment.after < index && index <= segment.through) {
            return false;
        }

        // Rows expire oldest first, except under a shorter retention.
        let mut has_oldest_row = false;
        for block in self.tenant_blocks(tenant, shard.signal) {
            let reaches_entry = block.flushed.iter().any(|(own, through)| *own == shard && index <= *through);
            if reaches_entry && block.has_rows(tenant, times) {
                if !block.shortened.is_empty() {
                    return true;
                }
                has_oldest_row |= block.min <= times.min;
            }
        }
        !has_oldest_row || self.deletes.may_have_removed(tenant, shard.signal, times)
    }
}

#[cfg(test)]
mod tests;
