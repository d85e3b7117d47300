//! Pushes over a limit are refused with an error that names the limit, and succeed once there is room again.

use crate::{new_cluster, new_home};
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{GeneratedPush, PushGenerator, RowLedger};
use ouro_tests::process_cluster::ClusterSpec;

/// Pushes until one is refused with 503, and returns that one.
async fn push_until_refused(
    client: &TestClient,
    ledger: &mut RowLedger,
    next: impl Fn() -> GeneratedPush,
    words: &[&str],
) -> GeneratedPush {
    for _ in 0..4000 {
        let push = next();
        let answer = push.send(client).await.expect("the process lives");
        if answer.status == 204 {
            ledger.record_acked(&push);
            continue;
        }
        answer.assert_status("over the limit", 503, words);
        assert!(answer.header("retry-after").is_some_and(|wait| wait.parse::<u64>().is_ok_and(|wait| wait >= 1)));
        ledger.record_uncertain(&push);
        return push;
    }
    panic!("no push was refused");
}

async fn check_head_limit(next: impl Fn() -> GeneratedPush) {
    // A flush frees no active series. Those of Ouro's own metrics and of verdicts would fill these tiny heads.
    let turned_off = "observe.enabled = false\nruler.health.enabled = false\n";
    let home = new_home(&format!("{turned_off}[ingester.memory]\nheads = \"16KiB\"\n"));
    let mut ledger = RowLedger::default();
    let process = home.start();
    let client = process.client();
    for _ in 0..3 {
        let refused = push_until_refused(&client, &mut ledger, &next, &["16 KiB", "ingester.memory.heads"]).await;
        // The ingester must flush by itself.
        wait_until("heads have room again", async || refused.send(&client).await.is_ok_and(|a| a.status == 204)).await;
        ledger.record_acked(&refused);
        ledger.check_rows(&client, "after a refusal").await;
    }
    process.kill();
    ledger.check_rows(&home.start().client(), "started again").await;
}

#[tokio::test]
async fn heads_of_logs_are_bounded() {
    let generator = PushGenerator::with_padding("heads", 1000);
    check_head_limit(|| generator.next_logs()).await;
}

#[tokio::test]
async fn heads_of_metrics_are_bounded() {
    let generator = PushGenerator::new("heads");
    check_head_limit(|| generator.next_samples()).await;
}

/// Sends many pushes at once, which exceeds a limit on bytes in flight. Each is stored or refused with an error that
/// names the limit. The refused ones succeed later.
async fn check_inflight_limit(settings: &str, words: &[&str]) {
    let home = new_home(settings);
    let generator = PushGenerator::with_padding("once", 20_000);
    let mut ledger = RowLedger::default();
    let process = home.start();
    let client = process.client();
    let pushes: Vec<GeneratedPush> = (0..40).map(|_| generator.next_logs()).collect();
    let sent = pushes.into_iter().map(|push| {
        let client = client.clone();
        tokio::spawn(async move { (push.send(&client).await.expect("the process lives"), push) })
    });
    let mut refused = Vec::new();
    let mut stored = 0;
    for done in sent.collect::<Vec<_>>() {
        let (answer, push) = done.await.expect("no panic");
        if answer.status == 204 {
            ledger.record_acked(&push);
            stored += 1;
            continue;
        }
        answer.assert_status("over the budget", 503, words);
        assert!(answer.header("retry-after").is_some());
        refused.push(push);
    }
    assert!(stored > 0 && !refused.is_empty(), "{stored} stored, {} refused", refused.len());
    for push in refused {
        // One of Ouro's own pushes may be in flight.
        wait_until("a refused push is stored", async || ledger.try_send(&client, &push).await).await;
    }
    ledger.check_rows(&client, "all sent").await;
}

#[tokio::test]
async fn pushes_in_flight_are_bounded() {
    check_inflight_limit("[distributor]\ninflight = \"1MiB\"\n", &["distributor.inflight", "1 MiB"]).await;
}

#[tokio::test]
async fn batches_in_flight_are_bounded() {
    check_inflight_limit("[ingester.memory]\nin_flight = \"64KiB\"\n", &["ingester.memory.in_flight", "64 KiB"]).await;
}

