//! A part that a later release adds needs only its trait, and never makes replicas differ.

use super::*;
use crate::part::encode_entry;
use serde::{Deserialize, Serialize};

/// Counts the commands of each tenant. A command is the tenant's name.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct CommandCounts(BTreeMap<TenantId, u64>);

impl ControlPart for CommandCounts {
    const TAG: u8 = 200;
    const NAME: &str = "counts";
    const MIN_VERSION: FeatureVersion = FeatureVersion::SUPPORTED;

    fn apply_command(&mut self, command: &[u8], _: FeatureVersion) -> Vec<u8> {
        let count = self.0.entry(tenant(&String::from_utf8_lossy(command))).or_default();
        *count += 1;
        count.to_string().into_bytes()
    }

    fn remove_tenant(&mut self, tenant: &TenantId) {
        self.0.remove(tenant);
    }

    fn snapshot_cost(&self) -> u64 {
        self.0.len() as u64
    }
}

/// JSON cannot have its keys.
#[derive(Clone, Default, Serialize, Deserialize)]
struct UnencodablePart(BTreeMap<Vec<u8>, ()>);

impl ControlPart for UnencodablePart {
    const TAG: u8 = 201;
    const NAME: &str = "unencodable";

    fn apply_command(&mut self, command: &[u8], _: FeatureVersion) -> Vec<u8> {
        self.0.insert(command.to_vec(), ());
        Vec::new()
    }

    fn remove_tenant(&mut self, _: &TenantId) {}

    fn snapshot_cost(&self) -> u64 {
        0
    }
}

fn tenant(name: &str) -> TenantId {
    TenantId::new(name).expect("a name")
}

fn count_entry(name: &str) -> Vec<u8> {
    encode_entry(CommandCounts::TAG, name.as_bytes())
}

fn raise_entry(version: FeatureVersion) -> Vec<u8> {
    encode_entry(ClusterCommand::TAG, &ClusterCommand::RaiseVersion { version }.encode())
}

fn removal_entry(name: &str) -> Vec<u8> {
    encode_entry(ClusterCommand::TAG, &ClusterCommand::RemoveTenant { tenant: tenant(name) }.encode())
}

fn apply(state: &mut ControlState, entry: &[u8]) -> Vec<u8> {
    state.apply(entry).expect("is supported")
}

#[test]
fn a_part_gets_its_commands_snapshots_and_removals() {
    let empty = ControlState::default().with_part::<CommandCounts>();
    let mut state = empty.clone();
    apply(&mut state, &raise_entry(FeatureVersion::SUPPORTED));
    assert_eq!(["a", "b", "a"].map(|name| apply(&mut state, &count_entry(name))), [b"1", b"1", b"2"]);
    assert_eq!(state.snapshot_cost(), 3);

    let mut restored = empty.decode(&state.encode().expect("encodes")).expect("decodes");
    assert_eq!(ClusterReply::decode(&apply(&mut restored, &removal_entry("a"))), ClusterReply::Done);
    assert_eq!(["a", "b"].map(|name| apply(&mut restored, &count_entry(name))), [b"1", b"2"]);
    assert_eq!(**empty.part::<CommandCounts>(), CommandCounts::default(), "clones do not change");
}

#[test]
fn below_its_version_a_new_replica_acts_like_an_old_one() {
    let mut old = ControlState::default();
    let mut new = ControlState::default().with_part::<CommandCounts>();
    for entry in [count_entry("a"), removal_entry("a"), Vec::new(), vec![99], vec![ClusterCommand::TAG, b'{']] {
        for state in [&mut old, &mut new] {
            assert!(state.check_entry(&entry).is_err());
            assert!(matches!(ClusterReply::decode(&apply(state, &entry)), ClusterReply::Refused { .. }));
        }
    }
    assert_eq!(old.encode().expect("encodes"), new.encode().expect("encodes"));
}

#[test]
fn the_version_never_falls_and_an_unsupported_one_stops_the_replica() {
    let mut state = ControlState::default();
    apply(&mut state, &raise_entry(FeatureVersion::SUPPORTED));
    apply(&mut state, &raise_entry(FeatureVersion::INITIAL));
    assert_eq!(state.feature_version(), FeatureVersion::SUPPORTED);

    let next = FeatureVersion(FeatureVersion::SUPPORTED.0 + 1);
    let snapshot = format!(r#"{{"feature_version": {next}, "unknown": 1}}"#);
    for error in [state.apply(&raise_entry(next)).err(), state.decode(snapshot.as_bytes()).err()] {
        assert!(matches!(error, Some(ControlStateError::UnsupportedVersion { version }) if version == next));
    }
}

#[test]
fn a_part_that_cannot_be_encoded_fails_the_snapshot() {
    let mut state = ControlState::default().with_part::<UnencodablePart>();
    apply(&mut state, &encode_entry(UnencodablePart::TAG, b"key"));
    assert!(matches!(state.encode(), Err(ControlStateError::Snapshot(_))));
}

#[test]
#[should_panic(expected = "the tag or name of the part counts is taken")]
fn a_tag_is_used_once() {
    ControlState::default().with_part::<CommandCounts>().with_part::<CommandCounts>();
}
