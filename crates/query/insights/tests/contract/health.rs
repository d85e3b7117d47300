//! What the tile of one application says after a day of lines or metrics, for faults and for what only resembles one.

use crate::{TimedLines, judge, summarize};
use ouro_insights::{DurationSample, MeasuredApplication, MeasuredRequests};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;

const NOW: i64 = 30 * 86_400 - 1;
const DAY: i64 = 1440;
const GOOD: &str = "GET /a 200 100ms";
const WRONG_HOST: &str = "ERROR Invalid HTTP_HOST header: 'a'. You may need to add 'a' to ALLOWED_HOSTS.";

/// A line every `period` seconds, between two ages in minutes.
fn lines(from: i64, to: i64, period: usize, text: &str) -> TimedLines {
    (NOW - 60 * from + 1..NOW - 60 * to).step_by(period).map(|second| (second, text.to_owned())).collect()
}

fn describe(parts: &[TimedLines], measured: Option<MeasuredApplication>) -> String {
    let mut all = parts.concat();
    all.sort();
    let summaries = [summarize(&[("service_name", "site")], all, 60)];
    let measured = BTreeMap::from_iter(measured.map(|measured| ("site".to_owned(), measured)));
    let verdict = judge(&summaries, &measured, NOW).remove(0);
    let finding =
        verdict.finding.map(|finding| format!(" for {} min: {}", (NOW - finding.since + 30) / 60, finding.text));
    format!("{:?}{}", verdict.health, finding.unwrap_or_default())
}

