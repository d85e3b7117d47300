//! What the files of projects declare, as a querier compares and saves it. ARCHITECTURE.md has the design.
//!
//! - `kind` declares each kind of `item`. The command and the server exchange lists of them.
//! - For an `editor`, `changes` compares items with the `present` ones, and saves those that differ.
//! - `content` checks an item after its `decoding`, and `writes` passes it to the code that owns its kind.
//! - `record` remembers which items the file of each project has declared.

mod changes;
mod content;
mod decoding;
mod editor;
mod error;
mod item;
mod kind;
mod present;
mod record;
mod writes;

pub use editor::{ProjectEditor, StoredLimitCheck};
pub use error::ProjectError;
pub use item::{ItemChange, ItemChangeRequest, ItemKey, ItemOutcome, ItemProblem, ItemQuery, ListedItem};
pub use kind::{ItemKind, ItemReach, ItemRules};
pub use record::{ProjectListing, ProjectRecord, ProjectRecords, read_records};
