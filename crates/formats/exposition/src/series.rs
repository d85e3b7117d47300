//! The name and labels of a sample, not yet decoded.

use crate::error::{ExpositionError, ExpositionFault};
use crate::label_buffer::LabelBuffer;
use crate::protobuf::{self, ProtobufSeries};
use crate::text;
use model::labels::METRIC_NAME;

#[derive(Debug, Clone, Copy)]
pub struct ServedSeries<'a> {
    /// A hash of the series as it is written. It is the same in each body with the same format and seed.
    pub key: u64,
    pub(crate) source: ExposedSeries<'a>,
    /// The number of the line or family.
    pub(crate) position: u64,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum ExposedSeries<'a> {
    Text(&'a [u8]),
    Protobuf(&'a ProtobufSeries<'a>),
}

impl ServedSeries<'_> {
    /// Replaces the content of `labels` with those of the series, including its name, sorted by name.
    ///
    /// # Errors
    /// Only this checks the syntax of the name and the labels.
    pub fn read_labels(&self, labels: &mut LabelBuffer) -> Result<(), ExpositionError> {
        labels.clear();
        let (unit, read) = match self.source {
            ExposedSeries::Text(series) => (text::POSITION_UNIT, text::read_series(series, labels)),
            ExposedSeries::Protobuf(series) => (protobuf::POSITION_UNIT, series.read_labels(labels)),
        };
        read.and_then(|()| check_labels(labels)).map_err(|fault| ExpositionError { unit, number: self.position, fault })
    }
}

fn check_labels(labels: &mut LabelBuffer) -> Result<(), ExpositionFault> {
    labels.sort()?;
    let has_name = labels.iter().any(|(name, value)| name == METRIC_NAME && !value.is_empty());
    if has_name { Ok(()) } else { Err(ExpositionFault::Invalid("a series has no name")) }
}
