//! All pages of a querier, and their copy in a local file, for a start while the store is away.
//!
//! The methods that change pages render them and write the file, so they block.

use crate::live_page::{LivePage, PageCopy};
use crate::mailing::PageMailer;
use crate::notices::PageNotices;
use crate::storage::loader::PageListing;
use control::catalog::Catalog;
use model::lock;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

const LOCAL_FILE_NAME: &str = "status-pages.json";

/// By address.
pub type PageCopies = BTreeMap<String, PageCopy>;

pub struct PageOptions {
    /// The setting `web.public_links`.
    pub is_enabled: bool,
    /// The setting `web.notice`.
    pub server_notice: String,
    pub data_folder: PathBuf,
    /// `None` unless the operator has set a mail server and a public URL.
    pub mailer: Option<PageMailer>,
}

pub struct PageRegistry {
    pub options: PageOptions,
    is_access_open: bool,
    pages: Mutex<BTreeMap<String, Arc<LivePage>>>,
    version: Mutex<Option<u64>>,
    /// Held while pages are replaced, so that no notice goes to one that was copied already. Visitors never take it.
    change_turn: Mutex<()>,
    file_turn: Mutex<()>,
}

impl PageOptions {
    /// `None` also while all pages are hidden.
    pub(crate) fn mailer(&self) -> Option<&PageMailer> {
        if self.is_enabled { self.mailer.as_ref() } else { None }
    }
}

impl PageRegistry {
    pub fn new(options: PageOptions, is_access_open: bool) -> PageRegistry {
        PageRegistry {
            options,
            is_access_open,
            pages: Mutex::default(),
            version: Mutex::default(),
            change_turn: Mutex::default(),
            file_turn: Mutex::default(),
        }
    }

    pub fn find(&self, id: &str) -> Option<Arc<LivePage>> {
        lock(&self.pages).get(id).cloned()
    }

    pub fn list(&self) -> Vec<Arc<LivePage>> {
        lock(&self.pages).values().cloned().collect()
    }

    /// That of the last listing.
    pub fn version(&self) -> Option<u64> {
        *lock(&self.version)
    }

    /// Pages keep their readings and newer notices. At the start, these come from the local file's `former` pages.
    pub fn replace_pages(&self, listing: PageListing, mut former: PageCopies, catalog: &Catalog) {
        let turn = lock(&self.change_turn);
        let mut pages = BTreeMap::new();
        for (id, stored) in listing.pages {
            let page = match (self.find(&id), stored.map(|stored| stored.without_deleted_tenants(catalog))) {
                (None, None) => continue,
                (Some(page), None) => page,
                (Some(page), Some(stored)) if page.stored.differs_only_in_notices(&stored) => {
                    page.mark_notices_stored(&stored.head.common.notices);
                    page.show_notices(&stored.head.common.notices);
                    page
                }
                (page, Some(stored)) => match page.map(|page| page.copy()).or_else(|| former.remove(&id)) {
                    Some(copy) => self.build_page(&id, PageCopy { stored, ..copy }, catalog),
                    None => self.build_page(&id, PageCopy::new(stored), catalog),
                },
            };
            pages.insert(id, page);
        }
        *lock(&self.pages) = pages;
        *lock(&self.version) = listing.version;
        drop(turn);
        self.save_local_file();
    }

    /// Serves the pages of the local file as they are.
    pub fn restore_pages(&self, former: PageCopies, catalog: &Catalog) {
        let pages = former.iter().map(|(id, copy)| (id.clone(), Some(copy.stored.clone()))).collect();
        self.replace_pages(PageListing { version: version_of(&former), pages }, former, catalog);
    }

    /// Applies delete requests, the deletion of tenants, and the expiry of owners. Returns whether a page has changed.
    pub fn apply_endings(&self, catalog: &Catalog) -> bool {
        let turn = lock(&self.change_turn);
        let mut has_changed = false;
        for page in self.list() {
            let has_expired = page.is_public && !page.stored.is_published(self.is_access_open);
            if has_expired || page.stored.has_deleted_tenants(catalog) {
                let mut copy = page.copy();
                copy.stored = copy.stored.without_deleted_tenants(catalog);
                let replacement = self.build_page(&page.id, copy, catalog);
                lock(&self.pages).insert(page.id.clone(), replacement);
                has_changed = true;
            } else {
                has_changed |= page.forget_deleted(catalog);
            }
        }
        drop(turn);

        if has_changed {
            self.save_local_file();
        }
        has_changed
    }

    pub fn show_notices(&self, id: &str, notices: &PageNotices) {
        let turn = lock(&self.change_turn);
        let Some(page) = self.find(id) else { return };
        page.show_notices(notices);
        drop(turn);
        self.save_local_file();
    }

    fn build_page(&self, id: &str, copy: PageCopy, catalog: &Catalog) -> Arc<LivePage> {
        let is_public = self.options.is_enabled && copy.stored.is_published(self.is_access_open);
        let mut page = LivePage::new(id, copy, is_public, &self.options.server_notice);
        page.has_mail_form &= self.options.mailer().is_some();
        page.forget_deleted(catalog);
        page.render();
        Arc::new(page)
    }

    /// Empty if the file is missing or damaged.
    pub fn read_local_file(&self) -> PageCopies {
        let json = std::fs::read(self.options.data_folder.join(LOCAL_FILE_NAME)).unwrap_or_default();
        let mut copies: Vec<(String, PageCopy)> = serde_json::from_slice(&json).unwrap_or_default();
        for (_, copy) in &mut copies {
            for own in copy.readings.values_mut() {
                own.distrust_states();
            }
        }
        copies.into_iter().collect()
    }

    pub fn save_local_file(&self) {
        if let Err(error) = self.write_local_file() {
            tracing::warn!(folder = ?self.options.data_folder, %error, "cannot save the local copy of status pages");
        }
    }

    fn write_local_file(&self) -> std::io::Result<()> {
        let _turn = lock(&self.file_turn);
        let store_version = self.version();
        let mut copies = Vec::new();
        for page in self.list() {
            let mut copy = PageCopy { store_version, ..page.copy() };
            for own in copy.readings.values_mut() {
                own.clear_errors();
            }
            copies.push((page.id.clone(), copy));
        }

        let path = self.options.data_folder.join(LOCAL_FILE_NAME);
        if copies.is_empty() {
            return if path.exists() { std::fs::remove_file(path) } else { Ok(()) };
        }
        std::fs::create_dir_all(&self.options.data_folder)?;
        journal::replace_file(&path, &path.with_extension("new"), &serde_json::to_vec(&copies)?)
    }
}

pub fn version_of(copies: &PageCopies) -> Option<u64> {
    copies.values().next()?.store_version
}
