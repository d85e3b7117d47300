//! What a credential is, and who stands behind it.

use crate::credentials::secret::SecretHash;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Describes whoever requests a credential on the server's machine.
pub const LOCAL_OWNER: &str = "owner of the data folder";

/// A secret is accepted only where its kind belongs: in `Authorization`, in the cookie, or to start a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CredentialKind {
    Token,
    Session,
    Link,
}

/// The texts `creator` and `inviter` are for lists, such as `token ci (2) for person Ada (1)`. A record has the ids in
/// its chain of creators.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CredentialPurpose {
    /// A login token, a sign-in link or its session, for the owner of the data folder.
    LocalOwner(CredentialKind),
    /// A token for a program.
    Token { creator: String },
    /// The key of a DSN. The name of the record is the application for which it sends.
    SentryKey { creator: String },
    /// Can be exchanged once for a person's key. `inviter` is the name of the credential that has made it.
    Invitation { inviter: String, proof: InviterProof },
    /// The token with which an invited person signs in.
    PersonKey { invitation_id: String, inviter: String },
    /// Has the rights of the token with this hash, and ends with it. Tokens of the settings have no id.
    TokenSession(SecretHash),
    /// `subject` is the unique id that an identity provider has for the person.
    ProviderSession { subject: String },
}

/// Identifies an inviter more exactly than its name, which a token of the settings keeps when its secret is replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InviterProof {
    /// The owner of the data folder, who keeps access when a login ends.
    LocalOwner,
    Credential(SecretHash),
    /// A stored invitation without a proof. The name alone decides.
    Missing,
}

impl CredentialPurpose {
    pub fn kind(&self) -> CredentialKind {
        match self {
            Self::LocalOwner(kind) => *kind,
            Self::Token { .. } | Self::SentryKey { .. } | Self::PersonKey { .. } => CredentialKind::Token,
            Self::Invitation { .. } => CredentialKind::Link,
            Self::TokenSession(_) | Self::ProviderSession { .. } => CredentialKind::Session,
        }
    }

    /// For lists and audit lines.
    pub fn creator_text(&self) -> &str {
        match self {
            Self::LocalOwner(_) => LOCAL_OWNER,
            Self::Token { creator } | Self::SentryKey { creator } => creator,
            Self::Invitation { inviter, .. } | Self::PersonKey { inviter, .. } => inviter,
            Self::TokenSession(_) => "its token",
            Self::ProviderSession { subject } => subject,
        }
    }

    pub fn is_local_owner(&self) -> bool {
        matches!(self, Self::LocalOwner(_))
    }

    /// `name` is that of a credential.
    pub fn is_invitation_by(&self, name: &str) -> bool {
        matches!(self, Self::Invitation { inviter, .. } if inviter == name)
    }

    /// The person of a session that an identity provider has vouched for.
    pub fn subject(&self) -> Option<&str> {
        match self {
            Self::ProviderSession { subject } => Some(subject),
            _ => None,
        }
    }
}

impl fmt::Display for CredentialKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            CredentialKind::Token => "token",
            CredentialKind::Session => "session",
            CredentialKind::Link => "sign-in link",
        })
    }
}
