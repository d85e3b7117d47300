//! Targets that exceed limits, or try to lead the agent elsewhere.

use super::scripted_target::ScriptedBody;
use super::*;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};

const GZIP: &str = "200 OK\r\ncontent-encoding: gzip";

/// The scrape must fail with an error that names the key, store nothing, and not affect the next one.
async fn check(keys: &str, response: impl Into<ScriptedResponse>, key: &str) {
    let mut test = ScrapeTest::start("").await;
    let mut target = test.target(keys);
    let error = test.scrape(&mut target, response).await;
    assert!(error.ends_with(&format!("({key})")), "{error}");
    test.scrape(&mut target, "a 1").await;
    assert_eq!(test.finish().await, ["up 0 @1", "a 1 @2", "up 1 @2"]);
}

fn of_tenant(tenant: &str) -> String {
    format!("relabel_configs: [{{target_label: __tenant_id__, replacement: {tenant}}}]")
}

fn new_series(piece: u64) -> Vec<u8> {
    (0..100).flat_map(|line| format!("a{{n=\"{piece}.{line}\"}} 1\n").into_bytes()).collect()
}

#[tokio::test]
async fn limits_on_labels_name_their_key() {
    check("label_limit: 3", "a{b=\"1\"} 1", "label_limit").await;
    check("label_name_length_limit: 8", "a{ninebytes=\"1\"} 1", "label_name_length_limit").await;
    check("label_value_length_limit: 2", "a{b=\"123\"} 1", "label_value_length_limit").await;
}

#[tokio::test]
async fn endless_responses_end_at_a_limit() {
    let endless = |piece: fn(u64) -> Vec<u8>| ScriptedResponse::endless("200 OK", piece);
    check("", endless(|_| vec![b'a'; 10_000]), "line_size_limit").await;
    check("body_size_limit: 1MB", endless(|_| b"# a\n".repeat(1000)), "body_size_limit").await;
    check("sample_limit: 500", endless(new_series), "sample_limit").await;
    check("target_memory_limit: 100KB", endless(new_series), "target_memory_limit").await;
    let help = |piece| format!("# HELP a{piece} {}\na{piece} 1\n", "x".repeat(2000)).into_bytes();
    check("target_memory_limit: 100KB, sample_limit: 200", endless(help), "target_memory_limit").await;
}

#[tokio::test]
async fn gzip_bombs_end_at_the_body_size() {
    for member in [encoding::gzip::compress(&b"# a\n".repeat(100_000)), encoding::gzip::compress(b"")] {
        check("body_size_limit: 50KB", ScriptedResponse::endless(GZIP, move |_| member.clone()), "body_size_limit")
            .await;
    }
}

#[tokio::test]
async fn long_target_labels_count_for_each_sample() {
    let rule = format!("relabel_configs: [{{target_label: long, replacement: {}}}]", "x".repeat(10_000));
    let mut test = ScrapeTest::start("target_memory_limit: 100KB").await;
    let error = test.scrape(&mut test.target(&rule), ScriptedResponse::with_head("200 OK", new_series(0))).await;
    assert!(error.ends_with("(target_memory_limit)"), "{error}");
}

#[tokio::test]
async fn a_stalled_response_ends_at_the_timeout() {
    let mut test = ScrapeTest::start("").await;
    let stalled = ScriptedResponse { head: "200 OK".into(), body: ScriptedBody::Stalled };
    let error = test.scrape(&mut test.target("scrape_timeout: 20ms"), stalled).await;
    assert_eq!(error, "no complete response within 20ms (scrape_timeout)");
}

