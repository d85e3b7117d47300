//! The text of an encrypted document: `encrypted:FORMAT:KEY_ID:PAYLOAD`. Only rulers have the keys.

use std::fmt;

/// No plain configuration begins like this, because those are JSON objects.
const PREFIX: &str = "encrypted:";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DocumentEnvelope<'a> {
    /// Says how to decrypt the payload.
    pub format: &'a str,
    pub key_id: &'a str,
    pub payload: &'a str,
}

impl DocumentEnvelope<'_> {
    /// Returns `None` for a plain text. The fields that a damaged envelope lacks are empty.
    pub fn parse(text: &str) -> Option<DocumentEnvelope<'_>> {
        let mut fields = text.strip_prefix(PREFIX)?.splitn(3, ':');
        let mut next = || fields.next().unwrap_or_default();
        Some(DocumentEnvelope { format: next(), key_id: next(), payload: next() })
    }
}

impl fmt::Display for DocumentEnvelope<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}{}:{}:{}", self.format, self.key_id, self.payload)
    }
}
