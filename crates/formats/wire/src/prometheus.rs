//! Reads Prometheus remote write 1.0 and 2.0 without copying, and responses of remote read.
//!
//! Field numbers are those of `prometheus.WriteRequest` and `io.prometheus.write.v2.Request` in the public
//! specifications. Unknown and reserved fields are skipped.

pub mod chunk;
pub mod chunk_writer;
pub mod chunked_read;
mod histogram;
mod label_edits;
mod removal;
mod series;
mod symbols;
mod texts;
pub mod write;

pub use histogram::HistogramSample;
pub use label_edits::{remove_label, replace_labels};
pub use removal::{RemovalKind, SampleRemoval, remove_samples, split_request, verify};
pub use series::{FloatSample, MetadataRef, TimeSeries};
pub use texts::{SeriesText, replace_series_texts};

use crate::batch::BodyFormat;
use encoding::error::{DecodeError, until_error};
use encoding::protobuf::ProtobufFields;
use model::MetricMetadata;
use std::sync::Arc;
use symbols::RequestSymbols;

/// The version of the remote write protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RemoteWriteVersion {
    V1,
    V2,
}

impl RemoteWriteVersion {
    /// The number of the field with the series.
    fn series_field(self) -> u32 {
        match self {
            RemoteWriteVersion::V1 => 1,
            RemoteWriteVersion::V2 => 5,
        }
    }

    pub fn format(self) -> BodyFormat {
        match self {
            RemoteWriteVersion::V1 => BodyFormat::PromV1,
            RemoteWriteVersion::V2 => BodyFormat::PromV2,
        }
    }

    pub fn from_format(format: BodyFormat) -> Option<RemoteWriteVersion> {
        match format {
            BodyFormat::LokiPush | BodyFormat::Opaque(_) => None,
            BodyFormat::PromV1 => Some(RemoteWriteVersion::V1),
            BodyFormat::PromV2 => Some(RemoteWriteVersion::V2),
        }
    }
}

/// Iterates over the series of an uncompressed request. Ends after the first error, which may be an invalid symbol
/// table. Allocates memory only for the symbol table of version 2.0, not for samples.
pub fn series(body: &[u8], version: RemoteWriteVersion) -> impl Iterator<Item = Result<TimeSeries<'_>, DecodeError>> {
    let (mut fields, symbols, mut error) = match read_symbols(body, version) {
        Ok(symbols) => (ProtobufFields::new(body), symbols, None),
        Err(error) => (ProtobufFields::new(&[]), None, Some(error)),
    };
    until_error(move || error.take().map(Err).or_else(|| next_series(&mut fields, version, symbols.as_ref())))
}

fn read_symbols(body: &[u8], version: RemoteWriteVersion) -> Result<Option<Arc<RequestSymbols<'_>>>, DecodeError> {
    match version {
        RemoteWriteVersion::V1 => Ok(None),
        RemoteWriteVersion::V2 => RequestSymbols::read(body).map(|symbols| Some(Arc::new(symbols))),
    }
}

#[inline]
fn next_series<'a>(
    fields: &mut ProtobufFields<'a>,
    version: RemoteWriteVersion,
    symbols: Option<&Arc<RequestSymbols<'a>>>,
) -> Option<Result<TimeSeries<'a>, DecodeError>> {
    loop {
        match fields.read() {
            Ok(None) => return None,
            Ok(Some(field)) if field.number == version.series_field() => {
                return Some(field.bytes().and_then(|message| TimeSeries::read(message, symbols.cloned())));
            }
            Ok(Some(_)) => {}
            Err(error) => return Some(Err(error)),
        }
    }
}

/// Iterates over the metadata of metric families in version 1.0. Version 2.0 has it in the series.
pub fn metadata(body: &[u8], version: RemoteWriteVersion) -> impl Iterator<Item = Result<MetricMetadata, DecodeError>> {
    let body = if version == RemoteWriteVersion::V1 { body } else { &[] };
    let mut all = ProtobufFields::new(body).with_number(3).map(|field| read_metadata(field?.message()?));
    until_error(move || all.next())
}

fn read_metadata(mut fields: ProtobufFields<'_>) -> Result<MetricMetadata, DecodeError> {
    let mut metadata =
        MetricMetadata { family: String::new(), kind: type_name(0).into(), help: String::new(), unit: String::new() };
    while let Some(field) = fields.read()? {
        match field.number {
            1 => metadata.kind = type_name(field.varint()?).into(),
            2 => metadata.family = field.text()?.into(),
            4 => metadata.help = field.text()?.into(),
            5 => metadata.unit = field.text()?.into(),
            _ => {}
        }
    }
    Ok(metadata)
}

/// Returns the name of a metric type. Both versions use the same numbers.
fn type_name(code: u64) -> &'static str {
    const NAMES: [&str; 8] =
        ["unknown", "counter", "gauge", "histogram", "gaugehistogram", "summary", "info", "stateset"];
    usize::try_from(code).ok().and_then(|code| NAMES.get(code).copied()).unwrap_or(NAMES[0])
}

#[cfg(test)]
mod tests;
