//! Takes remote write 1.0, as Alloy's `prometheus.receive_http` does. Like that, it passes on no metadata.

use super::body_check::check_size;
use super::series_format::ConvertedSeries;
use agent_core::context::SAMPLE_BATCH_BYTES;
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufFields, put_bytes, put_message};
use model::Labels;
use std::collections::BTreeMap;
use wire::prometheus::write::put_labels;
use wire::prometheus::{RemoteWriteVersion, TimeSeries, series, verify};

/// The fields of a series with samples, exemplars and histograms.
pub const ROW_FIELDS: &[u32] = &[2, 3, 4];
const SERIES_FIELD: u32 = 1;
const MAX_LABELS: usize = 1000;
/// The memory of a converted row besides its bytes.
const ROW_OVERHEAD_BYTES: usize = 64;

/// Makes a series of each row, so that any number of them can be batched.
pub fn split_rows(request: &[u8], external: &Labels, max_bytes: usize) -> Result<ConvertedSeries, DecodeError> {
    let mut converted = ConvertedSeries { series: Vec::new(), refused_points: 0 };
    let mut bytes = 0;
    let messages = ProtobufFields::new(request).with_number(SERIES_FIELD);
    for (message, decoded) in messages.zip(series(request, RemoteWriteVersion::V1)) {
        let labels = encode_labels(&decoded?, external)?;
        bytes += labels.len() + ROW_OVERHEAD_BYTES;
        check_size(bytes, max_bytes)?;

        for row in message?.message()? {
            let row = row?;
            if ROW_FIELDS.contains(&row.number) {
                let field = encode_row(&labels, row.number, row.bytes()?)?;
                bytes += field.len() + ROW_OVERHEAD_BYTES;
                check_size(bytes, max_bytes)?;
                converted.series.push(field);
            }
        }
    }
    Ok(converted)
}

fn encode_labels(series: &TimeSeries<'_>, external: &Labels) -> Result<Vec<u8>, DecodeError> {
    let mut pairs = BTreeMap::new();
    for pair in series.labels() {
        let (name, value) = pair?;
        if pairs.insert(name, value).is_some() || pairs.len() > MAX_LABELS {
            return Err(DecodeError::Protobuf { why: "a series repeats a label, or has more than 1000" });
        }
    }

    let mut encoded = Vec::new();
    put_labels(&mut encoded, &Labels::from_pairs(external.iter().chain(pairs)));
    Ok(encoded)
}

fn encode_row(labels: &[u8], number: u32, row: &[u8]) -> Result<Vec<u8>, DecodeError> {
    if labels.len() + row.len() > SAMPLE_BATCH_BYTES {
        return Err(DecodeError::Protobuf { why: "a sample with its labels has more than 512 KiB" });
    }
    let mut field = Vec::new();
    put_message(&mut field, SERIES_FIELD, |series| {
        series.extend_from_slice(labels);
        put_bytes(series, number, row);
    });

    // An unreadable row would spoil the batch that it shares with those of other senders.
    verify(&field, RemoteWriteVersion::V1)?;
    Ok(field)
}
