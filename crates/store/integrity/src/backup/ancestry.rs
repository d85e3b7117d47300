//! Decides whether the catalog of one backup descends from that of another.
//!
//! Rows leave a catalog only when they expire, are deleted, or are given up. So a descendant accounts for all rows of its
//! ancestors. The catalog of a server that is empty, rolled back or another one says nothing about them.

use crate::backup::error::BackupError;
use crate::backup::losses::created_time;
use crate::backup::manifest::BackupManifest;
use crate::backup::repository::BackupRepository;
use control::catalog::Catalog;

/// Follows the ancestors of a backup, from the newest to the oldest.
pub(crate) struct BackupAncestry {
    newest: Catalog,
    /// It has marks that the newest catalog has dropped, and objects that have been merged since.
    oldest_ancestor: Catalog,
}

impl BackupAncestry {
    pub fn new(newest: &Catalog) -> BackupAncestry {
        BackupAncestry { newest: newest.clone(), oldest_ancestor: newest.clone() }
    }

    /// Returns false if the backup is not known to be an ancestor.
    pub fn add_ancestor(&mut self, manifest: &BackupManifest, catalog: &Catalog) -> bool {
        let descendants = [&self.newest, &self.oldest_ancestor];
        let is_ancestor = descendants.iter().any(|later| descends_from(later, manifest, catalog));
        if is_ancestor {
            self.oldest_ancestor = catalog.clone();
        }
        is_ancestor
    }
}

/// Returns the ids of the readable backups that the newest one does not descend from, newest first.
pub async fn find_unrelated_backups(
    repository: &BackupRepository,
    newest: &BackupManifest,
) -> Result<Vec<String>, BackupError> {
    let mut ancestry = BackupAncestry::new(&newest.catalog()?);
    let mut others = Vec::new();
    for id in repository.list_backups().await?.into_iter().rev().filter(|id| *id != newest.id) {
        // Trouble with another backup must not stop a restore.
        if let Ok(manifest) = repository.read_manifest(&id).await
            && let Ok(catalog) = manifest.catalog()
            && !ancestry.add_ancestor(&manifest, &catalog)
        {
            others.push(id);
        }
    }
    Ok(others)
}

fn descends_from(later: &Catalog, manifest: &BackupManifest, earlier: &Catalog) -> bool {
    if later.has_backup_mark(manifest.restored_mark()) {
        return true;
    }

    // A catalog that was rebuilt right after a backup can lack the mark. It needs none while it lists all objects.
    let is_shared = |name: &String| created_time(later, name) == created_time(earlier, name);
    let shares_any = object_names(earlier).any(is_shared);
    if shares_any && object_names(earlier).all(is_shared) && earlier.gaps().eq(later.gaps()) {
        return true;
    }

    let is_same_installation = match earlier.installation() {
        Some(id) => later.installation() == Some(id),
        None => shares_any,
    };
    manifest.mark.is_none() && is_same_installation && !shows_rollback(later, earlier)
}

/// For backups without a mark. It misses a rollback once the server has overtaken the backup and merged its segments.
fn shows_rollback(later: &Catalog, earlier: &Catalog) -> bool {
    let mut flushed_before = later.segments().filter(|segment| segment.order <= earlier.version());
    later.version() < earlier.version()
        || later.fork_count() != earlier.fork_count()
        || earlier.shards().any(|(shard, entry)| later.shard(shard).through < entry.through)
        || flushed_before.any(|segment| created_time(earlier, &segment.name) != Some(segment.created))
}

fn object_names(catalog: &Catalog) -> impl Iterator<Item = &String> {
    catalog.segments().map(|segment| &segment.name).chain(catalog.blocks().map(|block| &block.name))
}
