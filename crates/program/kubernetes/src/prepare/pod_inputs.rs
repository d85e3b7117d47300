//! Works out the files and variables that the kubelet would give a pod. No I/O.

use crate::api::ObjectKind::{self, ConfigMap, Secret};
use crate::object::{FileObjects, KeyedFiles, items_at, text_at};
use control::credentials::SecretToken;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The fields that refer to an object, in a projected volume, in `envFrom` and in `valueFrom`.
const REFERENCE_FIELDS: [(ObjectKind, [&str; 3]); 2] =
    [(Secret, ["secret", "secretRef", "secretKeyRef"]), (ConfigMap, ["configMap", "configMapRef", "configMapKeyRef"])];
/// Stand-ins for what is known only once a pod runs.
const EXAMPLE_IP: &str = "192.0.2.1";
const EXAMPLE_NAME: &str = "example";
const EXAMPLE_QUANTITY: &str = "1073741824";
const SERVICE_ACCOUNT_FOLDER: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

#[derive(Default)]
pub struct PodInputs {
    pub args: Vec<String>,
    pub variables: BTreeMap<String, String>,
    /// The folders that have files of Secrets and ConfigMaps.
    pub mounts: Vec<String>,
    /// By absolute path.
    pub files: KeyedFiles,
    /// Objects and keys without which the pod would not start.
    pub missing: BTreeSet<String>,
    /// Secrets of tokens that do not exist. The pod starts without them.
    pub missing_tokens: BTreeSet<String>,
    /// Files and folders that the pod will have and the hook has not: volumes, folders of the node, and later Secrets.
    pod_only_paths: Vec<String>,
}

impl PodInputs {
    /// Whether only the running pod can tell what is at this path.
    pub fn is_only_in_pod(&self, path: &str) -> bool {
        self.pod_only_paths.iter().any(|own| Path::new(path).starts_with(own))
    }
}

pub struct PodResolver<'a> {
    pub objects: &'a FileObjects,
    /// The Secrets that will exist when the pod starts, but whose content is not known yet.
    pub later_secrets: &'a [String],
}

impl PodResolver<'_> {
    /// `pod` is the template of a workload of the chart, which has one container.
    pub fn resolve(&self, pod: &Value) -> PodInputs {
        let container = &pod["spec"]["containers"][0];
        let args = items_at(container, "/args").iter().filter_map(Value::as_str).map(str::to_owned).collect();
        let mut inputs = PodInputs { args, ..PodInputs::default() };
        if pod["spec"]["automountServiceAccountToken"] == true {
            inputs.pod_only_paths.push(SERVICE_ACCOUNT_FOLDER.to_owned());
        }
        for mount in items_at(container, "/volumeMounts") {
            if let Some(volume) = items_at(pod, "/spec/volumes").iter().find(|volume| volume["name"] == mount["name"]) {
                self.add_volume(&mut inputs, text_at(mount, "/mountPath"), volume);
            }
        }
        for source in items_at(container, "/envFrom") {
            for (key, value) in self.read_reference(&mut inputs, source) {
                inputs.variables.insert(format!("{}{key}", text_at(source, "/prefix")), lossy_text(&value));
            }
        }
        for variable in items_at(container, "/env") {
            if let Some(value) = self.read_variable(&mut inputs, variable) {
                inputs.variables.insert(text_at(variable, "/name").to_owned(), value);
            }
        }
        inputs
    }

    fn add_volume(&self, inputs: &mut PodInputs, folder: &str, volume: &Value) {
        let sources = match volume.get("secret") {
            Some(_) => std::slice::from_ref(volume),
            None => items_at(volume, "/projected/sources"),
        };
        if sources.is_empty() {
            inputs.pod_only_paths.push(folder.to_owned());
            return;
        }

        inputs.mounts.push(folder.to_owned());
        // The optional ConfigMap has the fallback settings, which would hide a mistake in the new ones.
        for source in sources.iter().filter(|source| source["configMap"]["optional"] != true) {
            if self.later_secrets.iter().any(|later| source["secret"]["name"] == *later) {
                let items = items_at(source, "/secret/items").iter();
                inputs.pod_only_paths.extend(items.map(|item| format!("{folder}/{}", text_at(item, "/path"))));
            }
            let mut files = self.read_reference(inputs, source);
            // `--check` reports a missing token, which is revoked on purpose or created later.
            if files.is_empty() && source["secret"]["optional"] == true {
                let name = text_at(source, "/secret/name").to_owned();
                inputs.missing_tokens.extend(Some(name).filter(|name| !self.later_secrets.contains(name)));
                files.insert(text_at(source, "/secret/items/0/path").into(), SecretToken::generate().expose().into());
            }
            inputs.files.extend(files.into_iter().map(|(path, content)| (format!("{folder}/{path}"), content)));
        }
    }

    fn read_variable(&self, inputs: &mut PodInputs, variable: &Value) -> Option<String> {
        let Some(source) = variable.get("valueFrom") else {
            return Some(expand_variables(text_at(variable, "/value"), &inputs.variables));
        };
        match source["fieldRef"]["fieldPath"].as_str() {
            Some(field) if field.starts_with("status.") => Some(EXAMPLE_IP.to_owned()),
            Some(_) => Some(EXAMPLE_NAME.to_owned()),
            None if source.get("resourceFieldRef").is_some() => Some(EXAMPLE_QUANTITY.to_owned()),
            None => self.read_reference(inputs, source).values().next().map(|value| lossy_text(value)),
        }
    }

    /// Returns the files that `source` selects, by the paths that it gives them.
    fn read_reference(&self, inputs: &mut PodInputs, source: &Value) -> KeyedFiles {
        let find = |(kind, fields): (ObjectKind, [&str; 3])| Some((kind, fields.iter().find_map(|at| source.get(at))?));
        let Some((kind, reference)) = REFERENCE_FIELDS.into_iter().find_map(find) else { return KeyedFiles::new() };
        let name = reference["name"].as_str().unwrap_or(text_at(reference, "/secretName"));
        if kind == Secret && self.later_secrets.iter().any(|later| later == name) {
            return KeyedFiles::new();
        }
        let mut report = |text: String| inputs.missing.extend((reference["optional"] != true).then_some(text));
        let Some(all) = self.objects.files(kind, name) else {
            report(format!("the {kind:?} {name} does not exist"));
            return KeyedFiles::new();
        };
        let items = if reference.get("key").is_some() {
            std::slice::from_ref(reference)
        } else {
            items_at(reference, "/items")
        };
        if items.is_empty() {
            return all;
        }
        let mut files = KeyedFiles::new();
        for item in items {
            let key = text_at(item, "/key");
            match all.get(key) {
                Some(content) => files.extend([(text_at(item, "/path").to_owned(), content.clone())]),
                None => report(format!("the {kind:?} {name} has no key {key}")),
            }
        }
        files
    }
}