/// A tenant over its ingestion rate does not affect others.
#[tokio::test]
async fn rate_limits_are_separate_for_each_tenant() {
    let home = new_home("[tenants.slow]\ningestion_rate = \"2KiB\"\ningestion_burst = \"20KiB\"\n");
    let slow = PushGenerator::with_padding("slow", 500);
    let fast = PushGenerator::with_padding("fast", 500);
    let mut ledger = RowLedger::default();
    let process = home.start();
    let client = process.client();
    let mut limited = None;
    for _ in 0..40 {
        let push = slow.next_logs();
        let answer = push.send(&client).await.expect("the process lives");
        if answer.status == 204 {
            ledger.record_acked(&push);
        } else {
            answer.assert_status(
                "over the rate",
                429,
                &["slow", "2 KiB", "limits.ingestion_rate", "limits.ingestion_burst"],
            );
            assert!(answer.header("retry-after").is_some());
            limited.get_or_insert(push);
        }
        ledger.send(&client, &fast.next_push()).await;
    }
    let limited = limited.expect("40 pushes of 6 KB are over the rate");
    wait_until("the rate lets it in", async || limited.send(&client).await.is_ok_and(|a| a.status == 204)).await;
    ledger.record_acked(&limited);
    ledger.check_rows(&client, "two tenants").await;
}

/// The floods outrun the flushes on any machine, because the object store is away at first.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn floods_slow_their_tenants_and_spare_the_neighbour() {
    let cluster = new_cluster(ClusterSpec { flush_age: "1h", ..ClusterSpec::default() });
    for name in cluster.ingesters() {
        let path = cluster.settings_path(&name);
        let settings = std::fs::read_to_string(&path).expect("read").replace("\"1GiB\"", "\"8MiB\"");
        std::fs::write(path, format!("{settings}[ingester.logs]\nrow_group = \"300KiB\"\n")).expect("written");
    }
    let _running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let distributor = cluster.distributor_client();
    let querier = cluster.querier_client();
    let floods = ["cdn", "mirror"].map(|tenant| PushGenerator::with_padding(tenant, 4000));
    let small = PushGenerator::new("small");
    let mut ledger = RowLedger::default();
    ledger.send_many(&distributor, &small, 2).await;

    let obstacle = cluster.objects_folder().join("segments");
    std::fs::write(&obstacle, "not a folder").expect("written");
    for flood in &floods {
        push_until_refused(&distributor, &mut ledger, || flood.next_logs(), &["sends logs faster than"]).await;
        ledger.send_many(&distributor, &small, 4).await;
    }
    ledger.check_rows(&querier, "while the floods are refused").await;
    let why = querier.get_json("cdn", "/api/v1/ouro/refused", &[]).await.to_string();
    for text in [why, querier.get_text("/doctor").await] {
        assert!(["overloaded", "tenant cdn sends logs", "cores"].iter().all(|words| text.contains(words)), "{text}");
    }

    // The neighbour's samples now keep every file of the journal, which the floods fill once more.
    std::fs::remove_file(obstacle).expect("removed");
    for flood in floods.iter().cycle().take(200) {
        let push = flood.next_logs();
        wait_until("the flood goes on", async || ledger.try_send(&distributor, &push).await).await;
        ledger.send(&distributor, &small.next_push()).await;
    }
    ledger.check_rows(&querier, "after the floods").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_operator_sees_a_tenant_whose_pushes_are_all_refused() {
    let cluster = new_cluster(ClusterSpec::default());
    let _running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let headers = [("content-type", "application/json"), ("x-scope-orgid", "newcomer")];
    let pushed = cluster.distributor_client().send("POST", "/loki/api/v1/push", &headers, "no JSON").await;
    pushed.expect("an answer").assert_status("an invalid push", 400, &[]);

    let querier = cluster.querier_client();
    wait_until("the tenant is listed without a warning", async || {
        let listing = querier.get_json("", "/api/v1/ouro/tenants", &[]).await;
        listing["tenants"]["newcomer"].is_object() && listing["warnings"] == serde_json::json!([])
    })
    .await;
}
