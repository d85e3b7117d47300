//! The pods of a node, by UID and by address.

use super::object_set::{ObjectSet, ObjectWatch};
use crate::objects::Pod;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use tokio::sync::watch;

/// Cheap to clone. A deleted pod stays for two minutes, with `is_deleted` set. A pod that has not changed keeps its
/// `Arc` from one index to the next.
#[derive(Debug, Clone, Default)]
pub struct PodIndex {
    tables: Arc<PodTables>,
    /// Whether the pods have been listed once.
    pub is_synced: bool,
}

#[derive(Debug, Default)]
struct PodTables {
    pods: Vec<Arc<Pod>>,
    by_uid: HashMap<String, Arc<Pod>>,
    by_ip: HashMap<IpAddr, Arc<Pod>>,
}

impl PodIndex {
    /// Builds an index that is synced.
    pub fn from_pods(pods: impl IntoIterator<Item = impl Into<Arc<Pod>>>) -> PodIndex {
        let mut tables = PodTables { pods: pods.into_iter().map(Into::into).collect(), ..PodTables::default() };
        // An address can pass to a new pod before the old one's status says so.
        let claim = |pod: &Pod| (pod.metadata.deletion_timestamp.is_none(), pod.metadata.creation_timestamp);
        for pod in &tables.pods {
            tables.by_uid.insert(pod.metadata.uid.clone(), Arc::clone(pod));
            if pod.is_deleted || pod.is_finished() || pod.spec.host_network {
                continue;
            }
            for ip in pod.ips() {
                if tables.by_ip.get(&ip).is_none_or(|other| claim(other) < claim(pod)) {
                    tables.by_ip.insert(ip, Arc::clone(pod));
                }
            }
        }
        PodIndex { tables: Arc::new(tables), is_synced: true }
    }

    /// All pods, recently deleted ones included.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Pod>> {
        self.tables.pods.iter()
    }

    /// The pods that the API server still has.
    pub fn live(&self) -> impl Iterator<Item = &Arc<Pod>> {
        self.iter().filter(|pod| !pod.is_deleted)
    }

    /// Finds a pod by its `metadata.uid`.
    pub fn by_uid(&self, uid: &str) -> Option<&Arc<Pod>> {
        self.tables.by_uid.get(uid)
    }

    /// Finds the pod of a log folder `NAMESPACE_NAME_UID`. The folder of a static pod has its mirror UID.
    pub fn by_log_folder(&self, namespace: &str, name: &str, uid: &str) -> Option<&Arc<Pod>> {
        let has_name = |pod: &&Arc<Pod>| pod.metadata.namespace == namespace && pod.metadata.name == name;
        let find_mirror = || self.iter().filter(has_name).find(|pod| pod.mirror_uid() == Some(uid));
        self.by_uid(uid).filter(has_name).or_else(find_mirror)
    }

    /// Finds the pod that has an address now. Deleted and finished pods have none, and neither have pods in the
    /// host's network.
    pub fn by_ip(&self, ip: IpAddr) -> Option<&Arc<Pod>> {
        self.tables.by_ip.get(&ip.to_canonical())
    }

    pub(crate) async fn follow(mut pods: ObjectWatch<Pod>, sender: watch::Sender<PodIndex>) {
        loop {
            if let Some(set) = pods.current().synced() {
                let next = sender.borrow().next_index(&set);
                sender.send_replace(next);
            }
            pods.changed().await;
        }
    }

    fn next_index(&self, set: &ObjectSet<Pod>) -> PodIndex {
        let mark_deleted = |pod: &Pod| match self.by_uid(&pod.metadata.uid) {
            Some(known) if known.is_deleted => Arc::clone(known),
            _ => Arc::new(Pod { is_deleted: true, ..Pod::clone(pod) }),
        };
        PodIndex::from_pods(set.shared().chain(set.recently_deleted().map(mark_deleted)))
    }
}
