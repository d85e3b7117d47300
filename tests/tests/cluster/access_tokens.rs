//! Tokens from creation to revocation, through crashes and outages of the control group.

use crate::{PROGRAM, new_home};
use model::Role;
use ouro_tests::access::{
    TOKEN_SETTINGS, TOKENS_PATH, admin_token, cluster_with_tokens, create_token, forge_token, revoke_token,
};
use ouro_tests::client::{TestClient, wait_until};
use serde_json::{Value, json};

const REFUSED_PATH: &str = "/api/v1/ouro/refused";
const ALL_RIGHTS: &[&str] = &["read", "write", "manage"];

async fn send(client: &TestClient, method: &str, path: &str, body: impl ToString) -> u16 {
    client.send(method, path, &[], body.to_string()).await.expect("an answer").status
}

async fn push_line(client: &TestClient, line: &str) -> u16 {
    send(client, "POST", "/ingest/lines?label=job=test", line).await
}

async fn read_lines(client: &TestClient) -> Vec<Value> {
    let params = [("query", "{job=\"test\"}"), ("direction", "forward")];
    let found = client.get_complete("", "/loki/api/v1/query_range", &params).await;
    column(&found["data"]["result"][0]["values"], 1)
}

fn column(list: &Value, key: impl serde_json::value::Index) -> Vec<Value> {
    list.as_array().into_iter().flatten().map(|item| item[&key].clone()).collect()
}

/// Needs no shard, and works on every member: a valid token of a tenant gets 403.
async fn probe(client: &TestClient, token: &str) -> u16 {
    send(&client.with_token(token), "GET", "/config", "").await
}

#[tokio::test]
async fn tokens_and_revocations_survive_a_crash_and_secrets_are_stored_nowhere() {
    let home = new_home(&format!("{TOKEN_SETTINGS}log.level = \"debug\""));
    let process = home.start();
    let server = process.client();
    let root = admin_token(home.data()).await;
    let admin = server.with_token(&root);
    let kept = create_token(&admin, "a", ALL_RIGHTS, None).await;
    let revoked = create_token(&admin, "b", ALL_RIGHTS, None).await;
    assert_eq!(push_line(&server.with_token(&kept), "of a").await, 204);
    assert_eq!(push_line(&server.with_token(&revoked), "of b").await, 204);
    wait_until("the use is recorded", async || admin.get_json("", TOKENS_PATH, &[]).await[0]["last_used"].is_u64())
        .await;
    assert_eq!(revoke_token(&admin, &revoked).await, 204);
    let mut texts = process.kill().stderr;

    let process = home.start();
    let server = process.client();
    assert_eq!(read_lines(&server.with_token(&kept)).await, ["of a"]);
    assert_eq!(probe(&server, &revoked).await, 401);
    for path in ["/config", "/metrics", TOKENS_PATH] {
        texts += &server.with_token(&root).get_text(path).await;
    }
    texts += &process.terminate().stderr;
    for event in ["token created", "token revoked", "request refused"] {
        assert!(texts.contains(event), "{event}");
    }
    for secret in [&root, &kept, &revoked].map(|token| &token[token.len() - 64..]) {
        let search = std::process::Command::new("grep").args(["-rq", secret]).arg(home.data()).status();
        assert_eq!((texts.contains(secret), search.expect("grep runs").code()), (false, Some(1)));
    }
}

