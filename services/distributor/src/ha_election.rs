//! Deduplicates samples of highly available Prometheus servers: stores one elected replica of each cluster, and has
//! another one elected when it stops sending.
//!
//! The distributor follows a copy of the control group's elections, which decides most pushes. If no distributor has
//! received samples of the elected replica for `limits.ha.failover`, a push of another replica proposes that replica.
//! The proposal names the last heartbeat of the elected replica that this distributor saw. A distributor that receives
//! samples of elected replicas sends heartbeats for all of them at once, a few times per failover period.

use crate::error::PushError;
use control::ha_tracker::{
    ElectedReplica, ElectionChanges, ElectionCommand, ElectionReply, MAX_NAME_BYTES, ReplicaElections,
};
use mesh::control_client::{ControlGroupClient, PartCopy, WatchOptions};
use model::{TenantId, lock};
use std::collections::{HashMap, HashSet};
use std::sync::Mutex;
use std::time::Duration;
use tenancy::{HaSettings, LimitTable};
use tokio::sync::{Mutex as Turn, Notify};
use tokio::time::{Instant, interval, sleep, timeout};
use transport::ServiceLink;

/// Limits the time to commit a command.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long an ingester waits for changes before it answers.
const MAX_CHANGES_WAIT: Duration = Duration::from_secs(10);
/// The pause after a failed request. Pushes that need an election in that time fail with the same error.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// How often the distributor checks whether heartbeats are due.
const HEARTBEAT_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Heartbeats of a replica per failover period.
const HEARTBEATS_PER_FAILOVER: u32 = 3;
/// A cluster without samples for this long is removed from the elections.
const CLUSTER_EXPIRY: Duration = Duration::from_secs(3600);

/// A replica that has series in a push.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HaReplica {
    pub cluster: String,
    pub replica: String,
    /// The time of its newest sample there.
    pub newest_ms: Option<i64>,
}

/// Whether the samples of a replica are stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReplicaDecision {
    /// Samples up to `after_ms` would lie between those of a former replica, where they look like resets of counters.
    Store { after_ms: Option<i64> },
    /// Another replica is elected.
    Deduplicate { elected: String },
    /// Its cluster is one too many.
    Refuse { why: String },
}

/// This distributor's copy of the elections.
pub struct ReplicaElector {
    control: ControlGroupClient,
    elections: Mutex<ElectionsCopy>,
    /// Serializes proposals, so that a waiting push finds the result of the previous one. Holds the last failure.
    last_failure: Turn<Option<FailedElection>>,
    /// Notified by the first push that needs an election. The elections are not followed before that.
    election_needed: Notify,
}

struct FailedElection {
    failed_at: Instant,
    why: String,
}

#[derive(Default)]
struct ElectionsCopy {
    tenants: HashMap<TenantId, HashMap<String, WatchedReplica>>,
}

/// An elected replica, and when it was last active.
struct WatchedReplica {
    elected: ElectedReplica,
    /// When its last samples arrived, here or at another distributor that sent a heartbeat.
    last_seen: Instant,
    /// When its last heartbeat was seen.
    last_heartbeat: Instant,
    /// Whether samples arrived here since that heartbeat.
    seen_since_heartbeat: bool,
    /// The time of its newest sample that arrived here.
    newest_ms: Option<i64>,
    /// When a sample first arrived here that is later than those of the former replica.
    caught_up_at: Option<Instant>,
}

/// Updates to send to the control group.
#[derive(Default)]
struct DueUpdates {
    /// Active replicas whose last heartbeat is too old, with tenant and cluster.
    active: Vec<(TenantId, String, String)>,
    newest_ms: Vec<Option<i64>>,
    /// Clusters without samples for `CLUSTER_EXPIRY`, with their last heartbeats.
    silent: Vec<(TenantId, String, u64)>,
}

impl WatchedReplica {
    fn new(elected: ElectedReplica) -> WatchedReplica {
        let now = Instant::now();
        WatchedReplica {
            elected,
            last_seen: now,
            last_heartbeat: now,
            seen_since_heartbeat: false,
            newest_ms: None,
            caught_up_at: None,
        }
    }

    /// Notes a push of the elected replica. Returns the time up to which its samples repeat those of the former one.
    fn note_push(&mut self, newest_ms: Option<i64>, failover: Duration) -> Option<i64> {
        self.last_seen = Instant::now();
        self.seen_since_heartbeat = true;
        self.newest_ms = self.newest_ms.max(newest_ms);

        // The former replica may have sent more after its last heartbeat, and the two scrape at slightly different
        // times.
        let margin_ms = (failover / HEARTBEATS_PER_FAILOVER).as_millis() as i64;
        let until_ms = self.elected.former_until_ms?.saturating_add(margin_ms);
        if newest_ms > Some(until_ms) {
            self.caught_up_at.get_or_insert(self.last_seen);
        }

        // A replica sends its scrapes in order. Once all its queues have caught up, an earlier time is that of a
        // series with delayed timestamps, which the former replica has not reached.
        let has_caught_up = self.caught_up_at.is_some_and(|since| since.elapsed() >= failover);
        if has_caught_up { None } else { Some(until_ms) }
    }
}

