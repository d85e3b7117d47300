//! Compares the spans of the traces that row groups share: by their times, the equal ones by their ids, and those by all
//! their fields.

use super::TracePart;
use super::readahead::SectionReadahead;
use super::row_group::ChargedRowGroup;
use crate::cache::PartRow;
use crate::error::{ReadResult, column_error};
use model::MemoryReservation;
use spans::{ColumnResult, NumberField, OtlpWriter, SpanColumns, SpanTable};
use std::collections::BTreeMap;
use std::sync::Arc;
use traces::TraceIndex;

/// How many row groups are prefetched together.
const PREFETCHED_GROUPS: usize = 16;

/// The part that keeps its spans, and the one whose repeats are wanted. Within one part, the first row group keeps them.
pub(super) struct PartPair<'p>(pub [&'p Arc<TracePart>; 2]);

/// A position in a [`PartPair`], and a row group of that part. All of a single part have the position 1.
type PairGroup = (u8, u32);

/// The hashes, as indexes have them, of the traces that each row group shares with another.
pub(super) type SharedTraces = BTreeMap<PairGroup, Vec<u64>>;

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

    pub fn find_repeats(&self, shared: SharedTraces) -> ReadResult<Vec<PartRow>> {
        let memory = MemoryReservation::new(self.0[1].scope.budget.account());
        let mut suspects = Vec::new();
        self.visit_groups(Vec::from_iter(shared), |group, table, traces| {
            traces.sort_unstable();
            let spans = hash_times(group, table, traces).map_err(column_error)?;
            suspects.extend_from_slice(&spans);
            Ok(memory.add(size_of_val(&*spans))?)
        })?;

        for hash_more in [hash_ids, hash_contents] {
            suspects = self.equal_spans(&mut suspects).flatten().copied().collect();
            suspects.sort_unstable_by_key(|span| span.group);
            let groups = suspects.chunk_by_mut(|a, b| a.group == b.group).map(|spans| (spans[0].group, spans));
            self.visit_groups(groups.collect(), |_, table, spans| hash_more(table, spans).map_err(column_error))?;
        }

        let copies = self.equal_spans(&mut suspects).flat_map(|equal| &equal[1..]).filter(|span| span.group.0 == 1);
        Ok(copies.map(|span| PartRow { group: span.group.1, row: span.row }).collect())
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
    pub fn visit_groups<T>(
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
