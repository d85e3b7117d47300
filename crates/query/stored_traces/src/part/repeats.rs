//! Finds the spans that were sent again, and are stored in two row groups.
//!
//! Such row groups overlap in time and share a trace, which the indexes show. Only the spans of these traces are
//! compared: by their times, the equal ones by their ids, and those by all their fields. Parts never change, so the
//! result is cached for each pair of parts.

use super::TracePart;
use super::readahead::SectionReadahead;
use super::row_group::ChargedRowGroup;
use crate::budget::HeldBytes;
use crate::cache::{PartPairKey, PartRow};
use crate::error::{ReadResult, column_error};
use eval::source::SourceError;
use spans::{ColumnResult, NumberField, OtlpWriter, SpanColumns, SpanTable};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use traces::TraceIndex;

/// How many row groups are prefetched together.
const PREFETCHED_GROUPS: usize = 16;

impl TracePart {
    /// Returns this part without the spans that its other row groups or the `parts` of its tenant have. It must be one of
    /// these. Together, the results for all of them have each span once.
    pub fn without_repeats(self: &Arc<Self>, parts: &[Arc<TracePart>]) -> Result<Arc<TracePart>, SourceError> {
        let mut repeats = Vec::new();
        for pair in self.pairs(parts) {
            let found = pair.cached_repeats().map_or_else(|| pair.find_repeats(), Ok)?;
            self.scope.budget.hold(size_of_val(&*found))?;
            repeats.extend_from_slice(&found);
        }
        repeats.sort_unstable();
        repeats.dedup();
        Ok(if repeats.is_empty() { self.clone() } else { Arc::new(TracePart { repeats, ..TracePart::clone(self) }) })
    }

    /// Whether [`Self::without_repeats`] needs no read.
    pub fn has_cached_repeats(self: &Arc<Self>, parts: &[Arc<TracePart>]) -> bool {
        self.pairs(parts).all(|pair| pair.cached_repeats().is_some())
    }

    /// Identifies the repeats that it leaves out, if there are any.
    pub fn repeats_hash(&self) -> Option<u64> {
        let mut hasher = DefaultHasher::new();
        self.repeats.hash(&mut hasher);
        (!self.repeats.is_empty()).then(|| hasher.finish())
    }

    pub(super) fn repeats_in(&self, group: usize) -> &[PartRow] {
        let first_of = |group: usize| self.repeats.partition_point(|repeat| (repeat.group as usize) < group);
        &self.repeats[first_of(group)..first_of(group + 1)]
    }

    /// The smaller part loses its copies, because its spans must then be counted again.
    fn pairs<'p>(self: &'p Arc<Self>, parts: &'p [Arc<TracePart>]) -> impl Iterator<Item = PartPair<'p>> {
        let rank = |part: &'p Arc<TracePart>| (Reverse(part.reader.rows()), part.name(), Arc::as_ptr(part));
        let keepers = parts.iter().filter(move |part| part.starts.overlaps(self.starts) && rank(part) <= rank(self));
        let pairs = keepers.map(move |keeper| PartPair([keeper, self]));
        pairs.filter(move |pair| !pair.is_one_part() || self.row_groups().len() > 1)
    }
}

/// The part that keeps its spans, and the one whose repeats are wanted. Within one part, the first row group keeps them.
struct PartPair<'p>([&'p Arc<TracePart>; 2]);

/// A position in a [`PartPair`], and a row group of that part. All of a single part have the position 1.
type PairGroup = (u8, u32);

/// A span that may equal another.
#[derive(Clone, Copy)]
struct SuspectSpan {
    /// Of the fields that were compared so far.
    hash: u64,
    group: PairGroup,
    row: u32,
}

impl SuspectSpan {
    fn add_to_hash(&mut self, value: u64) {
        // The odd factor is 2^64 divided by the golden ratio.
        self.hash = self.hash.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29) ^ value;
    }
}

