//! A zone crashes, or is cut off from the other zones while clients still reach it. Two of three zones must be enough.

use crate::long::HeavyLoad;
use crate::{PROGRAM, REPORT_FOLDER, new_cluster};
use model::Role;
use ouro_tests::client::wait_until;
use ouro_tests::cluster_load::{ClusterLoad, REQUEST_PAUSE};
use ouro_tests::load_balancer::LoadBalancer;
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster, ProcessMember};
use ouro_tests::zone_networks::{self, ZoneNetworks};
use std::time::Duration;

/// One ingester, distributor and querier in each of three zones.
pub const ZONE_ROLES: &[(Role, usize)] = &[(Role::Ingester, 3), (Role::Distributor, 3), (Role::Querier, 3)];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_zone_crashes_and_returns() {
    let cluster = new_cluster(ClusterSpec { roles: ZONE_ROLES, ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let mut load = ClusterLoad::start(REPORT_FOLDER, "zone-dies", &cluster).await;
    load.begin_fault("all of zone b is killed");
    let names = cluster.names_in_zone("b");
    assert_eq!(names.len(), 3, "{names:?}");
    let dead: Vec<_> = names.iter().map(|name| running.remove(name).expect("it runs")).collect();
    dead.into_iter().for_each(|process| drop(process.kill()));
    load.wait_recovered().await;
    load.begin_fault("zone b comes back");
    names.iter().for_each(|name| cluster.start(&mut running, name));
    cluster.wait_settled(3).await;
    load.wait_recovered().await;
    load.finish().await;
}

/// Which packets between a zone and the others are dropped.
#[derive(Debug, Clone, Copy)]
enum LostPackets {
    Both,
    /// Those from the zone to the others.
    From,
    /// Those from the others to the zone.
    To,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_zone_is_cut_off() {
    zone_networks::run_in_namespaces(
        "zone_outage::a_zone_is_cut_off",
        cut_off_zones("zone-cut-off", Duration::from_secs(1), |_| HeavyLoad::none()),
    )
    .await;
}

/// Cuts off the zone of a leader, in both directions and in each one. Clients of the other zones must not be affected.
/// Requests of clients inside the zone may fail, but none may be acked and lost, or answered without the rows that were
/// written outside.
pub async fn cut_off_zones(name: &str, length: Duration, heavy: impl FnOnce(&ProcessCluster) -> HeavyLoad) {
    // With one shard of each signal, a stale leader could answer whole queries by itself, if it did not confirm its
    // lead first.
    let mut role_settings = Role::ALL.map(|role| (role, "access.mode = 'open'\n")).to_vec();
    role_settings.push((Role::Ingester, "shards = {logs = 1, metrics = 1}\n"));
    let role_settings = &role_settings;
    let cluster = ProcessCluster::new(
        PROGRAM,
        ClusterSpec { roles: ZONE_ROLES, role_settings, zones: Some(ZoneNetworks::new(3)), ..ClusterSpec::default() },
    );
    let _running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let heavy = heavy(&cluster);
    let mut outside = ClusterLoad::start(REPORT_FOLDER, name, &cluster).await;
    let zones = cluster.zones();
    for (lost, what) in [
        (LostPackets::Both, "a leader's zone is cut off"),
        (LostPackets::From, "packets from a leader's zone are lost"),
        (LostPackets::To, "packets to a leader's zone are lost"),
    ] {
        let zone = &cluster.member(&find_leader(&cluster).await).zone;
        for name in cluster.names_in_zone(zone) {
            outside.distributors.withdraw(&name).await;
            outside.queriers.withdraw(&name).await;
        }
        let inside_members = |role| {
            LoadBalancer::new(
                cluster
                    .members_of(role)
                    .filter(|member| member.zone == *zone)
                    .map(ProcessMember::name_and_url)
                    .collect(),
            )
        };
        outside.add_unmeasured_readers(inside_members(Role::Querier));
        let inner = format!("{name}-inside-{lost:?}").to_lowercase();
        let mut inside = ClusterLoad::start_through(
            REPORT_FOLDER,
            &inner,
            REQUEST_PAUSE,
            inside_members(Role::Distributor),
            inside_members(Role::Querier),
        )
        .await;
        outside.begin_fault(what);
        inside.begin_fault(&format!("{what} for {} s, then restored", length.as_secs()));
        if matches!(lost, LostPackets::Both | LostPackets::From) {
            zones.drop_packets_from(zone);
        }
        if matches!(lost, LostPackets::Both | LostPackets::To) {
            zones.drop_packets_to(zone);
        }
        outside.wait_recovered().await;
        tokio::time::sleep(length).await;
        outside.begin_fault(&format!("{what}: restored"));
        zones.restore_packets();
        inside.wait_recovered().await;
        inside.finish().await;
        cluster.wait_settled(3).await;
        outside.wait_recovered().await;
        for name in cluster.names_in_zone(zone) {
            outside.distributors.restore(&name).await;
            outside.queriers.restore(&name).await;
        }
    }
    heavy.finish().await;
    outside.finish().await;
}

/// Returns the member that leads the shard of logs.
async fn find_leader(cluster: &ProcessCluster) -> String {
    let mut found = None;
    wait_until("the shard of logs has a leader", async || {
        let ring = cluster.fetch_ring().await;
        let groups = ring["groups"].as_array().expect("groups");
        let group = groups.iter().find(|group| group["name"] == "logs-0");
        found = group.and_then(|group| group["leader"].as_str()).map(str::to_owned);
        found.is_some()
    })
    .await;
    found.expect("a leader")
}
