//! The state machine. Commands carry their time in Unix seconds, and can be repeated if their reply was lost.

use crate::credentials::creator::CreatorId;
use crate::credentials::purpose::CredentialKind;
use crate::credentials::record::{CredentialRecord, GroupMapping};
use crate::credentials::scope::AccessScope;
use crate::credentials::secret::SecretHash;
use crate::credentials::stored_record::CredentialRecordChange::{self, Current, Former};
use crate::state::collections::{OrdMap, map_changes, set_in_map, value_change};
use crate::state::{ControlPart, FeatureVersion};
use model::{Role, TenantId};
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use std::collections::BTreeMap;
use tenancy::TenantRight;

const RECORD_JSON_BYTES: u64 = 300;
/// Every member keeps a copy of the state, so each kind of record is limited.
const MAX_RECORDS: usize = 20_000;
const MAX_TOKENS_PER_TENANT: usize = 100;
/// A further session replaces the person's oldest one.
const MAX_SESSIONS_PER_PERSON: usize = 50;
/// How long expired tokens stay before [`FeatureVersion::KEPT_TOKENS`].
const EXPIRED_TOKEN_SECONDS: u64 = 7 * 86_400;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CredentialCommand {
    /// Stores the record and uses up the proof, or does neither.
    Create {
        record: Box<CredentialRecord>,
        proof: Option<SingleUseProof>,
    },
    Revoke {
        id: String,
    },
    /// Revokes a record. Its person passes to the invitation, if that is still open and has none.
    Replace {
        id: String,
        invitation_id: String,
    },
    RecordUse {
        ids: Vec<String>,
        now: u64,
    },
    /// `None` removes the group.
    SetGroup {
        name: String,
        mapping: Option<GroupMapping>,
    },
    /// Gives a record other rights, if it still has those `before`.
    SetScope {
        id: String,
        before: AccessScope,
        scope: AccessScope,
    },
    /// Takes a tenant out of all records and groups that name it.
    EndAccess {
        tenant: TenantId,
    },
    /// `None` removes the limits of a tenant.
    SetLimits {
        limits: BTreeMap<TenantId, Option<StoredLimits>>,
    },
}

/// The limits of a tenant that differ from the defaults, as in the settings.
pub type StoredLimits = serde_json::Map<String, serde_json::Value>;

/// A sign-in link or a platform's token, which starts at most one session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SingleUseProof {
    pub hash: SecretHash,
    /// When members stop accepting it anyway.
    pub expires: u64,
}

