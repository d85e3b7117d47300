//! Line filters and `search`. They test only those parts of a form in which a match can be.

use super::forms::{DenseCache, GroupForms, TextForm};
use super::metadata::MetadataTemplates;
use super::table::{BatchStop, RowTable};
use crate::field_filter::FieldFilter;
use crate::line_filter::CompiledLineFilter;
use crate::search_profile::SearchProfile;
use crate::term_search::{DETECTED_LEVEL, EXCEPTION_TYPE, TermSearch};
use hashbrown::HashMap;
use log_columns::{ByteSet, ColumnId, ValueSearch, ValueShape};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// By the id of a search, and the number of a form.
pub(super) type FormSearches = HashMap<usize, DenseCache<Arc<FormSearch>>>;

/// Where the lines of a form can match.
#[derive(Default)]
pub(super) struct FormSearch {
    is_in_literal: bool,
    needs_line: bool,
    /// Values that are tested on their own.
    columns: Vec<ColumnId>,
    /// The forms of longer parts.
    fragments: Vec<u32>,
    /// The share of the form's slots that are in them.
    built_share: f32,
}

#[derive(Clone, Copy)]
struct TextSearch<'s> {
    profile: &'s SearchProfile,
    test: &'s dyn Fn(&str) -> bool,
    is_cancelled: &'s dyn Fn() -> bool,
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

impl TextSearch<'_> {
    fn may_be_in(self, form: &TextForm, range: Range<usize>) -> bool {
        let needles = &self.profile.needles;
        needles.is_empty() || needles.iter().any(|needle| form.first_possible_end(needle, range.clone()).is_some())
    }

    fn plan(self, number: u32, forms: &mut GroupForms) -> FormSearch {
        let form = forms.get(number).clone();
        let len = form.text.len();
        let mut plan = FormSearch { needs_line: !form.is_plain(), ..FormSearch::default() };
        if plan.needs_line {
            return plan;
        }

        // A form has many short literal parts, so they are ruled out first.
        let min_len = self.profile.needles.iter().map(|needle| needle.bytes().len()).min().unwrap_or(0);
        let alphabet = self.profile.alphabet.unwrap_or(ByteSet::ALL);
        let mut later_slots = &form.slots[..];
        let mut slot_count = 0;
        let mut start = 0;
        for end in 0..=len {
            let is_slot = later_slots.get(slot_count).is_some_and(|slot| slot.at == end);
            slot_count += usize::from(is_slot);
            if is_slot || form.text.as_bytes().get(end).is_some_and(|byte| alphabet.contains(*byte)) {
                continue;
            }

            let part = std::mem::replace(&mut start, end + 1)..end;
            let slots = later_slots.split_off(..std::mem::take(&mut slot_count)).unwrap_or_default();
            let is_too_short = slots.is_empty() && part.len() < min_len.max(usize::from(end < len));
            if is_too_short || !self.may_be_in(&form, part.clone()) {
                continue;
            }
            match slots {
                [] if self.matches(&form.text[part.clone()]) => {
                    return FormSearch { is_in_literal: true, ..FormSearch::default() };
                }
                [] => {}
                [slot] if part.len() == 1 => plan.columns.push(slot.column),
                _ if part.len() == len => plan.needs_line = true,
                slots => {
                    plan.built_share += slots.len() as f32 / form.slots.len() as f32;
                    plan.fragments.push(forms.add(form.slice(part)));
                }
            }
        }
        plan
    }
}

