//! Counts each line once, and keeps the sums as metrics that outlive the lines. ARCHITECTURE.md has the design.
//!
//! A module uses only those listed below it.
//!
//! - `scheduler` runs the counts of this querier, one step of a tenant at a time. `status` says how far they are.
//! - `healing` chooses the incomplete intervals to count again.
//! - `planner` chooses the next step of a count from the catalog.
//! - `steps` computes what a step changes: it starts or ends a count, adds new lines, subtracts deleted ones,
//!   or counts intervals again.
//! - [`figures`] defines and reads the counts that every application has.
//! - `commit` uploads the changed blocks, and commits them together with the progress.
//! - `peer_writes` has other queriers write the large ones.
//! - `reclaimed_blocks` compares samples with those of a lost catalog, and `damaged_blocks` handles unreadable ones.
//! - `keeper` reaches the catalog and the bucket for all of these.
//! - `owners` divides the counts of a tenant between the queriers.
//! - `step_context` has what a step takes and returns.
//! - `blocks` applies a change to the blocks with the samples.
//! - `error` says why a step fails, and `tests` has the fixtures of all tests.

pub mod blocks;
mod commit;
mod damaged_blocks;
mod error;
pub mod figures;
mod healing;
mod keeper;
mod owners;
mod peer_writes;
mod planner;
mod reclaimed_blocks;
mod scheduler;
mod status;
mod step_context;
mod steps;
#[cfg(test)]
mod tests;

pub use error::CountError;
pub use keeper::{CountKeeper, CountOptions, PeerWriters};
pub use owners::CountOwners;
pub use status::{list_rules, rule_statuses};
pub use step_context::admit_trusted_read;
