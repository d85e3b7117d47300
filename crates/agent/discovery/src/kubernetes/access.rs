//! Which API server the agent uses, and for which node.

use super::kubeconfig::read_kubeconfig;
use crate::urls::check_http_url;
use agent_core::config::ConfigValue;
use outbound::kubernetes::ApiEndpoint;
use outbound::{ConnectionConfig, TlsClientConfig};
use std::path::PathBuf;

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
        let client = section.connection();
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
    pub(crate) fn resolve(&self) -> Result<ApiEndpoint, String> {
        match self {
            ApiLocation::InCluster => ApiEndpoint::in_cluster().ok_or_else(|| {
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
