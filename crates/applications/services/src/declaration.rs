//! What the author of a service chooses.

use crate::error::ServiceError;
use model::TenantId;
use requests::{LINE_SOURCE, PROBE_SOURCE, ResourceKey, ResourceKind, SPAN_SOURCE, SourceSelection, is_request_metric};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const MAX_NAME_BYTES: usize = 256;
/// A service keeps the names that its application has had.
pub const MAX_NAMES: usize = 20;

/// By name.
pub type ServiceDeclarations = BTreeMap<String, ServiceDeclaration>;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServiceDeclaration {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requests: Option<RequestChoice>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probe: Option<ProbeChoice>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceChoice>,
}

/// Of each list, any name matches. A list that is left out matches all.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "source", rename_all = "snake_case", deny_unknown_fields)]
pub enum RequestChoice {
    Lines {
        tenant: TenantId,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        applications: Vec<String>,
        /// The routers or backends that a proxy names in its lines.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        sites: Vec<String>,
    },
    Metric {
        tenant: TenantId,
        metric: String,
        applications: Vec<String>,
    },
    Spans {
        tenant: TenantId,
        applications: Vec<String>,
        /// Whether all spans are sent, or each states its weight. Only then do they give an availability.
        #[serde(default)]
        has_known_weights: bool,
    },
    /// Each line that an exact rule counts is a request.
    Rule {
        tenant: TenantId,
        metric: String,
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        labels: BTreeMap<String, String>,
        /// Another exact rule, which adds up the sizes of the same requests.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        bytes_metric: Option<String>,
    },
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProbeChoice {
    pub tenant: TenantId,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub applications: Vec<String>,
    /// Addresses, without credentials and queries.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub targets: Vec<String>,
}

/// It has one of the two lists, because a host includes its pods. A name can begin with a cluster: `eu/shop`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ResourceChoice {
    pub tenant: TenantId,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub namespaces: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<String>,
}

impl ServiceDeclaration {
    /// Such a service says nothing of requests or availability, so it hides no application.
    pub(crate) fn has_only_resources(&self) -> bool {
        self.resources.is_some() && self.requests.is_none() && self.probe.is_none()
    }

    /// Those of its requests and its probe. One can be listed twice.
    pub fn list_tenants(&self) -> impl Iterator<Item = &TenantId> {
        self.requests.iter().map(RequestChoice::tenant).chain(self.probe.iter().map(|probe| &probe.tenant))
    }

    /// Lists its measured sources with their tenants. An exact rule is none of them.
    pub(crate) fn list_selections(&self) -> Vec<(&TenantId, SourceSelection)> {
        let mut selections = Vec::new();
        if let Some(requests) = &self.requests
            && let Some(selection) = requests.to_selection()
        {
            selections.push((requests.tenant(), selection));
        }
        if let Some(probe) = &self.probe {
            selections.push((&probe.tenant, probe.to_selection()));
        }
        selections
    }

    pub fn check(&self, name: &str) -> Result<(), ServiceError> {
        check_name("the name of a service", name).map_err(ServiceError::Invalid)?;
        self.check_choices().map_err(|why| ServiceError::Invalid(format!("the service {name} is invalid: {why}")))
    }

