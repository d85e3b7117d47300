//! The JSON of a record in commands, snapshots, copies and backups. No other code knows this shape.
//!
//! It has no field for the purpose. A mark at the start of `created_by` stands for it, and an invitation has its proof in
//! `groups`. All releases store this shape, so replicas of different releases reach the same state.

use crate::credentials::creator::CreatorChain;
use crate::credentials::purpose::{CredentialKind, CredentialPurpose, InviterProof, LOCAL_OWNER};
use crate::credentials::record::{CredentialRecord, FirstKey};
use crate::credentials::scope::AccessScope;
use crate::credentials::secret::SecretHash;
use serde::{Deserialize, Serialize};
use serde_json::json;

const INVITATION_MARK: &str = "invited by ";
const PERSON_MARK: &str = "invitation ";
const PERSON_SEPARATOR: &str = " of ";
const TOKEN_SESSION_MARK: &str = "token:";
const SENTRY_KEY_MARK: &str = "DSN by ";
const FORMER_TOKEN_MARK: &str = "former_token:";

#[derive(Serialize, Deserialize)]
pub(super) struct StoredCredential {
    kind: CredentialKind,
    id: String,
    hash: SecretHash,
    name: String,
    scope: AccessScope,
    groups: Vec<String>,
    created_by: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    creators: Option<CreatorChain>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    first_key: Option<FirstKey>,
    created: u64,
    expires: Option<u64>,
    last_used: Option<u64>,
}

impl From<StoredCredential> for CredentialRecord {
    fn from(stored: StoredCredential) -> CredentialRecord {
        let purpose = decode_purpose(stored.kind, &stored.created_by, &stored.groups);
        let is_invitation = matches!(purpose, CredentialPurpose::Invitation { .. });
        let groups = if is_invitation { Vec::new() } else { stored.groups };
        let StoredCredential { id, hash, name, scope, creators, first_key, created, expires, last_used, .. } = stored;
        CredentialRecord { purpose, id, hash, name, scope, groups, creators, first_key, created, expires, last_used }
    }
}

impl From<CredentialRecord> for StoredCredential {
    fn from(record: CredentialRecord) -> StoredCredential {
        let kind = record.kind();
        let created_by = encode_purpose(&record.purpose);
        let groups = match record.purpose {
            CredentialPurpose::Invitation { proof: InviterProof::LocalOwner, .. } => vec![LOCAL_OWNER.into()],
            CredentialPurpose::Invitation { proof: InviterProof::Credential(hash), .. } => vec![hash.into()],
            CredentialPurpose::Invitation { proof: InviterProof::Missing, .. } => Vec::new(),
            _ => record.groups,
        };
        let CredentialRecord { id, hash, name, scope, creators, first_key, created, expires, last_used, .. } = record;
        StoredCredential {
            kind,
            id,
            hash,
            name,
            scope,
            groups,
            created_by,
            creators,
            first_key,
            created,
            expires,
            last_used,
        }
    }
}

/// An id with its record, or with `None` for a removal.
type RecordById = (String, Option<Box<CredentialRecord>>);

/// In JSON, the change of a former token is a removal whose id has a mark and the change.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(from = "RecordById", into = "RecordById")]
pub enum CredentialRecordChange {
    Current(String, Option<Box<CredentialRecord>>),
    Former(String, Option<Box<CredentialRecord>>),
}

impl From<RecordById> for CredentialRecordChange {
    fn from((id, record): RecordById) -> CredentialRecordChange {
        match id.strip_prefix(FORMER_TOKEN_MARK).and_then(|json| serde_json::from_str(json).ok()) {
            Some((id, former)) => CredentialRecordChange::Former(id, former),
            None => CredentialRecordChange::Current(id, record),
        }
    }
}

impl From<CredentialRecordChange> for RecordById {
    fn from(change: CredentialRecordChange) -> RecordById {
        match change {
            CredentialRecordChange::Current(id, record) => (id, record),
            CredentialRecordChange::Former(id, record) => (format!("{FORMER_TOKEN_MARK}{}", json!([id, record])), None),
        }
    }
}

fn encode_purpose(purpose: &CredentialPurpose) -> String {
    match purpose {
        CredentialPurpose::LocalOwner(_) => LOCAL_OWNER.into(),
        CredentialPurpose::SentryKey { creator } => format!("{SENTRY_KEY_MARK}{creator}"),
        CredentialPurpose::Invitation { inviter, .. } => format!("{INVITATION_MARK}{inviter}"),
        CredentialPurpose::PersonKey { invitation_id, inviter } => {
            format!("{PERSON_MARK}{invitation_id}{PERSON_SEPARATOR}{inviter}")
        }
        CredentialPurpose::TokenSession(hash) => format!("{TOKEN_SESSION_MARK}{}", String::from(*hash)),
        // These two have no mark. A space keeps a text that begins like one from being read as another purpose.
        CredentialPurpose::Token { creator: text } | CredentialPurpose::ProviderSession { subject: text } => {
            if decode_purpose(purpose.kind(), text, &[]) == *purpose {
                text.clone()
            } else {
                format!(" {text}")
            }
        }
    }
}

