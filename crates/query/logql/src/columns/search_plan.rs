//! Finds the parts of a form in which a search can match.
//!
//! A form is cut wherever no match can continue. Most parts have at most one slot, and are tested once for each distinct
//! value of its column.

use super::forms::{DenseCache, FormSlot, GroupForms, TextForm};
use crate::search_profile::{SearchNeedle, SearchProfile};
use hashbrown::HashMap;
use log_columns::{ByteSet, ColumnId, ValueSearch, ValueShape};
use std::ops::Range;
use std::sync::Arc;

/// Longer needles are not compared with literals byte by byte.
const MAX_ALIGNED_BYTES: usize = 64;

/// By the id of a search.
pub(super) type FormSearches = HashMap<usize, SearchPlans>;

/// What one search does in the forms of a row group.
#[derive(Default)]
pub(super) struct SearchPlans {
    of_forms: DenseCache<Arc<FormSearch>>,
    /// By the [`ValueContext`], a search for the part of the needle that only a value can supply.
    inner_searches: HashMap<ValueContext, SearchProfile>,
}

/// Where the lines of a form can match.
#[derive(Default)]
pub(super) struct FormSearch {
    pub is_in_literal: bool,
    pub needs_line: bool,
    /// Values that are tested on their own.
    pub columns: Vec<(ColumnId, ValueContext)>,
    /// The forms of longer parts.
    pub fragments: Vec<u32>,
    /// The share of the form's slots that are in them.
    pub built_share: f32,
}

/// How many of the needle's first bytes stand right before a slot, and how many of its last bytes right after it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct ValueContext {
    before: usize,
    after: usize,
}

#[derive(Clone, Copy)]
pub(super) struct TextSearch<'s> {
    pub profile: &'s SearchProfile,
    pub test: &'s dyn Fn(&str) -> bool,
    pub is_cancelled: &'s dyn Fn() -> bool,
}

impl ValueSearch for TextSearch<'_> {
    fn id(&self) -> usize {
        self.profile.id
    }

    fn find_candidates(&self, values: &[u8]) -> Option<Vec<usize>> {
        self.profile.find_needles(values)
    }

    fn may_match(&self, shape: &ValueShape) -> bool {
        let needles = &self.profile.needles;
        needles.is_empty() || needles.iter().any(|needle| needle.is_complete(needle.after_value(0, shape)))
    }

    fn min_digit_run(&self) -> usize {
        let longest_run = |text: &[u8]| text.split(|byte| !byte.is_ascii_digit()).map(<[u8]>::len).max();
        self.profile.needles.iter().filter_map(|needle| longest_run(needle.bytes())).min().unwrap_or(0)
    }

    fn matches(&self, value: &str) -> bool {
        !(self.is_cancelled)() && (self.test)(value)
    }
}

impl SearchPlans {
    /// `None` stands for lines that are built.
    pub fn of_form(&mut self, form: Option<u32>, search: TextSearch<'_>, forms: &mut GroupForms) -> Arc<FormSearch> {
        match form {
            Some(form) => self.of_forms.get_or_insert_with(form, || Arc::new(search.plan(form, forms))).clone(),
            None => Arc::new(FormSearch { needs_line: true, ..FormSearch::default() }),
        }
    }

    /// Calls `run` with the search for values that stand in a context.
    pub fn with_context<T>(
        &mut self,
        search: TextSearch<'_>,
        context: ValueContext,
        run: impl FnOnce(&dyn ValueSearch) -> T,
    ) -> T {
        if context == ValueContext::default() {
            return run(&search);
        }
        let needle = &search.profile.needles[0];
        let end = needle.bytes().len() - context.after;
        let profile = self.inner_searches.entry(context).or_insert_with(|| search.profile.of_part(context.before..end));
        let test = |value: &str| {
            needle.is_in(&[&needle.bytes()[..context.before], value.as_bytes(), &needle.bytes()[end..]].concat())
        };
        run(&TextSearch { profile, test: &test, ..search })
    }
}

