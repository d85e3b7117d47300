//! A document of the installation has a head, `shared/KIND/ID/VERSION`, and a part for each tenant,
//! `shared-parts/OWNER/KIND/ID/VERSION.json`. A version is `NUMBER-RANDOM`, and the greatest is the current one.

use super::{delete_objects, undated};
use crate::document::SavedDocument;
use crate::error::DocumentError;
use crate::kind::DocumentKind;
use crate::view::MAX_CONCURRENT_READS;
use control::document_records::{DocumentOwner, DocumentParts};
use futures::{StreamExt, TryStreamExt, stream};
use model::TenantId;
use objects::ObjectStorage;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};

/// The objects of one document.
pub struct SharedObjects<'a> {
    pub bucket: &'a ObjectStorage,
    pub kind: DocumentKind,
    pub id: &'a str,
}

#[derive(Deserialize)]
struct SharedHead {
    /// Includes tenants that were deleted since.
    tenants: BTreeSet<TenantId>,
    parts_written_ms: i64,
    parts_version: String,
    common: Box<RawValue>,
}

pub fn head_folder(kind: DocumentKind) -> String {
    format!("shared/{}", kind.name())
}

pub fn part_folder(owner: &DocumentOwner, kind: DocumentKind) -> String {
    format!("shared-parts/{}/{}", owner.folder(), kind.name())
}

pub fn version_number(version: &str) -> Option<u64> {
    version.split_once('-')?.0.parse().ok()
}

impl SharedObjects<'_> {
    pub async fn read(&self) -> Result<Option<SavedDocument>, DocumentError> {
        let Some(version) = self.list_versions().await?.pop() else { return Ok(None) };
        // Only a listing proves an absence. This head may have been replaced, or withdrawn after a conflict.
        let head = self.read_head(&version).await?.ok_or(DocumentError::Busy)?;

        let mut reads = Vec::new();
        for tenant in &head.tenants {
            let name = self.part_name(tenant, &head.parts_version);
            reads.push(async move { self.bucket.get_if_exists(&name).await });
        }
        let found: Vec<_> = stream::iter(reads).buffered(MAX_CONCURRENT_READS).try_collect().await?;

        let mut texts = BTreeMap::new();
        for (tenant, json) in head.tenants.into_iter().zip(found) {
            if let Some(json) = json {
                texts.insert(tenant, String::from_utf8_lossy(&json).into_owned());
            }
        }
        let parts = DocumentParts { version: head.parts_version, written_ms: head.parts_written_ms, texts };
        Ok(Some(SavedDocument { parts: Some(parts), ..undated(head.common.get().to_owned()) }))
    }

    /// Each head goes after its parts, so that a repeated call finds what a failed one has left.
    pub async fn delete(&self) -> Result<(), DocumentError> {
        for version in self.list_versions().await? {
            let tenants = match self.read_head(&version).await {
                // Its parts are unknown. They stay until their tenants are deleted.
                Err(DocumentError::Damaged(_)) => BTreeSet::new(),
                head => head?.map(|head| head.tenants).unwrap_or_default(),
            };
            for tenant in &tenants {
                let parts = self.bucket.list(&self.own_part_folder(tenant)).await?;
                delete_objects(self.bucket, parts).await?;
            }
            self.bucket.delete(&self.head_name(&version)).await?;
        }
        Ok(())
    }

    async fn read_head(&self, version: &str) -> Result<Option<SharedHead>, DocumentError> {
        let Some(json) = self.bucket.get_if_exists(&self.head_name(version)).await? else { return Ok(None) };
        Ok(Some(serde_json::from_slice(&json)?))
    }

    /// Oldest first.
    async fn list_versions(&self) -> Result<Vec<String>, DocumentError> {
        let mut versions = Vec::new();
        for object in self.bucket.list(&format!("{}/{}", head_folder(self.kind), self.id)).await? {
            let version = object.name.rsplit('/').next().unwrap_or_default();
            if version_number(version).is_some() {
                versions.push(version.to_owned());
            }
        }
        versions.sort();
        Ok(versions)
    }

    fn head_name(&self, version: &str) -> String {
        format!("{}/{}/{version}", head_folder(self.kind), self.id)
    }

    fn own_part_folder(&self, tenant: &TenantId) -> String {
        format!("{}/{}", part_folder(&DocumentOwner::tenant(tenant), self.kind), self.id)
    }

    fn part_name(&self, tenant: &TenantId, version: &str) -> String {
        format!("{}/{version}.json", self.own_part_folder(tenant))
    }
}
