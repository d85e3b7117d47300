//! Parts return what was written, and damaged parts are refused.

use super::frame::FrameWriter;
use super::numbers::NumberEncoder;
use super::page_layout::{PageLayout, TimeVectors};
use super::page_reader::{PageBuffers, PageCaching, PageReader};
use super::page_writer::PageWriter;
use super::series_iter::{LabelFilter, SeriesProjection};
use super::*;
use crate::error::MetricStoreError;
use crate::histogram::tests::any_histogram;
use crate::series_order::compare_labels;
use crate::{MetricEncoder, MetricPageCache, MetricPartReader, MetricStoreSettings, series_identity};
use block::{MemorySections, TenantPart};
use bytes::Bytes;
use model::rows::{HistogramSample, STALE_NAN_BITS};
use model::{Exemplar, Labels, Matcher, SeriesSamples, TenantId, TimeRange};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;

pub fn encode(all: &[SeriesSamples], settings: &MetricStoreSettings) -> TenantPart {
    let mut encoder = MetricEncoder::new(settings).expect("compressors");
    for (at, series) in all.iter().enumerate() {
        let exemplar = Exemplar { labels: Labels::from_pairs([("trace_id", "abc")]), value: 1.0, time: at as i64 };
        encoder.push(series, &[exemplar][..at % 2]).expect("in order");
    }
    encoder.finish(TenantId::anonymous()).expect("encodes")
}

pub fn open_reader(part: &TenantPart) -> Result<MetricPartReader, MetricStoreError> {
    MetricPartReader::open(Arc::new(MemorySections(part.sections.clone())))
}

/// Returns the sorted values of a label in some series, or the names of their labels if `name` is empty.
pub fn values_of(series: &[Labels], name: &str) -> Vec<String> {
    let pairs = series.iter().flatten().filter(|(own, _)| name.is_empty() || name == *own);
    let values = pairs.map(|(own, value)| if name.is_empty() { own } else { value }.to_owned());
    values.collect::<std::collections::BTreeSet<_>>().into_iter().collect()
}

pub fn bits(values: &[f64]) -> Vec<u64> {
    values.iter().map(|v| v.to_bits()).collect()
}

pub fn are_identical(a: &SeriesSamples, b: &SeriesSamples) -> bool {
    a.labels == b.labels
        && a.times == b.times
        && bits(&a.values) == bits(&b.values)
        && a.starts == b.starts
        && a.histograms == b.histograms
}

fn any_value() -> impl Strategy<Value = f64> {
    prop_oneof![
        4 => (0i32..1000).prop_map(f64::from),
        1 => any::<u64>().prop_map(f64::from_bits),
        1 => (0i32..1000).prop_map(|n| f64::from(n) / 8.0),
        1 => Just(f64::from_bits(model::rows::STALE_NAN_BITS)),
    ]
}

/// A series with floats and perhaps histograms. About half have the times of a common scrape.
pub fn any_series() -> impl Strategy<Value = SeriesSamples> {
    let own = prop::collection::btree_map(-100_000i64..100_000, any_value(), 1..40);
    let scraped = prop::collection::vec(any_value(), 20).prop_map(|all| (0i64..).map(|at| at * 15).zip(all).collect());
    let floats = prop_oneof![scraped, own];
    let histograms = prop::collection::btree_map(-100_000i64..100_000, any_histogram(), 0..3);
    let histograms = prop_oneof![6 => Just(BTreeMap::new()), 1 => histograms];
    (floats, prop_oneof![5 => Just(0i64), 1 => 1i64..5], histograms).prop_map(|(floats, start, histograms)| {
        let mut series = SeriesSamples {
            times: floats.keys().copied().collect(),
            values: floats.values().copied().collect(),
            ..SeriesSamples::default()
        };
        if start > 0 {
            series.starts = (0i64..).map(|at| start * (at / 7)).take(series.times.len()).collect();
            series.starts[0] = start;
        }

        let sample = |(time, value): (&i64, &model::Histogram)| HistogramSample {
            time: *time,
            start: start * (*time % 2).abs(),
            value: Arc::new(value.clone()),
        };
        series.histograms = histograms.iter().map(sample).filter(|h| !floats.contains_key(&h.time)).collect();
        series
    })
}

