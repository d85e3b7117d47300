//! Commands that concern stored data: flush, show, verify, salvage, rebuild, adopt, reclaim and back up.

mod adopt;
mod backup;
mod flush;
mod inspect;
mod object_location;
mod rebuild;
mod reclaim;
mod salvage;
mod verify;

pub use adopt::adopt_bucket;
pub use backup::{create_backup, restore_backup};
pub use flush::flush_rows;
pub use inspect::inspect_object;
pub use object_location::data_folder;
pub use rebuild::rebuild_catalog;
pub use reclaim::reclaim_objects;
pub use salvage::salvage_journal;
pub use verify::{verify_catalog, verify_objects};
