//! How members commit commands to the control group, and keep copies of its parts.
//!
//! - `part_copy` has a member's copy of a part, and what it can ask of an update.
//! - `client` makes the calls, and `hedging` passes an ingester that hangs.
//! - `store_client` keeps a copy of a store of documents, and commits changes to it.

mod client;
mod hedging;
mod part_copy;
mod store_client;

pub use client::{ControlGroupClient, PartUpdate};
pub use part_copy::{Confirmation, PartCopy, SharedPart, WatchOptions};
pub use store_client::{DocumentStoreClient, STORE_POLL_INTERVAL};
