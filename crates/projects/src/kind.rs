//! The kinds of items. A kind that is declared here has a section in project files, a diff, an export and pruning.

use crate::decoding::{check_objective, check_search};
use crate::error::ProjectError;
use documents::DocumentKind;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// In the order in which they are saved. Records store these names, which are also those of the sections.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ItemKind {
    /// The record of a project. No file has it as a section.
    Project,
    /// All that lets someone reach a tenant. It can only be deleted.
    Access,
    Limits,
    Groups,
    People,
    Services,
    Objectives,
    Dashboards,
    Searches,
    /// A namespace of Mimir's API. Rulers save it, and the next two.
    Rules,
    /// A namespace of Loki's API.
    LogRules,
    Subscriptions,
    StatusPages,
}

/// Whom an item belongs to that a file has outside of `tenants`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ItemReach {
    EachTenant,
    FirstTenant,
    Installation,
}

/// Returns the content of an item with this id as it is stored.
pub(crate) type DocumentCheck = fn(&str, &Value) -> Result<Value, ProjectError>;

#[derive(Clone, Copy)]
pub struct ItemRules {
    pub section: &'static str,
    pub noun: &'static str,
    pub reach: ItemReach,
    /// The keys of an item whose sections, or lists of sections, name a `tenant`. A file can leave that out.
    pub tenant_sections: &'static [&'static str],
    /// For a document of a tenant that needs only the right `edit` and a check. Such a kind needs no further code.
    pub(crate) document: Option<(DocumentKind, DocumentCheck)>,
}

impl ItemKind {
    /// Those that a file can have.
    pub const SECTIONS: [ItemKind; 11] = [
        ItemKind::Limits,
        ItemKind::Groups,
        ItemKind::People,
        ItemKind::Services,
        ItemKind::Objectives,
        ItemKind::Dashboards,
        ItemKind::Searches,
        ItemKind::Rules,
        ItemKind::LogRules,
        ItemKind::Subscriptions,
        ItemKind::StatusPages,
    ];

    pub fn rules(self) -> ItemRules {
        use ItemReach::{EachTenant, FirstTenant, Installation};
        match self {
            ItemKind::Project => section("", "project", Installation),
            ItemKind::Access => section("", "access and public pages", EachTenant),
            ItemKind::Limits => section("limits", "limits", EachTenant),
            ItemKind::Groups => section("groups", "group", EachTenant),
            ItemKind::People => section("people", "person", EachTenant),
            ItemKind::Services => ItemRules {
                tenant_sections: &["requests", "probe", "resources"],
                ..section("services", "service", FirstTenant)
            },
            ItemKind::Objectives => document("objectives", "objective", DocumentKind::Objective, check_objective),
            ItemKind::Dashboards => section("dashboards", "dashboard", FirstTenant),
            ItemKind::Searches => document("searches", "search", DocumentKind::Search, check_search),
            ItemKind::Rules => section("rules", "rules", FirstTenant),
            ItemKind::LogRules => section("log_rules", "log rules", FirstTenant),
            ItemKind::Subscriptions => section("subscriptions", "subscription", FirstTenant),
            ItemKind::StatusPages => ItemRules {
                tenant_sections: &["applications", "panels", "lookup", "included_pages"],
                ..section("status_pages", "status page", Installation)
            },
        }
    }

    pub fn is_saved_by_rulers(self) -> bool {
        matches!(self, ItemKind::Rules | ItemKind::LogRules | ItemKind::Subscriptions)
    }
}

fn section(section: &'static str, noun: &'static str, reach: ItemReach) -> ItemRules {
    ItemRules { section, noun, reach, tenant_sections: &[], document: None }
}

fn document(name: &'static str, noun: &'static str, kind: DocumentKind, check: DocumentCheck) -> ItemRules {
    ItemRules { document: Some((kind, check)), ..section(name, noun, ItemReach::FirstTenant) }
}
