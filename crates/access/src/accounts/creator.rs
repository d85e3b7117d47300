//! The text that says who made a token, a person's key or a public link.
//!
//! It names the credential, and the person behind it: `token ci (2) for person Ada (1)`. The person is therefore still
//! known when the sessions and tokens in between are gone.

use crate::accounts::issuing::LOCAL_OWNER;
use crate::gate::{CredentialPurpose, CredentialTable};
use control::credentials::{CredentialKind, CredentialRecord};

/// Returns the text for what the credential with this name makes.
pub fn describe_creator(table: &CredentialTable, name: &str) -> String {
    let stored = table.find_by_name(name).filter(|known| !known.is_configured);
    match stored.and_then(|known| find_holder(&known.record)) {
        Some(holder) => format!("{name} for {holder}"),
        None => name.to_owned(),
    }
}

/// The person of a session, or the first creator in the chain that has led to a token.
pub fn find_holder(record: &CredentialRecord) -> Option<String> {
    if record.created_by == LOCAL_OWNER || CredentialPurpose::of(record) != CredentialPurpose::Plain {
        return None;
    }
    match record.kind {
        CredentialKind::Session => Some(format!("user {} ({})", record.name, record.created_by)),
        CredentialKind::Token | CredentialKind::Link => split_creator(&record.created_by).last().map(str::to_owned),
    }
}

/// Returns the names in such a text, that of the credential first.
pub fn split_creator(text: &str) -> impl Iterator<Item = &str> {
    text.split_inclusive(") for ").map(|name| name.trim_end_matches(" for "))
}
