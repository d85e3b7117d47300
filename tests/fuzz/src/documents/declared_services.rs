//! Reads arbitrary changes of services, as JSON and as YAML. What the server accepts is stored and exported without loss.

use services::{ServiceChanges, ServiceDeclarations};
use settings::yaml::{self, YamlLimits};

pub const SEEDS: &[&[u8]] = &[
    br#"{"tenant":"a","deletes_others":true,"services":{"old":null,"404":{"requests":{"source":"lines","tenant":"7",
    "applications":["true"],"sites":["a: b # c"]},"probe":{"tenant":"a","targets":["https://a/"]}},"<":{"requests":
    {"source":"rule","tenant":"a","metric":"m","labels":{"~":"\u00e9\"\\"},"bytes_metric":"0x1"}}}}"#,
    b"tenant: a\nservices:\n  www:\n    requests: {source: metric, tenant: a, metric: http_requests_total, applications: &a [b]}\n  \
    api:\n    requests: {source: spans, tenant: a, applications: *a, has_known_weights: true}\n",
];

fn parse_yaml(data: &[u8]) -> Option<ServiceChanges> {
    let node = yaml::parse(str::from_utf8(data).ok()?, YamlLimits::FILE).ok()?;
    node.check_keys().ok()?;
    node.deserialize().ok()
}

pub fn run(data: &[u8]) {
    let parsed = serde_json::from_slice(data).ok().or_else(|| parse_yaml(data));
    let Some(changes) = parsed.filter(|changes| changes.check().is_ok()) else {
        assert!(!SEEDS.contains(&data), "a seed is invalid");
        return;
    };
    let declared = changes.services.into_iter().filter_map(|(name, declaration)| Some((name, declaration?)));
    let declared = ServiceDeclarations::from_iter(declared);

    let stored = serde_json::to_vec(&declared).expect("JSON");
    assert_eq!(serde_json::from_slice::<ServiceDeclarations>(&stored).expect("stored JSON"), declared);

    let exported = yaml::to_string(&declared);
    let node = yaml::parse(&exported, YamlLimits::FILE).expect("exported YAML");
    assert_eq!(node.deserialize::<ServiceDeclarations>().expect("exported services"), declared, "{exported}");
}
