//! Reads a series of a remote write request.

use super::histogram::{self, HistogramSample};
use super::symbols::RequestSymbols;
use super::type_name;
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufField, ProtobufFields, put_header, read_varint};
use model::{Exemplar, LabelsBuilder};
use std::sync::Arc;
use xxhash_rust::xxh3::{Xxh3, xxh3_128};

pub(super) const LABELS: u32 = 1;
pub(super) const SAMPLES: u32 = 2;
/// Only in version 2.0.
const METADATA: u32 = 5;
const METADATA_HELP: u32 = 3;
const METADATA_UNIT: u32 = 4;

/// The field numbers that differ between the versions.
#[derive(Debug, Clone, Copy)]
pub(super) struct SeriesFields {
    pub exemplars: u32,
    pub histograms: u32,
}

const ODD_REFERENCES: DecodeError = DecodeError::Protobuf { why: "a series has an odd number of label references" };

pub(super) const V1_FIELDS: SeriesFields = SeriesFields { exemplars: 3, histograms: 4 };
pub(super) const V2_FIELDS: SeriesFields = SeriesFields { exemplars: 4, histograms: 3 };

/// A series of either version. Labels and samples are decoded on demand.
#[derive(Debug, Clone)]
pub struct TimeSeries<'a> {
    /// The bytes with all label fields. Senders write them first, so this is normally the start of the message;
    /// otherwise it is the whole message.
    labels: &'a [u8],
    /// The bytes with all other fields.
    rest: &'a [u8],
    /// Whether other fields are between the label fields. Then `labels` and `rest` are both the whole message.
    has_scattered_labels: bool,
    has_only_floats: bool,
    key: u128,
    label_bytes: usize,
    symbols: Option<Arc<RequestSymbols<'a>>>,
}

/// A float sample.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct FloatSample {
    /// Unix milliseconds.
    pub time: i64,
    /// The exact bits as sent. Stale markers are NaNs with a payload.
    pub value: f64,
    /// Unix milliseconds. 0 means that there is none, as always in version 1.0.
    pub start: i64,
}

/// The metadata of a series in version 2.0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MetadataRef<'a> {
    /// The name of the type, as in `model::Metadata`.
    pub kind: &'static str,
    pub help: &'a str,
    pub unit: &'a str,
}

