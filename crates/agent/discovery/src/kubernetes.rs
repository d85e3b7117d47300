//! Kubernetes discovery, by plain list and watch.
//!
//! The `WatchRegistry` runs one `ListWatch` for each distinct `ObjectQuery`, which keeps an [`ObjectSet`] current. A
//! `KubernetesDiscovery` turns the sets that its role needs into targets.

mod access;
mod api_server;
mod endpoint_targets;
mod kubeconfig;
mod list_watch;
mod object_query;
mod object_set;
mod object_store;
mod pod_index;
mod pod_labels;
mod role_config;
mod role_targets;
mod role_watch;
mod watch_event;
mod watch_registry;

pub use access::KubernetesAccess;
pub use object_query::ObjectQuery;
pub use object_set::{ObjectKey, ObjectSet, ObjectWatch, wait_for_change};
pub use pod_index::PodIndex;
pub use role_config::{KubernetesDiscovery, KubernetesRole};
pub use watch_event::WatchEvent;
pub use watch_registry::WatchRegistry;
