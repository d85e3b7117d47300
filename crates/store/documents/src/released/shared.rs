//! Documents that span tenants, such as status pages and reports.
//!
//! A document has a head, `shared/KIND/ID/VERSION`, and a part for each tenant, `shared-parts/TENANT/KIND/ID/NAME`.
//! Whatever describes a tenant belongs in its part, because the deletion of a tenant removes that folder. A write stores
//! new parts and then the head that names them, so readers see all of it or nothing. No key is written twice.

use crate::api::documents::{MAX_CONCURRENT_READS, check_id};
use crate::api::error::WebError;
use crate::api::request::WebRequest;
use control::catalog::Catalog;
use control::catalog::object_name::{SHARED_FOLDER, SHARED_PART_FOLDER, document_folder};
use futures::{StreamExt, TryStreamExt, stream};
use model::TenantId;
use model::clock::unix_millis;
use objects::ObjectStorage;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use tenancy::TenantRight;

/// The documents of one kind. Callers bound their number and size.
#[derive(Clone)]
pub struct SharedDocuments {
    store: ObjectStorage,
    kind: &'static str,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct SharedHead<C> {
    /// `NUMBER-RANDOM`. The greatest is the current one.
    pub version: String,
    /// Includes tenants that were deleted since.
    pub tenants: BTreeSet<TenantId>,
    /// When the parts were written, in Unix milliseconds.
    pub parts_written_ms: i64,
    /// The version that wrote the parts.
    pub parts_version: String,
    /// What belongs to no tenant, such as a title.
    pub common: C,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct SharedDocument<C, P> {
    pub head: SharedHead<C>,
    /// Lacks the tenants that were removed.
    pub parts: BTreeMap<TenantId, P>,
}

impl<C, P> SharedDocument<C, P> {
    /// Leaves out tenants whose deletion was requested. Their parts stay in the bucket while it can be cancelled.
    pub fn hide_deleted_tenants(&mut self, catalog: &Catalog) {
        self.parts.retain(|tenant, _| !was_deleted_since(catalog, tenant, self.head.parts_written_ms));
    }
}

/// Another team may get the name of a deleted tenant, so what was published before the deletion must not show it.
pub fn was_deleted_since(catalog: &Catalog, tenant: &TenantId, since_ms: i64) -> bool {
    let mut requests = catalog.deletes().tenant_requests(tenant).iter();
    requests.any(|request| request.is_whole_tenant() && request.created >= since_ms)
}

/// Checks that the caller may read and manage each tenant. A document without tenants needs that for all tenants.
pub fn check_manages_all<'a>(
    request: &WebRequest,
    tenants: impl IntoIterator<Item = &'a TenantId>,
) -> Result<(), WebError> {
    let grants = request.grants()?;
    let tenants = Vec::from_iter(tenants);
    for right in [TenantRight::Manage, TenantRight::Read] {
        let has_each = !tenants.is_empty() && tenants.iter().all(|tenant| grants.allows(tenant, right));
        if !has_each && !grants.allows_everywhere(right) {
            // It names no tenant, because the caller may not know which ones a document has.
            let text = "this needs the rights read and manage for each tenant that is shown";
            return Err(access::gate::AccessError::Forbidden(text.into()).into());
        }
    }
    Ok(())
}

impl SharedDocuments {
    pub fn new(store: &ObjectStorage, kind: &'static str) -> SharedDocuments {
        SharedDocuments { store: store.clone(), kind }
    }

    /// Returns the current version of each document, by its id. Takes one request.
    pub async fn list(&self) -> Result<BTreeMap<String, String>, WebError> {
        let mut versions = BTreeMap::<String, String>::new();
        for object in self.store.list(&format!("{SHARED_FOLDER}/{}", self.kind)).await? {
            let [_, _, id, version] = object.name.split('/').collect::<Vec<_>>()[..] else { continue };
            let is_newest = versions.get(id).is_none_or(|other| other.as_str() < version);
            if is_newest && check_id(id).is_ok() && version_number(version).is_some() {
                versions.insert(id.to_owned(), version.to_owned());
            }
        }
        Ok(versions)
    }

