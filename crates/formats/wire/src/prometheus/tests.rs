//! Tests reading and changing remote write requests.

use super::*;
use encoding::protobuf::{put_bytes, put_double, put_uint};
use encoding::varint::put_varint;
use model::histogram::{BucketSpan, ResetHint};
use model::{Exemplar, Histogram, Labels};
use proptest::prelude::*;
use std::collections::BTreeMap;

const VERSIONS: [RemoteWriteVersion; 2] = [RemoteWriteVersion::V1, RemoteWriteVersion::V2];

type OwnedPair = (String, String);

#[derive(Debug, Clone, PartialEq, Default)]
struct WrittenSeries {
    labels: Vec<OwnedPair>,
    /// Time, bits of the value, and start time.
    samples: Vec<(i64, u64, i64)>,
    histograms: Vec<HistogramSample>,
    exemplars: Vec<Exemplar>,
    /// Type, help and unit. Only in version 2.0.
    metadata: Option<(u64, String, String)>,
}

/// Encodes requests as senders do.
#[derive(Default)]
struct RequestEncoder {
    symbols: Vec<String>,
}

impl RequestEncoder {
    fn symbol_index(&mut self, text: &str) -> u64 {
        if self.symbols.is_empty() {
            self.symbols.push(String::new());
        }
        let at = self.symbols.iter().position(|symbol| symbol == text);
        at.unwrap_or_else(|| {
            self.symbols.push(text.to_owned());
            self.symbols.len() - 1
        }) as u64
    }

    fn encode_labels<'l>(
        &mut self,
        out: &mut Vec<u8>,
        labels: impl Iterator<Item = (&'l str, &'l str)>,
        version: RemoteWriteVersion,
    ) {
        let mut refs = Vec::new();
        for (name, value) in labels {
            let mut pair = Vec::new();
            put_bytes(&mut pair, 1, name.as_bytes());
            put_bytes(&mut pair, 2, value.as_bytes());
            match version {
                RemoteWriteVersion::V1 => put_bytes(out, 1, &pair),
                RemoteWriteVersion::V2 => {
                    [name, value].map(|text| put_varint(&mut refs, self.symbol_index(text))).into_iter().collect()
                }
            }
        }
        if !refs.is_empty() {
            put_bytes(out, 1, &refs);
        }
    }

    fn encode_request(&mut self, series: &[WrittenSeries], version: RemoteWriteVersion) -> Vec<u8> {
        let (histograms, exemplars) = if version == RemoteWriteVersion::V1 { (4, 3) } else { (3, 4) };
        let mut messages = Vec::new();
        for written in series {
            let mut message = Vec::new();
            self.encode_labels(&mut message, written.labels.iter().map(|(n, v)| (n.as_str(), v.as_str())), version);
            for (time, bits, start) in &written.samples {
                let mut sample = Vec::new();
                put_double(&mut sample, 1, f64::from_bits(*bits));
                put_uint(&mut sample, 2, *time as u64);
                put_uint(&mut sample, 3, *start as u64);
                put_bytes(&mut message, 2, &sample);
            }
            for sample in &written.histograms {
                put_bytes(&mut message, histograms, &encode_histogram(sample));
            }
            for exemplar in &written.exemplars {
                let mut out = Vec::new();
                self.encode_labels(&mut out, exemplar.labels.iter(), version);
                put_double(&mut out, 2, exemplar.value);
                put_uint(&mut out, 3, exemplar.time as u64);
                put_bytes(&mut message, exemplars, &out);
            }
            if let (Some((kind, help, unit)), RemoteWriteVersion::V2) = (&written.metadata, version) {
                let mut out = Vec::new();
                put_uint(&mut out, 1, *kind);
                put_uint(&mut out, 3, self.symbol_index(help));
                put_uint(&mut out, 4, self.symbol_index(unit));
                put_bytes(&mut message, 5, &out);
            }
            messages.push(message);
        }
        let mut body = Vec::new();
        self.symbols.iter().for_each(|symbol| put_bytes(&mut body, 4, symbol.as_bytes()));
        messages.iter().for_each(|message| put_bytes(&mut body, version.series_field(), message));
        body
    }
}

