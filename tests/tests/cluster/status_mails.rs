//! Visitors subscribe to a status page, and get each of its mails once.

mod mail_server;

use crate::status_pages::{PAGE_API, page_of};
use crate::{new_cluster, new_home};
use mail_server::{ReceivedMail, TestMailServer};
use model::Role;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::process_cluster::ClusterSpec;
use serde_json::json;

const PUBLIC_URL: &str = "https://status.example.org";
const NOTICE_API: &str = "/api/v1/ouro/status-pages/python/notice";
const UPDATES_API: &str = "/api/v1/ouro/status-pages/python/updates";
const SUBSCRIBE_PATH: &str = "/status/python/subscribe";

fn mail_settings(server: &TestMailServer) -> String {
    let mail = format!("smarthost = '{}', from = 'Status <ouro@example.org>', require_tls = false", server.address);
    format!("access.public_url = '{PUBLIC_URL}'\nlimits.deletion = true\nruler.notifications.mail = {{ {mail} }}\n")
}

async fn check(client: &TestClient, method: &str, path: &str, body: impl ToString, status: u16) -> String {
    let headers = [("content-type", "application/x-www-form-urlencoded"), ("x-forwarded-host", "other.example.org")];
    let answer = client.send(method, path, &headers, body.to_string()).await.expect("an answer");
    answer.assert_status(&format!("{method} {path}"), status, &[]);
    answer.text
}

async fn publish(client: &TestClient, offers_mail: bool) {
    let mut page = page_of(&["a"]);
    page["offers_mail"] = json!(offers_mail);
    check(client, "PUT", PAGE_API, page, 204).await;
}

async fn sign_up(client: &TestClient, name: &str) -> String {
    check(client, "POST", SUBSCRIBE_PATH, format!("address={name}%40visitor.test"), 200).await
}

fn confirmation_path(mail: &ReceivedMail) -> &str {
    let link = mail.text.lines().find(|line| line.contains("/confirm?")).expect("a link");
    link.strip_prefix(PUBLIC_URL).expect("the URL of the settings")
}

async fn count_subscribers(client: &TestClient) -> u64 {
    client.get_json("", PAGE_API, &[]).await["subscribers"].as_u64().expect("a number")
}

fn describe(mails: &[ReceivedMail]) -> Vec<String> {
    mails.iter().map(|mail| format!("{} {}", mail.header("To"), mail.header("Subject"))).collect()
}

