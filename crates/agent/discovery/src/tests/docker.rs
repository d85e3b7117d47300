//! Docker discovery and the client, against a mock daemon.

use super::mock_server::MockServer;
use super::*;
use crate::{ContainerDetails, DockerClient};
use tempfile::TempDir;

fn start_daemon() -> (TempDir, MockServer) {
    let folder = tempfile::tempdir().unwrap();
    let server = MockServer::at_socket(&folder.path().join("mock.sock"));
    (folder, server)
}

fn container(name: &str, state: &str, mode: &str, ip: &str) -> Value {
    json!({"Id": format!("id-{name}"), "Names": [format!("/{name}")], "State": state, "Labels": {"a.b": "c"},
        "Ports": null, "HostConfig": {"NetworkMode": mode},
        "NetworkSettings": {"Networks": {mode: {"NetworkID": mode, "IPAddress": ip}}}})
}

/// Answers one refresh, and returns the parameters `all` and `filters`.
async fn serve_refresh(server: &MockServer, containers: &[Value]) -> [String; 2] {
    let request = server.next().await;
    assert_eq!(request.url.path(), "/containers/json");
    let parameters = ["all", "filters"].map(|name| request.parameter(name));
    request.respond(200, &json!(containers)).await;
    server.next().await.respond(200, &json!([{"Id": "bridge", "Name": "bridge", "Scope": "local"}])).await;
    parameters
}

#[tokio::test]
async fn a_scraped_container_has_a_target_for_each_tcp_port() {
    let (_folder, server) = start_daemon();
    let keys = "port: 9, host_networking_host: 'h:1', filters: [{name: label, values: [x=y]}]";
    let job = read_job(&format!("docker_sd_configs: [{{host: '{}', {keys}}}]", server.url()));
    let targets = HubFixture::without_cluster().hub.watch_targets("job", &job);
    server.next().await.respond(403, &json!({})).await;
    let mut web = container("web", "running", "bridge", "10.0.0.1");
    web["Ports"] =
        json!([{"PrivatePort": 80, "PublicPort": 8080, "IP": "::", "Type": "tcp"}, {"PrivatePort": 53, "Type": "udp"}]);
    let containers = [
        web,
        container("plain", "running", "bridge", "10.0.0.2"),
        container("sidecar", "running", "container:id-web", ""),
        container("host", "running", "host", ""),
        container("isolated", "running", "none", ""),
    ];
    assert_eq!(serve_refresh(&server, &containers).await, ["0", r#"{"label":{"x=y":true}}"#]);
    let set = wait_for_addresses(&targets, &["10.0.0.1:80", "10.0.0.1:9", "10.0.0.2:9", "h:1"]).await;
    let names = ["container_id", "container_name", "container_label_a_b", "network_name", "network_ip", "port_public"];
    let values = names.map(|name| set.targets[0].value(&format!("__meta_docker_{name}")));
    assert_eq!(values, ["id-web", "/web", "c", "bridge", "10.0.0.1", "8080"]);
    assert_eq!(job.docker_client(&set.targets[0]).unwrap().host(), server.url());
}

#[tokio::test]
async fn a_log_job_learns_of_an_exited_container_from_an_event() {
    let (_folder, server) = start_daemon();
    let job = read_job(&format!("docker_sd_configs: [{{host: '{}', refresh_interval: 1h}}]", server.url()));
    let targets = HubFixture::without_cluster().hub.watch_log_targets("job", &job);
    let mut events = server.next().await.begin(200).await;
    assert_eq!(events.url.path(), "/events");
    assert_eq!(serve_refresh(&server, &[container("brief", "created", "none", "")]).await[0], "1");
    wait_for_addresses(&targets, &[]).await;
    events.write("{\"Action\":\"die\"}\n").await;
    serve_refresh(&server, &[container("brief", "exited", "none", "")]).await;
    wait_until(&targets, |set| values_of(set, "__meta_docker_container_state") == ["exited"]).await;
}

#[tokio::test]
async fn a_missing_socket_is_an_error_unless_it_is_the_default() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("mock.sock");
    let mut job = DiscoveryConfig::docker(Some(&format!("unix://{}", socket.display())));
    let explicit = HubFixture::without_cluster();
    let targets = explicit.hub.watch_log_targets("job", &job);
    explicit.wait_for_error("cannot list the containers").await;
    drop(targets);
    wait_for("the end of the discovery", || explicit.board.sources().is_empty().then_some(())).await;

    job.docker = job.docker.into_iter().map(|docker| docker.optional()).collect();
    let agent = HubFixture::without_cluster();
    let targets = agent.hub.watch_log_targets("job", &job);
    wait_for_addresses(&targets, &[]).await;
    assert_eq!(agent.board.sources(), []);
    assert_eq!(MockServer::at_socket(&socket).next().await.url.path(), "/events");
}

#[tokio::test]
async fn the_client_finds_and_follows_the_log_of_a_container() {
    let (_folder, server) = start_daemon();
    let client = DockerClient::new(&server.url(), Default::default());
    tokio::spawn(async move {
        let inspected = json!({"LogPath": "/a.log", "Config": {"Tty": true}, "State": {"Running": true},
            "HostConfig": {"LogConfig": {"Type": "json-file"}}});
        server.next().await.respond(200, &inspected).await;
        server.next().await.respond(404, &json!({"message": "No such container"})).await;
        let mut log = server.next().await.begin(200).await;
        assert_eq!(log.parameter("since"), "1.000000002");
        log.write("1970-01-01T00:00:03.000000000Z a\r\n1970-01-01T00:00:04.000000000Z b").await;
    });
    let log_path = Some("/a.log".into());
    let expected = ContainerDetails { log_path, log_driver: "json-file".into(), has_tty: true, is_running: true };
    assert_eq!(client.inspect_container("a").await.unwrap(), Some(expected));
    assert_eq!(client.inspect_container("a").await.unwrap(), None);
    assert!(client.inspect_container("../a").await.is_err());
    let mut stream = client.follow_log("a", true, 1_000_000_002).await.unwrap();
    let mut lines = Vec::new();
    while let Some(messages) = stream.next_messages().await.unwrap() {
        lines.extend(messages.into_iter().map(|message| (message.time_nanos, message.text, message.is_partial)));
    }
    assert_eq!(lines, [(3_000_000_000, b"a".to_vec(), false), (4_000_000_000, b"b".to_vec(), true)]);
}
