//! The objects that say what to scrape: prometheus-operator's `monitoring.coreos.com/v1`, and services.

use super::selector::LabelSelector;
use discovery::ObjectMeta;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt;

/// A ServiceMonitor or a PodMonitor. They differ in few fields.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct MonitorObject {
    pub metadata: ObjectMeta,
    pub spec: MonitorSpec,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct MonitorSpec {
    pub selector: LabelSelector,
    pub namespace_selector: NamespaceSelector,
    #[serde(alias = "podMetricsEndpoints")]
    pub endpoints: Vec<EndpointSpec>,
    pub job_label: String,
    pub target_labels: Vec<String>,
    pub pod_target_labels: Vec<String>,
    pub sample_limit: usize,
    pub label_limit: usize,
    pub label_name_length_limit: usize,
    pub label_value_length_limit: usize,
    pub native_histogram_bucket_limit: usize,
    pub scrape_native_histograms: Option<bool>,
    pub scrape_classic_histograms: Option<bool>,
    pub scrape_protocols: Vec<String>,
    pub fallback_scrape_protocol: Option<String>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct NamespaceSelector {
    pub any: bool,
    pub match_names: Vec<String>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct EndpointSpec {
    /// The name of a port of the service; in a PodMonitor, of the pod.
    pub port: String,
    #[serde(alias = "portNumber")]
    pub target_port: Option<PortReference>,
    pub path: String,
    pub scheme: String,
    pub params: BTreeMap<String, Vec<String>>,
    pub interval: String,
    pub scrape_timeout: String,
    pub honor_labels: bool,
    pub honor_timestamps: Option<bool>,
    pub track_timestamps_staleness: bool,
    pub follow_redirects: Option<bool>,
    pub relabelings: Vec<RelabelingSpec>,
    pub metric_relabelings: Vec<RelabelingSpec>,
    pub tls_config: TlsSpec,
    /// Credentials and proxies are among these.
    #[serde(flatten)]
    pub other_fields: BTreeMap<String, Value>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct TlsSpec {
    pub insecure_skip_verify: bool,
    pub server_name: String,
    pub min_version: String,
    #[serde(flatten)]
    pub other_fields: BTreeMap<String, Value>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RelabelingSpec {
    pub source_labels: Vec<String>,
    pub separator: Option<String>,
    pub target_label: String,
    pub regex: String,
    pub modulus: u64,
    pub replacement: Option<String>,
    pub action: String,
}

/// A port of a pod.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
pub enum PortReference {
    Number(u16),
    Name(String),
}

/// What decides the pods and ports behind a service. Its EndpointSlices are not read: a tenant can write any address
/// into them.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ServiceObject {
    pub metadata: ObjectMeta,
    pub spec: ServiceRouting,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ServiceRouting {
    pub selector: BTreeMap<String, String>,
    pub ports: Vec<ServicePortRouting>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ServicePortRouting {
    pub name: String,
    pub port: u16,
    pub protocol: String,
    pub target_port: Option<PortReference>,
}

impl fmt::Display for PortReference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PortReference::Number(number) => number.fmt(f),
            PortReference::Name(name) => name.fmt(f),
        }
    }
}
