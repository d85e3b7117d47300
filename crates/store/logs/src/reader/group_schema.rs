//! What the layout of a row group tells the engine: templates, the names in its metadata, and the shapes of columns.

use super::column::ColumnKind;
use super::group_layout::{ChannelLayout, RowGroupLayout, StoredTemplate};
use super::lines::{LINE_CHANNEL, METADATA_CHANNEL};
use crate::column::shape::read_shape;
use crate::error::LogStoreError;
use crate::format::LogFormat;
use crate::member_order::ORDER_MARK;
use crate::metadata_text::name_before_slot;
use crate::short_text::append_range;
use encoding::cursor::ByteCursor;
use log_columns::{ColumnId, LineTemplate, ValueShape};
use std::collections::BTreeSet;
use std::ops::Range;

impl RowGroupLayout {
    /// Reads the shapes and the names of metadata. Small row groups, and those of older releases, have none.
    pub(super) fn read_appendix(
        &mut self,
        cursor: &mut ByteCursor<'_>,
        format: LogFormat,
    ) -> Result<(), LogStoreError> {
        if cursor.is_empty() {
            self.channels.iter_mut().for_each(ChannelLayout::infer_text_shapes);
            self.metadata_names = (!self.has_metadata()).then(Vec::new);
            return Ok(());
        }
        for shape in self.channels.iter_mut().flat_map(|channel| channel.text_shapes.iter_mut().skip(1)) {
            *shape = read_shape(cursor, format)?;
        }
        if cursor.read_u8()? == 0 {
            return Ok(());
        }

        let mut names = BTreeSet::new();
        for _ in 0..cursor.read_count(1)? {
            names.insert(String::from_utf8_lossy(cursor.read_bytes()?));
        }
        let templates = self.channels.get(METADATA_CHANNEL).map_or(0, |channel| channel.templates.len() as u32);
        for number in 1..templates {
            let Some(fields) = self.metadata_template(number) else { return Ok(()) };
            names.extend(fields.into_iter().map(|(name, _)| name.into()));
        }
        let names = names.into_iter().filter(|_| self.has_metadata()).map(String::from).collect();
        self.metadata_names = Some(names);
        Ok(())
    }

    /// Whether any row has structured metadata.
    pub fn has_metadata(&self) -> bool {
        self.channels.len() > METADATA_CHANNEL
    }

    /// Returns the channel of a column, and its number there. The columns of metadata follow those of lines.
    pub fn locate(&self, column: ColumnId) -> (usize, usize) {
        match (column.0 as usize).checked_sub(self.channels[LINE_CHANNEL].columns.len()) {
            Some(number) => (METADATA_CHANNEL, number),
            None => (LINE_CHANNEL, column.0 as usize),
        }
    }

    pub fn line_template(&self, number: u32) -> Option<LineTemplate<'_>> {
        let template = self.channels[LINE_CHANNEL].templates.get(number as usize)?;
        let mut slots: Vec<(&str, ColumnId)> = Vec::with_capacity(template.slots.len());
        let is_sorted = template.is_sorted();
        if is_sorted && !template.text.contains(&b'{') {
            return None;
        }
        let (own_slots, suffix) = match template.slots.split_last() {
            Some(((marked, _), others)) if is_sorted => (others, marked.start..marked.end - 1),
            _ => (&template.slots[..], template.last_literal.clone()),
        };
        let literals = simdutf8::basic::from_utf8(template.literal(&(0..suffix.end))).ok()?;
        let text = |range: &Range<u32>| literals.get(range.start as usize..range.end as usize);

        // Older releases gave a name that an object has twice only one column. Its low byte mostly rules that out.
        let mut has_low_byte = [false; 256];
        for (literal, column) in own_slots {
            let low_byte = usize::from(*column as u8);
            if has_low_byte[low_byte] && slots.iter().any(|(_, earlier)| earlier.0 == *column) {
                return None;
            }
            has_low_byte[low_byte] = true;
            slots.push((text(literal)?, ColumnId(*column)));
        }
        Some(LineTemplate { slots, suffix: text(&suffix)?, is_sorted })
    }

    pub fn metadata_template(&self, number: u32) -> Option<Vec<(&str, ColumnId)>> {
        let template = self.channels.get(METADATA_CHANNEL)?.templates.get(number as usize)?;
        let first_column = self.channels[LINE_CHANNEL].columns.len() as u32;
        let field = |(literal, column): &(Range<u32>, u32)| {
            Some((name_before_slot(template.literal(literal))?, ColumnId(first_column + column)))
        };
        let is_complete = matches!(template.literal(&template.last_literal), b"" | b"\"}");
        is_complete.then(|| template.slots.iter().map(field).collect())?
    }

    pub fn value_shape(&self, column: ColumnId) -> ValueShape {
        let (channel, number) = self.locate(column);
        let of_texts = self.channels[channel].text_shapes[number];
        match (&*self.channels[channel].columns[number], of_texts) {
            (ColumnKind::Constant(value), _) => ValueShape::of([&value[..]]),
            (ColumnKind::Typed(typed), _) if !typed.has_exceptions => typed.form_shape(),
            (ColumnKind::Typed(typed), Some(of_exceptions)) => typed.form_shape().union(of_exceptions),
            _ => of_texts.unwrap_or(ValueShape::UNKNOWN),
        }
    }
}

impl ChannelLayout {
    /// A slot between quotes in a JSON object ends at the first quote that is not escaped.
    fn infer_text_shapes(&mut self) {
        let is_object = |template: &&StoredTemplate| {
            template.text.starts_with(b"{")
                && template.literal(&(0..template.last_literal.end)).trim_ascii_end().ends_with(b"}")
        };
        for template in self.templates.iter().filter(is_object) {
            let later = template.slots.iter().skip(1).map(|(literal, _)| literal).chain([&template.last_literal]);
            for ((before, column), after) in template.slots.iter().zip(later) {
                if template.literal(before).ends_with(b"\"") && template.literal(after).starts_with(b"\"") {
                    self.text_shapes[*column as usize] =
                        Some(ValueShape { fits_in_quotes: true, ..ValueShape::UNKNOWN });
                }
            }
        }
    }
}

impl StoredTemplate {
    /// Whether its lines are stored with sorted members.
    pub fn is_sorted(&self) -> bool {
        self.slots.last().is_some_and(|(literal, _)| self.literal(literal).ends_with(&[ORDER_MARK]))
    }

    #[inline(always)]
    pub fn append_literal(&self, range: &Range<u32>, out: &mut Vec<u8>) {
        append_range(&self.text, range.start as usize..range.end as usize, out);
    }

    #[inline]
    pub fn literal(&self, range: &Range<u32>) -> &[u8] {
        &self.text[range.start as usize..range.end as usize]
    }
}
