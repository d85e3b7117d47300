//! Each service is a document of the tenant that runs it. Its id is the name.

use crate::changes::ServiceChanges;
use crate::declaration::{ServiceDeclaration, ServiceDeclarations};
use crate::directory::ServiceDirectory;
use crate::error::ServiceError;
use crate::renames::{FormerNames, find_renames};
use control::catalog::Catalog;
use documents::{DocumentEdit, DocumentKind, DocumentOwner, DocumentView, DocumentsById};
use documents::{SavedDocument, was_deleted_since};
use model::TenantId;
use model::clock::unix_millis;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

type StoredServices = BTreeMap<String, StoredService>;

#[derive(Clone, Serialize, Deserialize)]
struct StoredService {
    declaration: ServiceDeclaration,
    /// The one that runs it. The name of a document's owner may be shortened.
    #[serde(default)]
    tenant: Option<TenantId>,
    /// Unix milliseconds.
    saved_ms: i64,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    former_names: Vec<String>,
}

impl ServiceChanges {
    fn check_sources(
        &self,
        saved: &ServiceDeclarations,
        may_manage: impl Fn(&TenantId) -> bool,
    ) -> Result<(), ServiceError> {
        let saved = Vec::from_iter(saved.values().cloned());
        for (name, declaration) in &self.services {
            if let Some(declaration) = declaration
                && let Some(foreign) = list_new_tenants(declaration, &saved).find(|own| !may_manage(own))
            {
                return Err(ServiceError::ForeignSource { service: name.clone(), tenant: foreign.clone() });
            }
        }
        Ok(())
    }

    /// Returns the services that it declares, and those of `stored` from which these take a former name.
    fn list_writes(&self, stored: StoredServices, names: &FormerNames) -> StoredServices {
        let mut writes = StoredServices::new();
        for (name, service) in stored {
            let former_names = names.of_service(&name);
            if !self.deletes(&name) && former_names != service.former_names {
                writes.insert(name, StoredService { former_names, ..service });
            }
        }
        for (name, declaration) in &self.services {
            if let Some(declaration) = declaration.clone() {
                let tenant = Some(self.tenant.clone());
                let former_names = names.of_service(name);
                writes
                    .insert(name.clone(), StoredService { declaration, tenant, saved_ms: unix_millis(), former_names });
            }
        }
        writes
    }
}

impl ServiceDirectory {
    /// Lists the tenants that have services. Those of another tenant's sources need no rows of their own.
    pub async fn list_declaring_tenants(&self) -> Result<BTreeSet<TenantId>, ServiceError> {
        let view = self.documents.recent().await?;
        let mut tenants = BTreeSet::new();
        for owner in view.list_owners(DocumentKind::Service) {
            let stored = view.read_all(&owner, DocumentKind::Service).await?;
            tenants.extend(stored.values().find_map(|document| document.decode::<StoredService>().ok()?.tenant));
        }
        Ok(tenants)
    }

    /// Reads the copy in memory, which can be a second old.
    pub async fn read_declarations(&self, tenant: &TenantId) -> Result<ServiceDeclarations, ServiceError> {
        self.decode_all(&self.documents.recent().await?, tenant).await
    }

    /// Shows every acknowledged save.
    pub async fn read_current_declarations(&self, tenant: &TenantId) -> Result<ServiceDeclarations, ServiceError> {
        self.decode_all(&self.documents.current().await?, tenant).await
    }

    /// Reads the copy in memory, which can be a second old.
    pub async fn read_former_names(&self, tenant: &TenantId) -> Result<FormerNames, ServiceError> {
        decode_former_names(&self.documents.recent().await?, tenant).await
    }

    /// Leaves out the services that have only resources.
    pub async fn decode_all(
        &self,
        view: &DocumentView,
        tenant: &TenantId,
    ) -> Result<ServiceDeclarations, ServiceError> {
        self.decode_chosen(view, tenant, |declaration| !declaration.has_only_resources()).await
    }

    pub async fn decode_with_resources(
        &self,
        view: &DocumentView,
        tenant: &TenantId,
    ) -> Result<ServiceDeclarations, ServiceError> {
        self.decode_chosen(view, tenant, |_| true).await
    }

    /// `is_wanted` sees a declaration as it was saved, also if the tenant of a source was deleted since.
    async fn decode_chosen(
        &self,
        view: &DocumentView,
        tenant: &TenantId,
        is_wanted: fn(&ServiceDeclaration) -> bool,
    ) -> Result<ServiceDeclarations, ServiceError> {
        let owner = DocumentOwner::tenant(tenant);
        let mut all = ServiceDeclarations::new();
        let catalog = self.counts.querier.last_catalog();
        for (name, document) in view.read_all(&owner, DocumentKind::Service).await? {
            let stored = document.decode::<StoredService>()?;
            if is_wanted(&stored.declaration) {
                all.insert(name, stored.without_deleted_tenants(&catalog));
            }
        }
        Ok(all)
    }

