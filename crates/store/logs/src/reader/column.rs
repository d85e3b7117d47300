//! A column of an opened row group, and one decoded page of it.

use super::dictionary::{DictionaryLayout, DictionaryReader};
use super::group_data::ColumnBytes;
use super::id_pool::IdPoolReader;
use crate::column::form::ValueForm;
use crate::column::relation::{self, RelationTerm};
use crate::column::shape::shape_of_form;
use crate::column::text_list::TextList;
use crate::column::{KIND_CONSTANT, KIND_DICTIONARY, KIND_SMALL_DICTIONARY, KIND_TEXTS, KIND_TYPED};
use crate::error::LogStoreError;
use crate::short_text::append_range;
use block::codecs::frame;
use block::codecs::ints;
use bytes::Bytes;
use encoding::cursor::ByteCursor;
use hashbrown::HashMap;
use log_columns::ValueShape;
use std::sync::Arc;

pub struct ColumnReader {
    pub(super) kind: Arc<ColumnKind>,
    id_pool: Arc<IdPoolReader>,
    pub(super) bytes: ColumnBytes,
    pub(super) dictionary: Option<DictionaryReader>,
    pub(super) page: PageValues,
}

/// How the values of a column are stored. Shared between readers.
pub enum ColumnKind {
    Constant(Vec<u8>),
    Typed(Box<TypedColumn>),
    Dictionary(Arc<DictionaryLayout>),
    Texts,
}

pub struct TypedColumn {
    pub form: ValueForm,
    pub prefix: Vec<u8>,
    pub suffix: Vec<u8>,
    pub has_exceptions: bool,
    /// For each number, the terms it is derived from, and the decoder of what is stored.
    numbers: Vec<(Vec<RelationTerm>, ints::IntDecoder)>,
}

/// The decoded values of the current page.
#[derive(Default)]
pub(super) struct PageValues {
    pub number: usize,
    frame: Bytes,
    /// Number of values in the page, and how many of them, from the first on, are needed.
    pub stored: usize,
    pub count: usize,
    /// The page is decoded, but derived numbers lack their terms.
    decoded: bool,
    /// Derived numbers are complete too.
    ready: bool,
    pub numbers: [Vec<i64>; 2],
    /// Position in the page, and range of the text in the frame.
    pub exceptions: Vec<(u32, std::ops::Range<u32>)>,
    pub texts: TextList,
    /// For each row and the end, the number of values before it. Empty until it is needed.
    pub row_starts: Vec<u32>,
    /// For each search, the rows with a matching value.
    pub found_rows: HashMap<usize, Vec<u32>>,
}

impl PageValues {
    pub fn exception_texts(&self) -> impl Iterator<Item = &[u8]> {
        self.exceptions.iter().map(|(_, range)| &self.frame[range.start as usize..range.end as usize])
    }
}

impl ColumnKind {
    /// Reads the descriptor of a column whose dictionary has `dictionary_len` bytes.
    pub fn read(descriptor: &[u8], dictionary_len: u64) -> Result<ColumnKind, LogStoreError> {
        let mut cursor = ByteCursor::new(descriptor);
        Ok(match cursor.read_u8()? {
            KIND_CONSTANT => ColumnKind::Constant(cursor.read_bytes()?.to_vec()),
            KIND_TYPED => {
                let code = cursor.read_slice(5)?.first_chunk().copied().and_then(ValueForm::from_code);
                let form = code.ok_or(LogStoreError::Corrupt { why: "a column has an unknown form" })?;
                let prefix = cursor.read_bytes()?.to_vec();
                let suffix = cursor.read_bytes()?.to_vec();
                let has_exceptions = cursor.read_u8()? != 0;
                let numbers = (0..form.arity()).map(|_| {
                    let terms = relation::read_terms(&mut cursor)?;
                    Ok((terms, ints::IntDecoder::new(cursor.read_bytes()?)?))
                });
                let numbers = numbers.collect::<Result<_, LogStoreError>>()?;
                ColumnKind::Typed(Box::new(TypedColumn { form, prefix, suffix, has_exceptions, numbers }))
            }
            KIND_DICTIONARY => ColumnKind::Dictionary(Arc::new(DictionaryLayout::read(&mut cursor)?)),
            KIND_SMALL_DICTIONARY => {
                ColumnKind::Dictionary(Arc::new(DictionaryLayout::read_small(&mut cursor, dictionary_len)?))
            }
            KIND_TEXTS => ColumnKind::Texts,
            _ => return Err(LogStoreError::corrupt("a column has an unknown encoding")),
        })
    }

