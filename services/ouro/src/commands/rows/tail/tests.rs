//! `ouro tail` continues after lost connections.

use super::*;
use crate::args::ConnectionArgs;
use axum::Router;
use axum::extract::{Query, State};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use reqwest::StatusCode;
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex};

const SECOND: i64 = 1_000_000_000;

fn json_row(seconds: i64, line: &str) -> String {
    format!("{{\"time\":\"{}\",\"labels\":{{\"app\":\"web\"}},\"line\":\"{line}\"}}\n", seconds * SECOND)
}

#[test]
fn rows_may_be_split_anywhere() {
    let text = json_row(1, "é one") + "{\"dropped\":7}\n" + &json_row(2, "two");
    let line = |seconds: i64, line: &str| TailRow::Line {
        time: (seconds * SECOND).to_string(),
        labels: LabelStrings::from([("app".into(), "web".into())]),
        line: line.into(),
    };
    for size in 1..text.len() {
        let mut rows = TailRowReader::default();
        let got: Vec<TailRow> =
            text.as_bytes().chunks(size).flat_map(|chunk| rows.read_rows(chunk).expect("good")).collect();
        assert_eq!(got, [line(1, "é one"), TailRow::Dropped { dropped: 7 }, line(2, "two")]);
    }
    for bad in ["\n", "x\n", "{}\n", "{\"time\":1,\"labels\":{},\"line\":\"\"}\n", "{\"dropped\":-1}\n", "\"\u{0}\"\n"]
    {
        assert!(TailRowReader::default().read_rows(bad.as_bytes()).is_err(), "{bad:?}");
    }
    let time = TailRow::Line { time: "soon".into(), labels: LabelStrings::new(), line: String::new() };
    assert!(TailPosition::new(0).accept_row(time).is_err());
}

/// A response of the server: rows, or an error status.
enum FakeAnswer {
    Rows(String),
    Status(u16),
}

struct FakeTailServer {
    answers: Mutex<VecDeque<FakeAnswer>>,
    starts: Mutex<Vec<i64>>,
}

async fn answer_tail(
    State(played): State<Arc<FakeTailServer>>,
    Query(params): Query<HashMap<String, String>>,
) -> Response {
    assert_eq!((params["query"].as_str(), params["limit"].as_str()), ("{app=\"web\"}", "5000"));
    played.starts.lock().expect("whole").push(params["start"].parse().expect("a time"));
    match played.answers.lock().expect("whole").pop_front() {
        Some(FakeAnswer::Rows(rows)) => rows.into_response(),
        Some(FakeAnswer::Status(status)) => (StatusCode::from_u16(status).expect("a status"), "why").into_response(),
        None => (StatusCode::BAD_REQUEST, "the end").into_response(),
    }
}

/// Returns the printed events, the requested start times, and the final error.
async fn run_tail(answers: impl IntoIterator<Item = FakeAnswer>) -> (Vec<String>, Vec<i64>, String) {
    let answers = Mutex::new(answers.into_iter().collect());
    let played = Arc::new(FakeTailServer { answers, starts: Mutex::default() });
    let router = Router::new().route(TAIL_PATH, get(answer_tail)).with_state(Arc::clone(&played));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = format!("http://{}", listener.local_addr().expect("bound"));
    let server = tokio::spawn(async { axum::serve(listener, router).await });
    let client = ApiClient::new(&ConnectionArgs { address, tenant: Some("team".into()), ..Default::default() })
        .expect("a client");
    let mut all = Vec::new();
    let show = |shown| {
        all.push(match shown {
            TailEvent::Line(time, labels, line) => format!("{} {labels} {line}", time / SECOND),
            TailEvent::Dropped(count) => format!("{count} dropped"),
            TailEvent::Gap => "gap".into(),
            TailEvent::Disconnected(_) => "broken".into(),
        });
        Ok(())
    };
    let no_pauses = RetryBackoff::new(Duration::ZERO, Duration::ZERO);
    let ended = follow_lines(&client, "{app=\"web\"}", 100 * SECOND, no_pauses, show).await;
    server.abort();
    let starts = played.starts.lock().expect("whole").iter().map(|start| start / SECOND).collect();
    (all, starts, format!("{:#}", ended.expect_err("an end")))
}

#[tokio::test]
async fn a_new_connection_continues_where_the_last_one_was_lost() {
    let rows =
        |all: &[(i64, &str)]| FakeAnswer::Rows(all.iter().map(|(seconds, line)| json_row(*seconds, line)).collect());
    let cut = FakeAnswer::Rows(json_row(110, "d") + "{\"time\":\"11");
    let (shown, starts, ended) = run_tail([
        rows(&[(101, "a"), (101, "a"), (102, "b")]),
        FakeAnswer::Status(503),
        rows(&[(101, "a"), (101, "a"), (102, "b"), (102, "c"), (101, "late")]),
        FakeAnswer::Status(429),
        cut,
        FakeAnswer::Rows(String::new()),
        rows(&[(110, "d"), (111, "e")]),
    ])
    .await;
    let line = |text: &str| text.replacen(' ', " {app=\"web\"} ", 1);
    let want = [
        // Two equal lines are both printed.
        &["101 a", "101 a", "102 b", "broken", "broken", "102 c", "101 late", "broken", "broken"][..],
        // The oldest line was not printed before, so there may have been more.
        &["gap", "110 d", "broken", "broken", "111 e", "broken"],
    ];
    let is_line = |text: &&str| text.starts_with(|c: char| c.is_ascii_digit());
    let want: Vec<String> =
        want.concat().iter().map(|text| if is_line(text) { line(text) } else { (*text).to_owned() }).collect();
    assert_eq!(shown, want);
    assert_eq!(starts, [100, 100, 100, 100, 100, 105, 105, 106]);
    assert!(ended.contains("400: the end"), "{ended}");
}

#[tokio::test]
async fn dropped_lines_are_reported() {
    let (shown, _, _) = run_tail([FakeAnswer::Rows("{\"dropped\":7}\n".to_owned() + &json_row(101, "a"))]).await;
    assert_eq!(shown, ["7 dropped", "101 {app=\"web\"} a", "broken"]);
}

#[tokio::test]
async fn permanent_errors_end_the_tail() {
    for (first, word) in [
        (FakeAnswer::Status(503), "503: why"),
        (FakeAnswer::Status(400), "400: why"),
        (FakeAnswer::Rows("<html>\n".into()), "cannot parse the response"),
    ] {
        let (shown, starts, ended) = run_tail([first]).await;
        assert!(shown.is_empty() && starts == [100] && ended.contains(word), "{shown:?} {ended}");
    }
}