pub type CredentialReply = Result<(), CredentialError>;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum CredentialError {
    #[error("this link or token was already used to sign in")]
    AlreadyUsed,
    #[error("tenant {0} has {MAX_TOKENS_PER_TENANT} tokens, which is the limit; revoke one first")]
    TenantFull(TenantId),
    #[error("there are {MAX_RECORDS} of these, which is the limit; remove one first")]
    Full,
    #[error("the cluster does not know this right or command yet; upgrade all members, and start all ingesters")]
    UnknownCommand,
    #[error("their access was changed at the same time")]
    Changed,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CredentialState {
    /// Rises with every command.
    pub version: u64,
    /// By id.
    pub records: OrdMap<String, CredentialRecord>,
    pub groups: OrdMap<String, GroupMapping>,
    /// From project files. They are here because every member has a copy of this part.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub limits: OrdMap<TenantId, StoredLimits>,
    used_proofs: Vec<SingleUseProof>,
    /// How often each tenant was removed.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    generations: OrdMap<TenantId, u64>,
    /// Removed tokens that have no chain of creators, by id and without their hashes. What they have created has no
    /// chain either, and is traced through them. Only older releases have added such tokens, which bounds their number.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    former_tokens: OrdMap<String, CredentialRecord>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CredentialChange {
    Record(CredentialRecordChange),
    Group(String, Option<GroupMapping>),
    Limits(TenantId, Option<StoredLimits>),
    UsedProofs(Vec<SingleUseProof>),
    Generation(TenantId, Option<u64>),
    Version(u64),
}

impl CredentialCommand {
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    fn min_version(&self) -> FeatureVersion {
        let scope = match self {
            CredentialCommand::Create { record, .. } => &record.scope,
            CredentialCommand::SetGroup { mapping: Some(mapping), .. } => &mapping.scope,
            CredentialCommand::Replace { .. } => return FeatureVersion::DOCUMENTS,
            CredentialCommand::SetScope { .. }
            | CredentialCommand::EndAccess { .. }
            | CredentialCommand::SetLimits { .. } => {
                return FeatureVersion::PROJECT_FILES;
            }
            _ => return FeatureVersion::INITIAL,
        };
        if scope.rights.contains(&TenantRight::Edit) { FeatureVersion::EDIT_RIGHT } else { FeatureVersion::INITIAL }
    }
}

impl CredentialState {
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// Members drop what they have in memory about these tenants.
    pub fn tenants_removed_since<'a>(&'a self, older: &'a CredentialState) -> impl Iterator<Item = TenantId> + 'a {
        map_changes(&older.generations, &self.generations).filter_map(|(tenant, number)| number.map(|_| tenant))
    }

    /// Finds a record to trace its creators. It may be revoked.
    pub fn find_creator(&self, id: &str) -> Option<&CredentialRecord> {
        self.records.get(id).or_else(|| self.former_tokens.get(id))
    }

    fn apply(&mut self, command: CredentialCommand, features: FeatureVersion) -> CredentialReply {
        // An older replica cannot parse such a command, so it does not count it either.
        if features < command.min_version() {
            return Err(CredentialError::UnknownCommand);
        }

        self.version += 1;
        match command {
            CredentialCommand::Create { record, proof } => self.create(*record, proof, features)?,
            CredentialCommand::Revoke { id } => self.remove_record(&id, features),
            CredentialCommand::Replace { id, invitation_id } => self.replace_record(&id, &invitation_id, features),
            CredentialCommand::RecordUse { ids, now } => {
                for id in ids {
                    if let Some(record) = self.records.get_mut(&id) {
                        record.last_used = Some(now);
                    }
                }
            }
            CredentialCommand::SetGroup { name, mapping: None } => drop(self.groups.remove(&name)),
            CredentialCommand::SetGroup { name, mapping: Some(mapping) } => {
                if self.groups.len() >= MAX_RECORDS && !self.groups.contains_key(&name) {
                    return Err(CredentialError::Full);
                }
                self.groups.insert(name, mapping);
            }
            CredentialCommand::SetScope { id, before, scope } => {
                // A commit can be repeated.
                let is_expected = |record: &&mut CredentialRecord| record.scope == before || record.scope == scope;
                self.records.get_mut(&id).filter(is_expected).ok_or(CredentialError::Changed)?.scope = scope.clone();
            }
            CredentialCommand::EndAccess { tenant } => self.end_access(&tenant),
            CredentialCommand::SetLimits { limits } => self.set_limits(limits),
        }
        Ok(())
    }

    fn create(
        &mut self,
        mut record: CredentialRecord,
        proof: Option<SingleUseProof>,
        features: FeatureVersion,
    ) -> CredentialReply {
        if self.records.contains_key(&record.id) {
            return Ok(());
        }
        if proof.is_some_and(|proof| self.used_proofs.iter().any(|used| used.hash == proof.hash)) {
            return Err(CredentialError::AlreadyUsed);
        }
        // An older replica ignores the field.
        if features < FeatureVersion::CREATOR_CHAINS {
            record.creators = None;
        }

        // Expired tokens stay while there is room. The time is that of one member, whose clock may be wrong, and lists
        // and errors can then explain why an agent is refused.
        let token_grace_seconds =
            if features >= FeatureVersion::KEPT_TOKENS { u64::MAX } else { EXPIRED_TOKEN_SECONDS };
        self.remove_expired(record.created, token_grace_seconds, features);
        if self.make_room(&record).is_err() {
            self.remove_expired(record.created, 0, features);
            self.make_room(&record)?;
        }
        self.used_proofs.extend(proof);
        self.records.insert(record.id.clone(), record);
        Ok(())
    }

    fn end_access(&mut self, tenant: &TenantId) {
        remove_from_scopes(&mut self.records, tenant, |record| &mut record.scope);
        remove_from_scopes(&mut self.former_tokens, tenant, |record| &mut record.scope);
        remove_from_scopes(&mut self.groups, tenant, |mapping| &mut mapping.scope);
    }

    fn set_limits(&mut self, limits: BTreeMap<TenantId, Option<StoredLimits>>) {
        for (tenant, own) in limits {
            set_in_map(&mut self.limits, tenant, own);
        }
    }

    fn replace_record(&mut self, id: &str, invitation_id: &str, features: FeatureVersion) {
        let identity = self.records.get(id).and_then(CredentialRecord::identity);
        self.remove_record(id, features);
        if let Some(invitation) = self.records.get_mut(invitation_id)
            && invitation.first_key.is_none()
        {
            invitation.first_key = identity;
        }
    }

    fn remove_record(&mut self, id: &str, features: FeatureVersion) {
        let Some(record) = self.records.remove(id) else { return };
        if features >= FeatureVersion::CREATOR_CHAINS
            && record.kind() == CredentialKind::Token
            && record.creators.is_none()
        {
            self.former_tokens.insert(id.to_owned(), CredentialRecord { hash: SecretHash::of(""), ..record });
        }
    }

    fn remove_expired(&mut self, now: u64, token_grace_seconds: u64, features: FeatureVersion) {
        self.used_proofs.retain(|proof| now <= proof.expires);
        for record in self.records.clone().values() {
            let grace = if record.kind() == CredentialKind::Token { token_grace_seconds } else { 0 };
            if record.expires.is_some_and(|expires| now > expires.saturating_add(grace)) {
                self.remove_record(&record.id, features);
            }
        }
    }

    fn make_room(&mut self, new: &CredentialRecord) -> CredentialReply {
        let same_kind = || self.records.values().filter(|record| record.kind() == new.kind());
        // The administrator must be able to get in, in order to revoke others.
        if same_kind().count() >= MAX_RECORDS && !new.scope.admin {
            return Err(CredentialError::Full);
        }
        let mut token_counts: BTreeMap<&TenantId, usize> = BTreeMap::new();
        for tenant in same_kind().flat_map(|record| record.scope.tenants.intersection(&new.scope.tenants)) {
            *token_counts.entry(tenant).or_default() += 1;
        }
        if let Some((tenant, _)) = token_counts.into_iter().find(|(_, count)| *count >= MAX_TOKENS_PER_TENANT) {
            return Err(CredentialError::TenantFull(tenant.clone()));
        }
        let own = || same_kind().filter(|record| record.purpose == new.purpose);
        if new.kind() == CredentialKind::Session
            && own().count() >= MAX_SESSIONS_PER_PERSON
            && let Some(oldest) = own().min_by_key(|record| record.created).map(|record| record.id.clone())
        {
            self.records.remove(&oldest);
        }
        Ok(())
    }
}

impl ControlPart for CredentialState {
    const TAG: u8 = 5;
    const NAME: &str = "credentials";
    const READERS: &[Role] = &Role::ALL;
    const IS_ESSENTIAL: bool = true;

    type Change = CredentialChange;

    /// Only the role that serves sign-in can create credentials.
    fn may_commit(role: Role, command: &[u8]) -> bool {
        role == Role::Querier || matches!(serde_json::from_slice(command), Ok(CredentialCommand::RecordUse { .. }))
    }

    /// Returns a [`CredentialReply`] as JSON.
    fn apply_command(&mut self, command: &[u8], features: FeatureVersion) -> Vec<u8> {
        let command = serde_json::from_slice(command).map_err(|_| CredentialError::UnknownCommand);
        serde_json::to_vec(&command.and_then(|command| self.apply(command, features))).unwrap_or_default()
    }

    fn version(&self) -> u64 {
        self.version
    }

    fn changes_since<'a>(&'a self, older: &'a CredentialState) -> impl Iterator<Item = CredentialChange> + Send + 'a {
        let records = map_changes(&older.records, &self.records);
        let groups = map_changes(&older.groups, &self.groups);
        let generations = map_changes(&older.generations, &self.generations);
        let former_tokens = map_changes(&older.former_tokens, &self.former_tokens);
        (records.map(|(id, record)| CredentialChange::Record(Current(id, record.map(Box::new)))))
            .chain(groups.map(|(name, mapping)| CredentialChange::Group(name, mapping)))
            .chain(map_changes(&older.limits, &self.limits).map(|(tenant, own)| CredentialChange::Limits(tenant, own)))
            .chain(generations.map(|(tenant, number)| CredentialChange::Generation(tenant, number)))
            .chain(former_tokens.map(|(id, record)| CredentialChange::Record(Former(id, record.map(Box::new)))))
            .chain(value_change(&older.used_proofs, &self.used_proofs).map(CredentialChange::UsedProofs))
            .chain(value_change(&older.version, &self.version).map(CredentialChange::Version))
    }

    fn apply_change(&mut self, change: CredentialChange) {
        match change {
            CredentialChange::Record(Current(id, record)) => {
                set_in_map(&mut self.records, id, record.map(|boxed| *boxed));
            }
            CredentialChange::Record(Former(id, record)) => {
                set_in_map(&mut self.former_tokens, id, record.map(|boxed| *boxed));
            }
            CredentialChange::Group(name, mapping) => drop(set_in_map(&mut self.groups, name, mapping)),
            CredentialChange::Limits(tenant, own) => drop(set_in_map(&mut self.limits, tenant, own)),
            CredentialChange::UsedProofs(proofs) => self.used_proofs = proofs,
            CredentialChange::Generation(tenant, number) => drop(set_in_map(&mut self.generations, tenant, number)),
            CredentialChange::Version(version) => self.version = version,
        }
    }

    /// Tokens and groups of several tenants keep the others.
    fn remove_tenant(&mut self, tenant: &TenantId) {
        self.version += 1;
        *self.generations.entry(tenant.clone()).or_default() += 1;
        self.limits.remove(tenant);
        self.end_access(tenant);
    }

    fn size_bytes(&self) -> u64 {
        let count = self.records.len() + self.former_tokens.len() + self.groups.len() + self.limits.len();
        let chains = self.records.values().filter_map(|record| record.creators.as_deref());
        count as u64 * RECORD_JSON_BYTES + chains.flatten().map(CreatorId::size_bytes).sum::<usize>() as u64
    }

    fn has_saved_changes(&self, copied: &CredentialState) -> bool {
        self.changes_since(copied).any(|change| match change {
            CredentialChange::Version(_) => false,
            CredentialChange::Record(Current(id, Some(record))) => copied
                .records
                .get(&id)
                .is_none_or(|before| *before != CredentialRecord { last_used: before.last_used, ..*record }),
            _ => true,
        })
    }

    /// The commands that create all tokens, groups and limits again. Sessions and sign-in links are left out.
    fn encode_backup(&self) -> serde_json::Result<Box<RawValue>> {
        let tokens = self.records.values().filter(|record| record.kind() == CredentialKind::Token);
        let tokens = tokens.map(|record| CredentialCommand::Create { record: Box::new(record.clone()), proof: None });
        let groups = self.groups.clone().into_iter();
        let groups = groups.map(|(name, mapping)| CredentialCommand::SetGroup { name, mapping: Some(mapping) });
        let mut commands = Vec::from_iter(tokens.chain(groups));
        for (id, record) in self.former_tokens.clone() {
            commands.push(CredentialCommand::Create { record: Box::new(record), proof: None });
            commands.push(CredentialCommand::Revoke { id });
        }
        if !self.limits.is_empty() {
            let limits = self.limits.clone().into_iter().map(|(tenant, own)| (tenant, Some(own))).collect();
            commands.push(CredentialCommand::SetLimits { limits });
        }
        to_raw_value(&commands)
    }

    fn decode_backup(json: &[u8], _: u64) -> serde_json::Result<CredentialState> {
        let mut state = CredentialState::default();
        for command in serde_json::from_slice::<Vec<CredentialCommand>>(json)? {
            state.version += 1;
            match command {
                CredentialCommand::Create { record, .. } => drop(state.records.insert(record.id.clone(), *record)),
                CredentialCommand::SetGroup { name, mapping } => drop(set_in_map(&mut state.groups, name, mapping)),
                CredentialCommand::Revoke { id } => state.remove_record(&id, FeatureVersion::CREATOR_CHAINS),
                CredentialCommand::SetLimits { limits } => state.set_limits(limits),
                _ => return Err(serde::de::Error::custom("a backup has only tokens, groups and limits")),
            }
        }
        Ok(state)
    }
}

/// Also removes the entries that have no other tenant.
fn remove_from_scopes<T: Clone>(
    entries: &mut OrdMap<String, T>,
    tenant: &TenantId,
    scope: fn(&mut T) -> &mut AccessScope,
) {
    for (key, mut entry) in entries.clone() {
        let tenants = &mut scope(&mut entry).tenants;
        if tenants.remove(tenant) {
            let has_others = !tenants.is_empty();
            set_in_map(entries, key, has_others.then_some(entry));
        }
    }
}

#[cfg(test)]
mod tests;
