//! Tests of replica elections with several distributors, with paused time.

use super::*;
use futures::stream::{self, BoxStream, StreamExt};
use mesh::control_client::SharedPart;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use tenancy::{LimitOverrides, TenantLimits};
use tokio::sync::watch;
use tokio::time::advance;
use tonic::{Request, Response, Status};
use transport::v1::control_plane_server::{ControlPlane, ControlPlaneServer};
use transport::v1::{CommitPartRequest, CommitReply, WatchEnd, WatchReply, WatchRequest};

/// A control group in memory that can be made unavailable.
#[derive(Clone)]
struct TestControlGroup {
    state: watch::Sender<(ReplicaElections, bool)>,
    commands: Arc<AtomicU32>,
}

#[tonic::async_trait]
impl ControlPlane for TestControlGroup {
    type WatchStream = BoxStream<'static, Result<WatchReply, Status>>;

    async fn commit(&self, request: Request<CommitPartRequest>) -> Result<Response<CommitReply>, Status> {
        self.commands.fetch_add(1, Ordering::Relaxed);
        if self.state.borrow().1 {
            return Err(Status::unavailable("nobody leads"));
        }
        let mut reply = Vec::new();
        self.state.send_modify(|(state, _)| reply = state.apply(&request.into_inner().command).encode());
        Ok(Response::new(CommitReply { reply: reply.into() }))
    }

    async fn watch(&self, request: Request<WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let known = request.into_inner().known_version;
        let mut state = self.state.subscribe();
        let _ = timeout(Duration::from_secs(10), state.wait_for(|(state, _)| state.version() > known)).await;

        let reply = WatchReply { end: Some(WatchEnd::default()), ..WatchReply::default() };
        let mut response = Response::new(stream::iter([Ok(reply)]).boxed());
        response.extensions_mut().insert(SharedPart(Arc::new(state.borrow().0.clone())));
        Ok(response)
    }
}

impl TestControlGroup {
    fn new() -> TestControlGroup {
        TestControlGroup { state: watch::Sender::default(), commands: Arc::default() }
    }

    fn set_unavailable(&self, away: bool) {
        self.state.send_modify(|state| state.1 = away);
    }

    fn commands(&self) -> u32 {
        self.commands.swap(0, Ordering::Relaxed)
    }

    /// Starts a distributor's elector that follows this group.
    fn start_elector(&self) -> Arc<ReplicaElector> {
        let link = transport::link::in_memory(ControlPlaneServer::new(self.clone()));
        let elector = Arc::new(ReplicaElector::new(link));
        let follows = elector.clone();
        tokio::spawn(async move {
            let limits =
                LimitTable::new(&LimitOverrides::new(TenantLimits { ha: ha_settings(), ..TenantLimits::default() }));
            follows.follow_elections(&limits).await;
        });
        elector
    }
}

fn ha_settings() -> HaSettings {
    HaSettings { enabled: true, max_clusters: 2, ..HaSettings::default() }
}

/// Whether a push of this replica is stored.
async fn push(elector: &ReplicaElector, cluster: &str, replica: &str) -> Result<bool, String> {
    let from = HaReplica { cluster: cluster.into(), replica: replica.into(), newest_ms: None };
    match elector.decide(&TenantId::anonymous(), &from, &ha_settings()).await.map_err(|error| error.to_string())? {
        ReplicaDecision::Store { .. } => Ok(true),
        ReplicaDecision::Deduplicate { .. } => Ok(false),
        ReplicaDecision::Refuse { why } => Err(why),
    }
}