fn encode(series: &[WrittenSeries], version: RemoteWriteVersion) -> Vec<u8> {
    RequestEncoder::default().encode_request(series, version)
}

fn encode_histogram(sample: &HistogramSample) -> Vec<u8> {
    let fold = |value: i64| ((value << 1) ^ (value >> 63)) as u64;
    let histogram = &sample.value;
    let mut out = Vec::new();
    match histogram.integer {
        true => put_uint(&mut out, 1, histogram.count as u64),
        false => put_double(&mut out, 2, histogram.count),
    }
    put_double(&mut out, 3, histogram.sum);
    put_uint(&mut out, 4, fold(i64::from(histogram.schema)) & 0xffff_ffff);
    put_double(&mut out, 5, histogram.zero_threshold);
    match histogram.integer {
        true => put_uint(&mut out, 6, histogram.zero_count as u64),
        false => put_double(&mut out, 7, histogram.zero_count),
    }
    for (number, spans, counts) in
        [(8, &histogram.negative_spans, &histogram.negative), (11, &histogram.positive_spans, &histogram.positive)]
    {
        for span in spans {
            let mut inner = Vec::new();
            put_uint(&mut inner, 1, fold(i64::from(span.offset)) & 0xffff_ffff);
            put_uint(&mut inner, 2, u64::from(span.length));
            put_bytes(&mut out, number, &inner);
        }
        let mut packed = Vec::new();
        let mut last = 0;
        for count in counts {
            if histogram.integer {
                put_varint(&mut packed, fold(*count as i64 - last));
                last = *count as i64;
            } else {
                packed.extend_from_slice(&count.to_le_bytes());
            }
        }
        put_bytes(&mut out, if histogram.integer { number + 1 } else { number + 2 }, &packed);
    }
    put_uint(&mut out, 14, u64::from(histogram.reset.code()));
    put_uint(&mut out, 15, sample.time as u64);
    let custom: Vec<u8> = histogram.custom_values.iter().flat_map(|bound| bound.to_le_bytes()).collect();
    put_bytes(&mut out, 16, &custom);
    put_uint(&mut out, 17, sample.start as u64);
    out
}

fn decode(body: &[u8], version: RemoteWriteVersion) -> Result<Vec<WrittenSeries>, DecodeError> {
    let read = |series: Result<TimeSeries<'_>, DecodeError>| {
        let series = series?;
        let labels: Result<Vec<OwnedPair>, _> = series.labels().map(|p| p.map(|(n, v)| (n.into(), v.into()))).collect();
        let samples: Result<Vec<_>, _> =
            series.samples().map(|s| s.map(|s| (s.time, s.value.to_bits(), s.start))).collect();
        let metadata = series.try_metadata()?.map(|m| {
            let code = (0..8).find(|code| type_name(*code) == m.kind).expect("a known kind");
            (code, m.help.to_owned(), m.unit.to_owned())
        });
        Ok(WrittenSeries {
            labels: labels?,
            samples: samples?,
            histograms: series.histograms().collect::<Result<_, _>>()?,
            exemplars: series.exemplars().collect::<Result<_, _>>()?,
            metadata,
        })
    };
    series(body, version).map(read).collect()
}

fn pairs(pairs: &[(&str, &str)]) -> Vec<OwnedPair> {
    pairs.iter().map(|(n, v)| (n.to_string(), v.to_string())).collect()
}