pub fn with_labels(all: Vec<SeriesSamples>) -> Vec<SeriesSamples> {
    let mut all = all;
    for (at, series) in all.iter_mut().enumerate() {
        let pairs =
            [("__name__", format!("m{}", at % 3)), ("le", (at % 11).to_string()), ("pod", format!("p{}", at / 33))];
        series.labels = Some(Labels::from_pairs(pairs));
    }
    all.sort_by(|a, b| compare_labels(&a.labels(), &b.labels()));
    all
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, ..ProptestConfig::default() })]

    #[test]
    fn parts_round_trip(all in prop::collection::vec(any_series(), 0..60), page_samples in 1usize..2000, min in -200i64..200, len in 0i64..300) {
        let all = with_labels(all);
        let part = encode(&all, &MetricStoreSettings { page_samples, ..MetricStoreSettings::default() });
        let reader = open_reader(&part).expect("opens");
        reader.verify().expect("is whole");
        let got: Vec<SeriesSamples> = reader.select(&[], TimeRange::ALL).expect("selects").map(|s| s.expect("decodes")).collect();
        prop_assert_eq!(got.len(), all.len());
        for (got, want) in got.iter().zip(&all) {
            prop_assert!(are_identical(got, want), "{:?}\n{:?}", got, want);
        }
        // Selecting some of the series returns the same as selecting all.
        let range = TimeRange::new(min, min + len);
        let matchers = [Matcher::new("le", model::MatchOp::Regex, "1|4|10").expect("valid"), Matcher::equal("__name__", "m1")];
        for matchers in [&matchers[..], &matchers[..1], &matchers[1..], &[]] {
            let got: Vec<SeriesSamples> = reader.select(matchers, range).expect("selects").map(|s| s.expect("decodes")).collect();
            let want = all.iter().filter(|s| Matcher::all_match(matchers, &s.labels())).map(|s| clip_series(s, range)).filter(|s| !s.is_empty());
            let want: Vec<SeriesSamples> = want.collect();
            prop_assert_eq!(got.len(), want.len());
            prop_assert!(got.iter().zip(&want).all(|(got, want)| are_identical(got, want)));
        }
    }

    #[test]
    fn label_values_are_those_of_the_matching_series(all in prop::collection::vec(any_series(), 0..40), min in -200_000i64..200_000) {
        let part = encode(&with_labels(all), &MetricStoreSettings { page_samples: 50, ..MetricStoreSettings::default() });
        let reader = open_reader(&part).expect("opens");
        let range = TimeRange::new(min, i64::MAX);
        for matchers in [&[][..], &[Matcher::equal("le", "3")], &[Matcher::equal("le", "none")]] {
            let series = reader.series(matchers, range).expect("reads");
            for name in ["", "__name__", "pod", "absent"] {
                let got = reader.matching_label_values(name, matchers, range).expect("reads").collect::<Vec<_>>();
                prop_assert_eq!(got, values_of(&series, name));
            }
        }
    }

    #[test]
    fn damage_never_panics(all in prop::collection::vec(any_series(), 1..20), flips in prop::collection::vec((0u8..6, any::<usize>(), 1u8..), 1..4), cut in any::<usize>()) {
        let part = encode(&with_labels(all), &MetricStoreSettings { page_samples: 50, ..MetricStoreSettings::default() });
        let mut damaged = part.clone();
        for (section, at, flip) in flips {
            if let Some((_, data)) = damaged.sections.get_mut(usize::from(section)) {
                let mut bytes = data.to_vec();
                let at = at % bytes.len();
                bytes[at] ^= flip;
                *data = bytes.into();
            }
        }
        if damaged != part {
            prop_assert!(open_reader(&damaged).and_then(|r| r.verify()).is_err());
        }
        for at in 0..part.sections.len() {
            let mut short = part.clone();
            let len = short.sections[at].1.len();
            short.sections[at].1 = short.sections[at].1.slice(..cut % len);
            prop_assert!(open_reader(&short).and_then(|r| r.verify()).is_err());
        }
    }

    /// Tests the decoder without checksums.
    #[test]
    fn damaged_pages_never_panic(all in prop::collection::vec(any_series(), 1..20), at in any::<usize>(), flip in 1u8.., cut in any::<usize>()) {
        let mut frames = FrameWriter::new(3).expect("zstd");
        let mut numbers = NumberEncoder::new(6);
        // zstd would refuse damaged metadata. Uncompressed, the damage reaches the decoder.
        let mut writer = PageWriter::default();
        let mut vectors = TestVectors(Vec::new());
        for series in &all {
            let number = vectors.add(&series.times);
            let histograms: Vec<i64> = series.histograms.iter().map(|h| h.time).collect();
            let histogram_number = vectors.add(&histograms);
            writer.push(series, (!series.times.is_empty()).then_some(number), (!histograms.is_empty()).then_some(histogram_number));
        }
        let (entry, out) = writer.finish(&mut frames, &mut numbers).expect("writes");
        let mut flipped = out.to_vec();
        flipped[at % out.len()] ^= flip;
        let wanted: Vec<u32> = (0..all.len() as u32).collect();
        for bytes in [&flipped[..], &out[..cut % out.len()]] {
            for from in [0, wanted.len() / 2] {
                if let Ok(mut page) = PageReader::open(&Bytes::copy_from_slice(bytes), entry.series, PageBuffers::default(), PageCaching::default(), &mut vectors) {
                    for place in &wanted[from..] {
                        let _ = page.read_series(*place, TimeRange::ALL, &SeriesProjection::default(), &mut vectors);
                    }
                }
            }
        }
    }
}

