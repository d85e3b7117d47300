//! Checks a ServiceMonitor or PodMonitor, and compiles its endpoints.

use super::endpoint::{TenantEndpoint, read_duration};
use super::objects::{EndpointSpec, MonitorObject, MonitorSpec, RelabelingSpec};
use super::policy::TargetPolicy;
use super::rule_budget::RuleBudget;
use crate::scraper::ScrapeSettings;
use outbound::{TlsClientConfig, TlsVersions};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use tenancy::{RelabelAction, RelabelSettings};

const CREDENTIAL_FIELDS: [&str; 5] = ["authorization", "basicAuth", "bearerTokenFile", "bearerTokenSecret", "oauth2"];
const TLS_FILE_FIELDS: [&str; 6] = ["ca", "caFile", "cert", "certFile", "keyFile", "keySecret"];
const PROXY_FIELDS: [&str; 3] = ["proxyUrl", "proxyFromEnvironment", "proxyConnectHeader"];
/// For the values of `params` together, which are copied for each target.
const MAX_PARAMETER_BYTES: usize = 4 << 10;
const MAX_COPIED_LABELS: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MonitorKind {
    Service,
    Pod,
}

#[derive(Debug)]
pub struct Monitor {
    pub kind: MonitorKind,
    pub object: Arc<MonitorObject>,
    /// In the order of `spec.endpoints`.
    pub endpoints: Vec<TenantEndpoint>,
}

impl MonitorKind {
    /// The name that prometheus-operator gives the jobs of a monitor, without the number of the endpoint.
    pub fn job(self, namespace: &str, name: &str) -> String {
        match self {
            MonitorKind::Service => format!("serviceMonitor/{namespace}/{name}"),
            MonitorKind::Pod => format!("podMonitor/{namespace}/{name}"),
        }
    }
}

impl Monitor {
    pub(crate) fn compile(
        kind: MonitorKind,
        object: &Arc<MonitorObject>,
        policy: &TargetPolicy,
        budget: &mut RuleBudget,
    ) -> Result<Monitor, String> {
        let MonitorObject { metadata, spec } = &**object;
        if spec.target_labels.len() + spec.pod_target_labels.len() > MAX_COPIED_LABELS {
            return Err(format!("targetLabels and podTargetLabels can have {MAX_COPIED_LABELS} names together"));
        }
        let settings = read_shared_settings(spec, &policy.base_settings)?;
        let mut endpoints = Vec::new();
        for (number, endpoint) in spec.endpoints.iter().enumerate() {
            let job = format!("{}/{number}", kind.job(&metadata.namespace, &metadata.name));
            let compiled = compile_endpoint(job, endpoint, settings.clone(), budget);
            endpoints.push(compiled.map_err(|why| format!("endpoint {number}: {why}"))?);
        }
        Ok(Monitor { kind, object: Arc::clone(object), endpoints })
    }

    pub fn job(&self) -> String {
        self.kind.job(&self.object.metadata.namespace, &self.object.metadata.name)
    }

    /// Whether `namespaceSelector` names any namespace but the monitor's own.
    pub fn wants_other_namespaces(&self) -> bool {
        let selector = &self.object.spec.namespace_selector;
        selector.any || selector.match_names.iter().any(|name| *name != self.object.metadata.namespace)
    }

    pub fn reaches(&self, namespace: &str, policy: &TargetPolicy) -> bool {
        let own = &self.object.metadata.namespace;
        let selector = &self.object.spec.namespace_selector;
        let is_wanted = match &selector.match_names[..] {
            _ if selector.any => true,
            [] => namespace == own,
            names => names.iter().any(|name| name == namespace),
        };
        is_wanted && (namespace == own || policy.trusts(own))
    }
}

fn read_shared_settings(spec: &MonitorSpec, base: &ScrapeSettings) -> Result<ScrapeSettings, String> {
    let mut settings = base.clone();
    let limits = &mut settings.limits;
    let lowerable = [
        (&mut limits.sample_limit, spec.sample_limit),
        (&mut limits.label_limit, spec.label_limit),
        (&mut limits.label_name_length_limit, spec.label_name_length_limit),
        (&mut limits.label_value_length_limit, spec.label_value_length_limit),
        (&mut limits.native_histogram_bucket_limit, spec.native_histogram_bucket_limit),
    ];
    for (limit, written) in lowerable.into_iter().filter(|(_, written)| *written != 0) {
        *limit = written.min(*limit);
    }
    settings.scrape_native_histograms = spec.scrape_native_histograms.unwrap_or(base.scrape_native_histograms);
    settings.always_scrape_classic_histograms =
        spec.scrape_classic_histograms.unwrap_or(base.always_scrape_classic_histograms);
    let parse_protocol = |name: &String| name.parse().map_err(|_| format!("unknown scrape protocol {name:?}"));
    if !spec.scrape_protocols.is_empty() {
        settings.protocols = spec.scrape_protocols.iter().map(parse_protocol).collect::<Result<_, _>>()?;
    }
    if let Some(name) = &spec.fallback_scrape_protocol {
        settings.fallback_protocol = parse_protocol(name)?;
    }
    Ok(settings)
}

