//! Encodes one column of values: detects what the values are, stores them as numbers, dictionary codes or texts, and
//! encodes them page by page.

pub mod dictionary;
pub mod form;
pub mod id_pool;
mod indexed_texts;
pub mod relation;
pub mod shape;
mod shared_texts;
mod text_arena;
pub mod text_list;
mod typed_values;

pub use text_arena::TextSpan;

use crate::error::LogStoreError;
use crate::search_keys::{KeyCollector, Stripes};
use crate::short_text::are_equal;
use block::codecs::frame::FrameCompressor;
use block::codecs::ints;
use dictionary::TextDictionary;
use encoding::varint;
use form::{TimeCodec, ValueForm};
use id_pool::IdPool;
use log_columns::ValueShape;
use relation::NumberRelation;
use text_arena::TextArena;
use typed_values::{TypedValues, detect_form};

pub const KIND_CONSTANT: u8 = 0;
pub const KIND_TYPED: u8 = 1;
/// Up to version 5.
pub const KIND_SMALL_DICTIONARY: u8 = 2;
pub const KIND_TEXTS: u8 = 3;
pub const KIND_DICTIONARY: u8 = 4;

/// Collects and encodes the values of a column. Buffers are reused for the next row group.
#[derive(Default)]
pub struct ColumnEncoder {
    state: ColumnState,
    len: u32,
    /// Number of values before the end of each page.
    page_ends: Vec<u32>,
    constant: Vec<u8>,
    typed: TypedValues,
    dictionary: TextDictionary,
    codes: Vec<u32>,
    /// The texts that are not in `text_pages` yet.
    text_values: TextArena,
    text_pages: Vec<Vec<u8>>,
    text_shape: Option<ValueShape>,
}

/// What the columns of a row group share.
#[derive(Default)]
pub struct SharedBuffers {
    /// `None` if the row group gets no keys.
    pub keys: Option<KeyCollector>,
    pub page_count: usize,
    /// Whether a page has each text as often as it occurs, as in the plain form.
    pub repeats_texts: bool,
    pub scratch: Vec<u8>,
    distinct: TextDictionary,
}

#[derive(Default, Clone, Copy, PartialEq, Debug)]
enum ColumnState {
    #[default]
    Empty,
    /// All values equal `constant`.
    Constant,
    Typed(ValueForm),
    Dictionary,
    Texts,
}

/// An encoded column.
pub struct EncodedColumn {
    pub descriptor: Vec<u8>,
    /// The sealed chunks of its dictionary, if it has one.
    pub dictionary: Vec<u8>,
    /// One per page, or none.
    pub pages: Vec<Vec<u8>>,
}

/// Paths, users and addresses have long tails, so their first thousands of values are mostly distinct. Only after this
/// many does a column show whether looking them up is worth its time.
const MIN_JUDGED_VALUES: usize = 8192;
/// A dictionary of this size must save at least half of the values, because it doubles their memory.
const LARGE_DICTIONARY_BYTES: usize = 6 << 20;

impl ColumnEncoder {
    pub fn clear(&mut self) {
        self.state = ColumnState::Empty;
        self.len = 0;
        self.page_ends.clear();
        self.constant.clear();
        self.dictionary.clear();
        self.codes.clear();
        self.text_values.clear();
        self.text_pages.clear();
        self.text_shape = None;
        self.typed.clear();
    }

    /// Stores all values as texts, without a form, dictionary or shape.
    pub fn store_as_texts(&mut self) {
        self.state = ColumnState::Texts;
        self.text_shape = Some(ValueShape::UNKNOWN);
    }

    /// Ends page number `pages`, counted from 1.
    pub fn end_page(&mut self, pages: usize) {
        // Pages before the first value of the column are empty.
        self.page_ends.resize(
            pages.saturating_sub(1),
            if self.page_ends.is_empty() { 0 } else { self.page_ends[self.page_ends.len() - 1] },
        );
        self.page_ends.push(self.len);
    }

