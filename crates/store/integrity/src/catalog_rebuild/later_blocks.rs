//! The blocks that were written after the copy of the catalog.
//!
//! None of them is added: a block does not say which objects it replaces, or whether its merge was completed. Usually its
//! inputs are still in the bucket, because the janitor writes a newer copy before it deletes them. Otherwise the block
//! may be the only object with its rows, and becomes a gap.

use crate::error::IntegrityError;
use crate::stored_directory::read_directories;
use block::{BlockMeta, ContainerDirectory, ContainerMeta, PartEntry};
use control::catalog::counts::COUNTED_SIGNAL;
use control::catalog::{Catalog, CatalogCommand, CatalogGap, GapKind, ObjectName, RowPlace};
use model::{ShardId, Signal, TimeRange};
use objects::{ListedObject, ObjectStorage};
use std::collections::{BTreeMap, HashSet};

pub(super) struct LaterBlocks(Vec<LaterBlock>);

struct LaterBlock {
    name: String,
    signal: Signal,
    /// `None` if its directory is damaged.
    contents: Option<(BlockMeta, PartEntry)>,
}

impl LaterBlocks {
    /// Reads the blocks whose lease had not ended in `copy`. It knows what became of all others.
    pub async fn read(
        store: &ObjectStorage,
        copy: &Catalog,
        listed: &[ListedObject],
    ) -> Result<LaterBlocks, IntegrityError> {
        let mut objects = Vec::new();
        let mut signals = Vec::new();
        for object in listed.iter().filter(|object| !copy.contains(&object.name) && !copy.is_in_gap(&object.name)) {
            if let Some(ObjectName::Block { signal, epoch, .. }) = ObjectName::parse(&object.name)
                && !copy.has_lease_ended(epoch)
            {
                objects.push(object);
                signals.push(signal);
            }
        }

        let directories = read_directories(store, &objects).await?;
        let mut blocks = Vec::new();
        for ((object, signal), directory) in objects.into_iter().zip(signals).zip(directories) {
            blocks.push(LaterBlock { name: object.name.clone(), signal, contents: directory.and_then(block_contents) });
        }
        Ok(LaterBlocks(blocks))
    }

    /// The last log index of each shard that the blocks have rows of.
    pub fn flush_positions(&self) -> BTreeMap<ShardId, u64> {
        let mut positions = BTreeMap::new();
        for (meta, _) in self.0.iter().filter_map(|block| block.contents.as_ref()) {
            for &(index, through) in &meta.flushed {
                let position = positions.entry(ShardId::new(meta.signal, index)).or_insert(through);
                *position = through.max(*position);
            }
        }
        positions
    }

    /// Returns a gap for each block whose rows `catalog` may lack. `present` has the names in the bucket.
    pub fn find_gaps(self, catalog: &Catalog, present: &HashSet<&str>) -> Vec<CatalogCommand> {
        let mut commands = Vec::new();
        for LaterBlock { name, signal, contents } in self.0 {
            let (tenant, TimeRange { min, max }) = match contents {
                Some((meta, part)) if are_inputs_present(&meta, &part, catalog, present) => continue,
                Some((_, part)) => (Some(part.tenant), part.times),
                None => (None, TimeRange::ALL),
            };
            let gap = CatalogGap { name, kind: GapKind::UnlistedBlock { signal, tenant }, min, max };
            commands.push(CatalogCommand::OpenGap { gap });
        }
        commands
    }
}

fn block_contents(mut directory: ContainerDirectory) -> Option<(BlockMeta, PartEntry)> {
    let ContainerMeta::Block(meta) = directory.meta else { return None };
    Some((meta, directory.parts.pop()?))
}

/// Whether all objects that the block can have been merged from are in the catalog and in the bucket, and have at least
/// its number of rows.
fn are_inputs_present(meta: &BlockMeta, part: &PartEntry, catalog: &Catalog, present: &HashSet<&str>) -> bool {
    let PartEntry { tenant, times, .. } = part;
    // Counts go on from the blocks of the copy, and count later lines again.
    let place = RowPlace { order: meta.order, after: meta.after, shard: ShardId::new(meta.signal, meta.shard) };
    if place == RowPlace::of_counts() && meta.flushed.is_empty() {
        let mut earlier = catalog.tenant_blocks(tenant, meta.signal).iter().filter(|block| block.counts.is_some());
        let has_lines = catalog.find_gap(tenant, COUNTED_SIGNAL, TimeRange::ALL).is_none();
        let can_go_on = has_lines || catalog.tenant_counts(tenant).is_some();
        return can_go_on && earlier.all(|block| present.contains(block.name.as_str()));
    }

    let is_imported = meta.level == 1 && meta.flushed.is_empty();
    if is_imported || catalog.find_gap(tenant, meta.signal, *times).is_some() {
        return false;
    }

    let mut inputs = Vec::new();
    for segment in catalog.segments().filter(|own| own.shard.signal == meta.signal && own.has_rows(tenant, *times)) {
        if meta.flushed.iter().any(|&(index, through)| index == segment.shard.index && segment.through <= through) {
            inputs.push((&segment.name, segment.tenant(tenant).map_or(0, |entry| entry.rows)));
        }
    }
    for block in catalog.tenant_blocks(tenant, meta.signal) {
        if block.has_rows(tenant, *times) && block.place.order <= meta.order {
            inputs.push((&block.name, block.rows));
        }
    }
    let input_rows: u64 = inputs.iter().map(|(_, rows)| rows).sum();
    part.rows <= input_rows && inputs.iter().all(|(name, _)| present.contains(name.as_str()))
}