fn compile_endpoint(
    job: String,
    spec: &EndpointSpec,
    mut settings: ScrapeSettings,
    budget: &mut RuleBudget,
) -> Result<TenantEndpoint, String> {
    check_fields(spec)?;
    if !spec.interval.is_empty() {
        settings.interval = read_duration(&spec.interval, "interval")?;
    }
    if !spec.scrape_timeout.is_empty() {
        settings.timeout = read_duration(&spec.scrape_timeout, "scrapeTimeout")?;
    }
    settings.honor_labels = spec.honor_labels;
    settings.honor_timestamps = spec.honor_timestamps.unwrap_or(true);
    settings.track_timestamps_staleness = spec.track_timestamps_staleness;
    settings.follows_local_redirects = spec.follow_redirects.unwrap_or(true);
    settings.http.tls = TlsClientConfig {
        insecure_skip_verify: spec.tls_config.insecure_skip_verify,
        server_name: Some(spec.tls_config.server_name.clone()).filter(|name| !name.is_empty()),
        versions: if spec.tls_config.min_version == "TLS13" { TlsVersions::Only13 } else { TlsVersions::Both },
        ..TlsClientConfig::default()
    };
    let mut compile_rules = |field: &str, rules: &[RelabelingSpec]| {
        let rules = rules.iter().map(read_rule).collect::<Result<Vec<_>, _>>();
        rules.and_then(|rules| budget.compile(rules)).map_err(|why| format!("{field}: {why}"))
    };
    let rules = compile_rules("relabelings", &spec.relabelings)?;
    settings.metric_rules = compile_rules("metricRelabelings", &spec.metric_relabelings)?;
    Ok(TenantEndpoint {
        job,
        scheme: spec.scheme.clone(),
        path: spec.path.clone(),
        params: spec.params.clone(),
        settings,
        rules,
    })
}

fn check_fields(spec: &EndpointSpec) -> Result<(), String> {
    let find_set = |fields: &BTreeMap<String, Value>, names: &[&'static str]| {
        names.iter().copied().find(|name| fields.get(*name).is_some_and(is_set))
    };
    if let Some(name) = find_set(&spec.other_fields, &CREDENTIAL_FIELDS) {
        return Err(format!("{name} is refused: the agent uses no token, secret or file for a monitor"));
    }
    if let Some(name) = find_set(&spec.tls_config.other_fields, &TLS_FILE_FIELDS) {
        return Err(format!(
            "tlsConfig.{name} is refused: the agent uses no certificate, secret or file for a monitor"
        ));
    }
    if let Some(name) = find_set(&spec.other_fields, &PROXY_FIELDS) {
        return Err(format!("{name} is refused: the agent connects only to the pod itself"));
    }
    let pairs = spec.params.iter().flat_map(|(name, values)| values.iter().map(move |value| (name, value)));
    let bytes = spec.params.len() + pairs.map(|(name, value)| name.len() + value.len() + 1).sum::<usize>();
    if bytes > MAX_PARAMETER_BYTES || spec.path.len() > MAX_PARAMETER_BYTES {
        return Err(format!("path and params can have {MAX_PARAMETER_BYTES} bytes each"));
    }
    Ok(())
}

/// Programs in Go write unset fields as `bearerTokenSecret: {key: ""}`.
fn is_set(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => false,
        Value::String(text) => !text.is_empty(),
        Value::Object(fields) => fields.values().any(is_set),
        _ => true,
    }
}

fn read_rule(rule: &RelabelingSpec) -> Result<RelabelSettings, String> {
    let defaults = RelabelSettings::default();
    let action = match rule.action.to_ascii_lowercase() {
        name if name.is_empty() => defaults.action,
        name => RelabelAction::deserialize(Value::String(name)).map_err(|error| error.to_string())?,
    };
    Ok(RelabelSettings {
        source_labels: rule.source_labels.clone(),
        separator: rule.separator.clone().unwrap_or(defaults.separator),
        target_label: rule.target_label.clone(),
        regex: if rule.regex.is_empty() { defaults.regex } else { rule.regex.clone() },
        modulus: rule.modulus,
        replacement: rule.replacement.clone().unwrap_or(defaults.replacement),
        action,
    })
}
