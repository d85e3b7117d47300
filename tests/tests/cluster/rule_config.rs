//! The configuration API for rules, with the documented calls of `mimirtool` and `lokitool`, and `ouro rules`.

use crate::compaction::has_text;
use crate::{PROGRAM, new_cluster, new_home};
use model::Role;
use ouro_tests::client::{ClientResponse, TestClient, wait_until};
use ouro_tests::process_cluster::ClusterSpec;
use serde_json::json;

pub const MIMIR: &str = "/prometheus/config/v1/rules";
pub const LOKI: &str = "/loki/api/v1/rules";
const SILENCES: &str = "/alertmanager/api/v2/silences";

/// Sends a request for the tenant `team`.
pub async fn call(client: &TestClient, method: &str, path: &str, body: &str) -> ClientResponse {
    client.send(method, path, &[("x-scope-orgid", "team")], body.to_owned()).await.expect("an answer")
}

fn group(name: &str, expr: &str) -> String {
    format!("name: {name}\nrules:\n- record: r\n  expr: {expr}\n")
}

#[tokio::test]
async fn groups_survive_the_round_trip_through_a_querier() {
    let roles = &[(Role::Ingester, 1), (Role::Distributor, 1), (Role::Querier, 1), (Role::Ruler, 2)];
    let cluster = new_cluster(ClusterSpec { roles, placement: "replicas = 1", ..ClusterSpec::default() });
    let _running = cluster.start_all().await;
    let client = cluster.querier_client();
    wait_until("the querier knows a ruler", async || call(&client, "GET", MIMIR, "").await.text == "{}\n").await;
    let namespace = "a%2Fb%20%25%C3%A9";
    let name = "x%2F+%3F";
    let text = group("x/+?", "vector(1)") + "# a comment\n";
    for (method, path, body, status, words) in [
        ("GET", format!("{MIMIR}/{namespace}/{name}"), "", 404, "group does not exist"),
        ("POST", format!("{MIMIR}/{namespace}"), &*text, 202, "success"),
        ("GET", format!("{MIMIR}/{namespace}/{name}"), "", 200, &*text),
        ("GET", format!("{LOKI}/{namespace}"), "", 404, "no rule groups found"),
        ("POST", format!("/api/prom/rules/{namespace}"), &text, 202, "success"),
        ("DELETE", format!("{MIMIR}/{namespace}/{name}"), "", 202, "success"),
        ("DELETE", format!("{MIMIR}/{namespace}"), "", 404, "no rule groups found"),
        ("GET", LOKI.into(), "", 200, "a/b %é:\n- name: x/+?\n  rules:\n  - record: r\n    expr: vector(1)\n"),
    ] {
        call(&client, method, &path, body).await.assert_status(&format!("{method} {path}"), status, &[words]);
    }
    assert_eq!(client.get("other", LOKI, &[]).await.expect("an answer").text, "{}\n");
    let rulers = ["ruler-0", "ruler-1"].map(|name| cluster.client(name));
    let path = format!("{MIMIR}/many");
    for ruler in &rulers {
        wait_until("the ruler knows the ingester", async || call(ruler, "GET", MIMIR, "").await.status == 200).await;
    }
    let post = async |n: usize| call(&rulers[n % 2], "POST", &path, &group(&format!("g{n}"), "up")).await.status;
    assert_eq!(futures::future::join_all((0..10).map(post)).await, [202; 10]);
    assert_eq!(call(&client, "GET", &path, "").await.text.matches("name:").count(), 10);
}

