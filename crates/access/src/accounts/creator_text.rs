//! The text that describes a creator, and its conversion to ids for entries that have no chain of creators.
//!
//! The text names a credential, and the first creator behind it: `token ci (2) for person Ada (1)`. Lists show it, and
//! entries before 0.3.0 have nothing else. Names can contain any text, so only the ids in parentheses count.

use crate::gate::{
    CONFIGURED_SOURCE, CredentialTable, GITHUB_PREFIX, OIDC_PREFIX, PLATFORM_PREFIX, configured_token_id,
};
use control::credentials::{CreatorId, CredentialPurpose, CredentialRecord, SecretToken};

const SEPARATOR: &str = " for ";
/// The session of a sign-in link, which only the owner of the data folder gets.
const OWNER_SESSION: &str = "session administrator (";

/// Returns the text for what the credential with this name creates.
pub fn describe_creator(table: &CredentialTable, name: &str) -> String {
    let stored = table.find_by_name(name).filter(|known| !known.is_configured);
    match stored.and_then(|known| describe_holder(&known.record)) {
        Some(holder) => format!("{name}{SEPARATOR}{holder}"),
        None => name.to_owned(),
    }
}

/// The person of a session, or the first creator in the text of a token.
pub fn describe_holder(record: &CredentialRecord) -> Option<String> {
    match &record.purpose {
        CredentialPurpose::ProviderSession { subject } => Some(format!("user {} ({subject})", record.name)),
        CredentialPurpose::Token { creator } => split_names(creator).pop().map(str::to_owned),
        _ => None,
    }
}

/// Returns the names in a text, that of the direct creator first. There is at least one.
///
/// A name that imitates the format yields a further entry, but hides no id.
pub fn split_names(text: &str) -> Vec<&str> {
    // A person has no holder, so the whole text is their name.
    if person_name(text).is_some() {
        return vec![text];
    }

    let mut names = Vec::new();
    let mut start = 0;
    for (end, _) in text.match_indices(SEPARATOR) {
        let name = &text[start..end];
        if split_id(name).is_some_and(|(_, id)| SecretToken::is_id(id)) {
            names.push(name);
            start = end + SEPARATOR.len();
        }
    }
    names.push(&text[start..]);
    names
}

/// Returns the creators that a text names, the direct one last. They begin with [`CreatorId::Unknown`] if the first
/// was a stored credential, and `is_known` denies its id.
pub fn parse_creators(text: &str, is_known: impl Fn(&str) -> bool) -> Vec<CreatorId> {
    let mut creators = Vec::new();
    for name in split_names(text).into_iter().rev() {
        let Some(creator) = parse_name(name) else { continue };
        let is_forgotten = creator.id().is_some_and(|id| SecretToken::is_id(id) && !is_known(id));
        if creators.is_empty() && is_forgotten && !name.starts_with(OWNER_SESSION) {
            creators.push(CreatorId::Unknown);
        }
        creators.push(creator);
    }
    creators
}

/// Reads one name, such as `person Ada (3f9c0a1b2d4e5f60)`. Releases have cut off the start of some.
pub fn parse_name(text: &str) -> Option<CreatorId> {
    let (head, id) = split_id(text)?;
    if let Some(name) = person_name(head) {
        return Some(CreatorId::Person { id: id.to_owned(), name: name.to_owned() });
    }
    if id == CONFIGURED_SOURCE {
        return Some(CreatorId::Credential(configured_token_id(head.strip_prefix("token ")?)));
    }
    Some(CreatorId::Credential(id.to_owned()))
}

pub fn has_form_of_id(name: &str) -> bool {
    let prefixes = [CONFIGURED_SOURCE, OIDC_PREFIX, GITHUB_PREFIX, PLATFORM_PREFIX];
    SecretToken::is_id(name) || prefixes.iter().any(|prefix| name.starts_with(prefix))
}

fn person_name(text: &str) -> Option<&str> {
    text.strip_prefix("person ").or_else(|| text.strip_prefix("user "))
}

/// Splits `person Ada (1)` into `person Ada` and `1`.
fn split_id(text: &str) -> Option<(&str, &str)> {
    let text = text.strip_suffix(')')?;
    let (head, id) = text.rsplit_once(" (")?;
    if SecretToken::is_id(id) || id == CONFIGURED_SOURCE {
        return Some((head, id));
    }

    // A subject can have parentheses of its own.
    for (at, opening) in text.rmatch_indices(" (") {
        let subject = &text[at + opening.len()..];
        if [OIDC_PREFIX, GITHUB_PREFIX, PLATFORM_PREFIX].iter().any(|prefix| subject.starts_with(prefix)) {
            return Some((&text[..at], subject));
        }
    }
    Some((head, id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_told_from_ids() {
        assert!(["access.tokens.root", "oidc:ada", "3f9c0a1b2d4e5f60"].into_iter().all(has_form_of_id));
        assert!(!["Ada", "Kim (contractor) for Example", "3f9c"].into_iter().any(has_form_of_id));
    }

    /// Releases have stored these texts. `<1>` stands for an id, which is known; `<9>` for one that is not.
    #[test]
    fn released_texts_yield_their_ids_whatever_the_names_are() {
        let expand = |text: &str| text.replace('<', "000000000000000").replace('>', "");
        for (text, expected) in [
            ("owner of the data folder", ""),
            ("person Ada (<1>)", "Ada=<1>"),
            ("person Kim (contractor) for Example (<1>)", "Kim (contractor) for Example=<1>"),
            ("person A (<2>) for B (<1>)", "A (<2>) for B=<1>"),
            ("token ci (<2>) for person Ada (<1>)", "Ada=<1>, <2>"),
            ("token ci (<2>) for Example (<1>)", "<1>, <2>"),
            ("token a (b) for for c (<2>) for person Ada (<1>)", "Ada=<1>, <2>"),
            ("token a (<3>) for for (<2>) for person Ada (<1>)", "Ada=<1>, <2>, <3>"),
            ("session a (b) for c (<9>) for user a (b) for c (oidc:x (y))", "a (b) for c=oidc:x (y), <9>"),
            ("user Eve (oidc:ada) (github:user:7)", "Eve (oidc:ada)=github:user:7"),
            ("token ci (<2>) for token lead (access.tokens)", "access.tokens.lead, <2>"),
            ("session administrator (<9>)", "<9>"),
            ("token ci (<9>) for person Ada (<1>)", "Ada=<1>, <9>"),
            ("token ci (<1>) for person Ada (<9>)", "?, Ada=<9>, <1>"),
        ] {
            let creators = parse_creators(&expand(text), |id| !id.ends_with('9'));
            let shown = creators.into_iter().map(|creator| match creator {
                CreatorId::Person { id, name } => format!("{name}={id}"),
                CreatorId::Credential(id) => id,
                CreatorId::Unknown => "?".into(),
            });
            assert_eq!(Vec::from_iter(shown).join(", "), expand(expected), "{text}");
        }
    }
}