/// Advances the time in steps, so that all tasks run.
async fn advance_time(time: Duration) {
    for _ in 0..time.as_millis() / 250 {
        advance(Duration::from_millis(250)).await;
        for _ in 0..20 {
            tokio::task::yield_now().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn another_replica_is_elected_after_the_failover() {
    let group = TestControlGroup::new();
    let one = group.start_elector();
    assert_eq!(push(&one, "c", "a").await, Ok(true));
    assert_eq!(push(&one, "c", "b").await, Ok(false));
    for _ in 0..10 {
        advance_time(Duration::from_secs(10)).await;
        assert_eq!((push(&one, "c", "a").await, push(&one, "c", "b").await), (Ok(true), Ok(false)));
    }
    advance_time(Duration::from_secs(29)).await;
    assert_eq!(push(&one, "c", "b").await, Ok(false), "not yet");
    advance_time(Duration::from_secs(12)).await; // a heartbeat may be late by a third of the failover
    assert_eq!((push(&one, "c", "b").await, push(&one, "c", "a").await), (Ok(true), Ok(false)));
    assert!(group.commands() < 20, "most pushes need no command");
    for _ in 0..1000 {
        assert_eq!(push(&one, "c", "b").await, Ok(true));
    }
    assert_eq!(group.commands(), 0);
}

#[tokio::test(start_paused = true)]
async fn distributors_share_heartbeats() {
    let group = TestControlGroup::new();
    let one = group.start_elector();
    let other = group.start_elector();
    assert_eq!(push(&one, "c", "a").await, Ok(true));
    assert_eq!(push(&other, "c", "b").await, Ok(false), "the first push needs a request");
    for _ in 0..30 {
        advance_time(Duration::from_secs(5)).await;
        // Each replica stays connected to its own distributor.
        assert_eq!((push(&one, "c", "a").await, push(&other, "c", "b").await), (Ok(true), Ok(false)));
    }
    let again = group.start_elector();
    assert_eq!(push(&again, "c", "b").await, Ok(false), "a new distributor learns the elected replica");
    advance_time(Duration::from_secs(45)).await;
    assert_eq!(push(&other, "c", "b").await, Ok(true));
    advance_time(Duration::from_secs(1)).await;
    assert_eq!((push(&one, "c", "a").await, push(&again, "c", "b").await), (Ok(false), Ok(true)));
}

#[tokio::test(start_paused = true)]
async fn a_new_replica_is_stored_after_the_samples_that_another_distributor_took() {
    let group = TestControlGroup::new();
    let electors = [group.start_elector(), group.start_elector()];
    let send = async |elector: usize, replica: &str, time: i64| {
        let from = HaReplica { cluster: "c".into(), replica: replica.into(), newest_ms: Some(time) };
        electors[elector].decide(&TenantId::anonymous(), &from, &ha_settings()).await.expect("a decision")
    };
    for time in [15_000, 30_000, 45_000] {
        assert_eq!(send(0, "a", time).await, ReplicaDecision::Store { after_ms: None });
        assert_eq!(send(1, "b", 0).await, ReplicaDecision::Deduplicate { elected: "a".into() });
        advance_time(Duration::from_secs(4)).await;
    }
    advance_time(Duration::from_secs(45)).await;
    assert_eq!(send(1, "b", 0).await, ReplicaDecision::Store { after_ms: Some(55_000) });

    for time in (10_000..=80_000).step_by(10_000) {
        assert_eq!(send(1, "b", time).await, ReplicaDecision::Store { after_ms: Some(55_000) }, "{time}");
        advance_time(Duration::from_secs(10)).await;
    }
    assert_eq!(send(1, "b", 0).await, ReplicaDecision::Store { after_ms: None }, "a series with delayed timestamps");
}

#[tokio::test(start_paused = true)]
async fn the_elected_replica_is_stored_without_the_control_group() {
    let group = TestControlGroup::new();
    let one = group.start_elector();
    assert_eq!(push(&one, "c", "a").await, Ok(true));
    group.set_unavailable(true);
    advance_time(Duration::from_secs(20)).await;
    assert_eq!((push(&one, "c", "a").await, push(&one, "c", "b").await), (Ok(true), Ok(false)));
    advance_time(Duration::from_secs(60)).await;
    group.commands();
    for _ in 0..100 {
        let error = push(&one, "c", "b").await.expect_err("nobody can be elected");
        assert!(error.contains("nobody leads") && error.contains("limits.ha"), "{error}");
    }
    assert!(group.commands() < 3, "failures are remembered for a while");
    group.set_unavailable(false);
    advance_time(Duration::from_secs(3)).await;
    assert_eq!(push(&one, "c", "b").await, Ok(true));
}

#[tokio::test(start_paused = true)]
async fn clusters_are_limited_and_expire() {
    let group = TestControlGroup::new();
    let one = group.start_elector();
    assert_eq!((push(&one, "c", "a").await, push(&one, "d", "a").await), (Ok(true), Ok(true)));
    advance_time(Duration::from_secs(1)).await;
    group.commands();
    for cluster in 0..100 {
        let error = push(&one, &format!("e{cluster}"), "a").await.expect_err("too many");
        assert!(error.contains("2 clusters") && error.contains("limits.ha.max_clusters"), "{error}");
    }
    assert_eq!(group.commands(), 0);
    let error = push(&one, &"x".repeat(MAX_NAME_BYTES + 1), "a").await.expect_err("too long");
    assert!(error.contains("512 bytes"), "{error}");
    advance_time(CLUSTER_EXPIRY + Duration::from_secs(30)).await;
    assert_eq!(push(&one, "e", "a").await, Ok(true));
}
