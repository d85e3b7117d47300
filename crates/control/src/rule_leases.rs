//! The leases of rulers on rule slots, and the checkpoints of their alerts, from which the next holder of a slot
//! continues. A pure state machine that the control group replicates.
//!
//! All rule groups are divided into [`SLOT_COUNT`] slots. A ruler renews all its slots by one command,
//! [`LeaseCommand::Renew`], so the log grows with the number of rulers and not of rules. Leases do not depend on clocks:
//! a ruler that wants the slots of another names the last renewal that it saw, and gets them only if there was none
//! since. How long it waits before is its own setting. A wait that is too short duplicates work but does no harm,
//! because each grant gives the slot a new epoch, and checkpoints are accepted only under the current epoch.

mod command;
mod state;

pub use command::{LeaseCommand, LeaseReply};
pub use state::{LeaseHolder, MAX_TENANT_BYTES, RuleLeases, RuleSlot, SLOT_COUNT};
