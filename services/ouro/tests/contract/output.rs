//! What commands print when names and answers have unusual characters.

use axum::extract::Path;
use axum::routing::get;
use axum::{Json, Router};
use serde_json::json;
use std::process::Command;

/// Runs a command against a server with these routes, and returns its standard output.
async fn run_command(routes: Router, args: &[&str]) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = format!("http://{}", listener.local_addr().expect("an address"));
    tokio::spawn(async move { axum::serve(listener, routes).await });

    let mut command = Command::new(env!("CARGO_BIN_EXE_ouro"));
    command.args(args).args(["--address", &address]);
    let output = tokio::task::spawn_blocking(move || command.output()).await.expect("no panic").expect("it starts");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).expect("text")
}

#[tokio::test]
async fn text_is_escaped_and_json_is_not() {
    let answer = json!({ "members": { "live": [{ "name": "a\u{1b}[2J\u{202e}" }] } });
    let routes = Router::new().fallback(get(Json(answer.clone())));
    let table = run_command(routes.clone(), &["ring"]).await;
    assert!(table.contains(r"a\x1b[2J\u{202e}"), "{table:?}");
    assert_eq!(run_command(routes, &["ring", "--json"]).await, format!("{answer}\n"));
}

#[tokio::test]
async fn a_label_name_arrives_as_it_was_typed() {
    let echo = async |Path(name): Path<String>| Json(json!({ "data": [name] }));
    let routes = Router::new().route("/loki/api/v1/label/{name}/values", get(echo));
    assert_eq!(run_command(routes, &["labels", "k8s.io/a?b#%41"]).await, "k8s.io/a?b#%41\n");
}