#[tokio::test]
async fn a_team_manages_only_its_own_tokens() {
    let home = new_home(TOKEN_SETTINGS);
    let process = home.start();
    let admin = process.client().with_token(&admin_token(home.data()).await);
    let foreign = create_token(&admin, "b", ALL_RIGHTS, None).await;
    let team = admin.with_token(&create_token(&admin, "a", &["read", "manage"], None).await);
    for (request, status) in [
        (json!({"name": "own", "tenants": ["a"], "rights": ["read"]}), 201),
        (json!({"name": "t", "tenants": ["a"], "rights": ["write"]}), 403),
        (json!({"name": "t", "tenants": ["a", "b"], "rights": ["read"]}), 403),
        (json!({"name": "t", "admin": true}), 403),
        (json!({"name": "t", "tenants": ["a|b"], "rights": ["read"]}), 400),
        (json!({"name": "t\nforged", "tenants": ["a"], "rights": ["read"]}), 400),
        (json!({"name": "t", "tenants": ["a"], "rights": ["read"], "expires": "1d"}), 400),
        (json!({"name": "t"}), 400),
    ] {
        assert_eq!(send(&team, "POST", TOKENS_PATH, &request).await, status, "{request}");
    }
    assert_eq!(column(&team.get_json("", TOKENS_PATH, &[]).await, "name"), ["a", "own"]);
    assert_eq!(revoke_token(&team, &foreign).await, 404);

    let temporary = admin.with_token(&create_token(&admin, "a", ALL_RIGHTS, Some("1d")).await);
    for (expires_in, status) in [("1h", 201), ("2d", 403), ("unlimited", 403)] {
        let request = json!({"name": "t", "tenants": ["a"], "rights": ["read"], "expires_in": expires_in});
        assert_eq!(send(&temporary, "POST", TOKENS_PATH, request).await, status, "{expires_in}");
    }
}

#[tokio::test]
async fn mistakes_in_the_settings_shorten_no_retention_and_hide_no_rights() {
    let template = format!("{TOKEN_SETTINGS}limit_templates.short.retention.logs = '2d'\n");
    let mut home = new_home(&template);
    let process = home.start();
    let token = admin_token(home.data()).await;
    let admin = process.client().with_token(&token);
    let retention = async |tenant| {
        admin.get_json(tenant, "/loki/api/v1/drilldown-limits", &[]).await["limits"]["retention_period"].clone()
    };
    assert_eq!(send(&admin, "PUT", "/api/v1/ouro/groups/g", json!({"admin": true})).await, 204);
    let file = home.sibling_path("token");
    std::fs::write(&file, &token).expect("written");
    let settings = format!(
        "{template}tenants.prod.retention.logs = '365d'\n\
         access.groups.g = {{tenants = ['dev', 'prod'], rights = ['read'], template = 'short'}}\n\
         access.tokens.twin = {{file = {file:?}, admin = true}}\n"
    );
    home.write_test_settings(&format!("{settings}tenants.prod.misspelled = 1"));
    wait_until("both definitions of the group are listed", async || {
        column(&admin.get_json("", "/api/v1/ouro/groups", &[]).await, "from_settings") == [true, false]
    })
    .await;
    assert_eq!(retention("prod").await, "0s");
    assert_eq!(send(&admin, "DELETE", "/api/v1/ouro/groups/g", "").await, 204);
    assert_eq!(revoke_token(&admin, &token).await, 400, "the settings would keep it valid");

    home.write_test_settings(&settings);
    wait_until("the template applies", async || retention("dev").await == "2d").await;
    assert_eq!(retention("prod").await, "365d");

    home.write_test_settings(&format!("{settings}access.tokens.pasted = '{token}'"));
    wait_until("the mistake is logged", async || process.stderr().contains("pasted")).await;
    assert!(!process.terminate().stderr.contains(&token));
}

