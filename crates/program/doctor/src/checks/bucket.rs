//! The bucket. Processes probe it and check its owner by themselves, so all findings of this area are `faults`.

use crate::facts::InstallationFacts;
use crate::findings::{FindingList, count_of};
use model::Role;

/// The roles that use the bucket.
pub const ROLES: [Role; 3] = [Role::Ingester, Role::Querier, Role::Compactor];

pub fn check(facts: &InstallationFacts, _: &mut FindingList) -> String {
    let users = count_of(facts.with_roles(&ROLES).count(), "member");
    let from = if facts.ring.is_some() { format!(" from {users}") } else { String::new() };
    format!("reachable{from}, and owned by this installation")
}
