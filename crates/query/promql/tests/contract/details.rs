//! Details of PromQL that are easy to get wrong: results and annotations.

use crate::notation::{TestSeries, format_answer, parse_series};
use ouro_promql::{PromqlOptions, evaluate_instant, parse, range};

const MINUTE_MS: i64 = 60_000;

fn options() -> PromqlOptions {
    PromqlOptions { experimental: true, ..PromqlOptions::default() }
}

#[track_caller]
fn check_at(source: &TestSeries, query: &str, at: i64, want: &[&str]) {
    let expr = parse(query).unwrap_or_else(|e| panic!("{query}: {e}"));
    let got = evaluate_instant(source, &expr, at, &options()).unwrap_or_else(|e| panic!("{query}: {e}"));
    assert_eq!(format_answer(&got.value), want, "{query}");
}

/// Compares the infos and warnings of an instant query at the last sample, and of a range query over all samples.
#[track_caller]
fn check_annotations(source: &TestSeries, query: &str, infos: &[&str], warnings: &[&str]) {
    let expr = parse(query).unwrap_or_else(|e| panic!("{query}: {e}"));
    let once = evaluate_instant(source, &expr, source.last, &options()).expect(query).annotations;
    let often = range(source, &expr, 0, source.last, MINUTE_MS / 2, &options()).expect(query).annotations;
    assert_eq!((once.infos, often.infos), (strings(infos), strings(infos)), "{query}");
    assert_eq!(often.warnings, strings(warnings), "{query}");
}

