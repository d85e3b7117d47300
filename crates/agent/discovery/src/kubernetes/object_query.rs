//! Which objects a watch follows.

use std::fmt;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectQuery {
    pub path: String,
    /// Selectors; empty for all objects.
    labels: String,
    fields: String,
    /// Whether a missing right is only worth a warning.
    pub is_optional: bool,
}

impl ObjectQuery {
    pub fn at(path: &str) -> ObjectQuery {
        ObjectQuery { path: path.to_owned(), labels: String::new(), fields: String::new(), is_optional: false }
    }

    /// `api` is a path such as `/api/v1`.
    pub fn in_namespace(api: &str, namespace: Option<&str>, resource: &str) -> ObjectQuery {
        match namespace {
            Some(namespace) => ObjectQuery::at(&format!("{api}/namespaces/{namespace}/{resource}")),
            None => ObjectQuery::at(&format!("{api}/{resource}")),
        }
    }

    pub fn pods(namespace: Option<&str>, node: Option<&str>) -> ObjectQuery {
        ObjectQuery::in_namespace("/api/v1", namespace, "pods").with_field("spec.nodeName", node)
    }

    /// Adds a condition if there is a value.
    pub fn with_field(self, field: &str, value: Option<&str>) -> ObjectQuery {
        self.with_fields(&value.map(|value| format!("{field}={value}")).unwrap_or_default())
    }

    pub fn with_fields(self, selector: &str) -> ObjectQuery {
        ObjectQuery { fields: join_selectors(self.fields, selector), ..self }
    }

    pub fn with_labels(self, selector: &str) -> ObjectQuery {
        ObjectQuery { labels: join_selectors(self.labels, selector), ..self }
    }

    /// As parameters of a URL.
    pub fn selectors(&self) -> Vec<(&'static str, &str)> {
        let all = [("labelSelector", self.labels.as_str()), ("fieldSelector", self.fields.as_str())];
        all.into_iter().filter(|(_, selector)| !selector.is_empty()).collect()
    }

    /// Whether the resource only exists where its definition is installed.
    pub fn is_custom_resource(&self) -> bool {
        !matches!(self.api_group(), "" | "discovery.k8s.io" | "networking.k8s.io")
    }

    /// Names the rule that a Role or ClusterRole needs for this query.
    pub fn describe_needed_right(&self) -> String {
        let mut parts = self.path.rsplit('/');
        let resource = parts.next().unwrap_or_default();
        let scope = match parts.next().zip(parts.next()) {
            Some((namespace, "namespaces")) => format!("in the namespace {namespace}"),
            _ => "in a ClusterRole".to_owned(),
        };
        format!("the verbs list and watch on {resource} (API group {:?}) {scope}", self.api_group())
    }

    fn api_group(&self) -> &str {
        self.path.strip_prefix("/apis/").and_then(|rest| rest.split('/').next()).unwrap_or_default()
    }
}

impl fmt::Display for ObjectQuery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.path)?;
        for (separator, (name, selector)) in ['?', '&'].into_iter().zip(self.selectors()) {
            write!(f, "{separator}{name}={selector}")?;
        }
        Ok(())
    }
}

/// A job that selects its own node thereby shares the watch of the jobs that do not.
fn join_selectors(first: String, second: &str) -> String {
    match (first.as_str(), second) {
        (_, "") => first,
        (known, _) if known.is_empty() || known == second => second.to_owned(),
        _ => format!("{first},{second}"),
    }
}
