//! Keeps the recorded repeats true while objects come and go.
//!
//! New objects arrive last, so they change nothing. A record is dropped if an earlier object loses or regains lines, or
//! if a merge moves lines past its part. A compactor then compares that part again.

use super::Catalog;
use crate::catalog::command::CatalogReply;
use crate::catalog::counts::CountSource;
use crate::catalog::entry::BlockEntry;
use crate::catalog::repeats::{FoundRepeats, PartRepeats};
use crate::state::FeatureVersion;
use crate::state::collections::{OrdMap, map_changes, set_in_map};
use model::{Signal, TenantId, TimeRange};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Range;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64_with_seed;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct SettledParts {
    /// By tenant and object.
    parts: OrdMap<TenantId, OrdMap<String, Arc<PartRepeats>>>,
    /// A running total, because each command asks for the size of the catalog.
    json_bytes: usize,
}

/// Sets or drops the record of a tenant's part of an object.
pub type RepeatsChange = (TenantId, String, Option<Arc<PartRepeats>>);

/// Objects that leave the catalog, and the blocks that take their place.
#[derive(Default)]
pub struct ObjectExchange<'a> {
    pub removed: &'a [String],
    pub added: &'a [BlockEntry],
    /// See [`crate::catalog::CatalogCommand::Replace`].
    pub settled: &'a [(TenantId, u64)],
    pub is_repair: bool,
}

impl SettledParts {
    pub fn is_empty(&self) -> bool {
        self.parts.is_empty()
    }

    pub fn apply(&mut self, (tenant, name, repeats): RepeatsChange) {
        let mut own = self.parts.remove(&tenant).unwrap_or_default();
        self.json_bytes += repeats.as_deref().map_or(0, PartRepeats::json_bytes);
        if let Some(replaced) = set_in_map(&mut own, name, repeats) {
            self.json_bytes = self.json_bytes.saturating_sub(replaced.json_bytes());
        }
        if !own.is_empty() {
            self.parts.insert(tenant, own);
        }
    }

    pub fn changes_since(&self, older: &SettledParts) -> Vec<RepeatsChange> {
        let mut changes = Vec::new();
        for (tenant, after) in map_changes(&older.parts, &self.parts) {
            let before = older.parts.get(&tenant).cloned().unwrap_or_default();
            let after = after.unwrap_or_default();
            changes.extend(map_changes(&before, &after).map(|(name, repeats)| (tenant.clone(), name, repeats)));
        }
        changes
    }

    pub fn size_bytes(&self) -> u64 {
        self.json_bytes as u64
    }
}

impl ObjectExchange<'_> {
    fn drops_repeats(&self, tenant: &TenantId) -> bool {
        self.settled.iter().any(|(own, _)| own == tenant)
    }

    fn blocks_of(&self, tenant: &TenantId) -> impl Iterator<Item = &BlockEntry> {
        self.added.iter().filter(move |block| block.tenant == *tenant)
    }
}

impl Catalog {
    /// Returns `None` unless the tenant's part of the object is settled.
    pub fn repeats(&self, tenant: &TenantId, name: &str) -> Option<&PartRepeats> {
        Some(self.settled.parts.get(tenant)?.get(name)?)
    }