fn histogram(integer: bool) -> HistogramSample {
    let value = Histogram {
        schema: 3,
        zero_threshold: 0.001,
        zero_count: 2.0,
        count: 11.0,
        sum: -4.5,
        reset: ResetHint::Gauge,
        integer,
        positive_spans: vec![BucketSpan { offset: -2, length: 2 }, BucketSpan { offset: 3, length: 1 }],
        positive: vec![3.0, 1.0, 4.0],
        negative_spans: vec![BucketSpan { offset: 0, length: 1 }],
        negative: vec![1.0],
        custom_values: Vec::new().into(),
    };
    HistogramSample { time: 1_700_000_000_000, start: 0, value }
}

fn custom_histogram() -> HistogramSample {
    let value = Histogram {
        schema: -53,
        count: 6.0,
        sum: 2.0,
        integer: true,
        positive_spans: vec![BucketSpan { offset: 1, length: 2 }],
        positive: vec![5.0, 1.0],
        custom_values: vec![0.5, 1.0].into(),
        ..Histogram::default()
    };
    HistogramSample { time: 5, start: 0, value }
}

fn sample_series(version: RemoteWriteVersion) -> Vec<WrittenSeries> {
    let exemplar = Exemplar { labels: Labels::from_pairs([("trace_id", "abc")]), value: 1.5, time: 9 };
    let start = if version == RemoteWriteVersion::V2 { 7 } else { 0 };
    let metadata = (version == RemoteWriteVersion::V2).then(|| (1, "How often.".to_owned(), "seconds".to_owned()));
    vec![
        WrittenSeries {
            labels: pairs(&[("__name__", "up"), ("job", "web")]),
            samples: vec![(-5, 1.0f64.to_bits(), start), (1_700_000_000_000, model::rows::STALE_NAN_BITS, 0)],
            exemplars: vec![exemplar],
            metadata,
            ..WrittenSeries::default()
        },
        WrittenSeries::default(),
        WrittenSeries {
            labels: pairs(&[("__name__", "h")]),
            histograms: vec![histogram(true), histogram(false), custom_histogram()],
            ..WrittenSeries::default()
        },
    ]
}

#[test]
fn truncated_requests_give_an_error_or_complete_series() {
    for version in VERSIONS {
        let body = encode(&sample_series(version), version);
        let want = sample_series(version);
        assert_eq!(decode(&body, version).as_ref(), Ok(&want));
        for len in 0..body.len() {
            if let Ok(found) = decode(&body[..len], version) {
                assert_eq!(found[..], want[..found.len()], "{version:?} cut at {len}");
            }
            let _ = remove_samples(
                &body[..len],
                version,
                &[SampleRemoval { series: 0, kind: RemovalKind::Float, sample: 0 }],
            );
        }
    }
}

#[test]
fn flipped_bits_do_not_panic() {
    for version in VERSIONS {
        let body = encode(&sample_series(version), version);
        for at in 0..8 * body.len() {
            let mut body = body.clone();
            body[at / 8] ^= 1 << (at % 8);
            let _ = decode(&body, version);
        }
    }
}

#[test]
fn keys_depend_only_on_the_labels() {
    for version in VERSIONS {
        let keys = |series: &[WrittenSeries]| -> Vec<u128> {
            let body = encode(series, version);
            super::series(&body, version).map(|s| s.expect("reads").key()).collect()
        };
        let with = |labels: &[(&str, &str)], time| WrittenSeries {
            labels: pairs(labels),
            samples: vec![(time, 0, 0)],
            ..WrittenSeries::default()
        };
        let many: Vec<(String, String)> = (0..100).map(|n| (format!("n{n}"), format!("v{n}"))).collect();
        let many: Vec<(&str, &str)> = many.iter().map(|(n, v)| (n.as_str(), v.as_str())).collect();
        let found = keys(&[
            with(&[("a", "1"), ("b", "2")], 1),
            with(&[("a", "1"), ("b", "2")], 2),
            with(&[("a", "1"), ("b", "3")], 2),
            with(&[("a1", ""), ("b", "2")], 2),
            with(&many, 1),
            with(&many[..99], 1),
            with(&many[1..], 1),
        ]);
        assert_eq!(found[0], found[1]);
        let again = keys(&[with(&[("x", "y")], 1), with(&[("a", "1"), ("b", "2")], 1), with(&many, 1)]);
        assert_eq!((again[1], again[2]), (found[0], found[4]), "{version:?}: keys are equal in different requests");
        let mut distinct = found[1..].to_vec();
        distinct.sort_unstable();
        distinct.dedup();
        assert_eq!(distinct.len(), 6, "{version:?}");
    }
}

