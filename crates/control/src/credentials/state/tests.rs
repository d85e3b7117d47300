//! Repeated commands, single use, and limits.

use super::*;
use crate::credentials::{AccessScope, CredentialPurpose, InviterProof};
use CredentialKind::{Session, Token};

/// A record that expires 1,000 seconds after `created`, which is also its id.
fn record(kind: CredentialKind, owner: &str, created: u64) -> Box<CredentialRecord> {
    let tenants = TenantId::new(owner).into_iter().filter(|_| kind == Token).collect();
    let purpose = match kind {
        Token => CredentialPurpose::Token { creator: owner.into() },
        Session => CredentialPurpose::ProviderSession { subject: owner.into() },
        CredentialKind::Link => CredentialPurpose::Invitation { inviter: owner.into(), proof: InviterProof::Missing },
    };
    Box::new(CredentialRecord {
        purpose,
        id: created.to_string(),
        hash: SecretHash::of(&created.to_string()),
        name: "name".into(),
        scope: AccessScope { tenants, ..AccessScope::default() },
        groups: Vec::new(),
        creators: None,
        first_key: None,
        created,
        expires: Some(created + 1000),
        last_used: None,
    })
}

fn apply(state: &mut CredentialState, command: CredentialCommand) -> CredentialReply {
    serde_json::from_slice(&state.apply_command(&command.encode(), FeatureVersion::SUPPORTED)).expect("a reply")
}

fn create(state: &mut CredentialState, kind: CredentialKind, owner: &str, now: u64) -> CredentialReply {
    apply(state, CredentialCommand::Create { record: record(kind, owner, now), proof: None })
}

#[test]
fn a_proof_starts_one_session_even_across_a_snapshot() {
    let proof = Some(SingleUseProof { hash: SecretHash::of("link"), expires: 100 });
    let sign_in = |now| CredentialCommand::Create { record: record(Session, "ada", now), proof };
    let mut state = CredentialState::default();
    assert_eq!(apply(&mut state, sign_in(1)), Ok(()));
    let mut state: CredentialState = serde_json::from_slice(&state.encode()).expect("a snapshot");
    assert_eq!(apply(&mut state, sign_in(1)), Ok(()), "the same command again");
    assert_eq!(apply(&mut state, sign_in(2)), Err(CredentialError::AlreadyUsed));
    assert_eq!(state.records.len(), 1);
}

#[test]
fn a_late_report_of_use_does_not_restore_a_revoked_token() {
    let mut state = CredentialState::default();
    (1..=2).for_each(|now| create(&mut state, Token, "a", now).expect("created"));
    apply(&mut state, CredentialCommand::Revoke { id: "1".into() }).expect("revoked");
    apply(&mut state, CredentialCommand::RecordUse { ids: vec!["1".into(), "2".into()], now: 9 }).expect("recorded");
    let left: Vec<_> = state.records.values().map(|record| (record.id.as_str(), record.last_used)).collect();
    assert_eq!(left, [("2", Some(9))]);
}

#[test]
fn one_tenant_or_person_cannot_fill_the_state() {
    let mut state = CredentialState::default();
    (0..100).for_each(|now| create(&mut state, Token, "a", now).expect("created"));
    assert!(matches!(create(&mut state, Token, "a", 100), Err(CredentialError::TenantFull(_))));
    assert_eq!(create(&mut state, Token, "b", 101), Ok(()));
    create(&mut state, Session, "bob", 200).expect("created");
    (201..=251).for_each(|now| create(&mut state, Session, "ada", now).expect("created"));
    assert_eq!(["200", "201", "202"].map(|id| state.records.contains_key(id)), [true, false, true]);
    assert_eq!(create(&mut state, Token, "a", 1001), Ok(()), "an expired token makes room");
}

#[test]
fn a_clock_that_is_ahead_removes_no_token() {
    let mut state = CredentialState::default();
    for (kind, now) in [(Token, 1), (Session, 2), (Session, 40_000_000)] {
        create(&mut state, kind, "a", now).expect("created");
    }
    assert_eq!(Vec::from_iter(state.records.keys()), ["1", "40000000"]);
}