    fn check_choices(&self) -> Result<(), String> {
        if let Some(resources) = &self.resources {
            resources.check()?;
        } else if self.requests.is_none() && self.probe.is_none() {
            return Err("it needs requests, a probe or resources".into());
        }
        for (_, SourceSelection { applications, sites, .. }) in self.list_selections() {
            if !(1..=MAX_NAMES).contains(&(applications.len() + sites.len())) {
                return Err(format!("a source has 1 to {MAX_NAMES} applications, sites or targets"));
            }
            for name in applications.iter().chain(&sites) {
                check_name("a name in a source", name)?;
            }
        }

        match &self.requests {
            Some(RequestChoice::Metric { metric, .. }) if !is_request_metric(metric) => {
                Err("its metric is no request metric that Ouro knows; name a histogram without _count".into())
            }
            Some(RequestChoice::Rule { metric, labels, bytes_metric, .. }) => {
                if labels.len() > MAX_NAMES || labels.keys().any(|name| name.starts_with("__")) {
                    return Err(format!("a rule has up to {MAX_NAMES} labels, and none that begins with __"));
                }
                for name in [metric].into_iter().chain(bytes_metric).chain(labels.keys()).chain(labels.values()) {
                    check_name("a metric or a label", name)?;
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

fn check_name(what: &str, name: &str) -> Result<(), String> {
    if name.trim().is_empty() || name.len() > MAX_NAME_BYTES || name.chars().any(char::is_control) {
        return Err(format!("{what} has 1 to {MAX_NAME_BYTES} printable bytes"));
    }
    if name == "<<" {
        return Err(format!("{what} cannot be <<, which merges mappings in a file of services"));
    }
    Ok(())
}

impl RequestChoice {
    pub fn tenant(&self) -> &TenantId {
        let (Self::Lines { tenant, .. }
        | Self::Metric { tenant, .. }
        | Self::Spans { tenant, .. }
        | Self::Rule { tenant, .. }) = self;
        tenant
    }

    pub(crate) fn to_selection(&self) -> Option<SourceSelection> {
        let (source, applications, sites) = match self {
            RequestChoice::Lines { applications, sites, .. } => (LINE_SOURCE, applications, sites.clone()),
            RequestChoice::Metric { metric, applications, .. } => (metric.as_str(), applications, Vec::new()),
            RequestChoice::Spans { applications, .. } => (SPAN_SOURCE, applications, Vec::new()),
            RequestChoice::Rule { .. } => return None,
        };
        Some(SourceSelection { source: source.to_owned(), applications: applications.clone(), sites })
    }

    /// Its sites if it has any, and otherwise its applications. A rule has none.
    pub(crate) fn names(&self) -> &[String] {
        match self {
            Self::Lines { sites, .. } if !sites.is_empty() => sites,
            Self::Lines { applications, .. } | Self::Metric { applications, .. } | Self::Spans { applications, .. } => {
                applications
            }
            Self::Rule { .. } => &[],
        }
    }

    /// Replaces its [`names`](Self::names).
    pub(crate) fn with_names(&self, names: Vec<String>) -> RequestChoice {
        let mut choice = self.clone();
        match &mut choice {
            Self::Lines { sites, .. } if !sites.is_empty() => *sites = names,
            Self::Lines { applications, .. } | Self::Metric { applications, .. } | Self::Spans { applications, .. } => {
                *applications = names;
            }
            Self::Rule { .. } => {}
        }
        choice
    }

    /// A sampler may keep all failures and few successes.
    pub(crate) fn shows_availability(&self) -> bool {
        !matches!(self, RequestChoice::Spans { has_known_weights: false, .. })
    }
}

impl ProbeChoice {
    pub(crate) fn to_selection(&self) -> SourceSelection {
        SourceSelection {
            source: PROBE_SOURCE.to_owned(),
            applications: self.applications.clone(),
            sites: self.targets.clone(),
        }
    }
}

impl ResourceChoice {
    pub(crate) fn of_key(tenant: &TenantId, key: &ResourceKey) -> ResourceChoice {
        let mut choice = ResourceChoice { tenant: tenant.clone(), namespaces: Vec::new(), hosts: Vec::new() };
        match key.kind {
            ResourceKind::Namespace => choice.namespaces.push(key.to_string()),
            ResourceKind::Host => choice.hosts.push(key.to_string()),
        }
        choice
    }

    pub(crate) fn kind(&self) -> ResourceKind {
        if self.hosts.is_empty() { ResourceKind::Namespace } else { ResourceKind::Host }
    }

    pub fn names(&self) -> &[String] {
        if self.hosts.is_empty() { &self.namespaces } else { &self.hosts }
    }

    pub(crate) fn matches(&self, key: &ResourceKey) -> bool {
        key.kind == self.kind() && self.names().iter().any(|name| key.has_name(name))
    }

    fn check(&self) -> Result<(), String> {
        if self.namespaces.is_empty() == self.hosts.is_empty() || self.names().len() > MAX_NAMES {
            return Err(format!("its resources have 1 to {MAX_NAMES} namespaces or hosts, but not both"));
        }
        for name in self.names() {
            check_name("the name of a namespace or a host", name)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, from_value, json};

    fn check(requests: Value, expected: &str) {
        let checked = from_value::<ServiceDeclaration>(json!({"requests": requests}))
            .map_err(|error| error.to_string())
            .and_then(|declaration| declaration.check("www").map_err(|error| error.to_string()));
        let found = checked.err().unwrap_or("valid".into());
        assert!(found.contains(expected), "{requests}: {found}");
    }

    #[test]
    fn resources_are_namespaces_or_hosts() {
        for (namespaces, hosts, expected) in [
            (vec!["shop", "eu/wiki"], vec![], "valid"),
            (vec![], vec!["db:9100"], "valid"),
            (vec![], vec![], "1 to 20 namespaces"),
            (vec!["shop"], vec!["db"], "not both"),
            (vec!["shop"; 21], vec![], "1 to 20 namespaces"),
            (vec![""], vec![], "printable bytes"),
        ] {
            let resources = json!({"tenant": "infra", "namespaces": namespaces, "hosts": hosts});
            let declaration: ServiceDeclaration = from_value(json!({"resources": resources})).expect("a declaration");
            let found = declaration.check_choices().err().unwrap_or("valid".into());
            assert!(found.contains(expected), "{resources}: {found}");
        }
    }

    #[test]
    fn a_declaration_names_one_known_source() {
        check(json!({"source": "lines", "tenant": "edge", "sites": ["www@file"]}), "valid");
        check(
            json!({"source": "metric", "tenant": "a", "metric": "http_requests_total", "applications": ["b"]}),
            "valid",
        );
        check(json!({"source": "rule", "tenant": "cdn", "metric": "downloads", "labels": {"kind": "wheel"}}), "valid");

        check(Value::Null, "needs requests, a probe or resources");
        check(json!({"source": "lines", "tenant": "edge"}), "1 to 20 applications");
        check(json!({"source": "lines", "tenant": "edge", "sites": vec!["a"; 21]}), "1 to 20 applications");
        check(json!({"source": "lines", "tenant": "edge", "sites": [""]}), "printable bytes");
        check(json!({"source": "rule", "tenant": "a", "metric": "b", "labels": {"<<": "c"}}), "cannot be <<");
        check(json!({"source": "lines", "tenant": "a|b", "sites": ["a"]}), "tenant");
        check(json!({"source": "lines", "tenant": "edge", "site": ["a"]}), "unknown field");
        check(
            json!({"source": "metric", "tenant": "a", "metric": "probe", "applications": ["b"]}),
            "no request metric",
        );
        check(json!({"source": "rule", "tenant": "a", "metric": "b", "labels": {"__name__": "c"}}), "begins with __");
    }
}
