//! Decides from the files and the records of their projects which items are sent. It makes no request.

use crate::mistake::{FileMistake, PlacedNode};
use crate::project::ProjectFile;
use model::TenantId;
use projects::{ItemChange, ItemKey, ItemKind, ProjectListing, ProjectRecord, ProjectRecords};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub struct PlanOptions {
    pub repository: String,
    pub prunes: bool,
    /// Whether the files may replace those of another repository.
    pub takes_over: bool,
    /// Whether the files are all of their repository, so that a project without one is gone.
    pub is_whole_folder: bool,
    /// The names of the other files beside a single one.
    pub neighbours: BTreeSet<String>,
}

pub struct PlannedChange {
    pub change: ItemChange,
    /// `None` if the project has no file.
    pub place: Option<PlacedNode>,
}

#[derive(Default)]
pub struct ApplyPlan {
    /// Sorted by kind. The records come first, and still list what is pruned, so an interrupted run forgets nothing.
    pub changes: Vec<PlannedChange>,
    /// The records without what was pruned.
    pub last_changes: Vec<PlannedChange>,
    /// What pruning would remove.
    pub left_over: Vec<ItemKey>,
    /// The tenants that pruning takes out of their projects.
    pub removed_tenants: BTreeSet<TenantId>,
}

struct ApplyPlanner<'a> {
    projects: &'a [ProjectFile],
    listing: &'a ProjectListing,
    options: &'a PlanOptions,
    tenant_owners: BTreeMap<&'a TenantId, &'a ProjectFile>,
    item_owners: BTreeMap<&'a ItemKey, &'a ProjectFile>,
    mistakes: Vec<FileMistake>,
}

pub fn plan_changes(
    projects: &[ProjectFile],
    listing: &ProjectListing,
    options: &PlanOptions,
) -> Result<ApplyPlan, Vec<FileMistake>> {
    let mut planner = ApplyPlanner {
        projects,
        listing,
        options,
        tenant_owners: BTreeMap::new(),
        item_owners: BTreeMap::new(),
        mistakes: Vec::new(),
    };
    planner.find_owners();
    planner.check_same_folder();
    let records = planner.merge_records();
    if planner.mistakes.is_empty() { Ok(planner.list_changes(records)) } else { Err(planner.mistakes) }
}

impl<'a> ApplyPlanner<'a> {
    fn find_owners(&mut self) {
        for project in self.projects {
            for (tenant, place) in &project.tenants {
                if let Some(other) = self.tenant_owners.insert(tenant, project) {
                    self.mistakes
                        .push(place.mistake(format!("the tenant {tenant} is also in {}", other.root.file.display())));
                }
            }
            for (key, item) in &project.items {
                if let Some(other) = self.item_owners.insert(key, project)
                    && key.tenant.is_none()
                {
                    self.mistakes
                        .push(item.place.mistake(format!("the {key} is also in {}", other.root.file.display())));
                }
            }
        }
    }

    /// Whether the same repository has applied it, in the same role.
    fn is_own(&self, record: &ProjectRecord) -> bool {
        record.repository == self.options.repository && record.is_by_administrator == self.listing.is_administrator
    }

    /// Two folders without a repository would prune each other's projects. One that shares no tenant with the
    /// projects that were applied before, and has none of their files, is taken for a second folder.
    fn check_same_folder(&mut self) {
        let PlanOptions { repository, takes_over, neighbours, .. } = self.options;
        if !repository.is_empty() || *takes_over {
            return;
        }
        let former = Vec::from_iter(self.listing.projects.iter().filter(|(_, record)| self.is_own(record)));
        let mut tenants = former.iter().flat_map(|(_, record)| &record.tenants);
        if let (Some(project), Some((name, _))) = (self.projects.first(), former.first())
            && !former.iter().any(|(_, record)| neighbours.contains(&record.file))
            && !tenants.any(|tenant| self.tenant_owners.contains_key(tenant))
        {
            self.mistakes.push(project.root.mistake(format!(
                "another folder has applied the project {name}; give this one a --repository, or add --take-over if \
                 it replaces that folder"
            )));
        }
    }

    /// Returns the records of the files, and the others that are affected. A former item follows its tenant.
    fn merge_records(&mut self) -> ProjectRecords {
        let mut records = ProjectRecords::new();
        for project in self.projects {
            let mut record = ProjectRecord {
                file: project.root.file.file_name().unwrap_or_default().to_string_lossy().into_owned(),
                repository: self.options.repository.clone(),
                is_by_administrator: self.listing.is_administrator,
                tenants: project.tenants.iter().map(|(tenant, _)| tenant.clone()).collect(),
                ..ProjectRecord::default()
            };
            for (key, item) in &project.items {
                record.add_item(key, &item.content);
            }
            records.insert(project.name.clone(), record);
        }

        for (name, former) in &self.listing.projects {
            let has_file = records.contains_key(name);
            let is_gone = !has_file && self.options.is_whole_folder && self.is_own(former);
            let may_lose = has_file || is_gone || (self.listing.is_administrator && !former.is_by_administrator);
            self.check_claims(name, former, has_file, may_lose);

            let heir = former.tenants.iter().find_map(|tenant| self.tenant_owners.get(tenant)).map(|heir| &heir.name);
            let mut rest = ProjectRecord { items: BTreeSet::new(), ..former.clone() };
            rest.tenants.retain(|tenant| !self.tenant_owners.contains_key(tenant));
            for key in former.items.iter().filter(|key| !self.item_owners.contains_key(key)) {
                let owner = match &key.tenant {
                    Some(tenant) => self.tenant_owners.get(tenant).map(|owner| &owner.name),
                    None if !has_file && rest.tenants.is_empty() => heir,
                    None => None,
                };
                owner.and_then(|owner| records.get_mut(owner)).unwrap_or(&mut rest).copy_item(key, former);
            }

            if let Some(record) = records.get_mut(name) {
                for key in &rest.items {
                    record.copy_item(key, former);
                }
                record.tenants.extend(rest.tenants);
            } else if is_gone || rest != *former {
                records.insert(name.clone(), rest);
            }
        }
        records
    }

