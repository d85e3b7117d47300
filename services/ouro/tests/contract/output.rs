//! What commands print for unusual names, addresses and answers.

use axum::extract::Path;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Html;
use axum::routing::get;
use axum::{Json, Router};
use serde_json::json;
use std::process::Command;

/// Runs a command against a server with these routes, and returns its standard output, or its error.
async fn run_command(routes: Router, args: &[&str]) -> Result<String, String> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = format!("http://u:hu%2Fsh@{}", listener.local_addr().expect("an address"));
    tokio::spawn(async move { axum::serve(listener, routes).await });

    let mut command = Command::new(env!("CARGO_BIN_EXE_ouro"));
    command.args(args).args(["--address", &address]);
    let output = tokio::task::spawn_blocking(move || command.output()).await.expect("no panic").expect("it starts");
    let text = |bytes| String::from_utf8(bytes).expect("text");
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

#[tokio::test]
async fn text_and_json_have_no_control_characters() {
    let answer = json!({ "members": { "live": [{ "name": "a\u{1b}[2J\u{202e}" }] } });
    let routes = Router::new().fallback(get(Json(answer.clone())));
    let table = run_command(routes.clone(), &["ring"]).await.expect("a table");
    assert!(table.contains(r"a\x1b[2J\u202e"), "{table:?}");
    assert_eq!(
        run_command(routes, &["ring", "--json"]).await,
        Ok(format!("{answer}\n").replace('\u{202e}', r"\u202e"))
    );
}

#[tokio::test]
async fn a_label_name_arrives_as_it_was_typed() {
    let echo = async |Path(name): Path<String>| Json(json!({ "data": [name] }));
    let routes = Router::new().route("/loki/api/v1/label/{name}/values", get(echo));
    assert_eq!(run_command(routes, &["labels", "k8s.io/a?b#%41"]).await.expect("values"), "k8s.io/a?b#%41\n");
}

#[tokio::test]
async fn a_password_in_the_address_is_sent_and_not_shown() {
    let echo = async |headers: HeaderMap| (StatusCode::CONFLICT, format!("{:?}", headers["authorization"]));
    let error = run_command(Router::new().fallback(echo), &["ring"]).await.expect_err("refused");
    assert!(error.starts_with("ouro: http://127.0.0.1:") && error.contains("Basic dTpodS9zaA=="), "{error}");
}

#[tokio::test]
async fn the_answer_of_another_program_is_no_success() {
    for args in [&["flush"][..], &["why"], &["tokens", "list"], &["ring", "--json"]] {
        let error = run_command(Router::new().fallback(Html("sign in")), args).await.expect_err("not Ouro");
        assert!(error.contains("answered with a web page"), "{error}");
    }
    let error = run_command(Router::new().fallback("OK"), &["flush"]).await.expect_err("not Ouro");
    assert!(error.contains("check --address"), "{error}");
}
