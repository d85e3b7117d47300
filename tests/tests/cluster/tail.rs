//! Tails return each new line once, over a WebSocket or plain HTTP, also when leaders change.

use crate::{new_cluster, new_home};
use model::Role;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{LOKI_PUSH_PATH, now_ms};
use ouro_tests::process_cluster::ClusterSpec;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const TAIL_PATH: &str = "/loki/api/v1/tail";

async fn push_line(client: &TestClient, line: &str) -> bool {
    let time = format!("{}000000", now_ms());
    let body = json!({ "streams": [{ "stream": {"app": "a"}, "values": [[time, line]] }] });
    let headers = [("content-type", "application/json"), ("x-scope-orgid", "t")];
    client.send("POST", LOKI_PUSH_PATH, &headers, body.to_string()).await.is_ok_and(|answer| answer.status == 204)
}

/// Opens a connection, and sends a tail request.
async fn open_request(url: &str, query: &str, headers: &str) -> TcpStream {
    let host = url.strip_prefix("http://").expect("a URL");
    let mut socket = TcpStream::connect(host).await.expect("connects");
    let query: String = query.bytes().map(|byte| format!("%{byte:02x}")).collect();
    let head = format!("GET {TAIL_PATH}?query={query} HTTP/1.1\r\nhost: {host}\r\nx-scope-orgid: t\r\n{headers}\r\n");
    socket.write_all(head.as_bytes()).await.expect("written");
    socket
}

/// Reads the status line and headers of a response.
async fn read_head(socket: &mut TcpStream) -> String {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(socket.read_u8().await.expect("an answer"));
    }
    String::from_utf8(head).expect("text")
}

const UPGRADE_HEADERS: &str = "connection: Upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n\
                       sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n";

async fn open_web_socket(url: &str, query: &str) -> TcpStream {
    let mut socket = open_request(url, query, UPGRADE_HEADERS).await;
    let head = read_head(&mut socket).await;
    assert!(head.starts_with("HTTP/1.1 101") && head.contains("s3pPLMBiTxaQ9kYGzzhZRbK+xOo="), "{head}");
    socket
}

/// Reads a WebSocket frame. Returns its opcode and payload.
async fn read_frame(socket: &mut TcpStream) -> std::io::Result<(u8, Vec<u8>)> {
    let kind = socket.read_u8().await?;
    let length = socket.read_u8().await?;
    assert!(kind & 0xf0 == 0x80 && length < 128, "expected an unfragmented frame without a mask: {kind:x} {length:x}");
    let length = match length {
        126 => u64::from(socket.read_u16().await?),
        127 => socket.read_u64().await?,
        length => u64::from(length),
    };
    let mut payload = vec![0; length as usize];
    socket.read_exact(&mut payload).await?;
    Ok((kind & 0xf, payload))
}

/// Reads the next message of a tail.
async fn read_message(socket: &mut TcpStream) -> std::io::Result<Value> {
    loop {
        match read_frame(socket).await? {
            (1, text) => return Ok(serde_json::from_slice(&text).expect("JSON")),
            (9, _) => {}
            other => return Err(std::io::Error::other(format!("{other:?}"))),
        }
    }
}

fn lines_of(message: &Value) -> Vec<String> {
    let streams = message["streams"].as_array().expect("streams");
    let values = streams.iter().flat_map(|stream| stream["values"].as_array().expect("values"));
    values.map(|value| value[1].as_str().expect("a line").to_owned()).collect()
}

