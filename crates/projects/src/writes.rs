//! Passes the changed items of one unit to the code that owns their kind. A dry run makes all checks, and saves nothing.

use crate::decoding::{decode, parse_dashboard};
use crate::editor::ProjectEditor;
use crate::error::ProjectError;
use crate::item::{ItemChange, ItemOutcome};
use crate::kind::ItemKind;
use crate::present::PresentItems;
use crate::record::{ProjectRecord, ProjectRecords, manages};
use access::accounts::declared::{AccessEditor, RightChanges};
use dashboards::{DashboardSave, SaveCondition, TenantDashboards};
use documents::{DocumentKind, DocumentOwner, SavedDocument};
use model::TenantId;
use serde::de::DeserializeOwned;
use services::ServiceChanges;
use status_pages::{PageConditions, PageDefinition, PageSave};
use std::collections::BTreeMap;

/// Not empty.
type UnitItems<'a> = [(&'a ItemChange, &'a ItemOutcome)];

pub struct UnitFailure {
    /// That of the item which is at fault, if only one is.
    pub position: Option<usize>,
    pub error: ProjectError,
}

impl<E: Into<ProjectError>> From<E> for UnitFailure {
    fn from(error: E) -> UnitFailure {
        UnitFailure { position: None, error: error.into() }
    }
}

fn decode_wanted<T: DeserializeOwned>(change: &ItemChange) -> Result<Option<T>, ProjectError> {
    change.content.as_ref().map(decode).transpose()
}

fn collect_by_tenant<T: DeserializeOwned>(
    items: &UnitItems<'_>,
) -> Result<BTreeMap<TenantId, Option<T>>, ProjectError> {
    items.iter().map(|(change, _)| Ok((change.key.own_tenant()?.clone(), decode_wanted(change)?))).collect()
}

