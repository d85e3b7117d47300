//! The retention ledger of the compactors. It is a part of the control group, so rows expire while the bucket refuses
//! writes, and it is copied, checked and backed up like tokens and rules.

use crate::state::{ClusterReply, ControlPart, FeatureVersion};
use model::{Role, TenantId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Its only command is the text of the next ledger, which only compactors interpret.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredLedger {
    /// Rises with each maintenance of the bucket.
    version: u64,
    text: Option<Arc<str>>,
}

impl StoredLedger {
    /// `None` before the first maintenance.
    pub fn text(&self) -> Option<&str> {
        self.text.as_deref()
    }
}

impl ControlPart for StoredLedger {
    const TAG: u8 = 12;
    const NAME: &str = "retention_ledger";
    const MIN_VERSION: FeatureVersion = FeatureVersion::REPLICATED_LEDGER;
    const READERS: &[Role] = &[Role::Compactor];
    const IS_ESSENTIAL: bool = true;

    type Change = StoredLedger;

    fn may_commit(role: Role, _: &[u8]) -> bool {
        role == Role::Compactor
    }

    fn apply_command(&mut self, command: &[u8], _: FeatureVersion) -> Vec<u8> {
        match str::from_utf8(command) {
            Ok(text) => {
                *self = StoredLedger { version: self.version + 1, text: Some(text.into()) };
                ClusterReply::Done.encode()
            }
            Err(error) => ClusterReply::Refused { why: error.to_string() }.encode(),
        }
    }

    fn version(&self) -> u64 {
        self.version
    }

    fn changes_since<'a>(&'a self, older: &'a Self) -> impl Iterator<Item = StoredLedger> + Send + 'a {
        (self != older).then(|| self.clone()).into_iter()
    }

    fn apply_change(&mut self, change: StoredLedger) {
        *self = change;
    }

    /// The ledger follows the settings, which outlive a tenant.
    fn remove_tenant(&mut self, _: &TenantId) {}
}
