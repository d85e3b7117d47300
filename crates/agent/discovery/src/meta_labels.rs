//! Names and values of discovered labels.

use crate::objects::ObjectMeta;
use model::LabelsBuilder;
use std::collections::BTreeMap;

pub const ADDRESS_LABEL: &str = "__address__";

/// Replaces each character that a label name cannot have by `_`.
pub fn sanitize_label_name(name: &str) -> String {
    name.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }).collect()
}

/// Puts an IPv6 address in brackets.
pub fn join_host_port(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

pub trait MetaLabels {
    /// Sets `__meta_kubernetes_NAME`.
    fn set_kubernetes(&mut self, name: &str, value: impl Into<String>);

    /// Sets `__meta_kubernetes_PREFIX_*` and `__meta_kubernetes_PREFIXpresent_*`.
    fn set_entries(&mut self, prefix: &str, entries: &BTreeMap<String, String>) {
        for (name, value) in entries {
            let name = sanitize_label_name(name);
            self.set_kubernetes(&format!("{prefix}_{name}"), value);
            self.set_kubernetes(&format!("{prefix}present_{name}"), "true");
        }
    }

    fn set_labels_and_annotations(&mut self, kind: &str, metadata: &ObjectMeta) {
        self.set_entries(&format!("{kind}_label"), &metadata.labels);
        self.set_entries(&format!("{kind}_annotation"), &metadata.annotations);
    }

    /// Sets the namespace, name, labels and annotations of an object.
    fn set_object(&mut self, kind: &str, metadata: &ObjectMeta) {
        if !metadata.namespace.is_empty() {
            self.set_kubernetes("namespace", &metadata.namespace);
        }
        self.set_kubernetes(&format!("{kind}_name"), &metadata.name);
        self.set_labels_and_annotations(kind, metadata);
    }
}

impl MetaLabels for LabelsBuilder {
    fn set_kubernetes(&mut self, name: &str, value: impl Into<String>) {
        self.set(format!("__meta_kubernetes_{name}"), value);
    }
}
