//! Finds the leaders of shards: keeps a copy of the placement and the last known leaders, and retries until a leader
//! answers.

use crate::control_client::{ControlGroupClient, PartCopy, WatchOptions};
use crate::group_reports::{GroupReports, fetch_report};
use crate::leader_lookup;
use crate::mesh::Mesh;
use control::placement::PlacementTable;
use control::state::FeatureVersion;
use futures::future::BoxFuture;
use model::clock::unix_millis;
use model::{GroupId, Role, ShardId, lock};
use outbound::backoff::RetryBackoff;
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, sleep, timeout_at};
use tonic::Status;
use transport::ServiceLink;
use transport::link;
use transport::status::{self, RetryAdvice};

/// Pause after all replicas have failed; it doubles up to the maximum.
const MIN_RETRY_PAUSE: Duration = Duration::from_millis(20);
const MAX_RETRY_PAUSE: Duration = Duration::from_millis(500);
/// How long an ingester waits for a newer placement before it answers.
const MAX_PLACEMENT_WAIT: Duration = Duration::from_secs(10);
/// Maximum number of concurrent leader look-ups. This limits the extra load when the whole cluster is slow.
const MAX_LEADER_LOOKUPS: usize = 16;

/// Cheap to clone.
#[derive(Clone)]
pub struct ShardDirectory {
    inner: Arc<ShardDirectoryState>,
}

struct ShardDirectoryState {
    way: DirectorySource,
    table: watch::Sender<Arc<PlacementTable>>,
    leaders: Mutex<HashMap<ShardId, u64>>,
    questions: Semaphore,
    /// Set while ingesters of 0.4.0 serve a cluster below the floor. Newer ones refuse to.
    is_below_floor: AtomicBool,
}

enum DirectorySource {
    /// A single ingester leads all shards.
    SingleIngester(ServiceLink),
    Cluster(Mesh),
}

impl ShardDirectory {
    /// Creates the directory of a cluster. It is empty until `follow_placement` runs.
    pub fn for_cluster(mesh: Mesh) -> ShardDirectory {
        ShardDirectory::new(DirectorySource::Cluster(mesh), watch::Sender::default())
    }

    /// Creates the directory of a cluster whose placement is known, for a few calls.
    pub fn for_placement(mesh: Mesh, table: Arc<PlacementTable>) -> ShardDirectory {
        ShardDirectory::new(DirectorySource::Cluster(mesh), watch::Sender::new(table))
    }

    /// Creates the directory of a single ingester that leads all shards. Its placement does not change.
    pub fn for_ingester(link: ServiceLink, table: Arc<PlacementTable>) -> ShardDirectory {
        ShardDirectory::new(DirectorySource::SingleIngester(link), watch::Sender::new(table))
    }

    fn new(way: DirectorySource, table: watch::Sender<Arc<PlacementTable>>) -> ShardDirectory {
        let questions = Semaphore::new(MAX_LEADER_LOOKUPS);
        let is_below_floor = AtomicBool::new(false);
        let state = ShardDirectoryState { way, table, leaders: Mutex::default(), questions, is_below_floor };
        ShardDirectory { inner: Arc::new(state) }
    }

    pub fn is_cluster(&self) -> bool {
        matches!(self.inner.way, DirectorySource::Cluster(_))
    }

    /// Whether a member of the cluster runs a release that is below a version.
    pub fn has_member_below(&self, version: FeatureVersion) -> bool {
        let DirectorySource::Cluster(mesh) = &self.inner.way else { return false };
        crate::version_floor::find_member_below(&mesh.members().borrow(), version).is_some()
    }

    /// The last known placement.
    pub fn table(&self) -> Arc<PlacementTable> {
        self.inner.table.borrow().clone()
    }

    pub fn watch(&self) -> watch::Receiver<Arc<PlacementTable>> {
        self.inner.table.subscribe()
    }

    /// Keeps the placement up to date by asking any ingester. Keeps the last placement while none answers.
    pub async fn follow_placement(self) {
        let DirectorySource::Cluster(mesh) = &self.inner.way else { return };
        let mut copy = PartCopy::<PlacementTable>::default();
        for turn in 0..=usize::MAX {
            let members = mesh.members().borrow().clone();
            let ingesters: Vec<_> = members.with_role(Role::Ingester).collect();
            let Some(ingester) = ingesters.get(turn % ingesters.len().max(1)) else {
                sleep(MAX_RETRY_PAUSE).await;
                continue;
            };
            let options = WatchOptions::at_least(copy.part.version() + 1, MAX_PLACEMENT_WAIT);
            match ControlGroupClient::new(mesh.link(ingester)).update(&copy, options).await {
                Ok(updated) => {
                    let is_first = copy.part.version() == 0 && updated.part.version() > 0;
                    if is_first && !self.check_floor(mesh.link(ingester)).await {
                        sleep(MAX_RETRY_PAUSE).await;
                        continue;
                    }
                    if updated.part != copy.part {
                        self.inner.table.send_replace(updated.part.clone());
                    }
                    copy = updated;
                }
                Err(error) => {
                    tracing::debug!(error = error.message(), "cannot fetch the placement");
                    sleep(MAX_RETRY_PAUSE).await;
                }
            }
        }
    }

    /// Whether this ingester says that the cluster has reached the floor. If it says otherwise, this member gets no
    /// placement and no link to the control group, so its role does no work.
    async fn check_floor(&self, ingester: ServiceLink) -> bool {
        let Some(report) = fetch_report(ingester, Some(GroupId::CONTROL)).await else { return false };
        let version = FeatureVersion(report.feature_version);
        let was_below = self.inner.is_below_floor.swap(version < FeatureVersion::FLOOR, Ordering::Relaxed);
        let checked = version.check_floor();
        if let Err(error) = &checked
            && !was_below
        {
            tracing::warn!(%error, "this member waits");
        }
        checked.is_ok()
    }

