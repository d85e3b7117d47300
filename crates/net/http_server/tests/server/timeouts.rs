//! Stalled connections are closed and never block others.

use crate::client::{NO_TIMEOUT, TestServer};
use ouro_http_server::HttpSettings;
use std::time::Duration;
use tokio::time::Instant;

const GET: &str = "GET /short HTTP/1.1\r\nHost: localhost\r\n\r\n";

fn settings_with(set: impl FnOnce(&mut HttpSettings)) -> HttpSettings {
    let mut settings = HttpSettings {
        header_timeout: NO_TIMEOUT,
        idle_timeout: NO_TIMEOUT,
        stall_timeout: NO_TIMEOUT,
        ..Default::default()
    };
    set(&mut settings);
    settings
}

/// Sends `bytes`, and checks after how many seconds (plus a few that the paused clock skips) the connection is closed,
/// and by which setting.
async fn check(settings: HttpSettings, bytes: &str, seconds: u64, reason: &str) {
    let server = TestServer::start(settings).await;
    let mut client = server.connect().await;
    client.send(bytes).await;
    let start = Instant::now();
    client.read_all().await;
    let took = start.elapsed().as_secs();
    assert!((seconds..seconds + 9).contains(&took), "{bytes:?} closed after {took} s");
    assert_eq!(server.metric(&format!("ouro_http_connections_closed_total{{reason=\"{reason}\"}}")), 1.0);
    assert_eq!(server.metric("ouro_http_connections"), 0.0);
}

#[tokio::test(start_paused = true)]
async fn stalled_connections_are_closed() {
    let header = || settings_with(|settings| settings.header_timeout = Duration::from_secs(10));
    check(header(), "", 10, "header_timeout").await;
    check(header(), "GET /ready HTTP/1.1\r\nHost: x", 10, "header_timeout").await;
    check(header(), &format!("{GET}GET /ready"), 10, "header_timeout").await;
    let idle = || settings_with(|settings| settings.idle_timeout = Duration::from_secs(30));
    check(idle(), GET, 30, "idle_timeout").await;
    check(idle(), &GET.replace("short", "slow/70"), 100, "idle_timeout").await;
    let stall = || settings_with(|settings| settings.stall_timeout = Duration::from_secs(20));
    check(stall(), "POST /echo HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\nhalf", 20, "stall_timeout")
        .await;
}

#[tokio::test(start_paused = true)]
async fn clients_that_do_not_read_are_closed() {
    let server = TestServer::start(settings_with(|settings| settings.stall_timeout = Duration::from_secs(20))).await;
    let mut client = server.connect().await;
    client.send(GET.replace("short", "endless")).await;
    while server.metric("ouro_http_connections_closed_total{reason=\"stall_timeout\"}") == 0.0 {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn half_open_connections_do_not_block_requests() {
    let server = TestServer::start(settings_with(|settings| settings.max_connections = Some(8))).await;
    let mut busy = server.connect().await;
    busy.send(GET.replace("short", "slow/1000")).await;
    let mut half_open = Vec::new();
    for _ in 0..30 {
        let mut client = server.connect().await;
        client.send("GET /ready HTTP/1.1\r\nHost: x").await;
        half_open.push(client);
    }
    let mut client = server.connect().await;
    client.send(GET).await;
    assert!(client.read_until("short").await.starts_with("HTTP/1.1 200"));
    assert!(server.metric("ouro_http_connections") <= 8.0);
    assert!(server.metric("ouro_http_connections_closed_total{reason=\"max_connections\"}") >= 23.0);
    assert!(busy.read_until("slow").await.starts_with("HTTP/1.1 200"), "pending requests complete");
}

#[tokio::test(start_paused = true)]
async fn a_stopping_server_completes_pending_requests() {
    let server = TestServer::start(settings_with(|_| {})).await;
    let mut idle = server.connect().await;
    let mut half_open = server.connect().await;
    let mut asking = server.connect().await;
    idle.send(GET).await;
    idle.read_until("short").await;
    half_open.send("GET /short HTTP/1.1\r\nHost").await;
    asking.send(GET.replace("short", "slow/50")).await;
    // Each sleep lets the server finish its pending work.
    for _ in 0..9 {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    let answer = tokio::spawn(async move { asking.read_until("slow").await });
    server.stop().await;
    assert!(answer.await.expect("an answer").contains("200 OK"));
    assert!(idle.read_all().await.is_empty() && half_open.read_all().await.is_empty());
}