    /// Whether its pages have values that the descriptor and the dictionary lack.
    pub fn has_values_in_pages(&self) -> bool {
        matches!(self, ColumnKind::Typed(_) | ColumnKind::Texts)
    }

    /// Returns whether the numbers are positions in the id pool.
    pub fn is_pooled(&self) -> bool {
        matches!(self, ColumnKind::Typed(typed) if typed.form.is_pooled())
    }

    /// Approximate memory use in bytes.
    pub fn memory_bytes(&self) -> usize {
        size_of::<ColumnKind>()
            + match self {
                ColumnKind::Constant(value) => value.len(),
                ColumnKind::Typed(typed) => {
                    size_of::<TypedColumn>() + typed.numbers.iter().map(|(_, rest)| rest.memory_bytes()).sum::<usize>()
                }
                ColumnKind::Dictionary(dictionary) => dictionary.memory_bytes(),
                ColumnKind::Texts => 0,
            }
    }
}

impl ColumnReader {
    pub fn new(kind: &Arc<ColumnKind>, bytes: ColumnBytes, ids: &Arc<IdPoolReader>) -> ColumnReader {
        let dictionary = match &**kind {
            ColumnKind::Dictionary(layout) => Some(DictionaryReader::new(layout)),
            _ => None,
        };
        ColumnReader { kind: kind.clone(), id_pool: ids.clone(), bytes, dictionary, page: PageValues::default() }
    }

    /// Selects a page of `stored` values. The first `count` are read and decoded on first use.
    pub fn select_page(&mut self, page: usize, stored: usize, count: usize) {
        if let Some(dictionary) = &mut self.dictionary {
            dictionary.select_page(page);
        }
        self.page.number = page;
        self.page.stored = stored;
        self.page.count = count;
        self.page.decoded = false;
        self.page.ready = false;
        self.page.row_starts.clear();
        self.page.found_rows.clear();
    }

    /// Returns the id pool, if the numbers are positions in it.
    pub fn id_pool(&self) -> Option<&IdPoolReader> {
        self.kind.is_pooled().then_some(&*self.id_pool)
    }

    pub fn is_ready(&self) -> bool {
        self.page.ready
    }

    /// Returns the terms that each number is derived from.
    pub fn terms(&self) -> impl Iterator<Item = &[RelationTerm]> {
        let numbers = match &*self.kind {
            ColumnKind::Typed(typed) => typed.numbers.as_slice(),
            _ => &[],
        };
        numbers.iter().map(|(terms, _)| terms.as_slice())
    }

    /// Returns the first (0) or second (1) numbers of the decoded page.
    pub fn numbers(&self, part: usize) -> &[i64] {
        &self.page.numbers[part]
    }

    /// Adds or subtracts the values of a term.
    pub fn add_term(&mut self, part: usize, values: &[i64], negative: bool) -> Result<(), LogStoreError> {
        let numbers = &mut self.page.numbers[part];
        if values.len() != numbers.len() {
            return Err(LogStoreError::corrupt("a column is derived from a column of another length"));
        }
        relation::add_term(numbers, values, negative);
        Ok(())
    }

    /// Marks derived numbers as complete.
    pub fn mark_ready(&mut self) {
        self.page.ready = true;
    }

    /// Reads and decodes the page unless that is done. Does not add the terms of derived numbers.
    pub fn decode_page(
        &mut self,
        read: impl FnOnce(&ColumnBytes) -> Result<Bytes, LogStoreError>,
    ) -> Result<(), LogStoreError> {
        if self.page.decoded {
            return Ok(());
        }
        self.page.frame = read(&self.bytes)?;
        let PageValues { number, frame, stored, count, numbers, exceptions, texts, decoded, .. } = &mut self.page;
        let data = if frame.is_empty() { &[][..] } else { frame::open(frame)? };
        match &*self.kind {
            ColumnKind::Constant(_) => {}
            ColumnKind::Typed(typed) => typed.decode(data, (*stored, *count), numbers, exceptions)?,
            ColumnKind::Dictionary(dictionary) => {
                dictionary.codes.decode_prefix(data, *stored, *count, &mut numbers[0])?;
                dictionary.resolve_codes(*number, &mut numbers[0]);
            }
            ColumnKind::Texts => {
                *texts = match count {
                    0 => TextList::default(),
                    _ => TextList::unpack_page(data, *stored, &mut numbers[0])?,
                };
            }
        }
        *decoded = true;
        Ok(())
    }

