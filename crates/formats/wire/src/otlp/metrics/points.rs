//! Translates the data points of each type, and their exemplars.

use super::labels::LabelRank;
use super::{MetricContext, MetricTranslation, STALE_MARKER, shorten_name};
use crate::otlp::exponential;
use crate::otlp::value::{write_display, write_hex};
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufField, ProtobufFields, put_bytes, put_double, put_uint};
use encoding::varint::put_varint;
use model::histogram::ResetHint;
use model::rows::DELTA_START;
use tenancy::DeltaPolicy;

/// The common fields of all types of data points.
#[derive(Clone, Copy)]
pub struct DataPoint<'a> {
    pub fields: ProtobufFields<'a>,
    /// Unix milliseconds.
    pub time: i64,
    /// Unix milliseconds. 0 means that there is none.
    pub start: i64,
    /// Whether the sender marked the point as having no value.
    pub is_stale: bool,
}

/// The field numbers that differ between the types of data points.
#[derive(Clone, Copy)]
struct PointFields {
    attributes: u32,
    exemplars: Option<u32>,
    start: u32,
    time: u32,
    flags: u32,
}

const NUMBER_FIELDS: PointFields = PointFields { attributes: 7, exemplars: Some(5), start: 2, time: 3, flags: 8 };
const HISTOGRAM_FIELDS: PointFields = PointFields { attributes: 9, exemplars: Some(8), start: 2, time: 3, flags: 10 };
const EXPONENTIAL_FIELDS: PointFields =
    PointFields { attributes: 1, exemplars: Some(11), start: 2, time: 3, flags: 10 };
const SUMMARY_FIELDS: PointFields = PointFields { attributes: 7, exemplars: None, start: 2, time: 3, flags: 8 };

/// The maximum number of characters in an exemplar's labels, from OpenMetrics.
const MAX_EXEMPLAR_CHARS: usize = 128;

