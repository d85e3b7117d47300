//! Deletes old backups.
//!
//! A backup is deleted only if the new one continues it: the new catalog descends from its catalog, and the copies that
//! take the place of its copies have just been read and lack no further rows. Any other backup is held.

use crate::backup::ancestry::BackupAncestry;
use crate::backup::backup_id::parse_id;
use crate::backup::error::BackupError;
use crate::backup::losses::{count_lost_rows, created_time, examine_object, has_new_loss};
use crate::backup::manifest::{BackupManifest, ObjectCopy};
use crate::backup::repository::{BackupRepository, copy_name, manifest_names};
use crate::backup::scrub::read_or_mend;
use crate::damage::{PartCondition, PartFinding};
use control::catalog::{Catalog, ObjectName};
use model::TimeRange;
use objects::ObjectStorage;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::fmt;

#[derive(Debug, Default)]
pub struct PruneReport {
    /// Ids, oldest first.
    pub deleted: Vec<String>,
    pub held: Vec<(String, HoldReason)>,
    /// The copies that were written again.
    pub mended: Vec<String>,
    /// The number of copies that stay although no manifest names them, because the server does not know their objects.
    pub unexplained_copies: usize,
}

/// Why a backup may have the last good copy of some rows.
#[derive(Debug, PartialEq, Eq)]
pub enum HoldReason {
    NoAncestor,
    /// The new backup lacks rows of this object or gap.
    LostRows {
        object: String,
    },
}

impl fmt::Display for HoldReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            HoldReason::NoAncestor => f.write_str(
                "this server does not continue it, and may have lost its data, been set back, or be another one",
            ),
            HoldReason::LostRows { object } => write!(f, "it may have the rows that the new backup lacks of {object}"),
        }
    }
}

/// Deletes the backups that `created` continues, but for the newest, so that `keep` remain. Held and renamed backups
/// stay besides those. No other backup may be written meanwhile.
///
/// # Errors
/// Nothing is deleted unless all manifests can be read.
pub async fn prune_backups(
    repository: &BackupRepository,
    source: &ObjectStorage,
    created: &BackupManifest,
    keep: usize,
) -> Result<PruneReport, BackupError> {
    let copies = repository.list_copies().await?;
    let mut unused = HashSet::from_iter(copies.iter().map(copy_name));
    let mut newest = NewestBackup::new(repository, source, created)?;
    let mut ancestry = BackupAncestry::new(&newest.catalog);
    keep_copies(&read_for_deletion(repository, &created.id).await?, &mut unused);

    let mut report = PruneReport::default();
    let mut released = HashSet::new();
    let mut kept = 1;
    for id in repository.list_backups().await?.into_iter().rev().filter(|id| *id != created.id) {
        let manifest = read_for_deletion(repository, &id).await?;
        let catalog = manifest.catalog()?;
        if parse_id(&id).is_none() {
            // An operator has renamed it to keep it.
        } else if !ancestry.add_ancestor(&manifest, &catalog) {
            report.held.push((id, HoldReason::NoAncestor));
        } else if kept < keep {
            kept += 1;
        } else if let Some(object) = newest.find_loss_since(&manifest, &catalog, &unused).await? {
            report.held.push((id, HoldReason::LostRows { object }));
        } else {
            released.extend(manifest.objects.iter().map(copy_name));
            report.deleted.insert(0, id);
            continue;
        }
        keep_copies(&manifest, &mut unused);
    }

    // An interrupted backup leaves copies without a manifest. They may be the last of their rows after a loss, or if
    // this catalog cannot say what became of their objects.
    let is_unexplained = |copy: &ObjectCopy| {
        let name = copy_name(copy);
        let is_known = newest.catalog.contains(&copy.name) || newest.catalog.is_obsolete(&copy.name);
        unused.contains(&name) && !released.contains(&name) && ObjectName::parse(&copy.name).is_some() && !is_known
    };
    report.unexplained_copies = copies.iter().filter(|copy| is_unexplained(copy)).count();
    if !report.held.is_empty() || !created.lost_rows.is_empty() || report.unexplained_copies > 0 {
        unused.retain(|name| released.contains(name));
    }
    delete_objects(repository, &report.deleted, unused).await?;
    Ok(PruneReport { mended: newest.mended, ..report })
}

/// Deletes backups whatever they have, and all copies that no other backup uses. No backup may be written meanwhile.
///
/// # Errors
/// Nothing is deleted unless the manifests of all other backups can be read.
pub async fn delete_backups(repository: &BackupRepository, ids: &[String]) -> Result<(), BackupError> {
    let mut unused = HashSet::from_iter(repository.list_copies().await?.iter().map(copy_name));
    for id in repository.list_backups().await?.iter().filter(|id| !ids.contains(id)) {
        keep_copies(&read_for_deletion(repository, id).await?, &mut unused);
    }
    delete_objects(repository, ids, unused).await
}

async fn read_for_deletion(repository: &BackupRepository, id: &str) -> Result<BackupManifest, BackupError> {
    match repository.read_manifest(id).await {
        Err(BackupError::DamagedBackup { .. }) => Err(BackupError::UnknownCopies { id: id.to_owned() }),
        manifest => manifest,
    }
}

fn keep_copies(manifest: &BackupManifest, unused: &mut HashSet<String>) {
    for copy in &manifest.objects {
        unused.remove(&copy_name(copy));
    }
}

/// Manifests go first, so that an interruption leaves no backup without its copies.
async fn delete_objects(
    repository: &BackupRepository,
    ids: &[String],
    copies: HashSet<String>,
) -> Result<(), BackupError> {
    for name in ids.iter().flat_map(|id| manifest_names(id)).chain(copies) {
        repository.store.delete(&name).await?;
    }
    Ok(())
}

