//! Opens the data folders, backups and stopped clusters that released versions have written, and expects the answers that they gave.
//!
//! `tests/released/README.md` describes the files.

use crate::PROGRAM;
use crate::object_tools::run_client;
use flate2::read::GzDecoder;
use model::Role;
use ouro_tests::client::TestClient;
use ouro_tests::ledger::now_ms;
use ouro_tests::process::{CONDITION_TIMEOUT, ProgramHome};
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use std::{fs, io};

const RELEASED_FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/released");
const TOKENS_SETTING: &str = "access.mode = 'tokens'\n";
/// The key with which the archives were written: the bytes from 0 to 31.
const KEY_SETTING: &str = "ruler.notifications.encryption_key = 'AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8='\n";

/// A GET request, and what the releases answered.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RecordedAnswer {
    /// `{NAME}` stands for a secret of the archive.
    path: String,
    #[serde(default)]
    params: BTreeMap<String, String>,
    #[serde(default)]
    tenant: String,
    /// The name of a secret of the archive.
    token: Option<String>,
    /// The name of the secret that is sent as `X-Ouro-Link`.
    link: Option<String>,
    /// Set if the folder got further rows after its backup.
    only_from: Option<DataOrigin>,
    /// Unix milliseconds. Set for something that expires, such as a silence.
    until_ms: Option<i64>,
    /// Whether the answer may differ for a moment after a start. Rows must be right at once.
    #[serde(default)]
    is_delayed: bool,
    /// Whether the answer must have no warning.
    #[serde(default)]
    is_complete: bool,
    status: u16,
    body: Option<Value>,
}

#[derive(Debug, Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum DataOrigin {
    Folder,
    Backup,
}

/// An unpacked archive, with what the release answered.
struct ReleasedArchive {
    path: PathBuf,
    /// Tokens and the secrets of links, by name.
    secrets: BTreeMap<String, String>,
    answers: Vec<RecordedAnswer>,
}

impl ReleasedArchive {
    fn unpack(path: PathBuf, answers_file: &str, folder: &Path) -> ReleasedArchive {
        let status = Command::new("tar").arg("-xzf").arg(&path).arg("-C").arg(folder).status();
        assert!(status.expect("tar is installed").success(), "{path:?}");

        let mut secrets = BTreeMap::new();
        if folder.join("secrets.json").exists() {
            secrets = serde_json::from_slice(&fs::read(folder.join("secrets.json")).expect("read")).expect("JSON");
        }
        let answers = read_answers(&path, answers_file);
        assert!(!answers.is_empty(), "nothing to check for {path:?}");
        ReleasedArchive { path, secrets, answers }
    }

    async fn flush(&self, client: &TestClient) {
        match self.secrets.get("admin") {
            Some(token) => client.with_token(token).flush().await,
            None => client.flush().await,
        }
    }

    /// Asks the folder as it was released, and again after this version has written to it.
    async fn check_folder(&self, home: &ProgramHome) {
        let process = home.start();
        self.check_answers(&process.client(), DataOrigin::Folder, "opened").await;

        self.flush(&process.client()).await;
        process.kill();
        self.check_answers(&home.start().client(), DataOrigin::Folder, "flushed and restarted").await;
    }

    async fn check_backup(&self, home: &ProgramHome) {
        fs::remove_dir_all(home.data()).expect("removed");
        let backup = home.sibling_path("backup");
        let restored = run_client(&["restore", &backup.to_string_lossy(), "--data", &home.data().to_string_lossy()]);
        assert!(restored.is_ok(), "{:?}: {restored:?}", self.path);

        self.check_answers(&home.start().client(), DataOrigin::Backup, "restored").await;
    }

