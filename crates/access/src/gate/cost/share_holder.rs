//! The tenant, credential or address to which a request is charged.

use model::TenantId;

/// Whose share a request uses.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum ShareHolder {
    Tenant(TenantId),
    /// A credential without tenants, or the address of a client without a credential.
    Other(String),
}

impl std::fmt::Display for ShareHolder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            ShareHolder::Tenant(tenant) => write!(f, "tenant {tenant}"),
            ShareHolder::Other(name) => f.write_str(name),
        }
    }
}
