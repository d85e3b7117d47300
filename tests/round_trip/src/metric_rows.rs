//! Round trips of samples: through the head and its flushes, then through merges.

mod drawn_series;
mod histograms;
mod request;
mod rows;

use crate::choices::RandomChoices;
use block::{MemorySections, TenantPart};
use metrics::{MetricHead, MetricMerge, MetricPartReader, MetricStoreSettings, SeriesProjection};
use model::{BatchId, MatchOp, Matcher, TenantId, TimeRange};
use rows::{DrawnValue, MetricRows};
use std::sync::Arc;
use wire::batch::{BatchHeader, BodyFormat};

type Part = Arc<MetricPartReader>;

/// Panics unless the drawn samples, exemplars and metadata come back bit for bit.
pub fn check_metrics(choices: &mut RandomChoices) {
    let settings = draw_settings(choices);
    let head = MetricHead::new(settings);
    let mut flushed = Vec::new();
    let mut all = MetricRows::default();
    for (index, rows) in (1..).zip(drawn_series::draw_flushes(choices)) {
        let body = request::encode_request(&rows, choices);
        let parts = flush(&head, index, &body);
        check_parts(&parts, &rows, choices);
        flushed.extend(parts);
        all.add_newer(rows);
    }

    let part_bytes = choices.pick(&[u64::MAX, u64::MAX, u64::MAX, 20_000]);
    let merged = merge(&flushed, TimeRange::ALL, part_bytes, &settings);
    check_parts(&merged, &all, choices);

    if choices.one_in(4) {
        let retained = TimeRange::new(all.draw_time(choices), i64::MAX);
        let rewritten = merge(&merged, retained, u64::MAX, &draw_settings(choices));
        check_parts(&rewritten, &all.select(&[], retained), choices);
    }
}

fn draw_settings(choices: &mut RandomChoices) -> MetricStoreSettings {
    let defaults = MetricStoreSettings::default();
    if !choices.one_in(4) {
        return defaults;
    }
    MetricStoreSettings {
        page_samples: choices.pick(&[1, 50, 700]),
        number_level: choices.pick(&[0, 6, 8]),
        ..defaults
    }
}

fn flush(head: &MetricHead, index: u64, body: &[u8]) -> Vec<Part> {
    let header = BatchHeader {
        id: BatchId(index.into()),
        tenant: TenantId::anonymous(),
        format: BodyFormat::PromV2,
        rows: 0,
        body_len: body.len() as u32,
        times: TimeRange::EMPTY,
        streams: Vec::new(),
    };
    let outcome = head.apply(index, &header, body).expect("the body is valid");
    assert_eq!(outcome.invalid, 0, "the drawn series are valid");

    let parts = head.freeze(index).encode().map(|part| open(part.expect("flushes"))).collect();
    head.drop_frozen(index);
    parts
}

fn merge(inputs: &[Part], range: TimeRange, part_bytes: u64, settings: &MetricStoreSettings) -> Vec<Part> {
    let merge = MetricMerge::new(TenantId::anonymous(), inputs, range, part_bytes, settings).expect("opens the inputs");
    merge.map(|part| open(part.expect("merges"))).collect()
}

fn open(part: TenantPart) -> Part {
    let reader = MetricPartReader::open(Arc::new(MemorySections(part.sections))).expect("opens");
    reader.verify().expect("is whole");
    assert_eq!(reader.rows(), part.rows);
    Arc::new(reader)
}

fn check_parts(parts: &[Part], want: &MetricRows, choices: &mut RandomChoices) {
    MetricRows::read(parts, &[], TimeRange::ALL).assert_equals(want);

    // A selection skips series, also those to which a bucket refers.
    let (name, pattern) = choices.pick(&[("le", "[+1].*"), ("pod", ".*[27]"), ("__name__", "a.*"), ("rare", "")]);
    let matchers = [Matcher::new(name, MatchOp::Regex, pattern).expect("a pattern")];
    let ends = [want.draw_time(choices), want.draw_time(choices)];
    let range = TimeRange::new(ends[0].min(ends[1]), ends[0].max(ends[1]));
    MetricRows::read(parts, &matchers, range).assert_equals(&want.select(&matchers, range));

    for part in parts {
        check_stale_markers(part, want);
    }
}

/// Queries that only count series find the stale markers without decoding values.
fn check_stale_markers(part: &Part, want: &MetricRows) {
    let projection = SeriesProjection { presence_only: true, ..SeriesProjection::default() };
    let stale = model::rows::STALE_NAN_BITS;
    for series in part.find_series(&[]).expect("finds").read(TimeRange::ALL, projection) {
        let series = series.expect("decodes");
        let sent = &want.series[&series.labels()].samples;
        let floats = sent.iter().filter(|(_, sample)| matches!(sample.value, DrawnValue::Float(_)));
        let markers = floats.map(|(time, sample)| (*time, sample.value == DrawnValue::Float(stale)));
        let found = series.times.iter().zip(&series.values).map(|(time, value)| (*time, value.to_bits() == stale));
        assert!(found.eq(markers), "the stale markers of {} differ", series.labels());
    }
}
