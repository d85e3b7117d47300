//! The follower's side of `handover`: builds heads at the request of leaders, in memory that serving heads do not need.

use crate::error::IngesterError;
use crate::open_shards::OpenShards;
use consensus::RaftGroup;
use model::{ByteSize, GroupId, ShardId};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use transport::v1::{StandbyReply, StandbyRequest};

const EXPIRY_INTERVAL: Duration = Duration::from_secs(1);
/// A standby is ready if it applies its backlog within this time.
const MAX_BACKLOG: Duration = Duration::from_millis(200);

/// Cheap to clone.
#[derive(Clone)]
pub struct StandbyHeads {
    pub shards: Arc<OpenShards>,
    /// The memory limit of all heads.
    pub limit: ByteSize,
}

impl StandbyHeads {
    pub async fn answer(&self, request: StandbyRequest) -> Result<StandbyReply, IngesterError> {
        let id = GroupId(request.group);
        let shard = self.shards.find(ShardId::from_group(id).ok_or(IngesterError::UnknownGroup { group: id })?)?;
        let group = shard.group()?;

        // The last quarter lets heads grow, so that a standby is not dropped and built again and again.
        let spare_bytes = (self.limit.0 / 4 * 3).saturating_sub(self.used_bytes());
        if request.head_bytes.is_some_and(|bytes| request.is_successor || group.is_standby() || bytes <= spare_bytes) {
            shard.standby.renew(group, request.is_successor);
        }

        let is_standby = group.is_standby();
        let lacks_parts =
            request.is_successor && shard.profile().encodes_parts && shard.standby.awaited_parts().is_some();
        let is_ready = is_standby && !lacks_parts && catches_up(group).await;
        Ok(StandbyReply { is_standby, is_ready, spare_bytes })
    }

    pub async fn run(self) {
        loop {
            node::sleep_aligned(EXPIRY_INTERVAL).await;
            self.expire_leases();
        }
    }

    /// Also drops as many standby heads as the limit requires.
    pub fn expire_leases(&self) {
        let mut used = self.used_bytes();
        for shard in self.shards.all() {
            let Some(group) = shard.group().ok().filter(|group| group.is_standby()) else { continue };
            shard.standby.expire(group, used <= self.limit.0);
            if !group.is_standby() {
                used = used.saturating_sub(shard.memory_bytes());
            }
        }
    }

    fn used_bytes(&self) -> u64 {
        self.shards.serving_bytes() + self.shards.standby_bytes()
    }
}

async fn catches_up(group: &RaftGroup) -> bool {
    let committed = group.status().committed;
    let mut status = group.watch();
    let replayed = async { while !group.has_replayed(committed) && status.changed().await.is_ok() {} };
    timeout(MAX_BACKLOG, replayed).await.is_ok()
}
