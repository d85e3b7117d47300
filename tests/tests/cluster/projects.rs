//! `ouro apply` makes an installation match a folder with one file for each project.

use crate::new_home;
use crate::object_tools::run_client;
use ouro_tests::access::{TOKEN_SETTINGS, admin_token, create_token};
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::now_ms;
use ouro_tests::process::{ProgramHome, TestProcess};
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};

const PROJECTS: usize = 40;
const ALL_RIGHTS: &[&str] = &["read", "write", "manage"];
const TEMPLATE: &str = "limits: {retention: {logs: 48h}}
groups: {$project-devs: read}
services: {web: {probe: {targets: ['https://$project.example.org/']}}}
objectives: {web: {percent: 99.5, days: 30}}
dashboards: {overview: _overview.json}
rules: [_rules.yaml]
status_pages:
  $project: {title: Status of $project, applications: [{application: web, name: Website}]}
";
const PROJECT: &str = "template: _template.yaml\npeople: {Ada: [read, manage]}\n";

struct ProjectRepository {
    home: ProgramHome,
    server: TestProcess,
    admin_secret: String,
    folder: PathBuf,
}

fn name_of(number: usize) -> String {
    format!("team-{number:02}")
}

impl ProjectRepository {
    async fn start(projects: usize) -> ProjectRepository {
        let home = new_home(&format!("{TOKEN_SETTINGS}[compactor]\ninterval = '1s'\ndelete_delay = '1s'\n"));
        let server = home.start();
        let admin_secret = admin_token(home.data()).await;
        let folder = home.sibling_path("projects");
        fs::create_dir(&folder).expect("a folder");

        let repository = ProjectRepository { home, server, admin_secret, folder };
        repository.write("_template.yaml", TEMPLATE);
        repository.write("_overview.json", r#"{"title": "Overview", "panels": []}"#);
        repository.write("_rules.yaml", "groups: [{name: site, rules: [{alert: Down, expr: up == 0}]}]");
        for number in 0..projects {
            repository.write(&format!("{}.yaml", name_of(number)), PROJECT);
        }
        repository
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.folder.join(name), text).expect("written");
    }

    fn admin(&self) -> TestClient {
        self.server.client().with_token(&self.admin_secret)
    }

    fn run_as(&self, secret: &str, command: &[&str], path: &Path, flags: &[&str]) -> Result<String, String> {
        let token_file = self.home.sibling_path("token").display().to_string();
        fs::write(&token_file, secret).expect("written");
        let path = path.display().to_string();
        run_client(&[command, &[&path, "--address", &self.server.url, "--token-file", &token_file], flags].concat())
    }

    fn apply(&self, flags: &[&str]) -> Result<String, String> {
        self.run_as(&self.admin_secret, &["apply"], &self.folder, flags)
    }

    async fn read(&self, tenant: &str, path: &str) -> (u16, String) {
        let answer = self.admin().get(tenant, path, &[]).await.expect("an answer");
        (answer.status, answer.text)
    }

