//! What the author of a service chooses.

use crate::error::ServiceError;
use model::TenantId;
use requests::{LINE_SOURCE, PROBE_SOURCE, SPAN_SOURCE, SourceSelection, is_request_metric};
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

impl ServiceDeclaration {
    /// Those of its sources. One can be listed twice.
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

    pub(crate) fn check(&self, name: &str) -> Result<(), ServiceError> {
        check_name("the name of a service", name).map_err(ServiceError::Invalid)?;
        self.check_choices().map_err(|why| ServiceError::Invalid(format!("the service {name} is invalid: {why}")))
    }

    fn check_choices(&self) -> Result<(), String> {
        if self.requests.is_none() && self.probe.is_none() {
            return Err("it needs requests or a probe".into());
        }
        for (_, SourceSelection { applications, sites, .. }) in self.list_selections() {
            if !(1..=MAX_NAMES).contains(&(applications.len() + sites.len())) {
                return Err(format!("a source has 1 to {MAX_NAMES} applications, sites or targets"));
            }
            for name in applications.iter().chain(&sites) {
                check_name("the name of an application, a site or a target", name)?;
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
    fn a_declaration_names_one_known_source() {
        check(json!({"source": "lines", "tenant": "edge", "sites": ["www@file"]}), "valid");
        check(
            json!({"source": "metric", "tenant": "a", "metric": "http_requests_total", "applications": ["b"]}),
            "valid",
        );
        check(json!({"source": "rule", "tenant": "cdn", "metric": "downloads", "labels": {"kind": "wheel"}}), "valid");

        check(Value::Null, "needs requests or a probe");
        check(json!({"source": "lines", "tenant": "edge"}), "1 to 20 applications");
        check(json!({"source": "lines", "tenant": "edge", "sites": vec!["a"; 21]}), "1 to 20 applications");
        check(json!({"source": "lines", "tenant": "edge", "sites": [""]}), "printable bytes");
        check(json!({"source": "lines", "tenant": "a|b", "sites": ["a"]}), "tenant");
        check(json!({"source": "lines", "tenant": "edge", "site": ["a"]}), "unknown field");
        check(
            json!({"source": "metric", "tenant": "a", "metric": "probe", "applications": ["b"]}),
            "no request metric",
        );
        check(json!({"source": "rule", "tenant": "a", "metric": "b", "labels": {"__name__": "c"}}), "begins with __");
    }
}