impl<'a> TimeSeries<'a> {
    #[inline]
    pub(super) fn read(
        message: &'a [u8],
        symbols: Option<Arc<RequestSymbols<'a>>>,
    ) -> Result<TimeSeries<'a>, DecodeError> {
        const LABELS_TAG: u8 = (LABELS << 3 | 2) as u8;
        let mut rest = message;
        while let [LABELS_TAG, tail @ ..] = rest {
            rest = tail;
            let len = usize::try_from(read_varint(&mut rest)?).unwrap_or(usize::MAX);
            rest = rest.get(len..).ok_or(DecodeError::Truncated)?;
        }
        let labels = &message[..message.len() - rest.len()];
        let mut series = TimeSeries {
            labels,
            rest,
            has_scattered_labels: false,
            has_only_floats: true,
            key: 0,
            label_bytes: 0,
            symbols,
        };
        let mut fields = ProtobufFields::new(rest);
        while let Some(field) = fields.read()? {
            series.has_only_floats &= matches!(field.number, SAMPLES | METADATA);
            if field.number == LABELS {
                (series.labels, series.rest, series.has_scattered_labels) = (message, message, true);
                break;
            }
        }
        series.compute_key()
    }

    #[inline]
    fn compute_key(mut self) -> Result<TimeSeries<'a>, DecodeError> {
        (self.key, self.label_bytes) = match &self.symbols {
            None if self.has_scattered_labels => (self.scattered_key()?, self.labels.len()),
            None => (xxh3_128(self.labels), self.labels.len()),
            Some(symbols) => self.symbols_key(symbols)?,
        };
        Ok(self)
    }

    fn field_numbers(&self) -> SeriesFields {
        if self.symbols.is_some() { V2_FIELDS } else { V1_FIELDS }
    }

    /// Returns a hash of the labels as sent. It is stable if a sender always writes a label set in the same way. The
    /// same set in another order or version may have a different key.
    pub fn key(&self) -> u128 {
        self.key
    }

    /// About the length of all names and values. In version 2.0 it can be far more than that of the message.
    pub fn label_bytes(&self) -> usize {
        self.label_bytes
    }

    /// Computes the key if other fields are between the label fields.
    fn scattered_key(&self) -> Result<u128, DecodeError> {
        let mut hasher = Xxh3::new();
        let mut prefix = Vec::with_capacity(12);
        for field in self.fields(LABELS) {
            let bytes = field?.bytes()?;
            prefix.clear();
            put_header(&mut prefix, LABELS, bytes.len());
            hasher.update(&prefix);
            hasher.update(bytes);
        }
        Ok(hasher.digest128())
    }

    /// Computes the key from the hashes of the symbols, which takes 16 bytes for each name and value regardless of
    /// their lengths. Also returns the sum of these lengths.
    fn symbols_key(&self, symbols: &RequestSymbols<'a>) -> Result<(u128, usize), DecodeError> {
        const MOST: usize = 64;
        let mut hashes = [0u8; 16 * MOST];
        let mut count = 0;
        let mut key = 0u128;
        let mut label_bytes = 0;
        for field in self.fields(LABELS) {
            let mut packed = field?.bytes()?;
            while !packed.is_empty() {
                if count == MOST {
                    key = xxh3_128(&hashes) ^ key.rotate_left(1);
                    count = 0;
                }
                let (hash, length) = symbols.hash_and_length(read_varint(&mut packed)?)?;
                label_bytes += length;
                hashes[16 * count..16 * count + 16].copy_from_slice(&hash.to_le_bytes());
                count += 1;
            }
            if count % 2 == 1 {
                return Err(ODD_REFERENCES);
            }
        }
        Ok((xxh3_128(&hashes[..16 * count]) ^ key.rotate_left(1), label_bytes))
    }

    /// Iterates over the labels as sent, which may be unsorted and have duplicates. Ends after the first error.
    pub fn labels(&self) -> impl Iterator<Item = Result<(&'a str, &'a str), DecodeError>> + use<'a> {
        LabelIter { fields: ProtobufFields::new(self.labels), packed: &[], symbols: self.symbols.clone() }
    }

    #[inline]
    fn fields(&self, number: u32) -> impl Iterator<Item = Result<ProtobufField<'a>, DecodeError>> + use<'a> {
        let region = if number == LABELS { self.labels } else { self.rest };
        ProtobufFields::new(region).filter(move |field| !matches!(field, Ok(field) if field.number != number))
    }

    /// Iterates over the float samples.
    #[inline]
    pub fn samples(&self) -> impl Iterator<Item = Result<FloatSample, DecodeError>> + use<'a> {
        let has_start = self.symbols.is_some();
        self.fields(SAMPLES).map(move |field| read_sample(field?.message()?, has_start))
    }

    /// Iterates over the histogram samples. An invalid histogram gives an error, and the iteration continues after it.
    pub fn histograms(&self) -> impl Iterator<Item = Result<HistogramSample, DecodeError>> + use<'a> {
        let has_start = self.symbols.is_some();
        self.fields(self.field_numbers().histograms)
            .map(move |field| histogram::read_histogram(field?.message()?, has_start))
    }

    pub fn has_histograms(&self) -> bool {
        self.fields(self.field_numbers().histograms).next().is_some()
    }

    /// Whether the series has only float samples and metadata.
    pub fn is_float_only(&self) -> bool {
        self.has_only_floats
    }

    pub fn exemplars(&self) -> impl Iterator<Item = Result<Exemplar, DecodeError>> + use<'a> {
        let symbols = self.symbols.clone();
        self.fields(self.field_numbers().exemplars).map(move |field| read_exemplar(field?.bytes()?, symbols.as_ref()))
    }

    /// Returns the metadata of the series, if it has any and it is valid.
    pub fn metadata(&self) -> Option<MetadataRef<'a>> {
        self.try_metadata().ok().flatten()
    }

    /// Like `metadata`, but returns errors.
    pub fn try_metadata(&self) -> Result<Option<MetadataRef<'a>>, DecodeError> {
        let Some(symbols) = &self.symbols else { return Ok(None) };
        let mut found = None;
        for field in self.fields(METADATA) {
            let metadata = found.get_or_insert(MetadataRef { kind: type_name(0), help: "", unit: "" });
            for part in field?.message()? {
                let part = part?;
                match part.number {
                    1 => metadata.kind = type_name(part.varint()?),
                    METADATA_HELP => metadata.help = symbols.text(part.varint()?)?,
                    METADATA_UNIT => metadata.unit = symbols.text(part.varint()?)?,
                    _ => {}
                }
            }
        }
        Ok(found)
    }
}

