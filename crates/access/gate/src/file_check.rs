//! Checks the files of the section `access` without starting the gate.

use crate::providers::IdentityProviders;
use crate::settings::AccessSettings;

/// Reads the files that the settings name, and returns their problems.
pub fn check_access_files(settings: &AccessSettings) -> Vec<String> {
    let tokens = settings.tokens.iter().filter_map(|(name, token)| token.read_hash(name).err());
    tokens.chain(settings.oidc.read_client_secret().err()).chain(IdentityProviders::new(settings).err()).collect()
}
