//! The metrics of replicas stay apart.

use super::*;
use crate::host::host_name;
use encoding::compression::BodyEncoding;
use serde_json::{Value, json};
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
async fn find_instance(agent: &AgentFixture, ip: &str, json: &[u8]) -> String {
    let before = agent.server.pushes().len();
    let protobuf = from_json(json, OtlpSignal::Metrics).expect("valid JSON").body;
    assert_has(post_from(agent, ip, "/v1/metrics", PROTOBUF, &protobuf).await, &["200 OK"]);

    let push = &wait_for_pushes(agent, before + 1).await[before];
    let encoding = if push.headers.contains_key("content-encoding") { BodyEncoding::Gzip } else { BodyEncoding::None };
    let request = encoding.decompress(&push.body, 1 << 20).expect("gzip");
    let translated = wire::otlp::metrics::translate(&request, &Default::default(), 1, 1 << 20).expect("OTLP");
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
    let cases: [(&str, Attributes<'_>, Attributes<'_>, &str); 9] = [
        ("127.0.0.2", &[service], &[], "shop/web"),
        ("127.0.0.3", &[service], &[], "wiki/web"),
        ("127.0.0.1", &[service], &[], &host_name()),
        ("127.0.0.2", &[], &[], "shop/web"),
        ("127.0.0.2", &[("service.instance.id", "")], &[], "shop/web"),
        ("127.0.0.2", &[service, ("process.pid", "7")], &[], "shop/web/7"),
        // A collector forwards the metrics of another pod.
        ("127.0.0.2", &[("k8s.namespace.name", "bank"), ("k8s.pod.name", "db-0")], &[], "bank/db-0"),
        ("127.0.0.2", &[("service.instance.id", "own"), ("process.pid", "7")], &[], "own"),
        ("127.0.0.2", &[service], &[("instance", "db-1")], "db-1"),
    ];
    for (ip, of_resource, of_point, expected) in cases {
        let found = find_instance(&agent, ip, &json_metrics(of_resource, of_point)).await;
        assert_eq!(found, expected, "{ip} {of_resource:?} {of_point:?}");
    }
}
