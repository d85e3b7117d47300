//! Encodes series of remote write 2.0: a sample with its labels, metadata and exemplars.

use super::labels::{LabelRank, RankedLabel};
use super::points::DataPoint;
use super::{MetricContext, MetricTranslation, ReusedBuffers, STALE_MARKER};
use crate::otlp::symbols::SymbolInterner;
use crate::otlp::value::read_attribute;
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufField, ProtobufFields, put_bytes, put_double, put_uint};
use encoding::varint::put_varint;

impl MetricTranslation<'_> {
    /// Writes a series with one float sample. `extra` is the name of an additional label, whose value is in the buffer
    /// `text`. Exemplars with values up to `bound` are added to the series.
    pub(super) fn write_float_series(
        &mut self,
        metric: &MetricContext,
        suffix: &str,
        extra: Option<&str>,
        point: &DataPoint<'_>,
        value: f64,
        bound: f64,
    ) {
        let mut message = std::mem::take(&mut self.buffers.part);
        message.clear();
        put_double(&mut message, 1, if point.is_stale { STALE_MARKER } else { value });
        put_uint(&mut message, 2, point.time as u64);
        if point.start != 0 {
            put_uint(&mut message, 3, point.start as u64);
        }
        self.write_series(metric, suffix, extra, 2, &message, bound);
        self.buffers.part = message;
    }

    /// Writes a series with one sample, which is already encoded in `row` for the field `number`.
    pub(super) fn write_series(
        &mut self,
        metric: &MetricContext,
        suffix: &str,
        extra: Option<&str>,
        number: u32,
        row: &[u8],
        bound: f64,
    ) {
        let of_point = self.labels.len();
        if let Some(extra) = extra {
            let value = self.symbols.intern(&self.buffers.text);
            self.labels.push(RankedLabel { name: self.symbols.intern(extra), rank: LabelRank::Own, value });
        }
        let name = &mut self.buffers.name;
        name.clear();
        name.push_str(&metric.name);
        name.push_str(suffix);
        let name = RankedLabel {
            name: self.symbols.intern("__name__"),
            rank: LabelRank::Own,
            value: self.symbols.intern(name),
        };
        self.labels.push(name);
        self.sort_labels();
        self.labels.truncate(of_point);
        let ReusedBuffers { sorted, message, exemplars, .. } = &mut self.buffers;
        message.clear();
        let mut packed = Vec::with_capacity(6 * sorted.len());
        for label in sorted.iter() {
            put_varint(&mut packed, u64::from(label.name.0));
            put_varint(&mut packed, u64::from(label.value.0));
        }
        put_bytes(message, 1, &packed);
        put_bytes(message, number, row);
        while let Some((_, exemplar)) = exemplars.pop_if(|(value, _)| *value <= bound) {
            put_bytes(message, 4, &exemplar);
        }
        packed.clear();
        put_uint(&mut packed, 1, metric.type_number);
        put_uint(&mut packed, 3, u64::from(metric.help.0));
        put_uint(&mut packed, 4, u64::from(metric.unit.0));
        put_bytes(message, 5, &packed);
        put_bytes(&mut self.series, 5, message);
    }

    /// Writes `target_info`, a series with all attributes of the resource, unless it would only have labels that every
    /// series has.
    pub(super) fn write_target_info(&mut self, field: &ProtobufField<'_>, times: &[i64]) -> Result<(), DecodeError> {
        let own: Vec<RankedLabel> =
            self.inherited.iter().copied().filter(|label| label.rank == LabelRank::Own).collect();
        if own.is_empty() || times.is_empty() {
            return Ok(());
        }
        let start = own.len();
        self.labels = own;
        for part in field.message()?.with_number(1) {
            let part = part?;
            let (key, _) = read_attribute(&part)?;
            let identifies = matches!(key, "service.name" | "service.namespace" | "service.instance.id");
            if !identifies || self.settings.keep_identifying_attributes {
                let label = self.attribute_label(&part, LabelRank::Attribute)?;
                self.labels.push(label);
            }
        }
        if self.labels.len() == start {
            return Ok(());
        }
        self.buffers.exemplars.clear();
        let metric = MetricContext {
            name: "target_info".to_owned(),
            type_number: 2,
            delta: None,
            help: self.symbols.intern("Target metadata"),
            unit: SymbolInterner::EMPTY,
        };
        for &time in times {
            let point = DataPoint { fields: ProtobufFields::new(&[]), time, start: 0, is_stale: false };
            self.write_float_series(&metric, "", None, &point, 1.0, f64::INFINITY);
            self.check_size()?;
        }
        Ok(())
    }
}