/// Visits the references to symbols in a series of version 2.0, as far as it can be read.
pub(super) fn for_each_reference(message: &[u8], visit: &mut impl FnMut(u64)) {
    for field in ProtobufFields::new(message).map_while(Result::ok) {
        let Ok(bytes) = field.bytes() else { continue };
        let inner = ProtobufFields::new(bytes).map_while(Result::ok);
        if field.number == LABELS {
            visit_packed(bytes, visit);
        } else if field.number == V2_FIELDS.exemplars {
            for labels in inner.filter(|field| field.number == LABELS) {
                visit_packed(labels.bytes().unwrap_or_default(), visit);
            }
        } else if field.number == METADATA {
            for text in inner.filter(|field| matches!(field.number, METADATA_HELP | METADATA_UNIT)) {
                visit(text.varint().unwrap_or(0));
            }
        }
    }
}

fn visit_packed(mut references: &[u8], visit: &mut impl FnMut(u64)) {
    while let Ok(reference) = read_varint(&mut references) {
        visit(reference);
    }
}

#[inline]
fn read_sample(mut fields: ProtobufFields<'_>, has_start: bool) -> Result<FloatSample, DecodeError> {
    let mut sample = FloatSample { time: 0, value: 0.0, start: 0 };
    while let Some(field) = fields.read()? {
        match field.number {
            1 => sample.value = field.double()?,
            2 => sample.time = field.int()?,
            3 if has_start => sample.start = field.int()?,
            _ => {}
        }
    }
    Ok(sample)
}

fn read_exemplar<'a>(message: &'a [u8], symbols: Option<&Arc<RequestSymbols<'a>>>) -> Result<Exemplar, DecodeError> {
    let mut labels = LabelsBuilder::default();
    let pairs = LabelIter { fields: ProtobufFields::new(message), packed: &[], symbols: symbols.cloned() };
    for pair in pairs.take(MAX_EXEMPLAR_LABELS) {
        let (name, value) = pair?;
        labels.set(name, value);
    }
    let mut value = 0.0;
    let mut time = 0;
    for field in ProtobufFields::new(message) {
        let field = field?;
        match field.number {
            2 => value = field.double()?,
            3 => time = field.int()?,
            _ => {}
        }
    }
    Ok(Exemplar { labels: labels.build(), value, time })
}

/// Further labels of an exemplar are ignored. OpenMetrics allows 128 characters in total.
const MAX_EXEMPLAR_LABELS: usize = 64;

/// Iterates over the label fields of a message.
struct LabelIter<'a> {
    fields: ProtobufFields<'a>,
    /// Only in version 2.0: the references that are not read yet.
    packed: &'a [u8],
    symbols: Option<Arc<RequestSymbols<'a>>>,
}

impl<'a> LabelIter<'a> {
    fn read(&mut self) -> Result<Option<(&'a str, &'a str)>, DecodeError> {
        if !self.packed.is_empty() {
            return self.read_refs().map(Some);
        }
        while let Some(field) = self.fields.read()? {
            if field.number != LABELS {
                continue;
            }
            if self.symbols.is_none() {
                return read_label(field.message()?).map(Some);
            }
            self.packed = field.bytes()?;
            if !self.packed.is_empty() {
                return self.read_refs().map(Some);
            }
        }
        Ok(None)
    }

    fn read_refs(&mut self) -> Result<(&'a str, &'a str), DecodeError> {
        let symbols = self.symbols.as_ref().ok_or(ODD_REFERENCES)?;
        let name = symbols.text(read_varint(&mut self.packed)?)?;
        if self.packed.is_empty() {
            return Err(ODD_REFERENCES);
        }
        Ok((name, symbols.text(read_varint(&mut self.packed)?)?))
    }
}

impl<'a> Iterator for LabelIter<'a> {
    type Item = Result<(&'a str, &'a str), DecodeError>;
    fn next(&mut self) -> Option<Self::Item> {
        let pair = self.read();
        if pair.is_err() {
            (self.fields, self.packed) = (ProtobufFields::new(&[]), &[]);
        }
        pair.transpose()
    }
}

pub(super) fn read_label(mut fields: ProtobufFields<'_>) -> Result<(&str, &str), DecodeError> {
    let mut name = "";
    let mut value = "";
    while let Some(field) = fields.read()? {
        match field.number {
            1 => name = field.text()?,
            2 => value = field.text()?,
            _ => {}
        }
    }
    Ok((name, value))
}
