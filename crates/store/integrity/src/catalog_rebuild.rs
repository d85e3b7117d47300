//! Rebuilds a lost catalog from the bucket.
//!
//! The newest copy of the catalog names all objects but later ones. `later_segments` continues each shard with its
//! segments, and `later_blocks` checks that the result has the rows of all later blocks. What they cannot place becomes a
//! gap of the catalog. The compactor builds derived objects again that are missing, or later than the copy.
//!
//! A request that fails ends the rebuild with an error, because it says nothing about the object.

mod later_blocks;
mod later_segments;

pub use later_blocks::{LaterBlockVerdicts, is_block_of_counts};
pub use later_segments::{find_returned_segments, latest_row_time};

use crate::catalog_copies;
use crate::error::IntegrityError;
use crate::unknown_objects::keep_unknown_objects;
use control::catalog::object_name::OBJECT_FOLDERS;
use control::catalog::{
    Catalog, CatalogCommand, CatalogGap, CatalogReply, GapKind, HistoryCommand, HistoryEnd, HistoryId, ObjectName,
};
use futures::future::BoxFuture;
use later_blocks::LaterBlocks;
use objects::{ListedObject, ObjectStorage};
use std::collections::{BTreeSet, HashSet};

/// The result of a rebuild.
#[derive(Debug, Default)]
pub struct RebuiltCatalog {
    pub catalog: Catalog,
    /// The version of the catalog copy that was used. None if there was none.
    pub copy_version: Option<u64>,
    /// The number of segments that were added to the copy.
    pub added_segments: usize,
    /// Missing, damaged or unusable objects.
    pub faults: Vec<String>,
    /// The histories that the rebuild continues.
    ends: Vec<HistoryEnd>,
    /// Objects after the copy whose rows the catalog has in others.
    redundant: Vec<String>,
    listed: Vec<ListedObject>,
}

impl RebuiltCatalog {
    /// Begins the history of the new control group. Objects that the rebuild has not seen then never count as its own.
    pub async fn begin_history(&mut self, store: &ObjectStorage) -> Result<(), IntegrityError> {
        check_done(self.catalog.begin_history(self.ends.drain(..), rand::random()))?;
        let command = HistoryCommand::Discard { names: std::mem::take(&mut self.redundant) };
        apply_all(&mut self.catalog, vec![CatalogCommand::History { command }])?;

        let commands = keep_unknown_objects(store, &self.catalog, &self.listed).await?;
        apply_all(&mut self.catalog, commands)
    }
}

/// Reads the newest copy and adds the segments that continue it. Does not change the bucket.
pub fn rebuild_catalog(store: &ObjectStorage) -> BoxFuture<'_, Result<RebuiltCatalog, IntegrityError>> {
    Box::pin(async move {
        let mut faults = Vec::new();
        let copy = catalog_copies::read_newest_copy(store, |fault| faults.push(fault)).await?;
        let copy_version = copy.as_ref().map(Catalog::version);
        let mut catalog = copy.unwrap_or_default();
        let listed = list_stored_objects(store).await?;

        let present: HashSet<&str> = listed.iter().map(|object| object.name.as_str()).collect();
        let named = catalog.segments().map(|segment| &segment.name).chain(catalog.blocks().map(|block| &block.name));
        let missing = named.filter(|name| !present.contains(name.as_str()));
        faults.extend(missing.map(|name| format!("{name} is missing")));
        catalog.forget_merges_without_inputs(|name| present.contains(name));

        let blocks = LaterBlocks::read(store, &catalog, &listed).await?;
        let steps = later_segments::continue_shards(store, &catalog, &listed, &blocks.flush_positions()).await?;
        let added_segments = steps.iter().filter(|step| matches!(step, CatalogCommand::Add { .. })).count();
        let ends = find_continued_histories(&catalog, &steps, &listed);
        // A damaged copy with a higher version would otherwise be taken for newer than all that follow.
        let last_version = if faults.is_empty() { None } else { catalog_copies::find_newest_version(store).await? };
        catalog.resume(highest_epoch(&listed), last_version.unwrap_or(0));
        apply_all(&mut catalog, steps)?;
        let LaterBlockVerdicts { commands, mut redundant } = blocks.compare_with(&catalog, &present);
        apply_all(&mut catalog, commands)?;
        let repeated = listed.iter().filter(|object| is_repeated_flush(&catalog, &object.name));
        redundant.extend(repeated.map(|object| object.name.clone()));

        faults.extend(catalog.gaps().map(|gap| format!("{} {}", gap.name, gap.cause())));
        Ok(RebuiltCatalog { catalog, copy_version, added_segments, faults, ends, redundant, listed })
    })
}