#[test]
fn labels_between_other_fields_are_read() {
    let mut first = Vec::new();
    let mut second = Vec::new();
    let mut body = Vec::new();
    put_bytes(&mut first, 1, b"\x0a\x01a\x12\x011");
    put_bytes(&mut first, 1, b"\x0a\x01b\x12\x012");
    put_bytes(&mut first, 2, b"\x10\x05");
    put_bytes(&mut second, 1, b"\x0a\x01a\x12\x011");
    put_bytes(&mut second, 2, b"\x10\x05");
    put_bytes(&mut second, 1, b"\x0a\x01b\x12\x012");
    put_bytes(&mut body, 1, &first);
    put_bytes(&mut body, 1, &second);
    let read: Vec<_> = series(&body, RemoteWriteVersion::V1).map(|s| s.expect("reads")).collect();
    assert_eq!(read[0].key(), read[1].key());
    let written = decode(&body, RemoteWriteVersion::V1).expect("reads");
    assert_eq!(written[0], written[1]);
    assert_eq!(written[0].samples, [(5, 0, 0)]);
}

#[test]
fn inconsistent_requests_are_refused() {
    let v2 = |symbols: &[&[u8]], number: u32, field: &[u8]| {
        let mut body = Vec::new();
        let mut message = Vec::new();
        symbols.iter().for_each(|symbol| put_bytes(&mut body, 4, symbol));
        put_bytes(&mut message, number, field);
        put_bytes(&mut body, 5, &message);
        decode(&body, RemoteWriteVersion::V2).map(drop).map_err(|e| e.to_string())
    };
    let refused = |found: Result<(), String>, word: &str| {
        let error = found.expect_err("refused");
        assert!(error.contains(word), "{word:?} is not in {error:?}");
    };
    assert_eq!(v2(&[b"", b"a"], 1, &[1, 1]), Ok(()));
    refused(v2(&[b"a", b"b"], 1, &[1, 1]), "empty string");
    refused(v2(&[b"", b"a"], 1, &[1, 2]), "symbol table");
    refused(v2(&[], 1, &[0, 0]), "symbol table");
    refused(v2(&[b"", b"a"], 1, &[1, 1, 1]), "odd");
    refused(v2(&[b"", b"\xff"], 1, &[1, 1]), "UTF-8");
    refused(v2(&[b""], 4, &[0x0a, 2, 0, 9]), "symbol table");
    refused(v2(&[b""], 5, &[0x18, 9]), "symbol table");
    refused(v2(&[b""], 2, &[0x08, 1]), "wire type");
}