    /// Encodes and indexes the texts of the pages that have ended, while they are in the CPU cache.
    pub fn pack_texts(
        &mut self,
        shared: &mut SharedBuffers,
        compressor: &mut FrameCompressor,
    ) -> Result<(), LogStoreError> {
        let SharedBuffers { keys, page_count, repeats_texts, scratch, distinct } = shared;
        if self.state == ColumnState::Dictionary && self.has_poor_dictionary() {
            self.convert_to_texts();
        }
        if self.state != ColumnState::Texts {
            return Ok(());
        }
        let packed_values = self.page_ends[..self.text_pages.len()].last().copied().unwrap_or(0);
        let mut start = 0;
        for page in self.text_pages.len()..self.page_ends.len() {
            let end = (self.page_ends[page] - packed_values) as usize;
            let values = (std::mem::replace(&mut start, end)..end).map(|at| self.text_values.get(at));
            self.text_pages.push(Vec::new());
            if values.len() == 0 {
                continue;
            }

            let out = &mut self.text_pages[page];
            let texts = if *repeats_texts {
                text_list::pack(values.clone(), compressor, scratch, out)?;
                values.collect()
            } else {
                text_list::pack_page(values, distinct, compressor, scratch, out)?
            };
            if let Some(keys) = keys {
                for text in &texts {
                    keys.add_text(text, Stripes::of_page(page, *page_count));
                }
            }
            if self.text_shape != Some(ValueShape::UNKNOWN) {
                self.text_shape = self.text_shape.into_iter().chain([ValueShape::of(texts)]).reduce(ValueShape::union);
            }
        }
        self.text_values.clear();
        Ok(())
    }

    /// Adds values, which are slices of `raw`.
    pub fn extend(&mut self, raw: &[u8], spans: &[TextSpan], pool: &mut IdPool) {
        let Some(first) = spans.first() else { return };
        let value = |span: &TextSpan| &raw[span.0 as usize..span.1 as usize];
        match self.state {
            ColumnState::Empty => {
                self.constant.extend_from_slice(value(first));
                self.state = ColumnState::Constant;
                self.extend_constant(raw, spans, pool);
            }
            ColumnState::Constant => self.extend_constant(raw, spans, pool),
            ColumnState::Typed(form) => self.extend_typed(form, raw, spans, pool),
            ColumnState::Dictionary => self.extend_dictionary(raw, spans),
            ColumnState::Texts => spans.iter().for_each(|span| self.text_values.push(value(span))),
        }
        self.len += spans.len() as u32;
    }

    fn extend_constant(&mut self, raw: &[u8], spans: &[TextSpan], pool: &mut IdPool) {
        if spans.iter().all(|span| are_equal(&raw[span.0 as usize..span.1 as usize], &self.constant)) {
            return;
        }
        let constant = std::mem::take(&mut self.constant);
        let found = detect_form(raw, spans, (self.len > 0).then_some(constant.as_slice()));
        match found {
            Some((form, prefix, suffix)) => {
                self.typed.prefix.extend_from_slice(&prefix);
                self.typed.suffix.extend_from_slice(&suffix);
                self.state = ColumnState::Typed(form);
                if self.len > 0 {
                    self.typed.push_repeated(form, &constant, self.len, pool);
                }
                self.extend_typed(form, raw, spans, pool);
            }
            None => {
                self.state = ColumnState::Dictionary;
                if self.len > 0 {
                    let code = self.dictionary.intern(&constant);
                    self.codes.resize(self.len as usize, code);
                }
                self.extend_dictionary(raw, spans);
            }
        }
    }

    fn extend_typed(&mut self, form: ValueForm, raw: &[u8], spans: &[TextSpan], pool: &mut IdPool) {
        // Each arm compiles to its own loop, with the form as a constant.
        match form {
            ValueForm::Int => self.typed.extend(raw, spans, |text| ValueForm::Int.parse(text)),
            ValueForm::Address => self.typed.extend(raw, spans, |text| ValueForm::Address.parse(text)),
            ValueForm::AddressPort => self.typed.extend_pairs(raw, spans, |text| ValueForm::AddressPort.parse(text)),
            ValueForm::Float => self.typed.extend_pairs(raw, spans, |text| ValueForm::Float.parse(text)),
            ValueForm::Time(time) => {
                let mut codec = TimeCodec::new(time);
                self.typed.extend(raw, spans, |text| Some([codec.parse(text)?, 0]));
            }
            ValueForm::Uuid => self.typed.extend_ids(raw, spans, pool, |text| ValueForm::Uuid.parse_id(text)),
            ValueForm::Hex32 => self.typed.extend_ids(raw, spans, pool, |text| ValueForm::Hex32.parse_id(text)),
            ValueForm::Padded(_) | ValueForm::Decimal(_) | ValueForm::Hex(_) => {
                self.typed.extend(raw, spans, |text| form.parse(text));
            }
        }
        let exceptions = self.typed.exceptions.len();
        if exceptions > 4 && exceptions * 64 > self.typed.numbers[0].len() {
            self.convert_to_dictionary(form, pool);
        }
    }

