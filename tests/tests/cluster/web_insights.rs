//! The home page and "What changed?" over heads and objects, with deletes, and with invalid requests.

use crate::compaction::{COMPACTOR_SETTINGS, wait_all_merged};
use crate::{PROGRAM, new_home};
use ouro_tests::client::TestClient;
use ouro_tests::ledger::now_ms;
use serde_json::{Value, json};

const TRACEBACK: &str = "Traceback (most recent call last):\n  File \"<frozen os>\", line 679\nKeyError: 'S3_URL'";
const EXPLANATION: &str = "environment variable S3_URL is missing";

/// Pushes each line of a text as an entry of its own, once for each of some seconds before now.
pub async fn push_lines(client: &TestClient, tenant: &str, text: &str, seconds_ago: std::ops::Range<i64>) {
    let now = now_ms();
    let entries = |ago: i64| {
        text.lines().zip((now - ago * 1000) * 1_000_000..).map(|(line, time)| json!([time.to_string(), line]))
    };
    let body = json!({"streams": [{"stream": {"app": "site"}, "values": seconds_ago.rev().flat_map(entries).collect::<Value>()}]});
    let headers = [("x-scope-orgid", tenant), ("content-type", "application/json")];
    client.send("POST", "/loki/api/v1/push", &headers, body.to_string()).await.expect("an answer").assert_status(
        "a push",
        204,
        &[],
    );
}

#[tokio::test]
async fn a_missing_variable_is_found_until_its_lines_are_deleted() {
    let home = new_home("[limits]\ndeletion = true\n");
    let process = home.start();
    let client = process.client();
    push_lines(&client, "team", "GET /a 200 500ms", 1..900).await;
    push_lines(&client, "team", &format!("GET /a 500 1ms\n{TRACEBACK}"), 1..31).await;
    push_lines(&client, "other", "ERROR of another tenant", 1..5).await;
    for source in ["heads", "objects", "the cache"] {
        let tile = &client.get_json("team", "/api/v1/ouro/overview", &[]).await["applications"][0];
        assert_eq!(json!([tile["health"], tile["requests"], tile["errors"]]), json!(["failing", 929, 30]), "{source}");
        let changes = &client.get_json("team", "/api/v1/ouro/changes", &[("find", "true")]).await["patterns"];
        assert_eq!(changes[0]["explanation"], EXPLANATION, "{source}");
        let example = ["stream", "time_ns"].map(|name| (name, changes[0]["example"][name].as_str().expect(name)));
        assert_eq!(client.get_json("team", "/api/v1/ouro/event", &example).await["text"], TRACEBACK);
        for change in [&changes[0], &changes[1]] {
            let count = format!("count_over_time({} [1h])", change["query"].as_str().expect("a query"));
            assert_eq!(
                client.get_json("team", "/loki/api/v1/query", &[("query", &count)]).await["data"]["result"][0]["value"]
                    [1],
                "30"
            );
        }
        assert_eq!(client.get_json("other", "/api/v1/ouro/errors", &[]).await["errors"][0]["count"], 4);
        let session = client.get_json("", "/api/v1/ouro/session", &[]).await;
        assert_eq!(session["tenants"][3]["name"], "team", "{source}: {session}");
        client.flush().await;
    }
    assert!(client.read_metric("ouro_querier_summary_bytes").await > 0.0);
    for (command, service, want) in [
        ("errors", "site", EXPLANATION),
        ("changed", "site", EXPLANATION),
        ("errors", "stie", "no service \"stie\""),
        ("changed", "stie", "services with lines: site"),
    ] {
        // The program under test ends when its input does.
        let (input, _writer) = std::io::pipe().expect("a pipe");
        let output = std::process::Command::new(PROGRAM)
            .args([command, service, "--tenant", "team", "--address", &process.url])
            .stdin(input)
            .output();
        assert!(
            output.as_ref().is_ok_and(|output| String::from_utf8_lossy(&output.stdout).contains(want)),
            "{output:?}"
        );
    }
    let delete = format!("/loki/api/v1/delete?query={{app=\"site\"}}|=\"KeyError\"&start={}", now_ms() / 1000 - 3600);
    client.send("POST", &delete, &[("x-scope-orgid", "team")], "").await.expect("an answer").assert_status(
        "a delete",
        204,
        &[],
    );
    let errors = client.get_json("team", "/api/v1/ouro/errors", &[]).await.to_string();
    assert!(errors.contains("GET /a 500") && !errors.contains("KeyError"), "{errors}");
}