    async fn check_answers(&self, client: &TestClient, origin: DataOrigin, when: &str) {
        for recorded in &self.answers {
            let has_expired = recorded.until_ms.is_some_and(|until| now_ms() > until);
            if has_expired || recorded.only_from.is_some_and(|only| only != origin) {
                continue;
            }

            let deadline = Instant::now() + CONDITION_TIMEOUT;
            while let Some(difference) = self.find_difference(client, recorded).await {
                assert!(recorded.is_delayed && Instant::now() < deadline, "{:?}, {when}: {difference}", self.path);
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }

    async fn find_difference(&self, client: &TestClient, recorded: &RecordedAnswer) -> Option<String> {
        let client = match &recorded.token {
            Some(name) => &client.with_token(&self.secrets[name]),
            None => client,
        };
        let mut path = recorded.path.clone();
        for (name, secret) in &self.secrets {
            path = path.replace(&format!("{{{name}}}"), secret);
        }
        let params = Vec::from_iter(recorded.params.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        let answer = match &recorded.link {
            Some(name) => client.send("GET", &path, &[("X-Ouro-Link", &self.secrets[name])], "").await,
            None => client.get(&recorded.tenant, &path, &params).await,
        };
        let answer = answer.expect("an answer");

        let body = serde_json::from_str(&answer.text).unwrap_or(Value::String(answer.text));
        let has_warning = recorded.is_complete && body.get("warnings").is_some();
        if answer.status == recorded.status
            && !has_warning
            && recorded.body.as_ref().is_none_or(|released| agrees(&body, released))
        {
            return None;
        }
        let released = json!(recorded.body);
        Some(format!("{path} {params:?}\nreleased: {} {released}\nnow: {} {body}", recorded.status, answer.status))
    }
}

/// Objects may gain fields, unless they are label sets. A list of objects may have another order, and YAML other quotes.
fn agrees(now: &Value, released: &Value) -> bool {
    match (now, released) {
        (Value::Object(now), Value::Object(released)) => released.iter().all(|(key, released)| {
            let is_label_set = key == "metric" || key == "stream";
            now.get(key).is_some_and(|now| if is_label_set { now == released } else { agrees(now, released) })
        }),
        (Value::String(now), Value::String(released)) if now != released => {
            parse_yaml_mapping(now).is_some_and(|now| Some(now) == parse_yaml_mapping(released))
        }
        (Value::Array(now), Value::Array(released)) => lists_agree(now, released),
        (Value::Number(now), Value::Number(released)) => now.as_f64() == released.as_f64(),
        _ => now == released,
    }
}

fn parse_yaml_mapping(text: &str) -> Option<Value> {
    settings::yaml::from_str(text).ok().filter(Value::is_object)
}

fn lists_agree(now: &[Value], released: &[Value]) -> bool {
    let mut unmatched = Vec::from_iter(now);
    for item in released {
        match unmatched.iter().position(|now| agrees(now, item)) {
            Some(at) if at == 0 || item.is_object() => unmatched.remove(at),
            _ => return false,
        };
    }
    unmatched.is_empty()
}

/// Prefers the file beside the archive to the one that all releases share.
fn read_answers(archive: &Path, file: &str) -> Vec<RecordedAnswer> {
    let own = archive.with_file_name(file);
    let path = if own.exists() { own } else { Path::new(RELEASED_FOLDER).join(file) };
    let opened = fs::File::open(path).expect(file);
    let text =
        if file.ends_with(".gz") { io::read_to_string(GzDecoder::new(opened)) } else { io::read_to_string(opened) };
    text.expect(file).lines().map(|line| serde_json::from_str(line).expect(line)).collect()
}

/// Returns the archive of this name of each release that has one.
fn find_archives(name: &str) -> Vec<PathBuf> {
    let releases = fs::read_dir(RELEASED_FOLDER).expect("listed").map(|entry| entry.expect("an entry").path());
    let paths = Vec::from_iter(releases.map(|release| release.join(name)).filter(|path| path.exists()));
    assert!(!paths.is_empty(), "no release has {name}");
    paths
}

async fn check_archives(name: &str, answers_file: &str, settings: &str) {
    for path in find_archives(name) {
        let home = ProgramHome::without_settings(PROGRAM).replace_settings(settings);
        let archive = ReleasedArchive::unpack(path, answers_file, &home.sibling_path(""));
        archive.check_folder(&home).await;
        if home.sibling_path("backup").exists() {
            archive.check_backup(&home).await;
        }
    }
}

/// Gives the members the settings with which the archive was written.
fn configure_members(cluster: &mut ProcessCluster, archive: &ReleasedArchive) {
    let mut settings = format!("{KEY_SETTING}tenants.b.retention.logs = '36500d'\n");
    if let Some(token) = archive.secrets.get("admin") {
        let file = cluster.data_folder("admin.token");
        fs::write(&file, token).expect("written");
        settings += &format!("{TOKENS_SETTING}access.tokens.admin = {{ file = {file:?}, admin = true }}\n");
    }
    for role in Role::ALL {
        cluster.set_role_settings(role, &settings);
    }
    for at in 0..cluster.members.len() {
        cluster.write_settings(at, ClusterSpec::default().placement, "");
    }
}

#[tokio::test]
async fn stopped_clusters() {
    for path in find_archives("cluster.tgz") {
        let roles = &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 1), (Role::Compactor, 1)];
        let mut cluster = ProcessCluster::new(PROGRAM, ClusterSpec { roles, ..ClusterSpec::default() });
        let archive = ReleasedArchive::unpack(path, "cluster.jsonl", &cluster.data_folder(""));
        configure_members(&mut cluster, &archive);

        let running = cluster.start_all().await;
        archive.check_answers(&cluster.querier_client(), DataOrigin::Folder, "opened").await;
        archive.flush(&cluster.querier_client()).await;
        drop(running);

        let _running = cluster.start_all().await;
        archive.check_answers(&cluster.querier_client(), DataOrigin::Folder, "flushed and restarted").await;
    }
}

#[tokio::test]
async fn lines_and_samples() {
    check_archives("rows.tgz", "rows.jsonl.gz", "").await;
}

#[tokio::test]
async fn tokens_rules_dashboards_and_delete_requests() {
    check_archives("saved.tgz", "saved.jsonl", TOKENS_SETTING).await;
}

#[tokio::test]
async fn spans_and_encrypted_receivers() {
    check_archives("spans.tgz", "spans.jsonl", KEY_SETTING).await;
}

#[tokio::test]
async fn indexes_imports_and_marks() {
    check_archives("derived.tgz", "derived.jsonl", "").await;
}

#[tokio::test]
async fn counts_verdicts_pages_and_reports() {
    check_archives("evidence.tgz", "evidence.jsonl", &format!("{TOKENS_SETTING}{KEY_SETTING}")).await;
}

#[tokio::test]
async fn declared_services_and_settled_duplicates() {
    check_archives("declared.tgz", "declared.jsonl", &format!("{TOKENS_SETTING}{KEY_SETTING}")).await;
}

/// The answers are those that the release should have given.
#[tokio::test]
async fn lines_that_a_release_could_not_decode_return_with_their_counts() {
    check_archives("undecodable.tgz", "undecodable.jsonl", "compactor.interval = '1s'\n").await;
}

#[test]
fn answers_may_gain_fields_but_no_rows_or_labels() {
    for (now, released, expected) in [
        (json!({"a": 1.0, "b": 2}), json!({"a": 1}), true),
        (json!({}), json!({"a": null}), false),
        (json!({"metric": {"a": "1", "b": "2"}}), json!({"metric": {"a": "1"}}), false),
        (json!([{"a": 2}, {"a": 1}]), json!([{"a": 1}, {"a": 2}]), true),
        (json!([{"a": 1}, {"a": 2}]), json!([{"a": 1}, {"a": 1}]), false),
        (json!([[2], [1]]), json!([[1], [2]]), false),
        (json!([1, 1]), json!([1]), false),
        (json!([]), json!([1]), false),
    ] {
        assert_eq!(agrees(&now, &released), expected, "{now} and {released}");
    }
}
