//! Several candidates, a control group that does not answer, and holders that fail, hang, or release the lease.

use super::*;
use control::catalog::Catalog;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tonic::{Request, Response, Status};
use transport::v1::control_plane_server::{ControlPlane, ControlPlaneServer};
use transport::v1::{CommitPartRequest, CommitReply, WatchReply, WatchRequest};

const TTL: Duration = Duration::from_secs(30);

/// A control group that consists of a catalog in memory.
#[derive(Clone, Default)]
struct FakeControlGroup {
    catalog: Arc<Mutex<Catalog>>,
    is_away: Arc<AtomicBool>,
}

#[tonic::async_trait]
impl ControlPlane for FakeControlGroup {
    type WatchStream = futures::stream::Empty<Result<WatchReply, Status>>;

    async fn commit(&self, request: Request<CommitPartRequest>) -> Result<Response<CommitReply>, Status> {
        if self.is_away.load(Ordering::Relaxed) {
            return Err(Status::unavailable("away"));
        }
        let reply = self.catalog.lock().expect("no panic").apply(&request.into_inner().command);
        Ok(Response::new(CommitReply { reply: reply.encode().into() }))
    }

    async fn watch(&self, _: Request<WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        Err(Status::unimplemented("nobody asks"))
    }
}

impl FakeControlGroup {
    async fn wait_for_lease(&self) -> HeldLease {
        let control = ControlGroup::new(transport::link::in_memory(ControlPlaneServer::new(self.clone())));
        super::wait_for_janitor_lease(&control, TTL).await
    }

    fn epoch(&self) -> u64 {
        self.catalog.lock().expect("no panic").maintenance_lease().epoch
    }
}

#[tokio::test(start_paused = true)]
async fn an_expired_lease_goes_to_another_compactor() {
    let group = FakeControlGroup::default();
    let begun = Instant::now();
    let first = group.wait_for_lease().await;
    assert_eq!((first.epoch, begun.elapsed()), (1, Duration::ZERO), "nobody has it: no need to wait");
    // While the first holder renews the lease, the second candidate waits.
    tokio::select! {
        () = first.keep_renewed() => panic!("lost"),
        _ = group.wait_for_lease() => panic!("two have it"),
        () = tokio::time::sleep(TTL * 20) => {}
    }
    first.check_valid().expect("is held");
    let second = group.wait_for_lease().await;
    assert!(first.check_valid().is_err(), "when the second one has it, the first one knows already");
    assert!(matches!(first.renew().await, Err(CompactorError::LeaseLost { epoch: 1 })));
    second.check_valid().expect("is held");
    assert_eq!((second.epoch, group.epoch()), (2, 2));
    first.keep_renewed().await; // returns, because the lease is lost
}

#[tokio::test(start_paused = true)]
async fn a_holder_stops_when_the_control_group_is_unavailable() {
    let group = FakeControlGroup::default();
    let held = group.wait_for_lease().await;
    group.is_away.store(true, Ordering::Relaxed);
    let begun = Instant::now();
    held.keep_renewed().await;
    assert!(held.check_valid().is_err() && begun.elapsed() <= TTL * 2, "{:?}", begun.elapsed());
    // No other compactor held the lease meanwhile, so it can be acquired again with a new epoch.
    group.is_away.store(false, Ordering::Relaxed);
    assert_eq!(group.wait_for_lease().await.epoch, 2);
}

#[tokio::test(start_paused = true)]
async fn a_released_lease_is_available_at_once() {
    let group = FakeControlGroup::default();
    let held = group.wait_for_lease().await;
    held.renew().await.expect("is held");
    held.release().await;
    let begun = Instant::now();
    assert_eq!(group.wait_for_lease().await.epoch, 3);
    assert_eq!(begun.elapsed(), Duration::ZERO);
    held.release().await;
    assert_eq!(group.epoch(), 3, "only its own is given back");
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_lease_stops_work_unless_its_own_commit_has_ended_it() {
    for is_own_commit in [false, true] {
        let held = FakeControlGroup::default().wait_for_lease().await;
        let end = CatalogCommand::Lease(CompactionLease { holder: String::new(), ..held.lease.clone() });
        let work = async {
            let reply = if is_own_commit { held.commit(&end).await } else { held.control.propose(&end).await };
            // A renewal overtakes the reply.
            tokio::time::sleep(TTL).await;
            reply
        };
        assert_eq!(held.run_while_held(work).await.is_ok(), is_own_commit);
    }
}
