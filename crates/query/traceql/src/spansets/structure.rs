//! The structural operators. Each takes time in proportion to its two spansets, whatever the shape of the trace.

use super::list::unite_rows;
use crate::error::TraceqlResult;
use crate::pipeline::{RelationOutput, SpanRelation};
use crate::working_memory::WorkingMemory;
use eval::budget::EvalBudget;
use spans::{SpanTable, SpanTree, TraceFragment};

pub(super) struct RelationFinder<'a> {
    tree: &'a SpanTree,
    fragments: &'a [TraceFragment],
    /// A counter for each row, and a last one for the parent that all roots have in common. They are zero between calls.
    counts: Vec<u8>,
    _memory: WorkingMemory<'a>,
}

impl<'a> RelationFinder<'a> {
    pub fn new(table: &'a dyn SpanTable, budget: &'a EvalBudget<'a>) -> TraceqlResult<RelationFinder<'a>> {
        let tree = table.tree()?;
        let mut memory = WorkingMemory::new(budget);
        memory.charge::<u8>(tree.parents.len())?;
        Ok(RelationFinder {
            tree,
            fragments: table.fragments()?,
            counts: vec![0; tree.parents.len() + 1],
            _memory: memory,
        })
    }

    /// All lists of rows here are ascending. Spans that do not descend from a root are related to none.
    pub fn apply(
        &mut self,
        relation: SpanRelation,
        output: RelationOutput,
        fragment: u32,
        left: &[u32],
        right: &[u32],
    ) -> Vec<u32> {
        let trace = &self.fragments[fragment as usize];
        let rooted_end = trace.rows.start + trace.rooted_rows;
        let [rooted_left, rooted_right] =
            [left, right].map(|rows| &rows[..rows.partition_point(|row| *row < rooted_end)]);
        let related = self.find_related(relation, rooted_left, rooted_right);
        match output {
            RelationOutput::Related => related,
            RelationOutput::Unrelated => {
                let mut is_related = membership_test(&related);
                right.iter().copied().filter(|row| !is_related(*row)).collect()
            }
            RelationOutput::BothSides => {
                unite_rows(&related, &self.find_related(relation.inverse(), &related, rooted_left))
            }
        }
    }

    /// Returns the rows on the right that have the relation to some row on the left.
    fn find_related(&mut self, relation: SpanRelation, left: &[u32], right: &[u32]) -> Vec<u32> {
        let SpanTree { parents, descendants } = self.tree;
        let last_below = |row: u32| row + descendants[row as usize];
        let itself = |row: u32| row as usize;
        let parent_of = |row: u32| (parents[row as usize] as usize).min(parents.len());
        let mut later_left = left.iter().copied().peekable();
        match relation {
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
                let mut is_on_left = membership_test(left);
                let has_other = |row, counts: &[u8]| counts[parent_of(row)] > u8::from(is_on_left(row));
                self.filter_by_counts(left, parent_of, right, has_other)
            }
        }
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
