//! The receivers on real sockets, with a real queue. Addresses of the loopback network stand for pods.

mod otlp;
mod statsd;

use discovery::{Pod, PodIndex};
use source_fixture::AgentFixture;
use std::net::SocketAddr;

/// A pod `web` for each namespace and address.
fn pod_index(pods: &[(&str, &str)]) -> PodIndex {
    PodIndex::from_pods(pods.iter().map(|&(namespace, ip)| {
        let mut pod = Pod::default();
        pod.metadata.namespace = namespace.into();
        pod.metadata.name = "web".into();
        pod.metadata.uid = namespace.into();
        pod.status.pod_ip = ip.into();
        pod
    }))
}

fn bound_address(agent: &AgentFixture) -> SocketAddr {
    let sources = agent.context.status.sources();
    sources.iter().find_map(|source| source.name.split(',').next()?.parse().ok()).expect("a listener")
}

/// The current problem of a tenant. The default tenant's name is empty.
fn problem_of(agent: &AgentFixture, tenant: &str) -> Option<String> {
    let sources = agent.context.status.sources();
    let own = sources.iter().filter(|source| source.tenant.as_ref().map_or("", |id| id.as_str()) == tenant);
    own.filter_map(|source| Some(source.current_error()?.text.clone())).next()
}