    pub async fn read<C: DeserializeOwned, P: DeserializeOwned>(
        &self,
        id: &str,
    ) -> Result<Option<SharedDocument<C, P>>, WebError> {
        let Some(version) = self.list_versions(id).await?.pop() else { return Ok(None) };
        let Some(head) = self.read_head(id, &version).await? else { return Ok(None) };

        let mut reads = Vec::new();
        for tenant in &head.tenants {
            let name = self.part_name(tenant, id, &head.parts_version);
            reads.push(async move { self.store.get_if_exists(&name).await });
        }
        let found: Vec<_> = stream::iter(reads).buffered(MAX_CONCURRENT_READS).try_collect().await?;

        let mut parts = BTreeMap::new();
        for (tenant, json) in head.tenants.iter().zip(found) {
            if let Some(json) = json {
                parts.insert(tenant.clone(), serde_json::from_slice(&json)?);
            }
        }
        Ok(Some(SharedDocument { head, parts }))
    }

    /// Like [`Self::read`], but logs a damaged document and returns `None` for it.
    pub async fn read_if_intact<C: DeserializeOwned, P: DeserializeOwned>(
        &self,
        id: &str,
    ) -> Result<Option<SharedDocument<C, P>>, WebError> {
        match self.read(id).await {
            Err(WebError::Json(error)) => {
                tracing::warn!(kind = self.kind, id, %error, "a stored document is damaged; restore or delete it");
                Ok(None)
            }
            read => read,
        }
    }

    pub async fn read_head<C: DeserializeOwned>(
        &self,
        id: &str,
        version: &str,
    ) -> Result<Option<SharedHead<C>>, WebError> {
        let Some(json) = self.store.get_if_exists(&self.head_name(id, version)?).await? else { return Ok(None) };
        Ok(Some(serde_json::from_slice(&json)?))
    }

    /// Replaces the version `previous`, or creates the document if that is `None`.
    ///
    /// # Errors
    /// [`WebError::Conflict`] if the document has another version.
    pub async fn write<C: Serialize, P: Serialize>(
        &self,
        id: &str,
        previous: Option<&str>,
        common: C,
        parts: &BTreeMap<TenantId, P>,
    ) -> Result<SharedHead<C>, WebError> {
        let version = next_version(previous);
        let tenants = parts.keys().cloned().collect();
        let head =
            SharedHead { parts_version: version.clone(), version, tenants, parts_written_ms: unix_millis(), common };

        let mut objects = Vec::new();
        for (tenant, part) in parts {
            objects.push((self.part_name(tenant, id, &head.version), serde_json::to_vec(part)?));
        }
        self.commit(id, previous, &head.version, serde_json::to_vec(&head)?, objects).await?;
        Ok(head)
    }

    /// Stores a head that was read and whose `common` was changed. The parts stay. Fails as [`Self::write`] does.
    pub async fn write_head<C: Serialize>(&self, id: &str, mut head: SharedHead<C>) -> Result<SharedHead<C>, WebError> {
        let previous = head.version;
        head.version = next_version(Some(&previous));
        self.commit(id, Some(&previous), &head.version, serde_json::to_vec(&head)?, Vec::new()).await?;
        Ok(head)
    }

    pub async fn delete(&self, id: &str) -> Result<(), WebError> {
        self.delete_versions(id, &self.list_versions(id).await?, &[]).await
    }

    /// Further objects may be kept in this folder. They are deleted with the document, and with the tenant.
    pub fn part_folder(&self, tenant: &TenantId, id: &str) -> String {
        format!("{}/{}/{id}", document_folder(SHARED_PART_FOLDER, tenant), self.kind)
    }

    /// A bucket has no transactions. Of two writes at the same time, at least one sees the other and undoes itself.
    async fn commit(
        &self,
        id: &str,
        previous: Option<&str>,
        version: &str,
        head: Vec<u8>,
        parts: Vec<(String, Vec<u8>)>,
    ) -> Result<(), WebError> {
        let conflict = || WebError::Conflict(format!("{id} exists already or has changed; load it again"));
        if self.list_versions(id).await?.last().map(String::as_str) != previous {
            return Err(conflict());
        }

        let mut writes = Vec::new();
        for (name, json) in parts {
            writes.push(async move { self.store.put(&name, json.into()).await.map(|()| name) });
        }
        let part_names: Vec<String> = stream::iter(writes).buffered(MAX_CONCURRENT_READS).try_collect().await?;
        let head_name = self.head_name(id, version)?;
        self.store.put(&head_name, head.into()).await?;

        let versions = self.list_versions(id).await?;
        if versions.iter().any(|other| other != version && version_number(other) == version_number(version)) {
            self.store.delete(&head_name).await?;
            for name in &part_names {
                self.store.delete(name).await?;
            }
            return Err(conflict());
        }

        // The previous version stays for readers and backups that have just listed it.
        let (old, kept) = versions.split_at(versions.len().saturating_sub(2));
        if !old.is_empty()
            && let Err(error) = self.delete_versions(id, old, kept).await
        {
            tracing::warn!(
                kind = self.kind,
                id,
                ?error,
                "cannot delete replaced versions, retrying with the next write"
            );
        }
        Ok(())
    }

