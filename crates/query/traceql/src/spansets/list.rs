//! The spansets between two steps of an evaluation.

use super::Spanset;
use crate::error::TraceqlResult;
use crate::value::TraceqlValue;
use crate::working_memory::WorkingMemory;
use eval::budget::EvalBudget;
use std::borrow::Cow;

/// A spanset that a step works on.
#[derive(Clone, Copy)]
pub(super) struct SpansetInput<'r> {
    /// Identifies it among the inputs of the step, where origins are strictly ascending.
    pub origin: u32,
    pub fragment: u32,
    pub rows: &'r [u32],
}

/// The results of a step, each with the origin of the input that it came from. They are charged until it is dropped.
pub(super) struct SpansetList<'a> {
    spansets: Vec<(u32, Spanset)>,
    memory: WorkingMemory<'a>,
}

impl<'a> SpansetList<'a> {
    pub fn new(budget: &'a EvalBudget<'a>) -> SpansetList<'a> {
        SpansetList { spansets: Vec::new(), memory: WorkingMemory::new(budget) }
    }

    pub fn is_empty(&self) -> bool {
        self.spansets.is_empty()
    }

    /// Adds a spanset unless it is empty.
    pub fn push(
        &mut self,
        input: &SpansetInput<'_>,
        rows: Vec<u32>,
        attributes: Vec<(String, TraceqlValue)>,
    ) -> TraceqlResult<()> {
        if !rows.is_empty() {
            let own_bytes = size_of::<(u32, Spanset)>() + rows.capacity() * size_of::<u32>();
            self.memory.charge::<u8>(own_bytes + attribute_bytes(&attributes))?;
            self.spansets.push((input.origin, Spanset { fragment: input.fragment, rows, attributes }));
        }
        Ok(())
    }

    /// Returns the inputs of the next stage. Their origins are their positions here.
    pub fn as_inputs(&self) -> Vec<SpansetInput<'_>> {
        let spansets = self.spansets.iter().zip(0..);
        spansets.map(|((_, set), origin)| SpansetInput { origin, fragment: set.fragment, rows: &set.rows }).collect()
    }

    /// Gives the results of a stage the origins and attributes of the spansets that they came from.
    pub fn inherit_from(mut self, inputs: &SpansetList<'_>) -> TraceqlResult<SpansetList<'a>> {
        for (origin, spanset) in &mut self.spansets {
            let (input_origin, input) = &inputs.spansets[*origin as usize];
            *origin = *input_origin;
            if !input.attributes.is_empty() {
                self.memory.charge::<u8>(attribute_bytes(&input.attributes))?;
                // An aggregate that is computed again replaces its earlier value.
                let is_kept = |name: &String| spanset.attributes.iter().all(|(own, _)| own != name);
                let kept: Vec<_> = input.attributes.iter().filter(|(name, _)| is_kept(name)).cloned().collect();
                spanset.attributes.splice(0..0, kept);
            }
        }
        Ok(self)
    }

    /// Joins the spansets of each origin, and drops their attributes.
    pub fn coalesce<'b>(&self, budget: &'b EvalBudget<'b>) -> TraceqlResult<SpansetList<'b>> {
        let mut joined = SpansetList::new(budget);
        for spansets in self.spansets.chunk_by(|(a, _), (b, _)| a == b) {
            let (origin, first) = &spansets[0];
            let input = SpansetInput { origin: *origin, fragment: first.fragment, rows: &[] };
            joined.push(&input, join_rows(spansets).into_owned(), Vec::new())?;
        }
        Ok(joined)
    }

    /// Returns a function from an origin to the rows of all its spansets. It must be called with ascending origins.
    pub fn rows_by_origin<'l>(&'l self) -> impl FnMut(u32) -> Cow<'l, [u32]> {
        let mut rest = &self.spansets[..];
        move |wanted| {
            rest = &rest[rest.iter().take_while(|(origin, _)| *origin < wanted).count()..];
            join_rows(&rest[..rest.iter().take_while(|(origin, _)| *origin == wanted).count()])
        }
    }

    pub fn into_spansets(self) -> Vec<Spanset> {
        self.spansets.into_iter().map(|(_, spanset)| spanset).collect()
    }
}

pub(super) fn attribute_bytes(attributes: &[(String, TraceqlValue)]) -> usize {
    size_of_val(attributes) + attributes.iter().map(|(name, value)| name.len() + value.heap_bytes()).sum::<usize>()
}

/// The spansets of one origin have no row in common, since only `by` makes several of one.
fn join_rows(spansets: &[(u32, Spanset)]) -> Cow<'_, [u32]> {
    if let [(_, only)] = spansets {
        return Cow::Borrowed(&only.rows);
    }
    let mut rows: Vec<u32> = spansets.iter().flat_map(|(_, spanset)| &spanset.rows).copied().collect();
    rows.sort();
    Cow::Owned(rows)
}

/// Merges two ascending lists.
pub(super) fn unite_rows(mut left: &[u32], mut right: &[u32]) -> Vec<u32> {
    let mut rows = Vec::with_capacity(left.len() + right.len());
    while let (Some(&a), Some(&b)) = (left.first(), right.first()) {
        rows.push(a.min(b));
        left = &left[usize::from(a <= b)..];
        right = &right[usize::from(b <= a)..];
    }
    rows.extend_from_slice(left);
    rows.extend_from_slice(right);
    rows
}
