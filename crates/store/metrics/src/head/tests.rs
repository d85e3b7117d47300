//! Tests of the head, by example and against a model.

mod bodies;
mod histogram_totals;
mod long_series;
mod model_test;
mod projections;
mod series_memory;
mod shared_limits;

use super::*;
use bodies::{SentSeries, SentValue, encode_body};
use model::health_series::{HEALTH_METRIC, MAX_FREE_SERIES};
use model::{BatchId, Exemplar, Histogram, Labels, Matcher, MetricMetadata, SeriesSamples, TenantId, TimeRange};
use std::time::Duration;
use wire::batch::{BatchHeader, BodyFormat};

fn header(tenant: &TenantId, format: BodyFormat, body: &[u8]) -> BatchHeader {
    BatchHeader {
        id: BatchId(0),
        tenant: tenant.clone(),
        format,
        rows: 0,
        body_len: body.len() as u32,
        times: TimeRange::EMPTY,
        streams: Vec::new(),
    }
}

fn apply(head: &MetricHead, format: BodyFormat, all: &[SentSeries]) -> ApplyOutcome {
    let body = encode_body(format, all, &[]);
    let tenant = TenantId::anonymous();
    head.apply(1, &header(&tenant, format, &body), &body).expect("applies")
}

fn labels(pairs: &[(&str, &str)]) -> Labels {
    Labels::from_pairs(pairs.iter().copied())
}

fn up_labels(job: &str) -> Labels {
    labels(&[("__name__", "up"), ("job", job)])
}

fn select_all(head: &MetricHead, matchers: &[Matcher]) -> Vec<SeriesSamples> {
    let mut all: Vec<SeriesSamples> = head.view().select(&TenantId::anonymous(), matchers, TimeRange::ALL).collect();
    all.sort_by_key(SeriesSamples::labels);
    all
}

#[test]
fn samples_are_read_by_matchers_and_range() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let all = [
        SentSeries::new(&up_labels("a")).float(10, 1.0).float(20, 2.0),
        SentSeries::new(&up_labels("b")).float(10, 3.0),
    ];
    let outcome = apply(&head, BodyFormat::PromV1, &all);
    assert_eq!(outcome, ApplyOutcome { rows: 3, new_series: 2, ..ApplyOutcome::default() });
    let view = head.view();
    let check = |matchers: &[Matcher], range: (i64, i64), want: &[(&str, &[i64])]| {
        let range = TimeRange::new(range.0, range.1);
        let mut got: Vec<(String, Vec<i64>)> = view
            .select(&TenantId::anonymous(), matchers, range)
            .map(|s| (s.labels().value("job").to_owned(), s.times.to_vec()))
            .collect();
        got.sort();
        let want: Vec<(String, Vec<i64>)> = want.iter().map(|(job, times)| (job.to_string(), times.to_vec())).collect();
        assert_eq!(got, want, "{matchers:?} {range:?}");
        let mut names: Vec<String> = view
            .series(&TenantId::anonymous(), matchers, range)
            .iter()
            .map(|labels| labels.value("job").to_owned())
            .collect();
        names.sort();
        assert_eq!(names, want.iter().map(|(job, _)| job.clone()).collect::<Vec<_>>());
    };
    let not = |name: &str, value: &str| Matcher::new(name, model::MatchOp::NotEqual, value).expect("valid");
    check(&[], (0, 100), &[("a", &[10, 20]), ("b", &[10])]);
    check(&[Matcher::equal("__name__", "up")], (0, 15), &[("a", &[10]), ("b", &[10])]);
    check(&[Matcher::equal("job", "b")], (0, 100), &[("b", &[10])]);
    check(&[not("job", "b")], (0, 100), &[("a", &[10, 20])]);
    check(&[Matcher::equal("absent", "")], (11, 100), &[("a", &[20])]);
    check(&[Matcher::equal("absent", "x")], (0, 100), &[]);
    check(&[Matcher::equal("__name__", "down")], (0, 100), &[]);
    check(&[], (21, 100), &[]);
    assert_eq!(view.select(&TenantId::new("other").expect("a name"), &[], TimeRange::ALL).count(), 0);
}

