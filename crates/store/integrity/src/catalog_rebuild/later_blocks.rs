//! The blocks that were written after the copy of the catalog.
//!
//! None of them is added: a block does not say which objects it replaces, or whether its merge was completed. Usually its
//! inputs are still in the bucket, because the janitor writes a newer copy before it deletes them. Otherwise the block
//! may be the only object with its rows, and becomes a gap.

use crate::error::IntegrityError;
use crate::stored_directory::read_directories;
use crate::unknown_objects::gap_of_object;
use block::{BlockMeta, ContainerDirectory, ContainerMeta, PartEntry};
use control::catalog::counts::COUNTED_SIGNAL;
use control::catalog::{Catalog, CatalogCommand, HistoryId, ObjectName, RowPlace};
use model::{ShardId, TimeRange};
use objects::{ListedObject, ObjectStorage};
use std::collections::{BTreeMap, BTreeSet, HashSet};

pub(super) struct LaterBlocks(Vec<LaterBlock>);

struct LaterBlock {
    name: String,
    /// Whether the copy of the catalog knows its history.
    has_known_history: bool,
    /// `None` if its directory is damaged.
    directory: Option<ContainerDirectory>,
}

/// What a catalog does with the later blocks.
#[derive(Default)]
pub struct LaterBlockVerdicts {
    /// Open a gap for each block whose rows the catalog may lack.
    pub commands: Vec<CatalogCommand>,
    /// The names of the others.
    pub redundant: Vec<String>,
}

impl LaterBlocks {
    /// Reads the blocks whose lease had not ended in `copy`. It knows what became of all others.
    pub async fn read(
        store: &ObjectStorage,
        copy: &Catalog,
        listed: &[ListedObject],
    ) -> Result<LaterBlocks, IntegrityError> {
        let mut objects = Vec::new();
        for object in listed.iter().filter(|object| !copy.contains(&object.name) && !copy.is_in_gap(&object.name)) {
            if let Some(ObjectName::Block { epoch, .. }) = ObjectName::parse(&object.name)
                && !copy.has_lease_ended(epoch)
                && !copy.is_obsolete(&object.name)
            {
                objects.push(object);
            }
        }

        let directories = read_directories(store, &objects).await?;
        let mut blocks = Vec::new();
        for (object, directory) in objects.into_iter().zip(directories) {
            let has_known_history = copy.has_history_of(&object.name);
            blocks.push(LaterBlock { name: object.name.clone(), has_known_history, directory });
        }
        Ok(LaterBlocks(blocks))
    }

    /// The last log index of each shard that the blocks have rows of.
    pub fn flush_positions(&self) -> BTreeMap<ShardId, u64> {
        let mut positions = BTreeMap::new();
        for (meta, _) in self.0.iter().filter_map(LaterBlock::contents) {
            for &(index, through) in &meta.flushed {
                let position = positions.entry(ShardId::new(meta.signal, index)).or_insert(through);
                *position = through.max(*position);
            }
        }
        positions
    }

    /// `present` has the names in the bucket.
    pub fn compare_with(self, catalog: &Catalog, present: &HashSet<&str>) -> LaterBlockVerdicts {
        let mut verdicts = LaterBlockVerdicts::default();
        let flushing = BTreeSet::from_iter(catalog.segments().map(|segment| HistoryId::of_number(segment.term)));
        for block in self.0 {
            // The block of another installation has other rows, however well its numbers fit.
            if let Some((meta, part)) = block.contents()
                && (block.has_known_history || flushing.contains(&HistoryId::of_number(meta.epoch)))
                && are_inputs_present(meta, part, catalog, present)
            {
                verdicts.redundant.push(block.name);
            } else if let Some(gap) = gap_of_object(&block.name, block.directory.as_ref()) {
                verdicts.commands.push(CatalogCommand::OpenGap { gap });
            }
        }
        verdicts
    }
}

impl LaterBlock {
    fn contents(&self) -> Option<(&BlockMeta, &PartEntry)> {
        let directory = self.directory.as_ref()?;
        let ContainerMeta::Block(meta) = &directory.meta else { return None };
        Some((meta, directory.parts.last()?))
    }
}

/// Whether a block has the samples of an exact count.
pub fn is_block_of_counts(meta: &BlockMeta) -> bool {
    let place = RowPlace { order: meta.order, after: meta.after, shard: ShardId::new(meta.signal, meta.shard) };
    place == RowPlace::of_counts() && meta.flushed.is_empty()
}

/// Whether all objects that the block can have been merged from are in the catalog and in the bucket, and have at least
/// its number of rows.
fn are_inputs_present(meta: &BlockMeta, part: &PartEntry, catalog: &Catalog, present: &HashSet<&str>) -> bool {
    let PartEntry { tenant, times, .. } = part;
    // Counts go on from the blocks of the copy, and count later lines again.
    if is_block_of_counts(meta) {
        let mut earlier = catalog.tenant_blocks(tenant, meta.signal).iter().filter(|block| block.counts.is_some());
        let has_lines = catalog.find_gap(tenant, COUNTED_SIGNAL, TimeRange::ALL).is_none();
        let can_go_on = has_lines || catalog.tenant_counts(tenant).is_some();
        return can_go_on && earlier.all(|block| present.contains(block.name.as_str()));
    }

    let is_imported = meta.level == 1 && meta.flushed.is_empty();
    let is_ahead = |&(index, through): &(u32, u64)| through > catalog.shard(ShardId::new(meta.signal, index)).through;
    if is_imported || meta.flushed.iter().any(is_ahead) || catalog.find_gap(tenant, meta.signal, *times).is_some() {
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
