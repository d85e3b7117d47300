//! Encodes remote write 1.0 for the sources of samples.

use encoding::protobuf::{field_len, put_bytes, put_header};
use model::Labels;
use wire::prometheus::write::put_sample;

/// The field of a `WriteRequest` that holds a series.
pub const SERIES_FIELD: u32 = 1;
/// The field of a `TimeSeries` or an `Exemplar` that holds a label.
pub(super) const LABEL_FIELD: u32 = 1;
/// Fields of `Label`.
pub(super) const NAME_FIELD: u32 = 1;
const VALUE_FIELD: u32 = 2;

/// The fields of an uncompressed request: series with sorted labels, and metadata.
#[derive(Debug, Clone, Default)]
pub struct SampleRequest {
    pub bytes: Vec<u8>,
    pub samples: u64,
}

impl SampleRequest {
    /// Adds a series of floats. Times are in Unix milliseconds.
    pub fn add_series(&mut self, labels: &Labels, samples: &[(i64, f64)]) {
        let mut series = Vec::new();
        labels.iter().for_each(|(name, value)| put_label(&mut series, name, value));
        samples.iter().for_each(|(time, value)| put_sample(&mut series, *time, *value));

        put_bytes(&mut self.bytes, SERIES_FIELD, &series);
        self.samples += samples.len() as u64;
    }
}

pub fn put_label(out: &mut Vec<u8>, name: &str, value: &str) {
    put_header(out, LABEL_FIELD, field_len(name.len()) + field_len(value.len()));
    put_bytes(out, NAME_FIELD, name.as_bytes());
    put_bytes(out, VALUE_FIELD, value.as_bytes());
}
