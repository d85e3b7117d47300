//! Reads and builds the objects of Kubernetes, which stay JSON values.

use crate::api::{NamespaceApi, ObjectKind};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use model::ByteSize;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Marks what hooks create. Argo CD would prune objects with the usual label `app.kubernetes.io/instance`.
pub const RELEASE_LABEL: &str = "ouro/release";

/// The files of a Secret or ConfigMap by key.
pub type KeyedFiles = BTreeMap<String, Vec<u8>>;

/// Secrets and ConfigMaps by name.
#[derive(Default, Clone)]
pub struct FileObjects(BTreeMap<(ObjectKind, String), Value>);

impl FileObjects {
    /// Adds those of the objects that exist.
    pub async fn fetch(&mut self, api: &NamespaceApi, kind: ObjectKind, names: &[String]) -> anyhow::Result<()> {
        for name in names {
            if let Some(object) = api.get(kind, name).await? {
                self.insert(kind, name, object);
            }
        }
        Ok(())
    }

    pub fn insert(&mut self, kind: ObjectKind, name: &str, object: Value) {
        self.0.insert((kind, name.to_owned()), object);
    }

    pub fn get(&self, kind: ObjectKind, name: &str) -> Option<&Value> {
        self.0.get(&(kind, name.to_owned()))
    }

    pub fn files(&self, kind: ObjectKind, name: &str) -> Option<KeyedFiles> {
        let object = self.get(kind, name)?;
        let entries = |field: &str| object[field].as_object().into_iter().flatten();
        let text = |(key, value): (&String, &Value)| Some((key.clone(), value.as_str()?.as_bytes().to_vec()));
        let binary = |(key, value): (&String, &Value)| Some((key.clone(), BASE64.decode(value.as_str()?).ok()?));
        Some(match kind {
            ObjectKind::Secret => entries("data").filter_map(binary).collect(),
            _ => entries("data").filter_map(text).chain(entries("binaryData").filter_map(binary)).collect(),
        })
    }

    pub fn text(&self, kind: ObjectKind, name: &str, key: &str) -> Option<String> {
        String::from_utf8(self.files(kind, name)?.remove(key)?).ok()
    }

    /// Returns an object with this `data`. Saving it creates the object, or replaces the one that was fetched.
    pub fn with_data(&self, kind: ObjectKind, name: &str, release: &str, data: Value) -> Value {
        let mut object = self.get(kind, name).cloned().unwrap_or_else(|| json!({"metadata": {"name": name}}));
        object["apiVersion"] = "v1".into();
        object["kind"] = format!("{kind:?}").into();
        object["metadata"]["labels"][RELEASE_LABEL] = release.into();
        object["data"] = data;
        object
    }
}

/// The `data` of a Secret with these keys and texts.
pub fn secret_data(texts: &[(&str, &str)]) -> Value {
    Value::Object(texts.iter().map(|(key, text)| ((*key).to_owned(), BASE64.encode(text).into())).collect())
}

/// Parses a size as Kubernetes writes it, such as `20Gi`, into bytes.
pub(crate) fn parse_quantity(text: &str) -> Result<u64, String> {
    format!("{text}B").parse().map(|size: ByteSize| size.0).map_err(|_| format!("{text:?} is not a size such as 20Gi"))
}

pub fn wanted_replicas(set: &Value) -> u64 {
    set["spec"]["replicas"].as_u64().unwrap_or(1)
}

/// A pod is available once it has been ready for `minReadySeconds`.
pub fn available_replicas(set: &Value) -> u64 {
    set["status"]["availableReplicas"].as_u64().unwrap_or(0)
}

pub fn is_deleted(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}

pub fn pod_names(set: &Value) -> impl Iterator<Item = String> {
    (0..wanted_replicas(set)).map(move |ordinal| format!("{}-{ordinal}", name_of(set)))
}

pub fn is_ready(pod: &Value) -> bool {
    items_at(pod, "/status/conditions").iter().any(|state| state["type"] == "Ready" && state["status"] == "True")
}

pub fn is_running(pod: &Value) -> bool {
    pod.pointer("/status/containerStatuses/0/state/running").is_some()
}

/// The sources of a pod's projected volumes.
pub fn projected_sources(pod: &Value) -> impl Iterator<Item = &Value> {
    items_at(pod, "/spec/volumes").iter().flat_map(|volume| items_at(volume, "/projected/sources"))
}

/// The Secret or ConfigMap from which a pod gets a file of its projected volume. `field` is `secret` or `configMap`.
pub fn source_of_file<'a>(pod: &'a Value, field: &str, path: &str) -> Option<&'a str> {
    let has_file = |source: &&Value| items_at(source, "/items").iter().any(|item| item["path"] == path);
    projected_sources(pod).map(|source| &source[field]).find(has_file)?["name"].as_str()
}

/// The role of a pod or workload, or `single`, `agent` or `agent-central`.
pub fn component_of(object: &Value) -> &str {
    text_at(object, "/metadata/labels/app.kubernetes.io~1component")
}

pub fn name_of(object: &Value) -> &str {
    text_at(object, "/metadata/name")
}

pub fn text_at<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

pub fn items_at<'a>(object: &'a Value, pointer: &str) -> &'a [Value] {
    object.pointer(pointer).and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default()
}
