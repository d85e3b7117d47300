//! The parts of the control group's state.

use control::state::ControlState;

pub fn new_state() -> ControlState {
    ControlState::default()
        .with_part::<control::catalog::Catalog>()
        .with_part::<control::placement::PlacementTable>()
        .with_part::<control::rule_leases::RuleLeases>()
        .with_part::<control::ha_tracker::ReplicaElections>()
        .with_part::<control::credentials::CredentialState>()
        .with_part::<control::alerting_store::AlertingStore>()
        .with_part::<control::shard_tenants::ShardTenants>()
}

#[cfg(test)]
mod tests;
