//! Filters rows by a label that is one stored value. The store tests each entry of a dictionary once for a row group,
//! and compares only codes in its pages.

use super::search_plan::TextSearch;
use super::table::{BatchStop, CellColumn, RowCell, RowTable};
use crate::regex_analysis::RequiredLiterals;
use crate::search_profile::SearchProfile;
use hashbrown::HashMap;
use log_columns::{ColumnId, ValueSearch};
use model::{MatchOp, Matcher};

/// With fewer selected rows than one in this many, reading their values costs less than a search in all.
const MAX_ROWS_PER_SELECTED: usize = 8;

/// By the address of a matcher, which the pipeline keeps.
pub(super) type MatcherSearches = HashMap<usize, SearchProfile>;

/// Describes the values for which a matcher's result differs from that for an absent label.
fn new_profile(matcher: &Matcher) -> SearchProfile {
    let is_negative = matches!(matcher.op, MatchOp::NotEqual | MatchOp::NotRegex);
    let required = match matcher.op {
        _ if matcher.matches_absent() != is_negative => RequiredLiterals::NONE,
        MatchOp::Equal | MatchOp::NotEqual => RequiredLiterals::of_text(&matcher.value, false),
        MatchOp::Regex | MatchOp::NotRegex => RequiredLiterals::of_regex(&matcher.value),
    };
    SearchProfile::new(None, &required, false)
}

impl RowTable<'_> {
    /// Returns false, and does nothing, unless the label of each selected row is absent or one stored value.
    pub(super) fn filter_stored_values(
        &mut self,
        matcher: &Matcher,
        searches: &mut MatcherSearches,
    ) -> Result<bool, BatchStop> {
        let profile = searches.entry(std::ptr::from_ref(matcher).addr()).or_insert_with(|| new_profile(matcher));
        if profile.needles.is_empty() || self.rows.len() * MAX_ROWS_PER_SELECTED < self.len {
            return Ok(false);
        }
        let Some(columns) = self.stored_columns(&matcher.name) else { return Ok(false) };

        let keeps_absent = matcher.matches_absent();
        let test = |value: &str| matcher.matches(value) != keeps_absent;
        let search = TextSearch { profile, test: &test, is_cancelled: self.is_cancelled };
        let mut differs = vec![false; self.len];
        for (cell, column) in columns {
            if !search.may_match(&self.forms.shape(column, self.batch)) {
                continue;
            }
            let found = self.batch.search_values(column, &search)?;
            let label = self.label(&matcher.name);
            if !keeps_absent && self.rows.len() == self.len && matches!(label, CellColumn::Uniform(_)) {
                self.rows = found;
                return Ok(true);
            }
            for row in found {
                differs[row as usize] |= label.get(row) == cell;
            }
        }
        self.retain_rows(|_, row| differs[row as usize] != keeps_absent);
        Ok(true)
    }

    /// Returns the distinct cells that a label has in the selected rows, with their columns.
    fn stored_columns(&self, name: &str) -> Option<Vec<(RowCell, ColumnId)>> {
        let label = self.label(name);
        let mut columns: Vec<(RowCell, ColumnId)> = Vec::new();
        let mut cells = match label {
            CellColumn::Uniform(cell) => vec![*cell],
            CellColumn::Coded(_, cells) if self.rows.len() == self.len => cells.clone(),
            _ => self.rows.iter().map(|row| label.get(*row)).collect(),
        };
        cells.dedup();
        for cell in cells {
            if !cell.is_absent() && columns.iter().all(|(known, _)| *known != cell) {
                let form = self.forms.get(cell.form()?);
                columns.push((cell, form.only_slot().filter(|_| form.is_plain())?.column));
            }
        }
        Some(columns)
    }
}
