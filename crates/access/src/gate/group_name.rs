//! The prefixes that keep the groups of different issuers apart, and which names mean the same group.

use std::borrow::Cow;

/// Separates the platform's subjects from the identity provider's groups, so neither can claim the other's rights.
pub const PLATFORM_PREFIX: &str = "platform:";
/// The same for GitHub's organisations and teams, if GitHub is set up.
pub const GITHUB_PREFIX: &str = "github:";
/// Keeps the subjects of the identity provider apart from those of the other two.
pub const OIDC_PREFIX: &str = "oidc:";

pub fn is_github_group(name: &str) -> bool {
    name.get(..GITHUB_PREFIX.len()).is_some_and(|prefix| prefix.eq_ignore_ascii_case(GITHUB_PREFIX))
}

/// Equal for all spellings of a group. Only GitHub ignores letter case.
pub fn group_key(name: &str) -> Cow<'_, str> {
    if is_github_group(name) { name.to_ascii_lowercase().into() } else { name.into() }
}
