//! The rules by which rows are destroyed. `rules` describes and combines them, and `applied` is the part of the control
//! group in which compactors publish theirs.

mod applied;
mod rules;

pub use applied::AppliedRetention;
pub use rules::{ExpiryRules, RulesByTenant, SamplingRule, SignalRules};
