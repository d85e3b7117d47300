//! Tools for segments and blocks: `inspect` lists what an object contains, `verify` checks all of its data,
//! `bucket_audit` compares a catalog with the bucket, and `catalog_rebuild` restores a lost catalog from
//! its [`catalog_copies`]. [`part_copies`] keeps the rest of the control group's state in the bucket.
//! `damage` finds what a damaged object still has, and `loss_marker` records what it has lost.
//! `ownership` decides which installation may write to a bucket.
//! [`backup`] copies a cluster to a second store and back, and [`usage_reports`] keeps the usage of past days.

pub mod backup;
mod bucket_audit;
pub mod catalog_copies;
mod catalog_rebuild;
pub mod compression;
mod damage;
mod error;
mod inspect;
mod loaded_object;
pub mod loss_marker;
pub mod ownership;
pub mod part_copies;
mod segment_entry;
mod stored_directory;
pub mod usage_reports;
mod verify;

pub use bucket_audit::{BucketAudit, CatalogObject};
pub use catalog_rebuild::{
    RebuiltCatalog, find_later_segments, find_returned_segments, find_unknown_blocks, list_stored_objects,
    rebuild_catalog,
};
pub use damage::{PartCondition, PartFinding, SalvagedObject, write_damage_metric};
pub use error::IntegrityError;
pub use inspect::{ContentSize, ObjectInspection, ObjectOrigin, PartInspection, inspect_object};
pub use loaded_object::LoadedObject;
pub use segment_entry::segment_entry;
pub use verify::{VerifiedObject, count_tenant_rows, verify_object};