#[test]
fn an_invalid_histogram_does_not_affect_others() {
    let refused = |change: &dyn Fn(&mut HistogramSample), word: &str| {
        let mut bad = histogram(false);
        change(&mut bad);
        let written = WrittenSeries { histograms: vec![bad, histogram(true)], ..WrittenSeries::default() };
        let body = encode(&[written], RemoteWriteVersion::V1);
        let series = series(&body, RemoteWriteVersion::V1).next().expect("one").expect("reads");
        let found: Vec<_> = series.histograms().collect();
        let error = found[0].as_ref().expect_err("refused").to_string();
        assert!(error.contains(word), "{word:?} is not in {error:?}");
        assert_eq!(found[1], Ok(histogram(true)), "the next histogram is read");
    };
    refused(&|h| h.value.schema = 53, "schema");
    refused(&|h| h.value.schema = -5, "schema");
    refused(&|h| h.value.positive.push(1.0), "different number of buckets");
    refused(&|h| h.value.positive_spans[1].length = u32::MAX, "different number of buckets");
    refused(&|h| h.value.positive_spans[1].offset = -1, "begins before");
    refused(&|h| h.value.positive_spans[0].offset = i32::MAX, "last bucket index");
    refused(&|h| h.value.negative[0] = -1.0, "negative");
    refused(&|h| h.value.count = -1.0, "negative");
    refused(&|h| h.value.custom_values = vec![1.0].into(), "custom values");
    refused(&|h| h.value.schema = -53, "custom buckets");
    let from_custom = |change: &dyn Fn(&mut Histogram)| {
        let mut sample = custom_histogram();
        change(&mut sample.value);
        move |h: &mut HistogramSample| *h = sample.clone()
    };
    refused(&from_custom(&|h| h.custom_values = vec![2.0, 1.0].into()), "ascending");
    refused(&from_custom(&|h| h.custom_values = vec![1.0].into()), "past its custom values");
    refused(&from_custom(&|h| h.custom_values = vec![0.0, f64::INFINITY].into()), "finite");
    refused(&from_custom(&|h| h.positive_spans[0].offset = -1), "negative index");
}

#[test]
fn metadata_of_version_1_is_read() {
    let mut item = Vec::new();
    let mut body = encode(&sample_series(RemoteWriteVersion::V1), RemoteWriteVersion::V1);
    put_uint(&mut item, 1, 2);
    put_bytes(&mut item, 2, b"up");
    put_bytes(&mut item, 4, b"Whether it is up.");
    put_bytes(&mut item, 5, b"");
    put_bytes(&mut body, 3, &item);
    put_bytes(&mut body, 3, b"\x08\x63");
    let found: Vec<MetricMetadata> = metadata(&body, RemoteWriteVersion::V1).map(|m| m.expect("reads")).collect();
    let want = |family: &str, kind: &str, help: &str| MetricMetadata {
        family: family.into(),
        kind: kind.into(),
        help: help.into(),
        unit: String::new(),
    };
    assert_eq!(found, [want("up", "gauge", "Whether it is up."), want("", "unknown", "")]);
    put_bytes(&mut body, 3, b"\x12\x01\xff");
    put_bytes(&mut body, 3, b"");
    let found: Vec<bool> = metadata(&body, RemoteWriteVersion::V1).map(|m| m.is_ok()).collect();
    assert_eq!(found, [true, true, false], "an error is the last item");
    assert_eq!(metadata(&body, RemoteWriteVersion::V2).count(), 0);
}

#[test]
fn samples_are_removed_and_the_rest_is_kept() {
    for version in VERSIONS {
        let body = encode(&sample_series(version), version);
        let refused = |series, kind, sample| SampleRemoval { series, kind, sample };
        assert_eq!(remove_samples(&body, version, &[]), body);
        let cut = remove_samples(
            &body,
            version,
            &[
                refused(2, RemovalKind::Histogram, 1),
                refused(0, RemovalKind::Float, 1),
                refused(0, RemovalKind::Histogram, 0),
                refused(9, RemovalKind::Float, 0),
            ],
        );
        let mut want = sample_series(version);
        want[0].samples.remove(1);
        want[2].histograms.remove(1);
        assert_eq!(decode(&cut, version).as_ref(), Ok(&want));
        let cut = remove_samples(
            &body,
            version,
            &[
                refused(0, RemovalKind::Float, 0),
                refused(0, RemovalKind::Series, 0),
                refused(1, RemovalKind::Series, 0),
            ],
        );
        assert_eq!(decode(&cut, version).as_deref(), Ok(&sample_series(version)[2..]));
    }
}

