//! The documents of one owner, and those of all owners.

use crate::document_store::family::DocumentFamily;
use crate::state::collections::{OrdMap, set_in_list, set_in_map};
use serde::{Deserialize, Serialize, Serializer};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct OwnedDocuments<F: DocumentFamily> {
    /// The version of the store at their last change.
    pub version: u64,
    /// Sorted by key.
    pub texts: Vec<(F::Key, F::Text)>,
}

impl<F: DocumentFamily> Default for OwnedDocuments<F> {
    fn default() -> Self {
        OwnedDocuments { version: 0, texts: Vec::new() }
    }
}

impl<F: DocumentFamily> OwnedDocuments<F> {
    pub fn get(&self, key: &F::Key) -> Option<&F::Text> {
        self.texts.binary_search_by(|(other, _)| other.cmp(key)).ok().map(|at| &self.texts[at].1)
    }

    /// Of several changes of one document, the last one counts.
    pub fn with_changes(&self, changes: &[(F::Key, Option<F::Text>)], version: u64) -> Self {
        let mut texts: BTreeMap<_, _> = self.texts.iter().map(|(key, text)| (key, Some(text))).collect();
        texts.extend(changes.iter().map(|(key, text)| (key, text.as_ref())));
        let texts = texts.into_iter().filter_map(|(key, text)| Some((key.clone(), text?.clone())));
        OwnedDocuments { version, texts: texts.collect() }
    }

    fn size_bytes(&self) -> u64 {
        self.texts.iter().map(|(key, text)| F::document_bytes(key, text)).sum()
    }
}

type OwnerMap<F> = OrdMap<<F as DocumentFamily>::Owner, Arc<OwnedDocuments<F>>>;

/// Keeps the total size, so that a change need not visit other owners. Its JSON is that of the map.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(from = "OwnerMap<F>", bound = "")]
pub(crate) struct DocumentsByOwner<F: DocumentFamily> {
    map: OwnerMap<F>,
    size_bytes: u64,
}

impl<F: DocumentFamily> DocumentsByOwner<F> {
    pub fn map(&self) -> &OwnerMap<F> {
        &self.map
    }

    pub fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    /// Returns whether the owner had documents.
    pub fn set_documents(&mut self, owner: F::Owner, documents: Option<Arc<OwnedDocuments<F>>>) -> bool {
        self.size_bytes += documents.as_ref().map_or(0, |documents| documents.size_bytes());
        let before = set_in_map(&mut self.map, owner, documents);
        self.size_bytes -= before.as_ref().map_or(0, |documents| documents.size_bytes());
        before.is_some()
    }

    pub fn set_text(&mut self, owner: F::Owner, key: F::Key, text: Option<F::Text>) {
        self.size_bytes += text.as_ref().map_or(0, |text| F::document_bytes(&key, text));
        let texts = &mut Arc::make_mut(self.map.entry(owner).or_default()).texts;
        let before = set_in_list(texts, |(key, _)| key, &key, text.map(|text| (key.clone(), text)));
        self.size_bytes -= before.map_or(0, |(key, text)| F::document_bytes(&key, &text));
    }

    pub fn set_version(&mut self, owner: F::Owner, version: u64) {
        Arc::make_mut(self.map.entry(owner).or_default()).version = version;
    }
}

impl<F: DocumentFamily> Default for DocumentsByOwner<F> {
    fn default() -> Self {
        DocumentsByOwner { map: OrdMap::new(), size_bytes: 0 }
    }
}

impl<F: DocumentFamily> From<OwnerMap<F>> for DocumentsByOwner<F> {
    fn from(map: OwnerMap<F>) -> Self {
        DocumentsByOwner { size_bytes: map.values().map(|documents| documents.size_bytes()).sum(), map }
    }
}

impl<F: DocumentFamily> Serialize for DocumentsByOwner<F> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.map.serialize(serializer)
    }
}
