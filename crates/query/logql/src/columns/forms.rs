//! Texts that are not built yet: literals with the slots of stored columns between them.

use crate::capture_regex::{CaptureRegex, Decided, Undecided};
use crate::line_parsers::json::JsonPathStep;
use crate::search_profile::SearchNeedle;
use hashbrown::HashMap;
use log_columns::{ByteSet, ColumnId, StoredRows, ValueShape};
use std::hash::{Hash, Hasher};
use std::ops::Range;
use std::sync::Arc;

/// Stands for the value of a slot. It is a word, a number and the contents of a string.
const PLACEHOLDER: char = '0';
/// A row group with more is analysed anew for the next batch.
const MAX_FORM_BYTES: usize = 8 << 20;

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct TextForm {
    /// With one placeholder for each slot.
    pub text: String,
    pub slots: Vec<FormSlot>,
    pub decoder: FormDecoder,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct FormSlot {
    /// The offset of its placeholder.
    pub at: usize,
    pub column: ColumnId,
    pub shape: ValueShape,
}

impl FormSlot {
    /// Unless `is_certain`, a parser's result depends on the values of this slot.
    pub fn require(&self, is_certain: bool) -> Decided<()> {
        if is_certain { Ok(()) } else { Err(Undecided(Some(self.at))) }
    }

    /// Whether a value may contain one of these bytes.
    pub fn may_have(&self, bytes: &[u8]) -> bool {
        self.shape.bytes.intersects(ByteSet::of(bytes))
    }
}

/// The names and values that a parser finds in a form.
pub(super) type FormFields = Vec<(String, TextForm)>;

/// The fields that a query reads.
pub(super) struct WantedNames<'w> {
    /// Includes all wanted names, if they can be listed.
    pub all: Option<&'w [String]>,
    pub contains: &'w dyn Fn(&str) -> bool,
}

/// What a parser does to the text of a form.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) enum FormDecoder {
    #[default]
    Plain,
    /// The contents of a string.
    JsonString,
    /// A value without quotes. Null and arrays are no label.
    JsonValue,
    /// The value at a path within a value without quotes.
    JsonPath(Vec<JsonPathStep>),
    /// The value of a whole pair. A malformed pair is no label.
    LogfmtPair { keeps_empty: bool },
    /// What follows the first `after`, up to the next `before`. The text has these bytes.
    Cut { after: Option<u8>, before: Option<u8> },
    /// The group of this name in the first match.
    Captured(SharedRegex, String),
    /// The result of a decoder that resolves escapes, without the colours among these.
    WithoutColors(Box<FormDecoder>),
    /// It is the stored line, in which the members of the JSON object have another order.
    SortedMembers,
    /// Nothing is known about the text. It is the stored line.
    Opaque,
}

/// Equal only to its clones.
#[derive(Debug, Clone)]
pub(super) struct SharedRegex(pub Arc<CaptureRegex>);

impl PartialEq for SharedRegex {
    fn eq(&self, other: &SharedRegex) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for SharedRegex {}

impl Hash for SharedRegex {
    fn hash<H: Hasher>(&self, state: &mut H) {
        Arc::as_ptr(&self.0).hash(state);
    }
}

impl TextForm {
    pub fn literal(text: String) -> TextForm {
        TextForm { text, ..TextForm::default() }
    }

    pub fn slots_in(&self, range: &Range<usize>) -> &[FormSlot] {
        let from_start = &self.slots[self.slots.partition_point(|slot| slot.at < range.start)..];
        &from_start[..from_start.partition_point(|slot| slot.at < range.end)]
    }

    pub fn slice(&self, range: Range<usize>) -> TextForm {
        let slots = self.slots_in(&range).iter().map(|slot| FormSlot { at: slot.at - range.start, ..*slot }).collect();
        TextForm { text: self.text[range].to_owned(), slots, decoder: FormDecoder::Plain }
    }

    pub fn of_column(column: ColumnId, shape: ValueShape, decoder: FormDecoder) -> TextForm {
        TextForm { text: PLACEHOLDER.into(), slots: vec![FormSlot { at: 0, column, shape }], decoder }
    }

    pub fn with_shape(&self, slot: usize, shape: ValueShape) -> TextForm {
        let mut form = self.clone();
        form.slots[slot].shape = shape;
        form
    }

    /// Replaces a slot with a literal.
    pub fn with_value(&self, slot: usize, value: &str) -> TextForm {
        let mut form = self.clone();
        let at = form.slots.remove(slot).at;
        form.text.replace_range(at..=at, value);
        form.slots[slot..].iter_mut().for_each(|later| later.at = later.at + value.len() - 1);
        form
    }

    /// Both forms must be plain.
    pub fn append(&mut self, other: &TextForm) {
        self.slots.extend(other.slots.iter().map(|slot| FormSlot { at: self.text.len() + slot.at, ..*slot }));
        self.text.push_str(&other.text);
    }

    /// Returns the slot that is all of the text.
    pub fn only_slot(&self) -> Option<&FormSlot> {
        self.slots.first().filter(|_| self.text.len() == 1)
    }

    /// Whether the text is exactly its literals and values.
    pub fn is_plain(&self) -> bool {
        self.decoder == FormDecoder::Plain
    }

