//! The messages between `ouro apply` and a querier.

use crate::error::ProjectError;
use crate::kind::ItemKind;
use model::TenantId;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt;

/// Names one thing that a file declares.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ItemKey {
    pub kind: ItemKind,
    /// `None` for an item of the installation.
    pub tenant: Option<TenantId>,
    /// Empty if a tenant has only one item of the kind.
    pub id: String,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ItemChange {
    pub key: ItemKey,
    /// People with the same name are the same only within a project.
    pub project: String,
    /// `None` deletes the item. A dashboard is the text of its file.
    pub content: Option<Value>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ItemChangeRequest {
    /// Of one kind.
    pub changes: Vec<ItemChange>,
    /// The services that the same files declare, which pages may name before they exist.
    #[serde(default)]
    pub expected_services: BTreeSet<(TenantId, String)>,
    /// Otherwise new limits must have each key of the present ones.
    #[serde(default)]
    pub prunes: bool,
    pub is_dry_run: bool,
}

/// All its fields are `None` if the item is as wanted.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ItemOutcome {
    pub before: Option<Value>,
    pub after: Option<Value>,
    /// The item was not saved, nor those that are saved together with it.
    pub problem: Option<ItemProblem>,
    /// That of a new invitation.
    pub link: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ItemProblem {
    pub text: String,
    /// The keys and indexes that lead to the mistake within the item.
    pub path: Vec<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ItemQuery {
    pub kind: ItemKind,
    /// `None` for a kind of the installation.
    pub tenant: Option<TenantId>,
}

#[derive(Serialize, Deserialize)]
pub struct ListedItem {
    pub id: String,
    pub content: Value,
}

impl ItemKey {
    pub fn of_tenant(kind: ItemKind, tenant: &TenantId, id: &str) -> ItemKey {
        ItemKey { kind, tenant: Some(tenant.clone()), id: id.to_owned() }
    }

    pub fn of_installation(kind: ItemKind, id: &str) -> ItemKey {
        ItemKey { kind, tenant: None, id: id.to_owned() }
    }

    pub(crate) fn own_tenant(&self) -> Result<&TenantId, ProjectError> {
        self.tenant.as_ref().ok_or_else(|| ProjectError::Invalid(format!("{self} needs a tenant")))
    }

    /// Such as `dashboard overview of shop`, with `name` in the place of the id.
    pub fn describe(&self, name: &str) -> String {
        let mut text = self.kind.rules().noun.to_owned();
        if !name.is_empty() {
            text += &format!(" {name}");
        }
        if let Some(tenant) = &self.tenant {
            text += &format!(" of {tenant}");
        }
        text
    }
}

impl fmt::Display for ItemKey {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.describe(&self.id))
    }
}

impl ItemChange {
    /// Changes of one kind with the same unit are saved together, so they must be in one request.
    pub fn unit(&self) -> (&str, &str) {
        let ItemKey { kind, tenant, id } = &self.key;
        match kind {
            ItemKind::Groups => ("", id),
            ItemKind::People => (&self.project, id),
            _ => tenant.as_ref().map_or(("", id), |tenant| (tenant.as_str(), "")),
        }
    }
}

impl ItemProblem {
    pub fn new(text: impl fmt::Display) -> ItemProblem {
        ItemProblem { text: text.to_string(), path: Vec::new() }
    }
}

impl From<ProjectError> for ItemProblem {
    fn from(error: ProjectError) -> ItemProblem {
        match error {
            ProjectError::InvalidAt(text, path) => ItemProblem { text, path },
            other => ItemProblem::new(other),
        }
    }
}
