//! Reads that need only some labels: projected series, and label values.

use super::bodies::SentSeries;
use super::{apply, labels};
use crate::part::tests::values_of;
use crate::{MetricHead, MetricStoreSettings, SeriesProjection, compare_labels, series_identity};
use model::{Labels, MatchOp, Matcher, TenantId, TimeRange};
use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;
use wire::batch::BodyFormat;

/// Series differ in the names of their labels too, and some have no metric name.
fn series_labels(n: i64) -> Labels {
    labels(&[
        ("__name__", ["b", "", "a"][n as usize % 3]),
        ("le", ["10", "+Inf", "", "2.5"][n as usize % 4]),
        (["Host", "pod"][usize::from(n % 5 > 0)], &(n / 12).to_string()),
        ("zone", ["x", "y"][n as usize / 6 % 2]),
    ])
}

/// Gives each series one sample, whose time is its number.
fn add_series(head: &MetricHead, numbers: Range<i64>) {
    let sent: Vec<_> = numbers.map(|n| SentSeries::new(&series_labels(n)).float(n, 1.0)).collect();
    apply(head, BodyFormat::PromV1, &sent);
}

#[test]
fn whole_series_come_in_the_order_of_parts() {
    let head = MetricHead::new(MetricStoreSettings::default());
    add_series(&head, 0..4200);
    let mut want: Vec<Labels> = (0..4200).map(series_labels).collect();
    want.sort_by(compare_labels);
    let view = head.view();
    let runs = view.select(&TenantId::anonymous(), &[], TimeRange::ALL).split(8);
    assert_eq!(runs.len(), 2);
    let ids: Vec<u64> = runs.iter().flat_map(|run| run.short_ids()).collect();
    assert_eq!(ids, want.iter().map(|labels| labels.id().0 as u64).collect::<Vec<_>>());
    assert_eq!(runs.into_iter().flatten().map(|series| series.labels()).collect::<Vec<_>>(), want);
}

#[test]
fn projected_series_keep_their_identity_and_share_labels_and_times() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let sent: Vec<_> = (0..600).map(|n| SentSeries::new(&series_labels(n)).float(n % 7, n as f64)).collect();
    apply(&head, BodyFormat::PromV1, &sent);
    let keep = |name: &str| name == "Host" || name == "le";
    let projection = SeriesProjection { labels: Some(Arc::new(keep)), ..SeriesProjection::default() };
    let view = head.view();
    let mut selected = view.select_projected(&TenantId::anonymous(), &[], TimeRange::ALL, &projection);
    let all: Vec<_> = std::iter::from_fn(|| selected.next_identified()).collect();
    assert_eq!(all.len(), sent.len());
    let mut first_labels = HashMap::new();
    let mut first_times = HashMap::new();
    for found in &all {
        let series = &found.series;
        let whole = series_labels(series.values[0] as i64);
        assert_eq!((found.identity, series.labels()), (series_identity(&whole), whole.keep(keep)));
        assert!(first_labels.entry(series.labels()).or_insert(series.labels()).ptr_eq(&series.labels()));
        assert!(first_times.entry(series.times[0]).or_insert(&series.times).ptr_eq(&series.times));
    }
}

#[test]
fn label_values_follow_new_and_removed_series() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let tenant = TenantId::anonymous();
    let check = |numbers: Range<i64>| {
        let not_b = Matcher::new("__name__", MatchOp::NotRegex, "b").expect("a matcher");
        for matchers in [&[][..], &[not_b], &[Matcher::equal("Host", "3")]] {
            for range in [TimeRange::ALL, TimeRange::new(31, 34), TimeRange::new(-9, -1)] {
                let mut series: Vec<_> = numbers.clone().filter(|n| range.contains(*n)).map(series_labels).collect();
                series.retain(|labels| Matcher::all_match(matchers, labels));
                for name in ["", "__name__", "pod", "Host", "x", "absent"] {
                    let mut got = head.view().label_values(&tenant, name, matchers, range);
                    got.sort();
                    assert_eq!(got, values_of(&series, name), "{name:?} of {matchers:?} in {range:?}");
                }
            }
        }
        let other = TenantId::new("other").expect("a name");
        assert!(head.view().label_values(&other, "pod", &[], TimeRange::ALL).is_empty());
    };
    add_series(&head, 0..20);
    check(0..20);
    head.freeze(1);
    add_series(&head, 20..1800);
    check(0..1800);
    head.drop_frozen(1);
    check(20..1800);
    assert!(head.shared.label_index.memory_bytes() > 0);
    assert_eq!(head.remove_idle_series(i64::MAX).removed, 20);
    assert_eq!(head.shared.label_index.memory_bytes(), 0);
    // These take the numbers of the removed series.
    add_series(&head, 1800..1830);
    check(20..1830);
}
