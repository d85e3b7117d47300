//! Commands that concern stored data: flush, show, verify, salvage, rebuild, adopt and back up.

mod adopt;
mod backup;
mod flush;
mod inspect;
mod object_location;
mod rebuild;
mod salvage;
mod verify;

pub use adopt::adopt_bucket;
pub use backup::{create_backup, restore_backup};
pub use flush::flush_rows;
pub use inspect::inspect_object;
pub use object_location::data_folder;
pub use rebuild::rebuild_catalog;
pub use salvage::salvage_journal;
pub use verify::{verify_catalog, verify_objects};