    /// Returns the time that more than half of the clocks of this process and the reachable ingesters have reached, in
    /// Unix milliseconds.
    pub async fn agreed_time_ms(&self) -> i64 {
        let mut times = vec![unix_millis()];
        if let DirectorySource::Cluster(mesh) = &self.inner.way {
            let reports = GroupReports::fetch(mesh, Some(GroupId::CONTROL)).await;
            times.extend(reports.replies.iter().filter_map(|(_, reply)| reply.time_ms));
        }
        times.sort_unstable();
        times[(times.len() - 1) / 2]
    }

    /// A link to the control group. Each request goes to any live ingester.
    pub fn control_link(&self) -> ServiceLink {
        let directory = self.clone();
        link::select_per_request(move || directory.any_ingester())
    }

    /// A link to any ingester; each one can answer for the control group.
    pub fn any_ingester(&self) -> Option<ServiceLink> {
        match &self.inner.way {
            DirectorySource::SingleIngester(link) => Some(link.clone()),
            DirectorySource::Cluster(_) if self.inner.is_below_floor.load(Ordering::Relaxed) => None,
            DirectorySource::Cluster(mesh) => mesh.any_link(Role::Ingester),
        }
    }

    /// Sends a request to the leader of a shard, and retries with other replicas until the deadline. Leaves a slow node
    /// if another one leads by now. The request must be idempotent. Errors name the shard.
    pub async fn call_leader<T, F, Fut>(&self, shard: ShardId, deadline: Instant, call: F) -> Result<T, Status>
    where
        F: Fn(ServiceLink) -> Fut,
        Fut: Future<Output = Result<T, Status>>,
    {
        let mesh = match &self.inner.way {
            DirectorySource::Cluster(mesh) => mesh,
            DirectorySource::SingleIngester(link) => {
                let answered = timeout_at(deadline, call(link.clone())).await;
                return answered.unwrap_or_else(|_| Err(no_leader_error(shard, None)));
            }
        };
        let mut backoff = RetryBackoff::new(MIN_RETRY_PAUSE, MAX_RETRY_PAUSE);
        let mut last = None;
        let mut hint = self.leader(shard);
        loop {
            let mut asked = Vec::new();
            while let Some(node) = self.next_node(mesh, shard, hint.take(), &asked) {
                asked.push(node);
                let Some(link) = mesh.link_to(node) else { continue };
                let known = self.leader(shard);
                let replaced = || self.find_new_leader(mesh, shard, node, known);
                match timeout_at(deadline, leader_lookup::call_unless_replaced(call(link), replaced)).await {
                    Ok(Ok(Ok(answer))) => {
                        self.leaders().insert(shard, node);
                        return Ok(answer);
                    }
                    Ok(Ok(Err(error))) => match status::retry_advice(&error) {
                        RetryAdvice::Final => return Err(error),
                        RetryAdvice::OtherNode(node) => (hint, last) = (node, Some(error)),
                        RetryAdvice::Unreached => last = Some(error),
                    },
                    Ok(Err(leader)) => {
                        tracing::debug!(%shard, node, leader, "node does not answer; another one leads the shard");
                        (hint, last) = (Some(leader), Some(Status::unavailable("the previous leader does not answer")));
                    }
                    Err(_) => return Err(no_leader_error(shard, last)),
                }
            }
            self.leaders().remove(&shard);
            if timeout_at(deadline, sleep(backoff.next_pause())).await.is_err() {
                return Err(no_leader_error(shard, last));
            }
        }
    }

    /// The next node to try: the one in `hint`, otherwise a live replica that was not tried in this round.
    fn next_node(&self, mesh: &Mesh, shard: ShardId, hint: Option<u64>, asked: &[u64]) -> Option<u64> {
        // Ignore the hint if two nodes keep naming each other.
        if let Some(node) = hint.filter(|node| asked.iter().filter(|other| *other == node).count() < 2) {
            return Some(node);
        }
        let members = mesh.members().borrow().clone();
        let table = self.table();
        let replicas = table.shard(shard)?.nodes.iter();
        replicas.copied().find(|node| !asked.contains(node) && members.by_id(*node).is_some())
    }

    /// Returns the node that leads instead of the unresponsive node `silent`. `known` is the known leader at the time
    /// of the request.
    fn find_new_leader<'a>(
        &'a self,
        mesh: &'a Mesh,
        shard: ShardId,
        silent: u64,
        known: Option<u64>,
    ) -> BoxFuture<'a, Option<u64>> {
        Box::pin(async move {
            // Another request may have found the new leader already.
            let learned = self.leader(shard).filter(|node| *node != silent);
            if learned.is_some() && learned != known {
                return learned;
            }
            let _permit = self.inner.questions.try_acquire().ok()?;
            let table = self.table();
            let others = table.shard(shard)?.nodes.iter().filter(|node| **node != silent);
            let links = others.filter_map(|node| mesh.link_to(*node)).collect();
            let leader = leader_lookup::find_leader(links, shard.group().0, silent).await?;
            self.leaders().insert(shard, leader);
            Some(leader)
        })
    }

    fn leader(&self, shard: ShardId) -> Option<u64> {
        self.leaders().get(&shard).copied()
    }

    fn leaders(&self) -> MutexGuard<'_, HashMap<ShardId, u64>> {
        lock(&self.inner.leaders)
    }
}

fn no_leader_error(shard: ShardId, last: Option<Status>) -> Status {
    let why = last.map_or_else(|| "no replica is known".to_owned(), |last| last.message().to_owned());
    status::grpc_status(model::Reason::Unavailable, format!("shard {shard} has no leader that answers: {why}"))
}
