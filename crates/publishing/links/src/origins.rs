//! Lists who has made which links, so that they end when a person is offboarded.

use crate::error::PublicLinkError;
use crate::visits::decode_if_intact;
use control::credentials::{CreatorChain, CreatorId};
use documents::{DocumentKind, DocumentOwner, DocumentView, SavedDocuments};
use futures::{StreamExt, TryStreamExt, stream};
use model::QueryMemory;
use serde::Deserialize;
use std::collections::BTreeSet;

const MAX_CONCURRENT_READS: usize = 4;
/// An estimate for a link's names, without its chain of creators.
const LINK_SUMMARY_BYTES: usize = 600;

/// [`crate::revoke_link`] takes its `owner` and `id`.
pub struct LinkOrigin {
    pub owner: DocumentOwner,
    pub id: String,
    pub title: String,
    pub created_by: String,
    /// `None` for a link that was stored without a chain.
    pub creators: Option<CreatorChain>,
}

/// A stored link without its dashboard and queries.
#[derive(Deserialize)]
struct LinkHead {
    shown: LinkTitle,
    created_by: Option<String>,
    creators: Option<CreatorChain>,
}

#[derive(Deserialize)]
struct LinkTitle {
    title: String,
}

/// Returns every acknowledged link of `owners` that has a creator, or fails. `None` stands for all owners.
pub async fn list_link_origins(
    documents: &SavedDocuments,
    owners: Option<BTreeSet<DocumentOwner>>,
    memory: &QueryMemory,
) -> Result<Vec<LinkOrigin>, PublicLinkError> {
    let view = documents.confirmed().await?;
    let owners = match owners {
        Some(owners) => owners,
        None => view.list_owners(DocumentKind::Link),
    };

    let mut links = Vec::new();
    let mut largest_bytes = 0;
    for owner in owners {
        for entry in view.list(&owner, DocumentKind::Link) {
            largest_bytes = entry.bytes.max(largest_bytes);
            links.push((owner.clone(), entry.id));
        }
    }
    memory.charge(largest_bytes * MAX_CONCURRENT_READS as u64)?;

    let mut origins = Vec::new();
    let mut reads = stream::iter(links).map(|(owner, id)| read_origin(&view, owner, id)).buffered(MAX_CONCURRENT_READS);
    while let Some(origin) = reads.try_next().await? {
        let Some(origin) = origin else { continue };
        let chain_bytes: usize = origin.creators.as_deref().unwrap_or_default().iter().map(CreatorId::size_bytes).sum();
        memory.charge((LINK_SUMMARY_BYTES + chain_bytes) as u64)?;
        origins.push(origin);
    }
    Ok(origins)
}

async fn read_origin(
    view: &DocumentView,
    owner: DocumentOwner,
    id: String,
) -> Result<Option<LinkOrigin>, PublicLinkError> {
    let link = decode_if_intact(&id, view.read(&owner, DocumentKind::Link, &id).await)?;
    let Some((LinkHead { shown, created_by: Some(created_by), creators }, _)) = link else { return Ok(None) };
    Ok(Some(LinkOrigin { owner, id, title: shown.title, created_by, creators }))
}