impl PartPair<'_> {
    fn is_one_part(&self) -> bool {
        Arc::ptr_eq(self.0[0], self.0[1])
    }

    fn key(&self) -> Option<PartPairKey> {
        let [keeper, own] = self.0.map(|part| Some((part.key.clone()?, part.row_groups().len())));
        Some([keeper?, own?])
    }

    fn cached_repeats(&self) -> Option<Arc<[PartRow]>> {
        self.0[1].scope.cache.repeats.get(&self.key()?)
    }

    fn find_repeats(&self) -> ReadResult<Arc<[PartRow]>> {
        let scope = &self.0[1].scope;
        scope.budget.check()?;
        let memory = HeldBytes::new(&scope.budget);
        let mut suspects = Vec::new();
        self.visit_groups(Vec::from_iter(self.shared_traces(&memory)?), |group, table, traces| {
            let spans = hash_times(group, table, traces).map_err(column_error)?;
            suspects.extend_from_slice(&spans);
            memory.add(size_of_val(&*spans))
        })?;

        for hash_more in [hash_ids, hash_contents] {
            suspects = self.equal_spans(&mut suspects).flatten().copied().collect();
            suspects.sort_unstable_by_key(|span| span.group);
            let groups = suspects.chunk_by_mut(|a, b| a.group == b.group).map(|spans| (spans[0].group, spans));
            self.visit_groups(groups.collect(), |_, table, spans| hash_more(table, spans).map_err(column_error))?;
        }

        let copies = self.equal_spans(&mut suspects).flat_map(|equal| &equal[1..]).filter(|span| span.group.0 == 1);
        let repeats: Arc<[PartRow]> = copies.map(|span| PartRow { group: span.group.1, row: span.row }).collect();
        if let Some(key) = self.key() {
            scope.cache.repeats.insert(key, repeats.clone());
        }
        Ok(repeats)
    }

    /// Returns the ascending hashes of the traces that each row group shares with one that it is compared with.
    fn shared_traces(&self, memory: &HeldBytes) -> ReadResult<BTreeMap<PairGroup, Vec<u64>>> {
        let mut fragments: Vec<(u64, PairGroup)> = Vec::new();
        for side in usize::from(self.is_one_part())..2 {
            let part = self.0[side];
            let index = part.whole_index(memory)?;
            let other_starts = self.0[1 - side].starts;
            let entries = index.entries().filter(|(_, group)| part.row_groups()[*group].starts.overlaps(other_starts));
            fragments.extend(entries.map(|(hash, group)| (hash, (side as u8, group as u32))));
        }
        memory.add(size_of_val(&*fragments))?;
        // This sort only merges the two indexes.
        fragments.sort();

        let mut shared: BTreeMap<PairGroup, Vec<u64>> = BTreeMap::new();
        for of_trace in fragments.chunk_by(|a, b| a.0 == b.0) {
            if self.are_compared(of_trace[0].1, of_trace[of_trace.len() - 1].1) {
                of_trace.iter().for_each(|(hash, group)| shared.entry(*group).or_default().push(*hash));
            }
        }
        Ok(shared)
    }

    fn are_compared(&self, first: PairGroup, last: PairGroup) -> bool {
        if self.is_one_part() { first != last } else { first.0 != last.0 }
    }

    /// Returns the sets of spans with one hash that can have a repeat. The first span of each is the one that stays.
    fn equal_spans<'s>(&self, suspects: &'s mut [SuspectSpan]) -> impl Iterator<Item = &'s [SuspectSpan]> {
        suspects.sort_unstable_by_key(|span| (span.hash, span.group));
        let all = suspects.chunk_by(|a, b| a.hash == b.hash);
        all.filter(|equal| self.are_compared(equal[0].group, equal[equal.len() - 1].group))
    }

    /// Opens one row group at a time, with its hidden spans.
    fn visit_groups<T>(
        &self,
        mut groups: Vec<(PairGroup, T)>,
        mut visit: impl FnMut(PairGroup, &ChargedRowGroup, &mut T) -> ReadResult<()>,
    ) -> ReadResult<()> {
        let locate = |(side, group): PairGroup| (self.0[usize::from(side)], group as usize);
        let readahead = Arc::new(SectionReadahead::default());
        for batch in groups.chunks_mut(PREFETCHED_GROUPS) {
            let located = batch.iter().map(|(group, _)| locate(*group));
            readahead.announce(located.map(|(part, group)| (part.reader.clone(), group..group + 1)).collect());
            for (group, item) in batch {
                let (part, number) = locate(*group);
                part.scope.budget.check()?;
                visit(*group, &ChargedRowGroup::open(part.clone(), number, readahead.clone())?, item)?;
            }
        }
        Ok(())
    }
}

/// Returns the spans of some traces.
fn hash_times(group: PairGroup, table: &ChargedRowGroup, traces: &[u64]) -> ColumnResult<Vec<SuspectSpan>> {
    let starts = table.numbers(NumberField::Start)?;
    let durations = table.numbers(NumberField::Duration)?;
    let mut spans = Vec::new();
    for fragment in table.fragments()?.iter().filter(|own| traces.binary_search(&TraceIndex::hash_of(own.id)).is_ok()) {
        let hash = fragment.id.stable_hash();
        for row in fragment.rows.clone() {
            let mut span = SuspectSpan { hash, group, row };
            span.add_to_hash(starts[row as usize] as u64);
            span.add_to_hash(durations[row as usize] as u64);
            spans.push(span);
        }
    }
    Ok(spans)
}

fn hash_ids(table: &ChargedRowGroup, spans: &mut [SuspectSpan]) -> ColumnResult<()> {
    let ids = table.numbers(NumberField::SpanId)?;
    spans.iter_mut().for_each(|span| span.add_to_hash(ids[span.row as usize] as u64));
    Ok(())
}

fn hash_contents(table: &ChargedRowGroup, spans: &mut [SuspectSpan]) -> ColumnResult<()> {
    let writer = OtlpWriter::new(table)?;
    spans.iter_mut().for_each(|span| span.add_to_hash(writer.content_hash(span.row) as u64));
    Ok(())
}