#[test]
fn requests_are_split_by_series() {
    for version in VERSIONS {
        let mut body = encode(&sample_series(version), version);
        if version == RemoteWriteVersion::V1 {
            put_bytes(&mut body, 3, b"\x12\x02up");
        }
        let parts = split_request(&body, version, 3, |series| if series == 1 { 2 } else { 1 });
        let all = sample_series(version);
        assert_eq!(decode(&parts[0], version), Ok(vec![]));
        assert_eq!(decode(&parts[1], version), Ok(vec![all[0].clone(), all[2].clone()]));
        assert_eq!(decode(&parts[2], version), Ok(vec![all[1].clone()]));
        assert!(!parts[0].windows(8).any(|bytes| bytes == b"__name__"), "unused symbols are left out");
        let lists: Vec<usize> = parts.iter().map(|part| metadata(part, version).count()).collect();
        assert_eq!(lists, if version == RemoteWriteVersion::V1 { [1, 0, 0] } else { [0, 0, 0] });
    }
}

fn any_histograms() -> impl Strategy<Value = HistogramSample> {
    let side = prop::collection::vec((0i32..5, prop::collection::vec(0u32..1 << 30, 0..4)), 0..3);
    (side.clone(), side, any::<bool>(), any::<i64>(), any::<u64>(), -4i32..=8, 0u64..4).prop_map(
        |(positive, negative, integer, time, sum, schema, reset)| {
            let spans = |side: &[(i32, Vec<u32>)]| {
                side.iter()
                    .map(|(offset, counts)| BucketSpan { offset: *offset, length: counts.len() as u32 })
                    .collect()
            };
            let counts = |side: &[(i32, Vec<u32>)]| side.iter().flat_map(|(_, c)| c).map(|c| f64::from(*c)).collect();
            let value = Histogram {
                schema,
                sum: f64::from_bits(sum),
                count: 1e9,
                integer,
                reset: ResetHint::from_code(reset),
                positive_spans: spans(&positive),
                positive: counts(&positive),
                negative_spans: spans(&negative),
                negative: counts(&negative),
                ..Histogram::default()
            };
            HistogramSample { time, start: 0, value }
        },
    )
}

/// Returns the counts by bucket index, after merging groups of `factor` buckets.
fn counts_by_index(spans: &[BucketSpan], counts: &[f64], factor: i64) -> BTreeMap<i64, f64> {
    let mut found = BTreeMap::new();
    let mut at = 0i64;
    let mut counts = counts.iter();
    for span in spans {
        at += i64::from(span.offset);
        for count in counts.by_ref().take(span.length as usize) {
            // The wider bucket with the same or the next higher upper bound.
            let wider = at.div_euclid(factor) + i64::from(at.rem_euclid(factor) > 0);
            *found.entry(wider).or_default() += count;
            at += 1;
        }
    }
    found
}

fn any_series() -> impl Strategy<Value = Vec<WrittenSeries>> {
    let labels = prop::collection::vec((".{0,8}", ".{0,8}"), 0..5);
    let samples = prop::collection::vec((any::<i64>(), any::<u64>(), Just(0)), 0..4);
    let histograms = prop::collection::vec(any_histograms(), 0..2);
    let series = (labels, samples, histograms).prop_map(|(labels, samples, histograms)| WrittenSeries {
        labels,
        samples,
        histograms,
        ..WrittenSeries::default()
    });
    prop::collection::vec(series, 0..5)
}

