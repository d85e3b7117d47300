//! Backups of a cluster in a second object store, the repository.
//!
//! A backup is a `manifest`: the state of the control group at one log index, and the objects that belong to it.
//! `repository` stores manifests and copies of objects, which backups share, and `backup_id` orders them. `create` and
//! `restore` copy in either direction. Both can be killed at any point and run again.

mod backup_id;
mod create;
mod error;
mod manifest;
mod repository;
mod restore;

pub use create::copy_snapshot;
pub use error::BackupError;
pub use manifest::{BackupManifest, ControlSnapshot};
pub use repository::BackupRepository;
pub use restore::{check_restore_finished, restore_backup, restored_part_object, stage_parts, unfinished_restore};

/// Each object is in memory as a whole while it is copied.
const MAX_CONCURRENT_COPIES: usize = 4;

/// Called with the size of each object that was transferred.
pub type TransferProgress<'a> = &'a dyn Fn(u64);

#[cfg(test)]
mod tests;
