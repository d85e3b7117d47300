//! The error of checks of settings, limits and options.

use std::fmt::Display;

/// A value that has the right type and cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct InvalidSetting {
    /// The key or section, as a user writes it.
    pub key: String,
    /// The whole message.
    pub text: String,
}

impl InvalidSetting {
    /// The key begins a sentence: `compactor.fan_in is 1, it must be at least 2`.
    pub fn new(key: impl Display, rest: impl Display) -> InvalidSetting {
        InvalidSetting { key: key.to_string(), text: format!("{key} {rest}") }
    }

    /// The cause follows a colon: `http.tls.key: cannot read …`.
    pub fn because(key: impl Display, cause: impl Display) -> InvalidSetting {
        InvalidSetting { key: key.to_string(), text: format!("{key}: {cause}") }
    }

    /// Completes a key that is relative to `section`.
    pub fn within(self, section: impl Display) -> InvalidSetting {
        InvalidSetting { key: format!("{section}.{}", self.key), text: format!("{section}.{}", self.text) }
    }
}
