//! Backups of a cluster in a second object store, the repository.
//!
//! A backup is a `manifest`: the state of the control group at one log index, and the objects that belong to it.
//! `repository` stores manifests and copies of objects, which backups share, and `backup_id` orders them. `losses` finds
//! the rows that a copy lacks, and `scrub` mends copies from the bucket. `create` and `restore` copy in either direction.
//! `prune` deletes the backups that a new one continues, according to `ancestry`. All can be killed at any point and run
//! again.

mod ancestry;
mod backup_id;
mod create;
mod error;
mod losses;
mod manifest;
mod prune;
mod repository;
mod restore;
mod scrub;

pub use ancestry::find_unrelated_backups;
pub use create::{BackupRun, CopiedSnapshot, draw_mark};
pub use error::BackupError;
pub use manifest::{BackupManifest, ControlSnapshot};
pub use prune::{HoldReason, PruneReport, delete_backups, prune_backups};
pub use repository::BackupRepository;
pub use restore::{
    RestoreReport, check_backup, check_restore_finished, finish_restore, restore_objects, restored_part_object,
    stage_parts, unfinished_restore,
};
pub use scrub::ScrubReport;

/// Each object is in memory as a whole while it is copied.
const MAX_CONCURRENT_COPIES: usize = 4;

/// Called with the size of each object that was transferred.
pub type TransferProgress<'a> = &'a dyn Fn(u64);

#[cfg(test)]
mod tests;