    /// Returns the positions that a reader of these objects and times can leave out instead of comparing lines. It must
    /// compare a part whose first copies may be in an object that it does not read.
    pub fn usable_repeats<'n>(
        &self,
        tenant: &TenantId,
        times: TimeRange,
        names: &HashSet<&'n str>,
    ) -> HashMap<&'n str, Arc<[Range<u64>]>> {
        let stored = names.iter().filter_map(|name| Some((*name, self.repeats(tenant, name)?.positions()?)));
        let mut usable: HashMap<_, _> = stored.collect();
        if usable.values().all(|positions| positions.is_empty()) {
            return usable;
        }

        let within = self.line_sources(tenant).filter(|source| source.times.overlaps(times));
        let (read, unread): (Vec<_>, Vec<_>) = within.partition(|source| names.contains(source.name));
        for source in read {
            let has_repeats = usable.get(source.name).is_some_and(|positions| !positions.is_empty());
            if has_repeats && unread.iter().any(|other| other.may_have_first_copies(&source)) {
                usable.remove(source.name);
            }
        }
        usable
    }

    /// Returns these parts and all whose lines they may repeat, the earliest first.
    pub fn compared_sources<'a>(&'a self, tenant: &'a TenantId, names: &[String]) -> Vec<CountSource<'a>> {
        let mut all = Vec::from_iter(self.line_sources(tenant));
        let names: HashSet<&str> = names.iter().map(String::as_str).collect();
        let own = Vec::from_iter(all.iter().filter(|source| names.contains(source.name)).copied());
        all.retain(|other| own.iter().any(|source| other.may_have_first_copies(source)));
        all.sort_by_key(|source| (source.arrival, source.name));
        all
    }

    /// A hash of the [`Self::compared_sources`]. The repeats of these parts depend on nothing else.
    pub fn comparison_id(&self, tenant: &TenantId, names: &[String]) -> u64 {
        self.compared_sources(tenant, names).iter().fold(0, |id, source| xxh3_64_with_seed(source.name.as_bytes(), id))
    }

    pub(super) fn record_repeats(&mut self, found: FoundRepeats, features: FeatureVersion) -> CatalogReply {
        let FoundRepeats { tenant, comparison, parts } = found;
        let names = Vec::from_iter(parts.iter().map(|(name, _)| name.clone()));
        if comparison != self.comparison_id(&tenant, &names) || !names.iter().all(|name| self.contains(name)) {
            return CatalogReply::Gone { version: self.version };
        }

        for (name, mut repeats) in parts {
            if self.repeats(&tenant, &name).is_none() {
                // Older replicas do not store the size.
                if features < FeatureVersion::SPREAD_TENANTS {
                    repeats = repeats.with_raw_bytes(0);
                }
                repeats.version = self.version + 1;
                self.settled.apply((tenant.clone(), name, Some(Arc::new(repeats))));
            }
        }
        self.increment_version()
    }

    /// Whether a merge has dropped only lines that are still repeats.
    pub(super) fn are_still_settled(&self, inputs: &[String], settled: &[(TenantId, u64)]) -> bool {
        let by_tenant = self.lines_by_tenant(inputs);
        settled.iter().all(|(tenant, version)| {
            let mut own = by_tenant.get(tenant).into_iter().flatten();
            own.all(|input| self.repeats(tenant, input.name).is_some_and(|repeats| repeats.version <= *version))
        })
    }

    /// Returns the tenants who lose no lines but recorded repeats. Call it before the objects are removed.
    pub(super) fn pass_on_repeats(&mut self, exchange: &ObjectExchange<'_>) -> Vec<TenantId> {
        let mut changes = Vec::new();
        let mut lossless = Vec::new();
        for (tenant, inputs) in self.lines_by_tenant(exchange.removed) {
            if self.settled.parts.contains_key(tenant) {
                let keeps_lines = self.keeps_lines(tenant, &inputs, exchange);
                changes.extend(self.find_changed_records(tenant, &inputs, exchange, keeps_lines));
                if keeps_lines {
                    lossless.push(tenant.clone());
                }
            }
        }
        for change in changes {
            self.settled.apply(change);
        }
        lossless
    }

    fn keeps_lines(&self, tenant: &TenantId, inputs: &[CountSource<'_>], exchange: &ObjectExchange<'_>) -> bool {
        let mut rows: u64 = exchange.blocks_of(tenant).map(|block| block.rows).sum();
        if exchange.drops_repeats(tenant) {
            rows +=
                inputs.iter().filter_map(|input| self.repeats(tenant, input.name)).map(PartRepeats::rows).sum::<u64>();
        }
        rows == inputs.iter().map(|input| input.rows).sum::<u64>()
    }

    fn find_changed_records(
        &self,
        tenant: &TenantId,
        inputs: &[CountSource<'_>],
        exchange: &ObjectExchange<'_>,
        keeps_lines: bool,
    ) -> Vec<RepeatsChange> {
        let names: HashSet<&str> = inputs.iter().map(|input| input.name).collect();
        let first_arrival = inputs.iter().map(|input| input.arrival).min().unwrap_or(i64::MAX);
        let last_arrival = inputs.iter().map(|input| input.arrival).max().unwrap_or(i64::MIN);
        let block_times = exchange.blocks_of(tenant).map(|block| TimeRange::new(block.min, block.max));
        let times = inputs.iter().map(|input| input.times).chain(block_times).fold(TimeRange::EMPTY, TimeRange::union);

        let drops_repeats = exchange.drops_repeats(tenant);
        let mut are_blocks_settled = drops_repeats;
        let mut changes = Vec::from_iter(inputs.iter().map(|input| (tenant.clone(), input.name.to_owned(), None)));
        for other in self.line_sources(tenant) {
            if other.arrival < first_arrival || !other.times.overlaps(times) || names.contains(other.name) {
                continue;
            }
            let is_distinct = self.repeats(tenant, other.name).is_some_and(|repeats| repeats.rows() == 0);
            // The blocks arrive with the last input, so the first copy of a line can become the second.
            let is_passed = other.arrival <= last_arrival && !exchange.added.is_empty();
            let may_swap = is_passed && !(is_distinct && drops_repeats);
            are_blocks_settled &= !may_swap;
            // A repair reads older objects, and so can bring lines back.
            if may_swap || exchange.is_repair || !(is_distinct || keeps_lines) {
                changes.push((tenant.clone(), other.name.to_owned(), None));
            }
        }

        if are_blocks_settled {
            let mut none = PartRepeats::default();
            none.version = self.version + 1;
            let none = Arc::new(none);
            for block in exchange.blocks_of(tenant) {
                changes.push((tenant.clone(), block.name.clone(), Some(none.clone())));
            }
        }
        changes
    }

    /// Leaves out loss markers.
    fn line_sources<'a>(&'a self, tenant: &'a TenantId) -> impl Iterator<Item = CountSource<'a>> {
        self.count_sources(tenant, Signal::Logs).filter(|source| source.rows > 0)
    }

    fn lines_by_tenant(&self, names: &[String]) -> BTreeMap<&TenantId, Vec<CountSource<'_>>> {
        let mut by_tenant: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for source in names.iter().flat_map(|name| self.lines_in(name)) {
            by_tenant.entry(source.tenant).or_default().push(source);
        }
        by_tenant
    }
}

impl CountSource<'_> {
    /// Whether a part may repeat lines of this one. That is also true of the part itself.
    pub fn may_have_first_copies(&self, part: &CountSource<'_>) -> bool {
        self.times.overlaps(part.times)
            && (self.arrival, self.name) <= (part.arrival, part.name)
            && self.tenant == part.tenant
    }
}

#[cfg(test)]
mod tests;
