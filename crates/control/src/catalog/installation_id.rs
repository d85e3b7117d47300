//! The id of an installation: one control group with all members that use it.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A random id. The catalog and the bucket of an installation have the same one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstallationId(String);

impl InstallationId {
    pub fn new(random: u64) -> InstallationId {
        InstallationId(format!("{random:016x}"))
    }
}

impl fmt::Display for InstallationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
