//! Proves that the lines of a page can be built, without building them: each literal and value exists, and is UTF-8.

use super::PageChannel;
use crate::error::LogStoreError;
use crate::reader::column::{ColumnKind, ColumnReader};
use crate::reader::lines::checked_column;
use log_columns::ByteSet;

/// No form writes more for its numbers.
const MAX_FORM_BYTES: usize = 64;

impl PageChannel<'_> {
    /// Decodes all columns. If it returns false, only building the lines tells whether they are damaged.
    pub fn has_valid_pieces(&mut self) -> Result<bool, LogStoreError> {
        self.row_templates()?;
        let mut max_bytes = 0;
        for template in self.used_templates.iter().map(|number| &self.templates()[*number as usize]) {
            let Ok(text) = simdutf8::basic::from_utf8(&template.text) else { return Ok(false) };
            if !template.slots.iter().all(|(literal, _)| text.is_char_boundary(literal.end as usize)) {
                return Ok(false);
            }
            max_bytes = max_bytes.max(text.len() * self.row_templates.len());
        }

        for column in 0..self.value_counts.len() {
            if self.has_values(column) {
                let Some(bytes) = measure_values(self.column(column)?)? else { return Ok(false) };
                max_bytes += bytes;
            }
        }
        Ok(u32::try_from(max_bytes).is_ok())
    }
}

/// Returns a bound for the bytes of all values of the decoded page, or `None` unless each exists and is UTF-8.
fn measure_values(column: &ColumnReader) -> Result<Option<usize>, LogStoreError> {
    let count = column.page.count;
    match (&*column.kind, &column.dictionary) {
        (_, Some(dictionary)) => {
            let mut bytes = 0;
            for entry in column.numbers(0) {
                let (chunk, position) = dictionary.locate(*entry, &column.bytes)?;
                match chunk.spans().get(position) {
                    Some((start, end)) if chunk.is_utf8() => bytes += (end - start) as usize,
                    _ => return Ok(None),
                }
            }
            Ok(Some(bytes))
        }
        (ColumnKind::Constant(value), _) => Ok(str::from_utf8(value).ok().map(|value| count * value.len())),
        // Any numbers have a text, but a position may lie outside the id pool.
        (ColumnKind::Typed(typed), _)
            if !typed.form.is_pooled()
                && column.page.exceptions.is_empty()
                && !typed.form_shape().bytes.intersects(ByteSet::NON_ASCII) =>
        {
            Ok(Some(count * (typed.prefix.len() + MAX_FORM_BYTES + typed.suffix.len())))
        }
        _ => {
            let mut text = Vec::new();
            let mut ends = Vec::with_capacity(count);
            column.append_all(0..count as u32, &mut text, |end| ends.push(end))?;
            Ok(checked_column(Vec::new(), text, ends).ok().map(|values| values.text.len()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::column::form::ValueForm;
    use crate::encoder::{LogEncoder, LogPartBuilder};
    use crate::group_rows::{GroupRun, LogRow};
    use crate::{LogPartReader, LogStoreSettings};
    use model::{LabelSets, Labels, PackedLabels, TenantId, TimeRange};
    use std::sync::Arc;

    const ROWS: u32 = 2000;

    /// Stores lines with `letter` in place of each `#`. All checksums are right, whatever its bytes are.
    fn store(make_line: fn(u32) -> String, letter: &[u8]) -> LogPartReader {
        let mut encoder = LogEncoder::new().expect("an encoder");
        let rows = &mut encoder.rows;
        for number in 0..ROWS {
            // The padding makes the row group too large to be stored as whole lines.
            let line = format!("{} {}", "x".repeat(140), make_line(number));
            let start = rows.text.len() as u32;
            rows.text.extend(Vec::from_iter(line.split('#').map(str::as_bytes)).join(letter));
            rows.rows.push(LogRow { time: 1, start, end: rows.text.len() as u32, meta_start: 0, meta_end: 0 });
        }
        rows.runs.push(GroupRun { stream: 0, rows: ROWS, times: TimeRange::new(1, 1) });

        let labels = Labels::from_pairs([("app", "a")]);
        let mut streams = LabelSets::default();
        assert!(streams.push(PackedLabels::parse(labels.packed()).expect("labels")));
        let settings = LogStoreSettings { page_rows: 500, ..LogStoreSettings::default() };
        let mut builder = LogPartBuilder::new(&settings, None, Arc::new(streams));
        builder.add_row_group(&mut encoder).expect("encodes");
        let part = builder.finish(&TenantId::anonymous(), &mut encoder).expect("encodes");
        LogPartReader::open(Arc::new(block::MemorySections(part.sections))).expect("opens")
    }

    fn check(piece: &str, make_line: fn(u32) -> String) {
        assert!(store(make_line, "é".as_bytes()).verify().is_ok(), "{piece}");
        assert!(store(make_line, &[0xc3]).verify().is_err(), "{piece}");
    }

    #[test]
    fn invalid_text_is_found_in_any_piece() {
        check("literal", |n| format!(r#"{{"a#b":{n}}}"#));
        check("constant", |n| format!("a=# b={n}"));
        check("suffix", |n| format!("a={n}#s"));
        check("exception", |n| if n == 1700 { "a=#".into() } else { format!("a={n}") });
        check("entry", |n| format!("a={}", if n == 1700 { "#" } else { ["on", "off"][n as usize % 2] }));
        check("entry with lines", |n| format!("a\nb\n{}", if n == 1700 { "#" } else { "c" }));
        check("sorted line", |n| {
            let mut members =
                Vec::from_iter((0..8).map(|name| format!(r#""{name}":"{}""#, if n == 1700 { "#" } else { "a" })));
            members.rotate_left(n as usize % 8);
            format!("{{{}}}", members.join(","))
        });
        check("whole line", |n| if n == 1700 { "(#)".into() } else { format!("a={n}") });
    }

    #[test]
    fn any_numbers_are_written_as_a_short_ascii_text() {
        let times = (0..=10).map(|digits| [4, b'T', b'.', digits, 2]);
        let codes = (0..8).map(|kind| [kind, 16, 0, 0, 0]).chain(times);
        for form in codes.filter_map(ValueForm::from_code) {
            for number in (0..64).flat_map(|shift| [i64::MIN >> shift, i64::MAX >> shift]) {
                let mut text = Vec::new();
                form.write([number, number], &mut text);
                assert!(text.is_ascii() && text.len() <= MAX_FORM_BYTES, "{form:?} {number}");
            }
        }
    }
}
