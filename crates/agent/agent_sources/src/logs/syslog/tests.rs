//! Tests of syslog jobs with sockets. `tests/real` tries TLS and real senders.

use crate::logs::tests::{idle_hub, loss_events, noise, read_job, texts, wait_for_error};
use agent_core::outbox::OverflowPolicy;
use model::{Labels, TenantId};
use source_fixture::{AgentFixture, wait_for};
use std::net::UdpSocket;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const HOST_AS_TENANT: &str =
    "relabel_configs: [{source_labels: [__syslog_message_hostname], target_label: __tenant_id__}]";

/// Returns the address of the listener.
fn start(fixture: &AgentFixture, keys: &str, job_keys: &str) -> String {
    let text =
        format!("{{job_name: s, syslog: {{listen_address: '127.0.0.1:0', labels: {{job: s}}, {keys}}}, {job_keys}}}");
    read_job(&text).start(&fixture.context, &idle_hub(&fixture.context), &[]).unwrap();
    let source = fixture.context.status.sources().into_iter().find(|source| source.kind == "syslog").unwrap();
    source.name.split_once("://").unwrap().1.to_owned()
}

async fn send(address: &str, text: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(text.as_bytes()).await.unwrap();
    stream
}

fn read_rows(fixture: &AgentFixture) -> u64 {
    fixture.context.status.sources().iter().map(|source| source.rows).sum()
}

#[tokio::test]
async fn headers_become_labels_and_long_messages_are_truncated() {
    let fixture = AgentFixture::start().await;
    let rules =
        "relabel_configs: [{action: labelmap, regex: '__syslog_(?:message|connection)_(ip_address|sd_.*|app_name)'}]";
    let address =
        start(&fixture, "label_structured_data: true, use_incoming_timestamp: true, max_message_length: 64", rules);
    let long = format!("<14>{}\n", "x".repeat(96));
    send(&address, &format!("53 <14>1 2020-01-01T00:00:00Z web app - - [a@1 b=\"c\"] \n!{long}")).await;
    let lines = fixture.wait_for_lines(2).await;
    assert_eq!(texts(&lines), ["\n!", &long[4..64]]);
    let labels = [("job", "s"), ("app_name", "app"), ("ip_address", "127.0.0.1"), ("sd_a_1_b", "c")];
    assert_eq!((&lines[0].labels, lines[0].time), (&Labels::from_pairs(labels), 1_577_836_800_000_000_000));
    assert_eq!(lines[1].metadata.get("truncated_from"), Some("100"));
    assert_eq!(loss_events(&fixture, "message_truncated"), 1);
    fixture.stop().await;
}

#[tokio::test]
async fn equal_messages_stay_distinct_across_connections_and_restarts() {
    let mut fixture = AgentFixture::start().await;
    for round in 1..=2 {
        let address = start(&fixture, "use_incoming_timestamp: true", "");
        for _ in 0..3 {
            send(&address, &"<14>1 2020-01-01T00:00:00Z web app - - - same\n".repeat(2)).await;
        }
        assert_eq!(texts(&fixture.wait_for_lines(6 * round).await), vec!["same"; 6 * round]);
        fixture.stop().await;
        fixture.reopen();
    }
}

#[tokio::test]
async fn a_full_queue_makes_only_its_own_connection_wait() {
    const MESSAGES: usize = 1000;
    let fixture = AgentFixture::start().await;
    fixture.server.answer_with(|push| if push.tenant == "slow" { 429 } else { 204 });
    let address = start(&fixture, "", HOST_AS_TENANT);
    let flood: String = (0..MESSAGES).map(|number| format!("<14>1 - slow - - - - {}\n", noise(number, 5000))).collect();
    let flooded_address = address.clone();
    tokio::spawn(async move { send(&flooded_address, &flood).await });
    let writer = fixture.context.log_writer(OverflowPolicy::PauseSource);
    let slow = TenantId::new("slow").unwrap();
    wait_for("a full queue", || (!writer.has_room(Some(&slow))).then_some(())).await;
    send(&address, "<14>1 - other - - - - hello\n").await;
    assert_eq!(texts(&fixture.wait_for_lines(1).await), ["hello"]);
    assert!(read_rows(&fixture) < MESSAGES as u64);
    fixture.server.answer_with(|_| 204);
    assert_eq!(fixture.wait_for_lines(MESSAGES + 1).await.len(), MESSAGES + 1);
    fixture.stop().await;
}