#[tokio::test]
async fn segments_and_blocks_are_counted_without_reading_their_rows() {
    // The summaries take less than the limit, and the rows more.
    let limit = "[limits]\nquery_bytes = \"16KiB\"\n";
    let mut home = new_home(limit);
    let process = home.start();
    let start = now_ms() / 1000 - 1800;
    let entry = |row: i64| {
        let time_ns = start * 1_000_000_000 + row * 50_000_000 + row.pow(4) % 49_999_991;
        json!([time_ns.to_string(), format!("GET /a/{row} 200 5ms")])
    };
    let body = json!({"streams": [{"stream": {"app": "site"}, "values": (0..12_000).map(entry).collect::<Value>()}]});
    let headers = [("x-scope-orgid", "team"), ("content-type", "application/json")];
    let pushed = process.client().send("POST", "/loki/api/v1/push", &headers, body.to_string()).await;
    pushed.expect("an answer").assert_status("a push", 204, &[]);
    process.client().flush().await;
    let check = async |client: TestClient, source: &str| {
        let overview = client.get_json("team", "/api/v1/ouro/overview", &[]).await;
        assert_eq!(overview["applications"][0]["requests"], 12_000, "{source}");
        // A short range is counted by the second, which is not stored.
        let [first, last] = [start, start + 600].map(|second| second.to_string());
        let range = [("start", first.as_str()), ("end", last.as_str())];
        let zoomed = client.get("team", "/api/v1/ouro/overview", &range).await.expect("an answer");
        assert!(zoomed.text.contains("limits.query_bytes"), "{source}: {}", zoomed.text);
    };
    check(process.client(), "a segment").await;
    process.terminate();

    home.write_test_settings(&format!("{limit}{COMPACTOR_SETTINGS}[querier]\ncatalog_age = \"200ms\"\n"));
    let process = home.start();
    wait_all_merged(&process.client(), &home.data().join("objects")).await;
    check(process.client(), "a block").await;
}

#[tokio::test]
async fn any_range_is_answered_or_refused() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    push_lines(&client, "team", "ERROR lost", 1..5).await;
    let times = [i64::MIN, -1, 0, now_ms() / 1000 - 2, i64::MAX].map(|time| time.to_string());
    for path in
        ["overview", "errors", "changes", "changes?find=true"].map(|endpoint| format!("/api/v1/ouro/{endpoint}"))
    {
        for (start, end) in times.iter().flat_map(|start| times.iter().map(move |end| (start, end))) {
            let answer = client.get("team", &path, &[("start", start), ("end", end)]).await.expect("an answer");
            assert!([200, 400].contains(&answer.status), "{path} from {start} to {end}: {}", answer.text);
        }
        client.get("team", &path, &[("query", "{")]).await.expect("an answer").assert_status(
            &path,
            400,
            &["parse error"],
        );
    }
}

#[tokio::test]
async fn deleted_lines_before_the_range_leave_no_trace() {
    let home = new_home("[limits]\ndeletion = true\n");
    let process = home.start();
    let client = process.client();
    let deleted_until = now_ms() / 1000 - 8000;
    for seconds_ago in [9000..9001, 1..2] {
        push_lines(&client, "team", "ERROR lost", seconds_ago).await;
    }
    let delete =
        format!("/loki/api/v1/delete?query={{app=\"site\"}}&start={}&end={deleted_until}", deleted_until - 8000);
    client.send("POST", &delete, &[("x-scope-orgid", "team")], "").await.expect("an answer").assert_status(
        "a delete",
        204,
        &[],
    );
    for _source in ["heads", "objects"] {
        assert!(
            client.get_json("team", "/api/v1/ouro/errors", &[]).await["errors"][0]["first_seen"].as_i64()
                > Some(deleted_until)
        );
        client.flush().await;
    }
}

#[tokio::test]
async fn each_line_counts_once_while_heads_grow_and_are_flushed() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    for round in 1..=30 {
        push_lines(&client, "team", &format!("ERROR lost {round}"), 1..4).await;
        if round % 4 == 0 {
            client.begin_flush().await;
        }
        assert_eq!(client.get_json("team", "/api/v1/ouro/errors", &[]).await["errors"][0]["count"], 3 * round);
    }
}