/// `sample_times` finds where a tenant's samples begin. Samples of other tenants do not matter.
#[test]
fn a_head_finds_a_tenants_oldest_sample() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let me = TenantId::anonymous();
    let other = TenantId::new("other").expect("a name");
    let oldest = |tenant: &TenantId, min, max| {
        head.view().sample_times(tenant, TimeRange::new(min, max)).map(|times| times.range.min)
    };
    assert_eq!(oldest(&me, i64::MIN, i64::MAX), None);
    apply(
        &head,
        BodyFormat::PromV1,
        &[SentSeries::new(&up_labels("a")).float(500, 1.0), SentSeries::new(&up_labels("b")).float(400, 1.0)],
    );
    assert_eq!((oldest(&me, 0, 399), oldest(&me, 0, 400), oldest(&me, 450, 600)), (None, Some(400), Some(400)));
    assert_eq!(oldest(&other, 0, 1000), None);
    // A late sample counts, also while it is frozen, until it is dropped.
    apply(&head, BodyFormat::PromV1, &[SentSeries::new(&up_labels("a")).float(100, 2.0)]);
    assert_eq!((oldest(&me, 0, 200), oldest(&me, 0, 99)), (Some(100), None));
    head.freeze(7);
    apply(&head, BodyFormat::PromV1, &[SentSeries::new(&up_labels("a")).float(900, 1.0)]);
    assert_eq!((oldest(&me, 0, 200), oldest(&me, 600, 1000)), (Some(100), Some(900)));
    head.drop_frozen(7);
    assert_eq!((oldest(&me, 0, 800), oldest(&me, 0, 900)), (None, Some(900)));
}

#[test]
fn the_first_sample_of_a_time_wins() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let histogram = SentValue::Histogram(Histogram { count: 4.0, sum: 1.0, ..Histogram::default() });
    let mut sent = SentSeries::new(&up_labels("a")).float(10, 1.0).float(10, 2.0).float(30, 3.0);
    sent.samples.push((20, 0, histogram.clone()));
    sent.samples.push((30, 0, histogram.clone()));
    let outcome = apply(&head, BodyFormat::PromV1, &[sent]);
    assert_eq!((outcome.rows, outcome.late, outcome.duplicates), (3, 1, 2));
    apply(
        &head,
        BodyFormat::PromV1,
        &[SentSeries::new(&up_labels("a")).float(20, 9.0).float(5, 0.5).float(15, 1.5).float(40, 4.0)],
    );
    let got = &select_all(&head, &[])[0];
    assert_eq!((&got.times[..], &got.values[..]), (&[5, 10, 15, 30, 40][..], &[0.5, 1.0, 1.5, 3.0, 4.0][..]));
    assert_eq!(got.histograms.iter().map(|h| h.time).collect::<Vec<_>>(), [20]);
}

#[test]
fn labels_may_be_sent_in_any_order() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let one = SentSeries::new(&up_labels("a")).float(1, 1.0);
    let mut other = SentSeries::new(&up_labels("a")).float(2, 2.0);
    other.labels.reverse();
    apply(&head, BodyFormat::PromV1, &[one]);
    apply(&head, BodyFormat::PromV1, &[other]);
    apply(&head, BodyFormat::PromV2, &[SentSeries::new(&up_labels("a")).float(3, 3.0)]);
    assert_eq!(head.stats().series, 1);
    assert_eq!(select_all(&head, &[])[0].times, [1, 2, 3]);
}

#[test]
fn values_and_start_timestamps_round_trip() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let stale = f64::from_bits(model::rows::STALE_NAN_BITS);
    let values = [1.5, stale, -0.0, f64::INFINITY, 0.1 + 0.2, 3.0, f64::from_bits(0x7ff8_dead_beef_0001)];
    let mut sent = SentSeries::new(&up_labels("a"));
    for (at, value) in (1i64..).zip(values) {
        sent.samples.push((at * 1000, if at > 3 { 500 } else { 0 }, SentValue::Float(value)));
    }
    apply(&head, BodyFormat::PromV2, &[sent]);
    let part = head.freeze(1).encode().next().expect("a part").expect("encodes");
    let reader = crate::MetricPartReader::open(Arc::new(block::MemorySections(part.sections))).expect("opens");
    let stored = reader.select(&[], TimeRange::ALL).expect("selects").next().expect("a series").expect("decodes");
    for got in [&select_all(&head, &[])[0], &stored] {
        let bits = |values: &[f64]| values.iter().map(|v| v.to_bits()).collect::<Vec<_>>();
        assert_eq!(bits(&got.values), bits(&values));
        assert_eq!(got.starts, [0, 0, 0, 500, 500, 500, 500]);
    }
}

