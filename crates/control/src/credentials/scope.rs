//! The rights of a token or group, as people write them.

use model::TenantId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use tenancy::{AccessGrants, TenantRight};

const MAX_TENANTS: usize = 1000;
const MAX_NAME_BYTES: usize = 256;

/// The same rights for some or all tenants, or those of the administrator.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AccessScope {
    /// The tenants for which the rights hold. Set exactly one of `tenants`, `all_tenants` and `admin`.
    pub tenants: BTreeSet<TenantId>,
    /// If true, the rights hold for every tenant.
    pub all_tenants: bool,
    /// Some of `read`, `write`, `edit` and `manage`.
    pub rights: BTreeSet<TenantRight>,
    /// If true, all rights of the administrator, without `rights`.
    pub admin: bool,
}

/// Why a token or group is invalid.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScopeError {
    #[error("set exactly one of tenants, all_tenants and admin")]
    Ambiguous,
    #[error("admin has all rights; leave rights out")]
    AdminWithRights,
    #[error("rights is empty; choose among read, write, edit and manage")]
    NoRights,
    #[error("there are {0} tenants; the limit is {MAX_TENANTS}")]
    TooManyTenants(usize),
    #[error("a name must have 1 to {MAX_NAME_BYTES} bytes, and no control characters")]
    InvalidName,
    #[error("limit_templates has no entry {0:?}")]
    UnknownTemplate(String),
    #[error("a template applies only to a list of tenants")]
    TemplateWithoutTenants,
    #[error("tenant {tenant} has the template {template} from group {group}")]
    TemplateConflict { tenant: TenantId, template: String, group: String },
}

impl AccessScope {
    pub fn administrator() -> AccessScope {
        AccessScope { admin: true, ..AccessScope::default() }
    }

    /// Refuses scopes that allow nothing, or that look narrower than they are.
    pub fn check(&self) -> Result<(), ScopeError> {
        let count = self.tenants.len();
        if [count > 0, self.all_tenants, self.admin].into_iter().filter(|is_set| *is_set).count() != 1 {
            return Err(ScopeError::Ambiguous);
        }
        match (self.admin, self.rights.is_empty()) {
            (true, false) => Err(ScopeError::AdminWithRights),
            (false, true) => Err(ScopeError::NoRights),
            _ if count > MAX_TENANTS => Err(ScopeError::TooManyTenants(count)),
            _ => Ok(()),
        }
    }

    pub fn add_to(&self, grants: &mut AccessGrants) {
        grants.admin |= self.admin;
        if self.all_tenants {
            grants.all_tenants.extend(&self.rights);
        }
        for tenant in &self.tenants {
            grants.tenants.entry(tenant.clone()).or_default().extend(&self.rights);
        }
    }

    /// Whether the holder of `grants` may see and revoke a token with this scope.
    pub fn is_managed_by(&self, grants: &AccessGrants) -> bool {
        self.is_within(grants, TenantRight::Manage)
    }

    /// Whether the holder of `grants` may create a token with this scope. Nobody can pass on a right that they lack.
    pub fn is_grantable_by(&self, grants: &AccessGrants) -> bool {
        self.is_managed_by(grants) && self.rights.iter().all(|right| self.is_within(grants, *right))
    }

    fn is_within(&self, grants: &AccessGrants, right: TenantRight) -> bool {
        (!self.admin || grants.admin)
            && (!self.all_tenants || grants.allows_everywhere(right))
            && self.tenants.iter().all(|tenant| grants.allows(tenant, right))
    }
}

impl fmt::Display for AccessScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.admin {
            return f.write_str("administrator");
        }
        let rights: Vec<String> = self.rights.iter().map(TenantRight::to_string).collect();
        let tenants: Vec<&str> = self.tenants.iter().map(TenantId::as_str).collect();
        let tenants = if self.all_tenants { "all tenants".to_owned() } else { tenants.join(", ") };
        write!(f, "{} for {tenants}", rights.join(", "))
    }
}

/// Checks the name of a token, person or group.
pub fn check_name(name: &str) -> Result<(), ScopeError> {
    match name.trim().is_empty() || name.len() > MAX_NAME_BYTES || name.contains(char::is_control) {
        true => Err(ScopeError::InvalidName),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn scope(value: Value) -> AccessScope {
        serde_json::from_value(value).expect("a scope")
    }

    #[test]
    fn nobody_grants_more_than_they_have() {
        let mut grants = AccessGrants::default();
        scope(json!({"tenants": ["a"], "rights": ["manage"]})).add_to(&mut grants);
        scope(json!({"all_tenants": true, "rights": ["read", "edit"]})).add_to(&mut grants);
        for (wanted, is_managed, is_grantable) in [
            (json!({"tenants": ["a"], "rights": ["read", "manage"]}), true, true),
            (json!({"tenants": ["a"], "rights": ["read", "edit"]}), true, true),
            (json!({"tenants": ["a"], "rights": ["write"]}), true, false),
            (json!({"tenants": ["a", "b"], "rights": ["read"]}), false, false),
            (json!({"all_tenants": true, "rights": ["read"]}), false, false),
            (json!({"tenants": ["b"], "rights": ["edit"]}), false, false),
            (json!({"admin": true}), false, false),
        ] {
            let wanted = scope(wanted);
            assert_eq!(wanted.check(), Ok(()));
            assert_eq!(
                (wanted.is_managed_by(&grants), wanted.is_grantable_by(&grants)),
                (is_managed, is_grantable),
                "{wanted}"
            );
        }
    }

    #[test]
    fn empty_and_misleading_scopes_are_refused() {
        for bad in [
            json!({"rights": ["read"]}),
            json!({"tenants": ["a"]}),
            json!({"admin": true, "tenants": ["a"]}),
            json!({"admin": true, "rights": ["read"]}),
            json!({"all_tenants": true, "tenants": ["a"], "rights": ["read"]}),
        ] {
            assert!(scope(bad.clone()).check().is_err(), "{bad}");
        }
    }
}
