//! What the file of a project has declared, as a document of the installation. What belongs to a tenant is in its
//! part, so the next tenant of that name is in no project.

use crate::decoding::decode;
use crate::error::ProjectError;
use crate::item::ItemKey;
use crate::kind::ItemKind;
use documents::{DocumentError, DocumentKind, DocumentOwner, DocumentView, SavedDocument};
use model::TenantId;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use status_pages::PageDefinition;
use std::collections::{BTreeMap, BTreeSet};
use tenancy::{AccessGrants, TenantRight};

const MAX_NAME_BYTES: usize = 256;
/// Every querier has all records in memory.
const MAX_RECORD_BYTES: usize = 256 << 10;

/// By the project's name.
pub type ProjectRecords = BTreeMap<String, ProjectRecord>;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProjectRecord {
    pub file: String,
    /// Pruning leaves alone the projects of other repositories.
    pub repository: String,
    /// Otherwise a manager has applied it, and the administrator's pruning leaves it alone too.
    pub is_by_administrator: bool,
    pub tenants: BTreeSet<TenantId>,
    /// Also those that the file has lost, until they are pruned.
    pub items: BTreeSet<ItemKey>,
    /// The tenants that the file has put on each page, by its address.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub page_tenants: BTreeMap<String, BTreeSet<TenantId>>,
}

/// What a caller needs to plan its changes.
#[derive(Default, Serialize, Deserialize)]
pub struct ProjectListing {
    /// Those that the caller manages.
    pub projects: ProjectRecords,
    /// Those that the caller can read, and that have rows, services, limits or access.
    pub tenants: BTreeSet<TenantId>,
    pub is_administrator: bool,
}

pub async fn read_records(view: &DocumentView) -> Result<ProjectRecords, DocumentError> {
    let mut records = ProjectRecords::new();
    for (name, document) in view.read_all(&DocumentOwner::installation(), DocumentKind::Project).await? {
        let mut record: ProjectRecord = document.decode()?;
        for (tenant, items) in document.decode_parts::<Vec<(ItemKind, String)>>()? {
            record.items.extend(items.iter().map(|(kind, id)| ItemKey::of_tenant(*kind, &tenant, id)));
            record.tenants.insert(tenant);
        }
        records.insert(name, record);
    }
    Ok(records)
}

pub fn manages(grants: &AccessGrants, tenant: &TenantId) -> bool {
    grants.allows(tenant, TenantRight::Read) && grants.allows(tenant, TenantRight::Manage)
}

impl ProjectRecord {
    pub fn is_managed_by(&self, grants: &AccessGrants) -> bool {
        grants.admin || (!self.tenants.is_empty() && self.tenants.iter().all(|tenant| manages(grants, tenant)))
    }

    /// Lists an item of the file. Invalid content is refused when the item is sent.
    pub fn add_item(&mut self, key: &ItemKey, content: &Value) {
        self.items.insert(key.clone());
        if key.kind == ItemKind::StatusPages
            && let Ok(page) = decode::<PageDefinition>(content)
        {
            self.page_tenants.insert(key.id.clone(), page.tenants().into_iter().collect());
        }
    }

    /// Lists an item as another record does.
    pub fn copy_item(&mut self, key: &ItemKey, other: &ProjectRecord) {
        self.items.insert(key.clone());
        if key.kind == ItemKind::StatusPages
            && let Some(tenants) = other.page_tenants.get(&key.id)
        {
            self.page_tenants.insert(key.id.clone(), tenants.clone());
        }
    }

    /// Whether the page at a listed address is the project's. Anyone can take an address while it has no page.
    pub(crate) fn owns_page(&self, address: &str, page: &PageDefinition) -> bool {
        let declared = self.page_tenants.get(address);
        page.tenants()
            .iter()
            .all(|shown| self.tenants.contains(shown) || declared.is_some_and(|all| all.contains(shown)))
    }

    /// A manager can change the items of the administrator's project, but not its tenants or where it comes from.
    pub(crate) fn restrict_to_rights(
        mut self,
        grants: &AccessGrants,
        present: Option<&ProjectRecord>,
    ) -> Result<ProjectRecord, ProjectError> {
        if let Some(tenant) = self.tenants.iter().find(|tenant| !manages(grants, tenant)) {
            return Err(ProjectError::forbidden(format!("this needs the rights read and manage for {tenant}")));
        }
        let items = &self.items;
        self.page_tenants
            .retain(|address, _| items.contains(&ItemKey::of_installation(ItemKind::StatusPages, address)));
        self.check()?;
        match present.filter(|present| present.is_by_administrator && !grants.admin) {
            None => Ok(ProjectRecord { is_by_administrator: grants.admin, ..self }),
            Some(present) if present.tenants == self.tenants => {
                Ok(ProjectRecord { items: self.items, page_tenants: self.page_tenants, ..present.clone() })
            }
            Some(_) => Err(ProjectError::forbidden("only the administrator can change the tenants of this project")),
        }
    }

    fn check(&self) -> Result<(), ProjectError> {
        let is_name = |text: &str| text.len() <= MAX_NAME_BYTES && !text.contains(char::is_control);
        if !is_name(&self.file) || !is_name(&self.repository) {
            let why = format!("the name of a file or a repository has up to {MAX_NAME_BYTES} printable bytes");
            return Err(ProjectError::Invalid(why));
        }
        // The remote of a pipeline often has its token, and every reader of the tenant sees the name.
        let address = self.repository.split_once("://").filter(|(scheme, _)| *scheme != "ssh");
        if address.is_some_and(|(_, rest)| rest.split('/').next().is_some_and(|host| host.contains('@'))) {
            return Err(ProjectError::Invalid("--repository must not have credentials".into()));
        }
        if self.tenants.is_empty() {
            return Err(ProjectError::Invalid("a project needs a tenant".into()));
        }
        for key in &self.items {
            let is_own =
                key.tenant.as_ref().map_or(key.kind == ItemKind::StatusPages, |own| self.tenants.contains(own));
            if !is_own || !ItemKind::SECTIONS.contains(&key.kind) {
                return Err(ProjectError::Invalid(format!("{key} cannot belong to this project")));
            }
        }
        if serde_json::to_vec(self)?.len() > MAX_RECORD_BYTES {
            return Err(ProjectError::Invalid("the project has too many items; divide it".into()));
        }
        Ok(())
    }

    pub(crate) fn encode(&self) -> Result<SavedDocument, DocumentError> {
        let mut parts = BTreeMap::from_iter(self.tenants.iter().map(|tenant| (tenant.clone(), Vec::new())));
        let mut common = ProjectRecord { tenants: BTreeSet::new(), items: BTreeSet::new(), ..self.clone() };
        for key in &self.items {
            match key.tenant.as_ref().and_then(|tenant| parts.get_mut(tenant)) {
                Some(part) => part.push((key.kind, &key.id)),
                None => drop(common.items.insert(key.clone())),
            }
        }
        SavedDocument::encode(&common)?.with_parts(&parts)
    }
}