impl ElectionsCopy {
    fn insert_newer(&mut self, tenant: &TenantId, cluster: &str, elected: ElectedReplica) {
        let own = match self.tenants.get_mut(tenant) {
            Some(own) => own,
            None => self.tenants.entry(tenant.clone()).or_default(),
        };
        match own.get_mut(cluster) {
            // Responses may arrive out of order.
            Some(watched) if watched.elected.heartbeat >= elected.heartbeat => {}
            Some(watched) if watched.elected.replica == elected.replica => {
                let is_same_term = watched.elected.former_until_ms == elected.former_until_ms;
                let caught_up_at = if is_same_term { watched.caught_up_at } else { None };
                let newest_ms = watched.newest_ms;
                *watched = WatchedReplica { newest_ms, caught_up_at, ..WatchedReplica::new(elected) };
            }
            Some(watched) => *watched = WatchedReplica::new(elected),
            None => drop(own.insert(cluster.to_owned(), WatchedReplica::new(elected))),
        }
    }

    fn apply_changes(&mut self, changes: ElectionChanges) {
        if changes.whole {
            let there: HashSet<(&TenantId, &str)> = changes.elected.iter().map(|(t, c, _)| (t, c.as_str())).collect();
            for (tenant, own) in &mut self.tenants {
                // Clusters elected after this list was made are missing from it, so keep them.
                own.retain(|cluster, w| w.elected.heartbeat > changes.version || there.contains(&(tenant, cluster)));
            }
            self.tenants.retain(|_, own| !own.is_empty());
        }
        for (tenant, cluster, elected) in changes.elected {
            self.insert_newer(&tenant, &cluster, elected);
        }
    }

    fn due_updates(&self, limits: &LimitTable) -> DueUpdates {
        let mut due = DueUpdates::default();
        for (tenant, own) in &self.tenants {
            let pause = limits.tenant_limits(tenant).ha.failover / HEARTBEATS_PER_FAILOVER;
            for (cluster, watched) in own {
                // If the control group was unavailable, the last samples may be too old for a heartbeat.
                let is_fresh = watched.seen_since_heartbeat && watched.last_seen.elapsed() < 2 * pause;
                if is_fresh && watched.last_heartbeat.elapsed() >= pause {
                    due.active.push((tenant.clone(), cluster.clone(), watched.elected.replica.clone()));
                    due.newest_ms.push(watched.newest_ms);
                } else if watched.last_seen.elapsed() >= CLUSTER_EXPIRY {
                    due.silent.push((tenant.clone(), cluster.clone(), watched.elected.heartbeat));
                }
            }
        }
        due
    }
}

impl ReplicaElector {
    /// `control` connects to any ingester. `follow_elections` has to run.
    pub fn new(control: ServiceLink) -> ReplicaElector {
        ReplicaElector {
            control: ControlGroupClient::new(control),
            elections: Mutex::default(),
            last_failure: Turn::default(),
            election_needed: Notify::new(),
        }
    }

    /// Decides by the local copy; `None` if a new election is needed.
    pub fn decide_locally(&self, tenant: &TenantId, from: &HaReplica, ha: &HaSettings) -> Option<ReplicaDecision> {
        let mut known = lock(&self.elections);
        let watched = known.tenants.get_mut(tenant)?.get_mut(&from.cluster)?;
        if watched.elected.replica == from.replica {
            return Some(ReplicaDecision::Store { after_ms: watched.note_push(from.newest_ms, ha.failover) });
        }
        let is_alive = watched.last_seen.elapsed() < ha.failover;
        is_alive.then(|| ReplicaDecision::Deduplicate { elected: watched.elected.replica.clone() })
    }

