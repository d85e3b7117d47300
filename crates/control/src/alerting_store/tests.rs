//! Conditional changes, restores, and the copies of rulers.

use super::*;
use crate::state::ControlPart;

fn change(store: &mut AlertingStore, tenant: &str, planned_on: u64, text: Option<&str>) -> bool {
    let tenant = TenantId::new(tenant).expect("a name");
    let changes = vec![(DocumentKey::NotificationConfig, text.map(Arc::from))];
    store.apply(&AlertingCommand::Change { tenant, planned_on, changes, now: 100 }.encode())
}

#[test]
fn subscriptions_wait_for_all_members_and_count_as_secrets() {
    let changes = vec![(DocumentKey::Subscriptions, Some("{}".into()))];
    let command = AlertingCommand::Change { tenant: TenantId::anonymous(), planned_on: 0, changes, now: 1 }.encode();
    let mut store = AlertingStore::default();
    assert_eq!(store.apply_command(&command, FeatureVersion::EDIT_RIGHT), b"false");
    assert_eq!(store, AlertingStore::default());
    assert_eq!(store.apply_command(&command, FeatureVersion::SUBSCRIPTIONS), b"true");
    assert_eq!(store.key_ids(), BTreeSet::from([None]));
}

#[test]
fn changes_apply_only_to_the_version_that_they_were_planned_on() {
    let mut store = AlertingStore::default();
    assert!(change(&mut store, "a", 0, Some("one")) && change(&mut store, "b", 0, Some("one")));
    let before = store.clone();
    assert!(!change(&mut store, "a", 0, Some("two")) && !store.apply(b"{"));
    assert_eq!(store, before);
    assert!(change(&mut store, "a", 100, None));
    assert_eq!(store.changed_owners(&before).count(), 1);
}

#[test]
fn a_restored_store_replaces_the_copies_of_rulers() {
    let mut lost = AlertingStore::default();
    change(&mut lost, "a", 0, Some("copied"));
    let copy = lost.clone();
    let command = AlertingCommand::Restore { copy: copy.clone(), now: 200 }.encode();
    change(&mut lost, "a", 100, Some("not copied"));

    let mut by_command = AlertingStore::default();
    assert!(by_command.apply(&command) && !lost.apply(&command));
    for restored in [by_command, copy.clone().restored(200)] {
        let mut rulers_copy = lost.clone();
        for change in restored.changes_since(&lost) {
            rulers_copy.apply_change(change);
        }
        assert!(rulers_copy.version > lost.version);
        assert_eq!(rulers_copy.owners, restored.owners);
    }
    assert_eq!(AlertingStore::default().restored(200).version, 0, "rulers stay idle");
}

#[test]
fn a_change_names_only_its_own_document() {
    let mut store = AlertingStore::default();
    (0..500).for_each(|number| assert!(change(&mut store, &format!("t{number}"), 0, Some("a long text"))));
    let before = store.clone();
    let tenant = TenantId::new("t0").expect("a name");
    let changes = vec![(DocumentKey::Silence { id: "1".into() }, Some("quiet".into()))];
    assert!(store.apply(&AlertingCommand::Change { tenant, planned_on: 100, changes, now: 900 }.encode()));
    assert_eq!(
        serde_json::to_string(&Vec::from_iter(store.changes_since(&before))).expect("JSON"),
        r#"[{"document":["t0",{"silence":{"id":"1"}},"quiet"]},{"tenant":["t0",900]},{"version":{"version":900,"restored_at":0}}]"#
    );
}
