//! Describes all documents of a kind for an answer.

use crate::body::decode;
use crate::error::DashboardError;
use documents::{DocumentKind, DocumentOwner, SavedDocument, SavedDocuments};
use model::QueryMemory;
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};

pub struct ListedDocument<T> {
    pub id: String,
    /// Unix seconds.
    pub updated: i64,
    pub content: T,
}

/// The items of an answer. As trees they could take twenty times the size of their documents.
pub type DocumentDescriptions = Vec<Box<RawValue>>;

/// Returns the descriptions in the order of their `title`, and charges them. Leaves out damaged documents.
pub async fn describe_by_title<T: DeserializeOwned>(
    documents: &SavedDocuments,
    owner: &DocumentOwner,
    kind: DocumentKind,
    memory: &QueryMemory,
    describe: impl Fn(ListedDocument<T>) -> Option<Value>,
) -> Result<DocumentDescriptions, DashboardError> {
    let summarize = |id: String, document: SavedDocument| -> Result<_, DashboardError> {
        let Ok(content) = decode(&document.body) else { return Ok(None) };
        let listed = ListedDocument { id, updated: document.saved_ms / 1000, content };
        let Some(description) = describe(listed) else { return Ok(None) };
        let json = to_raw_value(&description)?;
        // The answer is a second copy.
        memory.charge(2 * json.get().len() as u64)?;
        Ok(Some((description["title"].as_str().map(str::to_lowercase), json)))
    };

    let mut all = documents.current().await?.summarize_all(owner, kind, memory, summarize).await?;
    all.sort_by(|a, b| a.0.cmp(&b.0));
    Ok(all.into_iter().map(|(_, json)| json).collect())
}
