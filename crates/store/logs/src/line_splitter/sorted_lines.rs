//! Gives templates to lines whose JSON members come in many orders. Their last slot has the permutation.

use super::json::NestedObjects;
use super::template::SlotKind;
use super::{LineSplitter, MAX_TEMPLATES, words};
use crate::column::TextSpan;
use crate::column::id_pool::IdPool;
use crate::member_order::MemberSorter;
use hashbrown::HashMap;

/// Objects with up to this many orders get a template for each, with which all stages are fast.
const MAX_PLAIN_ORDERS: usize = 6;

#[derive(Default)]
pub(super) struct SortedLines {
    sorter: MemberSorter,
    /// By the hash of a set of names. It outlasts the templates, because it takes many lines to learn.
    orders: HashMap<u64, SeenOrders>,
    /// The column of permutations in the current row group.
    pub column: Option<u32>,
    /// Its values that wait for the next batch. Unlike all others, they are no part of a line.
    pending_text: Vec<u8>,
    pending_spans: Vec<TextSpan>,
}

#[derive(Default)]
struct SeenOrders {
    first_distinct: Vec<u128>,
    last: u128,
}

impl SortedLines {
    /// Returns whether it has sorted the line.
    pub fn sort_if_order_varies(&mut self, line: &[u8]) -> bool {
        let Some(order) = self.sorter.read_order(line) else { return false };
        if self.orders.len() > MAX_TEMPLATES {
            self.orders.clear();
        }
        let seen = self.orders.entry(order.names_hash).or_default();
        // An order that repeats earns a template of its own, whatever other programs do with the same names.
        let is_repeated = seen.last == order.permutation;
        seen.last = order.permutation;
        if seen.first_distinct.len() <= MAX_PLAIN_ORDERS && !seen.first_distinct.contains(&order.permutation) {
            seen.first_distinct.push(order.permutation);
        }
        if is_repeated || seen.first_distinct.len() <= MAX_PLAIN_ORDERS {
            return false;
        }
        self.sorter.write_sorted(line, &order);
        true
    }
}

impl LineSplitter {
    /// Like `find_template`, for the line that was sorted last. `spans` gets all values but the permutation.
    pub(super) fn find_sorted_template(&mut self, line_len: usize, nested: NestedObjects) -> Option<u32> {
        let text = std::mem::take(&mut self.sorted.sorter.text);
        let mut found = None;
        if words::draft_template(&text[..line_len], nested, &mut self.draft, &mut self.skeletons) {
            self.draft.add_slot(line_len + 1, text.len(), SlotKind::Rest, 0);
            found = self.match_draft(&text, self.draft.hash(&text));
        }
        self.sorted.sorter.text = text;

        let at = found?;
        let is_sorted = self.templates[at as usize].is_sorted && self.spans.pop().is_some();
        (is_sorted && self.sorted.sorter.locate_in_line(&mut self.spans)).then_some(at)
    }

    /// Adds the last value of a sorted line, after its others.
    pub(super) fn add_permutation(&mut self, line_len: usize) {
        let SortedLines { sorter, pending_text, pending_spans, .. } = &mut self.sorted;
        let start = pending_text.len() as u32;
        pending_text.extend_from_slice(&sorter.text[line_len + 1..]);
        pending_spans.push((start, pending_text.len() as u32));
    }

    pub(super) fn flush_permutations(&mut self, pool: &mut IdPool) {
        let SortedLines { column, pending_text, pending_spans, .. } = &mut self.sorted;
        if let Some(column) = column {
            self.columns[*column as usize].extend(pending_text, pending_spans, pool);
        }
        pending_text.clear();
        pending_spans.clear();
    }
}