#[tokio::test]
async fn series_that_change_in_each_scrape_do_not_add_up() {
    let mut test = ScrapeTest::start("target_memory_limit: 50KB").await;
    let mut kept = test.target("");
    let mut dropped = test.target("keep_metrics: [b]");
    for piece in 0..20 {
        assert_eq!(test.scrape(&mut kept, ScriptedResponse::with_head("200 OK", new_series(piece))).await, "");
    }
    let many: Vec<u8> = (0..100).flat_map(new_series).collect();
    assert_eq!(test.scrape(&mut dropped, ScriptedResponse::with_head("200 OK", many)).await, "");
}

#[tokio::test]
async fn the_targets_of_a_tenant_share_its_memory() {
    let mut test = ScrapeTest::start("tenant_memory_limit: 25KB").await;
    let [mut first, mut second, mut other] = ["a", "a", "b"].map(|tenant| test.target(&of_tenant(tenant)));
    let response = || ScriptedResponse::with_head("200 OK", new_series(0));
    assert_eq!(test.scrape(&mut first, response()).await, "");
    assert!(test.scrape(&mut second, response()).await.ends_with("(global.tenant_memory_limit)"));
    assert_eq!(test.scrape(&mut other, response()).await, "");
    assert_eq!(test.scrape(&mut first, response()).await, "");
    drop(first);
    assert_eq!(test.scrape(&mut second, response()).await, "");
    assert!(test.agent.lost_rows("scrape_failed") > 0);
}

#[tokio::test]
async fn the_targets_of_a_tenant_take_turns_at_parsing() {
    let mut test = ScrapeTest::start("").await;
    let busy = test.target(&of_tenant("a"));
    let _turn = busy.series.share.parse_turn.lock().await;
    assert_eq!(test.scrape(&mut test.target(&of_tenant("b")), "a 1").await, "");
    let mut waiting = test.target(&format!("scrape_timeout: 200ms, {}", of_tenant("a")));
    assert!(test.scrape(&mut waiting, "a 1").await.ends_with("(scrape_timeout)"));
}

/// The test has one thread, and the whole response is in one small chunk.
#[tokio::test]
async fn other_tasks_run_while_a_large_response_is_parsed() {
    static PARSED_SERIES: AtomicU64 = AtomicU64::new(0);
    let mut test = ScrapeTest::start("").await;
    let count = crate::scraper::SeriesTenants::new(|_| {
        PARSED_SERIES.fetch_add(1, Ordering::Relaxed);
        crate::scraper::SeriesTenant::Unknown
    });
    let mut target = test.changed_target("", |target| target.series_tenants = Some(count));
    let bomb = ScriptedResponse::with_head(GZIP, encoding::gzip::compress(&b"a 1\n".repeat(1_000_000)));
    let mut scrape = pin!(test.scrape(&mut target, bomb));
    while PARSED_SERIES.load(Ordering::Relaxed) == 0 {
        tokio::select! {
            error = &mut scrape => panic!("the scrape never paused: {error}"),
            () = tokio::task::yield_now() => {}
        }
    }
    assert!(PARSED_SERIES.load(Ordering::Relaxed) < 500_000);
}

#[tokio::test]
async fn a_discovered_container_can_redirect_only_to_itself() {
    let mut test = ScrapeTest::start("").await;
    let elsewhere = ScriptedTarget::start().await;
    let redirect = |to: &str| ScriptedResponse::with_head(&format!("307 Moved\r\nlocation: {to}"), "");
    let away = format!("http://{}/", elsewhere.address);
    let mut pod = test.target("kubernetes_sd_configs: [{role: pod}]");
    assert_eq!(test.scrape(&mut pod, redirect("/metrics/")).await, "");
    assert!(test.scrape(&mut pod, redirect(&away)).await.ends_with("(follow_redirects)"));
    let mut never = test.target("follow_redirects: false");
    assert!(test.scrape(&mut never, redirect("/metrics/")).await.ends_with("(follow_redirects)"));
    assert_eq!(elsewhere.requests().len(), 0);
    assert_eq!(test.scrape(&mut test.target(""), redirect(&away)).await, "");
    assert_eq!(elsewhere.requests().len(), 1);
}