impl MetricTranslation<'_> {
    pub(super) fn translate_number(
        &mut self,
        metric: &MetricContext,
        field: &ProtobufField<'_>,
    ) -> Result<(), DecodeError> {
        let point = self.read_point(metric, field, NUMBER_FIELDS)?;
        let mut value = None;
        for part in point.fields {
            let part = part?;
            match part.number {
                4 => value = Some(part.double()?),
                6 => value = Some(part.fixed64()? as i64 as f64),
                _ => {}
            }
        }
        if let Some(value) = value.or(point.is_stale.then_some(STALE_MARKER)) {
            self.write_float_series(metric, "", None, &point, value, f64::INFINITY);
        }
        Ok(())
    }

    pub(super) fn translate_histogram(
        &mut self,
        metric: &MetricContext,
        field: &ProtobufField<'_>,
    ) -> Result<(), DecodeError> {
        let point = self.read_point(metric, field, HISTOGRAM_FIELDS)?;
        let mut counts = std::mem::take(&mut self.buffers.counts);
        let mut bounds = std::mem::take(&mut self.buffers.bounds);
        counts.clear();
        bounds.clear();
        let mut count = 0;
        let mut sum = None;
        for part in point.fields {
            let part = part?;
            match part.number {
                4 => count = part.fixed64()?,
                5 => sum = Some(part.double()?),
                6 => part.fixed64s(|count| counts.push(count))?,
                7 => part.doubles(|bound| bounds.push(bound))?,
                _ => {}
            }
        }
        if let Some(sum) = sum {
            self.write_float_series(metric, "_sum", None, &point, sum, f64::NEG_INFINITY);
        }
        self.write_float_series(metric, "_count", None, &point, count as f64, f64::NEG_INFINITY);
        // Each exemplar belongs to the lowest bucket that contains it.
        self.buffers.exemplars.sort_by(|a, b| b.0.total_cmp(&a.0));
        let mut below = 0u64;
        for (bound, count) in bounds.iter().zip(&counts) {
            below = below.saturating_add(*count);
            self.set_number_text(bound);
            self.write_float_series(metric, "_bucket", Some("le"), &point, below as f64, *bound);
            if self.series.len() > self.limit {
                break;
            }
        }
        self.buffers.text.clear();
        self.buffers.text.push_str("+Inf");
        self.write_float_series(metric, "_bucket", Some("le"), &point, count as f64, f64::INFINITY);
        (self.buffers.counts, self.buffers.bounds) = (counts, bounds);
        Ok(())
    }

    pub(super) fn translate_summary(
        &mut self,
        metric: &MetricContext,
        field: &ProtobufField<'_>,
    ) -> Result<(), DecodeError> {
        let point = self.read_point(metric, field, SUMMARY_FIELDS)?;
        // Protobuf omits zeros.
        let mut count = 0;
        let mut sum = 0.0;
        for part in point.fields {
            let part = part?;
            match part.number {
                4 => count = part.fixed64()?,
                5 => sum = part.double()?,
                6 => self.translate_quantile(metric, &point, &part)?,
                _ => {}
            }
            if self.series.len() > self.limit {
                return Ok(());
            }
        }
        self.write_float_series(metric, "_count", None, &point, count as f64, f64::INFINITY);
        self.write_float_series(metric, "_sum", None, &point, sum, f64::INFINITY);
        Ok(())
    }

    fn translate_quantile(
        &mut self,
        metric: &MetricContext,
        point: &DataPoint<'_>,
        field: &ProtobufField<'_>,
    ) -> Result<(), DecodeError> {
        let mut quantile = 0.0;
        let mut value = 0.0;
        for item in field.message()? {
            let item = item?;
            match item.number {
                1 => quantile = item.double()?,
                2 => value = item.double()?,
                _ => {}
            }
        }
        self.set_number_text(&quantile);
        self.write_float_series(metric, "", Some("quantile"), point, value, f64::INFINITY);
        Ok(())
    }

    pub(super) fn translate_exponential(
        &mut self,
        metric: &MetricContext,
        field: &ProtobufField<'_>,
    ) -> Result<(), DecodeError> {
        let point = self.read_point(metric, field, EXPONENTIAL_FIELDS)?;
        let mut message = std::mem::take(&mut self.buffers.part);
        message.clear();
        let reset = match metric.delta {
            Some(DeltaPolicy::Sum) => ResetHint::Yes,
            Some(_) => ResetHint::Gauge,
            None => ResetHint::Unknown,
        };
        match exponential::write_histogram(&point, reset, &mut message)? {
            Err(why) => self.refuse_points(1, || format!("metric {:?}: {why}", shorten_name(&metric.name))),
            Ok(()) => self.write_series(metric, "", None, 3, &message, f64::INFINITY),
        }
        self.buffers.part = message;
        Ok(())
    }

    /// Reads the common fields of a point. Sets `labels` and the exemplars in the buffers.
    fn read_point<'a>(
        &mut self,
        metric: &MetricContext,
        field: &ProtobufField<'a>,
        numbers: PointFields,
    ) -> Result<DataPoint<'a>, DecodeError> {
        let mut point = DataPoint { fields: field.message()?, time: self.now, start: 0, is_stale: false };
        self.labels.clear();
        self.labels.extend_from_slice(&self.inherited);
        self.buffers.exemplars.clear();
        for part in point.fields {
            let part = part?;
            match part.number {
                number if number == numbers.attributes => {
                    let label = self.attribute_label(&part, LabelRank::Attribute)?;
                    self.labels.push(label);
                }
                number if numbers.exemplars == Some(number) => self.read_exemplar(&part)?,
                number if number == numbers.start => point.start = nanos_to_millis(part.fixed64()?),
                number if number == numbers.time => {
                    let time = part.fixed64()?;
                    if time != 0 {
                        point.time = nanos_to_millis(time);
                    }
                }
                number if number == numbers.flags => point.is_stale = part.varint()? & 1 == 1,
                _ => {}
            }
        }

        if metric.delta == Some(DeltaPolicy::Sum) {
            point.start = DELTA_START;
        }
        self.note_time(point.time);
        Ok(point)
    }

    fn read_exemplar(&mut self, field: &ProtobufField<'_>) -> Result<(), DecodeError> {
        let mut value = 0.0;
        let mut time = 0;
        let mut chars = 0;
        let mut refs = Vec::new();
        for part in field.message()? {
            let part = part?;
            let id = match part.number {
                2 => {
                    time = nanos_to_millis(part.fixed64()?);
                    continue;
                }
                3 => {
                    value = part.double()?;
                    continue;
                }
                6 => {
                    value = part.fixed64()? as i64 as f64;
                    continue;
                }
                4 => "span_id",
                5 => "trace_id",
                _ => continue,
            };
            let text = &mut self.buffers.text;
            text.clear();
            write_hex(text, part.bytes()?);
            if !text.is_empty() {
                chars += id.len() + text.len();
                refs.extend([self.symbols.intern(id), self.symbols.intern(text)]);
            }
        }
        for part in field.message()?.with_number(7) {
            let label = self.attribute_label(&part?, LabelRank::Attribute)?;
            let len = |symbol| self.symbols.text(symbol).chars().count();
            chars += len(label.name) + len(label.value);
            if chars > MAX_EXEMPLAR_CHARS {
                break;
            }
            refs.extend([label.name, label.value]);
        }
        let mut message = Vec::new();
        let mut packed = Vec::new();
        refs.iter().for_each(|symbol| put_varint(&mut packed, u64::from(symbol.0)));
        put_bytes(&mut message, 1, &packed);
        put_double(&mut message, 2, value);
        put_uint(&mut message, 3, time as u64);
        self.buffers.exemplars.push((value, message));
        Ok(())
    }

    /// Sets `text` of the buffers to a bound or a quantile.
    fn set_number_text(&mut self, number: &f64) {
        self.buffers.text.clear();
        write_display(&mut self.buffers.text, number);
    }
}

fn nanos_to_millis(nanos: u64) -> i64 {
    (nanos / 1_000_000) as i64
}
