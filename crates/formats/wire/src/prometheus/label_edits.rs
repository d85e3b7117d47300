//! Changes labels in a remote write request. All other bytes are copied unchanged.

use super::series::{LABELS, read_label};
use super::symbols::SYMBOLS;
use super::{RemoteWriteVersion, read_symbols};
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufFields, for_each_field, put_bytes, read_varint};
use encoding::varint::put_varint;
use std::collections::{BTreeMap, HashMap};

/// Removes the labels with this name from the series whose index `is_chosen`. If the request is invalid, everything
/// after the first invalid field is lost.
pub fn remove_label(
    body: &[u8],
    version: RemoteWriteVersion,
    name: &str,
    is_chosen: impl Fn(usize) -> bool,
) -> Result<Vec<u8>, DecodeError> {
    let symbols = read_symbols(body, version)?;
    // Compare indexes, because a table may contain the name more than once.
    let is_name: Vec<bool> =
        symbols.iter().flat_map(|symbols| symbols.iter_bytes()).map(|s| s == name.as_bytes()).collect();
    let mut out = Vec::with_capacity(body.len());
    let mut failed = None;
    let mut message = Vec::new();
    let mut refs = Vec::new();
    let mut indexes = 0..;
    for_each_field(body, |field, raw| {
        if field.number != version.series_field() || !indexes.next().is_some_and(&is_chosen) {
            return out.extend_from_slice(raw);
        }
        message.clear();
        let stripped = field.bytes().and_then(|bytes| match version {
            RemoteWriteVersion::V1 => remove_label_v1(bytes, name, &mut message),
            RemoteWriteVersion::V2 => remove_label_v2(bytes, &is_name, &mut message, &mut refs),
        });
        match stripped {
            Ok(()) => put_bytes(&mut out, field.number, &message),
            Err(error) => failed = failed.take().or(Some(error)),
        }
    });
    failed.map_or(Ok(out), Err)
}

fn remove_label_v1(series: &[u8], name: &str, out: &mut Vec<u8>) -> Result<(), DecodeError> {
    let mut fields = ProtobufFields::new(series);
    let mut before = fields.rest();
    while let Some(field) = fields.read()? {
        let raw = &before[..before.len() - fields.rest().len()];
        before = fields.rest();
        let is_stripped = field.number == LABELS
            && match read_label(field.message()?) {
                Err(DecodeError::Utf8) => false,
                label => label?.0 == name,
            };
        if !is_stripped {
            out.extend_from_slice(raw);
        }
    }
    Ok(())
}

fn remove_label_v2(series: &[u8], is_name: &[bool], out: &mut Vec<u8>, refs: &mut Vec<u8>) -> Result<(), DecodeError> {
    let mut fields = ProtobufFields::new(series);
    let mut before = fields.rest();
    while let Some(field) = fields.read()? {
        let raw = &before[..before.len() - fields.rest().len()];
        before = fields.rest();
        if field.number != LABELS {
            out.extend_from_slice(raw);
            continue;
        }
        refs.clear();
        let mut packed = field.bytes()?;
        while !packed.is_empty() {
            let from = packed;
            let at = usize::try_from(read_varint(&mut packed)?).ok();
            if !packed.is_empty() {
                read_varint(&mut packed)?;
            }
            // Keep references past the end of the table. The later check reports them.
            if !at.and_then(|at| is_name.get(at)).is_some_and(|is_name| *is_name) {
                refs.extend_from_slice(&from[..from.len() - packed.len()]);
            }
        }
        put_bytes(out, LABELS, refs);
    }
    Ok(())
}

/// Replaces the labels of some series, given by their index in the request. Returns an error if the result exceeds
/// `limit` bytes. The request must have been read by `series` without an error.
pub fn replace_labels<N: AsRef<str>>(
    body: &[u8],
    version: RemoteWriteVersion,
    labels: &BTreeMap<u32, Vec<(N, N)>>,
    limit: usize,
) -> Result<Vec<u8>, DecodeError> {
    let symbols = read_symbols(body, version)?;
    let mut new = AppendedSymbols {
        first_index: symbols.map_or(0, |symbols| symbols.iter_bytes().count()) as u64,
        ..Default::default()
    };
    if version == RemoteWriteVersion::V2 && new.first_index == 0 && !labels.is_empty() {
        new.index_of(""); // the first symbol must be empty
    }
    let mut out = Vec::with_capacity(body.len());
    let mut at = 0;
    let mut message = Vec::new();
    let mut pair = Vec::new();
    for_each_field(body, |field, raw| {
        if field.number != version.series_field() {
            return out.extend_from_slice(raw);
        }
        let changed = labels.get(&at);
        at += 1;
        let (Some(labels), Ok(bytes)) = (changed, field.bytes()) else { return out.extend_from_slice(raw) };
        // Stop copying once the limit is exceeded.
        if out.len() > limit {
            return;
        }
        message.clear();
        pair.clear();
        match version {
            RemoteWriteVersion::V1 => labels.iter().for_each(|(name, value)| {
                pair.clear();
                put_bytes(&mut pair, 1, name.as_ref().as_bytes());
                put_bytes(&mut pair, 2, value.as_ref().as_bytes());
                put_bytes(&mut message, LABELS, &pair);
            }),
            RemoteWriteVersion::V2 => {
                let texts = labels.iter().flat_map(|(name, value)| [name.as_ref(), value.as_ref()]);
                texts.for_each(|text| put_varint(&mut pair, new.index_of(text)));
                put_bytes(&mut message, LABELS, &pair);
            }
        }
        for_each_field(bytes, |field, raw| {
            if field.number != LABELS {
                message.extend_from_slice(raw);
            }
        });
        put_bytes(&mut out, field.number, &message);
    });
    // The symbols of a table need not be adjacent; only their order matters.
    new.texts.iter().for_each(|text| put_bytes(&mut out, SYMBOLS, text.as_bytes()));
    match out.len() > limit {
        true => Err(DecodeError::TooLarge { len: out.len(), limit }),
        false => Ok(out),
    }
}

/// Symbols that are appended to an existing table.
#[derive(Default)]
struct AppendedSymbols<'l> {
    first_index: u64,
    texts: Vec<&'l str>,
    indexes: HashMap<&'l str, u64>,
}

impl<'l> AppendedSymbols<'l> {
    fn index_of(&mut self, text: &'l str) -> u64 {
        *self.indexes.entry(text).or_insert_with(|| {
            self.texts.push(text);
            self.first_index + self.texts.len() as u64 - 1
        })
    }
}
