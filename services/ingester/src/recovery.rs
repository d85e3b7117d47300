//! Lets groups continue that have lost their majority for good.
//!
//! - `plan` chooses a replica for each such group, and lists the absent ingesters, which are given up.
//! - `coordinator` carries the plan out, for `ouro recover` or after a clean stop whose disks were deleted.
//! - `ledger` stores on each disk who was given up. Two of them that return would be a majority of their own, so
//!   nobody accepts their messages, and they start again as new ingesters as soon as `exchange` tells them.
//! - `forced_leader` runs on the chosen replica.

mod coordinator;
mod exchange;
mod forced_leader;
mod ledger;
mod plan;

pub use coordinator::recovery_router;
pub(crate) use coordinator::resume_after_clean_stop;
pub(crate) use exchange::follow_recoveries;
pub(crate) use forced_leader::{
    check_migrated, check_object_store, force_leader, repair_catalog, resume_catalog_repair,
};
pub(crate) use ledger::RecoveryLedger;
pub use plan::{GroupRecovery, RecoveryPlan};
