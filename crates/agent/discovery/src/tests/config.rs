//! Reading the keys of discoveries, and kubeconfig files.

use super::mock_server::MockServer;
use super::*;
use agent_core::config::ConfigFile;

#[test]
fn mistakes_are_reported_with_their_key() {
    let cases = [
        ("consul_sd_configs: [{server: a}]", "consul_sd_configs"),
        ("kubernetes_sd_configs: [{role: pods, namespaces: {names: [a]}}]", "[0].role"),
        ("kubernetes_sd_configs: [{role: pod, namespaces: {names: [../a]}}]", ".names[0]"),
        ("kubernetes_sd_configs: [{role: pod, selectors: [{role: service}]}]", ".selectors[0].role"),
        ("kubernetes_sd_configs: [{role: pod, api_server: 'http://a', kubeconfig_file: b}]", ".api_server"),
        ("file_sd_configs: [{files: [a.txt]}]", ".files[0]"),
        ("file_sd_configs: [{files: ['*/a.json']}]", ".files[0]"),
        ("file_sd_configs: [{files: [a.json], refresh_interval: 0s}]", ".refresh_interval"),
        ("dns_sd_configs: [{names: [a], type: A}]", ".port"),
        ("dns_sd_configs: [{names: [a], type: TXT}]", ".type"),
        ("http_sd_configs: [{url: 'ftp://a'}]", ".url"),
        ("docker_sd_configs: [{host: /var/run/docker.sock}]", ".host"),
        ("docker_sd_configs: [{port: 80}]", ".host"),
    ];
    for (yaml, key) in cases {
        let file = ConfigFile::parse("job.yml", yaml);
        DiscoveryConfig::read(&file.root());
        let findings = file.finish();
        assert!(matches!(&findings[..], [only] if only.is_error() && only.key.ends_with(key)), "{yaml}: {findings:?}");
    }
}

#[test]
fn only_some_discoveries_are_local_to_a_node() {
    let cases = [
        ("kubernetes_sd_configs: [{role: pod}, {role: node}, {role: endpoints, api_server: null}]", true),
        ("kubernetes_sd_configs: [{role: pod}, {role: service}]", false),
        ("static_configs: [{targets: ['localhost:9100', '127.0.0.1:1', '[::1]:1']}]", true),
        ("static_configs: [{targets: ['db:9100']}]", false),
        ("docker_sd_configs: [{host: 'unix:///a'}]", true),
        ("docker_sd_configs: [{host: 'tcp://a:1'}]", false),
        ("dns_sd_configs: [{names: [a]}]", false),
    ];
    for (yaml, expected) in cases {
        assert_eq!(read_job(yaml).is_node_local(), expected, "{yaml}");
    }
}

#[test]
fn only_some_targets_are_known_to_be_in_the_own_cluster() {
    let cases = [
        ("kubernetes_sd_configs: [{role: endpoints}]", true),
        ("static_configs: [{targets: ['state.kube-system.svc:8080', 'a.b.svc.cluster.local:80']}]", true),
        ("kubernetes_sd_configs: [{role: endpoints, api_server: 'https://other.test'}]", false),
        ("static_configs: [{targets: ['state.other.test:8080']}]", false),
        ("dns_sd_configs: [{names: [a]}]", false),
    ];
    for (yaml, expected) in cases {
        assert_eq!(read_job(yaml).is_in_own_cluster(), expected, "{yaml}");
    }
}

#[test]
fn an_unexpanded_node_name_is_an_error() {
    for yaml in ["node: ${NODE_NAME}", "node: ''"] {
        let file = ConfigFile::parse("agent.yaml", yaml);
        assert_eq!(KubernetesAccess::read(&file.root()).node_name(), None);
        assert_eq!(file.finish().len(), 1);
    }
}

#[tokio::test]
async fn a_kubeconfig_gives_the_server_and_token_of_its_current_context() {
    let server = MockServer::on_loopback().await;
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("config");
    let write_with_user = |user: &str| {
        let text = format!(
            "kind: Config\ncurrent-context: b\n\
            contexts: [{{name: a, context: {{cluster: x}}}}, {{name: b, context: {{cluster: c, user: u}}}}]\n\
            clusters: [{{name: c, cluster: {{server: '{}/prefix/'}}}}]\nusers: [{{name: u, user: {user}}}]",
            server.url()
        );
        std::fs::write(&path, text).unwrap();
    };
    write_with_user("{exec: {command: aws}}");
    let agent = HubFixture::without_cluster();
    let job = read_job(&format!("kubernetes_sd_configs: [{{role: node, kubeconfig_file: {}}}]", path.display()));
    let _targets = agent.hub.watch_targets("job", &job);
    agent.wait_for_error("`exec` is not supported").await;
    std::fs::write(folder.path().join("token"), "secret\n").unwrap();
    write_with_user("{tokenFile: token}");
    let request = server.next().await;
    assert_eq!(request.url.path(), "/prefix/api/v1/nodes");
    assert!(request.head.contains("authorization: Bearer secret\r\n"));
}
