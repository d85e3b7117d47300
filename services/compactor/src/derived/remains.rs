//! Decides whether derived objects still describe rows of a delete request.
//!
//! Such rows can only be of sources that have left the catalog. But sources expire all the time, so a request that
//! waited for all of these might never finish. Those that were seen to have none of its rows do not count.

use control::catalog::Catalog;
use control::deletes::DeleteRequest;
use model::TenantId;
use std::collections::HashMap;

/// By the version of a request, the first catalog in which no segment or block had rows of it.
#[derive(Default)]
pub struct DerivedRemains(HashMap<u64, Catalog>);

impl DerivedRemains {
    /// No segment or block of `catalog` may have rows of the request.
    pub fn are_gone(&mut self, catalog: &Catalog, tenant: &TenantId, request: &DeleteRequest) -> bool {
        let first_clear = self.0.entry(request.version).or_insert_with(|| catalog.clone());
        let overlapping = catalog.all_derived_objects().filter(|entry| {
            entry.tenant == *tenant && entry.signal == request.signal && entry.times().overlaps(request.range())
        });
        overlapping.flat_map(|entry| &entry.sources).all(|name| catalog.contains(name) || first_clear.contains(name))
    }

    /// Forgets the requests that are no longer open.
    pub fn follow_catalog(&mut self, catalog: &Catalog) {
        self.0.retain(|version, _| catalog.deletes().open_requests().any(|(_, request)| request.version == *version));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_catalogs::{catalog_with, segment_entry, tenant_entry};
    use control::catalog::{CatalogCommand, DerivedEntry, ObjectName};
    use control::deletes::DeleteProgress;
    use model::Signal;

    #[test]
    fn a_request_waits_only_for_sources_that_may_have_had_its_rows() {
        let signal = Signal::Logs;
        let tenant = tenant_entry("a").tenant;
        let mut catalog = catalog_with((0..3).map(|after| segment_entry(signal, 0, after, 0)));
        let names: Vec<String> = catalog.segments().map(|segment| segment.name.clone()).collect();
        let derive_and_remove_first = |catalog: &mut Catalog, sources: &[String]| {
            let added = Some(DerivedEntry {
                name: ObjectName::derived(&tenant, signal, "index", catalog.version()).to_string(),
                tenant: tenant.clone(),
                signal,
                kind: "index".to_owned(),
                level: 0,
                bytes: 1,
                checksum: 0,
                min: 0,
                max: 1,
                sources: sources.to_vec(),
            });
            let removed = catalog.all_derived_objects().map(|entry| entry.name.clone()).collect();
            catalog.apply(&CatalogCommand::ReplaceDerived { epoch: 1, removed, added }.encode());
            catalog.apply(&CatalogCommand::Remove { names: sources[..1].to_vec(), epoch: None }.encode());
        };
        let request = |version, start| {
            let progress = DeleteProgress::Received;
            DeleteRequest { version, signal, query: String::new(), start, end: 9, created: 0, progress }
        };

        let mut remains = DerivedRemains::default();
        derive_and_remove_first(&mut catalog, &names);
        assert!(!remains.are_gone(&catalog, &tenant, &request(1, 1)));
        assert!(remains.are_gone(&catalog, &tenant, &request(2, 2)));
        assert!(remains.are_gone(&catalog, &TenantId::anonymous(), &request(3, 1)));

        derive_and_remove_first(&mut catalog, &names[1..]);
        assert!(remains.are_gone(&catalog, &tenant, &request(1, 1)));
        assert!(!remains.are_gone(&catalog, &tenant, &request(4, 1)));
    }
}