    /// Applies all changes or none. The author must also manage the tenant of each source that is not saved already.
    pub async fn change_services(
        &self,
        changes: ServiceChanges,
        may_manage: impl Fn(&TenantId) -> bool,
    ) -> Result<(), ServiceError> {
        changes.check()?;
        let owner = DocumentOwner::tenant(&changes.tenant);
        let mut edit = self.documents.edit(&owner).await?;
        loop {
            let catalog = self.counts.querier.newest_catalog().await?;
            let stored = edit.read_all(DocumentKind::Service).await?;
            let readable = decode_readable(&stored);
            let mut saved = ServiceDeclarations::new();
            for (name, service) in &readable {
                saved.insert(name.clone(), service.clone().without_deleted_tenants(&catalog));
            }
            changes.check_sources(&saved, &may_manage)?;

            let renames = find_renames(&saved, &changes);
            let mut names = collect_former_names(&readable);
            names.apply(&changes, &renames);
            for (old, new) in renames {
                move_objective(&mut edit, old, new).await?;
            }

            for name in stored.keys().filter(|name| changes.deletes(name)) {
                edit.delete(DocumentKind::Service, name);
            }
            for (name, service) in changes.list_writes(readable, &names) {
                edit.put(DocumentKind::Service, &name, SavedDocument::encode(&service)?);
            }
            if edit.finish(changes.is_dry_run).await? {
                return Ok(());
            }
        }
    }
}

pub(crate) async fn decode_former_names(view: &DocumentView, tenant: &TenantId) -> Result<FormerNames, ServiceError> {
    let stored = view.read_all(&DocumentOwner::tenant(tenant), DocumentKind::Service).await?;
    Ok(collect_former_names(&decode_readable(&stored)))
}

/// A damaged document must not keep anyone from replacing it.
fn decode_readable(stored: &DocumentsById) -> StoredServices {
    stored.iter().filter_map(|(name, document)| Some((name.clone(), document.decode().ok()?))).collect()
}

fn collect_former_names(stored: &StoredServices) -> FormerNames {
    FormerNames(stored.iter().map(|(name, service)| (name.clone(), service.former_names.clone())).collect())
}

/// An objective has the name of its service as its id.
async fn move_objective(edit: &mut DocumentEdit, old: &str, new: &str) -> Result<(), ServiceError> {
    if let Some(objective) = edit.read(DocumentKind::Objective, old).await? {
        edit.delete(DocumentKind::Objective, old);
        // An application of that name may have its own.
        if edit.read(DocumentKind::Objective, new).await?.is_none() {
            edit.put(DocumentKind::Objective, new, objective);
        }
    }
    Ok(())
}

impl StoredService {
    /// Another team may get the name of a deleted tenant.
    fn without_deleted_tenants(self, catalog: &Catalog) -> ServiceDeclaration {
        let ServiceDeclaration { requests, probe, resources } = self.declaration;
        let exists = |tenant: &TenantId| !was_deleted_since(catalog, tenant, self.saved_ms);
        ServiceDeclaration {
            requests: requests.filter(|requests| exists(requests.tenant())),
            probe: probe.filter(|probe| exists(&probe.tenant)),
            resources: resources.filter(|resources| exists(&resources.tenant)),
        }
    }
}

/// Lists the tenants of the sources that no saved service has. A service can thus be renamed.
fn list_new_tenants<'d>(
    declaration: &'d ServiceDeclaration,
    saved: &[ServiceDeclaration],
) -> impl Iterator<Item = &'d TenantId> {
    let mut tenants = Vec::new();
    if let Some(requests) = &declaration.requests
        && saved.iter().all(|other| other.requests != declaration.requests)
    {
        tenants.push(requests.tenant());
    }
    if let Some(probe) = &declaration.probe
        && saved.iter().all(|other| other.probe != declaration.probe)
    {
        tenants.push(&probe.tenant);
    }
    if let Some(resources) = &declaration.resources
        && saved.iter().all(|other| other.resources != declaration.resources)
    {
        tenants.push(&resources.tenant);
    }
    tenants.into_iter()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    fn declare(site: &str, probe_tenant: &str) -> ServiceDeclaration {
        let requests = json!({"source": "lines", "tenant": "edge", "sites": [site]});
        from_value(json!({"requests": requests, "probe": {"tenant": probe_tenant, "applications": ["www"]}}))
            .expect("valid")
    }

    #[test]
    fn only_a_changed_source_needs_a_right() {
        let saved = [declare("www", "edge")];
        for (declaration, saved, expected) in [
            (declare("www", "team"), &[][..], vec!["edge", "team"]),
            (declare("www", "edge"), &saved, vec![]),
            (declare("www", "team"), &saved, vec!["team"]),
            (declare("other", "edge"), &saved, vec!["edge"]),
        ] {
            assert_eq!(Vec::from_iter(list_new_tenants(&declaration, saved).map(TenantId::as_str)), expected);
        }
    }
}
