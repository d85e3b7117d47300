//! Saves what is readable of a damaged log that no other ingester can repair, and says what is lost.

use crate::error::IngesterError;
use crate::node_id::SINGLE_NODE_ID;
use crate::recovery::RecoveryLedger;
use bytes::Bytes;
use consensus::{LogLoss, LogSalvage, SalvageOutcome};
use model::GroupId;
use std::io;
use std::path::{Path, PathBuf};
use wire::batch::{BatchHeader, ShardLogEntry};

/// The plan for the log of a stopped ingester.
pub struct IngesterSalvage {
    folder: PathBuf,
    log: LogSalvage,
}

/// One loss, in an operator's terms.
pub struct SalvageLoss {
    /// What is damaged, and what that means.
    pub text: String,
    /// The lost pushes, as far as the damaged bytes still name them.
    pub batches: Vec<BatchHeader>,
}

impl IngesterSalvage {
    /// Examines the log under `data`. Fails if there is none, or if a process uses it. Blocks on disk I/O.
    pub fn plan(data: &Path) -> Result<IngesterSalvage, IngesterError> {
        let folder = data.join("raft");
        let no_log = || io::Error::other("it has no journal; name the data folder with --data or --config");
        let me = consensus::read_node_id(&folder).and_then(|me| me.ok_or_else(no_log));
        let me = me.map_err(|error| IngesterError::DataFolder { folder: folder.clone(), error })?;

        let mut log = LogSalvage::plan(&folder, me, me != SINGLE_NODE_ID).map_err(IngesterError::RaftHost)?;
        // An empty control group is rebuilt from the bucket.
        log.require_snapshot(GroupId::CONTROL);
        Ok(IngesterSalvage { folder, log })
    }

    pub fn losses(&self) -> Vec<SalvageLoss> {
        self.log.losses().iter().map(describe_loss).collect()
    }

    /// Replaces the damaged files, and keeps the originals. Blocks on disk I/O.
    pub fn apply(self) -> Result<SalvageOutcome, IngesterError> {
        let may_affect_catalog =
            |loss: &LogLoss| matches!(loss, LogLoss::Gap(_) | LogLoss::Entry { group: GroupId::CONTROL, .. });
        if self.log.losses().iter().any(may_affect_catalog) {
            RecoveryLedger::open(&self.folder)?.set_needs_catalog_repair(true)?;
        }
        self.log.apply().map_err(IngesterError::RaftHost)
    }
}

fn describe_loss(loss: &LogLoss) -> SalvageLoss {
    let batches = match loss {
        LogLoss::Entry { group, remains, .. } if *group != GroupId::CONTROL => read_batch_headers(remains.clone()),
        _ => Vec::new(),
    };
    let effect = match loss {
        LogLoss::Gap(_) => "The last pushes to a shard may have been there",
        LogLoss::Entry { group: GroupId::CONTROL, .. } => {
            "Lost: a change to tokens, saved rules or delete requests, if it was one and had not reached the bucket"
        }
        LogLoss::Entry { .. } if batches.is_empty() => "Lost: its rows, whose tenant and number are unknown",
        LogLoss::Entry { .. } => "Lost:",
        LogLoss::Snapshot { group: GroupId::CONTROL } => {
            "The next start takes the catalog, tokens and saved rules from the bucket"
        }
        LogLoss::Snapshot { .. } => "That costs no rows",
    };
    SalvageLoss { text: format!("{loss}. {effect}"), batches }
}

/// The headers in a damaged entry of a shard. Any of their fields may be the damaged one.
pub(crate) fn read_batch_headers(remains: Bytes) -> Vec<BatchHeader> {
    match ShardLogEntry::decode(remains) {
        Ok(ShardLogEntry::Batches(batches)) => batches.into_iter().map(|batch| batch.header).collect(),
        _ => Vec::new(),
    }
}
