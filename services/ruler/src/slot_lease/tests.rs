//! Two rulers that compete for slots, with paused time.

use super::*;
use tonic::{Request, Response, Status};
use transport::v1::control_plane_server::{ControlPlane, ControlPlaneServer};
use transport::v1::{CommitPartRequest, CommitReply, WatchReply, WatchRequest};

/// A control group that never fails.
#[derive(Clone, Default)]
struct FakeRulesService(Arc<Mutex<control::rule_leases::RuleLeases>>);

#[tonic::async_trait]
impl ControlPlane for FakeRulesService {
    type WatchStream = futures::stream::Empty<Result<WatchReply, Status>>;

    async fn commit(&self, request: Request<CommitPartRequest>) -> Result<Response<CommitReply>, Status> {
        let reply = self.0.lock().expect("not poisoned").apply(&request.into_inner().command).encode();
        Ok(Response::new(CommitReply { reply: reply.into() }))
    }

    async fn watch(&self, _: Request<WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        Err(Status::unimplemented("nobody asks"))
    }
}

const LEASE_DURATION: Duration = Duration::from_secs(30);

fn leases_of(group: &FakeRulesService, name: &str, alone: bool) -> SlotLeases {
    let link = transport::link::in_memory(ControlPlaneServer::new(group.clone()));
    SlotLeases::new(RuleLeaseClient::new(link), name.into(), LEASE_DURATION, alone)
}

fn held_slots(leases: &SlotLeases) -> Vec<u32> {
    leases.held().into_keys().collect()
}

#[tokio::test(start_paused = true)]
async fn another_ruler_takes_over_after_the_lease() {
    let group = FakeRulesService::default();
    let mut one = leases_of(&group, "one", false);
    let mut other = leases_of(&group, "other", false);
    let all = BTreeSet::from([0, 1]);
    let none = BTreeSet::new();
    one.renew(&all, &[]).await.expect("beats");
    other.renew(&all, &[]).await.expect("beats");
    assert_eq!((held_slots(&one), held_slots(&other)), (vec![0, 1], vec![]));
    let lease = one.held()[&0].clone();
    lease.save_checkpoint((TenantId::anonymous(), "g".into()), Some("firing".into())).await.expect("saved");
    // It renews its leases, so the other one gets none.
    for _ in 0..6 {
        tokio::time::advance(LEASE_DURATION / 3).await;
        one.renew(&all, &[]).await.expect("beats");
        other.renew(&all, &[]).await.expect("beats");
    }
    assert_eq!((held_slots(&one), held_slots(&other)), (vec![0, 1], vec![]));
    // It stops: its own lease ends before the other ruler gets the slots.
    tokio::time::advance(LEASE_DURATION - Duration::from_millis(1)).await;
    assert!(lease.check().is_ok());
    other.renew(&all, &[]).await.expect("beats");
    assert_eq!(held_slots(&other), [0u32; 0], "not yet");
    tokio::time::advance(Duration::from_millis(1)).await;
    assert!(matches!(lease.check(), Err(RulerError::LeaseLost)));
    other.renew(&all, &[]).await.expect("beats");
    assert_eq!(held_slots(&other), [0, 1]);
    let checkpoints = other.held()[&0].load_checkpoints().await.expect("checkpoints");
    assert_eq!(checkpoints[&(TenantId::anonymous(), "g".to_owned())].as_ref(), "firing");
    // It continues, without the slots, and cannot save anything.
    let saved = lease.save_checkpoint((TenantId::anonymous(), "g".into()), None).await;
    assert!(matches!(saved, Err(RulerError::LeaseLost)));
    one.renew(&none, &[]).await.expect("beats");
    assert_eq!(held_slots(&one), [0u32; 0]);
    assert!(lease.check().is_err());
}

#[tokio::test(start_paused = true)]
async fn released_slots_are_available_immediately() {
    let group = FakeRulesService::default();
    let mut one = leases_of(&group, "one", false);
    let mut other = leases_of(&group, "other", false);
    one.renew(&BTreeSet::from([0, 1]), &[]).await.expect("beats");
    one.renew(&BTreeSet::from([0]), &[1]).await.expect("beats");
    other.renew(&BTreeSet::from([1]), &[]).await.expect("beats");
    assert_eq!((held_slots(&one), held_slots(&other)), (vec![0], vec![1]));
    one.release_all().await;
    other.renew(&BTreeSet::from([0, 1]), &[]).await.expect("beats");
    assert_eq!((held_slots(&one), held_slots(&other)), (vec![], vec![0, 1]));
}

#[tokio::test(start_paused = true)]
async fn a_single_ruler_does_not_wait_after_a_restart() {
    let group = FakeRulesService::default();
    let all = BTreeSet::from([0]);
    let mut before = leases_of(&group, "before", true);
    before.renew(&all, &[]).await.expect("beats");
    let mut after = leases_of(&group, "after", true);
    after.renew(&all, &[]).await.expect("beats");
    after.renew(&all, &[]).await.expect("beats");
    assert_eq!(held_slots(&after), [0]);
    assert!(before.held()[&0].save_checkpoint((TenantId::anonymous(), "g".into()), None).await.is_err());
}
