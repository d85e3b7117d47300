//! Gives rows more exact forms, if a parser's result depends on the values of a slot.
//!
//! The stored shape of a slot holds for a whole row group, and a single value can spoil it. Reading that one column is
//! much cheaper than building the lines.

use super::table::{BatchStop, RowTable};
use log_columns::{ColumnId, ValueShape};

/// A new form costs as much as building and parsing this many lines.
const MIN_ROWS_PER_FORM: usize = 8;
const MAX_NARROWED_SLOTS: usize = 6;
/// Up to this many short values each become a literal.
const MAX_LITERALS: usize = 16;
const MAX_LITERAL_BYTES: u8 = 64;

/// Rows, grouped by the forms of their lines.
pub(super) struct FormGroups<'r> {
    rows: &'r [u32],
    pub of_rows: Vec<u32>,
    /// `None` for lines that are built.
    pub forms: Vec<Option<u32>>,
    /// Empty until a group is narrowed.
    members: Vec<GroupMembers>,
}

#[derive(Clone, Default)]
struct GroupMembers {
    /// In `rows`.
    positions: Vec<u32>,
    narrowed: Vec<ColumnId>,
}

impl<'r> FormGroups<'r> {
    pub fn new(table: &mut RowTable<'_>, rows: &'r [u32]) -> Result<FormGroups<'r>, BatchStop> {
        let (of_rows, forms) = table.group_by_line_form(rows, false)?;
        Ok(FormGroups { rows, of_rows, forms, members: Vec::new() })
    }

    /// Lets one form stand for all rows.
    pub fn of_one_form(form: u32, rows: &'r [u32]) -> FormGroups<'r> {
        FormGroups { rows, of_rows: vec![0; rows.len()], forms: vec![Some(form)], members: Vec::new() }
    }

    /// Replaces the form of a group, and may move some of its rows to new groups. Returns false if that does not pay.
    pub fn narrow(&mut self, group: usize, slot_at: usize, table: &mut RowTable<'_>) -> Result<bool, BatchStop> {
        let form = self.forms[group].map(|form| table.forms.get(form).clone());
        let Some(form) = form.filter(|form| form.only_slot().is_none()) else { return Ok(false) };
        if self.members.is_empty() {
            self.members.resize(self.forms.len(), GroupMembers::default());
            self.of_rows.iter().zip(0..).for_each(|(own, at)| self.members[*own as usize].positions.push(at));
        }
        let slot = form.slots.partition_point(|slot| slot.at < slot_at);
        let column = form.slots[slot].column;
        let GroupMembers { positions, narrowed } = &mut self.members[group];
        if positions.len() < MIN_ROWS_PER_FORM || narrowed.len() == MAX_NARROWED_SLOTS || narrowed.contains(&column) {
            return Ok(false);
        }
        narrowed.push(column);

        let rows: Vec<u32> = positions.iter().map(|at| self.rows[*at as usize]).collect();
        let values = table.batch.read_values(column, &rows)?;
        table.read_texts += rows.len();
        let texts = (0..values.ends.len() as u32).map(|code| values.get(code));
        let shape = ValueShape::of(texts.clone().map(str::as_bytes));
        if texts.len() > MAX_LITERALS.min(rows.len() / MIN_ROWS_PER_FORM) || shape.max_len > MAX_LITERAL_BYTES {
            self.forms[group] = Some(table.forms.add(form.with_shape(slot, shape)));
        } else {
            let forms: Vec<u32> = texts.map(|text| table.forms.add(form.with_value(slot, text))).collect();
            self.split(group, &forms, &values.codes);
        }
        Ok(true)
    }

    /// `codes` has a position in `forms` for each row of the group. Those with the first form stay in it.
    fn split(&mut self, group: usize, forms: &[u32], codes: &[u32]) {
        let positions = std::mem::take(&mut self.members[group].positions);
        let last_group = self.forms.len() - 1;
        self.forms[group] = Some(forms[0]);
        self.forms.extend(forms[1..].iter().copied().map(Some));
        self.members.resize(self.forms.len(), self.members[group].clone());

        for (at, code) in positions.into_iter().zip(codes) {
            let own = if *code == 0 { group } else { last_group + *code as usize };
            self.of_rows[at as usize] = own as u32;
            self.members[own].positions.push(at);
        }
    }
}
