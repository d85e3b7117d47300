//! A server that accepts pushes and returns scripted answers.

use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::post;
use std::collections::{HashSet, VecDeque};
use std::sync::{Arc, Mutex};
use tokio::runtime::Runtime;

pub struct FakePushServer {
    state: Arc<FakePushState>,
    _runtime: Runtime,
}

#[derive(Default)]
struct FakePushState {
    /// Answers to the next pushes. After these, every push is stored.
    answers: Mutex<VecDeque<(u16, &'static str)>>,
    /// Entries received so far. Like Ouro, stores those with the same time and line once.
    known: Mutex<HashSet<(i64, String)>>,
    lines: Mutex<Vec<(i64, String)>>,
}

impl FakePushServer {
    pub fn start(port: u16, answers: &[(u16, &'static str)]) -> FakePushServer {
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a runtime");
        let state =
            Arc::new(FakePushState { answers: Mutex::new(answers.iter().copied().collect()), ..Default::default() });
        let router = Router::new().route("/loki/api/v1/push", post(answer_push)).with_state(Arc::clone(&state));
        // A process that another test is starting holds a copy of the previous listener for a moment.
        let pause = |_: &_| std::thread::sleep(std::time::Duration::from_millis(10));
        let bind = |_| runtime.block_on(tokio::net::TcpListener::bind(("127.0.0.1", port))).inspect_err(pause).ok();
        let listener = (0..1000).find_map(bind).expect("the port is free");
        runtime.spawn(async move { axum::serve(listener, router).await });
        FakePushServer { state, _runtime: runtime }
    }

    /// Returns the stored lines in order.
    pub fn lines(&self) -> Vec<String> {
        self.state.lines.lock().expect("not poisoned").iter().map(|(_, line)| line.clone()).collect()
    }

    /// Returns the stored times in Unix nanoseconds.
    pub fn times(&self) -> Vec<i64> {
        self.state.lines.lock().expect("not poisoned").iter().map(|(time, _)| *time).collect()
    }
}

/// Stores pushes that are answered with 204. Those that are answered with 400 are stored without their first line.
async fn answer_push(State(state): State<Arc<FakePushState>>, body: Bytes) -> (StatusCode, &'static str) {
    let (status, text) = state.answers.lock().expect("not poisoned").pop_front().unwrap_or((204, ""));
    let stored = matches!(status, 204 | 400 | 599);
    if stored {
        let mut known = state.known.lock().expect("not poisoned");
        let push = encoding::snappy::decompress(&body, 1 << 30).expect("snappy");
        let streams = wire::loki::streams(&push).map(|stream| stream.expect("reads"));
        let entries = streams.flat_map(|stream| stream.entries().map(|entry| entry.expect("reads")));
        let entries = entries.map(|entry| (entry.time, entry.line.to_owned())).skip(usize::from(status == 400));
        state.lines.lock().expect("not poisoned").extend(entries.filter(|entry| known.insert(entry.clone())));
    }
    // 599 stands for a push that is stored, but answered with 503.
    (StatusCode::from_u16(if status == 599 { 503 } else { status }).expect("a status"), text)
}