#[test]
fn views_keep_their_samples() {
    let head = MetricHead::new(MetricStoreSettings::default());
    apply(&head, BodyFormat::PromV1, &[SentSeries::new(&up_labels("a")).float(1, 1.0)]);
    let times = |view: &MetricHeadView| {
        let all = view.select(&TenantId::anonymous(), &[], TimeRange::ALL).next();
        all.map(|s| s.times.to_vec()).unwrap_or_default()
    };
    let before = head.view();
    let frozen = head.freeze(7);
    apply(&head, BodyFormat::PromV1, &[SentSeries::new(&up_labels("a")).float(2, 2.0)]);
    let between = head.view();
    assert_eq!((frozen.last_index(), frozen.rows()), (7, 1));
    head.drop_frozen(7);
    assert_eq!((times(&before), times(&between), times(&head.view())), (vec![1], vec![1, 2], vec![2]));
    // A view keeps its series registered until it is dropped.
    head.freeze(8);
    head.drop_frozen(8);
    assert_eq!(head.remove_idle_series(100).removed, 0);
    assert_eq!(times(&between), [1, 2]);
    drop((before, between, frozen));
    assert_eq!(head.remove_idle_series(100).removed, 1);
    assert_eq!((head.stats().series, head.stats().symbols, head.stats().rows), (0, 0, 0));
}

#[test]
fn a_sample_from_the_future_does_not_make_current_ones_too_old() {
    let head = MetricHead::new(MetricStoreSettings::default());
    apply(&head, BodyFormat::PromV1, &[SentSeries::new(&up_labels("a")).float(9_000_000, 1.0)]);
    let window = Some(Duration::from_secs(10));
    let bounds = AdmissionLimits { out_of_order_window: window, now_ms: Some(100_000), ..AdmissionLimits::default() };
    let count_refused = |time| {
        let body = encode_body(BodyFormat::PromV1, &[SentSeries::new(&up_labels("a")).float(time, 1.0)], &[]);
        head.admit(&TenantId::anonymous(), BodyFormat::PromV1, &body, &bounds).expect("admits").refused.len()
    };
    assert_eq!([100_000, 90_000, 89_999].map(count_refused), [0, 0, 1]);
}

#[test]
fn conflicting_and_old_samples_are_refused() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let tenant = TenantId::anonymous();
    apply(&head, BodyFormat::PromV1, &[SentSeries::new(&up_labels("a")).float(1_000, 1.0).float(100_000, 2.0)]);
    let check = |sent: SentSeries, window: Option<u64>, refused: usize, duplicates: u32, words: &[&str]| {
        for format in [BodyFormat::PromV1, BodyFormat::PromV2] {
            let body = encode_body(format, std::slice::from_ref(&sent), &[]);
            let bounds =
                AdmissionLimits { out_of_order_window: window.map(Duration::from_secs), ..AdmissionLimits::default() };
            let got = head.admit(&tenant, format, &body, &bounds).expect("admits");
            assert_eq!((got.refused.len(), got.duplicates), (refused, duplicates), "{sent:?}: {got:?}");
            for word in words {
                let is_mentioned = got.refusals.iter().any(|refusal| refusal.text.contains(word));
                assert!(is_mentioned, "{word:?} is not in {:?}", got.refusals);
            }
        }
    };
    let a = || SentSeries::new(&up_labels("a"));
    check(a().float(200_000, 1.0).float(300_000, 1.0), Some(10), 0, 0, &[]);
    check(a().float(100_000, 2.0), Some(10), 0, 1, &[]);
    check(
        a().float(100_000, 3.0),
        Some(10),
        1,
        0,
        &[
            r#"duplicate sample for timestamp: sample of {__name__="up", job="a"} at 100000 has value 3, stored before: 2"#,
        ],
    );
    check(
        a().float(89_999, 1.0),
        Some(10),
        1,
        0,
        &["at 89999 is older than its newest sample, at 100000, by more than 10s"],
    );
    check(a().float(90_000, 1.0), Some(10), 0, 0, &[]);
    check(a().float(1_000, 2.0), None, 1, 0, &["stored before: 1"]);
    check(a().float(2_000, 2.0).float(1_500, 1.0).float(2_000, 5.0), None, 1, 0, &["has value 5, stored before: 2"]);
    check(SentSeries::new(&up_labels("b")).float(5, 1.0).float(5, 2.0), None, 1, 0, &["stored before: 1"]);
    let mut kinds = a();
    kinds.samples.push((100_000, 0, SentValue::Histogram(Histogram::default())));
    check(kinds, None, 1, 0, &["is a histogram, stored before: the value 2"]);
    // A frozen sample is still in the head. A dropped one is not, but the newest time of its series is.
    head.freeze(1);
    check(a().float(1_000, 2.0), None, 1, 0, &[]);
    head.drop_frozen(1);
    check(a().float(1_000, 2.0), None, 0, 0, &[]);
    check(a().float(1_000, 2.0), Some(10), 1, 0, &["100000"]);
}