#[tokio::test]
async fn a_tail_returns_lines_as_they_are_pushed() {
    let home = new_home("[limits]\nmax_tails = 2\nmax_query_range = \"1d\"\n");
    let process = home.start();
    let client = process.client();
    let url = process.url.clone();
    assert!(push_line(&client, "level=info old").await && push_line(&client, "level=warn old").await);
    let mut socket = open_web_socket(&url, "{app=\"a\"} | logfmt | level=\"info\"").await;
    let first = read_message(&mut socket).await.expect("a message");
    let stream = json!({ "app": "a", "service_name": "a", "level": "info" });
    assert_eq!((&first["streams"][0]["stream"], lines_of(&first)), (&stream, vec!["level=info old".into()]), "{first}");
    assert!(first["streams"][0]["values"][0][0].is_string() && first.get("dropped_entries").is_none(), "{first}");
    // Some lines are flushed before the tail reads them, and some after.
    for line in ["level=info one", "level=warn two", "level=info three"] {
        assert!(push_line(&client, line).await);
        client.flush().await;
        if line.contains("info") {
            assert_eq!(lines_of(&read_message(&mut socket).await.expect("a message")), [line]);
        }
    }
    // Without a WebSocket, each line is an HTTP chunk of plain text or JSON.
    let mut text = open_request(&url, "{app=\"a\"} |= \"three\"", "").await;
    let answer = read_head(&mut text).await.to_ascii_lowercase();
    assert!(answer.starts_with("http/1.1 200") && answer.contains("content-type: text/plain"), "{answer}");
    let mut begin = [0; 16 + 5];
    text.read_exact(&mut begin).await.expect("a line");
    assert_eq!(&begin[4..20], b"level=info three", "{begin:?}");
    let parameters = [("query", "{app=\"a\"}")];
    let many = client.get("t", TAIL_PATH, &parameters).await.expect("an answer");
    many.assert_status(
        "a third tail",
        400,
        &["max concurrent tail requests limit exceeded, count > limit (3 > 2)", "limits.max_tails"],
    );
    // A closed connection no longer counts.
    drop(text);
    let mut other = None;
    wait_until("another tail is accepted", async || {
        let mut socket = open_request(&url, "{app=\"a\"} |= \"three\"", "accept: application/x-ndjson\r\n").await;
        let is_open = read_head(&mut socket).await.starts_with("HTTP/1.1 200");
        other = is_open.then_some(socket);
        is_open
    })
    .await;
    let mut begin = [0; 12];
    other.as_mut().expect("it is open").read_exact(&mut begin).await.expect("a line");
    assert_eq!(&begin[4..], b"{\"time\":", "{begin:?}");
    // Invalid frames close only their own connection.
    socket.write_all(&[0xff; 300]).await.expect("written");
    let ended = async { while read_frame(&mut socket).await.is_ok() {} };
    tokio::time::timeout(Duration::from_secs(30), ended).await.expect("the connection is closed");
    for (parameters, words) in [
        (vec![("query", "{app=\"a\"}"), ("start", "1")], "the query time range exceeds the limit"),
        (vec![("query", "rate({app=\"a\"}[1m])")], "only log selector is supported"),
        (vec![("query", "{app=")], "parse error"),
        (vec![("query", "{app=\"a\"}"), ("delay_for", "6")], "delay_for can't be greater than 5"),
        (vec![("query", "{app=\"a\"}"), ("limit", "0")], "limit must be a positive value"),
    ] {
        client.get("t", TAIL_PATH, &parameters).await.expect("an answer").assert_status(words, 400, &[words]);
    }
    // An open tail does not delay the shutdown of the process.
    let mut last = None;
    wait_until("a third tail is accepted", async || {
        let mut socket = open_request(&url, "{app=\"a\"}", UPGRADE_HEADERS).await;
        let is_open = read_head(&mut socket).await.starts_with("HTTP/1.1 101");
        last = is_open.then_some(socket);
        is_open
    })
    .await;
    assert_eq!(lines_of(&read_message(&mut last.expect("it is open")).await.expect("a message")).len(), 5);
    assert_eq!(process.terminate().status.code(), Some(0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_tail_returns_each_acked_line_once_while_leaders_crash() {
    let roles = &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 1)];
    let cluster = new_cluster(ClusterSpec { roles, ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let client = cluster.distributor_client();
    wait_until("pushes are acked", async || push_line(&client, "before").await).await;
    let url = cluster.members_of(Role::Querier).next().expect("a querier").url();
    let mut socket = open_web_socket(&url, "{app=\"a\"} |= \"line\"").await;
    let received: Arc<Mutex<BTreeMap<String, usize>>> = Arc::default();
    let counts = received.clone();
    let reader = tokio::spawn(async move {
        while let Ok(message) = read_message(&mut socket).await {
            let mut counts = counts.lock().expect("nobody panicked");
            lines_of(&message).into_iter().for_each(|line| *counts.entry(line).or_default() += 1);
        }
    });
    let mut acked = Vec::new();
    for n in 0..90 {
        match n {
            20 | 60 => {
                let leader = cluster.count_leads().await.into_keys().next().expect("a leader");
                running.remove(&leader).expect("it runs").kill();
                cluster.start(&mut running, &leader);
            }
            40 => cluster.client("ingester-0").begin_flush().await,
            _ => {}
        }
        let line = format!("line {n}");
        // Lines that were not acked may appear as well.
        if push_line(&client, &line).await {
            acked.push(line);
        }
    }
    assert!(acked.len() > 20, "{}", acked.len());
    wait_until("the tail has returned all lines", async || {
        let received = received.lock().expect("nobody panicked");
        acked.iter().all(|line| received.contains_key(line))
    })
    .await;
    reader.abort();
    let received = received.lock().expect("nobody panicked");
    let twice: Vec<_> = acked.iter().filter(|line| received[*line] != 1).collect();
    assert!(twice.is_empty(), "{twice:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_tail_finds_shards_that_only_the_distributor_gives_its_tenant() {
    let roles = &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 1)];
    let role_settings = &[(Role::Distributor, "limits.shards = 4\n")];
    let cluster = new_cluster(ClusterSpec { roles, role_settings, ..ClusterSpec::default() });
    let _running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let client = cluster.distributor_client();
    wait_until("pushes are acked", async || push_line(&client, "before").await).await;
    let url = cluster.members_of(Role::Querier).next().expect("a querier").url();
    let mut socket = open_web_socket(&url, "{app=\"b\"}").await;

    let sent: Vec<String> = (10..30).map(|number| format!("line {number}")).collect();
    let time = format!("{}000000", now_ms());
    let stream = |line: &String| json!({ "stream": {"app": "b", "pod": line}, "values": [[time, line]] });
    let body = json!({ "streams": Vec::from_iter(sent.iter().map(stream)) }).to_string();
    let headers = [("content-type", "application/json"), ("x-scope-orgid", "t")];
    client.send("POST", LOKI_PUSH_PATH, &headers, body).await.expect("an answer").assert_status("a push", 204, &[]);

    let mut received = Vec::new();
    while received.len() < sent.len() {
        let message = tokio::time::timeout(Duration::from_secs(60), read_message(&mut socket)).await;
        received.extend(lines_of(&message.expect("all lines arrive").expect("a message")));
    }
    received.sort();
    assert_eq!(received, sent);
}
