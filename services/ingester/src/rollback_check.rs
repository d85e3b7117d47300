//! Notices that the disks of a shard are an older copy, such as a snapshot of their volumes.
//!
//! A new leader has all committed entries, and a segment has only committed ones. So a segment that reaches beyond what
//! the leader has inherited is from a log that is lost. The history then ends, before a flush uses those indexes again.

use crate::control::ControlReplica;
use crate::error::IngesterError;
use crate::select::CONFIRM_TIMEOUT;
use crate::shard::LocalShard;
use control::catalog::object_name::segment_folder;
use control::catalog::{Catalog, ObjectName};
use objects::ObjectStorage;
use outbound::backoff::RetryBackoff;
use std::sync::Arc;
use std::time::Duration;

const RETRY_BACKOFF: RetryBackoff = RetryBackoff::new(Duration::from_millis(500), Duration::from_secs(30));

/// Cheap to clone.
#[derive(Clone)]
pub struct RollbackCheck {
    pub control: ControlReplica,
    pub store: ObjectStorage,
}

impl RollbackCheck {
    /// Checks at the start of each term, because queries lack the lost rows even if nothing is flushed. Returns when the
    /// shard is closed.
    pub async fn run(self, shard: Arc<LocalShard>) {
        let mut closed = shard.is_closed.subscribe();
        tokio::select! {
            _ = closed.wait_for(|closed| *closed) => {}
            () = self.check_each_term(&shard) => {}
        }
    }

    async fn check_each_term(&self, shard: &LocalShard) {
        let mut terms = shard.leading_term.subscribe();
        terms.mark_changed();
        while terms.changed().await.is_ok() {
            let mut backoff = RETRY_BACKOFF;
            while shard.is_serving()
                && let Err(error) = self.check_term(shard).await
            {
                tracing::debug!(shard = %shard.id, %error, "cannot compare the log with the object store; will retry");
                tokio::time::sleep(backoff.next_pause()).await;
            }
        }
    }

    /// Must succeed before the first upload of a term. Makes no request afterwards.
    pub async fn check_term(&self, shard: &LocalShard) -> Result<(), IngesterError> {
        let mut checked_term = shard.rollback_checked_term.lock().await;
        let (term, inherited_through) = shard.inherited_log()?;
        if *checked_term == term {
            return Ok(());
        }
        // Nothing is flushed before the migration.
        self.control.feature_version().check_floor()?;
        self.fork_if_rolled_back(shard, term, inherited_through).await?;
        *checked_term = term;
        Ok(())
    }

    async fn fork_if_rolled_back(
        &self,
        shard: &LocalShard,
        term: u64,
        inherited_through: u64,
    ) -> Result<(), IngesterError> {
        self.store.check_owner().await?;
        let listed = self.store.list(&segment_folder(shard.id)).await?;
        let catalog = self.control.confirmed_catalog().await?;
        let Some(lost) = listed.iter().find(|object| is_of_lost_log(&catalog, &object.name, inherited_through)) else {
            return Ok(());
        };

        // Otherwise a later leader may have written it.
        shard.confirm_leadership(CONFIRM_TIMEOUT).await?;
        if shard.inherited_log()?.0 != term {
            return Err(IngesterError::TermEnded { term });
        }
        tracing::error!(shard = %shard.id, object = lost.name, "the disk is older than the object store; its later objects are kept");
        self.control.record_fork(&self.store, catalog.history()).await
    }
}

fn is_of_lost_log(catalog: &Catalog, name: &str, inherited_through: u64) -> bool {
    let Some(parsed @ ObjectName::Segment { shard, after, through, .. }) = ObjectName::parse(name) else {
        return false;
    };
    parsed.history() == catalog.history() && after >= catalog.shard(shard).through && through > inherited_through
}
