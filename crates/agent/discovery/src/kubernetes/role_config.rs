//! Reads an entry of `kubernetes_sd_configs`.

use super::access::ApiLocation;
use agent_core::config::ConfigValue;
use std::str::FromStr;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KubernetesRole {
    Pod,
    Node,
    Service,
    Endpoints,
    EndpointSlice,
    Ingress,
}

/// One role in one namespace, or in all. A namespace that the agent may not read thereby holds up no other.
#[derive(Debug, Clone)]
pub struct KubernetesDiscovery {
    pub(super) role: KubernetesRole,
    /// `None` for the agent's own API server.
    pub(super) location: Option<ApiLocation>,
    pub(super) scope: NamespaceScope,
    pub(super) selectors: Vec<RoleSelector>,
    pub(super) attaches_node: bool,
    pub(super) attaches_namespace: bool,
}

#[derive(Debug, Clone)]
pub enum NamespaceScope {
    All,
    Named(String),
    /// That of the agent's pod.
    Own,
}

#[derive(Debug, Clone)]
pub struct RoleSelector {
    pub role: KubernetesRole,
    pub labels: String,
    pub fields: String,
}

impl FromStr for KubernetesRole {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<KubernetesRole, &'static str> {
        match text {
            "pod" => Ok(KubernetesRole::Pod),
            "node" => Ok(KubernetesRole::Node),
            "service" => Ok(KubernetesRole::Service),
            "endpoints" => Ok(KubernetesRole::Endpoints),
            "endpointslice" => Ok(KubernetesRole::EndpointSlice),
            "ingress" => Ok(KubernetesRole::Ingress),
            _ => Err("expected pod, node, service, endpoints, endpointslice or ingress"),
        }
    }
}

impl KubernetesRole {
    pub(super) fn has_endpoints(self) -> bool {
        matches!(self, KubernetesRole::Endpoints | KubernetesRole::EndpointSlice)
    }
}

impl KubernetesDiscovery {
    pub fn of_role(role: KubernetesRole) -> KubernetesDiscovery {
        KubernetesDiscovery {
            role,
            location: None,
            scope: NamespaceScope::All,
            selectors: Vec::new(),
            attaches_node: false,
            attaches_namespace: false,
        }
    }

    pub fn read(section: &ConfigValue<'_>) -> Vec<KubernetesDiscovery> {
        let Some(role) = read_role(section) else { return Vec::new() };
        let attached = section.get("attach_metadata");
        let is_attached = |key| attached.get(key).boolean().unwrap_or(false);
        for key in ["deployment", "job", "cronjob"] {
            if is_attached(key) {
                attached.get(key).error("this key is not supported");
            }
        }
        let mut discovery = KubernetesDiscovery {
            location: ApiLocation::read(section),
            attaches_node: is_attached("node") && (role == KubernetesRole::Pod || role.has_endpoints()),
            attaches_namespace: is_attached("namespace") && role != KubernetesRole::Node,
            ..KubernetesDiscovery::of_role(role)
        };
        for selector in section.get("selectors").items() {
            discovery.add_selector(&selector);
        }
        let scopes = read_scopes(&section.get("namespaces"));
        if scopes.is_empty() || role == KubernetesRole::Node {
            return vec![discovery];
        }
        scopes.into_iter().map(|scope| KubernetesDiscovery { scope, ..discovery.clone() }).collect()
    }

    pub fn is_node_local(&self) -> bool {
        !matches!(self.role, KubernetesRole::Service | KubernetesRole::Ingress)
    }

    pub fn uses_own_api_server(&self) -> bool {
        self.location.is_none()
    }

    /// Whether the targets are built from objects of `role`.
    pub(super) fn needs(&self, role: KubernetesRole) -> bool {
        match role {
            _ if role == self.role => true,
            KubernetesRole::Pod | KubernetesRole::Service => self.role.has_endpoints(),
            KubernetesRole::Node => self.attaches_node,
            _ => false,
        }
    }

    fn add_selector(&mut self, section: &ConfigValue<'_>) {
        let Some(role) = read_role(section) else { return };
        if !self.needs(role) {
            section.get("role").error("the job's role does not use objects of this role");
        }
        let text = |key| section.get(key).text().unwrap_or_default().trim().to_owned();
        self.selectors.push(RoleSelector { role, labels: text("label"), fields: text("field") });
    }
}

/// Without a valid role, the other keys of the section are not checked.
fn read_role(section: &ConfigValue<'_>) -> Option<KubernetesRole> {
    let value = section.get("role");
    let role = value.required_text().and_then(|_| value.parse());
    if role.is_none() {
        section.skip();
    }
    role
}

fn read_scopes(section: &ConfigValue<'_>) -> Vec<NamespaceScope> {
    let parse_name = |name: &str| match name {
        "" => Ok(NamespaceScope::All),
        _ if name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-') => Ok(NamespaceScope::Named(name.to_owned())),
        _ => Err(format!("{name:?} is not the name of a namespace")),
    };
    let mut scopes: Vec<_> = section.get("names").items().iter().filter_map(|name| name.convert(parse_name)).collect();
    if section.get("own_namespace").boolean() == Some(true) {
        scopes.push(NamespaceScope::Own);
    }
    scopes
}