impl TextForm {
    /// Returns the maximal runs of slots and some bytes.
    pub(super) fn split_outside(&self, alphabet: ByteSet) -> Vec<Range<usize>> {
        let mut parts = Vec::new();
        let mut start = 0;
        for (at, byte, slot) in self.symbols(0..self.text.len()) {
            if slot.is_none() && !alphabet.contains(byte) {
                if start < at {
                    parts.push(start..at);
                }
                start = at + 1;
            }
        }
        parts.push(start..self.text.len());
        parts
    }

    /// Cuts at each literal that a needle cannot span. The parts on both sides include it.
    fn split_for(&self, needle: &SearchNeedle) -> Vec<Range<usize>> {
        let inner = 1..needle.bytes().len().saturating_sub(1);
        let mut parts = Vec::new();
        let mut start = 0;
        for pair in self.slots.windows(2) {
            let literal = &self.text.as_bytes()[pair[0].at + 1..pair[1].at];
            let mut places = inner.start..(inner.end + 1).saturating_sub(literal.len());
            if !places.any(|at| needle.has_at(at..at + literal.len(), literal)) {
                parts.push(start..pair[1].at);
                start = pair[0].at + 1;
            }
        }
        parts.push(start..self.text.len());
        parts
    }

    /// Returns how much of a needle the literals of a part supply next to its only slot.
    fn context_of(&self, slot: &FormSlot, part: &Range<usize>, needle: &SearchNeedle) -> ValueContext {
        let before = &self.text.as_bytes()[part.start..slot.at];
        let after = &self.text.as_bytes()[slot.at + 1..part.end];
        let len = needle.bytes().len();
        let ends_before = |count: &usize| needle.has_at(0..*count, &before[before.len() - count..]);
        let begins_after = |count: &usize| needle.has_at(len - count..len, &after[..*count]);
        ValueContext {
            before: (1..len.min(before.len() + 1)).rfind(ends_before).unwrap_or(0),
            after: (1..len.min(after.len() + 1)).rfind(begins_after).unwrap_or(0),
        }
    }

    /// Whether a range may have one of the needles, or there are none.
    pub(super) fn may_have_needle(&self, profile: &SearchProfile, range: &Range<usize>) -> bool {
        let may_have = |needle: &SearchNeedle| {
            let is_too_short = range.len() < needle.bytes().len() && self.slots_in(range).is_empty();
            !is_too_short && self.first_possible_end(needle, range.clone()).is_some()
        };
        profile.needles.is_empty() || profile.needles.iter().any(may_have)
    }
}

impl TextSearch<'_> {
    fn plan(self, number: u32, forms: &mut GroupForms) -> FormSearch {
        let form = forms.get(number).clone();
        let alphabet = self.profile.alphabet.unwrap_or(ByteSet::ALL);
        let mut plan = FormSearch { needs_line: !form.has_runs_of(alphabet), ..FormSearch::default() };
        if plan.needs_line {
            return plan;
        }

        let needle = self.profile.needles.first();
        let needle = needle.filter(|needle| self.profile.is_literal && needle.bytes().len() <= MAX_ALIGNED_BYTES);
        let parts = match needle {
            Some(needle) => form.split_for(needle),
            None => form.split_outside(alphabet),
        };
        for part in parts.into_iter().filter(|part| form.may_have_needle(self.profile, part)) {
            let slots = form.slots_in(&part);
            let literals = match (slots, needle) {
                ([], _) => vec![part.clone()],
                ([slot], Some(_)) => vec![part.start..slot.at, slot.at + 1..part.end],
                _ => Vec::new(),
            };
            if literals.into_iter().any(|literal| self.matches(&form.text[literal])) {
                return FormSearch { is_in_literal: true, ..FormSearch::default() };
            }

            match (slots, needle) {
                ([], _) => {}
                ([slot], Some(needle)) => plan.columns.push((slot.column, form.context_of(slot, &part, needle))),
                ([slot], None) if part.len() == 1 => plan.columns.push((slot.column, ValueContext::default())),
                _ if part.len() == form.text.len() => plan.needs_line = true,
                _ => {
                    plan.built_share += slots.len() as f32 / form.slots.len() as f32;
                    plan.fragments.push(forms.add(form.slice(part)));
                }
            }
        }
        plan
    }
}
