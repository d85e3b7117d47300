//! Tools for segments and blocks: `inspect` lists what an object contains, `verify` checks all of its data,
//! `bucket_audit` compares a catalog with the bucket, and `catalog_rebuild` restores a lost catalog from
//! its [`catalog_copies`]. [`part_copies`] keeps the rest of the control group's state in the bucket.
//! `unknown_objects` and `foreign_copies` keep what another installation has written.
//! `damage` finds what a damaged object still has, and `loss_marker` records what it has lost.
//! A [`carried_block`] keeps rows that this program cannot decode.
//! `ownership` decides which installation may write to a bucket.
//! [`backup`] copies a cluster to a second store and back, and [`usage_reports`] keeps the usage of past days.

pub mod backup;
mod bucket_audit;
pub mod carried_block;
pub mod catalog_copies;
mod catalog_rebuild;
pub mod compression;
mod damage;
mod error;
mod foreign_copies;
mod inspect;
mod loaded_object;
pub mod loss_marker;
pub mod ownership;
pub mod part_copies;
pub mod reclaim_messages;
mod segment_entry;
mod stored_directory;
mod unknown_objects;
pub mod usage_reports;
mod verify;

pub use bucket_audit::{BucketAudit, CatalogObject};
pub use catalog_rebuild::{
    LaterBlockVerdicts, RebuiltCatalog, find_later_segments, find_returned_segments, is_block_of_counts,
    judge_lost_blocks, keep_blocks_of_newer_copy, latest_row_time, list_stored_objects, rebuild_catalog,
};
pub use damage::{PartCondition, PartFinding, SalvagedObject, write_damage_metric};
pub use error::IntegrityError;
pub use inspect::{ContentSize, ObjectInspection, ObjectOrigin, PartInspection, inspect_object};
pub use loaded_object::LoadedObject;
pub use segment_entry::segment_entry;
pub use stored_directory::read_directory;
pub use unknown_objects::keep_unknown_objects;
pub use verify::{VerifiedObject, count_tenant_rows, is_as_written, verify_object};
