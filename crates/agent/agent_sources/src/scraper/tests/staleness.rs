//! When a series gets a staleness marker.

use super::*;

async fn check(keys: &str, bodies: &[&str], expected: &[&str]) {
    let mut test = ScrapeTest::start("").await;
    let mut target = test.target(keys);
    for body in bodies {
        test.scrape(&mut target, *body).await;
    }
    let mut samples = test.finish().await;
    samples.retain(|sample| !sample.starts_with("up 1"));
    assert_eq!(samples, expected);
}

#[tokio::test]
async fn a_series_that_ends_gets_one_marker_and_can_return() {
    let expected = ["a 1 @1", "bb 2 @1", "a stale @2", "bb 3 @2", "bb 4 @3", "a 5 @4", "bb 6 @4"];
    check("", &["a 1\nbb 2", "bb 3", "bb 4", "a 5\nbb 6"], &expected).await;
}

#[tokio::test]
async fn a_failed_scrape_stores_nothing_and_ends_all_series() {
    let expected = ["a 1 @1", "a stale @2", "up 0 @2", "up 0 @3", "a 4 @4"];
    check("", &["a 1", "a 2\nb 2\n!", "a 3\n!", "a 4"], &expected).await;
}

#[tokio::test]
async fn a_series_that_is_written_differently_goes_on() {
    let bodies = ["a{x=\"1\",y=\"2\"} 1", "a{y=\"2\",x=\"1\"} 2", ""];
    check("", &bodies, &["a x=1 y=2 1 @1", "a x=1 y=2 2 @2", "a x=1 y=2 stale @3"]).await;
}

#[tokio::test]
async fn series_with_their_own_times_get_markers_on_request() {
    let bodies = ["a 1 -9\na 2 -8", "a 2 -8", ""];
    check("", &bodies, &["a 1 @-9", "a 2 @-8"]).await;
    check("track_timestamps_staleness: true", &bodies, &["a 1 @-9", "a 2 @-8", "a stale @3"]).await;
}

#[tokio::test]
async fn only_the_last_target_of_a_series_marks_it() {
    let mut test = ScrapeTest::start("").await;
    let mut first = test.target("");
    let mut second = test.target("");
    test.scrape(&mut first, "a 1").await;
    test.scrape(&mut second, "a 2").await;
    test.scrape(&mut first, "").await;
    test.scrape(&mut second, "").await;
    let mut samples = test.finish().await;
    samples.retain(|sample| sample.starts_with('a'));
    assert_eq!(samples, ["a 1 @1", "a 2 @2", "a stale @4"]);
}