#[test]
fn beside_older_replicas_expired_records_are_removed_as_they_do() {
    let mut state = CredentialState::default();
    for (kind, now, left) in
        [(Token, 1, 1), (Session, 2, 2), (Session, 2000, 2), (Token, 2000 + EXPIRED_TOKEN_SECONDS, 1)]
    {
        let command = CredentialCommand::Create { record: record(kind, "a", now), proof: None };
        state.apply(command, FeatureVersion(4)).expect("created");
        assert_eq!(state.records.len(), left, "at {now}");
    }
}

#[test]
fn an_unknown_command_changes_nothing() {
    let mut state = CredentialState::default();
    assert_eq!(state.apply_command(br#"{"rotate":{}}"#, FeatureVersion::SUPPORTED), br#"{"Err":"unknown_command"}"#);
    assert_eq!(state, CredentialState::default());
}

#[test]
fn the_right_to_edit_is_unknown_beside_older_members() {
    let mut record = record(Token, "a", 1);
    record.scope.rights.insert(TenantRight::Edit);
    let mapping = Some(GroupMapping { scope: record.scope.clone(), template: None });
    for command in
        [CredentialCommand::Create { record, proof: None }, CredentialCommand::SetGroup { name: "a".into(), mapping }]
    {
        let mut state = CredentialState::default();
        assert_eq!(state.apply(command.clone(), FeatureVersion::SHARD_TENANTS), Err(CredentialError::UnknownCommand));
        assert_eq!(state, CredentialState::default());
        assert_eq!(state.apply(command, FeatureVersion::EDIT_RIGHT), Ok(()));
    }
}

#[test]
fn beside_older_replicas_no_creators_are_stored() {
    let mut with_chain = record(Token, "a", 1);
    with_chain.creators = Some([CreatorId::Credential("0".into())].into());
    let mut state = CredentialState::default();
    for command in [
        CredentialCommand::Create { record: with_chain, proof: None },
        CredentialCommand::Create { record: record(Token, "a", 2), proof: None },
        CredentialCommand::Revoke { id: "2".into() },
    ] {
        state.apply(command, FeatureVersion::EDIT_RIGHT).expect("applied");
    }
    let json = String::from_utf8(state.encode()).expect("text");
    assert!(!json.contains("creators") && !json.contains("former_tokens"), "{json}");
}

#[test]
fn only_a_token_without_a_chain_is_remembered_and_never_its_hash() {
    let mut with_chain = record(Token, "a", 1);
    with_chain.creators = Some([].into());
    let mut state = CredentialState::default();
    for record in [with_chain, record(Token, "a", 2), record(Session, "a", 3)] {
        let id = record.id.clone();
        apply(&mut state, CredentialCommand::Create { record, proof: None }).expect("created");
        apply(&mut state, CredentialCommand::Revoke { id }).expect("revoked");
    }

    let mut copy = CredentialState::default();
    for change in state.changes_since(&CredentialState::default()) {
        copy.apply_change(change);
    }
    let backup = state.encode_backup().expect("JSON");
    for mut state in [copy, CredentialState::decode_backup(backup.get().as_bytes(), 0).expect("a backup")] {
        let hashes = ["1", "2", "3"].map(|id| state.find_creator(id).map(|record| record.hash));
        assert_eq!((hashes, state.records.len()), ([None, Some(SecretHash::of("")), None], 0));
        state.remove_tenant(&TenantId::new("a").expect("a name"));
        assert_eq!(state.find_creator("2"), None);
    }
}

#[test]
fn a_person_passes_to_one_invitation_at_a_time_once_all_replicas_know_how() {
    let replace = |id: &str, new: &str| CredentialCommand::Replace { id: id.into(), invitation_id: new.into() };
    let mut state = CredentialState::default();
    for (kind, id) in [(Token, 1), (CredentialKind::Link, 2), (CredentialKind::Link, 3), (CredentialKind::Link, 4)] {
        create(&mut state, kind, "a", id).expect("created");
    }
    let before = state.clone();
    assert_eq!(state.apply(replace("1", "2"), FeatureVersion::CREATOR_CHAINS), Err(CredentialError::UnknownCommand));
    assert_eq!(state, before);

    for (id, invitation_id) in [("1", "2"), ("1", "2"), ("1", "4"), ("2", "3")] {
        apply(&mut state, replace(id, invitation_id)).expect("replaced");
    }
    let identities = Vec::from_iter(state.records.values().map(CredentialRecord::identity));
    assert_eq!(identities, [record(Token, "a", 1).identity(), None]);
}
