//! The requests of Grafana's list of rules, and the test of its data source for Alertmanager.

use crate::rule_config::{MIMIR, call};
use crate::{new_cluster, new_home};
use model::Role;
use ouro_tests::client::{ClientResponse, TestClient, wait_until};
use ouro_tests::process_cluster::ClusterSpec;

const LOKI: &str = "/api/prom/rules";
const STATES: &str = "/prometheus/api/v1/rules";
const ALERTS: &str = "/prometheus/api/v1/alerts";
const NAMES: [&str; 4] = ["FileLogs", "FileMetrics", "SavedLogs", "SavedMetrics"];
const FILE: &str = "groups:
- name: mixed
  rules:
  - {alert: FileLogs, type: logs, expr: vector(1)}
  - {alert: FileMetrics, expr: vector(1)}
";

async fn call_as(client: &TestClient, signal: &str, method: &str, path: &str, body: &str) -> ClientResponse {
    let headers = [("x-scope-orgid", "team"), ("x-ouro-rules", signal)];
    client.send(method, path, &headers, body.to_owned()).await.expect("an answer")
}

fn find_names(response: &ClientResponse) -> Vec<&'static str> {
    NAMES.into_iter().filter(|name| response.text.contains(name)).collect()
}

#[tokio::test]
async fn each_rule_has_its_state_and_its_definition_in_one_data_source() {
    let rules = tempfile::tempdir().expect("a folder");
    let folder = rules.path();
    std::fs::create_dir(folder.join("team")).expect("a folder");
    std::fs::write(folder.join("team/file.yaml"), FILE).expect("a file");

    let roles = &[(Role::Ingester, 1), (Role::Distributor, 1), (Role::Querier, 1), (Role::Ruler, 1)];
    let mut cluster = new_cluster(ClusterSpec { roles, placement: "replicas = 1", ..ClusterSpec::default() });
    let settings = format!("[ruler]\nfolder = {folder:?}\ninterval = '1s'\n");
    cluster.write_settings(cluster.member_index("ruler-0"), "", &settings);
    let _running = cluster.start_all().await;
    let client = cluster.querier_client();
    wait_until("the querier knows a ruler", async || call(&client, "GET", MIMIR, "").await.status == 200).await;

    let sources = [("logs", LOKI, "FileLogs", "SavedLogs"), ("metrics", MIMIR, "FileMetrics", "SavedMetrics")];
    for (signal, api, _, saved) in sources {
        let group = format!("{{name: g, rules: [{{alert: {saved}, expr: vector(1)}}]}}");
        call_as(&client, signal, "POST", &format!("{api}/n"), &group).await.assert_status(saved, 202, &[]);
    }
    wait_until("all alerts fire", async || find_names(&call(&client, "GET", ALERTS, "").await) == NAMES).await;

    for (signal, api, from_file, saved) in sources {
        for path in [STATES, ALERTS, api] {
            assert_eq!(find_names(&call_as(&client, signal, "GET", path, "").await), [from_file, saved], "{path}");
            call_as(&client, "traces", "GET", path, "").await.assert_status(path, 400, &["X-Ouro-Rules"]);
        }

        let namespace = format!("{api}/file.yaml");
        let path = format!("{namespace}/mixed");
        let group = call_as(&client, signal, "GET", &path, "").await;
        assert_eq!(find_names(&group), [from_file]);
        for (method, path) in [("POST", &namespace), ("DELETE", &namespace), ("DELETE", &path)] {
            call_as(&client, signal, method, path, &group.text).await.assert_status(path, 400, &["read-only"]);
        }

        let probe = call_as(&client, signal, "GET", &format!("{api}/test/test"), "").await;
        probe.assert_status("the probe for a ruler", 404, &["group does not exist"]);
        assert_eq!(find_names(&call(&client, "GET", api, "").await), [saved]);
    }
    assert_eq!(find_names(&call(&client, "GET", STATES, "").await), NAMES);
}

/// "Save & test" also fails if the status is found where the other implementation has it.
#[tokio::test]
async fn the_status_of_the_alertmanager_has_only_one_path() {
    let home = new_home("");
    let process = home.start();
    for (prefix, status) in [("", 404), ("/alertmanager", 200), ("/alertmanager/alertmanager", 404)] {
        let path = format!("{prefix}/api/v2/status");
        call(&process.client(), "GET", &path, "").await.assert_status(&path, status, &[]);
    }
}
