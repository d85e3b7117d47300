//! Commands that read the object store directly, next to running servers: show, verify, rebuild and back up.

mod backup;
mod inspect;
mod object_location;
mod rebuild;
mod verify;

pub use backup::{create_backup, restore_backup};
pub use inspect::inspect_object;
pub use object_location::data_folder;
pub use rebuild::rebuild_catalog;
pub use verify::{verify_catalog, verify_objects};
