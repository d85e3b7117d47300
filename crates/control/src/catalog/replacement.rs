//! The conditions for replacing segments and blocks by merged blocks.

use crate::catalog::entry::{BlockEntry, RowPlace, SegmentEntry};
use crate::catalog::state::Catalog;
use model::{ShardId, Signal, TenantId};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

/// Segments and blocks that are merged.
#[derive(Debug, Clone, Default)]
pub struct MergeInputs {
    pub segments: Vec<Arc<SegmentEntry>>,
    pub blocks: Vec<Arc<BlockEntry>>,
}

#[derive(Debug, thiserror::Error)]
#[error("{0} is no longer in the catalog")]
pub struct NotInCatalog<'a>(pub &'a str);

impl MergeInputs {
    /// Looks up objects. Returns the first name that is not in the catalog as the error.
    pub fn from_names<'a>(catalog: &Catalog, names: &'a [String]) -> Result<MergeInputs, NotInCatalog<'a>> {
        let mut inputs = MergeInputs::default();
        for name in names {
            match (catalog.segment(name), catalog.block(name)) {
                (Some(segment), _) => inputs.segments.push(segment.clone()),
                (_, Some(block)) => inputs.blocks.push(block.clone()),
                _ => return Err(NotInCatalog(name)),
            }
        }
        Ok(inputs)
    }

    /// The names, oldest rows first.
    pub fn names(&self) -> Vec<String> {
        let segments = self.segments.iter().map(|s| (s.place(), &s.name));
        let mut names: Vec<(RowPlace, &String)> =
            segments.chain(self.blocks.iter().map(|b| (b.place, &b.name))).collect();
        names.sort_unstable();
        names.into_iter().map(|(_, name)| name.clone()).collect()
    }

    pub fn signals(&self) -> BTreeSet<Signal> {
        let segments = self.segments.iter().map(|s| s.shard.signal);
        segments.chain(self.blocks.iter().map(|b| b.signal)).collect()
    }

    pub fn tenants(&self) -> BTreeSet<&TenantId> {
        let segments = self.segments.iter().flat_map(|s| &s.tenants).map(|entry| &entry.tenant);
        segments.chain(self.blocks.iter().map(|b| &b.tenant)).collect()
    }

    /// The time of a tenant's newest row.
    pub fn newest_time(&self, tenant: &TenantId) -> i64 {
        let segments = self.segments.iter().filter_map(|segment| segment.tenant(tenant)).map(|entry| entry.max);
        let blocks = self.blocks.iter().filter(|block| block.tenant == *tenant).map(|block| block.max);
        segments.chain(blocks).max().unwrap_or(i64::MIN)
    }

    /// The level of the merged blocks.
    pub fn level(&self) -> u8 {
        self.blocks.iter().map(|b| b.level).max().unwrap_or(0).saturating_add(1)
    }

    /// The lowest and the highest place.
    fn places(&self) -> Option<(RowPlace, RowPlace)> {
        let all = || self.segments.iter().map(|s| s.place()).chain(self.blocks.iter().map(|b| b.place));
        Some((all().min()?, all().max()?))
    }

    /// The place of the merged blocks.
    pub fn place(&self) -> Option<RowPlace> {
        self.places().map(|(_, newest)| newest)
    }

    pub fn created(&self) -> i64 {
        let all = self.segments.iter().map(|s| s.created).chain(self.blocks.iter().map(|b| b.created));
        all.max().unwrap_or(0)
    }

    /// The shards of all segments, ascending, with the last log index of each.
    pub fn flushed(&self) -> Vec<(ShardId, u64)> {
        let mut all: BTreeMap<ShardId, u64> = BTreeMap::new();
        let segments = self.segments.iter().map(|s| (s.shard, s.through));
        for (shard, through) in segments.chain(self.blocks.iter().flat_map(|b| b.flushed.iter().copied())) {
            let known = all.entry(shard).or_default();
            *known = through.max(*known);
        }
        all.into_iter().collect()
    }
}

/// Returns an error if `added` may not replace `removed`.
pub(crate) fn check_replacement(catalog: &Catalog, removed: &[String], added: &[BlockEntry]) -> Result<(), String> {
    let inputs = MergeInputs::from_names(catalog, removed).map_err(|error| error.to_string())?;
    if removed.iter().collect::<HashSet<_>>().len() != removed.len() {
        return Err("a name is listed twice".into());
    }
    let Some((oldest, newest)) = inputs.places() else { return Err("nothing is replaced".into()) };
    let signals = inputs.signals();
    let tenants = inputs.tenants();
    if signals.len() != 1 {
        return Err("logs and metrics cannot be merged".into());
    }
    if inputs.blocks.iter().any(|block| block.counts != inputs.blocks[0].counts) {
        return Err("a block of counts cannot be merged with others".into());
    }
    check_order(catalog, &inputs, &tenants, oldest, newest)?;
    let level = inputs.level();
    let flushed = inputs.flushed();
    let mut names = HashSet::new();
    for block in added {
        let name = &block.name;
        if catalog.segment(name).is_some() || catalog.block(name).is_some() || !names.insert(name) {
            return Err(format!("{name} already exists"));
        }
        if !signals.contains(&block.signal) || !tenants.contains(&block.tenant) {
            return Err(format!("{name} has {} of {}, which nothing that it replaces has", block.signal, block.tenant));
        }
        if block.level != level || block.place != newest || block.flushed != flushed {
            return Err(format!("{name} has a level, place or log index that does not fit its inputs"));
        }
    }
    Ok(())
}

/// Refuses merges that would reorder rows: no other object of these tenants may lie between the inputs.
fn check_order(
    catalog: &Catalog,
    inputs: &MergeInputs,
    tenants: &BTreeSet<&TenantId>,
    oldest: RowPlace,
    newest: RowPlace,
) -> Result<(), String> {
    let is_between =
        |signal: Signal, place: RowPlace| signal == newest.shard.signal && oldest < place && place < newest;
    let stays = |segment: &&Arc<SegmentEntry>| !inputs.segments.iter().any(|s| s.name == segment.name);
    let segments = catalog.segments().filter(|s| is_between(s.shard.signal, s.place())).filter(stays);
    for segment in segments {
        if segment.tenants.iter().any(|entry| tenants.contains(&entry.tenant)) {
            return Err(format!("{} lies between the merged objects", segment.name));
        }
    }
    let stays = |block: &&Arc<BlockEntry>| !inputs.blocks.iter().any(|b| b.name == block.name);
    let blocks = tenants.iter().flat_map(|tenant| catalog.tenant_blocks(tenant, newest.shard.signal));
    match blocks.filter(|block| is_between(block.signal, block.place)).find(stays) {
        Some(block) => Err(format!("{} lies between the merged objects", block.name)),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests;
