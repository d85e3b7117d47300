//! Decides which rows may be destroyed. Nothing else in the compactor reads a retention or a clock for that purpose.
//!
//! Queries follow the settings and the wall clock at once. Either can be wrong, so a row is destroyed only if it has
//! expired under all settings of the last `compactor.retention_delay`, by a clock that has not jumped in that time.
//!
//! - `ledger` remembers earlier rules and the time. `guard` brings it up to date, and keeps it in the control group.
//! - `expired_objects` finds the objects to remove, and `held_rows` counts the rows that wait.
//! - `publisher` passes the rules on to distributors, which accept late rows by them.

mod expired_objects;
mod guard;
mod held_rows;
mod ledger;
mod publisher;
mod uncounted_lines;

pub use expired_objects::expired_objects;
pub use guard::RetentionGuard;
pub use held_rows::HeldRows;
pub use ledger::{ConfirmScope, RetentionLedger};
pub use uncounted_lines::UncountedLines;