    /// Appends the value at a position of the decoded page.
    #[inline(always)]
    pub fn append(&self, at: usize, out: &mut Vec<u8>) -> Result<(), LogStoreError> {
        let missing = || LogStoreError::Corrupt { why: "a column has too few values" };
        match &*self.kind {
            ColumnKind::Constant(value) => out.extend_from_slice(value),
            ColumnKind::Typed(typed) => {
                let number = *self.page.numbers[0].get(at).ok_or_else(missing)?;
                let exceptions = &self.page.exceptions;
                if !exceptions.is_empty()
                    && let Ok(found) = exceptions.binary_search_by_key(&(at as u32), |(position, _)| *position)
                {
                    let range = &exceptions[found].1;
                    append_range(&self.page.frame, range.start as usize..range.end as usize, out);
                    return Ok(());
                }
                if !typed.prefix.is_empty() {
                    out.extend_from_slice(&typed.prefix);
                }
                if typed.form.is_pooled() {
                    let Some(id) = self.id_pool.get(number) else {
                        return Err(LogStoreError::corrupt("a value refers to an unknown id"));
                    };
                    typed.form.write_id(id, out);
                } else {
                    let second = self.page.numbers[1].get(at).copied().unwrap_or(0);
                    typed.form.write([number, second], out);
                }
                if !typed.suffix.is_empty() {
                    out.extend_from_slice(&typed.suffix);
                }
            }
            ColumnKind::Dictionary(_) => {
                let entry = *self.page.numbers[0].get(at).ok_or_else(missing)?;
                self.dictionary.as_ref().ok_or_else(missing)?.append(entry, &self.bytes, out)?;
            }
            ColumnKind::Texts => {
                let position = self.page.numbers[0].get(at).map_or(at, |number| *number as usize);
                self.page.texts.append(position, out).ok_or_else(missing)?;
            }
        }
        Ok(())
    }
}

impl TypedColumn {
    /// The shape of all values that are not exceptions.
    pub fn form_shape(&self) -> ValueShape {
        shape_of_form(self.form, &self.prefix, &self.suffix)
    }

    /// Returns whether all values that are not exceptions are plain decimal numbers.
    pub fn is_decimal(&self) -> bool {
        self.form.is_decimal() && self.prefix.is_empty() && self.suffix.is_empty()
    }

    fn decode(
        &self,
        data: &[u8],
        (stored, count): (usize, usize),
        numbers: &mut [Vec<i64>; 2],
        exceptions: &mut Vec<(u32, std::ops::Range<u32>)>,
    ) -> Result<(), LogStoreError> {
        let mut cursor = ByteCursor::new(data);
        let base = if self.form.is_pooled() { cursor.read_varint()? } else { 0 };
        for ((_, decoder), numbers) in self.numbers.iter().zip(numbers.iter_mut()) {
            let page = if decoder.has_pages() { cursor.read_bytes()? } else { &[] };
            decoder.decode_prefix(page, stored, count, numbers)?;
        }
        if self.form.is_pooled() {
            let mut next = base as i64;
            for number in &mut numbers[0] {
                *number = next.wrapping_sub(*number);
                next = next.max(number.wrapping_add(1));
            }
        }
        exceptions.clear();
        if self.has_exceptions {
            let mut at = 0u64;
            for _ in 0..cursor.read_count(1)? {
                at = at.saturating_add(cursor.read_varint()?);
                let text = cursor.read_bytes()?;
                if at >= count as u64 {
                    break;
                }
                let end = (data.len() - cursor.len()) as u32;
                exceptions.push((at.min(u64::from(u32::MAX)) as u32, end - text.len() as u32..end));
            }
        }
        Ok(())
    }
}

impl ColumnKind {
    /// Describes the encoding in a word or two.
    pub fn describe(&self) -> String {
        match self {
            ColumnKind::Constant(_) => "constant".to_owned(),
            ColumnKind::Typed(typed) => {
                let numbers: Vec<&str> = typed
                    .numbers
                    .iter()
                    .map(|(terms, rest)| if terms.is_empty() { rest.describe() } else { "derived" })
                    .collect();
                format!("{:?} {}", typed.form, numbers.join(" "))
            }
            ColumnKind::Dictionary(dictionary) => format!("dictionary {}", dictionary.codes.describe()),
            ColumnKind::Texts => "texts".to_owned(),
        }
    }
}
