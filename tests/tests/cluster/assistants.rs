//! The tools at `/mcp` have the rights, tenants, limits and logs of the HTTP API.

use crate::new_home;
use futures::future::join_all;
use ouro_tests::access::{TOKEN_SETTINGS, admin_token, create_token, revoke_token};
use ouro_tests::client::{ClientResponse, TestClient, wait_until};
use serde_json::{Value, json};

type Headers<'h> = &'h [(&'h str, &'h str)];

async fn push_errors(client: &TestClient) {
    for tenant in ["shop", "blog"] {
        let path = format!("/ingest/lines?label=service_name={tenant}-web");
        let line = format!("ERROR secret of {tenant}");
        let response = client.send("POST", &path, &[("x-scope-orgid", tenant)], line).await.expect("an answer");
        assert!(response.status < 300, "{}", response.text);
    }
}

async fn send_call(client: &TestClient, headers: Headers<'_>, tool: &str, arguments: Value) -> ClientResponse {
    let params = json!({"name": tool, "arguments": arguments});
    let message = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params});
    let headers = [headers, &[("content-type", "application/json")]].concat();
    client.send("POST", "/mcp", &headers, message.to_string()).await.expect("an answer")
}

/// `want` is a part of the answer, or of the tool's error. Returns the whole text.
pub async fn check_call(
    client: &TestClient,
    headers: Headers<'_>,
    tool: &str,
    arguments: Value,
    want: Result<&str, &str>,
) -> String {
    let response = send_call(client, headers, tool, arguments).await;
    response.assert_status(tool, 200, &[]);
    let result = &serde_json::from_str::<Value>(&response.text).expect("JSON")["result"];
    let text = result["content"][0]["text"].as_str().expect("a text");

    let (Ok(part) | Err(part)) = want;
    assert!(result["isError"] == want.is_err() && text.contains(part), "{tool} should give {want:?}: {text}");
    text.to_owned()
}

fn call_of_each_tool(tenant: &str) -> [(&'static str, Value); 7] {
    [
        ("health", json!({"tenant": tenant})),
        ("errors", json!({"tenant": tenant})),
        ("changes", json!({"tenant": tenant})),
        ("search", json!({"tenant": tenant, "text": "secret"})),
        ("query", json!({"tenant": tenant, "query": "up"})),
        ("trace", json!({"tenant": tenant, "id": "1"})),
        ("names", json!({"tenant": tenant, "of": "applications"})),
    ]
}

#[tokio::test]
async fn tools_have_the_rights_of_the_token() {
    let home = new_home(&format!("{TOKEN_SETTINGS}access.public_url = \"https://ouro.example.org\"\n"));
    let process = home.start();
    let admin = process.client().with_token(&admin_token(home.data()).await);
    push_errors(&admin).await;
    let token = create_token(&admin, "shop", &["read"], None).await;
    let reader = process.client().with_token(&token);
    let writer = process.client().with_token(&create_token(&admin, "shop", &["write"], None).await);

    for (tool, arguments) in call_of_each_tool("shop") {
        check_call(&reader, &[], tool, arguments.clone(), Ok("Link: https://ouro.example.org/ui/")).await;
        check_call(&writer, &[], tool, arguments, Err("Status 403")).await;
    }
    for (tool, arguments) in [call_of_each_tool("blog"), call_of_each_tool("shop|blog")].concat() {
        check_call(&reader, &[], tool, arguments, Err("Status 403")).await;
    }

    assert!(!check_call(&reader, &[], "health", json!({}), Ok("«shop-web»")).await.contains("blog"));
    check_call(&reader, &[], "search", json!({"text": "secret"}), Ok("secret of shop")).await;
    check_call(&reader, &[], "errors", json!({"application": "shopweb"}), Err("«shop-web»")).await;
    check_call(&writer, &[], "health", json!({}), Err("the right `read`")).await;
    check_call(&admin, &[], "health", json!({}), Ok("«blog-web»")).await;
    check_call(&admin, &[], "errors", json!({}), Err("«blog», «shop»")).await;
    check_call(&admin, &[], "errors", json!({"tenant": "shpo"}), Err("to: «shop»")).await;

    revoke_token(&admin, &token).await;
    for client in [reader, process.client()] {
        send_call(&client, &[], "health", json!({})).await.assert_status("no valid token", 401, &[]);
    }
}

#[tokio::test]
async fn calls_are_limited_and_logged_as_queries() {
    let settings = r#"
        access.trusted_proxies = ["127.0.0.1/32"]
        querier.slow_query = "1ns"
        limits.max_query_range = "2h"
    "#;
    let home = new_home(&format!("{TOKEN_SETTINGS}{settings}"));
    let process = home.start();
    let admin = process.client().with_token(&admin_token(home.data()).await);
    let reader = process.client().with_token(&create_token(&admin, "shop", &["read"], None).await);

    check_call(&reader, &[], "search", json!({"text": "a", "from": "3h"}), Err("limits.max_query_range")).await;
    send_call(&reader, &[], "search", json!({"text": "a".repeat(70_000)})).await.assert_status("too long", 413, &[]);

    let headers = [("x-request-id", "call-7"), ("x-forwarded-for", "192.0.2.7")];
    check_call(&reader, &headers, "search", json!({"text": "needle"}), Ok("No lines")).await;
    check_call(&reader, &headers, "errors", json!({"tenant": "blog"}), Err("Status 403")).await;
    for words in [["needle", "token", "call-7"], ["192.0.2.7", "blog", "/api/v1/ouro/errors"]] {
        let is_logged = async || process.stderr().lines().any(|line| words.iter().all(|word| line.contains(word)));
        wait_until(&format!("the log has {words:?}"), is_logged).await;
    }
    assert!(!process.stderr().contains("Service started"), "the SDK logs each request");
}

#[tokio::test]
async fn a_proxy_confines_tools_by_its_header() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    push_errors(&client).await;

    let proxied = [("x-scope-orgid", "shop"), ("host", "ouro.example.org")];
    for (tool, arguments) in call_of_each_tool("blog") {
        check_call(&client, &proxied, tool, arguments, Err("limits this connection")).await;
    }
    for (tool, arguments) in [("health", json!({})), ("names", json!({"of": "tenants"}))] {
        let text = check_call(&client, &proxied, tool, arguments, Ok("http://ouro.example.org/ui/?tenant=shop")).await;
        assert!(text.contains("«shop»") && !text.contains("blog"), "{text}");
    }

    let page = ("origin", "http://other.example");
    for headers in [&[page][..], &[page, ("host", "other.example")]] {
        send_call(&client, headers, "health", json!({})).await.assert_status("a web page", 403, &["http.allowed_"]);
    }
}

/// A tenant has 64 turns on a small machine, and the compute pool fewer permits.
#[tokio::test]
async fn more_calls_than_permits_all_finish() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    push_errors(&client).await;

    let headers = [("x-scope-orgid", "shop")];
    let search = |_| check_call(&client, &headers, "search", json!({"text": "secret"}), Ok("secret of shop"));
    join_all((0..150).map(search)).await;
}
