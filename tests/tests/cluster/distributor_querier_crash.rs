//! A querier and a distributor crash: only requests in flight to them fail, and succeed when they are retried.

use crate::{REPORT_FOLDER, new_cluster};
use model::Role;
use ouro_tests::cluster_load::{ClusterLoad, REQUEST_PAUSE};
use ouro_tests::process_cluster::ClusterSpec;

const CLUSTER_ROLES: &[(Role, usize)] = &[(Role::Ingester, 3), (Role::Distributor, 2), (Role::Querier, 2)];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_requests_to_crashed_members_fail() {
    let cluster = new_cluster(ClusterSpec { roles: CLUSTER_ROLES, ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    // This load uses only the members that do not crash.
    let others = [Role::Distributor, Role::Querier].map(|role| cluster.load_balancer(role));
    let victims = ["distributor-1", "querier-1"];
    for (balancer, victim) in others.iter().zip(victims) {
        balancer.withdraw(victim).await;
    }
    let [distributors, queriers] = others;
    let mut unaffected =
        ClusterLoad::start_through(REPORT_FOLDER, "members-crash-unaffected", REQUEST_PAUSE, distributors, queriers)
            .await;
    let mut load = ClusterLoad::start(REPORT_FOLDER, "members-crash", &cluster).await;
    for victim in victims {
        for load in [&mut load, &mut unaffected] {
            load.begin_fault(&format!("{victim} is killed"));
        }
        running.remove(victim).expect("it runs").kill();
        load.wait_recovered().await;
        unaffected.wait_recovered().await;
    }
    unaffected.finish().await.assert_none();
    for victim in victims {
        cluster.start(&mut running, victim);
        cluster.wait_ready(victim).await;
    }
    let failed = load.finish().await;
    // These requests were in flight, or were sent before the load balancer noticed the crash.
    for text in failed.pushes.iter().chain(&failed.queries) {
        assert!(text.contains("ConnectionLost("), "{text}");
    }
}
