//! What one request saves and deletes of a tenant's services.

use crate::declaration::ServiceDeclaration;
use crate::error::ServiceError;
use model::TenantId;
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServiceChanges {
    /// The one that runs the services.
    pub tenant: TenantId,
    /// By name. A null deletes the service.
    pub services: BTreeMap<String, Option<ServiceDeclaration>>,
    /// Whether the tenant's other services are deleted.
    #[serde(default)]
    pub deletes_others: bool,
    /// Whether they are only checked.
    #[serde(skip)]
    pub is_dry_run: bool,
}

impl ServiceChanges {
    /// Fails if a name or a declaration is invalid.
    pub fn check(&self) -> Result<(), ServiceError> {
        for (name, declaration) in &self.services {
            if let Some(declaration) = declaration {
                declaration.check(name)?;
            }
        }
        Ok(())
    }

    /// Whether a saved service with this name is gone afterwards.
    pub(crate) fn deletes(&self, name: &str) -> bool {
        self.services.get(name).map_or(self.deletes_others, Option::is_none)
    }
}
