//! Removes samples from a remote write request, and splits a request. All other bytes are copied unchanged.

use super::RemoteWriteVersion;
use super::series::{SAMPLES, SeriesFields, V1_FIELDS, V2_FIELDS, for_each_reference};
use super::symbols::SYMBOLS;
use encoding::error::DecodeError;
use encoding::protobuf::{for_each_field, put_bytes};

/// A sample or a series to remove from a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct SampleRemoval {
    /// The index of the series in the request.
    pub series: u32,
    pub kind: RemovalKind,
    /// The index of the sample among those of its type in the series. Ignored for a whole series.
    pub sample: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum RemovalKind {
    /// The whole series.
    Series,
    Float,
    Histogram,
}

/// Removes samples and series from a request. A series without remaining samples is kept with its other fields. The
/// request must have been read by `series` without an error; otherwise everything after the first invalid field is
/// lost.
pub fn remove_samples(body: &[u8], version: RemoteWriteVersion, refused: &[SampleRemoval]) -> Vec<u8> {
    let mut refused = refused.to_vec();
    refused.sort_unstable();
    let mut left = refused.as_slice();
    let mut out = Vec::with_capacity(body.len());
    let mut series = 0;
    for_each_field(body, |field, raw| {
        if field.number != version.series_field() {
            return out.extend_from_slice(raw);
        }
        let (here, later) = left.split_at(left.partition_point(|refused| refused.series <= series));
        (left, series) = (later, series + 1);
        match (here.first(), field.bytes()) {
            (None, _) | (_, Err(_)) => out.extend_from_slice(raw),
            (Some(SampleRemoval { kind: RemovalKind::Series, .. }), _) => {}
            (Some(_), Ok(message)) => {
                let numbers = if version == RemoteWriteVersion::V1 { V1_FIELDS } else { V2_FIELDS };
                put_bytes(&mut out, field.number, &remove_from_series(message, numbers, here));
            }
        }
    });
    out
}

fn remove_from_series(message: &[u8], numbers: SeriesFields, refused: &[SampleRemoval]) -> Vec<u8> {
    let mut out = Vec::with_capacity(message.len());
    let mut floats = 0;
    let mut histograms = 0;
    let is_refused = |kind: RemovalKind, at: &mut u32| {
        let found = refused.binary_search_by(|refused| (refused.kind, refused.sample).cmp(&(kind, *at)));
        *at += 1;
        found.is_ok()
    };
    for_each_field(message, |field, raw| {
        let cut = match field.number {
            SAMPLES => is_refused(RemovalKind::Float, &mut floats),
            number if number == numbers.histograms => is_refused(RemovalKind::Histogram, &mut histograms),
            _ => false,
        };
        if !cut {
            out.extend_from_slice(raw);
        }
    });
    out
}

/// Splits a request into `parts`. The series at index `n` goes to part `part_of(n)`. The metadata of version 1.0 and
/// unknown fields go to part 0. Each part gets the symbol table of version 2.0, in which the symbols that it does not use
/// are empty.
pub fn split_request(
    body: &[u8],
    version: RemoteWriteVersion,
    parts: usize,
    part_of: impl Fn(usize) -> usize,
) -> Vec<Vec<u8>> {
    let mut out = vec![Vec::with_capacity(body.len() / parts.max(1) + 1024); parts];
    let used = if version == RemoteWriteVersion::V2 { find_used_symbols(body, parts, &part_of) } else { Vec::new() };
    let mut series = 0;
    let mut symbol = 0;
    for_each_field(body, |field, raw| {
        if field.number == version.series_field() {
            if let Some(part) = out.get_mut(part_of(series)) {
                part.extend_from_slice(raw);
            }
            series += 1;
        } else if version == RemoteWriteVersion::V2 && field.number == SYMBOLS {
            for (part, used) in out.iter_mut().zip(&used) {
                if used[symbol] { part.extend_from_slice(raw) } else { put_bytes(part, SYMBOLS, &[]) }
            }
            symbol += 1;
        } else if let Some(part) = out.first_mut() {
            part.extend_from_slice(raw);
        }
    });
    out
}

/// Returns for each part whether it refers to each symbol.
fn find_used_symbols(body: &[u8], parts: usize, part_of: impl Fn(usize) -> usize) -> Vec<Vec<bool>> {
    let mut symbols = 0;
    for_each_field(body, |field, _| symbols += usize::from(field.number == SYMBOLS));
    let mut used = vec![vec![false; symbols]; parts];
    let mut series = 0;
    for_each_field(body, |field, _| {
        if field.number != RemoteWriteVersion::V2.series_field() {
            return;
        }
        if let (Some(used), Ok(message)) = (used.get_mut(part_of(series)), field.bytes()) {
            for_each_reference(message, &mut |at| {
                if let Some(is_used) = used.get_mut(at as usize) {
                    *is_used = true;
                }
            });
        }
        series += 1;
    });
    used
}

/// Checks that all series, samples, histograms, exemplars and references of a request can be read.
pub fn verify(body: &[u8], version: RemoteWriteVersion) -> Result<(), DecodeError> {
    for series in super::series(body, version) {
        let series = series?;
        series.labels().try_for_each(|pair| pair.map(drop))?;
        series.samples().try_for_each(|sample| sample.map(drop))?;
        series.histograms().try_for_each(|sample| sample.map(drop))?;
        series.exemplars().try_for_each(|exemplar| exemplar.map(drop))?;
        series.try_metadata()?;
    }
    super::metadata(body, version).try_for_each(|metadata| metadata.map(drop))
}
