//! The structural operators. Each takes time in proportion to its two spansets, whatever the shape of the trace.

use super::list::unite_rows;
use crate::error::TraceqlResult;
use crate::pipeline::{RelationOutput, SpanRelation};
use crate::working_memory::WorkingMemory;
use eval::budget::EvalBudget;
use hashbrown::HashMap;
use spans::{NumberField, SpanTable, SpanTree};

pub(super) struct RelationFinder<'a> {
    tree: &'a SpanTree,
    table: &'a dyn SpanTable,
    /// A counter for each row, and a last one for all parents that have none. They are zero between calls.
    counts: Vec<u8>,
    _memory: WorkingMemory<'a>,
}

impl<'a> RelationFinder<'a> {
    pub fn new(table: &'a dyn SpanTable, budget: &'a EvalBudget<'a>) -> TraceqlResult<RelationFinder<'a>> {
        let tree = table.tree()?;
        let mut memory = WorkingMemory::new(budget);
        memory.charge::<u8>(tree.parents.len())?;
        Ok(RelationFinder { tree, table, counts: vec![0; tree.parents.len() + 1], _memory: memory })
    }

    /// All lists of rows here are ascending.
    pub fn apply(
        &mut self,
        relation: SpanRelation,
        output: RelationOutput,
        left: &[u32],
        right: &[u32],
    ) -> TraceqlResult<Vec<u32>> {
        let related = self.find_related(relation, left, right)?;
        Ok(match output {
            RelationOutput::Related => related,
            RelationOutput::Unrelated => {
                let mut is_related = membership_test(&related);
                right.iter().copied().filter(|row| !is_related(*row)).collect()
            }
            RelationOutput::BothSides => unite_rows(&related, &self.find_related(relation.inverse(), &related, left)?),
        })
    }

    /// Returns the rows on the right that have the relation to some row on the left.
    fn find_related(&mut self, relation: SpanRelation, left: &[u32], right: &[u32]) -> TraceqlResult<Vec<u32>> {
        let SpanTree { parents, descendants } = self.tree;
        let last_below = |row: u32| row + descendants[row as usize];
        let itself = |row: u32| row as usize;
        let parent_of = |row: u32| (parents[row as usize] as usize).min(parents.len());
        let mut later_left = left.iter().copied().peekable();
        Ok(match relation {
            SpanRelation::Descendant => {
                let mut covered_end = 0;
                filter_rows(right, |row| {
                    while let Some(earlier) = later_left.next_if(|other| *other < row) {
                        covered_end = covered_end.max(last_below(earlier) + 1);
                    }
                    row < covered_end
                })
            }
            SpanRelation::Ancestor => filter_rows(right, |row| {
                while later_left.next_if(|other| *other <= row).is_some() {}
                later_left.peek().is_some_and(|next| *next <= last_below(row))
            }),
            SpanRelation::Child => self.filter_by_counts(left, itself, right, |row, counts| counts[parent_of(row)] > 0),
            SpanRelation::Parent => {
                self.filter_by_counts(left, parent_of, right, |row, counts| counts[itself(row)] > 0)
            }
            SpanRelation::Sibling => {
                // Spans whose parent has no row are siblings if they name the same one, or none.
                let parent_ids = self.table.numbers(NumberField::ParentId)?;
                let absent_parent = |row: u32| (parent_of(row) == parents.len()).then_some(parent_ids[row as usize]);
                let mut by_id: HashMap<i64, u32> = HashMap::new();
                left.iter().filter_map(|row| absent_parent(*row)).for_each(|id| *by_id.entry(id).or_default() += 1);

                let mut is_on_left = membership_test(left);
                self.filter_by_counts(left, parent_of, right, |row, counts| {
                    let count = match absent_parent(row) {
                        Some(id) => by_id.get(&id).copied().unwrap_or(0),
                        None => u32::from(counts[parent_of(row)]),
                    };
                    count > u32::from(is_on_left(row))
                })
            }
        })
    }

    /// Counts the rows on the left by a key, and filters those on the right with these counts.
    fn filter_by_counts(
        &mut self,
        left: &[u32],
        key_of: impl Fn(u32) -> usize,
        right: &[u32],
        mut is_kept: impl FnMut(u32, &[u8]) -> bool,
    ) -> Vec<u32> {
        for key in left.iter().map(|row| key_of(*row)) {
            self.counts[key] = self.counts[key].saturating_add(1);
        }
        let kept = filter_rows(right, |row| is_kept(row, &self.counts));
        left.iter().for_each(|row| self.counts[key_of(*row)] = 0);
        kept
    }
}

fn filter_rows(rows: &[u32], mut is_kept: impl FnMut(u32) -> bool) -> Vec<u32> {
    rows.iter().copied().filter(|row| is_kept(*row)).collect()
}

/// Returns a test of whether a row is in a list. It must be called with ascending rows.
fn membership_test(rows: &[u32]) -> impl FnMut(u32) -> bool {
    let mut rest = rows.iter().copied().peekable();
    move |row| {
        while rest.next_if(|other| *other < row).is_some() {}
        rest.peek() == Some(&row)
    }
}