impl ProjectEditor<'_> {
    /// Returns the link of a new invitation.
    pub(crate) async fn write_unit(
        &self,
        kind: ItemKind,
        present: &PresentItems,
        items: Vec<(&ItemChange, &ItemOutcome)>,
        is_dry_run: bool,
    ) -> Result<Option<String>, UnitFailure> {
        let first = &items[0].0.key;
        let access = AccessEditor { gate: self.gate, caller: self.caller, is_dry_run };
        match kind {
            _ if let Some((stored, _)) = kind.rules().document => {
                self.write_documents(stored, first.own_tenant()?, &items, is_dry_run).await?;
            }
            ItemKind::Project => self.write_records(present, &items, is_dry_run).await?,
            ItemKind::Access => {
                let tenant = first.own_tenant()?;
                access.end_access(tenant).await?;
                if !is_dry_run {
                    documents::withdraw_tenant(&self.services.counts.directory, self.store, tenant).await?;
                }
            }
            ItemKind::Limits => access.change_limits(collect_by_tenant(&items)?).await?,
            ItemKind::Groups => access.change_group(&first.id, &collect_by_tenant(&items)?).await?,
            ItemKind::People => {
                let changes: RightChanges = collect_by_tenant(&items)?;
                return Ok(access.change_person(&first.id, &changes).await?);
            }
            ItemKind::Services => {
                let mut services = BTreeMap::new();
                for (change, _) in &items {
                    services.insert(change.key.id.clone(), decode_wanted(change)?);
                }
                let tenant = first.own_tenant()?.clone();
                self.change_services(ServiceChanges { tenant, services, deletes_others: false, is_dry_run }).await?;
            }
            ItemKind::Dashboards => self.write_dashboards(first.own_tenant()?, &items, is_dry_run).await?,
            ItemKind::StatusPages => self.write_pages(&items, is_dry_run).await?,
            _ => return Err(ProjectError::Invalid(format!("{first} cannot be saved here")).into()),
        }
        Ok(None)
    }

    async fn write_documents(
        &self,
        kind: DocumentKind,
        tenant: &TenantId,
        items: &UnitItems<'_>,
        is_dry_run: bool,
    ) -> Result<(), ProjectError> {
        let mut edit = self.documents.edit(&DocumentOwner::tenant(tenant)).await?;
        loop {
            for (change, outcome) in items {
                match &outcome.after {
                    Some(content) => edit.put(kind, &change.key.id, SavedDocument::encode(content)?),
                    None => edit.delete(kind, &change.key.id),
                }
            }
            if edit.finish(is_dry_run).await? {
                self.audit(items, is_dry_run);
                return Ok(());
            }
        }
    }

    async fn write_dashboards(
        &self,
        tenant: &TenantId,
        items: &UnitItems<'_>,
        is_dry_run: bool,
    ) -> Result<(), UnitFailure> {
        let mut bodies = Vec::new();
        for (position, (change, _)) in items.iter().enumerate() {
            let Some(content) = &change.content else { continue };
            let body = parse_dashboard(content)?;
            let checked = body.check_convertible(self.memory);
            checked.map_err(|error| UnitFailure { position: Some(position), error: error.into() })?;
            bodies.push((change, body.json));
        }
        self.write_documents(DocumentKind::Dashboard, tenant, items, true).await?;
        if is_dry_run {
            return Ok(());
        }

        let dashboards = TenantDashboards::new(self.documents, tenant.clone());
        for (change, _) in items.iter().filter(|(change, _)| change.content.is_none()) {
            dashboards.delete(&change.key.id, self.caller.name(), self.memory).await?;
        }
        for (change, json) in bodies {
            let save = DashboardSave {
                id: change.key.id.clone(),
                json,
                condition: SaveCondition::Always,
                author: self.caller.name().to_owned(),
                message: format!("From the file of the project {}", change.project),
            };
            dashboards.save(save).await?;
        }
        Ok(())
    }

    async fn write_pages(&self, items: &UnitItems<'_>, is_dry_run: bool) -> Result<(), UnitFailure> {
        let definitions: Vec<Option<PageDefinition>> =
            items.iter().map(|(change, _)| decode_wanted(change)).collect::<Result<_, _>>()?;
        let conditions = &PageConditions::default();
        let mut saves = Vec::new();
        for ((change, _), definition) in items.iter().zip(&definitions) {
            saves.push(PageSave { id: &change.key.id, definition: definition.as_ref(), conditions });
        }
        let saved = self.pages.save_all(&self.page_editor(), &saves, is_dry_run).await;
        saved.map_err(|failed| UnitFailure { position: Some(failed.position), error: failed.error.into() })
    }

    async fn write_records(
        &self,
        present: &PresentItems,
        items: &UnitItems<'_>,
        is_dry_run: bool,
    ) -> Result<(), UnitFailure> {
        let mut records = present.records.clone();
        for (position, (change, outcome)) in items.iter().enumerate() {
            let wanted = outcome.after.as_ref().map(decode::<ProjectRecord>).transpose()?;
            let checked = self.check_record(present, &change.key.id, wanted.as_ref());
            checked.map_err(|error| UnitFailure { position: Some(position), error })?;
            records.insert(change.key.id.clone(), wanted.unwrap_or_default());
        }
        if !self.grants.admin {
            self.check_overlap(&records)?;
        }

        let mut edit = self.documents.edit(&DocumentOwner::installation()).await?;
        loop {
            for (change, outcome) in items {
                match &outcome.after {
                    Some(record) => {
                        edit.put(DocumentKind::Project, &change.key.id, decode::<ProjectRecord>(record)?.encode()?)
                    }
                    None => edit.delete(DocumentKind::Project, &change.key.id),
                }
            }
            if edit.finish(is_dry_run).await? {
                self.audit(items, is_dry_run);
                return Ok(());
            }
        }
    }

    /// The administrator's pruning acts on what records list, so a manager must list nothing of others.
    fn check_record(
        &self,
        present: &PresentItems,
        name: &str,
        wanted: Option<&ProjectRecord>,
    ) -> Result<(), ProjectError> {
        if self.grants.admin {
            return Ok(());
        }
        let before = present.records.get(name).cloned().unwrap_or_default();
        let Some(wanted) = wanted else {
            let refusal = || ProjectError::forbidden("only the administrator can remove this project");
            return if before.is_by_administrator { Err(refusal()) } else { Ok(()) };
        };

        for (other, record) in present.records.iter().filter(|(other, _)| *other != name) {
            let is_own = !record.is_by_administrator && record.is_managed_by(&self.grants);
            if !is_own && let Some(tenant) = record.tenants.intersection(&wanted.tenants).next() {
                return Err(ProjectError::forbidden(format!("the tenant {tenant} belongs to the project {other}")));
            }
        }
        for key in wanted.items.difference(&before.items).filter(|key| key.kind == ItemKind::StatusPages) {
            if present.pages.get(&key.id).is_some_and(|(page, _)| !self.manages_all(&page.tenants())) {
                return Err(ProjectError::forbidden(format!("the {key} shows tenants that you do not manage")));
            }
        }
        for (address, tenants) in &wanted.page_tenants {
            let is_changed = before.page_tenants.get(address) != Some(tenants);
            if is_changed && !tenants.iter().all(|tenant| manages(&self.grants, tenant)) {
                let why = format!("the status page {address} shows tenants that you do not manage");
                return Err(ProjectError::forbidden(why));
            }
        }
        Ok(())
    }

    /// Bounds the records of a manager. A tenant is in two only while its project is being renamed.
    fn check_overlap(&self, records: &ProjectRecords) -> Result<(), ProjectError> {
        let mut counts = BTreeMap::<&TenantId, usize>::new();
        for tenant in records.values().flat_map(|record| &record.tenants) {
            *counts.entry(tenant).or_default() += 1;
        }
        match counts.into_iter().find(|(tenant, count)| *count > 2 && manages(&self.grants, tenant)) {
            Some((tenant, _)) => Err(ProjectError::Invalid(format!("the tenant {tenant} is in several projects"))),
            None => Ok(()),
        }
    }

    fn audit(&self, items: &UnitItems<'_>, is_dry_run: bool) {
        if is_dry_run {
            return;
        }
        for (change, outcome) in items {
            let event = if outcome.after.is_some() { "set by a file" } else { "removed by a file" };
            telemetry::audit(event, self.caller.name(), format_args!("{:?}", change.key.to_string()));
        }
    }
}
