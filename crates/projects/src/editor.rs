//! Compares the items of a request with the present ones, and saves those that differ.

use crate::content::decode;
use crate::error::ProjectError;
use crate::item::{ItemChange, ItemChangeRequest, ItemOutcome};
use crate::kind::{ItemKind, ItemReach};
use crate::present::PresentItems;
use crate::record::manages;
use access::accounts::LastingOwner;
use access::gate::AccessGate;
use documents::SavedDocuments;
use futures::{StreamExt, stream};
use model::{InvalidSetting, QueryMemory, TenantId};
use objects::ObjectStorage;
use serde_json::Value;
use services::{ServiceChanges, ServiceDirectory};
use status_pages::{PageEditor, PublishedPages};
use std::collections::BTreeMap;
use tenancy::{AccessGrants, RequestCaller, TenantLimits, TenantRight};

const MAX_CHANGES: usize = 10_000;
/// Commits that wait at the same time share a sync, and a copy in the bucket.
const MAX_CONCURRENT_UNITS: usize = 32;
/// Each can take a query, or a dashboard's memory.
const MAX_CONCURRENT_COMPARISONS: usize = 4;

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
    /// Returns an outcome for each change. Must not be cancelled.
    pub async fn change_items(&self, request: &ItemChangeRequest) -> Result<Vec<ItemOutcome>, ProjectError> {
        let changes = &request.changes;
        let Some(kind) = changes.first().map(|first| first.key.kind) else { return Ok(Vec::new()) };
        let has_tenants = kind.rules().reach != ItemReach::Installation;
        if changes.len() > MAX_CHANGES
            || kind.is_saved_by_rulers()
            || changes.iter().any(|change| change.key.kind != kind || change.key.tenant.is_some() != has_tenants)
        {
            return Err(ProjectError::Invalid(format!("a request has up to {MAX_CHANGES} items of one kind")));
        }
        if matches!(kind, ItemKind::Project | ItemKind::Access) {
            self.pages.check_members()?;
        }

        let present = self.load_present(kind).await?;
        let comparisons = Vec::from_iter(changes.iter().map(|change| self.compare(&present, request, change)));
        let compared: Vec<_> = stream::iter(comparisons).buffered(MAX_CONCURRENT_COMPARISONS).collect().await;
        let mut outcomes = Vec::from_iter(compared.into_iter().map(|result| {
            result.unwrap_or_else(|error| ItemOutcome { problem: Some(error.into_problem()), ..ItemOutcome::default() })
        }));

        let units = list_changed_units(kind, changes, &outcomes);
        let mut writes = Vec::new();
        for unit in &units {
            let items = Vec::from_iter(unit.iter().map(|index| (&changes[*index], &outcomes[*index])));
            writes.push(self.write_unit(kind, &present, items, request.is_dry_run));
        }
        let results: Vec<_> = stream::iter(writes).buffered(MAX_CONCURRENT_UNITS).collect().await;
        for (unit, result) in units.iter().zip(results) {
            let first_changed = unit.iter().copied().find(|index| is_changed(&outcomes[*index])).unwrap_or(unit[0]);
            match result {
                Ok(link) => outcomes[first_changed].link = link,
                Err(failure) => {
                    let index = failure.position.map_or(first_changed, |position| unit[position]);
                    outcomes[index].problem = Some(failure.error.into_problem());
                }
            }
        }
        Ok(outcomes)
    }

    async fn compare(
        &self,
        present: &PresentItems,
        request: &ItemChangeRequest,
        change: &ItemChange,
    ) -> Result<ItemOutcome, ProjectError> {
        let ItemChange { key, content, .. } = change;
        let before = self.read_item(present, key).await?;
        let after = content.as_ref().map(|content| self.normalize(key, content, before.as_ref())).transpose()?;
        if before == after {
            return Ok(ItemOutcome::default());
        }
        // A retention that falls back to the default can delete rows, or keep them for ever.
        if let (ItemKind::Limits, false, Some(before), Some(after)) = (key.kind, request.prunes, &before, &after)
            && let Some(lost) = find_lost_key(before, after)
        {
            return Err(ProjectError::Invalid(format!("the file no longer sets {lost}; set it, or add --prune")));
        }
        if let (ItemKind::StatusPages, Some(page)) = (key.kind, &after) {
            self.pages
                .check_definition(&self.page_editor(), &key.id, &decode(page)?, &request.expected_services)
                .await?;
        }
        if let (ItemKind::Dashboards, Some(before)) = (key.kind, &before) {
            // A small request could otherwise have many large dashboards in its answer.
            self.memory.charge(before.to_string().len() as u64).map_err(documents::DocumentError::from)?;
        }
        Ok(ItemOutcome { before, after, ..ItemOutcome::default() })
    }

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

/// Returns a path such as `retention.logs`.
fn find_lost_key(before: &Value, after: &Value) -> Option<String> {
    before.as_object()?.iter().find_map(|(name, former)| match after.get(name) {
        Some(value) => Some(format!("{name}.{}", find_lost_key(former, value)?)),
        None => Some(name.clone()),
    })
}

pub fn is_changed(outcome: &ItemOutcome) -> bool {
    outcome.before != outcome.after
}

/// Returns the indexes of the changes that are saved together. Leaves out units with a problem, or without a change.
fn list_changed_units(kind: ItemKind, changes: &[ItemChange], outcomes: &[ItemOutcome]) -> Vec<Vec<usize>> {
    // These have one owner, so separate commits would wait for each other.
    let is_one_commit = matches!(kind, ItemKind::Project | ItemKind::Limits | ItemKind::StatusPages);
    let mut units: BTreeMap<(&str, &str), Vec<usize>> = BTreeMap::new();
    for (index, change) in changes.iter().enumerate() {
        // A person is found by all their tenants, also the unchanged ones.
        if is_changed(&outcomes[index]) || outcomes[index].problem.is_some() || kind == ItemKind::People {
            units.entry(if is_one_commit { ("", "") } else { change.unit() }).or_default().push(index);
        }
    }
    let is_due = |unit: &Vec<usize>| {
        unit.iter().any(|index| is_changed(&outcomes[*index]))
            && unit.iter().all(|index| outcomes[*index].problem.is_none())
    };
    units.into_values().filter(is_due).collect()
}