#[tokio::test]
async fn invalid_requests_change_nothing() {
    let home = new_home("[limits.rules]\nmax_rules = 2\n[limits.notifications]\nmax_silences = 0");
    let process = home.start();
    let client = process.client();
    let path = &*format!("{MIMIR}/n");
    let valid = group("g", "up");
    call(&client, "POST", path, &valid).await.assert_status("valid", 202, &[]);
    let before = call(&client, "GET", MIMIR, "").await.text;
    let silence = |value, end| {
        let matcher = json!({ "name": "a", "value": value, "isRegex": true });
        json!({ "matchers": [matcher], "endsAt": format!("{end}-01-01T00:00:00Z") }).to_string()
    };
    for (method, path, body, status, words) in [
        ("POST", path, "name: g\nrules: [\n".into(), 400, "line 2 column 8"),
        ("POST", path, group("g", "up["), 400, "line 4: group g, rule r: could not parse"),
        ("POST", path, group("g", "up[5m]"), 400, "line 4: group g, rule r: the rule can never be"),
        ("POST", path, group("..", "up"), 400, "a name has"),
        ("POST", path, format!("{valid}interval: 1ms"), 400, "limits.rules.min_interval"),
        ("POST", path, format!("{valid}source_tenants: [other]"), 400, "limits.rules.source_tenants"),
        ("POST", path, format!("{valid}{}", "#".repeat(1 << 20)), 400, "limits.rules.max_size"),
        ("POST", path, valid.repeat(300_000), 413, "more than 4 MiB"),
        ("PUT", MIMIR, "n: []\no: [{name: a}, {name: b}, {name: c}]".into(), 400, "limits.rules.max_rules"),
        ("PUT", MIMIR, "n: []\no: [{name: a}, {name: a}]".into(), 400, "used twice"),
        ("PUT", MIMIR, "n: [{name: a}]\no: [{name: b, interval: soon}]".into(), 400, "namespace o, line 2"),
        ("POST", "/api/v1/alerts", "alertmanager_config: 'quiet_hours: []'".into(), 400, "`quiet_hours`"),
        ("POST", "/api/v2/alerts", "[{}]".into(), 400, "at least one label"),
        ("POST", SILENCES, silence("(", 2999), 400, "error parsing regexp"),
        ("POST", SILENCES, silence(".*", 2999), 400, "empty string"),
        ("POST", SILENCES, silence("b", 1999), 400, "in the future"),
        ("POST", SILENCES, silence("b", 2999), 400, "limits.notifications.max_silences"),
    ] {
        call(&client, method, path, &body).await.assert_status(words, status, &[words]);
    }
    assert_eq!(call(&client, "GET", MIMIR, "").await.text, before);
}

#[tokio::test]
async fn saved_documents_survive_a_crash_and_the_loss_of_the_disk() {
    let home = new_home("");
    let other = new_home("");
    let process = home.start();
    let config = "alertmanager_config: '{route: {receiver: kept}, receivers: [{name: kept}]}'";
    let silence = r#"{"matchers": [{"name": "a", "value": "kept"}], "endsAt": "2999-01-01T00:00:00Z"}"#;
    let documents = [(&*format!("{MIMIR}/n"), &*group("kept", "up")), ("/api/v1/alerts", config), (SILENCES, silence)];
    for (path, body) in documents {
        assert!(call(&process.client(), "POST", path, body).await.status < 300, "{path}");
    }
    let check = async |client: TestClient| {
        for (path, _) in documents {
            call(&client, "GET", path, "").await.assert_status(path, 200, &["kept"]);
        }
    };
    process.kill();
    let process = home.start();
    check(process.client()).await;
    wait_until("the copy is written", async || has_text(&home.data().join("objects/control/state"), "2999-")).await;
    process.kill();
    std::fs::create_dir_all(other.data()).expect("a folder");
    std::fs::rename(home.data().join("objects"), other.data().join("objects")).expect("moved");
    check(other.start().client()).await;
}

#[tokio::test]
async fn the_command_syncs_files() {
    let home = new_home("");
    let process = home.start();
    let file = |expr| format!("groups: [{{name: g, rules: [{{record: r, expr: '{expr}', labels: {{v: 1.50}}}}]}}]");
    for (command, name, text, succeeds, words) in [
        ("diff", "a.yaml", file("up"), true, "create a/g"),
        ("sync", "a.yaml", file("up"), true, "create a/g"),
        ("sync", "a.yaml", file("up"), true, "no changes"),
        ("sync", "a.yaml", file("up("), false, "a.yaml, line 1: group g, rule r"),
        ("diff", "a.yaml", file("down"), true, "-  expr: up\n+  expr: down"),
        ("sync", "b.yaml", file("up"), true, "create b/g"),
        ("sync", "a.yaml", String::new(), false, "would delete all rules of a/g (1)"),
        ("sync", "a.yaml", "# groups:".into(), false, "--allow-empty"),
        ("sync", "a.yaml", "groups: [{name: g, rules: []}]".into(), false, "--allow-empty"),
        ("sync --prune", "a.yaml", "groups: []".into(), false, "--allow-empty"),
        ("diff", "a.yaml", String::new(), true, "delete a/g"),
        ("sync --allow-empty", "a.yaml", String::new(), true, "delete a/g"),
        ("sync", "a.yaml", String::new(), true, "a.yaml has no rules"),
        ("sync", "a.yaml", file("up"), true, "create a/g"),
        ("sync --prune", "b.yaml", file("up"), true, "delete a/g"),
    ] {
        std::fs::write(home.sibling_path(name), text).expect("written");
        let mut program = std::process::Command::new(PROGRAM);
        program.arg("rules").args(command.split(' ')).arg(home.sibling_path(name)).args(["--address", &process.url]);
        // The program ends when its input is closed.
        let (input, _open) = std::io::pipe().expect("a pipe");
        let output = program.stdin(input).output().expect("runs");
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).expect("text");
        assert!(output.status.success() == succeeds && printed.contains(words), "{command}: {printed}");
    }
    assert!(process.client().get_text(MIMIR).await.starts_with("b:\n"));
}