/// Returns whether `got` is the projection of `whole`.
fn matches_projection(got: &SeriesSamples, whole: &SeriesSamples, look: &SeriesProjection) -> bool {
    let from = if look.newest_only { whole.times.len().saturating_sub(1) } else { 0 };
    let keeps = |name: &str| look.labels.as_ref().is_none_or(|keep| keep(name));
    let marked = |values: &[f64]| values.iter().map(|v| v.to_bits() == STALE_NAN_BITS).collect::<Vec<_>>();
    let values = &whole.values[from..];
    got.labels() == whole.labels().keep(keeps)
        && got.times == whole.times[from..]
        && got.histograms == whole.histograms
        && match look.presence_only {
            true => marked(&got.values) == marked(values),
            false => bits(&got.values) == bits(values) && (got.starts.is_empty() || got.starts == whole.starts[from..]),
        }
}

proptest! {
    #[test]
    fn projections_return_what_they_ask_for(
        all in prop::collection::vec(any_series(), 1..20), stale in any::<(u8, u8)>(), min in 0i64..100_000, len in 0i64..400_000, every in 1usize..4,
    ) {
        let mut all = with_labels(all);
        for series in all.iter_mut().skip(usize::from(stale.0) % 4).step_by(3) {
            let count = series.values.len().max(1);
            series.values.iter_mut().skip(usize::from(stale.1) % count).step_by(7).for_each(|v| *v = f64::from_bits(STALE_NAN_BITS));
        }
        let part = encode(&all, &MetricStoreSettings { page_samples: 50, ..MetricStoreSettings::default() });
        let reader = Arc::new(open_reader(&part).expect("opens"));
        let range = TimeRange::new(min, min + len);
        let identities = reader.find_series(&[]).expect("finds").identities().expect("reads");
        prop_assert_eq!(identities, all.iter().map(|series| series_identity(&series.labels())).collect::<Vec<_>>());
        let names: Option<LabelFilter> = Some(Arc::new(|name: &str| name == "__name__"));
        for (labels, newest_only, presence_only) in [(&None, true, false), (&names, false, true), (&names, true, true), (&names, false, false)] {
            let look = SeriesProjection { labels: labels.clone(), newest_only, presence_only, totals_only: false };
            let mut read = reader.find_series(&[]).expect("finds").read(range, look.clone());
            for (at, series) in all.iter().enumerate() {
                let whole = clip_series(series, range);
                let got = read.next_unlabelled().expect("reads").expect("as many");
                prop_assert_eq!(got.is_some(), !whole.is_empty());
                // Skip the labels of some series.
                if let Some(mut got) = got.filter(|_| at % every == 0) {
                    got.labels = Some(read.last_labels().expect("labels"));
                    prop_assert!(matches_projection(&got, &whole, &look), "{:?} of {:?}", got, whole);
                }
            }
            prop_assert!(read.next_unlabelled().expect("reads").is_none());
        }
    }

    #[test]
    fn only_series_without_newer_samples_are_skipped(all in prop::collection::vec(any_series(), 1..20), time in 0i64..500_000) {
        let all = with_labels(all);
        let part = encode(&all, &MetricStoreSettings { page_samples: 50, ..MetricStoreSettings::default() });
        let reader = Arc::new(open_reader(&part).expect("opens"));
        let mut read = reader.find_series(&[]).expect("finds").read(TimeRange::ALL, SeriesProjection::default());
        for series in &all {
            if read.skip_older(time).expect("finds") {
                prop_assert!(series.last_time() < time);
                continue;
            }
            let got = read.next_unlabelled().expect("reads").expect("as many").unwrap_or_default();
            prop_assert_eq!((got.times, bits(&got.values)), (series.times.clone(), bits(&series.values)));
        }
        prop_assert!(!read.skip_older(i64::MAX).expect("finds none") && read.next_unlabelled().expect("reads").is_none());
    }

    /// The checksum is valid.
    #[test]
    fn arbitrary_directories_never_panic(body in prop::collection::vec(any::<u8>(), 0..120), small in prop::collection::vec(0u8..6, 0..60)) {
        for body in [body, small] {
            let framed = [&[0][..], &body].concat();
            let directory = [&[FORMAT_VERSION][..], &crc32c::crc32c(&framed).to_le_bytes(), &framed].concat();
            let sections = [section::LABELS, section::TIMES, section::PAGES].map(|kind| (kind, body.clone().into()));
            let sections = [(section::DIRECTORY, directory.into())].into_iter().chain(sections).collect();
            if let Ok(reader) = MetricPartReader::open(Arc::new(MemorySections(sections))) {
                let _ = reader.verify();
                let _ = reader.series(&[], TimeRange::ALL);
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 30, rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_page_cache_does_not_change_series(
        parts in prop::collection::vec(prop::collection::vec(any_series(), 1..40), 2),
        queries in prop::collection::vec((0..10, -200i64..400), 8),
        max_bytes in prop::sample::select(vec![0, 8 << 10, 1 << 20]),
    ) {
        let cache = Arc::new(MetricPageCache::new(max_bytes));
        for all in parts {
            let part = encode(&with_labels(all), &MetricStoreSettings { page_samples: 200, ..MetricStoreSettings::default() });
            let plain = open_reader(&part).expect("opens");
            let cached = open_reader(&part).expect("opens").with_page_cache(&cache);
            for (last_bucket, min) in &queries {
                let matchers = [Matcher::new("le", model::MatchOp::Regex, format!("[0-{last_bucket}]")).expect("valid")];
                let [got, want] = [&cached, &plain].map(|reader| {
                    let series = reader.select(&matchers, TimeRange::new(*min, i64::MAX)).expect("selects");
                    series.collect::<Result<Vec<_>, _>>().expect("decodes")
                });
                prop_assert_eq!(got.len(), want.len());
                prop_assert!(got.iter().zip(&want).all(|(got, want)| are_identical(got, want)));
            }
        }
    }
}

struct TestVectors(Vec<Arc<[i64]>>);

impl TestVectors {
    fn add(&mut self, times: &[i64]) -> u32 {
        self.0.push(times.into());
        self.0.len() as u32 - 1
    }
}

impl TimeVectors for TestVectors {
    fn time_count(&mut self, number: u32) -> Result<usize, MetricStoreError> {
        Ok(self.get(number)?.len())
    }

    fn get(&mut self, number: u32) -> Result<Arc<[i64]>, MetricStoreError> {
        self.0.get(number as usize).cloned().ok_or(MetricStoreError::Corrupt { why: "there is no such vector" })
    }
}

fn clip_series(series: &SeriesSamples, range: TimeRange) -> SeriesSamples {
    let mut out = SeriesSamples { labels: series.labels.clone(), ..SeriesSamples::default() };
    for (at, &time) in series.times.iter().enumerate().filter(|(_, time)| range.contains(**time)) {
        out.times.push(time);
        out.values.push(series.values[at]);
        out.starts.extend(series.starts.get(at));
    }
    out.histograms = series.histograms.iter().filter(|h| range.contains(h.time)).cloned().collect();
    out
}

fn single_series(name: &str, values: &[f64]) -> SeriesSamples {
    let times = (0i64..).map(|at| at * 15_000).take(values.len()).collect();
    SeriesSamples {
        labels: Some(Labels::from_pairs([("__name__", name)])),
        times,
        values: values.to_vec(),
        ..SeriesSamples::default()
    }
}

#[test]
fn a_newer_version_is_refused() {
    let mut part = encode(&[single_series("up", &[1.0])], &MetricStoreSettings::default());
    let mut bytes = part.sections[0].1.to_vec();
    bytes[0] = FORMAT_VERSION + 1;
    part.sections[0].1 = bytes.into();
    let error = open_reader(&part).err().expect("refused").to_string();
    assert_eq!(error, "the metrics of this part have format version 2; this program reads up to 1 and must be updated");
}

#[test]
fn unsorted_series_are_refused() {
    let mut encoder = MetricEncoder::new(&MetricStoreSettings::default()).expect("compressors");
    encoder.push(&single_series("b", &[1.0]), &[]).expect("the first");
    for name in ["b", "a"] {
        assert!(
            matches!(encoder.push(&single_series(name, &[1.0]), &[]), Err(MetricStoreError::OutOfOrder { .. })),
            "{name}"
        );
    }
}

#[test]
fn samples_that_readers_would_refuse_are_not_encoded() {
    let mut encoder = MetricEncoder::new(&MetricStoreSettings::default()).expect("compressors");
    let series = SeriesSamples { times: vec![2, 1].into(), ..single_series("up", &[1.0, 2.0]) };
    encoder.push(&series, &[]).expect("the page is not written yet");
    assert!(encoder.finish(TenantId::anonymous()).is_err());
}

/// Releases up to 0.4.0 wrote such pages if `page_samples` was in the millions.
#[test]
fn a_small_page_may_have_millions_of_numbers_but_not_any_number() {
    let vectors = &mut TestVectors(vec![vec![0; 1 << 20].into()]);
    for (count, is_read) in [(6, true), (33, false)] {
        // Equal steps take no space, so the page fits a vector of any length.
        let mut writer = PageWriter::default();
        for _ in 0..count {
            writer.push(&single_series("m", &[1.0, 2.0]), Some(0), None);
        }
        let mut frames = FrameWriter::new(3).expect("zstd");
        let (_, page) = writer.finish(&mut frames, &mut NumberEncoder::new(6)).expect("writes");
        assert_eq!(PageLayout::decode(&page, count, vectors).is_ok(), is_read, "{count} series");
    }
}

#[test]
fn an_empty_part_has_no_series() {
    let part = encode(&[], &MetricStoreSettings::default());
    let reader = open_reader(&part).expect("opens");
    assert_eq!((part.rows, reader.rows(), reader.series_count()), (0, 0, 0));
    assert!(reader.select(&[], TimeRange::ALL).expect("selects").next().is_none());
    assert!(reader.label_names().is_empty() && reader.metadata().expect("reads").is_empty());
}

#[test]
fn labels_are_listed() {
    let set = |pairs: &[(&str, &str)]| SeriesSamples {
        labels: Some(Labels::from_pairs(pairs.iter().copied())),
        ..single_series("", &[1.0])
    };
    let all =
        [set(&[("__name__", "a"), ("job", "x")]), set(&[("__name__", "a"), ("job", "y")]), set(&[("__name__", "b")])];
    let reader = open_reader(&encode(&all, &MetricStoreSettings::default())).expect("opens");
    assert_eq!(reader.label_names(), ["__name__", "job"]);
    let values = |name| Vec::from_iter(reader.matching_label_values(name, &[], TimeRange::ALL).expect("reads"));
    assert_eq!(values("job"), ["x", "y"]);
    assert!(values("pod").is_empty());
    let jobless = [Matcher::equal("job", "")];
    assert_eq!(reader.series(&jobless, TimeRange::ALL).expect("reads").len(), 1);
    assert!(reader.series(&[], TimeRange::new(1, 5)).expect("reads").is_empty());
}

#[test]
fn the_times_of_a_part_include_its_exemplars() {
    const NOW: i64 = 1_766_000_000_000;
    let cases: [(&[i64], &[i64], TimeRange); 3] = [
        (&[NOW], &[NOW - 15_000], TimeRange::new(NOW - 15_000, NOW)),
        (&[], &[NOW, NOW + 1], TimeRange::new(NOW, NOW + 1)),
        (&[NOW], &[0, 1000 * NOW], TimeRange::new(NOW, NOW)),
    ];
    for (sample_times, exemplar_times, expected) in cases {
        let series = SeriesSamples {
            labels: Some(Labels::from_pairs([("__name__", "latency")])),
            times: sample_times.to_vec().into(),
            values: vec![1.0; sample_times.len()],
            ..SeriesSamples::default()
        };
        let exemplar_at = |time: &i64| Exemplar { labels: Labels::empty(), value: 1.0, time: *time };
        let mut encoder = MetricEncoder::new(&MetricStoreSettings::default()).expect("compressors");
        encoder.push(&series, &Vec::from_iter(exemplar_times.iter().map(exemplar_at))).expect("in order");
        assert_eq!(encoder.finish(TenantId::anonymous()).expect("encodes").times, expected);
    }
}

#[test]
fn labels_that_exceed_a_query_limit_are_refused_before_they_are_decoded() {
    let series = |number: usize| SeriesSamples {
        labels: Some(Labels::from_pairs([("__name__", "hits"), ("path", &*format!("{number:04}{:2000}", ""))])),
        times: vec![1].into(),
        values: vec![1.0],
        ..SeriesSamples::default()
    };
    let part = encode(&Vec::from_iter((0..2000).map(series)), &MetricStoreSettings::default());
    for (limit_mib, fits) in [(2, false), (8, true)] {
        let memory = model::QueryMemory::with_limit(model::ByteSize::mib(limit_mib));
        let reader = open_reader(&part).expect("opens").with_memory(&memory);
        let loaded = reader.load_labels();
        assert_eq!(matches!(loaded, Err(MetricStoreError::Memory(_))), !fits, "{loaded:?}");
        assert_eq!((reader.memory_bytes() > 1 << 20, memory.held()), (fits, 0));
    }
}