#[test]
fn dropping_samples_frees_their_memory() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let sent: Vec<SentSeries> =
        (0..2000).map(|n| SentSeries::new(&up_labels(&format!("host-{n}"))).float(1, 1.0)).collect();
    apply(&head, BodyFormat::PromV1, &sent);
    let full = head.stats();
    head.freeze(1);
    head.drop_frozen(1);
    let stats = head.stats();
    assert!(stats.samples_bytes * 10 < full.samples_bytes, "{stats:?} after {full:?}");
    assert!(stats.memory_bytes - stats.samples_bytes > 2000 * 20, "{stats:?}");
}

#[test]
fn metadata_and_exemplars_reach_the_segment() {
    let head = MetricHead::new(MetricStoreSettings { exemplars_per_series: 2, ..MetricStoreSettings::default() });
    let metadata = |family: &str, kind: &str, help: &str| MetricMetadata {
        family: family.into(),
        kind: kind.into(),
        help: help.into(),
        unit: "seconds".into(),
    };
    let exemplar = |time: i64| Exemplar { labels: labels(&[("trace_id", "x")]), value: 0.5, time };
    let mut bucket = SentSeries::new(&labels(&[("__name__", "latency_bucket"), ("le", "1")])).float(1, 1.0);
    bucket.metadata = Some(metadata("", "histogram", "how long"));
    bucket.exemplars = vec![exemplar(3), exemplar(1), exemplar(1), exemplar(2)];
    apply(&head, BodyFormat::PromV2, &[bucket]);
    let body = encode_body(BodyFormat::PromV1, &[], &[metadata("up", "gauge", "old"), metadata("up", "gauge", "new")]);
    let tenant = TenantId::anonymous();
    head.apply(2, &header(&tenant, BodyFormat::PromV1, &body), &body).expect("applies");
    let want = [metadata("latency", "histogram", "how long"), metadata("up", "gauge", "new")];
    let view = head.view();
    assert_eq!(view.metadata(&tenant), want);
    let part = head.freeze(2).encode().next().expect("a part").expect("encodes");
    let reader = crate::MetricPartReader::open(Arc::new(block::MemorySections(part.sections))).expect("opens");
    assert_eq!(reader.metadata().expect("reads"), want);
    let le = [Matcher::equal("le", "1")];
    let got = reader.exemplars(&le, TimeRange::ALL).expect("reads");
    assert_eq!(got, view.exemplars(&tenant, &le, TimeRange::ALL));
    assert_eq!(got[0].1, [exemplar(1), exemplar(3)]);
    assert!(reader.exemplars(&le, TimeRange::new(5, 9)).expect("reads").is_empty());
}

#[test]
fn many_exemplars_are_thinned_out_evenly() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let mut sent = SentSeries::new(&labels(&[("__name__", "latency")])).float(1, 1.0);
    sent.exemplars =
        (0..=900).map(|time| Exemplar { labels: labels(&[("trace_id", "x")]), value: 0.5, time }).collect();
    apply(&head, BodyFormat::PromV2, &[sent]);

    let kept = head.view().exemplars(&TenantId::anonymous(), &[], TimeRange::ALL).remove(0).1;
    let times = Vec::from_iter(kept.iter().map(|exemplar| exemplar.time));
    assert_eq!((times.len(), times[0], times[9]), (10, 0, 900));
    assert!(times.windows(2).all(|pair| pair[1] - pair[0] <= 200), "{times:?}");
}

