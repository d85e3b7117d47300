//! Follows the objects that a role needs, and rebuilds its targets when they change.

use super::object_query::ObjectQuery;
use super::object_set::ObjectWatch;
use super::role_config::{KubernetesDiscovery, KubernetesRole, NamespaceScope, RoleSelector};
use super::role_targets::ClusterView;
use super::watch_registry::WatchRegistry;
use crate::objects::{EndpointSlice, Ingress, Namespace, Node, Pod, Service};
use crate::target_set::{TargetPublisher, TargetPurpose};
use outbound::kubernetes::read_own_namespace;
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// After building its targets, a role pauses this many times as long. That bounds its CPU use in a large cluster.
const PAUSE_FACTOR: u32 = 20;
const MAX_PAUSE: Duration = Duration::from_secs(10);

/// Those that the role does not use are empty.
struct RoleInputs {
    pods: ObjectWatch<Pod>,
    services: ObjectWatch<Service>,
    slices: ObjectWatch<EndpointSlice>,
    ingresses: ObjectWatch<Ingress>,
    nodes: ObjectWatch<Node>,
    namespaces: ObjectWatch<Namespace>,
}

impl KubernetesDiscovery {
    pub async fn run(self, publisher: TargetPublisher, purpose: TargetPurpose, watches: Arc<WatchRegistry>) {
        let namespace = match &self.scope {
            NamespaceScope::All => None,
            NamespaceScope::Named(name) => Some(name.clone()),
            NamespaceScope::Own => Some(wait_for_own_namespace(&publisher, watches.timing.max_retry).await),
        };
        let mut inputs = self.start_watches(&watches, namespace.as_deref());
        let mut limit_status = None;
        loop {
            let begun = Instant::now();
            if let Some(view) = inputs.view(&self, watches.node_name(), purpose) {
                let found = view.build_targets().await;
                limit_status = found.limit_error.map(|error| {
                    let status = limit_status.take().unwrap_or_else(|| publisher.register_status("kubernetes targets"));
                    status.record_error(error);
                    status
                });
                publisher.publish(found.targets, true);
            }
            sleep((begun.elapsed() * PAUSE_FACTOR).min(MAX_PAUSE)).await;
            inputs.changed().await;
        }
    }

    fn start_watches(&self, watches: &WatchRegistry, namespace: Option<&str>) -> RoleInputs {
        let node = watches.node_name();
        let needed = |role, query| self.needs(role).then(|| self.add_selectors(role, query));
        let services = ObjectQuery::in_namespace("/api/v1", namespace, "services");
        let slices = ObjectQuery::in_namespace("/apis/discovery.k8s.io/v1", namespace, "endpointslices");
        let ingresses = ObjectQuery::in_namespace("/apis/networking.k8s.io/v1", namespace, "ingresses");
        let nodes = ObjectQuery::at("/api/v1/nodes").with_field("metadata.name", node);
        // The node's addresses tell which endpoints without a node name are its own.
        let own_node = (self.role.has_endpoints() && node.is_some()).then(|| nodes.clone());
        let namespaces = ObjectQuery::at("/api/v1/namespaces").with_field("metadata.name", namespace);
        RoleInputs {
            pods: self.input(watches, needed(KubernetesRole::Pod, ObjectQuery::pods(namespace, node))),
            services: self.input(watches, needed(KubernetesRole::Service, services)),
            slices: self.input(watches, self.role.has_endpoints().then(|| self.add_selectors(self.role, slices))),
            ingresses: self.input(watches, needed(KubernetesRole::Ingress, ingresses)),
            nodes: self.input(watches, needed(KubernetesRole::Node, nodes).or(own_node)),
            namespaces: self.input(watches, self.attaches_namespace.then_some(namespaces)),
        }
    }

    fn input<T>(&self, watches: &WatchRegistry, query: Option<ObjectQuery>) -> ObjectWatch<T>
    where
        T: DeserializeOwned + Send + Sync + 'static,
    {
        query.map(|query| watches.watch(self.location.as_ref(), query)).unwrap_or_default()
    }

    fn add_selectors(&self, role: KubernetesRole, query: ObjectQuery) -> ObjectQuery {
        self.selectors.iter().filter(|selector| selector.role == role).fold(query, add_selector)
    }
}

fn add_selector(query: ObjectQuery, selector: &RoleSelector) -> ObjectQuery {
    let query = query.with_labels(&selector.labels);
    if selector.role != KubernetesRole::Endpoints {
        return query.with_fields(&selector.fields);
    }
    // The name of an Endpoints object is a label of its slices.
    selector.fields.split(',').fold(query, |query, term| match term.trim().strip_prefix("metadata.name") {
        Some(test) if test.starts_with(['=', '!']) => query.with_labels(&[EndpointSlice::SERVICE_LABEL, test].concat()),
        _ => query.with_fields(term),
    })
}

async fn wait_for_own_namespace(publisher: &TargetPublisher, pause: Duration) -> String {
    let status = publisher.register_status("own_namespace");
    loop {
        match read_own_namespace() {
            Ok(namespace) => return namespace,
            Err(error) => status.record_error(error),
        }
        sleep(pause).await;
    }
}

impl RoleInputs {
    /// Returns `None` until all objects are listed: targets with missing labels could go to the wrong tenant.
    fn view<'a>(
        &mut self,
        config: &'a KubernetesDiscovery,
        own_node: Option<&'a str>,
        purpose: TargetPurpose,
    ) -> Option<ClusterView<'a>> {
        let nodes = self.nodes.current().synced();
        Some(ClusterView {
            config,
            own_node,
            purpose,
            pods: self.pods.current().synced()?,
            services: self.services.current().synced()?,
            slices: self.slices.current().synced()?,
            ingresses: self.ingresses.current().synced()?,
            namespaces: self.namespaces.current().synced()?,
            nodes: if config.needs(KubernetesRole::Node) {
                nodes?
            } else {
                nodes.unwrap_or_else(|| ObjectWatch::default().current())
            },
        })
    }

    async fn changed(&mut self) {
        tokio::select! {
            () = self.pods.changed() => {}
            () = self.services.changed() => {}
            () = self.slices.changed() => {}
            () = self.ingresses.changed() => {}
            () = self.nodes.changed() => {}
            () = self.namespaces.changed() => {}
        }
    }
}
