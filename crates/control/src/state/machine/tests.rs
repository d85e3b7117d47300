//! A part that a later release adds needs only its trait, and never makes replicas differ.

use super::*;
use crate::state::change_log::ChangeLog;
use crate::state::change_page::apply_page;
use crate::state::collections::{OrdMap, map_changes, set_in_map, value_change};
use crate::state::command::encode_restore_entry;
use crate::state::part::encode_entry;
use model::{Role, TenantId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const NO_LIMIT: ByteSize = ByteSize(u64::MAX);
/// Each tenant claims this size, so that few of them make a large state.
const BYTES_PER_TENANT: u64 = 1 << 10;

/// Counts the commands of each tenant. A command is the tenant's name.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct CommandCounts {
    version: u64,
    counts: OrdMap<TenantId, u64>,
}

#[derive(Serialize, Deserialize)]
enum CountChange {
    Count(TenantId, Option<u64>),
    Version(u64),
}

impl ControlPart for CommandCounts {
    const TAG: u8 = 200;
    const NAME: &str = "counts";
    const MIN_VERSION: FeatureVersion = FeatureVersion::SUPPORTED;
    const READERS: &[Role] = &[Role::Querier];

    type Change = CountChange;

    fn may_commit(_: Role, _: &[u8]) -> bool {
        true
    }

    fn apply_command(&mut self, command: &[u8], _: FeatureVersion) -> Vec<u8> {
        self.version += 1;
        let count = self.counts.entry(tenant(&String::from_utf8_lossy(command))).or_default();
        *count += 1;
        count.to_string().into_bytes()
    }

    fn version(&self) -> u64 {
        self.version
    }

    fn changes_since<'a>(&'a self, older: &'a Self) -> impl Iterator<Item = CountChange> + Send + 'a {
        let counts = map_changes(&older.counts, &self.counts).map(|(tenant, count)| CountChange::Count(tenant, count));
        counts.chain(value_change(&older.version, &self.version).map(CountChange::Version))
    }

    fn apply_change(&mut self, change: CountChange) {
        match change {
            CountChange::Count(tenant, count) => drop(set_in_map(&mut self.counts, tenant, count)),
            CountChange::Version(version) => self.version = version,
        }
    }

    fn remove_tenant(&mut self, tenant: &TenantId) {
        self.counts.remove(tenant);
    }

    fn size_bytes(&self) -> u64 {
        self.counts.len() as u64 * BYTES_PER_TENANT
    }
}

/// JSON cannot have its keys.
#[derive(Clone, Default, Serialize, Deserialize)]
struct UnencodablePart(BTreeMap<Vec<u8>, ()>);

impl ControlPart for UnencodablePart {
    const TAG: u8 = 201;
    const NAME: &str = "unencodable";
    const READERS: &[Role] = &[];
    const IS_ESSENTIAL: bool = true;

    type Change = ();

    fn may_commit(_: Role, _: &[u8]) -> bool {
        true
    }

    fn apply_command(&mut self, command: &[u8], _: FeatureVersion) -> Vec<u8> {
        self.0.insert(command.to_vec(), ());
        Vec::new()
    }

    fn version(&self) -> u64 {
        0
    }

    fn changes_since<'a>(&'a self, _: &'a Self) -> impl Iterator<Item = ()> + Send + 'a {
        std::iter::empty()
    }

    fn apply_change(&mut self, (): ()) {}

    fn remove_tenant(&mut self, _: &TenantId) {}

    fn size_bytes(&self) -> u64 {
        self.0.len() as u64
    }
}

fn raised_state() -> ControlState {
    let mut state = ControlState::default().with_part::<CommandCounts>();
    apply(&mut state, &raise_entry(FeatureVersion::SUPPORTED));
    state
}

fn counts_of_tenants(count: u64) -> CommandCounts {
    CommandCounts { version: 7, counts: (0..count).map(|number| (tenant(&format!("t{number}")), number)).collect() }
}

fn restore_entries(state: &ControlState, wanted: &CommandCounts) -> Vec<Vec<u8>> {
    let current = state.part::<CommandCounts>();
    let pages = crate::state::encode_pages(&*current, wanted);
    pages.map(|page| encode_restore_entry(CommandCounts::TAG, &page.expect("encodes"))).collect()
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

    let mut restored = empty.decode(&state.encode().expect("encodes")).expect("decodes");
    assert_eq!(ClusterReply::decode(&apply(&mut restored, &removal_entry("a"))), ClusterReply::Done);
    assert_eq!(["a", "b"].map(|name| apply(&mut restored, &count_entry(name))), [b"1", b"2"]);
    assert_eq!(*empty.part::<CommandCounts>(), CommandCounts::default(), "clones do not change");
}