impl RowTable<'_> {
    pub(super) fn filter_lines(
        &mut self,
        filter: &CompiledLineFilter,
        searches: &mut FormSearches,
    ) -> Result<(), BatchStop> {
        let found = self.match_lines(filter, self.rows.clone(), searches)?;
        self.retain_rows(|_, row| found[row as usize] != filter.is_negative());
        Ok(())
    }

    /// Like `find_in_lines`, for the alternatives of a filter.
    pub(super) fn match_lines(
        &mut self,
        filter: &CompiledLineFilter,
        rows: Vec<u32>,
        searches: &mut FormSearches,
    ) -> Result<Vec<bool>, BatchStop> {
        let search = TextSearch {
            profile: filter.profile(),
            test: &|text| filter.has_match(text),
            is_cancelled: self.is_cancelled,
        };
        self.find_in_lines(search, rows, searches)
    }

    pub(super) fn search_terms(
        &mut self,
        terms: &TermSearch,
        searches: &mut FormSearches,
        metadata: &mut MetadataTemplates,
    ) -> Result<(), BatchStop> {
        for term in terms.terms() {
            if self.rows.is_empty() {
                break;
            }
            let search = TextSearch {
                profile: term.profile(),
                test: &|text| term.is_in_text(text),
                is_cancelled: self.is_cancelled,
            };
            let mut found = self.find_in_lines(search, self.rows.clone(), searches)?;
            if self.batch.may_have_metadata(&|name| name != DETECTED_LEVEL) {
                let rows = self.find_in_metadata(search, term.has_escaped_bytes(), metadata, &mut found)?;
                for (row, metadata) in rows.iter().zip(self.batch.read_metadata(&rows)?) {
                    found[*row as usize] |= term.is_in_metadata(&metadata);
                }
            }
            self.retain_rows(|_, row| found[row as usize] != term.is_excluded);
        }
        Ok(())
    }

    /// Builds only the lines that neither the stream nor a search for the value rules out.
    pub(super) fn filter_fields(
        &mut self,
        filter: &FieldFilter,
        searches: &mut FormSearches,
        templates: &mut MetadataTemplates,
    ) -> Result<(), BatchStop> {
        if let Some(keeps) = filter.keeps_stream(self.batch.labels()) {
            self.retain_rows(|_, _| keeps);
            return Ok(());
        }
        if let Some(search) = &filter.prefilter {
            self.search_terms(search, searches, templates)?;
        }
        if self.rows.is_empty() {
            return Ok(());
        }

        let rows = self.rows.clone();
        let lines = self.built_lines(&rows)?;
        let mut passes = vec![false; self.len];
        for (row, metadata) in rows.iter().zip(self.batch.read_metadata(&rows)?) {
            self.check_limits()?;
            passes[*row as usize] = filter.keeps(self.value(&lines, *row), Some(&metadata), self.batch.labels());
        }
        self.retain_rows(|_, row| passes[row as usize]);
        Ok(())
    }

    /// Marks the rows with a matching value. Returns those whose metadata must be tested as a whole.
    fn find_in_metadata(
        &mut self,
        search: TextSearch<'_>,
        has_escaped_bytes: bool,
        templates: &mut MetadataTemplates,
        found: &mut [bool],
    ) -> Result<Vec<u32>, BatchStop> {
        if has_escaped_bytes {
            return Ok(self.rows.clone());
        }
        let (groups, fields) = self.group_by_metadata(templates)?;
        let searched =
            fields.iter().flatten().flat_map(|fields| fields.iter()).filter(|field| field.name != DETECTED_LEVEL);
        for column in distinct_columns(searched.map(|field| field.column)) {
            if search.may_match(&self.forms.shape(column, self.batch)) {
                self.batch.search_values(column, &search)?.into_iter().for_each(|row| found[row as usize] = true);
            }
        }

        let is_whole = fields
            .iter()
            .map(|fields| fields.as_ref().is_none_or(|fields| fields.iter().any(|field| field.name == EXCEPTION_TYPE)));
        let is_whole: Vec<bool> = is_whole.collect();
        Ok(self.rows.iter().zip(groups).filter(|(_, group)| is_whole[*group as usize]).map(|(row, _)| *row).collect())
    }

    /// Returns for each row of the batch whether it is among `rows`, and its line matches.
    fn find_in_lines(
        &mut self,
        search: TextSearch<'_>,
        mut rows: Vec<u32>,
        searches: &mut FormSearches,
    ) -> Result<Vec<bool>, BatchStop> {
        if let Some(words) = &search.profile.words {
            let found = self.test_lines(
                TextSearch { profile: words, test: &|text| words.has_needle(text), ..search },
                &rows,
                searches,
            )?;
            rows.retain(|row| found[*row as usize]);
        }
        self.test_lines(search, &rows, searches)
    }

    fn test_lines(
        &mut self,
        search: TextSearch<'_>,
        rows: &[u32],
        searches: &mut FormSearches,
    ) -> Result<Vec<bool>, BatchStop> {
        // Earlier searches have cost as much as building the lines, which serve all later ones.
        if self.built_fragments > self.len as f32 {
            self.built_lines(rows)?;
        }
        let (groups, forms) = self.group_by_line_form(rows, true)?;
        let known = searches.entry(search.id()).or_default();
        let plan = |form: Option<u32>| match form {
            Some(form) => known.get_or_insert_with(form, || Arc::new(search.plan(form, self.forms))).clone(),
            None => Arc::new(FormSearch { needs_line: true, ..FormSearch::default() }),
        };
        let plans: Vec<Arc<FormSearch>> = forms.into_iter().map(plan).collect();
        let planned_rows = || rows.iter().zip(&groups).map(|(row, group)| (*row, &*plans[*group as usize]));

        let mut found = vec![false; self.len];
        if plans.iter().any(|plan| plan.is_in_literal) {
            planned_rows().for_each(|(row, plan)| found[row as usize] = plan.is_in_literal);
        }
        for column in distinct_columns(plans.iter().flat_map(|plan| plan.columns.iter().copied())) {
            for row in self.batch.search_values(column, &search)? {
                let at = if rows.len() == self.len { Ok(row as usize) } else { rows.binary_search(&row) };
                found[row as usize] |= at.is_ok_and(|at| plans[groups[at] as usize].columns.contains(&column));
            }
        }
        if plans.iter().all(|plan| !plan.needs_line && plan.fragments.is_empty()) {
            return Ok(found);
        }

        let mut fragments: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
        let mut whole = Vec::new();
        for (row, plan) in planned_rows().filter(|(row, _)| !found[*row as usize]) {
            plan.fragments.iter().for_each(|fragment| fragments.entry(*fragment).or_default().push(row));
            self.built_fragments += plan.built_share;
            whole.extend(plan.needs_line.then_some(row));
        }
        for (fragment, rows) in fragments {
            let texts = self.read_form(fragment, &rows)?;
            let matches: Vec<bool> = (0..texts.ends.len() as u32).map(|code| search.matches(texts.get(code))).collect();
            rows.iter().zip(&texts.codes).for_each(|(row, code)| found[*row as usize] |= matches[*code as usize]);
        }
        let lines = self.built_lines(&whole)?;
        whole.into_iter().for_each(|row| found[row as usize] = search.matches(self.value(&lines, row)));
        Ok(found)
    }
}

fn distinct_columns(columns: impl Iterator<Item = ColumnId>) -> Vec<ColumnId> {
    let mut is_new = DenseCache::default();
    columns.filter(|column| std::mem::take(is_new.get_or_insert_with(column.0, || true))).collect()
}
