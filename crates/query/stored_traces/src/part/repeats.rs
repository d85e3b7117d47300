//! Finds the spans that were sent again, and are stored in two row groups.
//!
//! Such row groups overlap in time and share a trace. Each part looks up in the indexes of older parts only those of its
//! traces that reach back to them, which are few. Parts never change, so two are compared only once.

use super::TracePart;
use super::equal_spans::{PartPair, SharedTraces};
use super::index_lookup::WantedTraces;
use crate::cache::{FoundRepeats, PartRow, RepeatedRows};
use crate::error::{ReadResult, column_error};
use eval::source::SourceError;
use model::{MemoryReservation, TimeRange};
use spans::{SpanTable, TraceId};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::Arc;
use traces::TraceIndex;

/// How many indexes are read together.
const PREFETCHED_PARTS: usize = 8;

struct PlacedFragment {
    id: TraceId,
    times: TimeRange,
    group: u32,
}

/// Takes [`TracePart::find_repeats`] of all parts. Returns parts that have each span once.
pub fn hide_repeats(parts: &[Arc<TracePart>], found: &[Arc<FoundRepeats>]) -> Result<Vec<Arc<TracePart>>, SourceError> {
    let all = found.iter().flat_map(|found| &found.repeats);
    let kept_elsewhere: Vec<_> = all.filter(|rows| parts.iter().any(|part| part.id == rows.keeper)).collect();
    let hide = |part: &Arc<TracePart>| {
        let own = kept_elsewhere.iter().filter(|rows| rows.part == part.id);
        let mut repeats: Vec<PartRow> = own.flat_map(|own| own.rows.iter().copied()).collect();
        if repeats.is_empty() {
            return Ok(part.clone());
        }
        repeats.sort_unstable();
        repeats.dedup();
        part.scope.budget.account().charge(size_of_val(&*repeats) as u64)?;
        Ok(Arc::new(TracePart { repeats, ..TracePart::clone(part) }))
    };
    parts.iter().map(hide).collect()
}

