//! Begins the histories of the catalog; see [`HistoryId`].

use super::ControlReplica;
use crate::error::IngesterError;
use control::catalog::{CatalogCommand, CatalogReply, HistoryCommand, HistoryId};
use objects::ObjectStorage;

/// Keeps a log entry small.
const MAX_NAMES_PER_COMMAND: usize = 5000;

impl ControlReplica {
    /// Gives a catalog that has never listed rows a history of its own. Does nothing otherwise.
    pub(crate) async fn begin_first_history(&self) -> Result<(), IngesterError> {
        let catalog = self.catalog();
        if catalog.history() != HistoryId::UNNAMED {
            return Ok(());
        }
        if catalog.shards().next().is_some() || catalog.blocks().next().is_some() {
            return Ok(());
        }
        self.commit_all(vec![CatalogCommand::History { command: HistoryCommand::begin_after(HistoryId::UNNAMED) }])
            .await
    }

    /// Ends a history that the bucket has seen more of than the logs. Members then replace their copies, and the objects
    /// that the catalog lacks become gaps. Call it after all segments were added that can be.
    pub(crate) async fn record_fork(&self, store: &ObjectStorage, forked: HistoryId) -> Result<(), IngesterError> {
        let listed = integrity::list_stored_objects(store).await?;
        let redundant =
            integrity::judge_lost_blocks(store, &*self.confirmed_catalog().await?, &listed).await?.redundant;

        let mut commands = vec![CatalogCommand::History { command: HistoryCommand::begin_after(forked) }];
        for names in redundant.chunks(MAX_NAMES_PER_COMMAND) {
            commands.push(CatalogCommand::History { command: HistoryCommand::Discard { names: names.to_vec() } });
        }
        self.commit_all(commands).await?;
        self.commit_all(integrity::keep_unknown_objects(store, &*self.confirmed_catalog().await?, &listed).await?).await
    }

    pub(crate) async fn commit_all(&self, commands: Vec<CatalogCommand>) -> Result<(), IngesterError> {
        for command in commands {
            if let CatalogReply::Refused { why } = self.commit_catalog(&command).await? {
                return Err(IngesterError::CatalogRebuild { why });
            }
        }
        Ok(())
    }
}
