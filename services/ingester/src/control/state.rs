//! The parts of the control group's state.

use control_state::ControlState;

pub fn new_state() -> ControlState {
    ControlState::default()
        .with_part::<catalog::Catalog>()
        .with_part::<placement::PlacementTable>()
        .with_part::<rule_leases::RuleLeases>()
        .with_part::<ha_tracker::ReplicaElections>()
        .with_part::<credentials::CredentialState>()
        .with_part::<alerting_store::AlertingStore>()
}

#[cfg(test)]
mod tests;
