//! The names of credentials in messages, and the hashes that keep a secret to its purpose.

use control::credentials::{CredentialPurpose, CredentialRecord, SecretHash, SecretToken};

/// What the record is, in a word.
pub fn credential_noun(record: &CredentialRecord) -> String {
    match record.purpose {
        CredentialPurpose::Invitation { .. } => "invitation".into(),
        CredentialPurpose::PersonKey { .. } => "person".into(),
        CredentialPurpose::SentryKey { .. } => "Sentry key".into(),
        _ => record.kind().to_string(),
    }
}

/// For errors and audit lines, such as `person Ada (3f9c0a1b2d4e5f60)`.
pub fn credential_name(record: &CredentialRecord) -> String {
    format!("{} {} ({})", credential_noun(record), record.name, record.id)
}

/// Differs from the hash of every well-formed token, so that an invitation is never taken for a sign-in link.
pub fn invitation_hash(secret: &SecretToken) -> SecretHash {
    SecretHash::of(&format!("invitation:{}", secret.expose()))
}

/// Differs from the hash of every well-formed token, so that no other route accepts a Sentry key.
pub fn sentry_key_hash(secret: &SecretToken) -> SecretHash {
    SecretHash::of(&format!("sentry:{}", secret.expose()))
}
