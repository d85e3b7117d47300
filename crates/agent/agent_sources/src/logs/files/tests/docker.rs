//! The jobs for Docker, with a daemon that has one container.

use super::agent::{FileAgent, labels_text};
use axum::body::Body;
use axum::http::Uri;
use serde_json::json;
use std::convert::Infallible;
use std::sync::{Arc, Mutex};

const LOG: &str = "c1/c1-json.log";
const TIME: &str = "2026-12-26T10:10:10.5Z";
const BUILT_IN: &str = "docker: {host: 'unix://DIRdocker.sock'}";
const PROMTAIL_JOB: &str = "logs: [{job_name: d, docker_sd_configs: [{host: 'unix://DIRdocker.sock'}], relabel_configs: [\
     {source_labels: [__meta_docker_container_log_stream], target_label: logstream}]}]";

/// Returns the frames that the daemon sends as the log, whatever time is asked for.
fn serve_daemon(agent: &FileAgent, state: &str) -> Arc<Mutex<Vec<u8>>> {
    let labels = json!({"com.docker.compose.project": "shop", "com.docker.compose.service": "web"});
    let list = json!([{"Id": "c1", "Names": ["/shop-web-1"], "Image": "web:1", "State": state, "Labels": labels}]);
    let details = json!({"LogPath": agent.path(LOG), "HostConfig": {"LogConfig": {"Type": "json-file"}}});
    let frames = Arc::new(Mutex::new(Vec::new()));
    let log = Arc::clone(&frames);
    let respond = async move |uri: Uri| match uri.path() {
        "/containers/json" => Body::from(list.to_string()),
        "/containers/c1/json" => Body::from(details.to_string()),
        "/containers/c1/logs" => Body::from(log.lock().expect("locks").clone()),
        "/networks" => Body::from("[]"),
        _ => Body::from_stream(futures::stream::pending::<Result<String, Infallible>>()),
    };
    std::fs::create_dir_all(agent.path("")).expect("creates");
    let listener = tokio::net::UnixListener::bind(agent.path("docker.sock")).expect("binds");
    tokio::spawn(async move { axum::serve(listener, axum::Router::new().fallback(respond)).await });
    frames
}

fn record(output: &str, text: &str) -> String {
    format!("{{\"log\":{},\"stream\":\"{output}\",\"time\":\"{TIME}\"}}\n", json!(text))
}

fn frame(output: u8, text: &str) -> Vec<u8> {
    frame_at(TIME, output, text)
}

fn frame_at(time: &str, output: u8, text: &str) -> Vec<u8> {
    let message = format!("{time} {text}");
    [&[output, 0, 0, 0][..], &(message.len() as u32).to_be_bytes(), message.as_bytes()].concat()
}

#[tokio::test]
async fn files_and_the_daemon_give_the_same_lines() {
    let built_in = "compose_project=shop compose_service=web container=shop-web-1 image=web:1 service_name=web stream";
    let piece = "x".repeat(16 << 10);
    let alloy_job = PROMTAIL_JOB.replace("job_name", "stage_dialect: alloy, job_name");
    for (config, labels) in [(BUILT_IN, built_in), (PROMTAIL_JOB, "logstream"), (&alloy_job, "logstream")] {
        for has_file in [true, false] {
            let mut agent = FileAgent::new(config).await;
            let frames = serve_daemon(&agent, "running");
            match has_file {
                true => agent
                    .append(LOG, record("stdout", &piece) + &record("stderr", "oops\n") + &record("stdout", "line\n")),
                false => {
                    frames.lock().unwrap().extend([frame(1, &piece), frame(2, "oops\n"), frame(1, "line\n")].concat())
                }
            }
            agent.start();
            assert_eq!(labels_text(&agent.find_line(&format!("{piece}line")).await), format!("{labels}=stdout"));
            assert_eq!(labels_text(&agent.find_line("oops").await), format!("{labels}=stderr"));
        }
    }
}

#[tokio::test]
async fn what_the_daemon_repeats_is_stored_once_also_when_its_file_becomes_readable() {
    let mut agent = FileAgent::new(BUILT_IN).await;
    let frames = serve_daemon(&agent, "running");
    frames.lock().unwrap().extend(frame(1, "0\n"));
    agent.start();
    agent.stop_with_numbers(1).await;
    frames.lock().unwrap().extend(frame(1, "1\n"));
    agent.append(LOG, record("stdout", "from the file\n"));
    agent.start();
    agent.stop_with_numbers(2).await;
}

#[tokio::test]
async fn what_alloy_has_sent_is_not_sent_again() {
    let entry = |labels, time| format!("  ? {{path: cursor-c1, labels: '{labels}'}}\n  : '{time}'\n");
    for (state, entries) in [("running", entry("{}", 1) + &entry("{a=\"b\"}", 9)), ("exited", String::new())] {
        let mut agent =
            FileAgent::new(&PROMTAIL_JOB.replace("job_name", "skip_stopped_containers: true, job_name")).await;
        let frames = [frame_at("1970-01-01T00:00:05Z", 1, "sent\n"), frame_at("2200-01-01T00:00:00Z", 1, "0\n")];
        serve_daemon(&agent, state).lock().unwrap().extend(frames.concat());
        agent.append("positions.yaml", format!("positions:\n{entries}"));
        agent.start();
        agent.stop_with_numbers(1).await;
    }
}
