//! What a credential may do, for each tenant.

use model::TenantId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// `Manage` includes `Edit`. No other right includes another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TenantRight {
    /// Query rows, rules and alerts.
    Read,
    /// Push rows.
    Write,
    /// Change dashboards, saved searches, rules and silences.
    Edit,
    /// Delete rows, configure notifications, and give others access.
    Manage,
}

impl TenantRight {
    fn is_included_in(self, rights: &BTreeSet<TenantRight>) -> bool {
        rights.contains(&self) || (self == TenantRight::Edit && rights.contains(&TenantRight::Manage))
    }
}

impl fmt::Display for TenantRight {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            TenantRight::Read => "read",
            TenantRight::Write => "write",
            TenantRight::Edit => "edit",
            TenantRight::Manage => "manage",
        })
    }
}

/// The rights of a credential. The default allows nothing. Tenant names are compared as a whole and are never patterns.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct AccessGrants {
    /// The administrator has all rights for all tenants, and may use the routes for operators.
    pub admin: bool,
    /// Rights for every tenant, including future ones.
    pub all_tenants: BTreeSet<TenantRight>,
    pub tenants: BTreeMap<TenantId, BTreeSet<TenantRight>>,
}

impl AccessGrants {
    pub fn allows(&self, tenant: &TenantId, right: TenantRight) -> bool {
        self.allows_everywhere(right) || self.tenants.get(tenant).is_some_and(|rights| right.is_included_in(rights))
    }

    pub fn allows_everywhere(&self, right: TenantRight) -> bool {
        self.admin || right.is_included_in(&self.all_tenants)
    }

    /// Whether there is any right for this tenant.
    pub fn covers(&self, tenant: &TenantId) -> bool {
        self.admin || !self.all_tenants.is_empty() || self.tenants.contains_key(tenant)
    }
}
