//! Which API server the agent uses, and for which node.

use super::kubeconfig::read_kubeconfig;
use crate::meta_labels::join_host_port;
use crate::response::check_http_url;
use agent_core::config::{ConfigValue, ConnectionConfig, HttpAuthorization, SecretSource, TlsClientConfig};
use std::path::{Path, PathBuf};

/// Where Kubernetes mounts the credentials of a pod.
const SERVICE_ACCOUNT_FOLDER: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// The default is the cluster in which the agent runs, without a node name.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct KubernetesAccess {
    pub(super) node: Option<String>,
    pub(super) location: ApiLocation,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub enum ApiLocation {
    #[default]
    InCluster,
    Server(Box<ApiEndpoint>),
    Kubeconfig(PathBuf),
}

#[derive(Debug, Clone, PartialEq)]
pub struct ApiEndpoint {
    pub url: String,
    pub client: ConnectionConfig,
}

impl KubernetesAccess {
    /// Reads `node`, `kubeconfig_file`, and `api_server` with the keys of a connection.
    pub fn read(section: &ConfigValue<'_>) -> KubernetesAccess {
        let node = section.get("node").convert(|name| {
            match !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || ".-".contains(c)) {
                true => Ok(name.to_owned()),
                false => {
                    Err(format!("{name:?} is not the name of a node; a variable must be set and needs --expand-env"))
                }
            }
        });
        KubernetesAccess { node, location: ApiLocation::read(section).unwrap_or_default() }
    }

    /// An API server that needs no credentials, such as `kubectl proxy`.
    pub fn at_url(url: &str, node: Option<&str>) -> KubernetesAccess {
        let endpoint = ApiEndpoint { url: url.to_owned(), client: ConnectionConfig::default() };
        KubernetesAccess { node: node.map(str::to_owned), location: ApiLocation::Server(Box::new(endpoint)) }
    }

    pub fn node_name(&self) -> Option<&str> {
        self.node.as_deref()
    }
}

impl ApiLocation {
    /// Returns `None` if the section names no server.
    pub fn read(section: &ConfigValue<'_>) -> Option<ApiLocation> {
        let client = ConnectionConfig::read(section);
        let server = section.get("api_server");
        let kubeconfig = section.get("kubeconfig_file").path();
        if server.non_empty_text().is_none() {
            if client != (ConnectionConfig { follow_redirects: client.follow_redirects, ..Default::default() }) {
                section.warn("credentials, tls_config and proxy_url have no effect without api_server");
            }
            return kubeconfig.map(ApiLocation::Kubeconfig);
        }
        if kubeconfig.is_some() {
            server.error("set either api_server or kubeconfig_file");
        }
        let scheme = if client.tls == TlsClientConfig::default() { "http" } else { "https" };
        let url = server.convert(|host| match host.contains("://") {
            true => check_http_url(host),
            false => check_http_url(&format!("{scheme}://{host}")),
        })?;
        Some(ApiLocation::Server(Box::new(ApiEndpoint { url, client })))
    }

    /// Reads the environment or the kubeconfig file.
    pub fn resolve(&self) -> Result<ApiEndpoint, String> {
        match self {
            ApiLocation::InCluster => in_cluster_endpoint().ok_or_else(|| {
                "the agent does not run in a pod (KUBERNETES_SERVICE_HOST is not set); set api_server or kubeconfig_file"
                    .to_owned()
            }),
            ApiLocation::Server(endpoint) => Ok(ApiEndpoint::clone(endpoint)),
            ApiLocation::Kubeconfig(path) => {
                read_kubeconfig(path).map_err(|why| format!("cannot use {}: {why}", path.display()))
            }
        }
    }
}

fn in_cluster_endpoint() -> Option<ApiEndpoint> {
    let host = std::env::var("KUBERNETES_SERVICE_HOST").ok()?;
    let port = std::env::var("KUBERNETES_SERVICE_PORT").ok().and_then(|port| port.parse().ok()).unwrap_or(443);
    let file = |name| SecretSource::File(Path::new(SERVICE_ACCOUNT_FOLDER).join(name));
    let client = ConnectionConfig {
        authorization: Some(HttpAuthorization::bearer(file("token"))),
        tls: TlsClientConfig { ca: Some(file("ca.crt")), ..TlsClientConfig::default() },
        ..ConnectionConfig::default()
    };
    Some(ApiEndpoint { url: format!("https://{}", join_host_port(&host, port)), client })
}

/// The namespace of the agent's pod.
pub fn read_own_namespace() -> Result<String, String> {
    let path = Path::new(SERVICE_ACCOUNT_FOLDER).join("namespace");
    let text = std::fs::read_to_string(&path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    Ok(text.trim().to_owned())
}
