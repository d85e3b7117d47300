//! The other queriers of the cluster: which one caches an object's subranges, and which ones can get requests now.
//! Every request to them is hedged.

use cluster::MemberList;
use control::ring::{HashRing, RingMember};
use mesh::Mesh;
use model::{Role, lock};
use std::collections::HashMap;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;
use transport::ServiceLink;

/// How long a slow querier gets no requests.
const SLOW_PEER_COOLDOWN: Duration = Duration::from_secs(5);
/// A querier is slow if it has left a request without a result for this long,
const SLOW_PEER_WAIT: Duration = Duration::from_secs(1);
/// or if this many hedges in a row were faster. A single one may be due to the object store.
const SLOW_PEER_LOSSES: u32 = 3;

/// By default, there are no other queriers.
#[derive(Default)]
pub struct PeerQueriers {
    mesh: Option<Mesh>,
    /// The ring over the members of this version.
    ring: Mutex<Option<(Arc<MemberList>, Arc<HashRing>)>>,
    /// Members that get no requests, and until when.
    avoided: Mutex<HashMap<String, Instant>>,
    /// How many hedges were faster than a member since its last answer.
    losses: Mutex<HashMap<String, u32>>,
    #[cfg(test)]
    pub test_peers: Mutex<Vec<(String, ServiceLink)>>,
}

impl PeerQueriers {
    pub fn new(mesh: Option<Mesh>) -> Arc<PeerQueriers> {
        Arc::new(PeerQueriers { mesh, ..PeerQueriers::default() })
    }

    /// `None` in a single process.
    pub fn mesh(&self) -> Option<&Mesh> {
        self.mesh.as_ref()
    }

    /// Returns the querier that caches an object's subranges, unless it is this one or cannot get requests now.
    pub fn owner(&self, object: &str) -> Option<(String, ServiceLink)> {
        self.ring_owner(object).filter(|(name, _)| !self.is_avoided(name))
    }

    /// Like [`Self::owner`], even if that querier cannot get requests now.
    pub fn ring_owner(&self, object: &str) -> Option<(String, ServiceLink)> {
        let mesh = self.mesh.as_ref()?;
        let (members, ring) = self.ring(mesh);
        let name = *ring.replicas(object.as_bytes(), 1).first()?;
        if name == mesh.me().name {
            return None;
        }
        Some((name.to_owned(), mesh.link(members.by_name(name)?)))
    }

    /// Returns all queriers that can get requests now.
    pub fn available(&self) -> Vec<(String, ServiceLink)> {
        #[cfg(test)]
        let given = lock(&self.test_peers).clone();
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
        let mut cached = lock(&self.ring);
        if let Some((of, ring)) = cached.as_ref().filter(|(of, _)| Arc::ptr_eq(of, &members)) {
            return (of.clone(), ring.clone());
        }
        let queriers = members.with_role(Role::Querier).filter(|member| !member.draining);
        let ring = HashRing::new(queriers.map(|m| RingMember { name: m.name.clone(), zone: m.zone.clone() }));
        let ring = Arc::new(ring);
        *cached = Some((members.clone(), ring.clone()));
        (members, ring)
    }

    /// Races a request to a peer against `backup`, which starts after `delay`, or when the request fails. Returns the
    /// first success and drops the other future.
    ///
    /// # Errors
    /// That of `backup`, if both fail.
    pub async fn hedge<T, E>(
        &self,
        peer: &str,
        request: impl Future<Output = Option<T>>,
        delay: Duration,
        backup: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let started = Instant::now();
        let mut request = pin!(request);
        let mut backup = pin!(backup);
        let delayed = async {
            tokio::time::sleep(delay).await;
            backup.as_mut().await
        };

        let (answer, backup_error) = tokio::select! {
            biased;
            answer = &mut request => (answer, None),
            result = delayed => match result {
                Ok(value) => {
                    self.record_loss(peer, started.elapsed());
                    return Ok(value);
                }
                Err(error) => (request.await, Some(error)),
            },
        };
        if let Some(value) = answer {
            lock(&self.losses).remove(peer);
            return Ok(value);
        }

        // One that fails sooner is only busy or does not support the request.
        if started.elapsed() > SLOW_PEER_WAIT {
            self.avoid(peer);
        }
        match backup_error {
            Some(error) => Err(error),
            None => backup.await,
        }
    }

    fn record_loss(&self, peer: &str, waited: Duration) {
        let mut losses = lock(&self.losses);
        let count = 1 + losses.remove(peer).unwrap_or(0);
        if count >= SLOW_PEER_LOSSES || waited > SLOW_PEER_WAIT {
            self.avoid(peer);
        } else {
            losses.insert(peer.to_owned(), count);
        }
    }

    pub fn avoid(&self, name: &str) {
        lock(&self.avoided).insert(name.to_owned(), Instant::now() + SLOW_PEER_COOLDOWN);
    }

    pub fn is_avoided(&self, name: &str) -> bool {
        let mut avoided = lock(&self.avoided);
        avoided.retain(|_, until| *until > Instant::now());
        avoided.contains_key(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many milliseconds something takes, and whether it succeeds.
    type Attempt = (u64, bool);

    const NEVER: Attempt = (3_600_000, false);

    /// Hedges after 100 ms. Returns the winner and the milliseconds.
    async fn race(peers: &PeerQueriers, request: Attempt, backup: Attempt) -> (Option<&'static str>, u128) {
        let run = async |name: &'static str, (millis, succeeds): Attempt| {
            tokio::time::sleep(Duration::from_millis(millis)).await;
            succeeds.then_some(name)
        };
        let started = Instant::now();
        let backup = async { run("backup", backup).await.ok_or(()) };
        let winner = peers.hedge("a", run("peer", request), Duration::from_millis(100), backup).await;
        (winner.ok(), started.elapsed().as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_success_counts() {
        for (request, backup, want, is_slow) in [
            ((90, true), (1, true), (Some("peer"), 90), false),
            ((150, true), (80, true), (Some("peer"), 150), false),
            ((500, true), (10, false), (Some("peer"), 500), false),
            ((10, false), (20, true), (Some("backup"), 30), false),
            ((150, false), (80, true), (Some("backup"), 180), false),
            (NEVER, (20, true), (Some("backup"), 120), false),
            (NEVER, (2_000, true), (Some("backup"), 2_100), true),
            ((2_000, false), (10, false), (None, 2_000), true),
        ] {
            let peers = PeerQueriers::default();
            assert_eq!(race(&peers, request, backup).await, want, "{request:?} {backup:?}");
            assert_eq!(peers.is_avoided("a"), is_slow, "{request:?} {backup:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_that_keeps_losing_is_avoided_for_a_while() {
        let peers = PeerQueriers::default();
        for request in [NEVER, NEVER, (1, true), NEVER, NEVER, NEVER] {
            assert!(!peers.is_avoided("a"));
            race(&peers, request, (1, true)).await;
        }
        assert!(peers.is_avoided("a"));

        tokio::time::sleep(SLOW_PEER_COOLDOWN).await;
        assert!(!peers.is_avoided("a"));
    }
}
