//! The replicated state of the control group. It consists of independent parts, such as the catalog and the credentials,
//! and does no I/O.
//!
//! - `part` has the trait that a part implements.
//! - `feature_version` says which commands all replicas know, so that those of different releases stay equal.
//! - `command` has the commands that concern all parts.
//! - `state` applies log entries, and writes and reads snapshots.

mod command;
mod error;
mod feature_version;
mod part;
mod state;

pub use command::{ClusterCommand, ClusterReply};
pub use error::ControlStateError;
pub use feature_version::FeatureVersion;
pub use part::{ControlPart, encode_entry};
pub use state::ControlState;
