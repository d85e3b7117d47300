//! Targets from `static_configs`, files and HTTP.

use super::mock_server::MockServer;
use super::*;
use std::path::Path;

fn replace_file(path: &Path, text: &str) {
    let draft = path.with_extension("draft");
    std::fs::write(&draft, text).unwrap();
    std::fs::rename(draft, path).unwrap();
}

#[tokio::test]
async fn static_targets_are_there_at_once_and_a_log_job_needs_no_address() {
    let agent = HubFixture::without_cluster();
    let job = read_job("static_configs: [{targets: ['b:1', 'a:1', 'a:1'], labels: {x: y}}, {labels: {__path__: /a}}]");
    let scraped = agent.hub.watch_targets("job", &job);
    assert!(scraped.borrow().is_synced);
    assert_eq!(values_of(&scraped.borrow(), "__address__"), ["a:1", "b:1"]);
    assert_eq!(values_of(&agent.hub.watch_log_targets("job", &job).borrow(), "__path__"), ["", "", "/a"]);
    tokio::task::yield_now().await;
    assert!(scraped.has_changed().is_ok(), "the channel stays open");
}

#[tokio::test]
async fn files_are_followed_and_a_broken_one_keeps_its_targets() {
    let agent = HubFixture::without_cluster();
    let folder = tempfile::tempdir().unwrap();
    let json = folder.path().join("a.json");
    let yaml = folder.path().join("b.yml");
    replace_file(&json, "[\n\t{\"targets\": [\"a:1\"], \"labels\": {\"x\": \"y\"}}]");
    let job = read_job(&format!("file_sd_configs: [{{files: ['{0}/*.json', '{0}/b.yml']}}]", folder.path().display()));
    let targets = agent.hub.watch_targets("job", &job);
    let set = wait_for_addresses(&targets, &["a:1"]).await;
    assert_eq!((set.targets[0].value("x"), set.targets[0].value("__meta_filepath")), ("y", json.to_str().unwrap()));
    agent.wait_for_error("does not exist").await;

    replace_file(&json, "[{\"targets\": [");
    agent.wait_for_error("a.json, so its last targets stay").await;
    replace_file(&yaml, "- targets: ['b:1']");
    wait_for_addresses(&targets, &["a:1", "b:1"]).await;
    replace_file(&yaml, "- targets: ['b:2']\n  label: {}");
    agent.wait_for_error("line 2: [0].label").await;
    std::fs::remove_file(&json).unwrap();
    wait_for_addresses(&targets, &["b:1"]).await;
    std::fs::write(&yaml, "- targets: ['b:3']").unwrap();
    wait_for_addresses(&targets, &["b:3"]).await;
    agent.wait_for_no_error().await;

    drop(targets);
    wait_for("the end of the discovery", || agent.board.sources().is_empty().then_some(())).await;
}

#[tokio::test]
async fn a_url_keeps_its_targets_through_a_failure_and_shows_no_password() {
    let agent = HubFixture::without_cluster();
    let server = MockServer::on_loopback().await;
    let url = server.url().replace("//", "//user:secret@");
    let job = read_job(&format!("http_sd_configs: [{{url: '{url}/sd?key=secret', refresh_interval: 5ms}}]"));
    let targets = agent.hub.watch_targets("job", &job);
    server.next().await.respond(200, &json!([{"targets": ["a:1"], "labels": null}])).await;
    server.next().await.respond(500, &json!([])).await;
    agent.wait_for_error("status 500").await;
    let set = wait_for_addresses(&targets, &["a:1"]).await;
    assert_eq!(set.targets[0].value("__meta_url"), format!("{}/sd", server.url()));
    assert!(!format!("{:?}", agent.board.sources()).contains("secret"));
    server.next().await.respond(200, &json!([])).await;
    wait_for_addresses(&targets, &[]).await;
}