#[tokio::test]
async fn a_revocation_ends_open_tails_and_uploads() {
    let home = new_home(TOKEN_SETTINGS);
    let process = home.start();
    let admin = process.client().with_token(&admin_token(home.data()).await);
    let token = create_token(&admin, "a", ALL_RIGHTS, None).await;
    let team = admin.with_token(&token);
    let mut tail = team.open_stream("/loki/api/v1/tail?query={job=\"test\"}").await;
    let (lines, mut sent) = tokio::sync::mpsc::channel::<std::io::Result<String>>(1);
    let body = reqwest::Body::wrap_stream(futures::stream::poll_fn(move |context| sent.poll_recv(context)));
    let upload = tokio::spawn(async move { team.send("POST", "/ingest/lines?label=job=test", &[], body).await });
    // More than one part, so the first one is stored and the rest waits.
    lines.send(Ok((0..150).map(|n| format!("{n:010000}\n")).collect())).await.expect("sent");
    assert!(tail.chunk().await.expect("lines").is_some());
    assert_eq!(revoke_token(&admin, &token).await, 204);
    drop(lines);
    upload.await.expect("ends").expect("an answer").assert_status("the upload", 401, &["revoked"]);
    assert!(tail.bytes().await.is_err_and(|error| !error.is_timeout()));
}

#[tokio::test]
async fn a_new_team_gets_its_template_and_sees_its_own_refusals() {
    let home =
        new_home(&format!("{TOKEN_SETTINGS}limit_templates.small.max_line_size = \"1KiB\"\nlog.level = \"error\""));
    let process = home.start();
    let admin = process.client().with_token(&admin_token(home.data()).await);
    for (template, status) in [("smal", 400), ("small", 204)] {
        let group = json!({"tenants": ["a"], "rights": ["read"], "template": template});
        assert_eq!(send(&admin, "PUT", "/api/v1/ouro/groups/%2Fteams%2Fa", group).await, status);
    }
    let client = async |tenant, rights| admin.with_token(&create_token(&admin, tenant, rights, None).await);
    let team = client("a", ALL_RIGHTS).await;
    let reader = client("a", &["read"]).await;
    let other = client("b", ALL_RIGHTS).await;
    for (client, status) in [(&team, 400), (&reader, 403), (&other, 204)] {
        assert_eq!(push_line(client, &"x".repeat(2000)).await, status);
    }
    assert_eq!(send(&team, "POST", "/api/v1/push", "not snappy").await, 400);
    assert_eq!(team.send("POST", "/api/v1/push", &[("x-scope-orgid", "b")], "").await.expect("an answer").status, 403);
    let words = ["line_too_long", "limits.max_line_size", "access_denied", "lacks the right write", "invalid_push"];
    reader.get("", REFUSED_PATH, &[]).await.expect("an answer").assert_status("refusals", 200, &words);
    assert_eq!(other.get_json("", REFUSED_PATH, &[]).await["refused"], json!([]));
    assert_eq!(send(&team, "POST", "/loki/api/v1/delete?query={job=\"test\"}&start=1", "").await, 204);
    let log = process.terminate().stderr;
    assert!(
        log.contains("/teams/a: read for a") && log.contains("deletion requested audit=true actor=\"token a"),
        "{log}"
    );
}

#[tokio::test]
async fn wrong_tokens_are_limited_without_locking_valid_ones_out() {
    let home = new_home("access = {mode = \"tokens\", max_failures_per_minute = 2}");
    let process = home.start();
    let server = process.client();
    let token = admin_token(home.data()).await;
    assert_eq!(probe(&server, &forge_token(&token)).await, 401);
    wait_until("the limit is reached", async || probe(&server, &forge_token(&token)).await == 429).await;
    assert_eq!(server.with_token(&token).read_metric("ouro_access_refused_total{reason=\"limited\"}").await, 1.0);

    // A browser at the same address has a limit of its own. Beyond that, it is still asked to sign in.
    let cookie = format!("ouro_session={}", forge_token(&token));
    let visit =
        async || server.send("GET", "/api/v1/ouro/whoami", &[("cookie", &cookie)], "").await.expect("an answer");
    assert_eq!(visit().await.status, 401);
    wait_until("the browser is limited", async || {
        let answer = visit().await;
        assert!(answer.header("www-authenticate").is_some());
        answer.status == 429
    })
    .await;
}