#[tokio::test]
async fn connections_are_limited_and_idle_ones_are_closed() {
    let fixture = AgentFixture::start().await;
    let address = start(&fixture, "max_connections: 1, idle_timeout: 200ms", "");
    let mut first = send(&address, "<14>first, unfinished").await;
    send(&address, "<14>second\n").await;
    wait_for_error(&fixture, "syslog.max_connections").await;
    assert_eq!(first.read(&mut [0]).await.unwrap(), 0);
    assert_eq!(texts(&fixture.wait_for_lines(2).await), ["first, unfinished", "second"]);
    fixture.stop().await;
}

#[tokio::test]
async fn a_stop_keeps_what_has_arrived() {
    let fixture = AgentFixture::start().await;
    let mut stream = send(&start(&fixture, "syslog_format: raw", ""), "<14>a\n").await;
    wait_for("the first message", || (read_rows(&fixture) == 1).then_some(())).await;
    stream.write_all(b"<14>b\n<14>c").await.unwrap();
    fixture.stop().await;
    assert_eq!(texts(&fixture.server.lines()), ["<14>a", "<14>b", "<14>c"]);
}

#[tokio::test]
async fn each_datagram_is_stored_or_counted() {
    const DATAGRAMS: u64 = 2000;
    let fixture = AgentFixture::start().await;
    let address = start(&fixture, "listen_protocol: udp, max_message_length: 16", "");
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.send_to(b"<14>two\nlines\xff\n\0", &address).unwrap();
    // The receiver does not run meanwhile, because the test has only one thread.
    for _ in 1..DATAGRAMS {
        socket.send_to(&[b'x'; 60_000], &address).unwrap();
    }
    fixture.wait_for_lines(1).await;
    fixture.stop().await;
    let lines = fixture.server.lines();
    let dropped = fixture.lost_rows("datagram_dropped");
    assert_eq!(lines[0].line, "two\nlines\u{fffd}");
    assert!(dropped > 0 && lines.len() as u64 + dropped == DATAGRAMS, "{} and {dropped}", lines.len());
}

#[tokio::test]
async fn datagrams_replace_the_oldest_in_a_full_queue() {
    let fixture = AgentFixture::start().await;
    fixture.server.answer_with(|_| 503);
    let address = start(&fixture, "listen_protocol: udp, max_message_length: 60000", "");
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let mut number = 0;
    wait_for("dropped rows", || {
        number += 1;
        socket.send_to(noise(number, 60_000).as_bytes(), &address).unwrap();
        (fixture.lost_rows("queue_full") > 0).then_some(())
    })
    .await;
    fixture.crash().await;
}

#[tokio::test]
async fn a_used_port_and_a_missing_certificate_prevent_the_start() {
    let fixture = AgentFixture::start().await;
    let address = start(&fixture, "", "");
    for (keys, text) in [("", "cannot listen on"), ("tls_config: {cert_file: no.pem, key_file: no.pem}", "no.pem")] {
        let job = read_job(&format!("{{job_name: t, syslog: {{listen_address: '{address}', {keys}}}}}"));
        let error = job.start(&fixture.context, &idle_hub(&fixture.context), &[]).unwrap_err();
        let cause = std::error::Error::source(&error).unwrap().to_string();
        assert!(cause.contains(text), "{error}: {cause}");
    }
    fixture.stop().await;
}
