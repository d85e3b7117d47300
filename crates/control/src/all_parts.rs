//! The list of parts.

use crate::state::ControlState;

/// Returns a state with all parts, each of them empty.
// Listing the parts here compiles their JSON code here, from where all other crates share it.
pub fn new_state() -> ControlState {
    ControlState::default()
        .with_part::<crate::catalog::Catalog>()
        .with_part::<crate::placement::PlacementTable>()
        .with_part::<crate::rule_leases::RuleLeases>()
        .with_part::<crate::ha_tracker::ReplicaElections>()
        .with_part::<crate::credentials::CredentialState>()
        .with_part::<crate::alerting_store::AlertingStore>()
        .with_part::<crate::shard_tenants::ShardTenants>()
        .with_part::<crate::retention::AppliedRetention>()
        .with_part::<crate::retention::StoredLedger>()
        .with_part::<crate::document_records::DocumentRecords>()
}

#[cfg(test)]
mod tests;