#[tokio::test]
async fn an_open_server_ignores_tokens_and_creates_none() {
    let home = new_home("");
    let process = home.start();
    let client = process.client().with_token("of a proxy");
    assert_eq!(push_line(&client, "stored").await, 204);
    assert_eq!(send(&client, "POST", TOKENS_PATH, json!({"name": "for later", "admin": true})).await, 403);
    assert!(client.get_text("/ready?verbose").await.starts_with("ready\nAccess is open"));
}

#[tokio::test]
async fn revocations_reach_all_members_and_known_tokens_outlast_the_control_group() {
    let cluster = cluster_with_tokens(PROGRAM, &[(Role::Ingester, 3), (Role::Distributor, 2), (Role::Querier, 1)]);
    let mut running = cluster.start_all().await;
    let push = cluster.distributor_client();
    let query = cluster.querier_client();
    let admin = query.with_token(&admin_token(&cluster.data_folder("ingester-1")).await);
    let kept = create_token(&admin, "a", ALL_RIGHTS, None).await;
    let revoked = create_token(&admin, "a", ALL_RIGHTS, None).await;
    for distributor in ["distributor-0", "distributor-1"].map(|name| cluster.client(name).with_token(&revoked)) {
        assert_eq!(send(&distributor, "POST", "/api/v1/push", "not snappy").await, 400, "a new token works at once");
    }
    wait_until("the refusals of both distributors are summed", async || {
        column(&query.with_token(&kept).get_json("", REFUSED_PATH, &[]).await["refused"], "pushes") == [2]
    })
    .await;

    let mut leader = String::new();
    wait_until("the control group has a leader", async || {
        let ring = admin.get_json("", "/ring", &[]).await;
        let control = ring["groups"].as_array().into_iter().flatten().find(|group| group["name"] == "control");
        control.and_then(|group| group["leader"].as_str()).map(|name| name.clone_into(&mut leader)).is_some()
    })
    .await;
    running.remove(&leader).expect("it runs").kill();
    wait_until("the token is revoked", async || revoke_token(&admin, &revoked).await != 503).await;
    for name in running.keys() {
        wait_until(&format!("{name} refuses it"), async || probe(&cluster.client(name), &revoked).await == 401).await;
    }
    wait_until("a push is stored", async || push_line(&push.with_token(&kept), "after").await == 204).await;
    assert_eq!(read_lines(&query.with_token(&kept)).await[0], "after");

    // The only ingester is now the one that missed the revocation.
    running.retain(|name, _| !name.starts_with("ingester"));
    cluster.start(&mut running, &leader);
    for member in [&push, &query] {
        assert_eq!((probe(member, &revoked).await, probe(member, &kept).await), (503, 403));
    }
}

#[tokio::test]
async fn rules_are_evaluated_and_shown_to_their_tenant_only() {
    let mut cluster = cluster_with_tokens(
        PROGRAM,
        &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 1), (Role::Ruler, 1)],
    );
    let folder = cluster.data_folder("rules");
    for tenant in ["a", "anonymous"] {
        std::fs::create_dir_all(folder.join(tenant)).expect("a folder");
        let rules = format!("groups: [{{name: {tenant}, interval: 1s, rules: [{{record: one, expr: vector(1)}}]}}]");
        std::fs::write(folder.join(tenant).join("rules.yaml"), rules).expect("written");
    }
    cluster.write_settings(cluster.member_index("ruler-0"), "", &format!("[ruler]\nfolder = {folder:?}\n"));
    let _running = cluster.start_all().await;
    let admin = cluster.querier_client().with_token(&admin_token(&cluster.data_folder("ingester-0")).await);
    let team = admin.with_token(&create_token(&admin, "a", &["read"], None).await);
    wait_until("the rule is recorded", async || {
        team.get_complete("", "/prometheus/api/v1/query", &[("query", "one")]).await["data"]["result"] != json!([])
    })
    .await;
    assert_eq!(column(&team.get_complete("", "/prometheus/api/v1/rules", &[]).await["data"]["groups"], "name"), ["a"]);
}
