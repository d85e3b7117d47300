//! Passwords, tokens and certificates in a configuration.

use crate::error::OutboundError;
use std::fmt;
use std::path::PathBuf;

/// What Alertmanager prints in place of a secret, and reads again.
pub const HIDDEN_SECRET: &str = "<secret>";

/// The value of a key `NAME`, or the file that `NAME_file` names.
#[derive(Clone, PartialEq, Eq)]
pub enum SecretSource {
    Text(String),
    File(PathBuf),
    /// The configuration has [`HIDDEN_SECRET`] for the key with this name.
    Hidden(String),
}

impl SecretSource {
    /// Reads a file again each time, since secrets are rotated.
    pub async fn read(&self) -> Result<String, OutboundError> {
        let SecretSource::File(path) = self else { return self.read_blocking() };
        let source = self.clone();
        let read = tokio::task::spawn_blocking(move || source.read_blocking()).await;
        read.map_err(|error| OutboundError::File { path: path.clone(), error: error.into() })?
    }

    pub fn read_blocking(&self) -> Result<String, OutboundError> {
        match self {
            SecretSource::Text(text) => Ok(text.clone()),
            SecretSource::Hidden(name) => Err(OutboundError::HiddenSecret(name.clone())),
            SecretSource::File(path) => match std::fs::read(path) {
                // The comments in a bundle of certificates can have any encoding.
                Ok(bytes) => Ok(String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').trim().to_owned()),
                Err(error) => Err(OutboundError::File { path: path.clone(), error }),
            },
        }
    }
}

impl Default for SecretSource {
    fn default() -> SecretSource {
        SecretSource::Text(String::new())
    }
}

impl fmt::Debug for SecretSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SecretSource::File(path) => path.fmt(f),
            SecretSource::Text(_) | SecretSource::Hidden(_) => f.write_str("<hidden>"),
        }
    }
}
