//! Line filters and `search`. They test only those parts of a form in which a match can be.

use super::forms::DenseCache;
use super::metadata::MetadataTemplates;
use super::search_plan::{FormSearch, FormSearches, TextSearch};
use super::table::{BatchStop, RowTable};
use crate::field_filter::FieldFilter;
use crate::line_filter::CompiledLineFilter;
use crate::term_search::{CompiledTerm, DETECTED_LEVEL, EXCEPTION_TYPE, TermSearch};
use log_columns::{ColumnId, ValueSearch};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Once fewer than one row in this many is left, testing them costs less than a search for another word.
const MAX_ROWS_PER_CANDIDATE: usize = 64;

/// The group of each row, and the plan of each group.
struct PlannedRows {
    groups: Vec<u32>,
    plans: Vec<Arc<FormSearch>>,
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
        for chain in terms.chains() {
            if self.rows.is_empty() {
                break;
            }
            let mut found = self.find_term(&chain[0], searches, metadata)?;
            for term in &chain[1..] {
                for (any, own) in found.iter_mut().zip(self.find_term(term, searches, metadata)?) {
                    *any |= own;
                }
            }
            self.retain_rows(|_, row| found[row as usize] != chain[0].is_excluded);
        }
        Ok(())
    }

    /// Returns for each selected row whether it has the term.
    fn find_term(
        &mut self,
        term: &CompiledTerm,
        searches: &mut FormSearches,
        metadata: &mut MetadataTemplates,
    ) -> Result<Vec<bool>, BatchStop> {
        let search = TextSearch {
            profile: term.profile(),
            test: &|text| term.is_in_text(text),
            is_cancelled: self.is_cancelled,
        };
        let mut found = self.find_in_lines(search, self.rows.clone(), searches)?;

        let has_codes = self.match_lines(&term.hiding_codes, self.rows.clone(), searches)?;
        let coded_rows: Vec<u32> = self.rows.iter().copied().filter(|row| has_codes[*row as usize]).collect();
        let lines = self.built_lines(&coded_rows)?;
        for row in coded_rows {
            self.check_limits()?;
            found[row as usize] = term.is_in_line(self.value(&lines, row));
        }

        if self.batch.may_have_metadata(&|name| name != DETECTED_LEVEL) {
            let rows = self.find_in_metadata(search, term.has_escaped_bytes(), metadata, &mut found)?;
            for (row, metadata) in rows.iter().zip(self.batch.read_metadata(&rows)?) {
                found[*row as usize] |= term.is_in_metadata(&metadata);
            }
        }
        Ok(found)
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
        let mut planned = self.plan_rows(search, &rows, searches)?;
        for (number, words) in search.profile.words.iter().enumerate() {
            let builds_texts = planned.plans.iter().any(|plan| plan.needs_line || !plan.fragments.is_empty());
            if !builds_texts || number > 0 && rows.len() * MAX_ROWS_PER_CANDIDATE < self.len {
                break;
            }
            let of_words = TextSearch { profile: words, test: &|text| words.has_needle(text), ..search };
            let for_words = self.plan_rows(of_words, &rows, searches)?;
            let found = self.test_lines(of_words, &rows, &for_words, searches)?;
            rows.retain(|row| found[*row as usize]);
            planned = self.plan_rows(search, &rows, searches)?;
        }
        self.test_lines(search, &rows, &planned, searches)
    }

    fn plan_rows(
        &mut self,
        search: TextSearch<'_>,
        rows: &[u32],
        searches: &mut FormSearches,
    ) -> Result<PlannedRows, BatchStop> {
        // Earlier searches have cost as much as building the lines, which serve all later ones.
        if self.built_fragments > self.len as f32 {
            self.built_lines(rows)?;
        }
        let (groups, forms) = self.group_by_line_form(rows, true)?;
        let known = searches.entry(search.id()).or_default();
        let plans = forms.into_iter().map(|form| known.of_form(form, search, self.forms)).collect();
        Ok(PlannedRows { groups, plans })
    }

    fn test_lines(
        &mut self,
        search: TextSearch<'_>,
        rows: &[u32],
        PlannedRows { groups, plans }: &PlannedRows,
        searches: &mut FormSearches,
    ) -> Result<Vec<bool>, BatchStop> {
        let planned_rows = || rows.iter().zip(groups).map(|(row, group)| (*row, &*plans[*group as usize]));

        let mut found = vec![false; self.len];
        if plans.iter().any(|plan| plan.is_in_literal) {
            planned_rows().for_each(|(row, plan)| found[row as usize] = plan.is_in_literal);
        }
        let mut columns: Vec<_> = plans.iter().flat_map(|plan| plan.columns.iter().copied()).collect();
        columns.sort_unstable();
        columns.dedup();
        let known = searches.entry(search.id()).or_default();
        for (column, context) in columns {
            for row in known.with_context(search, context, |search| self.batch.search_values(column, search))? {
                let at = if rows.len() == self.len { Ok(row as usize) } else { rows.binary_search(&row) };
                found[row as usize] |=
                    at.is_ok_and(|at| plans[groups[at] as usize].columns.contains(&(column, context)));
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
