//! The ways in which access ends, and those in which it does not.

use super::*;
use crate::accounts::delegation::{find_spent_sessions, has_lost_inviter};
use crate::accounts::departure::DepartureSearch;
use crate::gate::{AccessSettings, SessionTimeouts, credential_name};
use control::credentials::{CredentialState, InviterProof};
use serde_json::{from_value, json};
use std::sync::Arc;
use std::time::Duration;

fn table(records: &[&CredentialRecord]) -> CredentialTable {
    let mut state = CredentialState::default();
    state.groups = from_value(json!({"web": {"tenants": ["anonymous"], "rights": ["read", "edit"]}})).expect("groups");
    for record in records {
        state.records.insert(record.id.clone(), (*record).clone());
    }
    CredentialTable::new(Arc::new(state), Arc::default(), SessionTimeouts::new(&AccessSettings::default()))
}

fn verify(record: &CredentialRecord) -> Arc<VerifiedCredential> {
    table(&[record]).find_by_name(&credential_name(record)).expect("stored").verified.clone()
}

fn key() -> CredentialPurpose {
    CredentialPurpose::PersonKey { invitation_id: "1".into(), inviter: "Kim".into() }
}

fn session(created: u64, group: &str) -> CredentialRecord {
    let purpose = CredentialPurpose::ProviderSession { subject: "oidc:ada".into() };
    let new = NewCredential::new(purpose, "Ada", AccessScope::default(), None, "oidc:ada");
    CredentialRecord { created, groups: vec![group.into()], ..new.record }
}

#[test]
fn a_token_holds_access_until_it_is_revoked_or_expires() {
    let tenant = TenantId::anonymous();
    let scope = from_value(json!({"tenants": ["anonymous"], "rights": ["read", "edit"]})).expect("a scope");
    let mut token = NewCredential::new(key(), "Ada", scope, None, "").record;
    token.expires = Some(100);
    let stored = table(&[&token]);
    let holder = AccessHolder::identify(&stored, &verify(&token), &tenant).expect("stored");

    assert_eq!([99, 100].map(|now| holder.is_editor(&stored, &tenant, now)), [true, false]);
    assert!(!holder.is_editor(&stored, &TenantId::ouro(), 0));
    assert!(!holder.is_editor(&table(&[]), &tenant, 0));
    assert!(!AccessHolder::Anyone.is_editor(&stored, &tenant, 0));
}

#[test]
fn a_person_from_a_provider_outlasts_their_sessions_but_not_offboarding() {
    let tenant = TenantId::anonymous();
    let first = session(0, "web");
    let marker = new_marker(&table(&[&first]), &verify(&first), "oidc:ada", &tenant).expect("a marker").record;
    let mut holder = AccessHolder::identify(&table(&[&first, &marker]), &verify(&first), &tenant).expect("stored");

    let signed_out = table(&[&marker]);
    assert_eq!(find_markers(&signed_out, "oidc:ada"), [&marker]);
    assert!(find_markers(&signed_out, "oidc:bob").is_empty());
    let end = SIGN_IN_VALIDITY_SECONDS;
    assert_eq!([end - 1, end].map(|now| holder.is_editor(&signed_out, &tenant, now)), [true, false]);

    let admin = NewCredential::for_local_owner(CredentialKind::Token, "login", Duration::from_hours(1)).record;
    let found = DepartureSearch::new("Ada".into(), [].into()).find_creations(&signed_out, Vec::new(), &verify(&admin));
    assert_eq!(found.expect("one person").credentials[0], marker);
    assert!(!holder.is_editor(&table(&[&first]), &tenant, 0));

    for (later, is_editor) in [(session(5, "web"), true), (session(6, "other"), false)] {
        holder.renew(&NewestSessions::new(&table(&[&first, &later])), &tenant);
        assert_eq!(holder.is_editor(&signed_out, &tenant, end), is_editor);
    }
}

#[test]
fn the_groups_from_a_provider_last_twelve_hours_and_an_open_invitation_longer() {
    let end = 12 * 3600;
    let in_use = CredentialRecord { last_used: Some(end), expires: Some(30 * 86_400), ..session(0, "web") };
    let stored = table(&[&in_use]);
    let known = stored.find(CredentialKind::Session, &in_use.hash).expect("stored");
    assert_eq!([end - 1, end].map(|now| known.has_expired(now)), [false, true]);
    assert_eq!([end - 1, end].map(|now| find_spent_sessions(&stored, "oidc:ada", now).len()), [0, 1]);
    assert!(find_spent_sessions(&stored, "oidc:bob", end).is_empty());

    let manager = CredentialRecord { scope: AccessScope::administrator(), ..in_use };
    let proof = InviterProof::Credential(manager.hash);
    let purpose = CredentialPurpose::Invitation { inviter: credential_name(&manager), proof };
    let scope = from_value(json!({"tenants": ["anonymous"], "rights": ["read"]})).expect("a scope");
    let invitation = NewCredential::new(purpose, "Bob", scope, None, "").record;
    let stored = table(&[&manager, &invitation]);
    assert_eq!([29, 30].map(|days| has_lost_inviter(&stored, &invitation, days * 86_400)), [false, true]);
    assert!(find_spent_sessions(&stored, "oidc:ada", end).is_empty());
}

#[test]
fn an_invited_person_holds_access_through_a_new_link_with_its_rights() {
    let tenant = TenantId::anonymous();
    let new_record = |purpose: CredentialPurpose, right: &str| {
        let scope = from_value(json!({"tenants": ["anonymous"], "rights": ["read", right]})).expect("a scope");
        NewCredential::new(purpose, "Ada", scope, None, "").record
    };
    let lost = new_record(key(), "edit");
    let holder = AccessHolder::Token(lost.hash);
    let invitation = CredentialPurpose::Invitation { inviter: "Kim".into(), proof: InviterProof::LocalOwner };

    for (purpose, right, first_key, is_editor) in [
        (invitation, "edit", lost.identity(), true),
        (key(), "edit", lost.identity(), true),
        (key(), "write", lost.identity(), false),
        (key(), "edit", None, false),
    ] {
        let new = CredentialRecord { first_key, ..new_record(purpose, right) };
        let stored = table(&[&new]);
        assert_eq!(holder.is_editor(&stored, &tenant, 0), is_editor, "{new:?}");
        let caller = AccessHolder::identify(&stored, &verify(&new), &tenant).expect("stored");
        assert_eq!(caller.is_same(&holder), new.first_key.is_some());
        assert!(stored.find(CredentialKind::Token, &lost.hash).is_none(), "the lost key opens nothing");
    }
}
