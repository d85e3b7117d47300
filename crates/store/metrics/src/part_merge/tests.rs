//! A merged part has the same rows as its inputs together, bit for bit.

use super::*;
use crate::part::tests::{any_series, are_identical, bits, open_reader, with_labels};
use proptest::prelude::*;
use std::collections::BTreeMap;

/// One input: series, some with exemplars, and metadata.
#[derive(Debug, Clone)]
struct MergeInput {
    series: Vec<SeriesSamples>,
    exemplars: Vec<Vec<i64>>,
    helps: Vec<u8>,
}

fn any_input() -> impl Strategy<Value = MergeInput> {
    let with = (any_series(), prop_oneof![3 => Just(Vec::new()), 1 => prop::collection::vec(-300i64..300, 1..4)]);
    // Some series have only exemplars.
    let with = (with, 0u8..8).prop_map(|((series, exemplars), n)| match n {
        0 if !exemplars.is_empty() => (SeriesSamples::default(), exemplars),
        _ => (series, exemplars),
    });
    (prop::collection::vec(with, 0..25), prop::collection::vec(0u8..5, 0..3)).prop_map(|(all, helps)| {
        let (series, exemplars): (Vec<_>, Vec<_>) = all.into_iter().unzip();
        MergeInput { series: with_labels(series), exemplars, helps }
    })
}

fn metadata(help: u8) -> MetricMetadata {
    let family = format!("m{}", help % 2);
    let kind = "gauge".to_owned();
    MetricMetadata { family, kind, help: help.to_string(), unit: String::new() }
}

fn encode(input: &MergeInput, at: usize) -> TenantPart {
    let mut encoder = MetricEncoder::new(&MetricStoreSettings { page_samples: 50, ..MetricStoreSettings::default() })
        .expect("compressors");
    for (series, times) in input.series.iter().zip(&input.exemplars) {
        let exemplar = |time: &i64| Exemplar { labels: Labels::empty(), value: at as f64, time: *time };
        encoder.push(series, &times.iter().map(exemplar).collect::<Vec<_>>()).expect("in order");
    }
    input.helps.iter().for_each(|help| encoder.push_metadata(metadata(*help)));
    encoder.finish(TenantId::anonymous()).expect("encodes")
}

/// The series that a querier would return for these parts.
fn union(inputs: &[Arc<MetricPartReader>], range: TimeRange) -> Vec<SeriesSamples> {
    let sources = inputs.iter().map(|reader| reader.select(&[], range).expect("selects"));
    let mut all: Vec<SeriesSamples> = SeriesMerge::new(sources.collect()).collect::<Result<_, _>>().expect("decodes");
    // A start timestamp of zero means none.
    all.iter_mut().filter(|s| s.starts.iter().all(|start| *start == 0)).for_each(|s| s.starts.clear());
    all
}

fn exemplars(inputs: &[Arc<MetricPartReader>], range: TimeRange) -> Vec<(Labels, Vec<(i64, u64)>)> {
    let mut all: BTreeMap<Labels, Vec<Exemplar>> = BTreeMap::new();
    for reader in inputs {
        for (labels, exemplars) in reader.exemplars(&[], range).expect("decodes") {
            all.entry(labels).or_default().extend(exemplars);
        }
    }
    all.values_mut().for_each(|exemplars| exemplars.sort_by_key(|e| e.time));
    let plain = |all: Vec<Exemplar>| all.iter().map(|e| (e.time, e.value.to_bits())).collect();
    all.into_iter().map(|(labels, all)| (labels, plain(all))).collect()
}

fn all_metadata(inputs: &[Arc<MetricPartReader>]) -> BTreeSet<MetricMetadata> {
    inputs.iter().flat_map(|reader| reader.metadata().expect("decodes")).collect()
}

