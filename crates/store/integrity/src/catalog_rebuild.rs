//! Rebuilds a lost catalog from the bucket.
//!
//! The newest catalog copy names all objects except later ones. Segments after it are added: their names say which log
//! entries they hold. Blocks after it are ignored, because the objects they were merged from are still in the copy.
//! The compactor builds derived objects again that are missing, or later than the copy.

use crate::catalog_copies;
use crate::error::IntegrityError;
use crate::segment_entry::segment_entry;
use block::{ContainerMeta, SegmentReader};
use control::catalog::{Catalog, CatalogCommand, CatalogReply, ObjectName, SegmentEntry, object_name::OBJECT_FOLDERS};
use futures::future::BoxFuture;
use model::{CompactSort, ShardId};
use objects::{ListedObject, ObjectStorage};
use std::collections::{BTreeMap, HashMap, HashSet};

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
}

/// Reads the newest copy and adds the segments that continue it. Does not change the bucket.
pub fn rebuild_catalog(store: &ObjectStorage) -> BoxFuture<'_, Result<RebuiltCatalog, IntegrityError>> {
    Box::pin(async move {
        let mut faults = Vec::new();
        let copy = catalog_copies::read_newest_copy(store, |fault| faults.push(fault)).await?;
        let mut rebuilt =
            RebuiltCatalog { copy_version: copy.as_ref().map(Catalog::version), faults, ..RebuiltCatalog::default() };
        let mut catalog = copy.unwrap_or_default();
        let mut listed: Vec<ListedObject> = Vec::new();
        for folder in OBJECT_FOLDERS {
            listed.extend(store.list(folder).await?);
        }
        let there: HashSet<&str> = listed.iter().map(|object| object.name.as_str()).collect();
        let named = catalog.segments().map(|segment| &segment.name).chain(catalog.blocks().map(|block| &block.name));
        let missing = named.filter(|name| !there.contains(name.as_str()));
        rebuilt.faults.extend(missing.map(|name| format!("{name} is missing")));
        if rebuilt.copy_version.is_none() && listed.iter().any(|object| object.name.starts_with("blocks/")) {
            rebuilt.faults.push("there are blocks, but no copy of a catalog that names them".to_owned());
        }

        let names: Vec<ObjectName> = listed.iter().filter_map(|object| ObjectName::parse(&object.name)).collect();
        for name in continuing_segments(&catalog, &names) {
            match read_segment_entry(store, name.to_string()).await {
                Ok(segment) => match catalog.apply(&CatalogCommand::Add { segment }.encode()) {
                    CatalogReply::Done { .. } => rebuilt.added_segments += 1,
                    // Happens if an earlier segment is damaged.
                    other => rebuilt.faults.push(format!("{name} was not added: {other:?}")),
                },
                Err(error) => rebuilt.faults.push(format!("{name}: {error}")),
            }
        }
        let (epoch, logs) = highest_used(&names);
        catalog.resume(epoch, &logs);
        rebuilt.catalog = catalog;
        Ok(rebuilt)
    })
}

/// The segments in the bucket that continue the catalog, in the order in which it accepts them.
pub async fn find_later_segments(
    store: &ObjectStorage,
    catalog: &Catalog,
) -> Result<Vec<SegmentEntry>, IntegrityError> {
    let [segment_folder, _] = OBJECT_FOLDERS;
    let listed = store.list(segment_folder).await?;
    let names: Vec<ObjectName> = listed.iter().filter_map(|object| ObjectName::parse(&object.name)).collect();
    let mut segments = Vec::new();
    for name in continuing_segments(catalog, &names) {
        segments.push(read_segment_entry(store, name.to_string()).await?);
    }
    Ok(segments)
}

/// Reads the directory of a segment or block. Also returns the size of the object.
pub(crate) async fn open_object(store: &ObjectStorage, name: &str) -> Result<(SegmentReader, u64), IntegrityError> {
    let object = store.object(name);
    let opened = catalog_copies::run_blocking(move || {
        let bytes = object.size().map_err(block::BlockError::from)?;
        Ok::<_, IntegrityError>((SegmentReader::open(object)?, bytes))
    });
    opened.await?
}

async fn read_segment_entry(store: &ObjectStorage, name: String) -> Result<SegmentEntry, IntegrityError> {
    let (segment, bytes) = open_object(store, &name).await?;
    match &segment.directory().meta {
        ContainerMeta::Segment(meta) => Ok(segment_entry(meta, segment.directory(), bytes)),
        ContainerMeta::Block(_) => Err(IntegrityError::Name { name, is: "a block".to_owned() }),
    }
}

/// The segments that continue the catalog, each beginning where the one before ended. If two leaders wrote overlapping
/// segments, the chain that reaches furthest is used: their logs were the same.
fn continuing_segments<'a>(catalog: &Catalog, names: &'a [ObjectName]) -> Vec<&'a ObjectName> {
    let mut by_shard: BTreeMap<ShardId, Vec<(u64, u64, &ObjectName)>> = BTreeMap::new();
    for name in names {
        if let ObjectName::Segment { shard, after, through, .. } = name {
            by_shard.entry(*shard).or_default().push((*after, *through, name));
        }
    }
    let mut found = Vec::new();
    for (shard, mut all) in by_shard {
        all.compact_sort_by_key(|(after, through, _)| (*after, *through));
        // For each index: the end of the longest chain from there, and the first segment of that chain.
        let mut reach: HashMap<u64, (u64, u64, &ObjectName)> = HashMap::new();
        for (after, through, name) in all.into_iter().rev().filter(|(after, through, _)| after < through) {
            let end = reach.get(&through).map_or(through, |(end, ..)| *end);
            if reach.get(&after).is_none_or(|(best, ..)| *best < end) {
                reach.insert(after, (end, through, name));
            }
        }
        let mut next = catalog.shard(shard).through;
        while let Some((_, through, name)) = reach.get(&next) {
            found.push(*name);
            next = *through;
        }
    }
    found
}

/// The highest epoch and the last log index of each shard in all names. Neither may be used again.
fn highest_used(names: &[ObjectName]) -> (u64, Vec<(ShardId, u64)>) {
    let mut highest = 0;
    let mut logs = BTreeMap::new();
    for name in names {
        match name {
            ObjectName::Segment { shard, through, .. } => {
                let end = logs.entry(*shard).or_insert(0);
                *end = *through.max(end);
            }
            ObjectName::Block { epoch, .. } | ObjectName::Derived { epoch, .. } => highest = highest.max(*epoch),
        }
    }
    (highest, logs.into_iter().collect())
}

#[cfg(test)]
mod tests;
