//! Turns a message `Metric` into the samples that the text formats would have.

use super::native::{self, COUNT, FLOAT_COUNT, SUM};
use super::series::{LABEL, ProtobufSeries, read_exemplar};
use crate::bounds::{BUCKET_LABEL, QUANTILE_LABEL};
use crate::error::{ExpositionFault, ParseStop};
use crate::item::{ExemplarList, ExposedValue, ExpositionItem, MetricFamily, MetricKind, ServedSample};
use crate::parser::ParserOptions;
use crate::series::{ExposedSeries, ServedSeries};
use encoding::error::DecodeError;
use encoding::protobuf::ProtobufFields;
use model::Histogram;
use xxhash_rust::xxh3::xxh3_64_with_seed;

const METRIC_GAUGE: u32 = 2;
const METRIC_COUNTER: u32 = 3;
const METRIC_SUMMARY: u32 = 4;
const METRIC_UNTYPED: u32 = 5;
const METRIC_TIME: u32 = 6;
const METRIC_HISTOGRAM: u32 = 7;
/// In `Counter`, `Gauge` and `Untyped`.
const SINGLE_VALUE: u32 = 1;
const COUNTER_EXEMPLAR: u32 = 2;
/// The quantiles of a `Summary`, and the buckets of a `Histogram`.
const PART: u32 = 3;
const QUANTILE_BOUND: u32 = 1;
const QUANTILE_VALUE: u32 = 2;
const BUCKET_COUNT: u32 = 1;
const BUCKET_BOUND: u32 = 2;
const BUCKET_EXEMPLAR: u32 = 3;
const BUCKET_FLOAT_COUNT: u32 = 4;
/// Each bucket repeats the labels. Together they may be this many times as large as the largest metric.
const MAX_EXPANSION: usize = 16;

pub struct MetricReader<'a> {
    family: &'a MetricFamily,
    options: &'a ParserOptions,
    family_number: u64,
    metric: &'a [u8],
    /// The message for the type of the family, such as `Counter`.
    content: ProtobufFields<'a>,
    time: Option<i64>,
    /// A hash of the name and the labels, and their size.
    key: u64,
    label_bytes: usize,
}

/// One sample of a metric.
struct MetricPart<'a> {
    suffix: &'static str,
    bound: Option<(&'static str, f64)>,
    value: ExposedValue<'a>,
}

impl<'a> MetricReader<'a> {
    pub fn new(
        family: &'a MetricFamily,
        metric: &'a [u8],
        options: &'a ParserOptions,
        family_number: u64,
    ) -> Result<MetricReader<'a>, DecodeError> {
        let content_field = match family.kind {
            MetricKind::Counter => METRIC_COUNTER,
            MetricKind::Gauge => METRIC_GAUGE,
            MetricKind::Summary => METRIC_SUMMARY,
            MetricKind::Histogram | MetricKind::GaugeHistogram => METRIC_HISTOGRAM,
            _ => METRIC_UNTYPED,
        };
        let mut content = ProtobufFields::new(&[]);
        let mut time = None;
        let mut key = xxh3_64_with_seed(family.name.as_bytes(), options.key_seed);
        let mut label_bytes = family.name.len();
        for field in ProtobufFields::new(metric) {
            let field = field?;
            match field.number {
                LABEL => {
                    key = xxh3_64_with_seed(field.bytes()?, key);
                    label_bytes += field.bytes()?.len();
                }
                METRIC_TIME => time = Some(field.int()?).filter(|time| *time != 0),
                number if number == content_field => content = field.message()?,
                _ => {}
            }
        }
        Ok(MetricReader { family, options, family_number, metric, content, time, key, label_bytes })
    }

    /// `exemplars` and `histogram` are buffers.
    pub fn report_samples<E>(
        &self,
        exemplars: &mut ExemplarList,
        histogram: &mut Histogram,
        each: &mut impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), ParseStop<E>> {
        exemplars.clear();
        match self.family.kind {
            MetricKind::Summary => self.report_classic(exemplars, each),
            MetricKind::Histogram | MetricKind::GaugeHistogram => self.report_histogram(exemplars, histogram, each),
            _ => {
                let value = ExposedValue::Float(read_single_value(self.content, exemplars)?);
                self.report(MetricPart { suffix: "", bound: None, value }, exemplars, each)
            }
        }
    }

    fn report_histogram<E>(
        &self,
        exemplars: &mut ExemplarList,
        histogram: &mut Histogram,
        each: &mut impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), ParseStop<E>> {
        if !self.options.reads_native_histograms || !native::is_native(self.content)? {
            return self.report_classic(exemplars, each);
        }
        native::read_histogram(self.content, self.family.kind, histogram, exemplars)?;
        if exemplars.is_empty() {
            // Older clients have exemplars only in the classic buckets.
            for bucket in self.parts() {
                read_bucket(bucket?, exemplars)?;
            }
        }
        self.report(
            MetricPart { suffix: "", bound: None, value: ExposedValue::Histogram(histogram) },
            exemplars,
            each,
        )?;
        if self.options.always_reads_classic_histograms && self.parts().next().is_some() {
            self.report_classic(exemplars, each)?;
        }
        Ok(())
    }

    /// Reports a summary or a classic histogram.
    fn report_classic<E>(
        &self,
        exemplars: &mut ExemplarList,
        each: &mut impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), ParseStop<E>> {
        self.check_expansion()?;
        let is_summary = self.family.kind == MetricKind::Summary;
        let (count, sum) = read_totals(self.content, is_summary)?;
        exemplars.clear();
        self.report(MetricPart::total("_count", count), exemplars, each)?;
        self.report(MetricPart::total("_sum", sum), exemplars, each)?;
        let mut lacks_last_bucket = !is_summary;
        for fields in self.parts() {
            let part = if is_summary { read_quantile(fields?)? } else { read_bucket(fields?, exemplars)? };
            lacks_last_bucket &= part.bound != Some((BUCKET_LABEL, f64::INFINITY));
            self.report(part, exemplars, each)?;
            exemplars.clear();
        }
        if lacks_last_bucket {
            self.report(MetricPart::bucket(f64::INFINITY, count), exemplars, each)?;
        }
        Ok(())
    }

    fn check_expansion(&self) -> Result<(), ExpositionFault> {
        let label_fields = ProtobufFields::new(self.metric).count();
        let expanded_bytes = self.parts().count().saturating_mul(self.label_bytes + label_fields);
        let is_too_large = expanded_bytes / MAX_EXPANSION > self.options.max_item_bytes;
        if is_too_large { Err(ExpositionFault::TooLarge) } else { Ok(()) }
    }

    fn parts(&self) -> impl Iterator<Item = Result<ProtobufFields<'a>, DecodeError>> {
        self.content.filter(|field| !matches!(field, Ok(field) if field.number != PART)).map(|field| field?.message())
    }

    fn report<E>(
        &self,
        MetricPart { suffix, bound, value }: MetricPart<'_>,
        exemplars: &ExemplarList,
        each: &mut impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), ParseStop<E>> {
        let mut key = xxh3_64_with_seed(suffix.as_bytes(), self.key);
        if let Some((_, bound)) = bound {
            key = xxh3_64_with_seed(&bound.to_le_bytes(), key);
        }
        let series = ProtobufSeries { family: &self.family.name, suffix, metric: self.metric, bound };
        let series = ServedSeries { key, source: ExposedSeries::Protobuf(&series), position: self.family_number };
        let sample = ServedSample { series, value, time: self.time, kind: Some(self.family.kind), exemplars };
        each(ExpositionItem::Sample(&sample)).map_err(ParseStop::Caller)
    }
}