#[test]
fn below_its_version_a_new_replica_acts_like_an_old_one() {
    let mut old = ControlState::default();
    let mut new = ControlState::default().with_part::<CommandCounts>();
    for entry in [
        count_entry("a"),
        removal_entry("a"),
        encode_restore_entry(CommandCounts::TAG, b"[]"),
        Vec::new(),
        vec![99],
        vec![ClusterCommand::TAG, b'{'],
    ] {
        for state in [&mut old, &mut new] {
            assert!(state.check_entry(&entry, NO_LIMIT).is_err());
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
        assert!(matches!(error, Some(ControlStateError::UnsupportedVersion { version, .. }) if version == next.0));
    }
}

#[test]
fn a_part_that_cannot_be_encoded_fails_the_snapshot() {
    let mut state = ControlState::default().with_part::<UnencodablePart>();
    apply(&mut state, &encode_entry(UnencodablePart::TAG, b"key"));
    assert!(matches!(state.encode(), Err(ControlStateError::Json(_))));
}

#[test]
fn a_large_part_is_restored_in_pages_and_an_interrupted_restore_continues() {
    let wanted = counts_of_tenants(40_000);
    let mut state = raised_state();
    let entries = restore_entries(&state, &wanted);
    assert!(entries.len() > 3, "{} pages", entries.len());
    apply(&mut state, &entries[0]);
    assert_eq!(state.part::<CommandCounts>().version, 0, "the restore is not complete");

    let remaining = restore_entries(&state, &wanted);
    assert_eq!(remaining.len(), entries.len() - 1);
    remaining.iter().for_each(|entry| drop(apply(&mut state, entry)));
    assert!(*state.part::<CommandCounts>() == wanted);

    apply(&mut state, &removal_entry("t0"));
    assert!(matches!(ClusterReply::decode(&apply(&mut state, &entries[0])), ClusterReply::Refused { .. }));
    assert!(!state.part::<CommandCounts>().counts.contains_key(&tenant("t0")));

    let snapshot = state.encode().expect("encodes");
    assert!(!snapshot.starts_with(b"{"), "a large snapshot is compressed");
    assert!(state.decode(&snapshot).expect("decodes").part::<CommandCounts>() == state.part());
}

#[test]
fn a_page_that_cannot_be_read_stops_the_replica() {
    for page in [&b"[{\"Newer\": 1}]"[..], b"", b"\x28\xb5\x2f\xfd"] {
        assert!(raised_state().apply(&encode_restore_entry(CommandCounts::TAG, page)).is_err(), "{page:?}");
    }
}

#[test]
fn above_the_size_limit_only_essential_parts_grow() {
    let mut state = raised_state().with_part::<UnencodablePart>();
    ["a", "b", "c"].iter().for_each(|name| drop(apply(&mut state, &count_entry(name))));
    let entries =
        [count_entry("new"), encode_entry(UnencodablePart::TAG, b"key"), count_entry("a"), removal_entry("a")];
    for (tenants, expected) in
        [(3, [true, true, true, true]), (2, [false, true, true, true]), (1, [false, false, true, true])]
    {
        let limit = ByteSize(tenants * BYTES_PER_TENANT);
        assert_eq!(entries.each_ref().map(|entry| state.check_entry(entry, limit).is_ok()), expected, "{limit}");
    }
}

#[test]
fn the_change_log_updates_recent_copies_and_stays_small() {
    let mut state = raised_state();
    let mut log = ChangeLog::after_snapshot(10);
    let mut copies = Vec::new();
    for index in 11..2000 {
        copies.push((index - 1, state.part::<CommandCounts>()));
        log.apply(&mut state, index, &count_entry(&format!("t{}", index % 50))).expect("is supported");
        assert_eq!(log.pages_after(CommandCounts::TAG, 9), None, "the snapshot hides what came before");
    }
    for (index, copy) in copies.into_iter().step_by(100) {
        let pages = log.pages_after(CommandCounts::TAG, index);
        assert!(pages.is_some() || index < 1500, "the changes after {index} are dropped");
        assert!(pages.is_none() || index > 1000, "the changes after {index} are kept");
        if let Some(pages) = pages {
            let mut copy = CommandCounts::clone(&copy);
            pages.iter().for_each(|page| apply_page(&mut copy, page).expect("decodes"));
            assert_eq!(copy, *state.part::<CommandCounts>());
        }
    }
    assert_eq!(log.pages_after(CommandCounts::TAG, 1999), Some(Vec::new()));
}

#[test]
#[should_panic(expected = "the tag or name of the part counts is taken")]
fn a_tag_is_used_once() {
    ControlState::default().with_part::<CommandCounts>().with_part::<CommandCounts>();
}
