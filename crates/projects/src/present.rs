//! Reads the items that exist, in the form in which they are compared.

use crate::editor::ProjectEditor;
use crate::error::ProjectError;
use crate::item::{ItemKey, ItemQuery, ListedItem};
use crate::kind::ItemKind;
use crate::record::{ProjectRecords, manages, read_records};
use access::accounts::declared::{NamedAccess, list_tenant_access};
use documents::{DocumentError, DocumentKind, DocumentOwner, DocumentView};
use model::TenantId;
use serde_json::{Value, json, to_value};
use status_pages::PageDefinition;
use std::collections::BTreeMap;

/// What one request compares with. It has only what its kind needs.
pub struct PresentItems {
    view: DocumentView,
    pub records: ProjectRecords,
    named: NamedAccess,
    /// With whether each is public.
    pub pages: BTreeMap<String, (PageDefinition, bool)>,
}

impl ProjectEditor<'_> {
    pub(crate) async fn load_present(&self, kind: ItemKind) -> Result<PresentItems, ProjectError> {
        let view = self.documents.confirmed().await?;
        let mut present = PresentItems {
            view,
            records: ProjectRecords::new(),
            named: NamedAccess::default(),
            pages: BTreeMap::new(),
        };
        if kind == ItemKind::Project {
            present.records = read_records(&present.view).await?;
        }
        if matches!(kind, ItemKind::Access | ItemKind::Limits | ItemKind::Groups | ItemKind::People) {
            present.named = NamedAccess::of_table(&*self.gate.store.current_table().await?);
        }
        if matches!(kind, ItemKind::Project | ItemKind::Access | ItemKind::StatusPages) {
            present.pages = self.pages.read_definitions().await?;
        }
        Ok(present)
    }

    /// Returns the records that the caller manages. They leave out an address that now has the page of others, so that
    /// pruning does not delete it.
    pub async fn list_records(&self) -> Result<ProjectRecords, ProjectError> {
        let PresentItems { mut records, pages, .. } = self.load_present(ItemKind::Project).await?;
        records.retain(|_, record| record.is_managed_by(&self.grants));
        for record in records.values_mut() {
            let mut items = std::mem::take(&mut record.items);
            items.retain(|key| {
                key.kind != ItemKind::StatusPages
                    || pages.get(&key.id).is_none_or(|(page, _)| record.owns_page(&key.id, page))
            });
            record.items = items;
        }
        Ok(records)
    }

    /// Fails unless the caller manages the item.
    pub(crate) async fn read_item(&self, present: &PresentItems, key: &ItemKey) -> Result<Option<Value>, ProjectError> {
        match key.kind {
            ItemKind::Project => match present.records.get(&key.id) {
                Some(record) if !record.is_managed_by(&self.grants) => {
                    Err(ProjectError::forbidden("a project of this name has tenants that you do not manage"))
                }
                record => Ok(record.map(to_value).transpose()?),
            },
            ItemKind::StatusPages => {
                let Some((definition, is_public)) = present.pages.get(&key.id) else { return Ok(None) };
                if !self.manages_all(&definition.tenants()) {
                    return Err(ProjectError::forbidden("this address has a page of tenants that you do not manage"));
                }
                let mut content = to_value(definition)?;
                if !is_public {
                    content["is_hidden"] = true.into();
                }
                Ok(Some(content))
            }
            _ => self.read_of_tenant(present, key, self.check_manages(key.own_tenant()?)?).await,
        }
    }

    async fn read_of_tenant(
        &self,
        present: &PresentItems,
        key: &ItemKey,
        tenant: &TenantId,
    ) -> Result<Option<Value>, ProjectError> {
        if let Some(kind) = document_kind(key.kind) {
            return match present.view.read(&DocumentOwner::tenant(tenant), kind, &key.id).await {
                Ok(document) => Ok(document.map(|own| own.decode().unwrap_or_else(|_| "damaged".into()))),
                Err(DocumentError::Damaged(_)) => Ok(Some("damaged".into())),
                Err(error) => Err(error.into()),
            };
        }
        match key.kind {
            ItemKind::Limits => Ok(self.gate.store.table().stored.limits.get(tenant).cloned().map(Value::Object)),
            ItemKind::Access => {
                let mut all = list_tenant_access(&self.gate.store.table(), tenant);
                let pages = present.pages.iter().filter(|(_, (page, _))| page.tenants().contains(tenant));
                all.extend(pages.map(|(id, _)| format!("its part of the status page {id}")));
                let links = present.view.list(&DocumentOwner::tenant(tenant), DocumentKind::Link).len();
                if links > 0 {
                    all.push(format!("public links: {links}"));
                }
                Ok(Some(json!(all)))
            }
            kind => Ok(self.read_named(present, kind, tenant).await?.remove(&key.id)),
        }
    }

    async fn read_named(
        &self,
        present: &PresentItems,
        kind: ItemKind,
        tenant: &TenantId,
    ) -> Result<BTreeMap<String, Value>, ProjectError> {
        let all = match kind {
            ItemKind::Groups => to_value(present.named.groups.get(tenant))?,
            ItemKind::People => to_value(present.named.people.get(tenant))?,
            ItemKind::Services => to_value(self.services.decode_with_resources(&present.view, tenant).await?)?,
            _ => return Err(ProjectError::Invalid(format!("{} cannot be read here", kind.rules().section))),
        };
        Ok(serde_json::from_value::<Option<_>>(all)?.unwrap_or_default())
    }

    /// Returns the items as a file would declare them. Limits include those of the settings and of templates.
    pub async fn list_items(&self, query: &ItemQuery) -> Result<Vec<ListedItem>, ProjectError> {
        let present = self.load_present(query.kind).await?;
        let mut items = BTreeMap::new();
        match (query.kind, &query.tenant) {
            (ItemKind::StatusPages, _) => {
                for (id, (definition, is_public)) in &present.pages {
                    if *is_public && self.manages_all(&definition.tenants()) {
                        items.insert(id.clone(), to_value(definition)?);
                    }
                }
            }
            (_, None) => return Err(ProjectError::Invalid("this kind needs a tenant".into())),
            (ItemKind::Limits, Some(tenant)) => {
                let own = self.export_limits(self.check_manages(tenant)?);
                if !own.is_empty() {
                    items.insert(String::new(), Value::Object(own));
                }
            }
            (kind, Some(tenant)) if let Some(stored) = document_kind(kind) => {
                let owner = DocumentOwner::tenant(self.check_manages(tenant)?);
                for (id, document) in present.view.read_all(&owner, stored).await? {
                    let is_text = kind == ItemKind::Dashboards;
                    items.insert(
                        id,
                        if is_text { String::from_utf8_lossy(&document.body).into() } else { document.decode()? },
                    );
                }
            }
            (kind, Some(tenant)) => items = self.read_named(&present, kind, self.check_manages(tenant)?).await?,
        }
        Ok(items.into_iter().map(|(id, content)| ListedItem { id, content }).collect())
    }

    /// Stored limits keep their spelling, unless the settings add to them. Only the administrator can read the settings.
    fn export_limits(&self, tenant: &TenantId) -> control::credentials::StoredLimits {
        let limits = self.gate.store.limits();
        let stored = self.gate.store.table().stored.limits.get(tenant).cloned().unwrap_or_default();
        let is_all = limits.check_stored(tenant, &stored).is_ok_and(|own| own == *limits.tenant_limits(tenant));
        if is_all || !self.grants.admin { stored } else { limits.own_settings(tenant) }
    }

    fn check_manages<'t>(&self, tenant: &'t TenantId) -> Result<&'t TenantId, ProjectError> {
        if !manages(&self.grants, tenant) {
            return Err(ProjectError::forbidden(format!("this needs the rights read and manage for {tenant}")));
        }
        Ok(tenant)
    }
}

/// For the kinds whose content is the JSON of one document.
fn document_kind(kind: ItemKind) -> Option<DocumentKind> {
    match kind {
        ItemKind::Dashboards => Some(DocumentKind::Dashboard),
        _ => kind.rules().document.map(|(kind, _)| kind),
    }
}