    /// Decides whether this replica is stored, by a new election if necessary.
    pub async fn decide(
        &self,
        tenant: &TenantId,
        from: &HaReplica,
        ha: &HaSettings,
    ) -> Result<ReplicaDecision, PushError> {
        if let Some(verdict) = self.decide_locally(tenant, from, ha) {
            return Ok(verdict);
        }
        if from.cluster.len() > MAX_NAME_BYTES || from.replica.len() > MAX_NAME_BYTES {
            return Err(PushError::ReplicaName { limit: MAX_NAME_BYTES });
        }
        self.election_needed.notify_one();
        let mut turn = self.last_failure.lock().await;
        if let Some(verdict) = self.decide_locally(tenant, from, ha) {
            return Ok(verdict);
        }
        if let Some(failed) = turn.as_ref().filter(|failed| failed.failed_at.elapsed() < RETRY_PAUSE) {
            return Err(PushError::ElectionFailed { why: failed.why.clone() });
        }
        let seen = match self.last_heartbeat(tenant, &from.cluster, ha) {
            Ok(seen) => seen,
            Err(refusal) => return Ok(refusal),
        };
        let command = ElectionCommand::Elect {
            tenant: tenant.clone(),
            cluster: from.cluster.clone(),
            replica: from.replica.clone(),
            seen,
            max_clusters: ha.max_clusters,
        };
        let reply = self.commit(&command).await;
        *turn = reply.as_ref().err().map(|why| FailedElection { failed_at: Instant::now(), why: why.clone() });
        match reply {
            Ok(ElectionReply::Elected { elected }) => {
                if elected.replica != from.replica || seen != 0 {
                    tracing::info!(%tenant, cluster = from.cluster, replica = %elected.replica, "elected");
                }
                lock(&self.elections).insert_newer(tenant, &from.cluster, elected);
                // Decide by the local copy, which may be newer than the reply.
                self.decide_locally(tenant, from, ha)
                    .ok_or(PushError::ElectionFailed { why: "the election's result arrived too late".into() })
            }
            Ok(ElectionReply::Full { clusters, limit }) => Ok(too_many_clusters(tenant, clusters, limit)),
            Ok(ElectionReply::Refused { why }) | Err(why) => Err(PushError::ElectionFailed { why }),
            Ok(ElectionReply::Done) => {
                Err(PushError::ElectionFailed { why: "unexpected reply from the control group".into() })
            }
        }
    }

    /// Returns the last heartbeat of the elected replica, or 0 for a new cluster. Fails if a new cluster would exceed
    /// the limit.
    fn last_heartbeat(&self, tenant: &TenantId, cluster: &str, ha: &HaSettings) -> Result<u64, ReplicaDecision> {
        let known = lock(&self.elections);
        let own = known.tenants.get(tenant);
        let clusters = own.map_or(0, HashMap::len);
        match own.and_then(|own| own.get(cluster)) {
            Some(watched) => Ok(watched.elected.heartbeat),
            None if clusters >= ha.max_clusters as usize => {
                Err(too_many_clusters(tenant, clusters as u64, u64::from(ha.max_clusters)))
            }
            None => Ok(0),
        }
    }

    async fn commit(&self, command: &ElectionCommand) -> Result<ElectionReply, String> {
        match timeout(COMMIT_TIMEOUT, self.control.commit::<ReplicaElections>(command.encode())).await {
            Ok(Ok(reply)) => Ok(ElectionReply::decode(&reply)),
            Ok(Err(status)) => Err(status.message().to_owned()),
            Err(_) => Err(format!("no answer within {} s", COMMIT_TIMEOUT.as_secs())),
        }
    }

    /// Follows the elections and sends heartbeats, from the first push that needs an election on. Never returns.
    pub async fn follow_elections(&self, limits: &LimitTable) {
        self.election_needed.notified().await;
        tokio::join!(self.follow_changes(), self.send_heartbeats(limits));
    }

    async fn follow_changes(&self) {
        let mut copy = PartCopy::<ReplicaElections>::default();
        loop {
            let known = copy.part.version();
            match self.control.update(&copy, WatchOptions::at_least(known + 1, MAX_CHANGES_WAIT)).await {
                Ok(updated) => {
                    copy = updated;
                    lock(&self.elections).apply_changes(copy.part.elected_since(known));
                }
                Err(_) => sleep(RETRY_PAUSE).await,
            }
        }
    }

    async fn send_heartbeats(&self, limits: &LimitTable) {
        let mut tick = interval(HEARTBEAT_CHECK_INTERVAL);
        loop {
            tick.tick().await;
            let DueUpdates { active, newest_ms, silent } = lock(&self.elections).due_updates(limits);
            if !active.is_empty() {
                let reply = self.commit(&ElectionCommand::Heartbeat { active: active.clone(), newest_ms }).await;
                if !matches!(reply, Ok(ElectionReply::Done)) {
                    sleep(RETRY_PAUSE).await;
                    continue;
                }
                let mut known = lock(&self.elections);
                for (tenant, cluster, replica) in &active {
                    let watched = known.tenants.get_mut(tenant).and_then(|own| own.get_mut(cluster));
                    if let Some(watched) = watched.filter(|watched| watched.elected.replica == *replica) {
                        (watched.last_heartbeat, watched.seen_since_heartbeat) = (Instant::now(), false);
                    }
                }
            }
            if !silent.is_empty() && self.commit(&ElectionCommand::Forget { silent }).await.is_err() {
                sleep(RETRY_PAUSE).await;
            }
        }
    }
}

fn too_many_clusters(tenant: &TenantId, clusters: u64, limit: u64) -> ReplicaDecision {
    let why =
        format!("tenant {tenant} has {clusters} clusters of replicas, the limit is {limit} (limits.ha.max_clusters)");
    ReplicaDecision::Refuse { why }
}

#[cfg(test)]
mod tests;
