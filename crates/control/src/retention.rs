//! The rules by which rows are destroyed. `rules` describes and combines them, and `applied` is the part of the control
//! group in which compactors publish theirs. `stored_ledger` is the part in which they remember earlier ones.

mod applied;
mod rules;
mod stored_ledger;

pub use applied::AppliedRetention;
pub use rules::{ExpiryRules, RulesByTenant, SamplingRule, SignalRules};
pub use stored_ledger::StoredLedger;
