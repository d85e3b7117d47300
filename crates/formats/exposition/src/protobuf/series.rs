//! The labels of series and exemplars in protobuf.

use crate::bounds::write_bound;
use crate::error::ExpositionFault;
use crate::item::ExemplarList;
use crate::label_buffer::LabelBuffer;
use encoding::error::DecodeError;
use encoding::protobuf::ProtobufFields;
use model::labels::METRIC_NAME;

/// In both `Metric` and `Exemplar`.
pub const LABEL: u32 = 1;
const LABEL_NAME: u32 = 1;
const LABEL_VALUE: u32 = 2;
const EXEMPLAR_VALUE: u32 = 2;
const EXEMPLAR_TIME: u32 = 3;
const TIME_SECONDS: u32 = 1;
const TIME_NANOS: u32 = 2;

/// One of the series of a metric.
#[derive(Debug)]
pub struct ProtobufSeries<'a> {
    pub family: &'a str,
    /// Such as `_bucket`.
    pub suffix: &'static str,
    /// The message `Metric`.
    pub metric: &'a [u8],
    /// `le` or `quantile`, with its value.
    pub bound: Option<(&'static str, f64)>,
}

impl ProtobufSeries<'_> {
    pub fn read_labels(&self, labels: &mut LabelBuffer) -> Result<(), ExpositionFault> {
        labels.push_with(METRIC_NAME, |name| name.extend([self.family, self.suffix]));
        if let Some((name, bound)) = self.bound {
            labels.push_with(name, |value| write_bound(value, bound));
        }
        for field in ProtobufFields::new(self.metric) {
            let field = field?;
            if field.number == LABEL {
                read_label(field.message()?, labels)?;
            }
        }
        Ok(())
    }
}

fn read_label(mut fields: ProtobufFields<'_>, labels: &mut LabelBuffer) -> Result<(), DecodeError> {
    let mut name = "";
    let mut value = "";
    while let Some(field) = fields.read()? {
        match field.number {
            LABEL_NAME => name = field.text()?,
            LABEL_VALUE => value = field.text()?,
            _ => {}
        }
    }
    labels.push_with(name, |out| out.push_str(value));
    Ok(())
}

pub fn read_exemplar(mut fields: ProtobufFields<'_>, exemplars: &mut ExemplarList) -> Result<(), DecodeError> {
    let mut value = 0.0;
    let mut time = None;
    while let Some(field) = fields.read()? {
        match field.number {
            LABEL => read_label(field.message()?, &mut exemplars.labels)?,
            EXEMPLAR_VALUE => value = field.double()?,
            EXEMPLAR_TIME => time = Some(read_millis(field.message()?)?),
            _ => {}
        }
    }
    exemplars.push(value, time);
    Ok(())
}

fn read_millis(mut fields: ProtobufFields<'_>) -> Result<i64, DecodeError> {
    let mut millis = 0i64;
    while let Some(field) = fields.read()? {
        match field.number {
            TIME_SECONDS => millis = millis.saturating_add(field.int()?.saturating_mul(1000)),
            TIME_NANOS => millis = millis.saturating_add(field.int()? / 1_000_000),
            _ => {}
        }
    }
    Ok(millis)
}