proptest! {
    #[test]
    fn finer_histograms_are_stored_with_schema_8(sample in any_histograms(), first in -100_000i32..100_000, schema in 9i32..=52) {
        let mut sent = sample;
        sent.value.schema = schema;
        for spans in [&mut sent.value.positive_spans, &mut sent.value.negative_spans] {
            spans.iter_mut().take(1).for_each(|span| span.offset = first);
        }
        for version in VERSIONS {
            let body = encode(&[WrittenSeries { histograms: vec![sent.clone()], ..WrittenSeries::default() }], version);
            let found = decode(&body, version).expect("reads").remove(0).histograms.remove(0).value;
            prop_assert_eq!((found.schema, found.count.to_bits()), (8, sent.value.count.to_bits()));
            let factor = 1i64 << (schema - 8);
            for (spans, counts, sent_spans, sent_counts) in [
                (&found.positive_spans, &found.positive, &sent.value.positive_spans, &sent.value.positive),
                (&found.negative_spans, &found.negative, &sent.value.negative_spans, &sent.value.negative),
            ] {
                prop_assert_eq!(counts_by_index(spans, counts, 1), counts_by_index(sent_spans, sent_counts, factor));
            }
        }
    }

    #[test]
    fn requests_are_decoded_as_encoded(series in any_series()) {
        for version in VERSIONS {
            let body = encode(&series, version);
            prop_assert_eq!(decode(&body, version), Ok(series.clone()));
            prop_assert_eq!(verify(&body, version), Ok(()));
        }
    }

    #[test]
    fn removing_a_label_equals_encoding_without_it(series in any_series(), name in ".{0,3}") {
        for version in VERSIONS {
            let body = encode(&series, version);
            let names = series.iter().flat_map(|written| &written.labels).map(|label| label.0.clone());
            for name in names.chain([name.clone()]) {
                let mut want = series.clone();
                want.iter_mut().for_each(|written| written.labels.retain(|label| label.0 != name));
                let stripped = remove_label(&body, version, &name, |_| true).expect("strips");
                prop_assert_eq!(decode(&stripped, version), Ok(want));
                let key = |body: &[u8]| super::series(body, version).map(|s| s.map(|s| s.key())).collect::<Vec<_>>();
                let again = remove_label(&stripped, version, &name, |_| true).expect("strips");
                prop_assert_eq!(key(&stripped), key(&again));
            }
        }
    }

    #[test]
    fn replacing_labels_equals_encoding_with_them(series in any_series(), other in prop::collection::vec(("..?", "..?"), 0..4), at: u64) {
        for version in VERSIONS {
            let body = encode(&series, version);
            let mut want = series.clone();
            let mut changes = BTreeMap::new();
            for (place, written) in want.iter_mut().enumerate().filter(|(place, _)| at >> place & 1 == 1) {
                written.labels = other.clone();
                changes.insert(place as u32, other.clone());
            }
            let changed = replace_labels(&body, version, &changes, 1 << 20).expect("fits");
            prop_assert_eq!(decode(&changed, version), Ok(want));
            let limit = changed.len() - 1.min(changed.len());
            prop_assert_eq!(replace_labels(&body, version, &changes, limit).is_err(), !changed.is_empty());
        }
    }

    #[test]
    fn removing_samples_equals_encoding_without_them(series in any_series(), drop: u64) {
        for version in VERSIONS {
            let body = encode(&series, version);
            let mut refused = Vec::new();
            let mut want = series.clone();
            for (at, written) in want.iter_mut().enumerate() {
                let mut sample = 0;
                written.samples.retain(|_| {
                    let cut = drop >> ((7 * at + sample) % 64) & 1 == 1;
                    if cut {
                        refused.push(SampleRemoval { series: at as u32, kind: RemovalKind::Float, sample: sample as u32 });
                    }
                    sample += 1;
                    !cut
                });
            }
            refused.reverse();
            prop_assert_eq!(decode(&remove_samples(&body, version, &refused), version), Ok(want));
        }
    }

    #[test]
    fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>) {
        for version in VERSIONS {
            let _ = decode(&bytes, version);
            let _ = metadata(&bytes, version).count();
            let _ = split_request(&bytes, version, 2, |series| series % 2);
            let _ = remove_label(&bytes, version, "a", |_| true);
            let _ = replace_labels(&bytes, version, &BTreeMap::from([(0, vec![("a", "b")])]), 1 << 10);
        }
    }
}
