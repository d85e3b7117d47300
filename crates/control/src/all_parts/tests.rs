//! Valid, damaged and random log entries.

use super::*;
use crate::alerting_store::{AlertingCommand, AlertingStore, DocumentKey};
use crate::catalog::{Catalog, CatalogCommand, CatalogReply, CompactionLease};
use crate::credentials::{CredentialCommand, CredentialState};
use crate::deletes::{DeleteCommand, DeleteReply};
use crate::ha_tracker::{ElectionCommand, ReplicaElections};
use crate::placement::{PlacementCommand, PlacementTable};
use crate::rule_leases::{LeaseCommand, RuleLeases};
use crate::state::{ChangeLog, ClusterCommand, ControlPart, FeatureVersion, apply_page, encode_entry, encode_pages};
use model::{GroupId, ShardCounts, ShardId, Signal, TenantId};
use proptest::prelude::*;
use serde_json::{Value, json};

fn tenant(name: &str) -> TenantId {
    TenantId::new(name).expect("a name")
}

fn apply(state: &mut ControlState, tag: u8, command: Vec<u8>) -> Vec<u8> {
    state.apply(&encode_entry(tag, &command)).expect("is supported")
}

fn raise_version(state: &mut ControlState) {
    apply(state, ClusterCommand::TAG, ClusterCommand::RaiseVersion { version: FeatureVersion::SUPPORTED }.encode());
}

fn apply_delete(state: &mut ControlState, command: DeleteCommand) -> DeleteReply {
    match CatalogReply::decode(&apply(state, Catalog::TAG, CatalogCommand::Delete { command, epoch: None }.encode())) {
        CatalogReply::Delete { reply, .. } => reply,
        other => panic!("{other:?}"),
    }
}

fn delete_command(name: &str, query: &str) -> DeleteCommand {
    DeleteCommand::Request {
        tenant: tenant(name),
        signal: Signal::Logs,
        query: query.into(),
        start: i64::MIN,
        end: 9,
        created: 0,
    }
}

fn snapshot_text(state: &ControlState) -> String {
    String::from_utf8(state.encode().expect("encodes")).expect("JSON")
}

/// Released members read and write these.
#[test]
fn tags_and_names_never_change() {
    let tags = [
        Catalog::TAG,
        PlacementTable::TAG,
        RuleLeases::TAG,
        ReplicaElections::TAG,
        CredentialState::TAG,
        AlertingStore::TAG,
    ];
    assert_eq!(tags, [1, 2, 3, 4, 5, 6]);
    let mut state = new_state();
    let shards = ShardCounts::from_iter([(Signal::Logs, 3), (Signal::Metrics, 1)]);
    apply(&mut state, PlacementTable::TAG, PlacementCommand::Read { shards }.encode());
    let snapshot: Value = serde_json::from_str(&snapshot_text(&state)).expect("JSON");
    let names: Vec<&String> = snapshot.as_object().expect("an object").keys().collect();
    assert_eq!(names, ["alerting", "catalog", "credentials", "elections", "feature_version", "leases", "table"]);

    let oldest = json!({"catalog": snapshot["catalog"], "table": snapshot["table"]}).to_string();
    let restored = new_state().decode(oldest.as_bytes()).expect("reads");
    assert_eq!(restored.part::<PlacementTable>().readable(), shards);
    assert_eq!(snapshot_text(&restored), snapshot_text(&state));
}

/// Each line has a tag, a command as releases log it, and the reply that they expect.
const RELEASED_EXCHANGES: &str = r#"
1 {"do":"add","segment":{"name":"s","shard":{"signal":"logs","index":0},"level":0,"after":1,"through":2,"term":1,"created":0,"rows":1,"raw_bytes":1,"bytes":1,"tenants":[]}} {"is":"taken","through":0,"version":0}
1 {"do":"delete","command":{"do":"ask","tenant":"a","signal":"logs","query":"q","start":0,"end":1,"created":0}} {"is":"delete","reply":{"is":"taken","request":{"version":1,"signal":"logs","query":"q","start":0,"end":1,"created":0,"progress":"received"}},"version":1}
2 {"do":"meet","node":1,"name":"i","zone":"z"} {"is":"done","version":1}
3 {"do":"beat","holder":"r","patience":9,"want":[0],"free":[],"dead":[]} {"is":"held","holders":{"r":{"beat":1,"patience":9}},"slots":[[0,{"holder":"r","epoch":1}]]}
3 {"do":"save","slot":0,"epoch":1,"notes":[["a","g","firing"]]} {"is":"done"}
3 {"do":"load","slot":0,"epoch":1} {"is":"notes","notes":[["a","g","firing"]]}
4 {"do":"elect","tenant":"a","cluster":"c","replica":"r","seen":0,"most":1} {"is":"elected","elected":{"replica":"r","sign":1}}
4 {"do":"hear","heard":[["a","c","r"]]} {"is":"done"}
"#;

