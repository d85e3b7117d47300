//! Finds the credentials of a person who leaves, and all that were made with them.

use crate::accounts::creator::{describe_creator, find_holder, split_creator};
use crate::gate::{AccessError, CredentialPurpose, CredentialTable, credential_name, credential_noun};
use control::credentials::{CredentialKind, CredentialRecord};
use model::{CompactCollect, CompactSort};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, HashMap};
use tenancy::VerifiedCredential;

/// A credential or a public link.
#[derive(Debug, Serialize, Deserialize)]
pub struct CreationSummary {
    pub kind: String,
    pub id: String,
    pub name: String,
    pub created_by: String,
    /// Unix seconds. Not recorded for links.
    pub last_used: Option<u64>,
}

impl CreationSummary {
    pub fn of(record: &CredentialRecord) -> CreationSummary {
        CreationSummary {
            kind: credential_noun(record),
            id: record.id.clone(),
            name: record.name.clone(),
            created_by: creator_of(record),
            last_used: record.last_used,
        }
    }
}

pub struct DepartureSearch {
    /// A person's name, their subject at a provider, or the id of a credential.
    person: String,
    kept_ids: BTreeSet<String>,
    /// The names of the credentials found so far, which may have been revoked since.
    found: BTreeSet<String>,
}

impl DepartureSearch {
    pub fn new(person: String, kept_ids: BTreeSet<String>) -> DepartureSearch {
        DepartureSearch { person, kept_ids, found: BTreeSet::new() }
    }

    /// Returns those that the caller manages, the person's own first.
    ///
    /// # Errors
    /// Several people have the name.
    pub fn find_credentials<'t>(
        &mut self,
        table: &'t CredentialTable,
        caller: &VerifiedCredential,
    ) -> Result<Vec<&'t CredentialRecord>, AccessError> {
        let mut by_name = self.index_records(table, caller);
        let own_names: BTreeSet<_> = by_name.keys().filter(|name| self.is_person(name)).cloned().compact_collect();
        check_one_person(&own_names)?;

        let mut pending = Vec::from_iter(self.found.iter().cloned().chain(own_names));
        let mut listed_ids = BTreeSet::new();
        let mut records = Vec::new();
        while let Some(name) = pending.pop() {
            for record in by_name.remove(&name).unwrap_or_default() {
                if listed_ids.insert(&record.id) {
                    pending.push(credential_name(record));
                    records.push(record);
                }
            }
            self.found.insert(name);
        }

        records.compact_sort_by_key(|record| (!self.is_person(&credential_name(record)), record.created));
        Ok(records)
    }

    /// Whether something that is no credential belongs to the result. Call [`Self::find_credentials`] first.
    pub fn includes(&self, id: &str, created_by: &str) -> bool {
        !self.kept_ids.contains(id)
            && split_creator(created_by).any(|name| self.is_person(name) || self.found.contains(name))
    }

    /// Lists each record that may be ended under its own name, and under those of its creators.
    fn index_records<'t>(
        &self,
        table: &'t CredentialTable,
        caller: &VerifiedCredential,
    ) -> HashMap<String, Vec<&'t CredentialRecord>> {
        // The person may have invited the caller, who stays.
        let holder = table.find_by_name(&caller.name).and_then(|known| find_holder(&known.record));
        let is_caller = |name: &str| (name == caller.name || holder.as_deref() == Some(name)) && !self.is_person(name);
        let is_leaving = holder.as_deref().is_some_and(|name| self.is_person(name));

        let mut by_name = HashMap::<String, Vec<_>>::new();
        for record in table.stored.records.values().filter(|record| is_managed(record, caller)) {
            let own_name = credential_name(record);
            if self.kept_ids.contains(&record.id) || (is_caller(&own_name) && !is_leaving) {
                continue;
            }
            let creator = match CredentialPurpose::of(record) {
                CredentialPurpose::Invitation { inviter } => describe_creator(table, inviter),
                _ => creator_of(record),
            };
            for name in split_creator(&creator).chain([own_name.as_str()]) {
                by_name.entry(name.to_owned()).or_default().push(record);
            }
        }
        by_name
    }

    fn is_person(&self, credential: &str) -> bool {
        let Some((noun, name, _)) = parse_name(credential) else { return false };
        // A subject can have parentheses of its own.
        let before_id = credential.strip_suffix(')').and_then(|rest| rest.strip_suffix(self.person.as_str()));
        before_id.is_some_and(|rest| rest.ends_with(" ("))
            || (name == self.person && noun != "token")
            || credential == self.person
    }
}

/// Splits `person Ada (1)` into noun, name and id.
fn parse_name(credential: &str) -> Option<(&str, &str, &str)> {
    let (noun, rest) = credential.split_once(' ')?;
    let (name, id) = rest.strip_suffix(')')?.rsplit_once(" (")?;
    Some((noun, name, id))
}

fn check_one_person(names: &BTreeSet<String>) -> Result<(), AccessError> {
    let people =
        names.iter().filter_map(|name| parse_name(name)).filter(|(noun, ..)| ["person", "user"].contains(noun));
    let ids: BTreeSet<_> = people.map(|(.., id)| id).compact_collect();
    if ids.len() > 1 {
        let ids = Vec::from_iter(ids).join(", ");
        return Err(AccessError::BadInput(format!("several people have this name; use one of their ids: {ids}")));
    }
    Ok(())
}

fn creator_of(record: &CredentialRecord) -> String {
    match CredentialPurpose::of(record) {
        CredentialPurpose::Invitation { inviter } | CredentialPurpose::PersonKey { inviter, .. } => inviter.to_owned(),
        _ if record.kind == CredentialKind::Session => find_holder(record).unwrap_or_else(|| record.created_by.clone()),
        _ => record.created_by.clone(),
    }
}

fn is_managed(record: &CredentialRecord, caller: &VerifiedCredential) -> bool {
    match CredentialPurpose::of(record) {
        // It ends with its token.
        CredentialPurpose::TokenSession(_) => false,
        _ if record.kind == CredentialKind::Session => caller.grants.admin,
        _ => record.scope.is_managed_by(&caller.grants),
    }
}