/// Returns the history of the copy, and those of the segments that `steps` add to it. Without a copy, nothing tells the
/// histories in the bucket apart.
fn find_continued_histories(copy: &Catalog, steps: &[CatalogCommand], listed: &[ListedObject]) -> Vec<HistoryEnd> {
    let Some(copy_end) = copy.history_end() else {
        let all =
            BTreeSet::from_iter(listed.iter().filter_map(|object| Some(ObjectName::parse(&object.name)?.history())));
        return all.into_iter().map(HistoryEnd::at_start).collect();
    };

    let mut later = BTreeSet::new();
    for step in steps {
        if let CatalogCommand::Add { segment } = step {
            later.insert(HistoryId::of_number(segment.term));
        }
    }
    later.retain(|history| !copy.has_history(*history));
    [copy_end].into_iter().chain(later.into_iter().map(HistoryEnd::at_start)).collect()
}

/// Returns the commands that add the later segments in the bucket to a catalog, and the gaps between them.
pub async fn find_later_segments(
    store: &ObjectStorage,
    catalog: &Catalog,
) -> Result<Vec<CatalogCommand>, IntegrityError> {
    let [segment_folder, _] = OBJECT_FOLDERS;
    let listed = store.list(segment_folder).await?;
    later_segments::continue_shards(store, catalog, &listed, &Default::default()).await
}

/// Lists the segments, blocks and derived objects.
pub async fn list_stored_objects(store: &ObjectStorage) -> Result<Vec<ListedObject>, IntegrityError> {
    let mut listed = Vec::new();
    for folder in OBJECT_FOLDERS {
        listed.extend(store.list(folder).await?);
    }
    Ok(listed)
}

/// Judges the blocks that the catalog's history has written under epochs that the catalog has lost. `listed` must be older
/// than the catalog, or it could have the block of a running import.
pub async fn judge_lost_blocks(
    store: &ObjectStorage,
    catalog: &Catalog,
    listed: &[ListedObject],
) -> Result<LaterBlockVerdicts, IntegrityError> {
    let is_lost = |epoch: u64| epoch > catalog.epoch() && HistoryId::of_number(epoch) == catalog.history();
    let lost = Vec::from_iter(listed.iter().filter(|object| epoch_of(object).is_some_and(is_lost)).cloned());
    let present = listed.iter().map(|object| object.name.as_str()).collect();
    Ok(LaterBlocks::read(store, catalog, &lost).await?.compare_with(catalog, &present))
}

/// Returns the commands that open a gap for each block that only a newer copy of the catalog lists. A catalog from an old
/// disk goes on granting leases, so their epochs can look like its own.
pub async fn keep_blocks_of_newer_copy(
    store: &ObjectStorage,
    catalog: &Catalog,
) -> Result<Vec<CatalogCommand>, IntegrityError> {
    let copy = catalog_copies::read_newest_copy(store, drop).await?;
    let Some(newer) = copy.filter(|copy| copy.version() > catalog.version()) else { return Ok(Vec::new()) };

    let mut commands = Vec::new();
    for block in newer.blocks().filter(|block| !catalog.contains(&block.name) && catalog.has_history_of(&block.name)) {
        let kind = GapKind::UnlistedBlock { signal: block.signal, tenant: Some(block.tenant.clone()) };
        let gap = CatalogGap { name: block.name.clone(), kind, min: block.min, max: block.max };
        commands.push(CatalogCommand::OpenGap { gap });
    }
    Ok(commands)
}

/// Whether this is an unlisted segment that ends within a listed one of the same history, and so of the same log.
fn is_repeated_flush(catalog: &Catalog, name: &str) -> bool {
    let Some(ObjectName::Segment { shard, through, term, .. }) = ObjectName::parse(name) else { return false };
    if catalog.contains(name) || catalog.is_in_gap(name) {
        return false;
    }
    let mut around =
        catalog.segments().filter(|own| own.shard == shard && own.after < through && through <= own.through);
    around.any(|own| HistoryId::of_number(own.term) == HistoryId::of_number(term))
}

fn apply_all(catalog: &mut Catalog, commands: Vec<CatalogCommand>) -> Result<(), IntegrityError> {
    for command in commands {
        check_done(catalog.apply(&command.encode()))?;
    }
    Ok(())
}

fn check_done(reply: CatalogReply) -> Result<(), IntegrityError> {
    match reply {
        CatalogReply::Done { .. } => Ok(()),
        reply => Err(IntegrityError::RebuildRefused(Box::new(reply))),
    }
}

/// No epoch may be used again, because it is part of names.
fn highest_epoch(listed: &[ListedObject]) -> u64 {
    listed.iter().filter_map(epoch_of).max().unwrap_or(0)
}

fn epoch_of(object: &ListedObject) -> Option<u64> {
    match ObjectName::parse(&object.name)? {
        ObjectName::Block { epoch, .. } | ObjectName::Derived { epoch, .. } => Some(epoch),
        ObjectName::Segment { .. } => None,
    }
}