    async fn has_retention(&self, tenant: &str) -> bool {
        let (_, limits) = self.read(tenant, "/config/tenant/v1/limits").await;
        limits.contains(r#"retention_period: "2d""#)
    }

    async fn page_status(&self, project: &str) -> u16 {
        self.server.client().get("", &format!("/status/{project}"), &[]).await.expect("an answer").status
    }

    async fn count_people(&self) -> usize {
        self.read("", "/api/v1/ouro/people").await.1.matches("\"Ada\"").count()
    }
}

async fn push_line(client: &TestClient) -> u16 {
    let body = json!({"streams": [{"stream": {"app": "a"}, "values": [[format!("{}000000", now_ms()), "kept"]]}]});
    let headers = [("content-type", "application/json")];
    client.send("POST", "/loki/api/v1/push", &headers, body.to_string()).await.expect("an answer").status
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forty_projects_are_applied_changed_and_pruned() {
    let mut repository = ProjectRepository::start(PROJECTS).await;
    let last = name_of(PROJECTS - 1);
    let refusal = repository.apply(&["--repository", "https://ci:secret@git.example.org/a"]).expect_err("a secret");
    assert!(refusal.contains("credentials") && !refusal.contains("secret"), "{refusal}");
    let planned = repository.apply(&["--dry-run"]).expect("a plan");
    assert!(planned.contains(&format!("create status page {last}")), "{planned}");
    assert_eq!((repository.page_status(&last).await, repository.count_people().await), (404, 0));

    repository.apply(&[]).expect("applied");
    assert_eq!(repository.apply(&["--prune"]).as_deref(), Ok("no changes\n"));
    assert_eq!(repository.count_people().await, PROJECTS);
    for project in (0..PROJECTS).map(name_of) {
        assert_eq!(repository.page_status(&project).await, 200);
        assert!(repository.has_retention(&project).await);
        for (path, text) in [
            ("/api/v1/ouro/dashboards/overview", "Overview"),
            ("/api/v1/ouro/services", &format!("https://{project}.example.org/")),
            ("/api/v1/ouro/project", &format!("{project}.yaml")),
            ("/prometheus/config/v1/rules", "up == 0"),
        ] {
            let (_, found) = repository.read(&project, path).await;
            assert!(found.contains(text), "{project} {path}: {found}");
        }
    }

    // One mistake keeps all changes from being saved.
    repository.write("_overview.json", r#"{"title": "Second", "panels": []}"#);
    repository.write(&format!("{last}.yaml"), &format!("{PROJECT}objectives:\n  web: {{percent: 120, days: 30}}\n"));
    let refusal = repository.apply(&[]).expect_err("a mistake");
    assert!(refusal.contains(&format!("{last}.yaml:4")), "{refusal}");
    assert!(repository.read("team-00", "/api/v1/ouro/dashboards/overview").await.1.contains("Overview"));

    repository.write(&format!("{last}.yaml"), PROJECT);
    repository.write("_template.yaml", &TEMPLATE.replace("logs: 48h", "metrics: 1y"));
    let refusal = repository.apply(&[]).expect_err("a lost limit");
    assert!(refusal.contains("no longer sets retention.logs"), "{refusal}");

    repository.write("_template.yaml", TEMPLATE);
    let changes = repository.apply(&[]).expect("applied");
    assert!(changes.contains(&format!("changes: {PROJECTS};")), "{changes}");
    assert!(repository.read("team-00", "/api/v1/ouro/dashboards/overview").await.1.contains("Second"));

    let admin = repository.admin();
    let headers = [("x-scope-orgid", last.as_str())];
    let by_hand = admin.send("PUT", "/api/v1/ouro/dashboards/own", &headers, r#"{"title":"Own"}"#).await;
    assert!(by_hand.expect("an answer").status < 300);
    let member = repository.server.client().with_token(&create_token(&admin, &last, ALL_RIGHTS, None).await);
    assert_eq!(push_line(&member).await, 204);

    fs::remove_file(repository.folder.join(format!("{last}.yaml"))).expect("removed");
    assert!(repository.apply(&[]).expect("applied").contains("--prune removes that"));
    assert_eq!(repository.page_status(&last).await, 200);
    repository.apply(&["--prune"]).expect("pruned");
    assert_eq!((repository.page_status(&last).await, repository.page_status("team-00").await), (404, 200));
    assert!(matches!(push_line(&member).await, 401 | 403));
    assert_eq!(repository.count_people().await, PROJECTS - 1);
    assert_eq!(repository.read(&last, "/api/v1/ouro/dashboards/overview").await.0, 404);
    assert_eq!(repository.read(&last, "/api/v1/ouro/dashboards/own").await.0, 200);

    repository.server.kill();
    repository.server = repository.home.start();
    assert!(repository.has_retention(&last).await);
    assert!(repository.read(&last, "/loki/api/v1/query_range?query={app=`a`}").await.1.contains("kept"));
    assert_eq!(repository.apply(&["--prune"]).as_deref(), Ok("no changes\n"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_changes_nothing_and_makes_another_installation_the_same() {
    let first = ProjectRepository::start(2).await;
    first.apply(&[]).expect("applied");
    let exported = first.home.sibling_path("exported");
    first.run_as(&first.admin_secret, &["projects", "export"], &exported, &[]).expect("exported");
    assert_eq!(first.run_as(&first.admin_secret, &["apply"], &exported, &["--prune"]).as_deref(), Ok("no changes\n"));

    let second = ProjectRepository::start(2).await;
    second.run_as(&second.admin_secret, &["apply"], &exported, &[]).expect("applied");
    assert_eq!(second.apply(&["--prune"]).as_deref(), Ok("no changes\n"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_manager_applies_only_what_their_rights_allow() {
    let repository = ProjectRepository::start(2).await;
    repository.apply(&[]).expect("applied");
    let manager = create_token(&repository.admin(), "team-00", ALL_RIGHTS, None).await;
    let own_file = repository.folder.join("team-00.yaml");
    let apply_own = |addition: &str| {
        repository.write("team-00.yaml", &format!("{PROJECT}{addition}"));
        repository.run_as(&manager, &["apply"], &own_file, &["--prune"])
    };

    let changes = apply_own("objectives: {web: {percent: 99, days: 30}}").expect("applied");
    assert!(changes.contains("update objective web of team-00"), "{changes}");
    for addition in [
        "limits: {retention: {logs: 1y}}",
        "tenants: [team-00, team-01]",
        "status_pages: {team-01: {title: Mine, applications: [{application: web, name: Web}]}}",
        "status_pages: {spy: {title: Mine, applications: [{tenant: team-01, application: web, name: Web}]}}",
    ] {
        let refusal = apply_own(addition).expect_err(addition);
        assert!(refusal.contains("team-00.yaml") && refusal.contains("nothing was changed"), "{refusal}");
    }
    repository.run_as(&manager, &["apply"], &repository.folder.join("team-01.yaml"), &[]).expect_err("another project");
    assert!(repository.has_retention("team-00").await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pruning_leaves_the_page_of_others_at_an_address_that_a_record_lists() {
    let repository = ProjectRepository::start(2).await;
    let shared = "status_pages: {shared: {title: A, applications: [{tenant: team-01, application: web, name: Web}]}}";
    repository.write("team-00.yaml", &format!("{PROJECT}{shared}"));
    repository.apply(&[]).expect("applied");

    // The manager lists an address that has no page yet.
    let admin = repository.admin();
    let manager = repository.server.client().with_token(&create_token(&admin, "team-00", ALL_RIGHTS, None).await);
    let save_record = async |record: &Value| {
        let change = json!({"key": {"kind": "project", "id": "team-00"}, "project": "team-00", "content": record});
        let body = json!({"changes": [change], "is_dry_run": false}).to_string();
        manager.send("POST", "/api/v1/ouro/projects/changes", &[], body).await.expect("an answer")
    };
    let mut record = admin.get_json("", "/api/v1/ouro/projects", &[]).await["projects"]["team-00"].take();
    record["items"].as_array_mut().expect("a list").push(json!({"kind": "status_pages", "id": "later"}));
    save_record(&record).await.assert_status("an unused address", 200, &[r#""problem":null"#]);

    let page = json!({"title": "Later", "applications": [{"tenant": "team-01", "application": "web", "name": "Web"}]});
    let saved = admin.send("PUT", "/api/v1/ouro/status-pages/later", &[], page.to_string()).await.expect("an answer");
    assert!(saved.status < 300, "{}", saved.text);

    repository.write("team-00.yaml", PROJECT);
    repository.apply(&[]).expect("applied");
    repository.apply(&["--prune"]).expect("pruned");
    assert_eq!((repository.page_status("later").await, repository.page_status("shared").await), (200, 404));

    let mut record = admin.get_json("", "/api/v1/ouro/projects", &[]).await["projects"]["team-00"].take();
    record["items"].as_array_mut().expect("a list").push(json!({"kind": "status_pages", "id": "unused"}));
    record["page_tenants"]["unused"] = json!(["team-01"]);
    save_record(&record).await.assert_status("a claim for other tenants", 200, &["tenants that you do not manage"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_namesake_gains_no_tenant_and_another_repository_takes_none() {
    let repository = ProjectRepository::start(0).await;
    let admin = repository.admin();
    let namesake = json!({"name": "Ada", "tenants": ["staging"], "rights": ["read", "manage"]}).to_string();
    let invited = admin.send("POST", "/api/v1/ouro/people", &[], namesake).await.expect("an answer");
    invited.assert_status("an invitation", 201, &[]);

    repository.write("shop.yaml", &format!("{PROJECT}tenants: [shop, staging]"));
    assert!(repository.apply(&["--show-links"]).expect("applied").contains("invitation for Ada"));
    assert_eq!(repository.count_people().await, 2);
    assert_eq!(repository.apply(&[]).as_deref(), Ok("no changes\n"));

    assert!(repository.apply(&["--repository", "other"]).expect_err("another repository").contains("--take-over"));
    repository.write("shop.yaml", PROJECT);
    let refusal = repository
        .apply(&["--prune", "--repository", "other", "--take-over"])
        .expect_err("another repository's tenant");
    assert!(refusal.contains("with other tenants"), "{refusal}");

    // The tenant moves to a project in which Ada has other rights.
    repository.write("wiki.yaml", "tenants: [staging]\npeople: {Ada: read}");
    repository.apply(&["--prune"]).expect("moved");
    assert_eq!(repository.apply(&["--prune"]).as_deref(), Ok("no changes\n"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_tenant_leaves_no_limits_and_no_project_to_the_next_one() {
    let repository = ProjectRepository::start(1).await;
    repository.apply(&[]).expect("applied");
    let admin = repository.admin();
    let deletion = admin.send("POST", "/compactor/delete_tenant", &[("x-scope-orgid", "team-00")], "").await;
    deletion.expect("an answer").assert_status("the deletion", 200, &[]);
    wait_until("the tenant is deleted", async || {
        admin.get_json("team-00", "/compactor/delete_tenant_status", &[]).await["processed"] == true
    })
    .await;

    assert_eq!(admin.get_json("team-00", "/api/v1/ouro/project", &[]).await["project"], Value::Null);
    wait_until("its limits are gone", async || !repository.has_retention("team-00").await).await;
}
