//! Finds the rows whose stored level may be wrong, because the encoder looked for it in other fields than a query does.
//!
//! The level of a row can only differ if the row has the name of a field that just one of the two lists has. Templates
//! and the shapes of columns rule that out for most rows, and the remaining columns are searched. No line is built.

use super::group_layout::StoredTemplate;
use super::lines::{LINE_CHANNEL, PageLines};
use crate::error::LogStoreError;
use log_columns::{ColumnId, ValueSearch, ValueShape};
use memchr::memmem;
use model::Labels;
use std::collections::BTreeSet;
use wire::discover::is_label_of_field;

/// The rows of a page whose level must be detected again.
pub struct OutdatedLevels {
    changed: ChangedFields,
    /// For each row, whether its line or its structured metadata may have a changed field.
    rows: Vec<bool>,
}

struct ChangedFields {
    names: Vec<String>,
    /// How an escape begins with which a JSON key could spell one of the names.
    escape: &'static str,
}

impl OutdatedLevels {
    pub fn find(page: &mut PageLines<'_>, stored: &[String], wanted: &[String]) -> Result<Self, LogStoreError> {
        let changed = ChangedFields::new(stored, wanted);
        let row_count = page.prefix.rows;
        let metadata_names = page.layout.metadata_names.as_ref();

        let rows = if changed.names.is_empty() {
            vec![false; row_count]
        } else if metadata_names.is_none_or(|names| names.iter().any(|name| changed.has_label(name))) {
            vec![true; row_count]
        } else {
            changed.search_lines(page)?
        };
        Ok(OutdatedLevels { changed, rows })
    }

    /// Returns the positions of the outdated ones among some rows of the page.
    pub fn positions_among(&self, stream: &Labels, rows: &[u32]) -> Vec<usize> {
        let is_in_stream = stream.iter().any(|(name, _)| self.changed.has_label(name));
        (0..rows.len()).filter(|position| is_in_stream || self.rows[rows[*position] as usize]).collect()
    }
}

impl ChangedFields {
    /// The order of level fields has no meaning.
    fn new(stored: &[String], wanted: &[String]) -> ChangedFields {
        let removed = stored.iter().filter(|name| !wanted.contains(name));
        let added = wanted.iter().filter(|name| !stored.contains(name));
        let names: Vec<String> = removed.chain(added).cloned().collect();

        let is_plain = |byte: u8| byte.is_ascii_graphic() && !b"\"\\/".contains(&byte);
        let escape = if names.iter().all(|name| name.bytes().all(is_plain)) { "\\u00" } else { "\\" };
        ChangedFields { names, escape }
    }

    fn has_label(&self, label: &str) -> bool {
        self.names.iter().any(|name| is_label_of_field(label, name))
    }

    /// A line with a changed field has one of these.
    fn texts(&self) -> impl Iterator<Item = &str> {
        self.names.iter().map(String::as_str).chain([self.escape])
    }

    fn search_lines(&self, page: &mut PageLines<'_>) -> Result<Vec<bool>, LogStoreError> {
        let layout = page.layout;
        let templates = &layout.channels[LINE_CHANNEL].templates;
        let channel = page.channel(LINE_CHANNEL)?;

        let mut by_template = vec![None; templates.len()];
        let mut columns = BTreeSet::new();
        let numbers = channel.row_templates()?;
        let mut rows = Vec::with_capacity(numbers.len());
        for &number in numbers {
            let is_outdated = by_template[number as usize].get_or_insert_with(|| {
                let template = &templates[number as usize];
                let is_outdated = self.texts().any(|text| may_touch_literal(template, text.as_bytes()));
                if !is_outdated {
                    columns.extend(template.slots.iter().map(|(_, column)| *column));
                }
                is_outdated
            });
            rows.push(*is_outdated);
        }

        for column in columns {
            if self.may_match(&layout.value_shape(ColumnId(column))) {
                for row in channel.search_values(column as usize, self)? {
                    rows[*row as usize] = true;
                }
            }
        }
        Ok(rows)
    }
}

/// Whether a line of a template can have a text anywhere but within one value.
fn may_touch_literal(template: &StoredTemplate, text: &[u8]) -> bool {
    let ranges = template.slots.iter().map(|(literal, _)| literal).chain([&template.last_literal]);
    ranges.enumerate().any(|(position, range)| {
        let literal = template.literal(range);
        let follows_slot = position > 0;
        let precedes_slot = position < template.slots.len();
        let mut splits = (1..text.len()).map(|at| text.split_at(at));

        memmem::find(literal, text).is_some()
            || (follows_slot && precedes_slot && memmem::find(text, literal).is_some())
            || splits.any(|(start, end)| {
                (precedes_slot && literal.ends_with(start)) || (follows_slot && literal.starts_with(end))
            })
    })
}

impl ValueSearch for ChangedFields {
    /// Queries count their searches from 0, and a scan has only one list of level fields.
    fn id(&self) -> usize {
        usize::MAX
    }

    fn find_candidates(&self, values: &[u8]) -> Option<Vec<usize>> {
        let mut offsets = Vec::new();
        for text in self.texts() {
            let finder = memmem::Finder::new(text);
            let mut start = 0;
            // A match that spans two values may overlap one within the second.
            while let Some(found) = values.get(start..).and_then(|rest| finder.find(rest)) {
                offsets.push(start + found);
                start += found + 1;
            }
        }
        offsets.sort_unstable();
        Some(offsets)
    }

    fn may_match(&self, shape: &ValueShape) -> bool {
        let max_len = if shape.max_len == u8::MAX { usize::MAX } else { usize::from(shape.max_len) };
        self.texts().any(|text| text.len() <= max_len && text.bytes().all(|byte| shape.bytes.contains(byte)))
    }

    fn min_digit_run(&self) -> usize {
        0
    }

    fn matches(&self, value: &str) -> bool {
        self.texts().any(|text| value.contains(text))
    }
}
