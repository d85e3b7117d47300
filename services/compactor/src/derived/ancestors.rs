//! Finds *ancestors*: derived objects whose sources were merged into blocks that have no such object yet.
//!
//! The catalog soon forgets the inputs of a block, so ancestors are guessed from their times. A kind verifies what it
//! inherits, and a wrong guess costs only a few reads.

use control::catalog::{BlockEntry, Catalog, DerivedEntry};
use std::collections::HashSet;

pub fn may_descend_from(block: &BlockEntry, entry: &DerivedEntry) -> bool {
    block.signal == entry.signal && block.rows > 0 && block.has_rows(&entry.tenant, entry.times())
}

/// Whether an object that has lost sources should stay as it is, so that blocks can inherit from it.
pub fn is_ancestor(catalog: &Catalog, entry: &DerivedEntry) -> bool {
    // Such a request cannot finish while the object stays.
    let is_delete_waiting =
        catalog.deletes().tenant_requests(&entry.tenant).iter().any(|request| {
            request.is_open() && request.signal == entry.signal && entry.times().overlaps(request.range())
        });
    if is_delete_waiting {
        return false;
    }

    let of_kind = catalog.derived_objects(&entry.tenant, entry.signal, &entry.kind);
    let overlapping = of_kind.filter(|other| other.times().overlaps(entry.times()));
    let covered: HashSet<&String> = overlapping.flat_map(|other| &other.sources).collect();
    let blocks = catalog.tenant_blocks(&entry.tenant, entry.signal);
    blocks.iter().any(|block| may_descend_from(block, entry) && !covered.contains(&block.name))
}
