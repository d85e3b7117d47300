//! The derived objects of the catalog. Their sources never change, so an entry is true in every version.

use super::Catalog;
use crate::catalog::command::CatalogReply;
use crate::catalog::entry::DerivedEntry;
use crate::catalog::object_name::block_prefix;
use model::{Signal, TenantId};
use std::collections::HashSet;
use std::sync::Arc;

/// The JSON of an entry without its sources, and that of one source.
const ENTRY_JSON_BYTES: usize = 300;
const SOURCE_JSON_BYTES: usize = 60;

impl Catalog {
    /// A tenant's derived objects of one kind. No two have a source in common.
    pub fn derived_objects<'a>(
        &'a self,
        tenant: &TenantId,
        signal: Signal,
        kind: &str,
    ) -> impl Iterator<Item = &'a Arc<DerivedEntry>> + use<'a> {
        let prefix = block_prefix(tenant);
        let in_folder = self.derived.range(prefix.clone()..).take_while(|(name, _)| name.starts_with(&prefix));
        let mut own: Vec<_> = in_folder.map(|(_, entry)| entry).collect();
        own.retain(|entry| entry.tenant == *tenant && entry.signal == signal && entry.kind == kind);
        own.into_iter()
    }

    pub fn all_derived_objects(&self) -> impl Iterator<Item = &Arc<DerivedEntry>> {
        self.derived.values()
    }

    pub fn derived_object(&self, name: &str) -> Option<&Arc<DerivedEntry>> {
        self.derived.get(name)
    }

    pub(super) fn derived_json_bytes(&self) -> u64 {
        self.derived.values().map(|entry| (ENTRY_JSON_BYTES + entry.sources.len() * SOURCE_JSON_BYTES) as u64).sum()
    }

    pub(super) fn replace_derived(
        &mut self,
        epoch: u64,
        removed: &[String],
        added: Option<DerivedEntry>,
    ) -> CatalogReply {
        if let Some(added) = added {
            // Once the lease has ended, the janitor may delete the object.
            if !self.has_lease(epoch) {
                return CatalogReply::Fenced { epoch: self.epoch() };
            }
            if !self.are_sources_free(&added, removed) {
                return CatalogReply::Gone { version: self.version };
            }
            self.derived.insert(added.name.clone(), Arc::new(added));
        }

        for name in removed {
            self.derived.remove(name);
        }
        self.increment_version()
    }

    /// Whether each source is in the catalog, and would be described only once.
    fn are_sources_free(&self, added: &DerivedEntry, removed: &[String]) -> bool {
        let of_kind = self.derived_objects(&added.tenant, added.signal, &added.kind);
        let staying = of_kind.filter(|other| !removed.contains(&other.name));
        let mut taken: HashSet<&String> = staying.flat_map(|other| &other.sources).collect();
        added.sources.iter().all(|source| self.contains(source) && taken.insert(source))
    }
}
