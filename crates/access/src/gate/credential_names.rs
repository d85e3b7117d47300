//! Invitations, invited people, sessions of tokens and Sentry keys, stored in records that every release reads.
//!
//! A new kind of record would make the replicas of older releases diverge, so `created_by` marks them. A release that
//! does not know the marks grants nothing more by them:
//!
//! | Purpose | Record | For an older release |
//! |---|---|---|
//! | invitation | a link with the hash of [`invitation_hash`] | no secret matches it |
//! | a person's key | a token | a token with the same rights |
//! | session of a token | a session without scope and groups | a session without rights |
//! | Sentry key | a token with the hash of [`sentry_key_hash`] | a token that no secret matches |

use control::credentials::{CredentialKind, CredentialRecord, SecretHash, SecretToken};

const INVITATION_MARK: &str = "invited by ";
const PERSON_MARK: &str = "invitation ";
const PERSON_SEPARATOR: &str = " of ";
const TOKEN_SESSION_MARK: &str = "token:";
const SENTRY_KEY_MARK: &str = "DSN by ";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CredentialPurpose<'a> {
    /// What the record's kind says.
    Plain,
    /// Can be exchanged once for a person's key.
    Invitation { inviter: &'a str },
    /// The token with which an invited person signs in.
    PersonKey { invitation_id: &'a str, inviter: &'a str },
    /// Has the rights of the token with this hash, and ends with it. Tokens of the settings have no id.
    TokenSession(SecretHash),
    /// The key of a DSN. The name of the record is the application for which it sends.
    SentryKey { creator: &'a str },
}

impl<'a> CredentialPurpose<'a> {
    pub fn of(record: &'a CredentialRecord) -> CredentialPurpose<'a> {
        Self::parse(record.kind, &record.created_by).unwrap_or(Self::Plain)
    }

    fn parse(kind: CredentialKind, created_by: &'a str) -> Option<CredentialPurpose<'a>> {
        match kind {
            CredentialKind::Link => Some(Self::Invitation { inviter: created_by.strip_prefix(INVITATION_MARK)? }),
            CredentialKind::Token => {
                if let Some(creator) = created_by.strip_prefix(SENTRY_KEY_MARK) {
                    return Some(Self::SentryKey { creator });
                }
                let (invitation_id, inviter) = created_by.strip_prefix(PERSON_MARK)?.split_once(PERSON_SEPARATOR)?;
                Some(Self::PersonKey { invitation_id, inviter })
            }
            CredentialKind::Session => {
                let hash = created_by.strip_prefix(TOKEN_SESSION_MARK)?;
                SecretHash::try_from(hash.to_owned()).ok().map(Self::TokenSession)
            }
        }
    }

    /// Writes this purpose into a record of the matching kind.
    pub fn mark(self, record: &mut CredentialRecord) {
        record.created_by = match self {
            Self::Plain => return,
            Self::Invitation { inviter } => format!("{INVITATION_MARK}{inviter}"),
            Self::PersonKey { invitation_id, inviter } => {
                format!("{PERSON_MARK}{invitation_id}{PERSON_SEPARATOR}{inviter}")
            }
            Self::TokenSession(hash) => format!("{TOKEN_SESSION_MARK}{}", String::from(hash)),
            Self::SentryKey { creator } => format!("{SENTRY_KEY_MARK}{creator}"),
        };
    }
}

/// What the record is, in a word.
pub fn credential_noun(record: &CredentialRecord) -> String {
    match CredentialPurpose::of(record) {
        CredentialPurpose::Invitation { .. } => "invitation".into(),
        CredentialPurpose::PersonKey { .. } => "person".into(),
        CredentialPurpose::SentryKey { .. } => "Sentry key".into(),
        CredentialPurpose::Plain | CredentialPurpose::TokenSession(_) => record.kind.to_string(),
    }
}

/// For errors and audit lines, such as `person Ada (3f9c0a1b2d4e5f60)`.
pub fn credential_name(record: &CredentialRecord) -> String {
    format!("{} {} ({})", credential_noun(record), record.name, record.id)
}

/// Differs from the hash of every well-formed token, so that no release takes an invitation for a sign-in link.
pub fn invitation_hash(secret: &SecretToken) -> SecretHash {
    SecretHash::of(&format!("invitation:{}", secret.expose()))
}

/// Differs from the hash of every well-formed token, so that no release accepts a Sentry key on another route.
pub fn sentry_key_hash(secret: &SecretToken) -> SecretHash {
    SecretHash::of(&format!("sentry:{}", secret.expose()))
}

#[cfg(test)]
mod tests {
    use super::CredentialPurpose::{Invitation, PersonKey, Plain, SentryKey, TokenSession};
    use super::*;
    use serde_json::json;

    /// Stored records have these texts, so they must not change.
    #[test]
    fn purposes_are_read_as_they_were_written() {
        let hash = SecretHash::of("abc");
        let inviter = "person Joan of Arc (2)";
        for (kind, created_by, purpose) in [
            ("link", "invited by person Joan of Arc (2)", Invitation { inviter }),
            ("token", "invitation 1 of person Joan of Arc (2)", PersonKey { invitation_id: "1", inviter }),
            ("session", &format!("token:{}", String::from(hash)), TokenSession(hash)),
            ("token", "DSN by person Joan of Arc (2)", SentryKey { creator: inviter }),
            ("link", "owner of the data folder", Plain),
            ("token", "token invitation 1 of 2 (3)", Plain),
            ("session", &format!("oidc:token:{}", String::from(hash)), Plain),
        ] {
            let record = json!({
                "kind": kind, "id": "1", "hash": hash, "name": "a", "scope": {}, "groups": [],
                "created_by": created_by, "created": 0,
            });
            let record: CredentialRecord = serde_json::from_value(record).expect("a record");
            assert_eq!(CredentialPurpose::of(&record), purpose);
            let mut marked = record.clone();
            purpose.mark(&mut marked);
            assert_eq!(marked, record);
        }
    }
}
