//! The replicated state of the control group. It consists of independent parts, such as the catalog and the credentials,
//! and does no I/O.
//!
//! - `part` has the trait that a part implements, and `collections` helps to find the changes of a large one.
//! - `feature_version` says which commands all members know, so that replicas of different releases stay equal.
//! - `change_page` is the form in which changes travel: to members that keep copies, and into a restored group.
//! - `any_part` hides the type of a part from the code that serves all of them.
//! - `command` has the commands that concern all parts.
//! - `machine` applies log entries, and `snapshot` stores the result.
//! - `change_log` keeps recent changes for members that keep copies.

mod any_part;
mod change_log;
mod change_page;
pub mod collections;
mod command;
mod error;
mod feature_version;
mod machine;
mod part;
mod snapshot;

pub use any_part::{AnyPart, PartInfo};
pub use change_log::ChangeLog;
pub use change_page::{apply_page, encode_pages};
pub use command::{CATCH_UP_TAG, ClusterCommand, ClusterReply, encode_restore_entry};
pub use error::ControlStateError;
pub use feature_version::FeatureVersion;
pub use machine::ControlState;
pub use part::{ControlPart, encode_entry};
