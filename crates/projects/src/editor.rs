//! The caller who changes items, with their rights and the code that owns each kind.

use crate::error::ProjectError;
use crate::record::manages;
use access::accounts::LastingOwner;
use access::gate::AccessGate;
use documents::SavedDocuments;
use model::{InvalidSetting, QueryMemory, TenantId};
use objects::ObjectStorage;
use services::{ServiceChanges, ServiceDirectory};
use status_pages::{PageEditor, PublishedPages};
use tenancy::{AccessGrants, RequestCaller, TenantLimits, TenantRight};

/// The checks of limits that the settings get too.
pub type StoredLimitCheck = fn(&TenantLimits) -> Result<(), InvalidSetting>;

/// Changes items for one caller, within their rights.
pub struct ProjectEditor<'a> {
    pub documents: &'a SavedDocuments,
    pub services: &'a ServiceDirectory,
    pub pages: &'a PublishedPages,
    pub store: &'a ObjectStorage,
    pub gate: &'a AccessGate,
    pub check_limits: StoredLimitCheck,
    pub caller: &'a RequestCaller,
    pub grants: AccessGrants,
    pub memory: &'a QueryMemory,
}

impl ProjectEditor<'_> {
    /// The caller has the rights for the tenant of the services. Sources elsewhere need them there too.
    pub async fn change_services(&self, changes: ServiceChanges) -> Result<(), ProjectError> {
        let tenant = changes.tenant.clone();
        let is_dry_run = changes.is_dry_run;
        // What is given to another tenant does not end with the author's access.
        let is_lasting = LastingOwner::of_caller(self.gate, self.caller)?.expires.is_none();
        let may_manage = |source: &TenantId| *source == tenant || (manages(&self.grants, source) && is_lasting);
        self.services.change_services(changes, may_manage).await?;
        if !is_dry_run {
            telemetry::audit("services changed", self.caller.name(), format_args!("{tenant}"));
        }
        Ok(())
    }

    /// An empty list stands for all tenants.
    pub(crate) fn manages_all(&self, tenants: &[TenantId]) -> bool {
        if tenants.is_empty() {
            return [TenantRight::Read, TenantRight::Manage].iter().all(|right| self.grants.allows_everywhere(*right));
        }
        tenants.iter().all(|tenant| manages(&self.grants, tenant))
    }

    pub(crate) fn page_editor(&self) -> PageEditor<'_> {
        let manages_all = Box::new(|tenants: &[TenantId]| self.manages_all(tenants));
        PageEditor { caller: self.caller, is_admin: self.grants.admin, manages_all }
    }
}
