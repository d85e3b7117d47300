//! The other queriers of the cluster: which one caches an object's subranges, and which ones can get requests now.

use cluster::MemberList;
use control::ring::{HashRing, RingMember};
use mesh::Mesh;
use model::Role;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;
use transport::ServiceLink;

/// How long a querier that failed slowly gets no requests.
const SLOW_PEER_COOLDOWN: Duration = Duration::from_secs(5);

/// By default, there are no other queriers.
#[derive(Default)]
pub struct PeerQueriers {
    mesh: Option<Mesh>,
    /// The ring over the members of this version.
    ring: Mutex<Option<(Arc<MemberList>, Arc<HashRing>)>>,
    /// Members that get no requests, and until when.
    avoided: Mutex<HashMap<String, Instant>>,
    #[cfg(test)]
    pub test_peers: Mutex<Vec<(String, ServiceLink)>>,
}

impl PeerQueriers {
    pub fn new(mesh: Option<Mesh>) -> Arc<PeerQueriers> {
        Arc::new(PeerQueriers { mesh, ..PeerQueriers::default() })
    }

    /// Returns the querier that caches an object's subranges, unless it is this one or cannot get requests now.
    pub fn owner(&self, object: &str) -> Option<(String, ServiceLink)> {
        let mesh = self.mesh.as_ref()?;
        let (members, ring) = self.ring(mesh);
        let name = *ring.replicas(object.as_bytes(), 1).first()?;
        if name == mesh.me().name || self.is_avoided(name) {
            return None;
        }
        Some((name.to_owned(), mesh.link(members.by_name(name)?)))
    }

    /// Returns all queriers that can get requests now.
    pub fn available(&self) -> Vec<(String, ServiceLink)> {
        #[cfg(test)]
        let given = self.test_peers.lock().unwrap_or_else(PoisonError::into_inner).clone();
        #[cfg(not(test))]
        let given: Vec<(String, ServiceLink)> = Vec::new();
        let Some(mesh) = &self.mesh else {
            return given.into_iter().filter(|(name, _)| !self.is_avoided(name)).collect();
        };
        let members = mesh.members().borrow().clone();
        let others =
            members.with_role(Role::Querier).filter(|member| !member.draining && member.name != mesh.me().name);
        let asked = others.filter(|member| !self.is_avoided(&member.name));
        asked.map(|member| (member.name.clone(), mesh.link(member))).collect()
    }

    fn ring(&self, mesh: &Mesh) -> (Arc<MemberList>, Arc<HashRing>) {
        let members = mesh.members().borrow().clone();
        let mut cached = self.ring.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((of, ring)) = cached.as_ref().filter(|(of, _)| Arc::ptr_eq(of, &members)) {
            return (of.clone(), ring.clone());
        }
        let queriers = members.with_role(Role::Querier).filter(|member| !member.draining);
        let ring = HashRing::new(queriers.map(|m| RingMember { name: m.name.clone(), zone: m.zone.clone() }));
        let ring = Arc::new(ring);
        *cached = Some((members.clone(), ring.clone()));
        (members, ring)
    }

    pub fn avoid(&self, name: String) {
        let mut avoided = self.avoided.lock().unwrap_or_else(PoisonError::into_inner);
        avoided.insert(name, Instant::now() + SLOW_PEER_COOLDOWN);
    }

    fn is_avoided(&self, name: &str) -> bool {
        let mut avoided = self.avoided.lock().unwrap_or_else(PoisonError::into_inner);
        avoided.retain(|_, until| *until > Instant::now());
        avoided.contains_key(name)
    }
}