fn check(cases: &[(&str, &[TimedLines], &str)]) {
    let describe_wrong = |(case, parts, want): &(&str, &[TimedLines], &str)| {
        Some(describe(parts, None)).filter(|got| !got.starts_with(want)).map(|got| format!("{case}: {got}"))
    };
    assert_eq!(cases.iter().filter_map(describe_wrong).collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn silence_is_judged_by_habits() {
    let office = |day: i64, to: i64| lines(day * DAY + 600, day * DAY + to, 60, "done");
    check(&[
        ("killed", &[lines(DAY, 6, 30, "done")], "Silent for 6 min: no lines; usual pauses last up to a minute"),
        ("killed days ago", &[lines(6 * DAY, 5 * DAY, 60, "done")], "Silent"),
        ("killed on its first morning", &[lines(30, 10, 30, "done")], "Silent"),
        ("killed twice", &[lines(DAY, 60, 30, "done"), lines(30, 8, 30, "done")], "Silent"),
        (
            "only its timer goes on",
            &[lines(DAY, 9, 10, GOOD), lines(DAY, 0, 60, "tick")],
            "Silent for 9 min: no requests",
        ),
        ("being deployed", &[lines(DAY, 3, 30, "done")], "Ok"),
        ("hourly job", &[lines(DAY + 59, 0, 3600, "done")], "Ok"),
        ("hourly job that missed a run", &[lines(DAY + 110, 100, 3600, "done")], "Ok"),
        ("hourly job that ended", &[lines(DAY + 160, 150, 3600, "done")], "Silent"),
        ("daily job", &[lines(6 * DAY - 1, 0, 86_400, "done")], "Ok"),
        ("a command that ran once", &[lines(300, 297, 1, "done")], "Ok"),
        ("office in the evening", &[office(2, 120), office(1, 120), office(0, 120)], "Ok"),
        ("office at noon", &[office(2, 0), office(1, 0), office(0, 400)], "Silent"),
        ("only errors, which were mended", &[lines(120, 60, 10, "ERROR lost")], "Ok"),
    ]);
}

#[test]
fn a_slow_route_is_named_and_a_long_tail_is_not() {
    let slow = "GET /search 200 1000ms";
    let usual = |to: i64| lines(DAY + 120, to, 30, "GET /search 200 100ms");
    let others = lines(DAY, 0, 10, GOOD);
    let nightly =
        [lines(DAY + 120, DAY + 20, 30, GOOD), lines(DAY + 20, DAY, 30, "GET /a 200 1s"), lines(DAY, 20, 30, GOOD)];
    check(&[
        (
            "slow",
            &[usual(15), lines(15, 0, 30, slow), others],
            "Slow for 15 min: GET /search takes about 1 s instead of 90 ms",
        ),
        ("slow for most of the day", &[usual(900), lines(900, 0, 30, slow)], "Slow for 900 min"),
        ("three minutes of history", &[lines(11, 8, 12, "GET /search 200 7ms"), lines(8, 0, 12, slow)], "Slow for 8"),
        ("two requests of history", &[lines(9, 8, 30, "GET /search 200 7ms"), lines(8, 0, 12, slow)], "Ok"),
        ("fast again", &[usual(60), lines(60, 5, 30, slow), lines(5, 0, 30, "GET /search 200 100ms")], "Ok"),
        ("cold caches", &[usual(3), lines(3, 0, 5, slow)], "Ok"),
        ("more of the long tail", &[usual(0), lines(15, 0, 70, slow)], "Ok"),
        ("always slow", &[lines(DAY, 0, 30, slow)], "Ok"),
        ("still quick", &[lines(DAY, 15, 30, "GET /a 200 2ms"), lines(15, 0, 30, "GET /a 200 20ms")], "Ok"),
        ("during each night's backup", &[nightly.concat(), lines(20, 0, 30, "GET /a 200 1s")], "Ok"),
    ]);
}

#[test]
fn failing_is_about_now() {
    let good = |from: i64, to: i64| lines(from, to, 10, GOOD);
    let failed = |from: i64, to: i64, period| lines(from, to, period, "GET /a 502");
    check(&[
        ("outage", &[good(DAY, 4), failed(4, 0, 10)], "Failing for 4 min: 100% of its requests fail"),
        ("within a minute", &[good(DAY, 4), failed(5, 0, 10)], "Failing for 5 min: at least 83% of its"),
        ("one view", &[good(DAY, 0), failed(60, 0, 60)], "Failing for 60 min: 14% of its requests fail"),
        ("again", &[good(DAY, 1000), failed(1000, 960, 10), good(960, 10), failed(10, 0, 10)], "Failing for 10 min"),
        ("just mended", &[good(DAY, 60), failed(60, 7, 10), good(7, 0)], "Errors"),
        ("mended", &[good(DAY, 60), failed(60, 20, 10), good(20, 0)], "Ok"),
        ("deploy", &[good(DAY, 0), failed(1, 0, 1)], "Errors"),
        (
            "new exception",
            &[good(DAY, 0), lines(1, 0, 20, "KeyError: 'A'")],
            "Failing for 1 min: it raises a new KeyError",
        ),
        ("everyday exception", &[good(DAY, 0), lines(DAY + 1, 0, 600, "KeyError: 'A'")], "Errors"),
        ("errors", &[lines(DAY, 0, 30, "took a task"), lines(10, 0, 30, "ERROR lost")], "Failing for 10 min: it keeps"),
        ("errors beside successes", &[lines(DAY, 0, 30, "done"), lines(10, 0, 30, "ERROR lost")], "Errors"),
        ("logs only errors, and always has", &[lines(DAY, 0, 30, "ERROR duplicate key")], "Errors"),
        ("never worked", &[lines(DAY, 0, 30, "KeyError: 'A'")], "Failing for 1440 min: it keeps raising KeyError"),
        (
            "hourly job",
            &[lines(9 * DAY + 30, 300, 3600, "done"), lines(270, 0, 3600, "ERROR lost")],
            "Failing for 270 min",
        ),
    ]);
}

#[test]
fn a_scanner_is_no_outage() {
    check(&[
        ("scanner", &[lines(DAY, 0, 100, GOOD), lines(4, 0, 60, WRONG_HOST)], "Ok"),
        ("only scanners", &[lines(DAY, 0, 10, "GET /.env 404")], "Ok"),
        ("files are gone", &[lines(DAY, 9, 10, GOOD), lines(9, 0, 10, "GET /a 404")], "Failing for 9 min: 100%"),
        ("unknown methods", &[lines(DAY, 0, 10, GOOD), lines(20, 0, 10, "PUT /a 501")], "Ok"),
        ("a page that never worked", &[lines(DAY, 0, 2, GOOD), lines(9, 0, 60, "GET /odd 500")], "Errors"),
        (
            "at the start of the log",
            &[lines(90, 89, 60, WRONG_HOST), lines(89, 0, 10, GOOD), lines(6, 0, 20, WRONG_HOST)],
            "Ok",
        ),
        ("busy scanner", &[lines(DAY, 0, 10, GOOD), lines(10, 0, 1, "GET / 400")], "Ok"),
        (
            "wrong hosts",
            &[lines(DAY, 6, 10, GOOD), lines(6, 0, 10, "GET /a 400")],
            "Failing for 6 min: 100% of its requests were refused",
        ),
        ("no access log", &[lines(DAY, DAY - 1, 60, "started"), lines(20, 0, 20, WRONG_HOST)], "Failing for 20 min"),
    ]);
}

#[test]
fn a_wrong_list_of_hosts_is_found_soon() {
    let served = |to: i64| lines(DAY, to, 30, GOOD);
    let start = |age: i64| lines(age + 1, age, 60, "[1] [INFO] Starting gunicorn 23.0.0");
    let address = "ERROR Invalid HTTP_HOST header: '192.0.2.1'.";
    let with_digit = "ERROR Invalid HTTP_HOST header: 'www2.example'.";
    check(&[
        ("first deploy", &[lines(2, 0, 20, WRONG_HOST)], "Failing for 2 min: 100% of its requests were refused"),
        ("a name with a digit", &[lines(2, 0, 20, with_digit)], "Failing for 2 min"),
        ("later deploy", &[served(3), start(2), lines(2, 0, 20, WRONG_HOST)], "Failing for 2 min"),
        ("no line of the start", &[served(3), lines(3, 0, 30, WRONG_HOST)], "Failing for 3 min"),
        ("only access lines", &[served(4), start(3), lines(3, 0, 30, "GET /a 400")], "Failing for 3 min"),
        ("a scanner finds a new site", &[start(4), lines(4, 0, 10, address)], "Ok"),
        ("a scanner tries names", &[start(4), lines(1, 0, 1, WRONG_HOST)], "Ok"),
        ("beside visitors", &[served(0), start(9), lines(9, 0, 30, WRONG_HOST)], "Ok"),
        ("long after the start", &[start(DAY), lines(4, 0, 10, WRONG_HOST)], "Ok"),
    ]);
}

#[test]
fn a_restart_loop_is_no_deploy() {
    let start = "[1] [INFO] Starting gunicorn 23.0.0";
    let gave_up = lines(60, 59, 60, &format!("{start}\n[1] [ERROR] Reason: Worker failed to boot."));
    check(&[
        (
            "quick loop",
            &[lines(DAY, 3, 30, GOOD), lines(3, 0, 10, start)],
            "Failing for 3 min: it has restarted 18 times",
        ),
        ("four redeploys", &[lines(10, 0, 120, start)], "Failing for 8 min: it has restarted 4 times"),
        ("with back-off", &[lines(DAY, 24, 30, GOOD), lines(24, 0, 300, start)], "Failing for 24 min"),
        ("gave up", std::slice::from_ref(&gave_up), "Failing for 60 min: its server failed to start"),
        ("started later", &[gave_up.clone(), lines(30, 29, 60, start)], "Ok"),
        (
            "a log that begins later",
            &[lines(90, 0, 10, GOOD), vec![(NOW - 90 * 60 + 5, "cache miss".into())], lines(6, 0, 20, "cache miss")],
            "Ok",
        ),
        ("two deploys", &[lines(DAY, 0, 30, GOOD), lines(5, 0, 200, start)], "Ok"),
        ("mended", &[lines(120, 60, 10, start)], "Ok"),
    ]);
}

#[test]
fn complaints_count_at_any_level() {
    let work = |to: i64| lines(DAY, to, 30, "INFO done");
    let retries = |from: i64| lines(from, 0, 30, "WARN broker is away");
    check(&[
        ("instead of work", &[work(9), retries(9)], "Failing for 9 min: it keeps logging"),
        ("beside work", &[work(0), retries(9)], "Errors"),
        ("as always", &[work(0), retries(DAY)], "Ok"),
        ("of the system", &[work(0), lines(9, 0, 30, "INFO sync: No space left on device")], "Failing for 9 min"),
        ("while serving", &[lines(DAY, 0, 30, GOOD), lines(9, 0, 30, "WARN statsd: Connection refused")], "Errors"),
    ]);
}

/// Samples between two ages in minutes, with two requests a minute of which those of the last `slow` minutes are slow.
fn measure(from: i64, to: i64, slow: i64) -> MeasuredApplication {
    let times = || (to..from).rev().map(|age| NOW - 60 * age);
    let duration = |time: i64| {
        let (low_seconds, high_seconds) = if time > NOW - 60 * slow { (0.25, 0.5) } else { (0.025, 0.05) };
        DurationSample { time, low_seconds, high_seconds, count: 2.0 }
    };
    MeasuredApplication {
        requests: times().map(|time| MeasuredRequests { time, status: 200, count: 2.0 }).collect(),
        heartbeats: times().collect(),
        durations: BTreeMap::from([("search/".to_owned(), times().map(duration).collect())]),
        ..Default::default()
    }
}

#[test]
fn metrics_alone_are_enough() {
    let deployed = lines(9, 8, 60, "Starting gunicorn 23.0.0");
    let idle = MeasuredApplication { requests: measure(DAY, DAY - 1, 0).requests, ..measure(DAY, 0, 0) };
    for (parts, measured, want) in [
        (Vec::new(), measure(DAY, 0, 0), "Ok"),
        (Vec::new(), measure(45, 0, 15), "Slow for 15 min: search/ takes about 400 ms instead of 40 ms"),
        (Vec::new(), measure(45, 15, 0), "Silent for 15 min: no lines or metrics"),
        (lines(DAY, 60, 30, "done"), measure(DAY, 0, 0), "Ok"),
        (deployed, MeasuredApplication { requests: idle.requests.clone(), ..measure(DAY, 9, 0) }, "Ok"),
        (Vec::new(), idle, "Ok"),
    ] {
        let got = describe(&[parts], Some(measured));
        assert!(got.starts_with(want), "{got}, not {want}");
    }
}

#[test]
fn logged_requests_that_metrics_show_later_count_once() {
    for seed in 0..100 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut logged = TimedLines::new();
        let mut measured = MeasuredApplication::default();
        for age in 0..6 {
            let time = NOW - 60 * age;
            for status in [200, 500] {
                let count = random.random_range(10..60);
                logged.extend(vec![(time, format!("GET /a {status} 100ms")); count]);
                // A window of 150 s spreads them over three minutes.
                let late = |lag: i64| MeasuredRequests { time: time + 60 * lag, status, count: count as f32 / 4.0 };
                measured.requests.extend(if seed % 2 == 0 { [1, 1, 1, 1] } else { [1, 2, 2, 3] }.map(late));
            }
        }

        let logged = [logged];
        let want = describe(&logged, None);
        assert!(want.contains("% of its requests failed"), "{want}");
        assert_eq!(describe(&logged, Some(measured)), want, "seed {seed}");
    }
}