/// Replaces `$(NAME)` by an earlier variable, and `$$` by `$`, as Kubernetes does.
fn expand_variables(text: &str, variables: &BTreeMap<String, String>) -> String {
    let expand = |part: &str| {
        variables.iter().fold(part.to_owned(), |part, (name, value)| part.replace(&format!("$({name})"), value))
    };
    text.split("$$").map(expand).collect::<Vec<_>>().join("$")
}

fn lossy_text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::object::secret_data;
    use serde_json::json;

    fn resolve(container: Value, sources: Value) -> PodInputs {
        let mut objects = FileObjects::default();
        objects.insert(Secret, "keys", json!({"data": secret_data(&[("id", "1"), ("key", "2")])}));
        objects.insert(ConfigMap, "files", json!({"data": {"a": "3"}}));
        let volumes =
            json!([{"name": "p", "projected": {"sources": sources}}, {"name": "s", "secret": {"secretName": "keys"}}]);
        let pod = json!({"spec": {"containers": [container], "volumes": volumes}});
        PodResolver { objects: &objects, later_secrets: &["issued".to_owned()] }.resolve(&pod)
    }

    #[test]
    fn variables_are_those_of_the_kubelet() {
        let container = json!({
            "envFrom": [{"prefix": "P_", "secretRef": {"name": "keys"}}],
            "env": [
                {"name": "P_id", "valueFrom": {"configMapKeyRef": {"name": "files", "key": "a"}}},
                {"name": "IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}},
                {"name": "TEXT", "value": "$(IP):$(P_key) $$(IP) $(LATER)"},
                {"name": "LATER", "valueFrom": {"secretKeyRef": {"name": "keys", "key": "no", "optional": true}}},
            ],
        });
        let inputs = resolve(container, json!([]));
        let expected = json!({"P_id": "3", "P_key": "2", "IP": "192.0.2.1", "TEXT": "192.0.2.1:2 $(IP) $(LATER)"});
        assert_eq!(json!(inputs.variables), expected);
        assert!(inputs.missing.is_empty());
    }

    #[test]
    fn only_what_keeps_a_pod_from_starting_is_missing() {
        let items = |key: &str, path: &str| json!([{"key": key, "path": path}]);
        let mounts = json!([{"name": "p", "mountPath": "/etc/ouro"}, {"name": "s", "mountPath": "/secrets/keys"}]);
        let sources = json!([
            {"configMap": {"name": "files"}},
            {"configMap": {"name": "files", "optional": true, "items": items("a", "accepted.yaml")}},
            {"secret": {"name": "keys", "items": items("ca.crt", "ca")}},
            {"secret": {"name": "oidc", "items": items("a", "oidc")}},
            {"secret": {"name": "issued", "items": items("a", "tls")}},
            {"secret": {"name": "revoked", "optional": true, "items": items("a", "tokens/t")}},
        ]);
        let inputs = resolve(json!({"volumeMounts": mounts}), sources);
        let paths: Vec<&String> = inputs.files.keys().collect();
        assert_eq!(paths, ["/etc/ouro/a", "/etc/ouro/tokens/t", "/secrets/keys/id", "/secrets/keys/key"]);
        assert_eq!(
            json!(inputs.missing),
            json!(["the Secret keys has no key ca.crt", "the Secret oidc does not exist"])
        );
        assert_eq!(json!(inputs.missing_tokens), json!(["revoked"]));
        assert_eq!(inputs.pod_only_paths, ["/etc/ouro/tls"]);
    }
}