    /// Each head goes after its parts, so that a repeated call finds what a failed one has left.
    async fn delete_versions(&self, id: &str, old: &[String], kept: &[String]) -> Result<(), WebError> {
        let mut kept_heads = Vec::new();
        for version in kept {
            kept_heads.extend(self.read_head::<IgnoredAny>(id, version).await?);
        }

        for version in old {
            let head = match self.read_head::<IgnoredAny>(id, version).await {
                Ok(Some(head)) => head,
                Ok(None) => continue,
                // Its parts are unknown. They stay until their tenants are deleted.
                Err(WebError::Json(_)) => {
                    self.store.delete(&self.head_name(id, version)?).await?;
                    continue;
                }
                Err(error) => return Err(error),
            };
            for tenant in &head.tenants {
                if !kept_heads.iter().any(|kept| kept.tenants.contains(tenant)) {
                    let mut deleted = self.store.delete_all(self.store.list(&self.part_folder(tenant, id)).await?);
                    while deleted.try_next().await?.is_some() {}
                } else if !kept_heads.iter().any(|kept| kept.parts_version == head.parts_version) {
                    self.store.delete(&self.part_name(tenant, id, &head.parts_version)).await?;
                }
            }
            self.store.delete(&self.head_name(id, version)?).await?;
        }
        Ok(())
    }

    /// Oldest first.
    async fn list_versions(&self, id: &str) -> Result<Vec<String>, WebError> {
        let mut versions = Vec::new();
        for object in self.store.list(&self.head_folder(id)?).await? {
            let version = object.name.rsplit('/').next().unwrap_or_default();
            if version_number(version).is_some() {
                versions.push(version.to_owned());
            }
        }
        versions.sort_by(String::cmp);
        Ok(versions)
    }

    fn head_folder(&self, id: &str) -> Result<String, WebError> {
        check_id(id)?;
        Ok(format!("{SHARED_FOLDER}/{}/{id}", self.kind))
    }

    fn head_name(&self, id: &str, version: &str) -> Result<String, WebError> {
        Ok(format!("{}/{version}", self.head_folder(id)?))
    }

    fn part_name(&self, tenant: &TenantId, id: &str, version: &str) -> String {
        format!("{}/{version}.json", self.part_folder(tenant, id))
    }
}

fn version_number(version: &str) -> Option<u64> {
    version.split_once('-')?.0.parse().ok()
}

fn next_version(previous: Option<&str>) -> String {
    let number = previous.and_then(version_number).unwrap_or(0).saturating_add(1);
    format!("{number:012}-{:016x}", rand::random::<u64>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::ObjectStorageSettings;

    fn parts_of(tenants: &[&str], value: u32) -> BTreeMap<TenantId, u32> {
        tenants.iter().map(|name| (TenantId::new(name).expect("a name"), value)).collect()
    }

    #[tokio::test]
    async fn writes_replace_one_version_and_leave_nothing_behind() {
        let folder = tempfile::tempdir().expect("a folder");
        let store = ObjectStorage::open(&ObjectStorageSettings::default(), folder.path()).expect("opens");
        let documents = SharedDocuments::new(&store, "pages");

        let first = documents.write("a", None, 0, &parts_of(&["x", "y"], 0)).await.expect("created");
        let mut head = first.clone();
        for value in 1..12 {
            head = documents.write("a", Some(&head.version), value, &parts_of(&["x"], value)).await.expect("replaced");
        }
        for common in 20..23 {
            head = documents.write_head("a", SharedHead { common, ..head }).await.expect("replaced");
        }
        for previous in [None, Some(first.version.as_str())] {
            let refused = documents.write("a", previous, 0, &parts_of(&["x"], 0)).await;
            assert!(matches!(refused, Err(WebError::Conflict(_))));
        }

        let read = documents.read::<u32, u32>("a").await.expect("read").expect("found");
        assert_eq!((read.head.common, read.parts), (22, parts_of(&["x"], 11)));
        assert_eq!(documents.list().await.expect("listed"), [("a".into(), head.version)].into());
        assert_eq!(store.list("").await.expect("listed").len(), 3, "two heads and their part");

        documents.delete("a").await.expect("deleted");
        assert!(store.list("").await.expect("listed").is_empty());
        assert!(documents.read::<u32, u32>("../a").await.is_err());
    }
}
