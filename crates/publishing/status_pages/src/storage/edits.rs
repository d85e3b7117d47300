//! Changes stored pages. Each check of rights, conditions and quotas sees the very page that the commit replaces.

use super::{PageHeader, StoredPage};
use crate::definition::{ChosenApplication, PageDefinition};
use crate::error::PageError;
use crate::notices::PageNotices;
use access::accounts::LastingOwner;
use control::catalog::Catalog;
use documents::DocumentKind::StatusPage;
use documents::{DocumentEdit, DocumentError, DocumentOwner, SavedDocument, SavedDocuments};
use model::TenantId;
use model::clock::unix_millis;
use std::collections::BTreeMap;
use std::sync::Arc;
use tenancy::RequestCaller;

const MAX_PAGES: usize = StatusPage.rules().max_count;
/// It does not bind the administrator.
const MAX_PAGES_PER_TENANT: usize = 3;

/// The caller who reads or changes definitions.
pub struct PageEditor<'a> {
    pub caller: &'a RequestCaller,
    pub is_admin: bool,
    pub manages_all: Box<TenantCheck<'a>>,
}

/// Whether the caller may read and manage each of these tenants. An empty list stands for all tenants.
type TenantCheck<'a> = dyn Fn(&[TenantId]) -> bool + Send + Sync + 'a;

/// What a save expects of the page that it replaces.
#[derive(Default)]
pub struct PageConditions {
    pub must_be_new: bool,
    pub version: Option<String>,
}

#[derive(Clone, Copy)]
pub struct PageSave<'a> {
    pub id: &'a str,
    /// `None` deletes the page.
    pub definition: Option<&'a PageDefinition>,
    pub conditions: &'a PageConditions,
}

#[derive(Debug)]
pub struct FailedSave {
    /// That of the page which is at fault, or 0.
    pub position: usize,
    pub error: PageError,
}

/// The tenants of each page, by its address.
type ShownTenants = BTreeMap<String, Vec<TenantId>>;

impl<E: Into<PageError>> From<E> for FailedSave {
    fn from(error: E) -> FailedSave {
        FailedSave { position: 0, error: error.into() }
    }
}

pub struct PageEdits {
    pub documents: SavedDocuments,
    pub catalog: Arc<Catalog>,
    pub is_access_open: bool,
}

impl PageEditor<'_> {
    pub(crate) fn check_rights(&self, tenants: &[TenantId]) -> Result<(), PageError> {
        if (self.manages_all)(tenants) { Ok(()) } else { Err(PageError::Forbidden) }
    }

    pub(crate) fn manages(&self, tenant: &TenantId) -> bool {
        (self.manages_all)(std::slice::from_ref(tenant))
    }
}

impl PageConditions {
    fn check(&self, id: &str, previous: Option<&StoredPage>) -> Result<(), PageError> {
        if self.must_be_new && previous.is_some() {
            return Err(PageError::Conflict(format!("the address {id} is taken; choose another")));
        }
        if self.version.is_some() && self.version != previous.map(StoredPage::version) {
            return Err(PageError::Conflict("the page has changed since you opened it; load it again".into()));
        }
        Ok(())
    }
}

