//! Finds the public links that were shared from a dashboard, and end with it.

use documents::{DocumentError, DocumentKind, DocumentOwner, DocumentView, SavedDocument};
use model::QueryMemory;
use serde::Deserialize;

/// A field of a link's document, and of the request that creates it.
#[derive(Deserialize)]
pub struct LinkSource {
    /// `None` unless the link shows a saved dashboard.
    pub dashboard_id: Option<String>,
}

/// Returns the ids of the links.
pub async fn find_shared_links(
    view: &DocumentView,
    owner: &DocumentOwner,
    dashboard_id: &str,
    memory: &QueryMemory,
) -> Result<Vec<String>, DocumentError> {
    let select = |id: String, link: SavedDocument| {
        // A link that cannot be decoded is not served either.
        let Ok(source) = link.decode::<LinkSource>() else { return Ok(None) };
        Ok((source.dashboard_id.as_deref() == Some(dashboard_id)).then_some(id))
    };
    view.summarize_all(owner, DocumentKind::Link, memory, select).await
}