fn merge_parts(inputs: &[Arc<MetricPartReader>], range: TimeRange, part_bytes: u64) -> Vec<Arc<MetricPartReader>> {
    let settings = MetricStoreSettings { page_samples: 70, ..MetricStoreSettings::default() };
    let compaction = MetricMerge::new(TenantId::anonymous(), inputs, range, part_bytes, &settings).expect("begins");
    let open = |part: Result<TenantPart, MetricStoreError>| {
        let reader = open_reader(&part.expect("encodes")).expect("opens");
        reader.verify().expect("is whole");
        Arc::new(reader)
    };
    compaction.map(open).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 80, ..ProptestConfig::default() })]

    #[test]
    fn merged_parts_have_the_rows_of_their_inputs(
        inputs in prop::collection::vec(any_input(), 0..5),
        since in prop_oneof![Just(i64::MIN), -300i64..400],
        part_bytes in prop_oneof![Just(u64::MAX), 1u64..5000],
    ) {
        let range = TimeRange::new(since, i64::MAX);
        let readers: Vec<Arc<MetricPartReader>> = inputs.iter().enumerate()
            .map(|(at, input)| Arc::new(open_reader(&encode(input, at)).expect("opens")))
            .collect();
        let want = union(&readers, range);
        let merged = merge_parts(&readers, range, part_bytes);
        let twice = merge_parts(&merged, range, u64::MAX);
        for merged in [&merged, &twice] {
            let got = union(merged, TimeRange::ALL);
            prop_assert_eq!(got.len(), want.len());
            for (got, want) in got.iter().zip(&want) {
                prop_assert!(are_identical(got, want), "{:?}\n{:?}", got, want);
                prop_assert_eq!(bits(&got.values), bits(&want.values));
            }
            prop_assert_eq!(exemplars(merged, TimeRange::ALL), exemplars(&readers, range));
            prop_assert_eq!(all_metadata(merged), all_metadata(&readers));
        }
        prop_assert!(twice.len() <= 1);
    }
}

#[test]
fn samples_of_older_parts_win() {
    let part_of = |values: &[(i64, f64)]| {
        let series = SeriesSamples {
            times: values.iter().map(|v| v.0).collect(),
            values: values.iter().map(|v| v.1).collect(),
            ..SeriesSamples::new(Labels::from_pairs([("__name__", "up")]))
        };
        let input = MergeInput { series: vec![series], exemplars: vec![Vec::new()], helps: Vec::new() };
        Arc::new(open_reader(&encode(&input, 0)).expect("opens"))
    };
    let stale = f64::from_bits(model::rows::STALE_NAN_BITS);
    let merged = merge_parts(
        &[part_of(&[(1, 1.0), (3, stale)]), part_of(&[(2, 2.0), (3, 3.0), (4, 4.0)])],
        TimeRange::ALL,
        u64::MAX,
    );
    let series = union(&merged, TimeRange::ALL).remove(0);
    assert_eq!((series.times.to_vec(), bits(&series.values)), (vec![1, 2, 3, 4], bits(&[1.0, 2.0, stale, 4.0])));
}

fn open_series(series: Vec<SeriesSamples>) -> Arc<MetricPartReader> {
    let input = MergeInput { exemplars: vec![Vec::new(); series.len()], series, helps: Vec::new() };
    Arc::new(open_reader(&encode(&input, 0)).expect("opens"))
}

#[test]
fn a_series_of_any_length_is_stored_and_merged_into_several_parts() {
    let count = MAX_SERIES_SAMPLES + 10_000;
    let histogram = |time| model::rows::HistogramSample { time, start: 0, value: Arc::default() };
    let series = SeriesSamples {
        times: (0..count as i64).collect(),
        values: vec![1.0; count],
        histograms: vec![histogram(-1), histogram(count as i64)],
        ..SeriesSamples::new(Labels::from_pairs([("__name__", "fast")]))
    };
    let merged = merge_parts(&[open_series(vec![series.clone()])], TimeRange::ALL, u64::MAX);
    assert_eq!(Vec::from_iter(merged.iter().map(|part| part.rows())), [MAX_SERIES_SAMPLES as u64 + 1, 10_001]);
    assert!(union(&merged, TimeRange::ALL) == [series]);
}

#[test]
fn a_merge_ends_a_part_whose_label_values_are_long() {
    let to_series = |number: usize| SeriesSamples {
        times: vec![1].into(),
        values: vec![1.0],
        ..SeriesSamples::new(Labels::from_pairs([("query", format!("{number:02}{}", "x".repeat(1 << 20)))]))
    };
    let merged = merge_parts(&[open_series((0..66).map(to_series).collect())], TimeRange::ALL, u64::MAX);
    assert_eq!(Vec::from_iter(merged.iter().map(|part| part.series_count())), [64, 2]);
}
