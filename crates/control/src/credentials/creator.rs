//! The entries in the chain of creators of a credential or a public link.

use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Everyone and everything through which access was passed on, from the origin to the direct creator.
pub type CreatorChain = Arc<[CreatorId]>;

const ENTRY_JSON_BYTES: usize = 40;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CreatorId {
    /// `id` is that of an invited person's first key, or the subject at a provider. `name` is kept so that a removed
    /// person can still be looked up. It relates nothing.
    Person { id: String, name: String },
    /// The id of a token, session or invitation, or `access.tokens.NAME` for a token of the settings.
    Credential(String),
    /// Creators that a release without chains has forgotten.
    Unknown,
}

impl CreatorId {
    pub fn id(&self) -> Option<&str> {
        match self {
            CreatorId::Person { id, .. } | CreatorId::Credential(id) => Some(id),
            CreatorId::Unknown => None,
        }
    }

    pub fn is_person(&self) -> bool {
        matches!(self, CreatorId::Person { .. })
    }

    /// An estimate of the stored size.
    pub fn size_bytes(&self) -> usize {
        match self {
            CreatorId::Person { name, .. } => ENTRY_JSON_BYTES + name.len(),
            CreatorId::Credential(_) | CreatorId::Unknown => ENTRY_JSON_BYTES,
        }
    }
}
