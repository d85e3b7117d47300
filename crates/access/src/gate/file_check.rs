//! Checks the files of the section `access` without starting the gate.

use crate::gate::providers::IdentityProviders;
use crate::gate::settings::AccessSettings;

/// Reads the files that the settings name, and returns their problems.
pub fn check_access_files(settings: &AccessSettings) -> Vec<String> {
    let tokens = settings.tokens.iter().filter_map(|(name, token)| token.read_hash(name).err());
    let secrets = [settings.oidc.read_client_secret(), settings.github.read_client_secret()];
    let others = secrets.into_iter().filter_map(Result::err).chain(IdentityProviders::new(settings).err());
    tokens.chain(others.map(|error| error.text)).collect()
}