    fn check_claims(&mut self, name: &str, former: &ProjectRecord, has_file: bool, may_lose: bool) {
        let mut claims = Vec::new();
        for project in self.projects.iter().filter(|project| has_file && project.name == name) {
            // Otherwise the first project's tenants would be left over in the second, and be pruned with it.
            if !self.is_own(former) && !former.tenants.iter().all(|tenant| self.tenant_owners.contains_key(tenant)) {
                claims.push(project.root.mistake(format!(
                    "another repository or team has a project {name} with other tenants; rename this file, or list them"
                )));
            }
            let is_same_role = former.is_by_administrator == self.listing.is_administrator;
            if is_same_role && former.repository != self.options.repository && !self.options.takes_over {
                let why = match former.repository.as_str() {
                    "" => "it was applied without --repository; leave that out, or add --take-over".to_owned(),
                    other => format!("it was applied with --repository {other:?}; name that, or add --take-over"),
                };
                claims.push(project.root.mistake(why));
            }
        }
        if !may_lose {
            for tenant in &former.tenants {
                let Some(owner) = self.tenant_owners.get(tenant) else { continue };
                let places = owner.tenants.iter().filter(|(own, _)| own == tenant);
                claims.extend(
                    places
                        .map(|(_, place)| place.mistake(format!("the tenant {tenant} belongs to the project {name}"))),
                );
            }
            for key in former.items.iter().filter(|key| key.tenant.is_none()) {
                let Some(owner) = self.item_owners.get(key) else { continue };
                claims.push(owner.items[key].place.mistake(format!("the {key} belongs to the project {name}")));
            }
        }
        self.mistakes.extend(claims);
    }

    fn list_changes(&self, records: ProjectRecords) -> ApplyPlan {
        let files = BTreeMap::from_iter(self.projects.iter().map(|project| (&project.name, project)));
        let mut plan = ApplyPlan::default();
        for (name, record) in records {
            let file = files.get(&name).copied();
            let planned = |key: ItemKey, content| PlannedChange {
                place: file.map(|file| file.items.get(&key).map_or(&file.root, |item| &item.place).clone()),
                change: ItemChange { key, project: name.clone(), content },
            };
            let of_record = |record: &ProjectRecord| {
                let content = if record.tenants.is_empty() { None } else { Some(json!(record)) };
                planned(ItemKey::of_installation(ItemKind::Project, &name), content)
            };
            for (key, item) in file.iter().flat_map(|file| &file.items) {
                plan.changes.push(planned(key.clone(), Some(item.content.clone())));
            }

            let is_reached = file.is_some() || (self.options.is_whole_folder && self.is_own(&record));
            let (kept, deleted) = if is_reached { self.prune(&record) } else { (record.clone(), Vec::new()) };
            if !self.options.prunes {
                plan.left_over.extend(deleted);
                plan.changes.push(of_record(&record));
                continue;
            }
            plan.removed_tenants.extend(record.tenants.difference(&kept.tenants).cloned());
            plan.changes.extend(deleted.into_iter().map(|key| planned(key, None)));
            if !record.tenants.is_empty() {
                plan.changes.push(of_record(&record));
            }
            if kept != record || record.tenants.is_empty() {
                plan.last_changes.push(of_record(&kept));
            }
        }
        plan.changes.sort_by_key(|planned| planned.change.key.kind);
        plan
    }

    /// Returns the record with only what the files have, and what must be deleted for that.
    fn prune(&self, record: &ProjectRecord) -> (ProjectRecord, Vec<ItemKey>) {
        let mut kept = record.clone();
        kept.tenants.retain(|tenant| self.tenant_owners.contains_key(tenant));
        kept.items.retain(|key| self.item_owners.contains_key(key));

        let ends_access = self.listing.is_administrator;
        let mut deleted = Vec::new();
        for tenant in record.tenants.difference(&kept.tenants).filter(|_| ends_access) {
            deleted.push(ItemKey::of_tenant(ItemKind::Access, tenant, ""));
        }
        for key in record.items.difference(&kept.items) {
            let has_left = key.tenant.as_ref().is_some_and(|tenant| !kept.tenants.contains(tenant));
            match key.kind {
                // Its rows keep their retention.
                ItemKind::Limits if has_left => {}
                ItemKind::People | ItemKind::Groups if has_left && ends_access => {}
                _ => deleted.push(key.clone()),
            }
        }
        (kept, deleted)
    }
}
