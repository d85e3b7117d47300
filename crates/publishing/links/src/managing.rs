//! Creates, lists and revokes links. The caller checks the right to manage their tenant.

use crate::error::PublicLinkError;
use crate::stored_link::{LinkSummary, StoredLink, link_id};
use documents::{DocumentKind, DocumentOwner, SavedDocument, SavedDocuments, check_id};
use model::{QueryMemory, TenantId};
use serde::Serialize;

/// The links of a tenant, for one request.
pub struct TenantLinks<'a> {
    pub documents: &'a SavedDocuments,
    pub tenant: TenantId,
    pub is_access_open: bool,
    pub memory: &'a QueryMemory,
}

#[derive(Serialize)]
pub struct CreatedLink {
    #[serde(flatten)]
    pub summary: LinkSummary,
    pub secret: String,
}

struct ListedLink {
    summary: LinkSummary,
    saved_ms: i64,
    is_in_effect: bool,
}

impl TenantLinks<'_> {
    /// Returns those that are in effect, the oldest first.
    pub async fn list(&self) -> Result<Vec<LinkSummary>, PublicLinkError> {
        let mut links = self.list_stored().await?;
        links.sort_by_key(|link| link.saved_ms);
        Ok(links.into_iter().filter(|link| link.is_in_effect).map(|link| link.summary).collect())
    }

    /// Also deletes the links that have ended, so that they take none of the quota.
    pub async fn create(&self, link: StoredLink, actor: &str) -> Result<CreatedLink, PublicLinkError> {
        let mut ended = self.list_stored().await?;
        ended.retain(|other| !other.is_in_effect);

        let secret = format!("{}.{:032x}", self.tenant, rand::random::<u128>());
        let id = link_id(&secret);
        let document = SavedDocument::encode(&link)?;
        let mut edit = self.documents.edit(&DocumentOwner::tenant(&self.tenant)).await?;
        loop {
            if let Some(dashboard_id) = &link.dashboard_id {
                check_id(dashboard_id)?;
                if edit.read(DocumentKind::Dashboard, dashboard_id).await?.is_none() {
                    return Err(PublicLinkError::Invalid(format!("{} has no dashboard {dashboard_id}", self.tenant)));
                }
            }
            for other in &ended {
                edit.delete(DocumentKind::Link, &other.summary.id);
            }
            edit.put(DocumentKind::Link, &id, document.clone());
            if edit.commit().await? {
                break;
            }
        }

        telemetry::audit("public link created", actor, format_args!("{id} of {}", self.tenant));
        Ok(CreatedLink { summary: link.into_summary(id), secret })
    }

    async fn list_stored(&self) -> Result<Vec<ListedLink>, PublicLinkError> {
        let is_access_open = self.is_access_open;
        let summarize = move |id: String, document: SavedDocument| -> Result<Option<ListedLink>, PublicLinkError> {
            let Ok(link) = document.decode::<StoredLink>() else { return Ok(None) };
            let is_in_effect = link.is_in_effect(is_access_open);
            Ok(Some(ListedLink { summary: link.into_summary(id), saved_ms: document.saved_ms, is_in_effect }))
        };
        let view = self.documents.current().await?;
        view.summarize_all(&DocumentOwner::tenant(&self.tenant), DocumentKind::Link, self.memory, summarize).await
    }
}

/// Writes the audit log. Succeeds if there is no such link.
pub async fn revoke_link(
    documents: &SavedDocuments,
    owner: &DocumentOwner,
    id: &str,
    actor: &str,
) -> Result<(), PublicLinkError> {
    check_id(id)?;
    documents.set(owner, DocumentKind::Link, id, None).await?;

    let name = owner.to_string();
    telemetry::audit("public link revoked", actor, format_args!("{id} of {}", name.trim_start_matches("tenant ")));
    Ok(())
}