pub(super) fn hash_of(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

impl TracePart {
    /// Compares its row groups with each other, and with the older ones of the `parts` of its tenant.
    pub fn find_repeats(self: &Arc<Self>, parts: &[Arc<TracePart>]) -> Result<Arc<FoundRepeats>, SourceError> {
        let cached = self.cached_repeats();
        let older: Vec<_> = self.uncompared(parts, cached.as_deref()).collect();
        let mut found = match cached {
            Some(cached) if older.is_empty() => return Ok(cached),
            Some(cached) => FoundRepeats::clone(&cached),
            None => {
                let repeats = compare(PartPair([self, self]), self.divided_traces()?)?;
                FoundRepeats { compared: Vec::new(), repeats: Vec::from_iter(repeats) }
            }
        };

        found.repeats.extend(self.compare_with(&older)?);
        found.compared.extend(older.iter().map(|part| part.id));
        found.compared.sort();
        let found = Arc::new(found);
        if let Some(key) = &self.key {
            self.scope.cache.repeats.insert((key.clone(), self.id), found.clone());
        }
        Ok(found)
    }

    /// Whether [`Self::find_repeats`] needs no read.
    pub fn has_cached_repeats(&self, parts: &[Arc<TracePart>]) -> bool {
        self.cached_repeats().is_some_and(|cached| self.uncompared(parts, Some(&cached)).next().is_none())
    }

    /// Identifies the repeats that it leaves out, if there are any.
    pub fn repeats_hash(&self) -> Option<u64> {
        (!self.repeats.is_empty()).then(|| hash_of(&self.repeats))
    }

    pub(crate) fn repeats(&self) -> &[PartRow] {
        &self.repeats
    }

    /// Takes the [`Self::repeats`] that another querier has found.
    pub(crate) fn with_repeats(&self, repeats: Vec<PartRow>) -> TracePart {
        TracePart { repeats, ..self.clone() }
    }

    pub(super) fn repeats_in(&self, group: usize) -> &[PartRow] {
        let first_of = |group: usize| self.repeats.partition_point(|repeat| (repeat.group as usize) < group);
        &self.repeats[first_of(group)..first_of(group + 1)]
    }

    fn cached_repeats(&self) -> Option<Arc<FoundRepeats>> {
        self.scope.cache.repeats.get(&(self.key.clone()?, self.id))
    }

    /// Parts without a name count as the newest, so that no cached result refers to them.
    fn uncompared<'p>(
        &self,
        parts: &'p [Arc<TracePart>],
        found: Option<&FoundRepeats>,
    ) -> impl Iterator<Item = &'p Arc<TracePart>> {
        let order = |part: &TracePart| (part.key.is_none(), part.starts.max, part.id);
        let older = parts.iter().filter(move |part| part.starts.overlaps(self.starts) && order(part) < order(self));
        older.filter(move |part| found.is_none_or(|found| found.compared.binary_search(&part.id).is_err()))
    }

    /// Returns the traces that are in several of its row groups.
    fn divided_traces(&self) -> ReadResult<SharedTraces> {
        let mut shared = SharedTraces::new();
        if self.row_groups().len() > 1 {
            let memory = MemoryReservation::new(self.scope.budget.account());
            let index = self.whole_index(&memory)?;
            for (first, second) in index.entries().zip(index.entries().skip(1)).filter(|(a, b)| a.0 == b.0) {
                for (hash, group) in [first, second] {
                    shared.entry((1, group as u32)).or_default().push(hash);
                }
            }
        }
        Ok(shared)
    }

    fn compare_with(self: &Arc<Self>, older: &[&Arc<TracePart>]) -> ReadResult<Vec<RepeatedRows>> {
        let memory = MemoryReservation::new(self.scope.budget.account());
        let fragments = self.fragments_near(older, &memory)?;
        let ids: Vec<TraceId> = fragments.iter().map(|fragment| fragment.id).collect();
        let reaching = |part: &TracePart| &ids[..fragments.partition_point(|own| own.times.min <= part.starts.max)];

        let mut repeats = Vec::new();
        for older in older.chunks(PREFETCHED_PARTS) {
            let wanted: Vec<_> = older.iter().map(|other| (*other, WantedTraces::new(reaching(other)))).collect();
            wanted.iter().for_each(|(other, wanted)| other.prefetch_traces(wanted));
            for (other, wanted) in wanted {
                // The smaller part loses its copies, because its spans must then be counted again.
                let is_smaller = (self.reader.rows(), self.id) < (other.reader.rows(), other.id);
                let mut shared = SharedTraces::new();
                other.find_traces(&wanted, &mut |position, other_group| {
                    let PlacedFragment { id, times, group } = fragments[position];
                    if other.row_groups()[other_group].starts.overlaps(times) {
                        for group in [(u8::from(is_smaller), group), (u8::from(!is_smaller), other_group as u32)] {
                            shared.entry(group).or_default().push(TraceIndex::hash_of(id));
                        }
                    }
                })?;
                repeats.extend(compare(PartPair(if is_smaller { [other, self] } else { [self, other] }), shared)?);
            }
        }
        Ok(repeats)
    }

    /// Returns the fragments of its row groups that overlap other parts, by their first start.
    fn fragments_near(
        self: &Arc<Self>,
        others: &[&Arc<TracePart>],
        memory: &MemoryReservation,
    ) -> ReadResult<Vec<PlacedFragment>> {
        let groups = (0..).zip(self.row_groups());
        let near = groups.filter(|(_, meta)| others.iter().any(|other| other.starts.overlaps(meta.starts)));
        let mut fragments = Vec::new();
        PartPair([self, self]).visit_groups(
            near.map(|(group, _)| ((1, group), ())).collect(),
            |(_, group), table, _| {
                let own = table.fragments().map_err(column_error)?;
                fragments.extend(own.iter().map(|own| PlacedFragment { id: own.id, times: own.times, group }));
                Ok(memory.add(own.len() * (size_of::<PlacedFragment>() + size_of::<TraceId>()))?)
            },
        )?;
        fragments.sort_by_key(|fragment| fragment.times.min);
        Ok(fragments)
    }
}

fn compare(pair: PartPair<'_>, shared: SharedTraces) -> ReadResult<Option<RepeatedRows>> {
    let rows = pair.find_repeats(shared)?;
    let [keeper, part] = pair.0.map(|part| part.id);
    Ok((!rows.is_empty()).then(|| RepeatedRows { keeper, part, rows: rows.into() }))
}