    /// Converts numbers back to texts.
    fn convert_to_dictionary(&mut self, form: ValueForm, pool: &IdPool) {
        self.state = ColumnState::Dictionary;
        let mut text = Vec::new();
        for at in 0..self.typed.numbers[0].len() {
            text.clear();
            self.typed.write(form, at, pool, &mut text);
            let code = self.dictionary.intern(&text);
            self.codes.push(code);
        }
        self.typed.clear();
    }

    fn extend_dictionary(&mut self, raw: &[u8], spans: &[TextSpan]) {
        self.codes.extend(spans.iter().map(|span| self.dictionary.intern_range(raw, span.0 as usize..span.1 as usize)));
    }

    fn has_poor_dictionary(&self) -> bool {
        let repeats = self.codes.len() - self.dictionary.len();
        let is_large = self.dictionary.text_bytes() >= LARGE_DICTIONARY_BYTES;
        self.codes.len() >= MIN_JUDGED_VALUES && repeats < self.codes.len() / 16
            || is_large && repeats < self.codes.len() / 2
    }

    fn convert_to_texts(&mut self) {
        self.state = ColumnState::Texts;
        for code in &self.codes {
            self.text_values.push(self.dictionary.get(*code));
        }
        self.codes.clear();
        self.dictionary.clear();
    }

    /// Returns the numbers that could be derived from other columns. Times come with the nanoseconds of one unit.
    pub fn derivable_numbers(&self) -> impl Iterator<Item = (&[i64], Option<i64>)> {
        let form = match self.state {
            ColumnState::Typed(form) if !form.is_pooled() && self.typed.exceptions.is_empty() => Some(form),
            _ => None,
        };
        let unit = match form {
            Some(ValueForm::Time(time)) => Some(time.unit_nanos()),
            _ => None,
        };
        self.typed.numbers.iter().take(form.map_or(0, ValueForm::arity)).map(move |numbers| (numbers.as_slice(), unit))
    }

    /// Encodes the column. `relations` belong to its first and second numbers.
    pub fn encode(
        &self,
        relations: [Option<&NumberRelation>; 2],
        compressor: &mut FrameCompressor,
        scratch: &mut Vec<u8>,
    ) -> Result<EncodedColumn, LogStoreError> {
        match self.state {
            ColumnState::Empty | ColumnState::Constant => {
                let mut descriptor = vec![KIND_CONSTANT];
                varint::put_bytes(&mut descriptor, &self.constant);
                Ok(EncodedColumn { descriptor, dictionary: Vec::new(), pages: Vec::new() })
            }
            ColumnState::Typed(form) => self.encode_typed(form, relations),
            ColumnState::Dictionary => self.encode_dictionary(compressor, scratch),
            ColumnState::Texts => Ok(EncodedColumn {
                descriptor: vec![KIND_TEXTS],
                dictionary: Vec::new(),
                pages: self.text_pages.clone(),
            }),
        }
    }

    fn page_ranges(&self) -> impl Iterator<Item = (u32, u32)> + '_ {
        [0].into_iter().chain(self.page_ends.iter().copied()).zip(self.page_ends.iter().copied())
    }

    fn encode_typed(
        &self,
        form: ValueForm,
        relations: [Option<&NumberRelation>; 2],
    ) -> Result<EncodedColumn, LogStoreError> {
        let typed = &self.typed;
        // Writes wrong values with right checksums.
        fail::fail_point!("logs::broken_encoder", |_| {
            Ok(EncodedColumn { descriptor: vec![KIND_CONSTANT, 1, b'0'], dictionary: Vec::new(), pages: Vec::new() })
        });
        let mut descriptor = vec![KIND_TYPED];
        descriptor.extend_from_slice(&form.to_code());
        varint::put_bytes(&mut descriptor, &typed.prefix);
        varint::put_bytes(&mut descriptor, &typed.suffix);
        descriptor.push(u8::from(!typed.exceptions.is_empty()));
        let mut pages: Vec<Vec<u8>> = vec![Vec::new(); self.page_ends.len()];
        for (numbers, relation) in typed.numbers[..form.arity()].iter().zip(relations) {
            let encoded = match relation {
                Some(relation) => ints::encode(&relation.residuals, &self.page_ends)?,
                None if form.is_pooled() => ints::encode(&pool_steps(numbers, &self.page_ends), &self.page_ends)?,
                None => ints::encode(numbers, &self.page_ends)?,
            };
            relation::put_terms(relation.map_or(&[], |relation| &relation.terms), &mut descriptor);
            varint::put_bytes(&mut descriptor, &encoded.descriptor);
            for (page, bytes) in pages.iter_mut().zip(encoded.pages) {
                varint::put_bytes(page, &bytes);
            }
        }
        if form.is_pooled() {
            // A page of pooled ids begins with the base of its steps, see `pool_steps`.
            let mut base = 0;
            for (page, (start, end)) in pages.iter_mut().zip(self.page_ranges()) {
                let mut head = Vec::with_capacity(page.len() + 4);
                varint::put_varint(&mut head, base as u64);
                head.append(page);
                *page = head;
                let numbers = &typed.numbers[0][start as usize..end as usize];
                base = numbers.iter().fold(base, |base, position| base.max(position + 1));
            }
        }
        if !typed.exceptions.is_empty() {
            let mut next = 0;
            for (page, (start, end)) in pages.iter_mut().zip(self.page_ranges()) {
                let count = typed.exceptions[next..].iter().take_while(|at| **at < end).count();
                varint::put_varint(page, count as u64);
                let mut last = start;
                for exception in next..next + count {
                    let at = typed.exceptions[exception];
                    varint::put_varint(page, u64::from(at - last));
                    varint::put_bytes(page, typed.exception_texts.get(exception));
                    last = at;
                }
                next += count;
            }
        }
        if pages.iter().all(Vec::is_empty) {
            pages.clear();
        }
        Ok(EncodedColumn { descriptor, dictionary: Vec::new(), pages })
    }
}