fn strings(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

#[test]
fn rates_of_probable_gauges_have_an_info() {
    let mut source = parse_series(&[
        "queue_length 1+1x5",
        "hits_total 1+1x5",
        "size_sum 1+1x5",
        "size_count 1+1x5",
        "size_bucket{le=\"1\"} 1+1x5",
        "typed{__type__=\"counter\"} 1+1x5",
        "level_total{__type__=\"gauge\"} 1+1x5",
    ]);
    source.add_histograms("latency", &["plain", "plain", "plain"]);
    let doubt = "PromQL info: metric might not be a counter, name does not end in _total/_sum/_count/_bucket: \
                 \"queue_length\"";
    for (query, place) in [
        ("rate(queue_length[5m])", "1:6"),
        ("sum(increase(queue_length[5m]))", "1:14"),
        ("rate(queue_length[5m]) > 99", "1:6"),
        ("max_over_time(rate(queue_length[2m])[3m:1m])", "1:20"),
    ] {
        check_annotations(&source, query, &[&format!("{doubt} ({place})")], &[]);
    }
    let typed = "PromQL info: metric might not be a counter, __type__ label is not set to \"counter\" or \"histogram\", \
                 got \"gauge\": \"level_total\" (1:6)";
    check_annotations(&source, "rate(level_total[5m])", &[typed], &[]);
    for query in [
        "rate(hits_total[5m])",
        "increase(size_sum[5m])",
        "increase(size_count[5m])",
        "increase(size_bucket[5m])",
        "rate(typed[5m])",
        "rate(latency[5m])",
        "delta(queue_length[5m])",
        "deriv(queue_length[5m])",
        "rate(queue_length[10ms])",
        "rate(sum(queue_length)[5m:1m])",
        "rate(nothing[5m])",
    ] {
        check_annotations(&source, query, &[], &[]);
    }
}

#[test]
fn info_series_match_the_time_of_samples() {
    let source = parse_series(&[
        "hits_total{instance=\"i\",job=\"j\"} 0+60x40",
        "other_total{instance=\"i\",job=\"j\",x=\"y\"} 0+60x40",
        "target_info{instance=\"i\",job=\"j\",release=\"old\"} 1+0x9 stale",
        "target_info{instance=\"i\",job=\"j\",release=\"new\"} _ _ _ _ _ _ _ _ _ _ 1+0x30",
    ]);
    let check = |query: &str, want: &str| {
        let expr = parse(query).unwrap_or_else(|e| panic!("{query}: {e}"));
        let got =
            evaluate_instant(&source, &expr, 40 * MINUTE_MS, &options()).unwrap_or_else(|e| panic!("{query}: {e}"));
        let releases: Vec<String> = format_answer(&got.value);
        assert!(!releases.is_empty(), "{query}");
        for series in releases {
            assert!(series.contains(&format!("release=\"{want}\"")), "{query}: {series}");
        }
    };
    check("info(hits_total)", "new");
    check("info(hits_total offset 35m)", "old");
    check("info(rate(hits_total[4m] offset 35m))", "old");
    check("info(sum by (instance, job) (hits_total @ 300))", "old");
    check("info(max_over_time(hits_total[3m:1m] @ 540))", "old");
    check("info(max_over_time((hits_total offset 20m)[3m:1m] offset 15m))", "old");
    check("info(hits_total @ start() offset 35m)", "old");
    // Scalars and the order of operands are ignored.
    check("info(scalar(hits_total @ 120) * hits_total)", "new");
    check("info(hits_total @ 120 * 2 + on (instance, job) hits_total offset 38m)", "new");
    check("info(hits_total @ 180 offset 1m + on (instance, job) hits_total @ 120)", "old");
    // With samples of several times, the time of the step is used.
    check("info(hits_total @ 120 or other_total)", "new");
}

#[test]
fn signs_apply_to_the_whole_power() {
    let source = parse_series(&["m 0+1x60"]);
    let at = 30 * MINUTE_MS;
    check_at(&source, "m offset (-3 ^ 2 * 60)", at, &["m 39"]);
    check_at(&source, "m offset ((-3) ^ 2 * 60)", at, &["m 21"]);
    check_at(&source, "m offset (-2 ^ 2 ^ 1 * 60)", at, &["m 34"]);
    check_at(&source, "m offset (2 ^ -1 * 120)", at, &["m 29"]);
    check_at(&source, "m offset (-3m * 2)", at, &["m 36"]);
    check_at(&source, "m offset -3m ^ 2", at, &[" 1089"]);
    check_at(&source, "count_over_time(m[10m - -2 ^ 2 * 60])", at, &[" 14"]);
    for query in ["m offset (-3 ^ 2)", "m offset ((-3) ^ 2)", "m offset (-step() ^ 2)", "m offset ((-step()) ^ 2)"] {
        let expr = parse(query).expect(query);
        let again = parse(&expr.to_string()).expect(query);
        assert_eq!(again.to_string(), expr.to_string(), "{query}");
        let of = |expr| evaluate_instant(&source, expr, at, &options()).expect(query).value;
        assert_eq!(of(&expr), of(&again), "{query} is written as {expr}");
    }
}

#[test]
fn floats_and_histograms_are_not_interpolated() {
    let mut source = parse_series(&["m 3 4"]);
    let mut histograms = parse_series(&[]);
    histograms.add_histograms("m", &["plain", "plain", "plain"]);
    source.append_histograms(&histograms, 2);
    let mixed = "PromQL warning: encountered a mix of histograms and floats for metric name \"m\" (1:1)";
    check_at(&source, "m smoothed", MINUTE_MS / 2, &["m 3.5"]);
    check_at(&source, "m smoothed", MINUTE_MS, &["m 4"]);
    check_at(&source, "m smoothed", MINUTE_MS * 3 / 2, &[]);
    check_at(&source, "m smoothed", MINUTE_MS * 2, &["m histogram of 12"]);
    check_annotations(&source, "m smoothed", &[], &[mixed]);
}

#[test]
fn duplicates_are_listed_in_order() {
    for lines in [["b{x=\"1\"} 1", "b{x=\"2\"} 1", "a 1"], ["b{x=\"2\"} 1", "b{x=\"1\"} 1", "a 1"]] {
        let source = parse_series(&lines);
        for (query, side) in [("a * on () b", "right"), ("b * on () group_right () a", "left")] {
            let error =
                evaluate_instant(&source, &parse(query).expect(query), 0, &options()).expect_err(query).to_string();
            let want = format!(
                "on the {side} hand-side of the operation: [{{__name__=\"b\", x=\"1\"}}, {{__name__=\"b\", x=\"2\"}}]"
            );
            assert!(error.contains(&want), "{query}: {error}");
        }
    }
}

#[test]
fn label_replace_has_the_classes_of_go() {
    let source = parse_series(&["m{a=\"é1\"} 1"]);
    check_at(&source, r#"sum by (b) (label_replace(m, "b", "$1", "a", `\W(\w)`))"#, 0, &["{b=\"1\"} 1"]);
}

#[test]
fn costly_queries_are_refused() {
    let nest = |call: &str| {
        (0..20).fold("vector(1)".to_owned(), |inner, n| call.replace('@', &inner).replace('#', &n.to_string()))
    };
    for (query, words) in [
        (nest(r#"@ + m{a=~"[ab]{9000}#"}"#), "of one request is 8 MiB"),
        (nest(r#"label_replace(@, "a", "", "a", "[ab]{9000}#")"#), "of one request is 8 MiB"),
        (nest(r#"label_replace(@, "a", "x$1$1$1$1", "a", "(.*)")"#), "longer than 1048576 bytes"),
        (nest(r#"label_join(@, "a", "x", "a", "a", "a", "a")"#), "longer than 1048576 bytes"),
        (format!("m{{{}}}", "a='b',".repeat(6000)), "more than 20000 words and symbols"),
    ] {
        let evaluate = |expr| evaluate_instant(&parse_series(&[]), &expr, 0, &options()).map_err(|e| e.to_string());
        let error = parse(&query).map_err(|e| e.to_string()).and_then(evaluate).err().unwrap_or_default();
        assert!(error.contains(words), "{query:.100}: {error}");
    }
}
