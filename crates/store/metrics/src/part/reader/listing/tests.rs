//! Listed series follow the times of their samples, at the cost of few reads.

use super::*;
use crate::part::section;
use crate::part::tests::{any_series, encode, open_reader, values_of, with_labels};
use crate::{MetricPageCache, MetricStoreSettings};
use block::{MemorySections, TenantPart};
use model::SeriesSamples;
use proptest::prelude::*;

const HOUR: i64 = 3_600_000;

fn encode_pages(all: &[SeriesSamples], page_samples: usize) -> TenantPart {
    encode(all, &MetricStoreSettings { page_samples, ..MetricStoreSettings::default() })
}

/// Returns a part with a page for each pod, which has samples at these hours.
fn encode_pods(pods: &[(&str, &[i64])]) -> TenantPart {
    let series = pods.iter().map(|(pod, hours)| SeriesSamples {
        times: hours.iter().map(|hour| hour * HOUR).collect(),
        values: vec![1.0; hours.len()],
        ..SeriesSamples::new(Labels::from_pairs([("__name__", "up"), ("pod", *pod)]))
    });
    encode_pages(&series.collect::<Vec<_>>(), 1)
}

#[test]
fn a_range_between_two_scrapes_lists_a_series_and_a_long_gap_does_not() {
    let part = encode_pods(&[("ended", &[0, 5]), ("paused", &[0, 20]), ("steady", &[0, 5, 6, 20])]);
    let reader = open_reader(&part).expect("opens");
    let range = TimeRange::new(5 * HOUR + 1, 5 * HOUR + 2);
    assert_eq!(reader.matching_label_values("pod", &[], range).expect("reads").collect::<Vec<_>>(), ["steady"]);
}

#[test]
fn only_undecided_and_uncached_pages_of_missing_values_are_read() {
    let part = encode_pods(&[("a", &[0, 5, 20]), ("b", &[0, 5, 20])]);
    let reader = open_reader(&part).expect("opens").with_page_cache(&Arc::new(MetricPageCache::new(1 << 20)));
    let sections = part.sections.iter().filter(|(kind, _)| *kind != section::PAGES).cloned().collect();
    let without_pages = reader.with_sections(|_| Arc::new(MemorySections(sections)));
    let needs_pages = |name, range| without_pages.matching_label_values(name, &[], range).is_err();
    let short = TimeRange::new(4 * HOUR, 6 * HOUR);

    assert!(!needs_pages("pod", TimeRange::new(HOUR, 19 * HOUR)));
    assert!(needs_pages("__name__", short));
    assert_eq!(reader.matching_label_values("__name__", &[], short).expect("reads").collect::<Vec<_>>(), ["up"]);
    assert!(!needs_pages("__name__", short));
    assert!(needs_pages("pod", short));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, ..ProptestConfig::default() })]

    #[test]
    fn listed_series_have_samples_near_the_range(
        all in prop::collection::vec(any_series(), 0..70),
        page_samples in 1usize..500,
        min in -300 * HOUR..300 * HOUR,
        len in 0..20 * HOUR,
    ) {
        let mut all = with_labels(all);
        for series in &mut all {
            series.times.to_mut().iter_mut().for_each(|time| *time *= 10_000);
            series.histograms.iter_mut().for_each(|sample| sample.time *= 10_000);
        }
        let cache = Arc::new(MetricPageCache::new(1 << 20));
        let reader = open_reader(&encode_pages(&all, page_samples)).expect("opens").with_page_cache(&cache);
        let range = TimeRange::new(min, min + len);

        for matchers in [&[Matcher::equal("le", "3")][..], &[]] {
            let listed = reader.series(matchers, range).expect("reads");
            for series in &all {
                let mut times = series.times.iter().copied().chain(series.histograms.iter().map(|sample| sample.time));
                let is_match = Matcher::all_match(matchers, &series.labels());
                if listed.contains(&series.labels()) {
                    prop_assert!(is_match && times.any(|time| (min - HOUR..=min + len + HOUR).contains(&time)));
                } else {
                    prop_assert!(!is_match || !times.any(|time| range.contains(time)));
                }
            }
            for name in ["", "__name__", "le", "pod", "absent"] {
                let values = reader.matching_label_values(name, matchers, range).expect("reads").collect::<Vec<_>>();
                prop_assert_eq!(values, values_of(&listed, name));
            }
        }
    }
}
