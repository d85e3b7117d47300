//! Queries over the encoded parts of heads count each acknowledged line once, whatever happens to these parts.

use crate::{new_cluster, new_home};
use model::Role;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{LOKI_PUSH_PATH, now_ms};
use ouro_tests::process_cluster::ClusterSpec;
use serde_json::{Value, json};

/// A row group has about four pushes, and one push is enough for a part.
const SMALL_ROW_GROUPS: &str = "[ingester.logs]\nrow_group = \"300KiB\"\n";
const LINES_PER_PUSH: i64 = 500;

/// Pushes numbered lines of one stream.
struct LineSender {
    client: TestClient,
    start_ns: i64,
    lines: i64,
}

impl LineSender {
    fn new(client: TestClient) -> LineSender {
        LineSender { client, start_ns: (now_ms() - 60_000) * 1_000_000, lines: 0 }
    }

    /// Each push repeats the last line of the one before, as an agent does after a restart.
    async fn push(&mut self, pushes: usize) {
        for _ in 0..pushes {
            let entry = |number: i64| {
                let line = json!({"number": number, "path": "/simple/".repeat(14)}).to_string();
                json!([(self.start_ns + number * 1000).to_string(), line])
            };
            let values: Value = (self.lines.max(1)..=self.lines + LINES_PER_PUSH).map(entry).collect();
            let body = json!({"streams": [{"stream": {"app": "site"}, "values": values}]}).to_string();
            let headers = [("content-type", "application/json"), ("x-scope-orgid", "team")];
            let answer = self.client.send("POST", LOKI_PUSH_PATH, &headers, body).await.expect("an answer");
            answer.assert_status("a push", 204, &[]);
            self.lines += LINES_PER_PUSH;
        }
    }

    async fn check(&self, querier: &TestClient, when: &str) {
        let sum = r#"sum(sum_over_time({app="site"} | json | unwrap number [1h]))"#;
        let found = querier.get_complete("team", "/loki/api/v1/query", &[("query", sum)]).await;
        assert_eq!(found["data"]["result"][0]["value"][1], (self.lines * (self.lines + 1) / 2).to_string(), "{when}");
        for number in [LINES_PER_PUSH, self.lines] {
            let search = format!(r#"{{app="site"}} |= `"number":{number},`"#);
            let found = querier.get_complete("team", "/loki/api/v1/query_range", &[("query", &search)]).await;
            assert_eq!(found["data"]["result"][0]["values"].as_array().map(Vec::len), Some(1), "{when}: {number}");
        }
    }
}

async fn part_bytes(ingester: &TestClient) -> f64 {
    ingester.read_metric("ouro_head_part_bytes").await
}

#[tokio::test]
async fn lines_are_encoded_as_they_arrive_and_again_after_a_crash() {
    // `ouro_head_part_bytes` would include the parts of Ouro's own rows.
    let home = new_home(&format!("observe.enabled = false\n{SMALL_ROW_GROUPS}"));
    let process = home.start();
    let mut sender = LineSender::new(process.client());
    sender.push(5).await;
    wait_until("a row group is encoded", async || part_bytes(&process.client()).await > 0.0).await;
    for _ in 0..5 {
        sender.push(1).await;
        sender.check(&process.client(), "while lines arrive").await;
    }
    process.kill();
    let process = home.start();
    let client = process.client();
    wait_until("the journal is encoded again", async || part_bytes(&client).await > 0.0).await;
    sender.check(&client, "after a crash").await;
    client.flush().await;
    sender.check(&client, "after the flush").await;
    wait_until("the parts are freed", async || part_bytes(&client).await == 0.0).await;
}

#[tokio::test]
async fn without_memory_for_parts_lines_are_read_from_the_journal() {
    let home = new_home(&format!("{SMALL_ROW_GROUPS}[ingester.memory]\nparts = \"0B\"\n"));
    let process = home.start();
    let mut sender = LineSender::new(process.client());
    sender.push(6).await;
    sender.check(&process.client(), "without parts").await;
    assert_eq!(part_bytes(&process.client()).await, 0.0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_querier_reads_parts_from_the_leader_and_from_its_successor() {
    let roles = &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 1)];
    let mut cluster = new_cluster(ClusterSpec { roles, flush_age: "1h", ..ClusterSpec::default() });
    for name in cluster.ingesters() {
        cluster.write_settings(cluster.member_index(&name), "", SMALL_ROW_GROUPS);
    }
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let querier = cluster.querier_client();
    let mut sender = LineSender::new(cluster.distributor_client());
    sender.push(7).await;
    sender.check(&querier, "from the first leader").await;
    assert!(querier.read_metric("ouro_querier_cache_bytes").await > 0.0, "the querier has read parts");
    let mut holders = Vec::new();
    for name in cluster.ingesters() {
        holders.push((part_bytes(&cluster.client(&name)).await as u64, name));
    }
    let (_, leader) = holders.into_iter().max().expect("an ingester");
    running.remove(&leader).expect("it runs").kill();
    sender.check(&querier, "from the next leader").await;
    sender.push(3).await;
    sender.check(&querier, "with more lines").await;
    let survivor = cluster.ingesters().into_iter().find(|name| *name != leader).expect("an ingester");
    cluster.client(&survivor).flush().await;
    sender.check(&querier, "after the flush").await;
}
