//! Chains of creators through removals, in the current release and across an upgrade.

use super::*;
use crate::accounts::creator::new_creator_chain;
use crate::accounts::creator_text::describe_creator;
use crate::accounts::issuing::NewCredential;
use crate::gate::{AccessSettings, SessionTimeouts, credential_name};
use control::credentials::{AccessScope, CredentialCommand, CredentialState};
use control::state::{ControlPart, FeatureVersion};
use serde_json::{from_value, json};
use std::sync::Arc;
use std::time::Duration;

const RELEASED: FeatureVersion = FeatureVersion(7);
const CURRENT: FeatureVersion = FeatureVersion(8);

struct TestAccounts {
    state: CredentialState,
    features: FeatureVersion,
    /// The title, text and chain of each link.
    links: Vec<(String, String, Option<CreatorChain>)>,
    admin: CredentialRecord,
}

impl TestAccounts {
    fn new(features: FeatureVersion) -> TestAccounts {
        let admin = NewCredential::for_local_owner(CredentialKind::Token, "login", Duration::from_hours(1)).record;
        let state = CredentialState::default();
        let mut accounts = TestAccounts { state, features, links: Vec::new(), admin: admin.clone() };
        accounts.store(admin);
        accounts
    }

    fn table(&self) -> CredentialTable {
        CredentialTable::new(
            Arc::new(self.state.clone()),
            Arc::default(),
            SessionTimeouts::new(&AccessSettings::default()),
        )
    }

    fn verify(&self, record: &CredentialRecord) -> Arc<VerifiedCredential> {
        self.table().find_by_name(&credential_name(record)).expect("stored").verified.clone()
    }

    fn store(&mut self, record: CredentialRecord) -> CredentialRecord {
        let command = CredentialCommand::Create { record: Box::new(record.clone()), proof: None };
        self.state.apply_command(&command.encode(), self.features);
        record
    }

    fn remove(&mut self, record: &CredentialRecord) {
        self.state.apply_command(&CredentialCommand::Revoke { id: record.id.clone() }.encode(), self.features);
    }

    fn prepare(&self, creator: &CredentialRecord, name: &str) -> Result<CredentialRecord, AccessError> {
        let table = self.table();
        let purpose = CredentialPurpose::Token { creator: describe_creator(&table, &credential_name(creator)) };
        let mut record = NewCredential::new(purpose, name, creator.scope.clone(), None, "").record;
        record.creators = Some(new_creator_chain(&table, &self.verify(creator))?);
        Ok(record)
    }

    fn token(&mut self, creator: &CredentialRecord, name: &str) -> CredentialRecord {
        self.store(self.prepare(creator, name).expect("allowed"))
    }

    fn person(&mut self, creator: &CredentialRecord, name: &str) -> CredentialRecord {
        let mut key = self.prepare(creator, name).expect("allowed");
        let inviter = key.purpose.creator_text().to_owned();
        key.purpose = CredentialPurpose::PersonKey { invitation_id: SecretToken::generate().id().into(), inviter };
        self.store(key)
    }

    fn session(&mut self, name: &str, subject: &str) -> CredentialRecord {
        let scope = AccessScope::administrator();
        let purpose = CredentialPurpose::ProviderSession { subject: subject.into() };
        self.store(NewCredential::new(purpose, name, scope, None, subject).record)
    }

    fn link(&mut self, creator: &CredentialRecord, title: &str) {
        let CredentialRecord { purpose, creators, .. } = self.prepare(creator, title).expect("allowed");
        let created_by = purpose.creator_text().to_owned();
        self.links.push((title.to_owned(), created_by, creators.filter(|_| self.features >= CURRENT)));
    }

