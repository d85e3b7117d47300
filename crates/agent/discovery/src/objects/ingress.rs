//! An ingress: the hosts and paths that a cluster serves.

use super::metadata::{ObjectMeta, null_as_default};
use serde::Deserialize;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Ingress {
    pub metadata: ObjectMeta,
    pub spec: IngressSpec,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct IngressSpec {
    pub ingress_class_name: String,
    pub tls: Vec<IngressTls>,
    pub rules: Vec<IngressRule>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct IngressTls {
    pub hosts: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct IngressRule {
    pub host: String,
    pub http: IngressPaths,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct IngressPaths {
    #[serde(deserialize_with = "null_as_default")]
    pub paths: Vec<IngressPath>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct IngressPath {
    pub path: String,
    pub backend: IngressBackend,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct IngressBackend {
    pub service: BackendService,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct BackendService {
    pub name: String,
}

impl IngressSpec {
    /// Whether a TLS section names the host. A wildcard stands for one part of the name.
    pub fn has_tls_for(&self, host: &str) -> bool {
        let domain = host.split_once('.').map(|(_, domain)| domain);
        let mut patterns = self.tls.iter().flat_map(|tls| &tls.hosts);
        patterns.any(|pattern| pattern == host || (domain.is_some() && pattern.strip_prefix("*.") == domain))
    }
}
