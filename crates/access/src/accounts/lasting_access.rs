//! Tells whether someone still has access while they send no requests, for what Ouro does on their behalf.
//!
//! A person from a provider has only sessions, which end long before their access does. They get a marker: a token for
//! one tenant that no secret matches. Lists show it, backups keep it, and offboarding revokes it.

use crate::accounts::creator::new_creator_chain;
use crate::accounts::creator_text::describe_creator;
use crate::accounts::issuing::NewCredential;
use crate::gate::{AccessError, AccessGate, CredentialTable};
use control::credentials::{AccessScope, CredentialKind, CredentialPurpose, CredentialRecord, SecretHash};
use model::TenantId;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use tenancy::{AccessGrants, RequestCaller, TenantRight, VerifiedCredential};

/// Ouro learns only at a sign-in that a provider still vouches for a person.
const SIGN_IN_VALIDITY_SECONDS: u64 = 90 * 86_400;
/// Members pass a holder on in a header.
const MAX_GROUPS: usize = 16;

/// It is stored, so its JSON must stay readable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AccessHolder {
    /// Any caller of an open server.
    Anyone,
    /// The owner of the data folder, who keeps access when a login ends.
    LocalOwner,
    /// A token, or the first key of an invited person.
    Token(SecretHash),
    Provider(ProviderSignIn),
}

/// The last known sign-in of a person from a provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderSignIn {
    subject: String,
    /// Those with rights for the tenant come first.
    groups: Vec<String>,
    /// Unix seconds.
    time: u64,
    marker_id: Option<String>,
}

/// The newest session of each subject.
pub struct NewestSessions<'t> {
    table: &'t CredentialTable,
    by_subject: HashMap<&'t str, &'t CredentialRecord>,
}

impl AccessHolder {
    /// Returns `None` for a signed token, of which Ouro stores nothing, and for a caller that was just revoked.
    pub fn identify(table: &CredentialTable, caller: &VerifiedCredential, tenant: &TenantId) -> Option<AccessHolder> {
        let record = &table.find_by_name(&caller.name)?.record;
        if record.purpose.is_local_owner() {
            return Some(AccessHolder::LocalOwner);
        }
        if let Some(identity) = record.identity() {
            return Some(AccessHolder::Token(identity.hash));
        }

        let subject = record.purpose.subject()?;
        let marker = table.find(CredentialKind::Token, &marker_hash(subject, tenant));
        Some(AccessHolder::Provider(ProviderSignIn {
            subject: subject.to_owned(),
            groups: select_groups(table, record, tenant),
            time: record.created,
            marker_id: marker.map(|marker| marker.record.id.clone()),
        }))
    }

    /// Call this before the holder is stored. It creates the marker that a person from a provider lacks.
    pub async fn register(
        &mut self,
        gate: &AccessGate,
        caller: &RequestCaller,
        tenant: &TenantId,
    ) -> Result<(), AccessError> {
        if let AccessHolder::Provider(sign_in) = self
            && sign_in.marker_id.is_none()
            && let Some(caller) = caller.credential()
        {
            let marker = new_marker(&gate.store.table(), caller, &sign_in.subject, tenant)?;
            sign_in.marker_id = Some(marker.issue(gate).await?.id().to_owned());
        }
        Ok(())
    }

    pub fn is_same(&self, other: &AccessHolder) -> bool {
        match (self, other) {
            (AccessHolder::Provider(own), AccessHolder::Provider(other)) => own.subject == other.subject,
            _ => self == other,
        }
    }

    /// Whether the holder has the rights `read` and `edit` in the mode `tokens`. `now` is in Unix seconds.
    pub fn is_editor(&self, table: &CredentialTable, tenant: &TenantId, now: u64) -> bool {
        if self.expires(table).is_some_and(|expires| now >= expires) {
            return false;
        }
        match self {
            AccessHolder::Anyone => false,
            AccessHolder::LocalOwner => true,
            AccessHolder::Token(hash) => {
                table.find_successor(hash).is_some_and(|token| may_edit(&token.verified.grants, tenant))
            }
            AccessHolder::Provider(ProviderSignIn { groups, marker_id, .. }) => {
                let has_marker = marker_id.as_ref().is_some_and(|id| table.stored.records.contains_key(id));
                has_marker && may_edit(&table.grants_of(groups), tenant)
            }
        }
    }

    /// Unix seconds.
    pub fn expires(&self, table: &CredentialTable) -> Option<u64> {
        match self {
            AccessHolder::Anyone | AccessHolder::LocalOwner => None,
            AccessHolder::Token(hash) => table.find_successor(hash)?.expires,
            AccessHolder::Provider(sign_in) => Some(sign_in.time.saturating_add(SIGN_IN_VALIDITY_SECONDS)),
        }
    }

    /// Takes the time and the groups of a later sign-in.
    pub fn renew(&mut self, sessions: &NewestSessions<'_>, tenant: &TenantId) {
        if let AccessHolder::Provider(sign_in) = self
            && let Some(session) = sessions.by_subject.get(sign_in.subject.as_str())
            && session.created > sign_in.time
        {
            sign_in.time = session.created;
            sign_in.groups = select_groups(sessions.table, session, tenant);
        }
    }
}

impl<'t> NewestSessions<'t> {
    pub fn new(table: &'t CredentialTable) -> NewestSessions<'t> {
        let mut by_subject = HashMap::new();
        for session in table.credentials(CredentialKind::Session) {
            let Some(subject) = session.record.purpose.subject() else { continue };
            let newest = by_subject.entry(subject).or_insert(&session.record);
            if session.record.created > newest.created {
                *newest = &session.record;
            }
        }
        NewestSessions { table, by_subject }
    }
}

/// Returns the markers of a person from a provider.
pub(crate) fn find_markers<'t>(table: &'t CredentialTable, subject: &str) -> Vec<&'t CredentialRecord> {
    let mut records = Vec::from_iter(table.credentials(CredentialKind::Token).map(|token| &token.record));
    records.retain(|record| {
        record.scope.tenants.first().is_some_and(|tenant| record.hash == marker_hash(subject, tenant))
    });
    records
}

fn may_edit(grants: &AccessGrants, tenant: &TenantId) -> bool {
    grants.allows(tenant, TenantRight::Read) && grants.allows(tenant, TenantRight::Edit)
}

fn select_groups(table: &CredentialTable, session: &CredentialRecord, tenant: &TenantId) -> Vec<String> {
    let (covering, others): (Vec<_>, Vec<_>) =
        session.groups.iter().partition(|group| table.grants_of(std::slice::from_ref(group)).covers(tenant));
    covering.into_iter().chain(others).take(MAX_GROUPS).cloned().collect()
}

fn new_marker(
    table: &CredentialTable,
    caller: &VerifiedCredential,
    subject: &str,
    tenant: &TenantId,
) -> Result<NewCredential, AccessError> {
    let scope =
        AccessScope { tenants: [tenant.clone()].into(), rights: [TenantRight::Read].into(), ..AccessScope::default() };
    let creator = describe_creator(table, &caller.name);
    let purpose = CredentialPurpose::Token { creator: creator.clone() };
    let mut marker = NewCredential::new(purpose, "subscriptions", scope, None, &creator);
    marker.record.hash = marker_hash(subject, tenant);
    marker.record.creators = Some(new_creator_chain(table, caller)?);
    Ok(marker)
}

/// Differs from the hash of every well-formed token.
fn marker_hash(subject: &str, tenant: &TenantId) -> SecretHash {
    SecretHash::of(&format!("marker:{tenant}|{subject}"))
}

#[cfg(test)]
mod tests;