    /// Whether the longest runs of these bytes are those of its literals and values.
    pub fn has_runs_of(&self, alphabet: ByteSet) -> bool {
        const BETWEEN_MEMBERS: ByteSet = ByteSet::BLANKS.union(ByteSet::of(b"{,}"));
        self.is_plain() || self.decoder == FormDecoder::SortedMembers && !alphabet.intersects(BETWEEN_MEMBERS)
    }

    pub fn may_have(&self, bytes: ByteSet) -> bool {
        !matches!(self.decoder, FormDecoder::Plain | FormDecoder::SortedMembers)
            || self.slots.iter().any(|slot| slot.shape.bytes.intersects(bytes))
            || self.text.bytes().any(|byte| bytes.contains(byte))
    }

    /// Whether no value of a slot can end the quoted string that it is in.
    pub fn stays_in_quotes(&self, slot: &FormSlot) -> bool {
        slot.shape.fits_in_quotes && !self.text[..slot.at].ends_with('\\')
    }

    /// Returns each byte of a range with its offset, and the slot whose placeholder it is.
    pub fn symbols(&self, range: Range<usize>) -> impl Iterator<Item = (usize, u8, Option<&FormSlot>)> {
        let mut slots = self.slots_in(&range).iter().peekable();
        range.map(move |at| (at, self.text.as_bytes()[at], slots.next_if(|slot| slot.at == at)))
    }

    /// Returns the first offset by which a needle may have occurred within a range.
    pub fn first_possible_end(&self, needle: &SearchNeedle, range: Range<usize>) -> Option<usize> {
        let mut matched = 0;
        self.symbols(range).find_map(|(at, byte, slot)| {
            matched =
                slot.map_or_else(|| needle.after_byte(matched, byte), |slot| needle.after_value(matched, &slot.shape));
            needle.is_complete(matched).then_some(at + 1)
        })
    }
}

/// A value for each of some small numbers, computed on first use.
pub(super) struct DenseCache<T>(Vec<Option<T>>);

impl<T> Default for DenseCache<T> {
    fn default() -> DenseCache<T> {
        DenseCache(Vec::new())
    }
}

impl<T> DenseCache<T> {
    #[inline]
    pub fn get_or_insert_with(&mut self, number: u32, compute: impl FnOnce() -> T) -> &mut T {
        if self.0.len() <= number as usize {
            self.0.resize_with(number as usize + 1, || None);
        }
        self.0[number as usize].get_or_insert_with(compute)
    }
}

/// The forms of one row group, by number.
#[derive(Default)]
pub(super) struct GroupForms {
    /// With whether it is the whole stored line.
    forms: Vec<(Arc<TextForm>, bool)>,
    numbers: HashMap<Arc<TextForm>, u32>,
    of_templates: DenseCache<u32>,
    shapes: DenseCache<ValueShape>,
    bytes: usize,
    /// Tells the numberings of one runner apart.
    pub generation: u64,
}

impl GroupForms {
    /// Returns the empty forms that replace these.
    pub fn successor(&self) -> GroupForms {
        GroupForms { generation: self.generation + 1, ..GroupForms::default() }
    }

    pub fn get(&self, number: u32) -> &Arc<TextForm> {
        &self.forms[number as usize].0
    }

    pub fn is_stored_line(&self, number: u32) -> bool {
        self.forms[number as usize].1
    }

    pub fn len(&self) -> usize {
        self.forms.len()
    }

    pub fn is_full(&self) -> bool {
        self.bytes > MAX_FORM_BYTES
    }

    /// Equal forms get one number, so their rows are read together.
    pub fn add(&mut self, form: TextForm) -> u32 {
        *self.numbers.entry(Arc::new(form)).or_insert_with_key(|form| {
            self.bytes += size_of::<TextForm>() + form.text.len() + size_of_val(&form.slots[..]);
            self.forms.push((form.clone(), false));
            self.forms.len() as u32 - 1
        })
    }

    #[inline]
    pub fn of_template(&mut self, template: u32, batch: &dyn StoredRows) -> u32 {
        *self.of_templates.get_or_insert_with(template, || {
            let form = read_template(template, batch, &mut self.shapes);
            // Lines that are stored whole are a column like any other.
            let is_stored_line = form.only_slot().is_none() && (!form.slots.is_empty() || !form.is_plain());
            self.forms.push((Arc::new(form), is_stored_line));
            self.forms.len() as u32 - 1
        })
    }

    pub fn shape(&mut self, column: ColumnId, batch: &dyn StoredRows) -> ValueShape {
        *self.shapes.get_or_insert_with(column.0, || batch.value_shape(column))
    }
}

#[cold]
fn read_template(number: u32, batch: &dyn StoredRows, shapes: &mut DenseCache<ValueShape>) -> TextForm {
    let mut form = TextForm::default();
    let Some(template) = batch.line_template(number) else { return TextForm { decoder: FormDecoder::Opaque, ..form } };
    form.slots.reserve_exact(template.slots.len());
    form.text.reserve_exact(
        template.slots.iter().map(|(literal, _)| literal.len() + 1).sum::<usize>() + template.suffix.len(),
    );
    for (literal, column) in template.slots {
        let shape = *shapes.get_or_insert_with(column.0, || batch.value_shape(column));
        form.text.push_str(literal);
        form.slots.push(FormSlot { at: form.text.len(), column, shape });
        form.text.push(PLACEHOLDER);
    }
    form.text.push_str(template.suffix);
    if template.is_sorted {
        form.decoder = FormDecoder::SortedMembers;
    }
    form
}