#[test]
fn small_tenants_take_little_space() {
    let head = MetricHead::new(MetricStoreSettings::default());
    for tenant in 0..500 {
        let tenant = TenantId::new(&format!("tenant-{tenant}")).expect("a name");
        let all: Vec<SentSeries> =
            (0..10).map(|at| SentSeries::new(&up_labels(&format!("job-{at}"))).float(1, 1.0).float(2, 2.0)).collect();
        let body = encode_body(BodyFormat::PromV1, &all, &[]);
        head.apply(1, &header(&tenant, BodyFormat::PromV1, &body), &body).expect("applies");
    }
    let bytes = head.stats().memory_bytes / 500;
    assert!(bytes < 4096, "a tenant of ten series takes {bytes} bytes");
    let parts: Vec<_> = head.freeze(1).encode().collect::<Result<_, _>>().expect("encodes");
    assert_eq!(parts.len(), 500);
    assert!(parts.windows(2).all(|pair| pair[0].tenant < pair[1].tenant));
    let bytes: usize = parts[0].sections.iter().map(|(_, data)| data.len()).sum();
    assert!(bytes < 400, "its part takes {bytes} bytes");
}

#[test]
fn series_limits_apply_to_new_series_only() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let tenant = TenantId::anonymous();
    let other = |name: &str, n: u32| labels(&[("__name__", name), ("n", &n.to_string())]);
    let check = |sent: &[Labels], bounds: AdmissionLimits, want: &[(RefusalReason, u32)], words: &[&str]| {
        let all: Vec<SentSeries> =
            sent.iter().map(|labels| SentSeries::new(labels).float(10, 1.0).float(20, 1.0)).collect();
        for format in [BodyFormat::PromV1, BodyFormat::PromV2] {
            let got = head.admit(&tenant, format, &encode_body(format, &all, &[]), &bounds).expect("admits");
            let found: Vec<(RefusalReason, u32)> =
                got.refusals.iter().map(|refusal| (refusal.reason, refusal.rows)).collect();
            assert_eq!(found, want, "{sent:?} {bounds:?}");
            assert_eq!(got.refused.len() as u32 * 2, found.iter().map(|(_, rows)| rows).sum::<u32>());
            let texts: String = got.refusals.iter().map(|refusal| refusal.text.as_str()).collect();
            words.iter().for_each(|word| assert!(texts.contains(word), "{word:?} is not in {texts:?}"));
        }
    };
    let series = |limit| AdmissionLimits { series: Some(limit), ..AdmissionLimits::default() };
    let metric = |limit| AdmissionLimits { series_per_metric: Some(limit), ..AdmissionLimits::default() };
    let all: Vec<Labels> = (0..5).map(|n| other("a", n)).collect();
    // The limit also applies within the first batch of a tenant.
    check(&all, series(5), &[], &[]);
    // The series of health are free up to their own bound.
    let health = Vec::from_iter((0..MAX_FREE_SERIES as u32 + 6).map(|n| other(HEALTH_METRIC, n)));
    check(&[&health[..9], &all].concat(), series(5), &[], &[]);
    check(&health, series(5), &[(RefusalReason::SeriesLimit, 2)], &[]);
    check(
        &all,
        series(3),
        &[(RefusalReason::SeriesLimit, 4)],
        &["a\", n=\"3\"} is new", "tenant anonymous", "3 series (limits.max_series)"],
    );
    check(&[all[0].clone(), all[0].clone()], series(1), &[], &[]);
    check(&all, AdmissionLimits::default(), &[], &[]);
    let sent: Vec<SentSeries> = all.iter().map(|labels| SentSeries::new(labels).float(1, 1.0)).collect();
    apply(&head, BodyFormat::PromV1, &sent);
    check(&all, series(1), &[], &[]);
    check(&[other("b", 0), all[4].clone()], series(5), &[(RefusalReason::SeriesLimit, 2)], &["\"b\""]);
    check(&[other("b", 0)], series(6), &[], &[]);
    let words = &["metric \"a\" of tenant anonymous", "5 series (limits.max_series_per_metric)"];
    check(&[other("a", 7), other("b", 0), other("b", 1)], metric(5), &[(RefusalReason::MetricSeriesLimit, 2)], words);
    let both = AdmissionLimits { series: Some(6), series_per_metric: Some(5), ..AdmissionLimits::default() };
    let sent = [other("a", 7), other("b", 0), other("b", 1)];
    check(&sent, both, &[(RefusalReason::MetricSeriesLimit, 2), (RefusalReason::SeriesLimit, 2)], &[]);
}

