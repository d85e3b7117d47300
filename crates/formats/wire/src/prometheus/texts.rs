//! Replaces the texts in a remote write: the values of labels, and help texts.

use super::symbols::SYMBOLS;
use super::{RemoteWriteVersion, read_symbols};
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufField, ProtobufFields, put_bytes, put_uint, read_varint};
use encoding::varint::put_varint;
use std::borrow::Cow;
use std::collections::HashMap;

const INVALID_REFERENCE: DecodeError =
    DecodeError::Protobuf { why: "a reference points past the end of the symbol table" };

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SeriesText {
    Label,
    ExemplarLabel,
    Help,
}

/// Takes the name of a label, which is empty for a help text, and the text. Returns the new text if it changes.
type SeriesTextReplacer<'r> = &'r mut dyn FnMut(SeriesText, &str, &str) -> Option<String>;

#[derive(Clone, Copy)]
enum WriteMessage {
    Request,
    Series,
    Exemplar,
    Metadata,
}

struct WriteRewrite<'a, 'r> {
    version: RemoteWriteVersion,
    replace: SeriesTextReplacer<'r>,
    /// The table of version 2.0, with the new texts at its end.
    symbols: Vec<Cow<'a, [u8]>>,
    is_referenced: Vec<bool>,
    sent_symbol_count: usize,
    /// The new reference of a value, by the references of its name and itself.
    new_references: HashMap<(SeriesText, usize, usize), usize>,
    is_changed: bool,
    /// Of all texts so far. One long symbol can be the value of many labels.
    text_bytes: usize,
    limit: usize,
}

/// Calls `replace` with each text. Returns `None` if none changes. A symbol that is no longer used becomes empty.
///
/// # Errors
/// The request is malformed, or it or its texts grow beyond `limit` bytes.
pub fn replace_series_texts(
    body: &[u8],
    version: RemoteWriteVersion,
    limit: usize,
    replace: SeriesTextReplacer<'_>,
) -> Result<Option<Vec<u8>>, DecodeError> {
    let sent = read_symbols(body, version)?;
    let symbols = Vec::from_iter(sent.iter().flat_map(|table| table.iter_bytes()).map(Cow::Borrowed));
    let mut rewrite = WriteRewrite {
        version,
        replace,
        is_referenced: vec![false; symbols.len()],
        sent_symbol_count: symbols.len(),
        symbols,
        new_references: HashMap::new(),
        is_changed: false,
        text_bytes: 0,
        limit,
    };
    let rest = rewrite.rewrite_message(WriteMessage::Request, body)?;
    if !rewrite.is_changed {
        return Ok(None);
    }

    let mut out = Vec::with_capacity(body.len());
    for (symbol, is_referenced) in rewrite.symbols.iter().zip(rewrite.is_referenced) {
        put_bytes(&mut out, SYMBOLS, if is_referenced { symbol } else { &[] });
    }
    out.extend(rest);
    if out.len() > limit { Err(DecodeError::TooLarge { len: out.len(), limit }) } else { Ok(Some(out)) }
}