impl PageEdits {
    /// Saves all pages or none. `creator` owns what the editor creates. Returns the ids of the pages that have become
    /// theirs. A dry run only checks.
    pub async fn save_all(
        &self,
        editor: &PageEditor<'_>,
        creator: &LastingOwner,
        saves: &[PageSave<'_>],
        is_dry_run: bool,
    ) -> Result<Vec<String>, FailedSave> {
        let mut edit = self.documents.edit(&DocumentOwner::installation()).await?;
        loop {
            let mut shown = ShownTenants::new();
            for (id, document) in edit.read_all(StatusPage).await? {
                shown.extend(self.decode(&document).ok().map(|page| (id, page.tenants())));
            }

            // Deletions come first, because they make room.
            let mut in_order = Vec::from_iter(saves.iter().enumerate());
            in_order.sort_by_key(|(_, save)| save.definition.is_some());
            let mut newly_owned = Vec::new();
            for (position, save) in in_order {
                let planned = self.plan_save(&mut edit, editor, creator, save, &mut shown).await;
                if planned.map_err(|error| FailedSave { position, error })? {
                    newly_owned.push(save.id.to_owned());
                }
            }
            if edit.finish(is_dry_run).await? {
                return Ok(newly_owned);
            }
        }
    }

    /// Returns whether the page gets a new owner.
    async fn plan_save(
        &self,
        edit: &mut DocumentEdit,
        editor: &PageEditor<'_>,
        creator: &LastingOwner,
        save: &PageSave<'_>,
        shown: &mut ShownTenants,
    ) -> Result<bool, PageError> {
        let PageSave { id, definition, conditions } = *save;
        let previous = match self.read(edit, id).await {
            // A damaged page may show any tenant.
            Err(DocumentError::Damaged(_)) => editor.check_rights(&[]).map(|()| None)?,
            read => read?,
        };
        conditions.check(id, previous.as_ref())?;
        if let Some(previous) = &previous {
            editor.check_rights(&previous.tenants())?;
        }
        let Some(definition) = definition else {
            shown.remove(id);
            edit.delete(StatusPage, id);
            return Ok(false);
        };
        check_quotas(editor, shown, id, definition)?;
        shown.insert(id.to_owned(), definition.tenants());

        let published = previous.as_ref().filter(|page| page.is_published(self.is_access_open));
        let owner = match published {
            Some(page) => page.owner().after_save(creator.clone(), definition.shows_more_than(&page.definition()))?,
            None => creator.clone(),
        };
        let has_new_owner = published.is_none_or(|page| page.owner() != owner);
        let header = build_header(definition, owner, previous);
        edit.put(StatusPage, id, SavedDocument::encode(&header)?.with_parts(&definition.split_by_tenant())?);
        Ok(has_new_owner)
    }

    /// Returns whether there was such a page.
    pub async fn delete(&self, editor: &PageEditor<'_>, id: &str) -> Result<bool, PageError> {
        let mut edit = self.documents.edit(&DocumentOwner::installation()).await?;
        loop {
            match self.read(&edit, id).await {
                Ok(None) => return Ok(false),
                Ok(Some(page)) => editor.check_rights(&page.tenants())?,
                Err(DocumentError::Damaged(_)) => editor.check_rights(&[])?,
                Err(error) => return Err(error.into()),
            }
            edit.delete(StatusPage, id);
            if edit.commit().await? {
                return Ok(true);
            }
        }
    }

    /// Returns whether the page had a tenant that the editor manages.
    pub async fn remove_own_tenants(&self, editor: &PageEditor<'_>, id: &str) -> Result<bool, PageError> {
        let mut edit = self.documents.edit(&DocumentOwner::installation()).await?;
        loop {
            let stored = match self.read(&edit, id).await {
                Err(DocumentError::Damaged(_)) => return self.delete(editor, id).await,
                read => read?,
            };
            let Some(mut page) = stored else { return Ok(false) };
            if !page.parts.keys().any(|tenant| editor.manages(tenant)) {
                return Ok(false);
            }
            page.parts.retain(|tenant, _| !editor.manages(tenant));
            edit.put(StatusPage, id, SavedDocument::encode(&page.head.common)?.with_parts(&page.parts)?);
            if edit.commit().await? {
                return Ok(true);
            }
        }
    }

    pub async fn withdraw(&self, editor: &PageEditor<'_>, id: &str) -> Result<(), PageError> {
        let change = |page: StoredPage| -> Result<PageHeader, PageError> {
            editor.check_rights(&page.tenants())?;
            Ok(PageHeader { is_withdrawn: true, ..page.head.common })
        };
        self.change_header(id, change).await
    }

    /// Keeps what is newer in the store.
    pub async fn store_notices(&self, id: &str, notices: &PageNotices) -> Result<(), PageError> {
        let change = |mut page: StoredPage| -> Result<PageHeader, PageError> {
            page.head.common.notices.merge(notices);
            Ok(page.head.common)
        };
        self.change_header(id, change).await
    }

    /// The parts keep their version, so open editors can still save.
    async fn change_header(
        &self,
        id: &str,
        change: impl Fn(StoredPage) -> Result<PageHeader, PageError>,
    ) -> Result<(), PageError> {
        let mut edit = self.documents.edit(&DocumentOwner::installation()).await?;
        loop {
            let Some(document) = edit.read(StatusPage, id).await? else { return Ok(()) };
            let changed = SavedDocument::encode(&change(self.decode(&document)?)?)?;
            if changed.body == document.body {
                return Ok(());
            }
            edit.put(StatusPage, id, SavedDocument { parts: document.parts, ..changed });
            if edit.commit().await? {
                return Ok(());
            }
        }
    }

    pub fn decode(&self, document: &SavedDocument) -> Result<StoredPage, DocumentError> {
        Ok(StoredPage::decode(document)?.without_deleted_tenants(&self.catalog))
    }

    pub async fn read(&self, edit: &DocumentEdit, id: &str) -> Result<Option<StoredPage>, DocumentError> {
        edit.read(StatusPage, id).await?.map(|document| self.decode(&document)).transpose()
    }
}

fn check_quotas(
    editor: &PageEditor<'_>,
    shown: &ShownTenants,
    id: &str,
    definition: &PageDefinition,
) -> Result<(), PageError> {
    let previous = shown.get(id);
    if previous.is_none() && shown.len() >= MAX_PAGES {
        return Err(PageError::Invalid(format!("there can be {MAX_PAGES} status pages; delete one first")));
    }
    for tenant in definition.tenants() {
        if !editor.is_admin
            && previous.is_none_or(|tenants| !tenants.contains(&tenant))
            && shown.values().filter(|tenants| tenants.contains(&tenant)).count() >= MAX_PAGES_PER_TENANT
        {
            let limit = format!("tenant {tenant} can be on {MAX_PAGES_PER_TENANT} status pages");
            return Err(PageError::Invalid(format!("{limit}; delete one first, or ask the administrator")));
        }
    }
    Ok(())
}

fn build_header(definition: &PageDefinition, owner: LastingOwner, previous: Option<StoredPage>) -> PageHeader {
    let mail_since = previous.as_ref().and_then(|page| page.head.common.mail_since);
    let notices = match previous {
        Some(previous) => keep_notices(previous, definition),
        None => PageNotices::starting_at(unix_millis()),
    };
    PageHeader {
        title: definition.title.clone(),
        description: definition.description.clone(),
        hides_traffic: definition.hides_traffic,
        mail_since: if definition.offers_mail { mail_since.or(Some(unix_millis() / 1000)) } else { None },
        notices,
        published_by: owner.name,
        creators: owner.creators,
        expires: owner.expires,
        is_withdrawn: false,
    }
}

/// Returns those of `previous`, with a note of the applications that `definition` adds.
fn keep_notices(previous: StoredPage, definition: &PageDefinition) -> PageNotices {
    let former_keys = Vec::from_iter(previous.definition().applications.iter().map(ChosenApplication::key));
    let mut notices = previous.head.common.notices;
    for key in definition.applications.iter().map(ChosenApplication::key) {
        if !former_keys.contains(&key) {
            notices.history.announced.add_application(key, unix_millis());
        }
    }
    notices
}