    fn search(
        &self,
        caller: &CredentialRecord,
        person: &str,
        kept: &[&CredentialRecord],
    ) -> Result<FoundCreations, AccessError> {
        let mut links = Vec::new();
        for (name, created_by, creators) in self.links.clone() {
            let summary = CreationSummary { kind: "link".into(), id: name.clone(), name, created_by, last_used: None };
            let document = PublicDocument::StatusPage { id: String::new() };
            links.push(ManagedLink { document, summary, creators });
        }
        let kept_ids = kept.iter().map(|record| record.id.clone()).collect();
        DepartureSearch::new(person.into(), kept_ids).find_creations(&self.table(), links, &self.verify(caller))
    }

    fn find_names(&self, person: &str) -> Vec<String> {
        sorted_names(self.search(&self.admin, person, &[]).expect("one person"))
    }
}

fn sorted_names(found: FoundCreations) -> Vec<String> {
    let mut names = Vec::from_iter(found.into_summaries().into_iter().map(|summary| summary.name));
    names.sort();
    names
}

#[test]
fn a_chain_survives_removals_and_backups_whatever_release_has_created_it() {
    for features in [RELEASED, CURRENT] {
        for (name, subject) in [
            ("Ada", None),
            ("Kim (contractor) for Example", None),
            ("A (0123456789abcdef) for person B", None),
            (") for (", None),
            ("kim", Some("github:user:7")),
            ("Kim (contractor) for Example", Some("oidc:a (b) c")),
        ] {
            let mut accounts = TestAccounts::new(features);
            let admin = accounts.admin.clone();
            let leaver = match subject {
                Some(subject) => accounts.session(name, subject),
                None => accounts.person(&admin, name),
            };
            let first = accounts.token(&leaver, name);
            let second = accounts.token(&first, "second");
            let intern = accounts.person(&second, "Intern (x) for y");
            let guest = accounts.person(&intern, "guest");
            accounts.token(&intern, "token");
            accounts.link(&intern, "link");
            accounts.token(&admin, "unrelated");

            accounts.features = CURRENT;
            accounts.token(&guest, "upgraded");
            for record in [&leaver, &first, &second, &intern] {
                accounts.remove(record);
            }
            let backup = accounts.state.encode_backup().expect("JSON");
            accounts.state = CredentialState::decode_backup(backup.get().as_bytes(), 0).expect("a backup");

            for person in [name, subject.unwrap_or(&leaver.id), &first.id, &intern.name] {
                let found = accounts.find_names(person);
                assert_eq!(found, ["guest", "link", "token", "upgraded"], "{features}, {name}, {person}");
            }
        }
    }
}

#[test]
fn a_chain_that_an_older_release_has_broken_is_reported() {
    let mut accounts = TestAccounts::new(RELEASED);
    let admin = accounts.admin.clone();
    let robin = accounts.person(&admin, "Robin");
    let intern = accounts.person(&robin, "Intern");
    let old = accounts.token(&intern, "old");
    accounts.remove(&intern);
    accounts.features = CURRENT;
    let new = accounts.token(&old, "new");

    let found = accounts.search(&admin, "Robin", &[]).expect("one person");
    let [warning] = &found.warnings[..] else { panic!("{:?}", found.warnings) };
    assert!(warning.contains(&old.id) && warning.contains(&new.id), "{warning}");
    assert_eq!(sorted_names(found), ["Robin"]);
    assert_eq!(accounts.find_names("Intern"), ["new", "old"]);
}

#[test]
fn equal_names_need_an_id_and_a_name_cannot_shadow_one() {
    let mut accounts = TestAccounts::new(CURRENT);
    let admin = accounts.admin.clone();
    let invited = accounts.person(&admin, "Sam");
    let signed_in = accounts.session("Sam", "github:user:7");
    accounts.token(&invited, "of invited");
    accounts.token(&signed_in, "of signed in");
    accounts.person(&admin, "github:user:7");
    accounts.remove(&invited);

    assert!(matches!(accounts.search(&admin, "Sam", &[]), Err(AccessError::BadInput(_))));
    assert_eq!(accounts.find_names(&invited.id), ["of invited"]);
    assert_eq!(accounts.find_names(&credential_name(&invited)), ["of invited"]);
    assert_eq!(accounts.find_names("github:user:7"), ["Sam", "of signed in"]);
    assert!(accounts.find_names("nobody").is_empty());
}