#[tokio::test]
async fn without_a_mail_server_a_page_has_no_form() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    publish(&client, true).await;
    assert!(!client.get_text("/status/python").await.contains("<form"));
    assert!(client.get_text(PAGE_API).await.contains("ruler.notifications.mail"));
    check(&client, "POST", SUBSCRIBE_PATH, "address=ann%40visitor.test", 404).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_visitor_confirms_hears_of_an_incident_and_unsubscribes() {
    let server = TestMailServer::start().await;
    let home = new_home(&mail_settings(&server));
    let process = home.start();
    let client = process.client();
    publish(&client, false).await;
    assert!(!client.get_text("/status/python").await.contains("<form"));
    publish(&client, true).await;
    assert!(client.get_text("/status/python").await.contains(r#"action="python/subscribe""#));
    for (body, status) in [("", 400), ("address=a%40b.org%0D%0ABcc:c%40b.org", 400), (&"a".repeat(5000), 413)] {
        check(&client, "POST", SUBSCRIBE_PATH, body, status).await;
    }

    // A mail server that hangs delays no answer.
    server.is_stalled.send_replace(true);
    let answer = sign_up(&client, "ann").await;
    sign_up(&client, "gone").await;
    check(&client, "PUT", NOTICE_API, json!({"text": "Before her time"}), 204).await;
    server.is_stalled.send_replace(false);
    let confirmation = server.take(1).await.remove(0);
    check(&client, "GET", confirmation_path(&confirmation), "", 200).await;
    check(&client, "POST", "/status/python/confirm?key=0", "", 404).await;
    assert_eq!(count_subscribers(&client).await, 0);
    check(&client, "POST", confirmation_path(&confirmation), "", 200).await;
    assert_eq!(count_subscribers(&client).await, 1);
    assert_eq!(sign_up(&client, "ann").await, answer);
    assert_eq!(describe(&server.take(1).await), ["ann@visitor.test [Python] Confirm your subscription"]);

    for _ in 0..2 {
        check(&client, "PUT", NOTICE_API, json!({"text": "{{ .Uploads }} fail", "kind": "incident"}), 204).await;
    }
    check(&client, "POST", UPDATES_API, json!({"text": "We know why"}), 204).await;
    check(&client, "POST", UPDATES_API, json!({"is_end": true}), 204).await;
    let mails = server.take(3).await;
    let titles = ["Incident", "Update", "Resolved"];
    assert_eq!(
        describe(&mails),
        titles.map(|title| format!("ann@visitor.test [Python] {title}: {{{{ .Uploads }}}} fail"))
    );
    for mail in mails.iter().chain([&confirmation]) {
        assert_eq!(mail.header("List-Unsubscribe-Post"), "List-Unsubscribe=One-Click");
        assert_eq!(mail.header("List-Unsubscribe"), confirmation.header("List-Unsubscribe"));
    }

    let link = mails[0].header("List-Unsubscribe").trim_matches(['<', '>']);
    let path = link.strip_prefix(PUBLIC_URL).expect("the URL of the settings");
    check(&client, "GET", path, "", 200).await;
    assert_eq!(count_subscribers(&client).await, 1);
    check(&client, "POST", path, "List-Unsubscribe=One-Click", 200).await;
    assert_eq!(count_subscribers(&client).await, 0);

    wait_until("the refusal is logged", async || process.stderr().contains("a recipient: 550")).await;
    assert!(!process.stderr().contains("visitor.test"));
    assert!(client.get_text("/snapshot").await.contains("gone@visitor.test"));
    let answer = client.send("POST", "/compactor/delete_tenant", &[("x-scope-orgid", "a")], "").await;
    assert!(answer.expect("an answer").status < 300);
    wait_until("no address is stored", async || !client.get_text("/snapshot").await.contains("visitor.test")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_mails_once_and_keeps_its_limits_when_queriers_crash() {
    let server = TestMailServer::start().await;
    let settings = mail_settings(&server);
    let roles = &[(Role::Ingester, 1), (Role::Querier, 2)];
    let role_settings = &[(Role::Querier, settings.as_str())];
    let cluster = new_cluster(ClusterSpec { roles, role_settings, placement: "replicas = 1", ..Default::default() });
    let mut running = cluster.start_all().await;
    let queriers = ["querier-0", "querier-1"];
    let clients = queriers.map(|name| cluster.client(name));
    wait_until("the queriers know each other", async || clients[0].get_text("/ring").await.contains("querier-1")).await;
    publish(&clients[0], true).await;
    wait_until("both have the page", async || {
        clients[1].get("", "/status/python", &[]).await.is_ok_and(|answer| answer.status == 200)
    })
    .await;

    for (number, name) in ["ann", "a.nn", "ann%2B1", "ANN", "bob", "cy", "dee", "eve"].into_iter().enumerate() {
        sign_up(&clients[number % 2], name).await;
    }
    let confirmations = server.take(7).await;
    for mail in &confirmations {
        check(&clients[1], "POST", confirmation_path(mail), "", 200).await;
    }
    check(&clients[1], "PUT", NOTICE_API, json!({"text": "Down", "kind": "incident"}), 204).await;
    let mut mails = server.take(7).await;

    // A crash may repeat a mail whose result is not recorded yet.
    let ingester = cluster.client("ingester-0");
    wait_until("no mail is claimed", async || {
        let snapshot = ingester.get_text("/snapshot").await;
        snapshot.matches(r#"not_before_ms\":0"#).count() == snapshot.matches("not_before_ms").count()
    })
    .await;
    for name in queriers {
        running.remove(name).expect("it runs").kill();
        cluster.start(&mut running, name);
    }
    let client = cluster.client("querier-0");
    client.wait_readiness(200, "").await;
    check(&client, "POST", UPDATES_API, json!({"is_end": true}), 204).await;
    sign_up(&client, "ann%2B2").await;
    mails.extend(server.take(7).await);
    sign_up(&client, "last").await;
    assert_eq!(describe(&server.take(1).await), ["last@visitor.test [Python] Confirm your subscription"]);

    let mut expected = Vec::new();
    for mail in &confirmations {
        expected.extend(["Incident", "Resolved"].map(|title| format!("{} [Python] {title}: Down", mail.header("To"))));
    }
    let mut received = describe(&mails);
    expected.sort();
    received.sort();
    assert_eq!(received, expected);
}
