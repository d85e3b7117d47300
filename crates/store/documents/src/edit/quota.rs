//! The quotas of all kinds. They refuse only growth, so an owner above one can still replace and delete.

use super::PlannedChanges;
use crate::error::DocumentError;
use crate::kind::KindRules;
use crate::view::DocumentView;
use control::document_records::DocumentOwner;
use std::collections::{BTreeMap, BTreeSet};

pub fn check_quotas(view: &DocumentView, owner: &DocumentOwner, changes: &PlannedChanges) -> Result<(), DocumentError> {
    let kinds = BTreeSet::from_iter(changes.keys().map(|(kind, _)| *kind));
    for kind in kinds {
        let entries = view.list(owner, kind);
        let mut sizes = BTreeMap::from_iter(entries.iter().map(|entry| (&entry.id, entry.bytes)));
        let bytes_before: u64 = sizes.values().sum();
        for ((_, id), document) in changes.iter().filter(|((changed, _), _)| *changed == kind) {
            match document {
                Some(document) => sizes.insert(id, document.body.len() as u64),
                None => sizes.remove(id),
            };
        }

        let KindRules { name, max_count, max_total_bytes, .. } = kind.rules();
        let is_too_large = max_total_bytes.is_some_and(|limit| sizes.values().sum::<u64>() > limit.max(bytes_before));
        if is_too_large || sizes.len() > max_count.max(entries.len()) {
            let size = max_total_bytes.map(|limit| format!(" with {} MiB together", limit >> 20)).unwrap_or_default();
            let limit = format!("{max_count} {}{size}", name.replace('-', " "));
            return Err(DocumentError::Refused(format!("{owner} can have {limit}; delete some first")));
        }
    }
    Ok(())
}
