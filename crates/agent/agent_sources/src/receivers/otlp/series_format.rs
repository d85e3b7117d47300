//! Turns OTLP metrics into remote write 1.0, as Alloy's `otelcol.exporter.prometheus` does.

use super::body_check::{check_size, find_field};
use agent_core::config::ConfigValue;
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufFields, for_each_field, put_bytes, put_message, read_varint};
use model::Labels;
use model::clock::unix_millis;
use tenancy::{DeltaPolicy, OtlpNaming, OtlpSettings};
use wire::prometheus::write::put_labels;

/// The headers of fields around a name or a value.
const SYMBOL_OVERHEAD_BYTES: usize = 3;

#[derive(Debug, Clone)]
pub struct SeriesFormat {
    settings: OtlpSettings,
    has_target_info: bool,
}

pub struct ConvertedSeries {
    /// Each is a field of a request, and has one sample.
    pub series: Vec<Vec<u8>>,
    pub refused_points: u64,
}

impl SeriesFormat {
    pub fn read(section: &ConfigValue<'_>) -> SeriesFormat {
        let flag = |key, default| section.get(key).boolean().unwrap_or(default);
        let settings = OtlpSettings {
            naming: match flag("add_metric_suffixes", true) {
                true => OtlpNaming::UnderscoreEscapingWithSuffixes,
                false => OtlpNaming::UnderscoreEscapingWithoutSuffixes,
            },
            promote_resource_attributes: Vec::new(),
            promote_all_resource_attributes: flag("resource_to_telemetry_conversion", false),
            keep_identifying_attributes: flag("keep_identifying_resource_attributes", false),
            promote_scope_metadata: flag("include_scope_labels", true),
            delta: DeltaPolicy::Refuse,
            ..OtlpSettings::default()
        };
        SeriesFormat { settings, has_target_info: flag("include_target_info", true) }
    }

    pub fn convert(&self, request: &[u8], external: &Labels, max_bytes: usize) -> Result<ConvertedSeries, DecodeError> {
        let translated = wire::otlp::metrics::translate(request, &self.settings, unix_millis(), max_bytes)?;
        let fields = ProtobufFields::new(&translated.body);
        let mut table = SymbolTable { symbols: Vec::new(), expanded_bytes: 0, max_bytes };
        for symbol in fields.with_number(4) {
            table.symbols.push(symbol?.text()?);
        }

        let mut series = Vec::new();
        for field in fields.with_number(5) {
            let message = field?.bytes()?;
            let labels = table.read_labels(message)?.without(is_scope_attribute);
            if self.has_target_info || labels.metric_name() != "target_info" {
                series.push(table.encode_series(&Labels::from_pairs(external.iter().chain(&labels)), message)?);
            }
        }
        Ok(ConvertedSeries { series, refused_points: translated.refused })
    }
}

/// The strings of remote write 2.0, which version 1.0 repeats in each series.
struct SymbolTable<'t> {
    symbols: Vec<&'t str>,
    expanded_bytes: usize,
    max_bytes: usize,
}

impl<'t> SymbolTable<'t> {
    fn encode_series(&mut self, labels: &Labels, message: &[u8]) -> Result<Vec<u8>, DecodeError> {
        let mut series = Vec::new();
        put_labels(&mut series, labels);
        for field in ProtobufFields::new(message) {
            let field = field?;
            let row = field.bytes()?;
            // Version 1.0 has no start times, and swaps the numbers of histograms and exemplars.
            match field.number {
                2 => put_message(&mut series, 2, |sample| copy_without(sample, row, 3)),
                3 => put_message(&mut series, 4, |histogram| copy_without(histogram, row, 17)),
                4 => {
                    let mut exemplar = Vec::new();
                    put_labels(&mut exemplar, &self.read_labels(row)?);
                    copy_without(&mut exemplar, row, 1);
                    put_bytes(&mut series, 3, &exemplar);
                }
                _ => {}
            }
        }

        let mut field = Vec::new();
        put_bytes(&mut field, 1, &series);
        Ok(field)
    }

    fn read_labels(&mut self, message: &[u8]) -> Result<Labels, DecodeError> {
        let mut indexes = find_field(message, 1)?.unwrap_or_default();
        let mut pairs = Vec::new();
        while !indexes.is_empty() {
            pairs.push((self.read_symbol(&mut indexes)?, self.read_symbol(&mut indexes)?));
        }
        Ok(Labels::from_pairs(pairs))
    }

    fn read_symbol(&mut self, indexes: &mut &[u8]) -> Result<&'t str, DecodeError> {
        let symbol = *self.symbols.get(read_varint(indexes)? as usize).ok_or(DecodeError::Truncated)?;
        self.expanded_bytes += symbol.len() + SYMBOL_OVERHEAD_BYTES;
        check_size(self.expanded_bytes, self.max_bytes)?;
        Ok(symbol)
    }
}

fn is_scope_attribute(label: &str) -> bool {
    label.strip_prefix("otel_scope_").is_some_and(|name| name != "name" && name != "version")
}

fn copy_without(out: &mut Vec<u8>, message: &[u8], number: u32) {
    for_each_field(message, |field, raw| {
        if field.number != number {
            out.extend_from_slice(raw);
        }
    });
}
