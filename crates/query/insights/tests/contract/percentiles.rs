//! The p95 of a tile is a duration that its lines have stated.

use crate::{TimedLines, input, judge, summarize};
use ouro_insights::{
    LogSummary, MeasuredApplication, RequestFigures, SecondsInterval, SummaryDetail, SummaryFold, build_overview,
};
use std::collections::BTreeMap;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64_with_seed;

const HOUR: SecondsInterval = SecondsInterval { start: 36_000, end: 39_600 };
const SITE: (&str, &str) = ("service_name", "site");

fn p95_of(summaries: &[Arc<LogSummary>], figures: RequestFigures) -> Option<f64> {
    let measured = BTreeMap::from([("site".to_owned(), MeasuredApplication { figures, ..Default::default() })]);
    let overview = build_overview(&input(summaries), HOUR, &measured, judge(summaries, &measured, HOUR.end));
    overview.applications[0].requests.p95_seconds
}

fn each_minute(text: &str) -> TimedLines {
    (HOUR.start..HOUR.end).step_by(60).map(|second| (second, text.to_owned())).collect()
}

fn store_and_fold(summaries: &[Arc<LogSummary>]) -> Arc<LogSummary> {
    let mut fold = SummaryFold::new(SummaryDetail::Full);
    for summary in summaries {
        fold.add(summary);
    }
    let folded = fold.finish();
    Arc::new(LogSummary::decode(&folded.encode(), folded.stream_labels().cloned().collect()).expect("a summary"))
}

#[test]
fn a_p95_is_near_the_exact_one_of_its_range() {
    for seed in 0..30 {
        let fraction = |number: i64| (xxh3_64_with_seed(&number.to_le_bytes(), seed) % 1000) as f64 / 1000.0;
        let spread = [0.0, 0.1, 4.0][seed as usize % 3];
        let micros_at = |second: i64| (3.0 + 10.0 * fraction(0) + spread * fraction(second)).exp().round();
        let times = Vec::from_iter((HOUR.start..HOUR.end).step_by(7 + 20 * seed as usize));

        let mut summaries = Vec::new();
        for (pod, own) in ["a", "b"].into_iter().zip(times.chunks(times.len().div_ceil(2))) {
            let mut lines = vec![(HOUR.start - 1, "GET /earlier 200 90s".to_owned())];
            lines.extend(own.iter().map(|second| (*second, format!("GET /a 200 {}us", micros_at(*second)))));
            summaries.push(summarize(&[SITE, ("pod", pod)], lines, 60));
        }

        let mut seconds = Vec::from_iter(times.iter().map(|second| micros_at(*second) / 1e6));
        seconds.sort_by(f64::total_cmp);
        let exact = seconds[(95 * seconds.len()).div_ceil(100) - 1];
        let shown = p95_of(&summaries, RequestFigures::default()).expect("a duration");
        assert!((shown - exact).abs() <= 0.05 * exact, "seed {seed}: {shown} for {exact}");
        assert!((seconds[0]..=seconds[seconds.len() - 1]).contains(&shown), "seed {seed}: {shown}");
        assert_eq!(p95_of(&[store_and_fold(&summaries)], RequestFigures::default()), Some(shown), "seed {seed}");
    }
}

#[test]
fn a_p95_is_of_the_requests_that_the_tile_counts() {
    let of_spans = RequestFigures {
        requests: Some(60),
        failed_requests: Some(0),
        p95_seconds: Some(0.3),
        is_of_spans: true,
        has_failures_of_proxy: false,
    };
    let rarely_timed = "GET /a 200\n".repeat(10) + "GET /a 200 5us";
    for (lines, figures, want) in [
        (rarely_timed.as_str(), RequestFigures::default(), None),
        ("GET /a 200 105ms", RequestFigures::default(), Some(0.105)),
        ("GET /a 200 105ms\nGET /healthz 200 900ms", RequestFigures::default(), Some(0.105)),
        ("GET /a 200 85ms", of_spans, Some(0.085)),
        ("method=GET path=/a status=200 response_time=12.3", RequestFigures::default(), None),
        ("method=GET path=/a status=200 response_time=12.3", of_spans, Some(0.3)),
    ] {
        assert_eq!(p95_of(&[summarize(&[SITE], each_minute(lines), 60)], figures), want, "{lines}");
    }
}

#[test]
fn a_slowdown_without_a_unit_is_a_ratio() {
    let line = |second: i64| {
        let duration = if second < HOUR.end - 900 { 40 } else { 320 };
        (second, format!("method=GET path=/a status=200 duration={duration}"))
    };
    let summaries = [summarize(&[SITE], (HOUR.start..HOUR.end).step_by(5).map(line).collect(), 60)];
    for summaries in [&summaries, &[store_and_fold(&summaries)]] {
        let finding = judge(summaries, &BTreeMap::new(), HOUR.end).remove(0).finding.expect("a slowdown");
        assert_eq!((&*finding.text, finding.latency.len()), ("GET /a takes about 8 times as long as usual", 0));
    }
}
