//! The lists of guests while shards are added, and while commands overtake each other.

use super::*;

fn shard(index: u32) -> ShardId {
    ShardId::new(Signal::Logs, index)
}

fn counts(logs: u32) -> ShardCounts {
    ShardCounts::none().with_count(Signal::Logs, logs)
}

/// Its home is shard 1 of 4 or 5, and shard 5 of 6.
fn tenant() -> TenantId {
    let mut tenants = (0..1000).map(|number| TenantId::new(&format!("t{number}")).unwrap());
    let homes = |tenant: &TenantId| [4, 5, 6].map(|total| home_shard(tenant, Signal::Logs, total).unwrap().index);
    tenants.find(|tenant| homes(tenant) == [1, 1, 5]).unwrap()
}

/// Returns whether the command was accepted. Also checks snapshots and changes.
fn apply(state: &mut ShardTenants, command: GuestCommand) -> bool {
    let older = state.clone();
    let reply = state.apply_command(&command.encode(), FeatureVersion::SUPPORTED);
    let mut copy: ShardTenants = serde_json::from_slice(&serde_json::to_vec(&older).unwrap()).unwrap();
    state.changes_since(&older).for_each(|change| copy.apply_change(change));
    assert_eq!(copy, *state);
    matches!(ClusterReply::decode(&reply), ClusterReply::Done)
}

/// Lets all shards update their lists. Returns those that the tenant's queries ask.
fn update_lists(state: &mut ShardTenants, readable: u32, heads_with_rows: &[u32]) -> Vec<u32> {
    for index in 0..readable {
        let tenants = BTreeSet::from_iter(heads_with_rows.contains(&index).then(tenant));
        if let Some(command) = state.plan_list(shard(index), tenants.clone()) {
            assert!(apply(state, command));
        }
        assert_eq!(state.plan_list(shard(index), tenants), None);
    }
    state.find_shards(&tenant(), Signal::Logs, readable)
}

#[test]
fn a_former_home_is_asked_while_it_can_have_rows() {
    let mut state = ShardTenants::default();
    assert_eq!(update_lists(&mut state, 4, &[1]), [0, 1, 2, 3]);
    assert!(state.is_known_to_homes(counts(4)));

    apply(&mut state, GuestCommand::RecordSaved { shards: counts(4) });
    assert_eq!(update_lists(&mut state, 4, &[1]), [1]);
    assert_eq!(state.find_shards(&tenant(), Signal::Logs, 6), [1, 4, 5]);
    assert_eq!(update_lists(&mut state, 6, &[]), [1, 5], "a leader may still know only four shards");
    assert!(!state.is_known_to_homes(counts(6)));

    apply(&mut state, GuestCommand::RecordSaved { shards: counts(6) });
    assert!(state.is_known_to_homes(counts(6)));
    assert_eq!(update_lists(&mut state, 6, &[1, 5]), [1, 5]);
    assert_eq!(update_lists(&mut state, 6, &[5]), [5]);
    assert!(state.guests.is_empty());
}

/// It may return with any of these numbers of shards, and lead.
#[test]
fn all_homes_are_asked_that_an_absent_ingester_can_know() {
    let mut state = ShardTenants::default();
    apply(&mut state, GuestCommand::RecordSaved { shards: counts(4) });
    let homes = (4..=64).map(|total| home_shard(&tenant(), Signal::Logs, total).unwrap().index);
    assert_eq!(update_lists(&mut state, 64, &[]), Vec::from_iter(BTreeSet::from_iter(homes)));
}

#[test]
fn a_late_list_does_not_drop_a_guest_that_has_returned() {
    let mut state = ShardTenants::default();
    apply(&mut state, GuestCommand::RecordSaved { shards: counts(4) });
    assert_eq!(update_lists(&mut state, 4, &[3]), [1, 3]);

    let late = state.plan_list(shard(3), BTreeSet::new()).unwrap();
    apply(&mut state, GuestCommand::Add { shard: shard(3), tenant: tenant() });
    assert!(!apply(&mut state, late));
    assert_eq!(state.find_shards(&tenant(), Signal::Logs, 4), [1, 3]);
}

#[test]
fn malformed_commands_change_nothing() {
    let mut state = ShardTenants::default();
    for command in ["", "{}", r#"{"do":"add","tenant":".."}"#] {
        state.apply_command(command.as_bytes(), FeatureVersion::SUPPORTED);
    }
    assert_eq!(state, ShardTenants::default());
}
