//! Tells a batch that is sent again after its rows were removed from a retry.
//!
//! Both have the id of a batch that the shard remembers, so applying them would store nothing. The leader gives the
//! former a new id before it logs it. Replicas then agree on the outcome whatever catalog and release they have.

use crate::control::ControlReplica;
use crate::shard::LocalShard;
use control::catalog::Catalog;
use model::BatchId;
use std::time::Duration;
use wire::batch::BatchHeader;
use xxhash_rust::xxh3::xxh3_128_with_seed;

/// How long a repeated batch waits for the control group to confirm this node's catalog.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns the id with which a batch must be logged.
pub async fn choose_batch_id(shard: &LocalShard, control: &ControlReplica, header: &BatchHeader) -> BatchId {
    if shard.find_flushed_batch(header.id).is_none() {
        return header.id;
    }
    // Pushes do not fail for lack of the control group. This node's last catalog decides then.
    if let Err(error) = control.catch_up(CATCH_UP_TIMEOUT).await {
        tracing::debug!(shard = %shard.id, %error, "cannot confirm the catalog for a repeated batch");
    }
    skip_removed_copies(shard, &control.catalog(), header)
}

/// Each copy's id follows from the previous copy, so a retry of the resent batch gets the same id and is dropped.
pub fn skip_removed_copies(shard: &LocalShard, catalog: &Catalog, header: &BatchHeader) -> BatchId {
    let mut id = header.id;
    while let Some(index) = shard.find_flushed_batch(id)
        && catalog.may_have_removed_rows(&header.tenant, shard.id, index, header.times)
    {
        id = BatchId(xxh3_128_with_seed(&id.0.to_le_bytes(), index));
    }
    id
}
