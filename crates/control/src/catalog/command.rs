//! Commands and replies of the catalog. Encoded as JSON, because they are few and old log entries must stay readable.

use crate::catalog::compaction_lease::CompactionLease;
use crate::catalog::counts::CountCommand;
use crate::catalog::entry::{BlockEntry, DerivedEntry, SegmentEntry};
use crate::catalog::gap::CatalogGap;
use crate::catalog::history::HistoryCommand;
use crate::catalog::installation_id::InstallationId;
use crate::catalog::repeats::FoundRepeats;
use crate::catalog::state::{BackupMark, Catalog};
use crate::catalog::usage::{DuplicateUsage, UsageSeriesCount};
use model::TenantId;
use serde::{Deserialize, Deserializer, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "snake_case")]
pub enum CatalogCommand {
    /// Adds the segment of a flush. Accepted only if it begins where the shard's last segment ended.
    Add { segment: SegmentEntry },
    /// Restores a whole catalog, if this one is empty. Only older releases propose it: a log entry holds no large one.
    Restore {
        #[serde(deserialize_with = "deserialize_catalog")]
        catalog: Box<Catalog>,
    },
    /// Sets the id of the installation. Replicas of older versions refuse this command, so it must not change the
    /// version or the outcome of any other command.
    Identify { installation: InstallationId },
    /// Records that the log goes on without entries that members may have seen, and skips the epochs that these took.
    /// From feature version 9 on, a new history does that.
    Fork,
    /// A command that begins a history, or concerns the objects of another one.
    History { command: HistoryCommand },
    /// Removes segments and blocks whose retention has passed. Skips objects that are being merged. With an epoch,
    /// accepted only under the maintenance lease of that epoch.
    Remove {
        names: Vec<String>,
        #[serde(default)]
        epoch: Option<u64>,
    },
    /// Requests a lease. Without inputs it is the maintenance lease, which `holder` last saw with this epoch and
    /// renewal; with inputs, a lease to merge these objects. Without a holder, releases the lease with this epoch and
    /// renewal. See [`CompactionLease`].
    Lease(CompactionLease),
    /// Replaces segments and blocks by blocks, all or none. Accepted only under the lease of this epoch, which then
    /// ends, and only if no row is lost, duplicated or reordered.
    Replace {
        epoch: u64,
        /// Ordered by rows, oldest first.
        removed: Vec<String>,
        added: Vec<BlockEntry>,
        /// The delete requests whose rows were left out. Refused if one of them was cancelled.
        #[serde(default)]
        without: Vec<(TenantId, u64)>,
        /// The removed blocks are damaged, and the added ones were merged again from their original inputs.
        #[serde(default, rename = "anew")]
        is_repair: bool,
        /// The tenants whose repeats were left out, each with the catalog version that listed these. Refused if one of
        /// those records has been dropped since.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        settled: Vec<(TenantId, u64)>,
    },
    /// Records which lines of some parts repeat earlier ones, unless the compared objects have changed.
    RecordRepeats { found: FoundRepeats },
    /// Takes the copies among a segment's rows off the usage of its day, unless the segment is checked already.
    RecordCopies { segment: String, copies: Vec<(TenantId, DuplicateUsage)> },
    /// Raises a day's usage to the series that were active together in all of a tenant's shards.
    RecordSeries { count: UsageSeriesCount, series: u64 },
    /// Adds a block, unless the catalog has its receipt. Needs the lease of this epoch.
    Import { epoch: u64, block: BlockEntry },
    /// Replaces derived objects by at most one. Adding one needs the lease of this epoch, and sources that are all in
    /// the catalog and in no other object of the kind.
    ReplaceDerived { epoch: u64, removed: Vec<String>, added: Option<DerivedEntry> },
    /// Records that blocks have no rows of these delete requests. Blocks never change, so any lease will do.
    MarkUnaffected { epoch: u64, blocks: Vec<String>, requests: Vec<u64> },
    /// Confirms that the blocks added in this version are undamaged: their inputs may be deleted, unless they are being
    /// merged. Accepted only under the maintenance lease of this epoch.
    Settle { version: u64, epoch: u64 },
    /// Records rows that cannot be placed. A gap of log entries must begin where the shard's last segment ended.
    OpenGap { gap: CatalogGap },
    /// Adds a segment whose entries all lie in one gap.
    FillGap { segment: SegmentEntry },
    /// Gives up the rows of gaps. Accepted only under the maintenance lease of this epoch.
    CloseGaps { names: Vec<String>, epoch: u64 },
    /// Records that a backup of this catalog begins.
    MarkBackup { mark: BackupMark },
    /// A command for the exact counts of a tenant.
    Count { tenant: TenantId, command: CountCommand },
    /// A command for the delete requests. With an epoch, accepted only under the maintenance lease of that epoch.
    Delete {
        command: crate::deletes::DeleteCommand,
        #[serde(default)]
        epoch: Option<u64>,
    },
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum CatalogReply {
    /// Done; the catalog now has this version.
    Done { version: u64 },
    /// Another flush was first: the shard's segments reach up to `through` since `version`.
    #[serde(rename = "taken")]
    Conflict { through: u64, version: u64 },
    /// The current lease, or one that conflicts with the request, and the catalog's version. It was granted if its
    /// holder is the caller.
    Lease { lease: CompactionLease, version: u64 },
    /// Some inputs are no longer in the catalog, which has this version.
    Gone { version: u64 },
    /// Blocks of counts may be written under this epoch.
    Writing { epoch: u64 },
    /// A delete request that was applied has been cancelled, a count needs the inputs as they are, or their repeats
    /// may have changed.
    Withdrawn,
    /// The reply of the delete requests, and the catalog's version.
    Delete { reply: crate::deletes::DeleteReply, version: u64 },
    /// The lease has another epoch: the caller must stop.
    Fenced { epoch: u64 },
    /// The command is malformed or not allowed; `why` is the reason.
    Refused { why: String },
}

/// Takes a detour over JSON text. Inside a tagged enum, serde would compile a second parser for all of the catalog.
fn deserialize_catalog<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Box<Catalog>, D::Error> {
    let json = serde_json::Value::deserialize(deserializer)?.to_string();
    serde_json::from_slice(json.as_bytes()).map(Box::new).map_err(serde::de::Error::custom)
}

impl CatalogCommand {
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }
}

impl CatalogReply {
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    pub fn decode(bytes: &[u8]) -> CatalogReply {
        serde_json::from_slice(bytes)
            .unwrap_or_else(|e| CatalogReply::Refused { why: format!("the reply cannot be read: {e}") })
    }
}