#[test]
fn commands_replies_and_snapshots_keep_their_released_words() {
    let mut state = new_state();
    for line in RELEASED_EXCHANGES.trim().lines() {
        let [tag, command, reply] = Vec::from_iter(line.split(' '))[..] else { panic!("{line}") };
        let answer = apply(&mut state, tag.parse().expect("a tag"), command.into());
        assert_eq!(String::from_utf8_lossy(&answer), reply);
    }
    let snapshot = snapshot_text(&state);
    for text in [r#""origins":[]"#, r#""beats":1"#, r#""notes":{"a":{"g":{"slot":0,"text":"firing"}}}"#, r#""sign":2"#]
    {
        assert!(snapshot.contains(text), "{text} is not in {snapshot}");
    }
    let repair = br#"{"do":"replace","epoch":1,"removed":[],"added":[],"anew":true}"#;
    assert!(matches!(serde_json::from_slice(repair), Ok(CatalogCommand::Replace { is_repair: true, .. })));
}

#[test]
fn a_removed_tenant_is_in_no_part() {
    let mut state = new_state();
    raise_version(&mut state);
    let renew =
        LeaseCommand::Renew { holder: "r".into(), lease_millis: 1, want: vec![0], free: Vec::new(), dead: Vec::new() };
    apply(&mut state, RuleLeases::TAG, renew.encode());
    for name in ["leaves", "stays"] {
        let checkpoints = vec![(tenant(name), "alerts".into(), Some("firing".into()))];
        apply(&mut state, RuleLeases::TAG, LeaseCommand::Save { slot: 0, epoch: 1, checkpoints }.encode());
        let elect = ElectionCommand::Elect {
            tenant: tenant(name),
            cluster: "c".into(),
            replica: "r".into(),
            seen: 0,
            max_clusters: 1,
        };
        apply(&mut state, ReplicaElections::TAG, elect.encode());
        let changes = vec![(DocumentKey::NotificationConfig, Some("secret".into()))];
        apply(
            &mut state,
            AlertingStore::TAG,
            AlertingCommand::Change { tenant: tenant(name), planned_on: 0, changes, now: 1 }.encode(),
        );
        let DeleteReply::Accepted { request } = apply_delete(&mut state, delete_command(name, "{a=`b`}")) else {
            panic!("refused")
        };
        apply_delete(&mut state, DeleteCommand::Finish { done: vec![(tenant(name), request.version)] });
    }
    for (name, tenants) in [("one", json!(["leaves"])), ("both", json!(["leaves", "stays"]))] {
        let mapping = serde_json::from_value(json!({"tenants": tenants, "rights": ["read"]})).expect("a mapping");
        apply(&mut state, CredentialState::TAG, CredentialCommand::SetGroup { name: name.into(), mapping }.encode());
    }
    let mentions = |state: &ControlState| ["leaves", "stays"].map(|name| snapshot_text(state).matches(name).count());
    assert_eq!(mentions(&state), [6, 5]);
    let before = state.clone();

    apply(&mut state, ClusterCommand::TAG, ClusterCommand::RemoveTenant { tenant: tenant("leaves") }.encode());
    assert_eq!(mentions(&state), [2, 5]);
    assert_eq!(state.part::<AlertingStore>().generation(&tenant("leaves")), 1, "what remains is that it was removed");
    let credentials = [&state, &before].map(ControlState::part::<CredentialState>);
    assert!(credentials[0].tenants_removed_since(&credentials[1]).eq([tenant("leaves")]));
    assert_eq!(Vec::from_iter(state.part::<CredentialState>().groups.keys()), ["both"]);
    // Members that keep copies must notice.
    assert!(state.part::<CredentialState>().version > before.part::<CredentialState>().version);
    assert!(state.part::<AlertingStore>().version() > before.part::<AlertingStore>().version());
    assert!(state.part::<ReplicaElections>().elected_since(before.part::<ReplicaElections>().version()).whole);
}

#[test]
fn open_requests_prevent_the_deletion_of_a_tenant_only_while_old_replicas_would_refuse_it() {
    let mut state = new_state();
    for number in 0..crate::deletes::MAX_OPEN_REQUESTS {
        apply_delete(&mut state, delete_command("a", &number.to_string()));
    }
    assert!(matches!(apply_delete(&mut state, delete_command("a", "")), DeleteReply::Full { .. }));
    raise_version(&mut state);
    assert!(matches!(apply_delete(&mut state, delete_command("a", "")), DeleteReply::Accepted { .. }));
    assert!(matches!(apply_delete(&mut state, delete_command("a", "more")), DeleteReply::Full { .. }));
}

fn any_name() -> impl Strategy<Value = String> {
    prop_oneof!["[ab]", ".{0,4}"]
}

fn any_catalog_command() -> impl Strategy<Value = Vec<u8>> {
    use crate::catalog::{BlockEntry, RowPlace, SegmentEntry, TenantEntry};
    let shard = || {
        (any::<bool>(), 0..3u32)
            .prop_map(|(logs, index)| ShardId::new(if logs { Signal::Logs } else { Signal::Metrics }, index))
    };
    let names = || prop::collection::vec(any_name(), 0..3);
    let segment =
        (any_name(), shard(), 0..6u64, 0..6u64, any::<i64>()).prop_map(|(name, shard, after, through, min)| {
            let tenants =
                vec![TenantEntry { tenant: TenantId::anonymous(), rows: 1, min, max: 9, size: Default::default() }];
            let level = 0;
            let term = 1;
            let created = min;
            let order = 7;
            let rows = 1;
            let raw_bytes = 1;
            let bytes = 1;
            SegmentEntry { name, shard, level, after, through, term, created, order, rows, raw_bytes, bytes, tenants }
        });
    let block = (any_name(), shard(), 0..4u64, 0..6u64).prop_map(|(name, shard, order, through)| BlockEntry {
        name,
        signal: shard.signal,
        tenant: TenantId::anonymous(),
        level: 1,
        place: RowPlace { order, after: 0, shard },
        created: 0,
        rows: 1,
        raw_bytes: 1,
        bytes: 1,
        min: 0,
        max: 9,
        flushed: vec![(shard, through)],
        without: Vec::new(),
        shortened: Vec::new(),
        imports: Vec::new(),
        arrival: None,
        counts: None,
    });
    let tenant = TenantId::anonymous();
    let delete = prop_oneof![
        (any_name(), any::<i64>(), any::<i64>()).prop_map(move |(query, start, end)| {
            let tenant = TenantId::anonymous();
            let signal = Signal::Logs;
            DeleteCommand::Request { tenant, signal, query, start, end, created: 0 }
        }),
        (0..9u64, any::<bool>()).prop_map(|(request, force)| {
            let tenant = TenantId::anonymous();
            let signal = Signal::Logs;
            DeleteCommand::Cancel { tenant, signal, request, force }
        }),
        (0..9u64).prop_map(move |request| DeleteCommand::Finish { done: vec![(tenant.clone(), request)] }),
    ];
    let command = prop_oneof![
        2 => (delete, prop::option::of(0..3u64)).prop_map(|(command, epoch)| CatalogCommand::Delete { command, epoch }),
        4 => segment.prop_map(|segment| CatalogCommand::Add { segment }),
        1 => (names(), prop::option::of(0..3u64)).prop_map(|(names, epoch)| CatalogCommand::Remove { names, epoch }),
        2 => (any_name(), 0..3u64, 0..3u64, names())
            .prop_map(|(holder, epoch, renewal, inputs)| CatalogCommand::Lease(CompactionLease { holder, epoch, renewal, inputs })),
        2 => (0..3u64, names(), prop::collection::vec(block, 0..3))
            .prop_map(|(epoch, removed, added)| CatalogCommand::Replace { epoch, removed, added, without: Vec::new(), is_repair: false, settled: Vec::new() }),
    ];
    command.prop_map(|command| command.encode())
}

fn any_placement_command() -> impl Strategy<Value = Vec<u8>> {
    let group = || prop_oneof![0..9u64, any::<u64>()].prop_map(GroupId);
    let counts = (0..5u32, 0..5u32)
        .prop_map(|(logs, metrics)| ShardCounts::from_iter([(Signal::Logs, logs), (Signal::Metrics, metrics)]));
    let command = prop_oneof![
        prop::collection::vec((group(), prop::collection::vec(0..4u64, 0..4)), 0..3)
            .prop_map(|groups| PlacementCommand::Place { groups, after: Vec::new() }),
        (group(), 0..4u64).prop_map(|(group, node)| PlacementCommand::Join { group, node }),
        (group(), 0..4u64).prop_map(|(group, node)| PlacementCommand::Leave { group, node }),
        (0..4u64, any_name(), any_name()).prop_map(|(node, name, zone)| PlacementCommand::RecordNode {
            node,
            name,
            zone
        }),
        (0..4u64).prop_map(|node| PlacementCommand::Forget { node }),
        counts.clone().prop_map(|shards| PlacementCommand::Read { shards }),
        counts.prop_map(|shards| PlacementCommand::Write { shards }),
    ];
    command.prop_map(|command| command.encode())
}

fn any_leases_command() -> impl Strategy<Value = Vec<u8>> {
    let slots = || prop::collection::vec(prop_oneof![0..4u32, any::<u32>()], 0..4);
    let dead = prop::collection::vec((any_name(), 0..4u64), 0..3);
    let checkpoint = (any_name(), prop::option::of(any_name()));
    let checkpoint = checkpoint.prop_map(|(name, text)| (TenantId::anonymous(), name, text.map(std::sync::Arc::from)));
    let command = prop_oneof![
        3 => (any_name(), any::<u64>(), slots(), slots(), dead)
            .prop_map(|(holder, lease_millis, want, free, dead)| LeaseCommand::Renew { holder, lease_millis, want, free, dead }),
        1 => any_name().prop_map(|holder| LeaseCommand::Leave { holder }),
        1 => (0..4u32, 0..4u64).prop_map(|(slot, epoch)| LeaseCommand::Load { slot, epoch }),
        2 => (0..4u32, 0..4u64, prop::collection::vec(checkpoint, 0..4))
            .prop_map(|(slot, epoch, checkpoints)| LeaseCommand::Save { slot, epoch, checkpoints }),
    ];
    command.prop_map(|command| command.encode())
}

fn any_elections_command() -> impl Strategy<Value = Vec<u8>> {
    let who = || (any_name(), any_name()).prop_map(|(cluster, replica)| (TenantId::anonymous(), cluster, replica));
    let command = prop_oneof![
        3 => (who(), 0..6u64, 0..3u32).prop_map(|((tenant, cluster, replica), seen, max_clusters)| {
            ElectionCommand::Elect { tenant, cluster, replica, seen, max_clusters }
        }),
        2 => prop::collection::vec(who(), 0..3).prop_map(|active| ElectionCommand::Heartbeat { active, newest_ms: vec![Some(7)] }),
        1 => prop::collection::vec((who(), 0..6u64), 0..3).prop_map(|silent| ElectionCommand::Forget {
            silent: silent.into_iter().map(|((tenant, cluster, _), seen)| (tenant, cluster, seen)).collect(),
        }),
    ];
    command.prop_map(|command| command.encode())
}

fn any_tenant() -> impl Strategy<Value = TenantId> + Clone {
    prop_oneof![Just(TenantId::anonymous()), Just(tenant("other"))]
}

fn any_alerting_command() -> impl Strategy<Value = Vec<u8>> {
    let change = (any_name(), prop::option::of(any_name()));
    let change = change.prop_map(|(id, text)| (DocumentKey::Silence { id }, text.map(std::sync::Arc::from)));
    (any_tenant(), 0..4u64, prop::collection::vec(change, 0..4)).prop_map(|(tenant, planned_on, changes)| {
        AlertingCommand::Change { tenant, planned_on, changes, now: 0 }.encode()
    })
}

fn any_credential_command() -> impl Strategy<Value = Vec<u8>> {
    let command = (any_name(), any_tenant(), 0..4, 0..9u64).prop_map(|(id, tenant, kind, now)| {
        let scope = json!({"tenants": [tenant], "rights": ["read"]});
        let hash = crate::credentials::SecretHash::of(&id);
        let record = json!({"kind": "session", "id": id, "hash": hash, "name": "", "scope": scope, "groups": [],
            "created_by": "", "created": now, "expires": now + 3, "last_used": null});
        match kind {
            0 => json!({"create": {"record": record, "proof": {"hash": hash, "expires": now}}}),
            1 => json!({"revoke": {"id": id}}),
            2 => json!({"record_use": {"ids": [id], "now": now}}),
            _ => json!({"set_group": {"name": id, "mapping": (now > 2).then_some(scope)}}),
        }
    });
    command.prop_map(|json| serde_json::from_value::<CredentialCommand>(json).expect("a command").encode())
}

/// Valid entries of all parts, damaged ones, and random bytes.
fn any_entry() -> impl Strategy<Value = Vec<u8>> {
    let good = prop_oneof![
        any_catalog_command().prop_map(|command| encode_entry(Catalog::TAG, &command)),
        any_placement_command().prop_map(|command| encode_entry(PlacementTable::TAG, &command)),
        any_leases_command().prop_map(|command| encode_entry(RuleLeases::TAG, &command)),
        any_elections_command().prop_map(|command| encode_entry(ReplicaElections::TAG, &command)),
        any_alerting_command().prop_map(|command| encode_entry(AlertingStore::TAG, &command)),
        any_credential_command().prop_map(|command| encode_entry(CredentialState::TAG, &command)),
    ];
    let damaged = (good.clone(), any::<prop::sample::Index>(), any::<u8>());
    let damaged = damaged.prop_map(|(mut entry, at, byte)| {
        let at = at.index(entry.len());
        entry[at] = byte;
        entry
    });
    prop_oneof![6 => good, 2 => damaged, 1 => prop::collection::vec(any::<u8>(), 0..40)]
}

fn check_copies<P: ControlPart + PartialEq + std::fmt::Debug>(
    older: &ControlState,
    older_index: usize,
    log: &ChangeLog,
    state: &ControlState,
) {
    let current = state.part::<P>();
    let pages_since = |older: &P| encode_pages(older, &current).collect::<Result<_, _>>().expect("encodes");
    let older = P::clone(&older.part());
    let logged = log.pages_after(P::TAG, older_index as u64).expect("recent changes are kept");
    for (mut copy, pages) in
        [(older.clone(), logged), (older.clone(), pages_since(&older)), (P::default(), pages_since(&P::default()))]
    {
        pages.iter().for_each(|page| apply_page(&mut copy, page).expect("decodes"));
        assert_eq!(copy, *current);
    }
}

proptest! {
    /// A node that starts from a snapshot must behave like one that applied all entries.
    #[test]
    fn snapshots_preserve_the_state_after_any_entries(entries in prop::collection::vec(any_entry(), 0..30), at: prop::sample::Index) {
        let mut state = new_state();
        let mut carried = new_state();
        let snapshot = at.index(entries.len() + 1);
        for (number, entry) in entries.iter().enumerate() {
            if number == snapshot {
                carried = carried.decode(&state.encode()?)?;
            }
            let is_same_reply = state.apply(entry)? == carried.apply(entry)?;
            prop_assert!(number < snapshot || is_same_reply, "entry {number} has another reply after a snapshot");
        }
        let encoded = state.encode()?;
        prop_assert!(snapshot >= entries.len() || carried.encode()? == encoded);
        prop_assert_eq!(state.decode(&encoded)?.encode()?, encoded);
    }

    /// Each member's copy must equal the replica, however many entries it skips, and so must a restored part.
    #[test]
    fn changes_reproduce_the_state_after_any_entries(
        entries in prop::collection::vec((any_entry(), prop::option::weighted(0.03, any_tenant())), 0..60),
        copied_at: prop::sample::Index,
    ) {
        let mut state = new_state();
        raise_version(&mut state);
        let mut log = ChangeLog::default();
        let mut history = vec![state.clone()];
        for (entry, removed) in entries {
            let removal = |tenant| encode_entry(ClusterCommand::TAG, &ClusterCommand::RemoveTenant { tenant }.encode());
            // A page of a restore that is damaged stops the replica.
            let Ok(_) = log.apply(&mut state, history.len() as u64, &removed.map_or(entry, removal)) else { return Ok(()) };
            history.push(state.clone());
        }
        let index = copied_at.index(history.len());
        check_copies::<Catalog>(&history[index], index, &log, &state);
        check_copies::<PlacementTable>(&history[index], index, &log, &state);
        check_copies::<ReplicaElections>(&history[index], index, &log, &state);
        check_copies::<CredentialState>(&history[index], index, &log, &state);
        check_copies::<AlertingStore>(&history[index], index, &log, &state);
    }

    #[test]
    fn decoding_any_bytes_does_not_panic(bytes: Vec<u8>) {
        let _ = new_state().decode(&bytes);
    }
}