impl MetricPart<'_> {
    fn total(suffix: &'static str, value: f64) -> MetricPart<'static> {
        MetricPart { suffix, bound: None, value: ExposedValue::Float(value) }
    }

    fn bucket(bound: f64, count: f64) -> MetricPart<'static> {
        MetricPart { suffix: "_bucket", bound: Some((BUCKET_LABEL, bound)), value: ExposedValue::Float(count) }
    }
}

fn read_single_value(mut fields: ProtobufFields<'_>, exemplars: &mut ExemplarList) -> Result<f64, DecodeError> {
    let mut value = 0.0;
    while let Some(field) = fields.read()? {
        match field.number {
            SINGLE_VALUE => value = field.double()?,
            COUNTER_EXEMPLAR => read_exemplar(field.message()?, exemplars)?,
            _ => {}
        }
    }
    Ok(value)
}

/// Returns the count and the sum, which have the same numbers in `Summary` and `Histogram`.
fn read_totals(mut fields: ProtobufFields<'_>, is_summary: bool) -> Result<(f64, f64), DecodeError> {
    let mut count = 0.0;
    let mut sum = 0.0;
    while let Some(field) = fields.read()? {
        match field.number {
            COUNT => count = field.varint()? as f64,
            FLOAT_COUNT if !is_summary && field.double()? > 0.0 => count = field.double()?,
            SUM => sum = field.double()?,
            _ => {}
        }
    }
    Ok((count, sum))
}

fn read_quantile(mut fields: ProtobufFields<'_>) -> Result<MetricPart<'static>, DecodeError> {
    let mut quantile = 0.0;
    let mut value = 0.0;
    while let Some(field) = fields.read()? {
        match field.number {
            QUANTILE_BOUND => quantile = field.double()?,
            QUANTILE_VALUE => value = field.double()?,
            _ => {}
        }
    }
    Ok(MetricPart { suffix: "", bound: Some((QUANTILE_LABEL, quantile)), value: ExposedValue::Float(value) })
}

fn read_bucket(
    mut fields: ProtobufFields<'_>,
    exemplars: &mut ExemplarList,
) -> Result<MetricPart<'static>, DecodeError> {
    let mut bound = 0.0;
    let mut count = 0.0;
    while let Some(field) = fields.read()? {
        match field.number {
            BUCKET_COUNT => count = field.varint()? as f64,
            BUCKET_FLOAT_COUNT if field.double()? > 0.0 => count = field.double()?,
            BUCKET_BOUND => bound = field.double()?,
            BUCKET_EXEMPLAR => read_exemplar(field.message()?, exemplars)?,
            _ => {}
        }
    }
    Ok(MetricPart::bucket(bound, count))
}
