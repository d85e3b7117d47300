//! The rules by which compactors destroy rows now. They keep more than the settings while a shortened retention waits
//! for `compactor.retention_delay`, and distributors must accept the late rows that it would bring back.

use super::rules::{ExpiryRules, RulesByTenant};
use crate::state::{ClusterReply, ControlPart, FeatureVersion};
use model::{Role, TenantId};
use serde::{Deserialize, Serialize};
use tenancy::RetentionSettings;

/// Its only command is the JSON of the new [`RulesByTenant`].
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct AppliedRetention {
    version: u64,
    /// `None` until a compactor has published any.
    rules: Option<RulesByTenant>,
}

impl AppliedRetention {
    pub fn encode_command(rules: &RulesByTenant) -> Vec<u8> {
        serde_json::to_vec(rules).unwrap_or_default()
    }

    pub fn rules(&self) -> Option<&RulesByTenant> {
        self.rules.as_ref()
    }

    /// Returns a retention under which a row expires only if it does under both `configured` and these rules. So it
    /// does not matter that compactors see a change of the settings later than the caller.
    pub fn extend(&self, tenant: &TenantId, configured: &RetentionSettings) -> RetentionSettings {
        let Some(applied) = &self.rules else { return configured.clone() };
        ExpiryRules::new(configured, |_| None).intersect(applied.of_tenant(tenant)).retention()
    }
}

impl ControlPart for AppliedRetention {
    const TAG: u8 = 10;
    const NAME: &str = "applied_retention";
    const MIN_VERSION: FeatureVersion = FeatureVersion::APPLIED_RETENTION;
    const READERS: &[Role] = &[Role::Distributor, Role::Querier, Role::Compactor];
    /// A compactor publishes it again when it starts.
    const IS_BACKED_UP: bool = false;

    type Change = AppliedRetention;

    fn may_commit(role: Role, _: &[u8]) -> bool {
        role == Role::Compactor
    }

    fn apply_command(&mut self, command: &[u8], _: FeatureVersion) -> Vec<u8> {
        match serde_json::from_slice(command) {
            Ok(rules) => {
                *self = AppliedRetention { version: self.version + 1, rules: Some(rules) };
                ClusterReply::Done.encode()
            }
            Err(error) => ClusterReply::Refused { why: error.to_string() }.encode(),
        }
    }

    fn version(&self) -> u64 {
        self.version
    }

    fn changes_since<'a>(&'a self, older: &'a Self) -> impl Iterator<Item = AppliedRetention> + Send + 'a {
        (self != older).then(|| self.clone()).into_iter()
    }

    fn apply_change(&mut self, change: AppliedRetention) {
        *self = change;
    }

    /// The rules follow the settings, which outlive a tenant.
    fn remove_tenant(&mut self, _: &TenantId) {}
}
