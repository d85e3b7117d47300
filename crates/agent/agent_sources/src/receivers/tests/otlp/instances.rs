//! The metrics of replicas stay apart.

use super::*;
use crate::host::host_name;
use crate::receivers::ReceiverOutput;
use encoding::compression::BodyEncoding;
use serde_json::{Value, json};
use wire::otlp::metrics::translate;
use wire::prometheus::{RemoteWriteVersion, series};

type Attributes<'a> = &'a [(&'a str, &'a str)];

fn json_attributes(attributes: Attributes<'_>) -> Value {
    attributes.iter().map(|(key, value)| json!({"key": key, "value": {"stringValue": value}})).collect()
}

/// One point of the gauge `m`.
pub fn json_metrics(of_resource: Attributes<'_>, of_point: Attributes<'_>) -> Vec<u8> {
    let point = json!({"asDouble": 1, "attributes": json_attributes(of_point)});
    let mut resource = json!({"scopeMetrics": [{"metrics": [{"name": "m", "gauge": {"dataPoints": [point]}}]}]});
    if !of_resource.is_empty() {
        resource["resource"] = json!({"attributes": json_attributes(of_resource)});
    }
    json!({"resourceMetrics": [resource]}).to_string().into()
}

/// Sends a point, and returns the label `instance` that the server gives it.
async fn find_instance(agent: &AgentFixture, ip: &str, headers: &str, json: &[u8]) -> String {
    let before = agent.server.pushes().len();
    let protobuf = from_json(json, OtlpSignal::Metrics).expect("valid JSON").body;
    assert_has(post_from(agent, ip, "/v1/metrics", &format!("{PROTOBUF}{headers}"), &protobuf).await, &["200 OK"]);

    let push = &wait_for_pushes(agent, before + 1).await[before];
    let encoding = if push.headers.contains_key("content-encoding") { BodyEncoding::Gzip } else { BodyEncoding::None };
    let request = encoding.decompress(&push.body, 1 << 20).expect("gzip");
    let translated = translate(&request, &Default::default(), 1, 1 << 20).expect("OTLP");
    let first = series(&translated.body, RemoteWriteVersion::V2).next().expect("a series").expect("valid");
    let instance = first.labels().flatten().find(|(name, _)| *name == "instance");
    instance.map(|(_, value)| value.to_owned()).unwrap_or_default()
}

#[tokio::test]
async fn a_resource_without_an_instance_id_is_named_after_its_sender() {
    let agent = AgentFixture::start().await;
    let (_pods, index) = watch::channel(pod_index(&[("shop", "127.0.0.2"), ("wiki", "127.0.0.3")]));
    start(&agent, "host_senders: [127.0.0.1]", Some(index)).await;

    let service = ("service.name", "web");
    let cases: [(&str, Attributes<'_>, Attributes<'_>, &str); 13] = [
        ("127.0.0.2", &[service], &[], "shop/web"),
        ("127.0.0.3", &[service], &[], "wiki/web"),
        ("127.0.0.1", &[service], &[], &host_name()),
        ("127.0.0.2", &[], &[], "shop/web"),
        ("127.0.0.2", &[("service.instance.id", "")], &[], "shop/web"),
        ("127.0.0.2", &[service, ("process.pid", "7")], &[], "shop/web/7"),
        ("127.0.0.2", &[("k8s.container.name", "app"), ("process.pid", "1")], &[], "shop/web/app/1"),
        ("127.0.0.2", &[("container.id", "0123456789abcdef")], &[], "shop/web/0123456789ab"),
        ("127.0.0.2", &[("host.name", "web")], &[], "shop/web"),
        ("127.0.0.2", &[("host.name", "db-7")], &[], "shop/web/db-7"),
        // A collector forwards the metrics of another pod.
        ("127.0.0.2", &[("k8s.namespace.name", "bank"), ("k8s.pod.name", "db-0")], &[], "bank/db-0"),
        ("127.0.0.2", &[("service.instance.id", "own"), ("process.pid", "7")], &[], "own"),
        ("127.0.0.2", &[service], &[("instance", "db-1")], "db-1"),
    ];
    for (ip, of_resource, of_point, expected) in cases {
        let found = find_instance(&agent, ip, "", &json_metrics(of_resource, of_point)).await;
        assert_eq!(found, expected, "{ip} {of_resource:?} {of_point:?}");
    }
}

#[tokio::test]
async fn a_sender_on_the_host_is_named_after_the_node() {
    let agent = AgentFixture::start().await;
    let receiver = read_settings("{listen: '127.0.0.1:0', grpc_listen: false}", OtlpReceiver::read);
    receiver.on_node(Some("node-1")).start(&agent.context, None).await.expect("it binds");
    assert_eq!(find_instance(&agent, "127.0.0.1", "", &json_metrics(&[], &[])).await, "node-1");
}

#[tokio::test]
async fn a_pipeline_adds_ids_unless_its_actions_decide_them() {
    let proxied = "x-forwarded-for: 192.0.2.7\r\n";
    let cases: [(&str, &str, Attributes<'_>, &str); 6] = [
        ("", "", &[("process.pid", "7")], "node-1/7"),
        ("", proxied, &[("host.name", "db-7")], "db-7"),
        ("", proxied, &[], ""),
        ("{action: insert, key: zone, value: a}", "", &[], "node-1"),
        ("{action: insert, key: service.instance.id, value: own, resource: true}", "", &[], "own"),
        ("{action: delete, key: service.instance.id, resource: true}", "", &[("service.instance.id", "a")], ""),
    ];
    for (action, headers, of_resource, expected) in cases {
        let agent = AgentFixture::start().await;
        let output = read_settings(&format!("{{signal: metrics, attributes: [{action}]}}"), ReceiverOutput::read);
        let receiver =
            read_settings("{listen: '127.0.0.1:0', grpc_listen: false}", OtlpReceiver::read).on_node(Some("node-1"));
        receiver
            .start_with_outputs(&agent.context, None, vec![(output, agent.context.clone())])
            .await
            .expect("it binds");
        let found = find_instance(&agent, "127.0.0.1", headers, &json_metrics(of_resource, &[])).await;
        assert_eq!(found, expected, "{action} {headers} {of_resource:?}");
    }
}