fn decode_purpose(kind: CredentialKind, created_by: &str, groups: &[String]) -> CredentialPurpose {
    if created_by == LOCAL_OWNER {
        return CredentialPurpose::LocalOwner(kind);
    }
    match kind {
        CredentialKind::Link => {
            let inviter = created_by.strip_prefix(INVITATION_MARK).unwrap_or(created_by).into();
            CredentialPurpose::Invitation { inviter, proof: decode_proof(groups) }
        }
        CredentialKind::Token => {
            if let Some(creator) = created_by.strip_prefix(SENTRY_KEY_MARK) {
                return CredentialPurpose::SentryKey { creator: creator.into() };
            }
            match created_by.strip_prefix(PERSON_MARK).and_then(|text| text.split_once(PERSON_SEPARATOR)) {
                Some((id, inviter)) => {
                    CredentialPurpose::PersonKey { invitation_id: id.into(), inviter: inviter.into() }
                }
                None => CredentialPurpose::Token { creator: created_by.into() },
            }
        }
        CredentialKind::Session => match created_by.strip_prefix(TOKEN_SESSION_MARK).and_then(parse_hash) {
            Some(hash) => CredentialPurpose::TokenSession(hash),
            None => CredentialPurpose::ProviderSession { subject: created_by.into() },
        },
    }
}

fn decode_proof(groups: &[String]) -> InviterProof {
    match groups.first() {
        None => InviterProof::Missing,
        Some(text) if text == LOCAL_OWNER => InviterProof::LocalOwner,
        // No credential has the hash of an empty text.
        Some(text) => InviterProof::Credential(parse_hash(text).unwrap_or_else(|| SecretHash::of(""))),
    }
}

fn parse_hash(text: &str) -> Option<SecretHash> {
    SecretHash::try_from(text.to_owned()).ok()
}

#[cfg(test)]
mod tests {
    use super::CredentialPurpose::{
        Invitation, LocalOwner, PersonKey, ProviderSession, SentryKey, Token, TokenSession,
    };
    use super::*;
    use serde_json::{Value, from_value};
    use std::mem::discriminant;

    fn stored_json(kind: &str, created_by: &str, groups: &[&str]) -> Value {
        json!({
            "kind": kind, "id": "1", "hash": SecretHash::of("1"), "name": "a", "scope": AccessScope::default(),
            "groups": groups, "created_by": created_by, "created": 0, "expires": null, "last_used": null,
        })
    }

    /// Releases have stored these texts.
    #[test]
    fn stored_records_get_their_purpose_and_are_written_unchanged() {
        let hash = SecretHash::of("abc");
        let hex = String::from(hash);
        let joan = "person Joan of Arc (2)";
        let invited = "invited by person Joan of Arc (2)";
        let key = PersonKey { invitation_id: "1".into(), inviter: joan.into() };
        for (kind, created_by, groups, purpose) in [
            ("link", invited, &[][..], Invitation { inviter: joan.into(), proof: InviterProof::Missing }),
            ("link", invited, &[LOCAL_OWNER], Invitation { inviter: joan.into(), proof: InviterProof::LocalOwner }),
            ("link", invited, &[&hex], Invitation { inviter: joan.into(), proof: InviterProof::Credential(hash) }),
            ("link", "owner of the data folder", &[], LocalOwner(CredentialKind::Link)),
            ("token", "owner of the data folder", &[], LocalOwner(CredentialKind::Token)),
            ("token", "invitation 1 of person Joan of Arc (2)", &[], key),
            ("token", "DSN by person Joan of Arc (2)", &[], SentryKey { creator: joan.into() }),
            ("token", "token invitation 1 of 2 (3)", &[], Token { creator: "token invitation 1 of 2 (3)".into() }),
            ("session", &format!("token:{hex}"), &[], TokenSession(hash)),
            ("session", "oidc:ada", &["web"], ProviderSession { subject: "oidc:ada".into() }),
        ] {
            let stored = stored_json(kind, created_by, groups);
            let record: CredentialRecord = from_value(stored.clone()).expect("a record");
            assert_eq!(record.purpose, purpose);
            assert!(kind == "session" || record.groups.is_empty(), "a proof is not a group");
            assert_eq!(json!(record), stored);
        }
    }

    #[test]
    fn stored_changes_are_told_apart_and_written_unchanged() {
        let record = stored_json("token", "", &[]);
        let former = format!("former_token:{}", json!(["1", record]));
        for (stored, is_former) in
            [(json!(["1", record]), false), (json!(["1", null]), false), (json!([former, null]), true)]
        {
            let change: CredentialRecordChange = from_value(stored.clone()).expect("a change");
            assert_eq!(matches!(change, CredentialRecordChange::Former(..)), is_former, "{stored}");
            assert_eq!(json!(change), stored);
        }
    }

    #[test]
    fn no_text_changes_the_purpose() {
        let base: CredentialRecord = from_value(stored_json("token", "", &[])).expect("a record");
        let of_token = format!("token:{}", String::from(base.hash));
        for text in [LOCAL_OWNER, "invited by Ada", "invitation 1 of Ada", "DSN by Ada", &of_token, ""] {
            for purpose in [
                Token { creator: text.into() },
                SentryKey { creator: text.into() },
                Invitation { inviter: text.into(), proof: InviterProof::Missing },
                PersonKey { invitation_id: "1".into(), inviter: text.into() },
                ProviderSession { subject: text.into() },
            ] {
                let written = CredentialRecord { purpose, name: text.into(), ..base.clone() };
                let read: CredentialRecord = from_value(json!(written)).expect("a record");
                assert_eq!(discriminant(&read.purpose), discriminant(&written.purpose), "{written:?}");
                assert_eq!(json!(read), json!(written));
            }
        }
    }
}
