//! Tokens and groups of the settings.

use crate::gate::settings::{AccessSettings, ConfiguredToken};
use control::credentials::{CredentialPurpose, CredentialRecord, GroupMapping};
use std::collections::BTreeMap;

/// Stands where stored tokens have their id and their creator.
pub const CONFIGURED_SOURCE: &str = "access.tokens";

#[derive(Debug, Clone, Default, PartialEq)]
pub struct ConfiguredAccess {
    /// By name. A token whose file is gone or invalid is left out, which revokes it.
    pub tokens: BTreeMap<String, CredentialRecord>,
    pub groups: BTreeMap<String, GroupMapping>,
    pub problems: Vec<String>,
    /// `access.tokens` as it is written.
    pub token_settings: BTreeMap<String, ConfiguredToken>,
}

impl ConfiguredAccess {
    pub fn read(settings: &AccessSettings) -> ConfiguredAccess {
        let mut configured = ConfiguredAccess {
            groups: settings.groups.clone(),
            token_settings: settings.tokens.clone(),
            ..ConfiguredAccess::default()
        };
        for (name, token) in &settings.tokens {
            match read_token(name, token) {
                Ok(record) => drop(configured.tokens.insert(name.clone(), record)),
                Err(problem) => configured.problems.push(problem),
            }
        }
        configured
    }

    pub fn log_problems(&self) {
        self.problems.iter().for_each(|problem| tracing::error!(problem, "a token of the settings is not in effect"));
    }
}

/// Identifies a token of the settings as a creator.
pub fn configured_token_id(name: &str) -> String {
    format!("{CONFIGURED_SOURCE}.{name}")
}

fn read_token(name: &str, token: &ConfiguredToken) -> Result<CredentialRecord, String> {
    Ok(CredentialRecord {
        purpose: CredentialPurpose::Token { creator: CONFIGURED_SOURCE.into() },
        id: CONFIGURED_SOURCE.into(),
        hash: token.read_hash(name)?,
        name: name.to_owned(),
        scope: token.scope.clone(),
        groups: Vec::new(),
        creators: Some([].into()),
        first_key: None,
        created: 0,
        expires: token.expiry()?,
        last_used: None,
    })
}