struct NewestBackup<'a> {
    repository: &'a BackupRepository,
    source: &'a ObjectStorage,
    catalog: Catalog,
    /// By the name of their object.
    copies: HashMap<&'a str, &'a ObjectCopy>,
    /// Of the objects that were read so far.
    losses: HashMap<String, Vec<PartFinding>>,
    mended: Vec<String>,
}

impl<'a> NewestBackup<'a> {
    fn new(
        repository: &'a BackupRepository,
        source: &'a ObjectStorage,
        manifest: &'a BackupManifest,
    ) -> Result<NewestBackup<'a>, BackupError> {
        let catalog = manifest.catalog()?;
        let copies = manifest.objects.iter().map(|copy| (copy.name.as_str(), copy)).collect();
        Ok(NewestBackup { repository, source, catalog, copies, losses: HashMap::new(), mended: Vec::new() })
    }

    /// Returns an object or gap that may lack rows which an ancestor has in one of the `unused` copies. Its other copies
    /// stay, and are judged with the last backup that uses them.
    async fn find_loss_since(
        &mut self,
        ancestor: &BackupManifest,
        ancestor_catalog: &Catalog,
        unused: &HashSet<String>,
    ) -> Result<Option<String>, BackupError> {
        let mut successors = BTreeSet::new();
        let mut known_losses = ancestor.lost_rows.clone();
        for copy in ancestor.objects.iter().filter(|copy| unused.contains(&copy_name(copy))) {
            if let Some(gap) = self.find_gap(&copy.name, ancestor_catalog) {
                return Ok(Some(gap));
            }
            successors.extend(self.list_successors(&copy.name, ancestor_catalog));
            // The release that wrote the manifest may have taken rows for lost that it could not decode.
            if known_losses.remove(&copy.name).is_some() {
                known_losses.extend(self.count_damaged_rows(copy, ancestor_catalog).await?);
            }
        }
        for name in successors {
            // A merge that wrote undecodable rows may have had readable inputs.
            let is_new = !ancestor_catalog.contains(&name);
            let losses = self.read_losses(&name).await?;
            if has_new_loss(&known_losses, losses)
                || (is_new && losses.iter().any(|loss| loss.condition.has_undecodable_rows()))
            {
                return Ok(Some(name));
            }
        }
        Ok(None)
    }

    /// Returns the rows of an ancestor's copy that no release can read.
    async fn count_damaged_rows(
        &self,
        copy: &ObjectCopy,
        ancestor: &Catalog,
    ) -> Result<BTreeMap<String, u64>, BackupError> {
        let data = self.repository.read_copy(copy).await?.into_data();
        let mut losses = examine_object(ancestor, &copy.name, data, &self.repository.signals).await?.losses;
        losses.retain(|loss| !loss.condition.has_undecodable_rows());
        Ok(count_lost_rows(&losses))
    }

    /// Returns a gap that may stand for rows of an ancestor's object.
    fn find_gap(&self, name: &str, ancestor: &Catalog) -> Option<String> {
        if self.catalog.is_in_gap(name) {
            return Some(name.to_owned());
        }
        let parts = list_rows(ancestor, name);
        let mut new_gaps = self.catalog.gaps().filter(|gap| !ancestor.is_in_gap(&gap.name));
        let gap =
            new_gaps.find(|gap| parts.iter().any(|part| gap.may_have_rows(&part.tenant, part.signal, part.times)));
        gap.map(|gap| gap.name.clone())
    }

    /// Returns the objects that may have the rows of an ancestor's object now. The catalog forgets the inputs of a
    /// merge, so these are all later blocks of the same tenants and times.
    fn list_successors(&self, name: &str, ancestor: &Catalog) -> Vec<String> {
        if self.catalog.contains(name) {
            return vec![name.to_owned()];
        }
        let mut successors = Vec::new();
        for part in list_rows(ancestor, name) {
            // A merge drops repeated lines, whose first copies are in older blocks.
            let has_repeats = ancestor.repeats(&part.tenant, name).is_some_and(|repeats| repeats.rows() > 0);
            for block in self.catalog.tenant_blocks(&part.tenant, part.signal) {
                if block.has_rows(&part.tenant, part.times)
                    && (has_repeats || created_time(ancestor, &block.name) != Some(block.created))
                {
                    successors.push(block.name.clone());
                }
            }
        }
        successors
    }

    async fn read_losses(&mut self, name: &str) -> Result<&[PartFinding], BackupError> {
        if !self.losses.contains_key(name) {
            let data = match self.copies.get(name) {
                Some(copy) => read_or_mend(self.repository, self.source, copy, &mut self.mended).await?.into_data(),
                None => None,
            };
            let examined = examine_object(&self.catalog, name, data, &self.repository.signals).await?;
            self.losses.insert(name.to_owned(), examined.losses);
        }
        Ok(&self.losses[name])
    }
}

/// Returns the tenants and times of an object, also of one in a gap, which may have been reclaimed since.
fn list_rows(catalog: &Catalog, name: &str) -> Vec<PartFinding> {
    let Some(gap) = catalog.gap(name) else { return PartFinding::list_parts(catalog, name) };
    let mut parts = Vec::new();
    for tenant in gap.tenants().unwrap_or_default() {
        parts.push(PartFinding {
            object: name.to_owned(),
            tenant: tenant.clone(),
            signal: gap.signal(),
            condition: PartCondition::Missing,
            unreadable_rows: 0,
            times: TimeRange::new(gap.min, gap.max),
        });
    }
    parts
}