#[test]
fn kept_people_and_the_caller_keep_their_creations_but_kept_tokens_do_not() {
    let mut accounts = TestAccounts::new(CURRENT);
    let admin = accounts.admin.clone();
    let ada = accounts.person(&admin, "Ada");
    let bob = accounts.person(&ada, "Bob");
    let of_bob = accounts.token(&bob, "of Bob");
    let agent = accounts.token(&ada, "agent");
    accounts.token(&agent, "of agent");

    for (caller, kept, expected, warnings) in [
        (&admin, &[&bob, &agent][..], &["Ada", "of agent"][..], 0),
        (&of_bob, &[], &["Ada", "agent", "of agent"], 1),
        (&agent, &[], &["Ada", "Bob", "agent", "of Bob", "of agent"], 0),
    ] {
        let found = accounts.search(caller, "Ada", kept).expect("one person");
        assert_eq!(found.warnings.len(), warnings, "{}", caller.name);
        assert_eq!(sorted_names(found), expected, "{}", caller.name);
    }
}

#[test]
fn a_manager_is_told_of_what_stays_and_a_stranger_learns_nothing() {
    let mut accounts = TestAccounts::new(CURRENT);
    let admin = accounts.admin.clone();
    let ada = accounts.person(&admin, "Ada");
    let [_, manager, stranger] = [(&ada, "shop"), (&admin, "shop"), (&admin, "blog")].map(|(creator, tenant)| {
        let scope = from_value(json!({"tenants": [tenant], "rights": ["manage"]})).expect("a scope");
        accounts.store(CredentialRecord { scope, ..accounts.prepare(creator, tenant).expect("allowed") })
    });

    let found = accounts.search(&manager, "Ada", &[]).expect("one person");
    assert!(found.warnings[0].contains("do not manage stay valid: 1"), "{:?}", found.warnings);
    assert_eq!(sorted_names(found), ["shop"]);
    let found = accounts.search(&stranger, "Ada", &[]).expect("nobody");
    assert!(found.is_empty() && found.warnings.is_empty());
}

#[test]
fn a_long_chain_loses_only_credentials_that_have_ended() {
    let mut accounts = TestAccounts::new(CURRENT);
    let mut last = accounts.admin.clone();
    for round in 0..200 {
        let next = if round == 64 { accounts.person(&last, "Ada") } else { accounts.token(&last, "renewed") };
        if round > 0 {
            accounts.remove(&last);
        }
        last = next;
    }
    assert_eq!(last.creators.as_ref().map(|chain| chain.len()), Some(128));
    assert_eq!(accounts.find_names("Ada"), ["renewed"]);

    for _ in 0..126 {
        last = accounts.token(&last, "valid");
    }
    assert!(matches!(accounts.prepare(&last, "too far"), Err(AccessError::Forbidden(_))));
}

#[test]
fn a_person_with_a_new_key_is_found_and_kept_with_all_that_they_have_created() {
    let mut accounts = TestAccounts::new(FeatureVersion::FLOOR);
    let admin = accounts.admin.clone();
    let kim = accounts.person(&admin, "Kim");
    let lost = accounts.person(&kim, "Ada");
    accounts.link(&lost, "before");
    accounts.remove(&lost);
    let mut key = accounts.prepare(&kim, "Ada").expect("allowed");
    key.purpose = lost.purpose.clone();
    key.first_key = lost.identity();
    let key = accounts.store(key);
    accounts.token(&key, "after");

    for person in [&key.name, &lost.id, &key.id, &credential_name(&key)] {
        assert_eq!(accounts.find_names(person), ["Ada", "after", "before"], "{person}");
    }
    assert_eq!(sorted_names(accounts.search(&admin, "Kim", &[&key]).expect("one person")), ["Kim"]);
}
