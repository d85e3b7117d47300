//! A page as a document of the installation: its header is the body, and each tenant's selection is a part.

pub mod edits;
pub mod loader;

use crate::definition::{PageDefinition, PageSelection, PageSelections};
use crate::notices::PageNotices;
use access::accounts::LastingOwner;
use control::catalog::Catalog;
use control::credentials::CreatorChain;
use documents::{DocumentError, SavedDocument, was_deleted_since};
use model::TenantId;
use model::clock::unix_seconds;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Also the form of a querier's local file.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct StoredPage {
    pub head: StoredPageHead,
    pub parts: PageSelections,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct StoredPageHead {
    /// Unix milliseconds.
    pub parts_written_ms: i64,
    pub parts_version: String,
    pub common: PageHeader,
}

/// What belongs to no tenant.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct PageHeader {
    pub title: String,
    pub description: String,
    pub hides_traffic: bool,
    /// The Unix second at which mail was turned on. Nothing earlier is mailed. `None` while it is off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mail_since: Option<i64>,
    #[serde(flatten)]
    pub notices: PageNotices,
    /// This field and the next two are those of a [`LastingOwner`].
    pub published_by: Option<String>,
    pub creators: Option<CreatorChain>,
    pub expires: Option<u64>,
    /// Set when the owner was offboarded. The next save publishes the page again.
    pub is_withdrawn: bool,
}

impl StoredPage {
    pub fn decode(document: &SavedDocument) -> Result<StoredPage, DocumentError> {
        let parts = document.parts.as_ref();
        let head = StoredPageHead {
            parts_written_ms: parts.map_or(0, |parts| parts.written_ms),
            parts_version: parts.map(|parts| parts.version.clone()).unwrap_or_default(),
            common: document.decode()?,
        };
        Ok(StoredPage { head, parts: document.decode_parts()? })
    }

    pub fn has_deleted_tenants(&self, catalog: &Catalog) -> bool {
        self.parts.keys().any(|tenant| was_deleted_since(catalog, tenant, self.head.parts_written_ms))
    }

    /// The store removes their parts too, but in a second step, which can fail.
    pub fn without_deleted_tenants(mut self, catalog: &Catalog) -> StoredPage {
        self.parts.retain(|tenant, _| !was_deleted_since(catalog, tenant, self.head.parts_written_ms));
        self
    }

    pub fn tenants(&self) -> Vec<TenantId> {
        self.parts.keys().cloned().collect()
    }

    /// It changes when a tenant is deleted, so that an open editor cannot publish the next tenant of that name.
    pub fn version(&self) -> String {
        format!("{}-{}", self.head.parts_version, self.parts.len())
    }

    pub fn owner(&self) -> LastingOwner {
        let header = &self.head.common;
        LastingOwner { name: header.published_by.clone(), creators: header.creators.clone(), expires: header.expires }
    }

    pub fn is_published(&self, is_access_open: bool) -> bool {
        let has_ended = self.parts.is_empty() || self.head.common.is_withdrawn;
        !has_ended && self.owner().is_in_effect(is_access_open, unix_seconds())
    }

    pub fn offers_mail(&self, is_access_open: bool) -> bool {
        self.head.common.mail_since.is_some() && self.is_published(is_access_open)
    }

    /// Tells it from a deleted page with the same address.
    pub fn created_ms(&self) -> i64 {
        self.head.common.notices.history.since_ms
    }

    pub fn differs_only_in_notices(&self, other: &StoredPage) -> bool {
        let mut head = other.head.clone();
        head.common.notices = self.head.common.notices.clone();
        self.head == head && self.parts == other.parts
    }

    pub fn definition(&self) -> PageDefinition {
        let mut all = PageSelection::default();
        let mut capacity_tenants = BTreeSet::new();
        for (tenant, selection) in &self.parts {
            all.applications.extend(selection.applications.clone());
            all.panels.extend(selection.panels.clone());
            all.included_pages.extend(selection.included_pages.clone());
            all.lookup = all.lookup.or_else(|| selection.lookup.clone());
            if selection.shows_capacity {
                capacity_tenants.insert(tenant.clone());
            }
        }

        let header = &self.head.common;
        PageDefinition {
            title: header.title.clone(),
            description: header.description.clone(),
            hides_traffic: header.hides_traffic,
            offers_mail: header.mail_since.is_some(),
            applications: all.applications.into_values().collect(),
            panels: all.panels.into_values().collect(),
            capacity_tenants,
            included_pages: all.included_pages.into_values().collect(),
            lookup: all.lookup,
        }
    }
}
