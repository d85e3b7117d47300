//! The chain of creators that each token, invitation, person's key and public link stores.
//!
//! A new entry copies the chain of its creator and appends that creator, so removing someone in between breaks nothing.
//! An entry without a stored chain gets it when it is read, from its `creator_text` and the records named there.

use crate::accounts::creator_text::parse_creators;
use crate::gate::{AccessError, CONFIGURED_SOURCE, CredentialTable, configured_token_id};
use control::credentials::{CreatorChain, CreatorId, CredentialPurpose, CredentialRecord, CredentialState};
use model::clock::unix_seconds;
use std::collections::HashSet;
use tenancy::{ProviderAccount, VerifiedCredential};

/// A token that renews itself lengthens its chain without end, and every member keeps all chains in memory.
const MAX_CREATORS: usize = 128;

/// Returns the chain for an entry that the caller creates.
///
/// # Errors
/// The caller was revoked, or the chain would have more than `MAX_CREATORS` people and valid credentials.
pub fn new_creator_chain(table: &CredentialTable, caller: &VerifiedCredential) -> Result<CreatorChain, AccessError> {
    let mut chain = trace_caller(table, caller).ok_or_else(|| AccessError::Unknown(caller.name.clone()))?;
    let now = unix_seconds();
    let is_valid =
        |id: &str| table.stored.records.get(id).is_some_and(|record| record.expires.is_none_or(|end| now < end));

    while chain.len() > MAX_CREATORS {
        // The credentials near the origin and the recent ones are the likeliest to be searched for.
        let ended = (1..chain.len()).filter(|&at| matches!(&chain[at], CreatorId::Credential(id) if !is_valid(id)));
        let Some(at) = ended.min_by_key(|at| at.abs_diff(MAX_CREATORS / 2)) else {
            return Err(AccessError::Forbidden(format!(
                "the access of {} was passed on {MAX_CREATORS} times, which is the limit; ask the administrator",
                caller.name
            )));
        };
        chain.remove(at);
    }
    Ok(chain.into())
}

/// Returns the creators of the caller, and then the caller. `None` if it was revoked.
pub fn trace_caller(table: &CredentialTable, caller: &VerifiedCredential) -> Option<Vec<CreatorId>> {
    if let Some(ProviderAccount { subject, name }) = caller.account.clone() {
        return Some(vec![CreatorId::Person { id: subject, name }]);
    }
    Some(trace_record(&table.stored, &table.find_by_name(&caller.name)?.record))
}

/// Returns the creators of a record, and then the record. A later key counts as created by its person.
pub fn trace_record(state: &CredentialState, record: &CredentialRecord) -> Vec<CreatorId> {
    let mut chain = recorded_creators(state, record);
    if record.creators.is_none() {
        chain = complete_chain(state, chain);
    }
    if let Some(first_key) = &record.first_key {
        chain.push(CreatorId::Person { id: first_key.id.clone(), name: record.name.clone() });
    }
    chain.push(identify_record(record));
    chain
}

/// Returns the creators of an entry that has only a text.
pub fn trace_text(state: &CredentialState, created_by: &str) -> Vec<CreatorId> {
    complete_chain(state, parse_creators(created_by, |id| state.find_creator(id).is_some()))
}

fn identify_record(record: &CredentialRecord) -> CreatorId {
    if record.id == CONFIGURED_SOURCE {
        return CreatorId::Credential(configured_token_id(&record.name));
    }
    match record.purpose {
        CredentialPurpose::PersonKey { .. } if record.first_key.is_none() => {
            CreatorId::Person { id: record.id.clone(), name: record.name.clone() }
        }
        _ => CreatorId::Credential(record.id.clone()),
    }
}

/// The creators that the record itself names. Without a stored chain, these are only the nearest ones.
fn recorded_creators(state: &CredentialState, record: &CredentialRecord) -> Vec<CreatorId> {
    if let Some(chain) = &record.creators {
        return chain.to_vec();
    }

    let is_known = |id: &str| state.find_creator(id).is_some();
    match &record.purpose {
        CredentialPurpose::LocalOwner(_) | CredentialPurpose::TokenSession(_) => Vec::new(),
        CredentialPurpose::ProviderSession { subject } => {
            vec![CreatorId::Person { id: subject.clone(), name: record.name.clone() }]
        }
        CredentialPurpose::Token { creator } | CredentialPurpose::SentryKey { creator } => {
            parse_creators(creator, is_known)
        }
        CredentialPurpose::Invitation { inviter, .. } => parse_creators(inviter, is_known),
        CredentialPurpose::PersonKey { invitation_id, inviter } => {
            let mut creators = parse_creators(inviter, is_known);
            creators.push(CreatorId::Credential(invitation_id.clone()));
            creators
        }
    }
}

/// Puts the creators of each creator before it, as far as their records are known.
fn complete_chain(state: &CredentialState, mut pending: Vec<CreatorId>) -> Vec<CreatorId> {
    let mut chain = Vec::new();
    let mut seen_ids = HashSet::new();
    while let Some(creator) = pending.pop() {
        if !seen_ids.insert(creator.id().map(str::to_owned)) {
            continue;
        }
        match creator.id().and_then(|id| state.find_creator(id)) {
            Some(record) => {
                chain.push(identify_record(record));
                pending.extend(recorded_creators(state, record));
            }
            None => chain.push(creator),
        }
    }
    chain.reverse();
    chain
}
