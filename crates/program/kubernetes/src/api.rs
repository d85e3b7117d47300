//! The objects of one namespace.

use crate::object::name_of;
use anyhow::Context;
use client::ConnectionArgs;
use client::http::normalize_address;
use outbound::kubernetes::{ApiEndpoint, KubernetesClient, call};
use outbound::{ConnectionConfig, HttpAuthorization, OutboundRequest, SecretSource};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

/// The owner of the fields that hooks write.
const FIELD_OWNER: &str = "ouro";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectKind {
    ConfigMap,
    Secret,
    Pod,
    PersistentVolumeClaim,
    StatefulSet,
    Deployment,
}

impl ObjectKind {
    fn group_and_resource(self) -> [&'static str; 2] {
        match self {
            ObjectKind::ConfigMap => ["api/v1", "configmaps"],
            ObjectKind::Secret => ["api/v1", "secrets"],
            ObjectKind::Pod => ["api/v1", "pods"],
            ObjectKind::PersistentVolumeClaim => ["api/v1", "persistentvolumeclaims"],
            ObjectKind::StatefulSet => ["apis/apps/v1", "statefulsets"],
            ObjectKind::Deployment => ["apis/apps/v1", "deployments"],
        }
    }
}

#[derive(Debug, clap::Args)]
#[command(mut_arg("address", |arg| arg.help("URL of the Kubernetes API")), mut_arg("tenant", |arg| arg.hide(true)))]
pub struct NamespaceApi {
    /// The namespace of the release.
    #[arg(long)]
    pub namespace: String,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[arg(skip)]
    client: Box<KubernetesClient>,
}

impl NamespaceApi {
    pub async fn get(&self, kind: ObjectKind, name: &str) -> anyhow::Result<Option<Value>> {
        send(self.request(Method::GET, kind, name)?, &[StatusCode::NOT_FOUND]).await
    }

    pub async fn list(&self, kind: ObjectKind, selector: &str) -> anyhow::Result<Vec<Value>> {
        let request = self.request(Method::GET, kind, "")?.query(&[("labelSelector", selector)]);
        let list = send(request, &[]).await?.unwrap_or_default();
        Ok(serde_json::from_value(list.get("items").cloned().unwrap_or_default())?)
    }

    /// Replaces an object that has a `resourceVersion`, and creates any other.
    pub async fn save(&self, kind: ObjectKind, object: &Value) -> anyhow::Result<()> {
        // Unlike a POST, a server-side apply has the name in its URL, so a Role can allow creating this object only.
        let is_new = object["metadata"]["resourceVersion"].is_null();
        let method = if is_new { Method::PATCH } else { Method::PUT };
        let media_type = if is_new { "application/apply-patch+yaml" } else { "application/json" };
        let request = self.request(method, kind, name_of(object))?.query(&[("fieldManager", FIELD_OWNER)]);
        let result = send(request.header("content-type", media_type).body(object.to_string()), &[]).await;
        result.map(drop).with_context(|| format!("cannot save the {kind:?} {}", name_of(object)))
    }

    /// Sends a JSON merge patch. Returns false if the patch has a `resourceVersion`, and the object has changed since.
    pub async fn patch(&self, kind: ObjectKind, name: &str, patch: &Value) -> anyhow::Result<bool> {
        let request = self.request(Method::PATCH, kind, name)?.header("content-type", "application/merge-patch+json");
        Ok(send(request.body(patch.to_string()), &[StatusCode::CONFLICT]).await?.is_some())
    }

    /// Unlike a deletion, an eviction respects the disruption budget, so it is safe while nodes are drained.
    pub async fn evict_pod(&self, pod: &str, uid: &str) -> anyhow::Result<()> {
        let eviction = json!({
            "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod},
            "deleteOptions": {"preconditions": {"uid": uid}},
        });
        let request = self.request(Method::POST, ObjectKind::Pod, &format!("{pod}/eviction"))?;
        // The pod is gone, was replaced, or the budget has no room yet.
        let tolerated = [StatusCode::NOT_FOUND, StatusCode::CONFLICT, StatusCode::TOO_MANY_REQUESTS];
        send(request.header("content-type", "application/json").body(eviction.to_string()), &tolerated).await.map(drop)
    }

    /// Reads the token each time, because Kubernetes rotates it. `name` is empty for all objects.
    fn request(&self, method: Method, kind: ObjectKind, name: &str) -> anyhow::Result<OutboundRequest> {
        let [group, resource] = kind.group_and_resource();
        let path = format!("/{group}/namespaces/{}/{resource}/{name}", self.namespace);
        let client = ConnectionConfig {
            authorization: self.connection.read_token()?.map(SecretSource::Text).map(HttpAuthorization::bearer),
            tls: self.connection.tls_config(),
            proxy_from_environment: true,
            ..ConnectionConfig::default()
        };
        let endpoint = ApiEndpoint { url: normalize_address(&self.connection.address)?, client };
        Ok(self.client.request(endpoint, method, path.trim_end_matches('/'))?)
    }
}

async fn send(request: OutboundRequest, tolerated: &[StatusCode]) -> anyhow::Result<Option<Value>> {
    call(request, tolerated).await.context("a request to the Kubernetes API failed")
}