/// Converts positions in the id pool to steps: how far each position is below the one after the highest so far. New
/// ids, which come in order, become 0.
fn pool_steps(positions: &[i64], ends: &[u32]) -> Vec<i64> {
    debug_assert_eq!(ends.last().map(|end| *end as usize), Some(positions.len()));
    let mut next = 0;
    let steps = positions.iter().map(|position| {
        let step = next - position;
        next = next.max(position + 1);
        step
    });
    steps.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state_of(values: &[String]) -> ColumnState {
        let raw: String = values.concat();
        let mut spans = Vec::new();
        let mut start = 0;
        for value in values {
            spans.push((start, start + value.len() as u32));
            start += value.len() as u32;
        }
        let mut column = ColumnEncoder::default();
        let mut pool = IdPool::default();
        for spans in spans.chunks(20) {
            column.extend(raw.as_bytes(), spans, &mut pool);
        }
        column.end_page(1);
        let mut shared = SharedBuffers::default();
        column.pack_texts(&mut shared, &mut FrameCompressor::new().expect("a context")).expect("packs");
        column.state
    }

    #[test]
    fn column_kinds_are_detected() {
        let check = |make: fn(u64) -> String, want: ColumnState| {
            let values: Vec<String> = (0..9000).map(|n| make(n * 7919 % 9000)).collect();
            assert_eq!(state_of(&values), want, "{}", values[1]);
        };
        check(|_| "same".into(), ColumnState::Constant);
        check(|n| n.to_string(), ColumnState::Typed(ValueForm::Int));
        check(|n| format!("{n:04}"), ColumnState::Typed(ValueForm::Padded(4)));
        check(|n| format!("{n}.{:02}", n % 100), ColumnState::Typed(ValueForm::Decimal(2)));
        check(|n| format!("{n}.5ms"), ColumnState::Typed(ValueForm::Decimal(1)));
        check(|n| format!("10.0.{}.{}", n % 200, n % 7), ColumnState::Typed(ValueForm::Address));
        check(|n| format!("{:08x}-17b5-42bc-9a51-3cd422cab7a1", n * 99_991), ColumnState::Typed(ValueForm::Uuid));
        check(|n| ["GET", "POST", "PUT"][n as usize % 3].into(), ColumnState::Dictionary);
        check(|n| format!("/a/{}/{}", n, n * n), ColumnState::Texts);
        check(|n| format!("/a/{}/{}", n % 8000, n % 8000 * 7), ColumnState::Dictionary);
        check(|n| if n == 5 { "-".into() } else { n.to_string() }, ColumnState::Typed(ValueForm::Int));
        check(|n| if n % 9 == 5 { "x".repeat(n as usize % 5) } else { n.to_string() }, ColumnState::Dictionary);
        check(|n| format!("req{:04x}", n * 48271 % 65536), ColumnState::Texts);
        check(|n| format!("req_{:04x}", n * 48271 % 65536), ColumnState::Typed(ValueForm::Hex(4)));
    }
}