impl WriteRewrite<'_, '_> {
    /// Leaves the symbols out.
    fn rewrite_message(&mut self, kind: WriteMessage, message: &[u8]) -> Result<Vec<u8>, DecodeError> {
        use RemoteWriteVersion::{V1, V2};
        use WriteMessage::{Exemplar, Metadata, Request, Series};

        let mut out = Vec::with_capacity(message.len());
        let mut fields = ProtobufFields::new(message);
        loop {
            let before = fields.rest();
            let Some(field) = fields.read()? else { return Ok(out) };
            let changed = match (self.version, kind, field.number) {
                (V1, Request, 1) | (V2, Request, 5) => Some(self.rewrite_message(Series, field.bytes()?)?),
                (V1, Request, 3) | (V2, Series, 5) => Some(self.rewrite_message(Metadata, field.bytes()?)?),
                (V1, Series, 3) | (V2, Series, 4) => Some(self.rewrite_message(Exemplar, field.bytes()?)?),
                (_, Series, 1) => self.rewrite_labels(SeriesText::Label, field)?,
                (_, Exemplar, 1) => self.rewrite_labels(SeriesText::ExemplarLabel, field)?,
                (V1, Metadata, 4) => self.rewrite_text(SeriesText::Help, &[], field.bytes()?)?,
                (V2, Request, SYMBOLS) => continue,
                (V2, Metadata, 3) => {
                    put_uint(&mut out, field.number, self.rewrite_reference(SeriesText::Help, 0, field.varint()?)?);
                    continue;
                }
                (V2, Metadata, 4) => {
                    self.keep_reference(field.varint()?)?;
                    None
                }
                _ => None,
            };
            match changed {
                Some(changed) => put_bytes(&mut out, field.number, &changed),
                None => out.extend_from_slice(&before[..before.len() - fields.rest().len()]),
            }
        }
    }

    /// The field has one label in version 1.0, and the references of many in 2.0.
    fn rewrite_labels(&mut self, kind: SeriesText, field: ProtobufField<'_>) -> Result<Option<Vec<u8>>, DecodeError> {
        let mut out = Vec::new();
        if self.version == RemoteWriteVersion::V2 {
            let mut packed = field.bytes()?;
            while !packed.is_empty() {
                let name = read_varint(&mut packed)?;
                put_varint(&mut out, name);
                put_varint(&mut out, self.rewrite_reference(kind, name, read_varint(&mut packed)?)?);
            }
            return Ok(Some(out));
        }

        let mut name: &[u8] = &[];
        let mut value: &[u8] = &[];
        for part in field.message()? {
            let part = part?;
            match part.number {
                1 => name = part.bytes()?,
                2 => value = part.bytes()?,
                _ => {}
            }
        }
        let Some(value) = self.rewrite_text(kind, name, value)? else { return Ok(None) };
        put_bytes(&mut out, 1, name);
        put_bytes(&mut out, 2, &value);
        Ok(Some(out))
    }

    fn rewrite_reference(&mut self, kind: SeriesText, name: u64, value: u64) -> Result<u64, DecodeError> {
        let name = self.keep_reference(name)?;
        let value = self.check_reference(value)?;
        if let Some(known) = self.new_references.get(&(kind, name, value)) {
            return Ok(*known as u64);
        }

        // Sent symbols are borrowed, so these copy no text.
        let [name_text, value_text] = [name, value].map(|index| self.symbols[index].clone());
        let mut reference = value;
        if let Some(changed) = self.rewrite_text(kind, &name_text, &value_text)? {
            reference = self.symbols.len();
            self.symbols.push(Cow::Owned(changed));
            self.is_referenced.push(true);
        }
        self.is_referenced[reference] = true;
        self.new_references.insert((kind, name, value), reference);
        Ok(reference as u64)
    }

    fn keep_reference(&mut self, reference: u64) -> Result<usize, DecodeError> {
        let index = self.check_reference(reference)?;
        self.is_referenced[index] = true;
        Ok(index)
    }

    fn check_reference(&self, reference: u64) -> Result<usize, DecodeError> {
        usize::try_from(reference).ok().filter(|index| *index < self.sent_symbol_count).ok_or(INVALID_REFERENCE)
    }

    fn rewrite_text(&mut self, kind: SeriesText, name: &[u8], text: &[u8]) -> Result<Option<Vec<u8>>, DecodeError> {
        if self.text_bytes > self.limit {
            return Err(DecodeError::TooLarge { len: self.text_bytes, limit: self.limit });
        }
        let changed = (self.replace)(kind, &String::from_utf8_lossy(name), &String::from_utf8_lossy(text));
        self.text_bytes += name.len() + text.len().max(changed.as_ref().map_or(0, String::len));
        self.is_changed |= changed.is_some();
        Ok(changed.map(String::into_bytes))
    }
}
