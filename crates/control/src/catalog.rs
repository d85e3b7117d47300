//! The catalog: which segments and blocks exist. A pure state machine that the control group replicates.
//!
//! The segments of a shard are contiguous, because `Add` is accepted only where the shard's last segment ended.
//! `Replace` replaces segments by blocks, under a [`CompactionLease`]. Every change increments the version.
//! `object_selection` selects the objects to read so that a reader gets every row exactly once.
//! A [`DerivedEntry`] lists an object that only makes reads of others faster.
//! A [`CatalogGap`] stands for rows that it cannot place, and a [`HistoryId`] tells its own objects from others.
//! [`counts`] records which objects the exact counts of each tenant include.
//! [`repeats`] records which lines are stored twice.

mod block_index;
mod command;
mod compaction_lease;
pub mod counts;
mod entry;
mod gap;
mod history;
pub mod imports;
mod installation_id;
mod merge_records;
pub mod object_name;
mod object_selection;
pub mod repeats;
mod replacement;
mod state;
pub mod usage;

pub use command::{CatalogCommand, CatalogReply};
pub use compaction_lease::CompactionLease;
pub use entry::{BlockEntry, DerivedEntry, PartSize, RowPlace, SegmentEntry, ShardEntry, TenantEntry};
pub use gap::{CatalogGap, GapKind, LogRange, SKIPPED_ENTRIES};
pub use history::{HistoryCommand, HistoryEnd, HistoryId};
pub use installation_id::InstallationId;
pub use merge_records::MergeRecord;
pub use object_name::ObjectName;
pub use object_selection::StaleHead;
pub use replacement::{MergeInputs, NotInCatalog};
pub use state::{BackupMark, Catalog, CatalogChange, CatalogError};