#[test]
fn unflushed_samples_count_as_in_their_flush() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let verdict = labels(&[("__name__", HEALTH_METRIC), ("service_name", "a")]);
    let sent = |labels: &Labels| SentSeries::new(labels).float(10, 1.0).float(20, 1.0).float(30, 1.0);
    apply(&head, BodyFormat::PromV1, &[sent(&up_labels("a")), sent(&up_labels("b")), sent(&verdict)]);
    // Only the first sample is new.
    apply(&head, BodyFormat::PromV1, &[SentSeries::new(&up_labels("a")).float(5, 1.0), sent(&up_labels("b"))]);

    let counts = head.view().count_usage(&[TenantId::ouro(), TenantId::anonymous()]);
    assert_eq!(Vec::from_iter(counts.iter().map(|count| (count.samples, count.series))), [(0, 0), (7, 2)]);
    let part = head.freeze(1).encode().next().expect("a part").expect("encodes");
    assert_eq!((part.rows - part.free_rows, part.series), (7, 2));
}

#[test]
fn only_verdicts_are_free_of_limits_and_usage() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let tenant = TenantId::anonymous();
    let verdict = |name: &str| labels(&[("__name__", HEALTH_METRIC), ("service_name", name)]);
    let pushed = |name: &str| crate::label_foreign_series(verdict(name));
    let sent = |labels: Labels| SentSeries::new(&labels).float(10, 1.0);
    let is_admitted = |labels: Labels, bounds: &AdmissionLimits| {
        let body = encode_body(BodyFormat::PromV1, &[sent(labels)], &[]);
        head.admit(&tenant, BodyFormat::PromV1, &body, bounds).expect("admits").refused.is_empty()
    };
    let limits = [
        AdmissionLimits { series: Some(1), ..AdmissionLimits::default() },
        AdmissionLimits { series_per_metric: Some(1), ..AdmissionLimits::default() },
    ];

    apply(&head, BodyFormat::PromV1, &[sent(verdict("a")), sent(verdict("b"))]);
    assert!(limits.iter().all(|bounds| is_admitted(pushed("a"), bounds)));
    apply(&head, BodyFormat::PromV1, &[sent(pushed("a"))]);
    assert!(limits.iter().all(|bounds| !is_admitted(pushed("b"), bounds) && is_admitted(verdict("c"), bounds)));
    assert!(!is_admitted(up_labels("a"), &limits[0]));

    let part = head.freeze(1).encode().next().expect("a part").expect("encodes");
    assert_eq!((part.rows, part.free_rows, part.series), (3, 2, 1));

    // Verdicts that are gone leave no room for other series.
    head.drop_frozen(1);
    assert_eq!(head.remove_idle_series(i64::MAX).removed, 3);
    let body = encode_body(BodyFormat::PromV1, &[sent(pushed("a"))], &[]);
    head.apply(2, &header(&tenant, BodyFormat::PromV1, &body), &body).expect("applies");
    assert!(limits.iter().all(|bounds| !is_admitted(pushed("b"), bounds)));
}

#[test]
fn invalid_bodies_are_errors() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let tenant = TenantId::anonymous();
    let whole = encode_body(
        BodyFormat::PromV1,
        &[SentSeries::new(&up_labels("a")).float(1, 1.0), SentSeries::new(&up_labels("b")).float(1, 1.0)],
        &[],
    );
    for format in [BodyFormat::PromV1, BodyFormat::PromV2] {
        for len in 0..whole.len() {
            let _ = head.apply(1, &header(&tenant, format, &whole), &whole[..len]);
            let bounds = AdmissionLimits { series: Some(1), series_per_metric: Some(1), ..AdmissionLimits::default() };
            let _ = head.admit(&tenant, format, &whole[..len], &bounds);
        }
    }
    let error = head.apply(1, &header(&tenant, BodyFormat::LokiPush, &whole), &whole).expect_err("refused");
    assert_eq!(error.to_string(), "the batch holds logs, not metrics");
    let mut twice = SentSeries::new(&up_labels("a")).float(1, 1.0);
    twice.labels.push(("job".into(), "b".into()));
    let outcome = apply(&head, BodyFormat::PromV1, &[twice, SentSeries::default().float(1, 1.0)]);
    assert_eq!((outcome.invalid, outcome.rows), (2, 0));
}
