//! Runs five drivers in one process, with channels as the network and paused time.

use model::Role;
use ouro_cluster::{ClusterMember, ClusterSettings, MemberList, Membership, MembershipError};
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// The process at each address.
type DriverNetwork = Arc<Mutex<HashMap<String, Membership>>>;

struct DriverProcess {
    membership: Membership,
    driver: JoinHandle<()>,
}

fn start(network: &DriverNetwork, host: u64, cluster: &str) -> DriverProcess {
    start_as(&format!("m-{host}"), network, host, cluster)
}

fn start_as(name: &str, network: &DriverNetwork, host: u64, cluster: &str) -> DriverProcess {
    let address = format!("127.0.0.{host}:4100");
    let member = ClusterMember {
        id: host,
        name: name.to_owned(),
        role: Role::Ingester,
        zone: "a".to_owned(),
        address: address.clone(),
        version: if name.starts_with("old") { "0.1.0" } else { "0.2.0" }.to_owned(),
        incarnation: 0,
        draining: false,
    };
    let seeds = vec!["127.0.0.1:4100".to_owned(), "127.0.0.2:4100".to_owned()];
    let settings = ClusterSettings { name: cluster.to_owned(), seeds, ..ClusterSettings::default() };
    let (membership, mut driver, mut outgoing) = Membership::new(member, &settings, host).expect("a member");
    if name.starts_with("new") {
        driver.accept_only(|member| member.version != "0.1.0");
    }
    network.lock().expect("no panic").insert(address, membership.clone());
    let network = network.clone();
    tokio::spawn(async move {
        while let Some((to, packet)) = outgoing.recv().await {
            let to = network.lock().expect("no panic").get(&to).cloned();
            if let Some(to) = to {
                to.receive(packet);
            }
        }
    });
    DriverProcess { membership, driver: tokio::spawn(driver.run()) }
}

async fn wait_for_members(process: &DriverProcess, what: &str, holds: impl FnMut(&Arc<MemberList>) -> bool) {
    let mut members = process.membership.members();
    let waited = timeout(Duration::from_secs(60), members.wait_for(holds)).await;
    waited.unwrap_or_else(|_| panic!("{what}")).expect("the driver runs");
}

#[tokio::test(start_paused = true)]
async fn five_members_join_drain_leave_and_return() {
    let network = DriverNetwork::default();
    let mut processes: Vec<DriverProcess> = (1..=5).map(|host| start(&network, host, "ouro")).collect();
    let stranger = start(&network, 6, "other");
    for process in &processes {
        wait_for_members(process, "all join", |members| members.len() == 5).await;
    }

    processes[3].membership.set_draining(true).await.expect("it runs");
    for process in &processes {
        wait_for_members(process, "all know who drains", |m| m.by_name("m-4").is_some_and(|member| member.draining))
            .await;
    }

    let leaver = processes.pop().expect("five");
    leaver.membership.leave().await.expect("it runs");
    leaver.driver.await.expect("it ends by itself");
    assert_eq!(leaver.membership.set_draining(true).await, Err(MembershipError::Left));
    for process in &processes {
        wait_for_members(process, "all see who left", |members| members.len() == 4).await;
    }

    processes[3].membership.set_draining(false).await.expect("it runs");
    for process in &processes {
        wait_for_members(process, "it stays", |m| m.by_name("m-4").is_some_and(|member| !member.draining)).await;
    }
    processes.pop().expect("four").driver.abort();
    for process in &processes {
        wait_for_members(process, "all notice who was killed", |members| members.len() == 3).await;
        let members = process.membership.members().borrow().clone();
        let down: Vec<_> = members.down().iter().map(|lost| (lost.member.name.as_str(), lost.has_left())).collect();
        assert_eq!(down, [("m-4", false), ("m-5", true)]);
    }

    // The same name and address with a new id and no state.
    processes.push(start(&network, 4, "ouro"));
    for process in &processes {
        wait_for_members(process, "it is back", |m| m.len() == 4 && m.by_name("m-4").is_some_and(|m| !m.draining))
            .await;
    }

    assert_eq!(stranger.membership.members().borrow().len(), 1);
    let stats = processes[0].membership.stats();
    assert!(stats.sent > 10 && stats.received > 10 && stats.refused.foreign > 0, "{stats:?}");
    assert_eq!(stats.dropped, 0);
}

#[tokio::test(start_paused = true)]
async fn a_name_conflict_is_noticed_by_the_loser() {
    let network = DriverNetwork::default();
    let twins = [1, 2].map(|host| start_as("m", &network, host, "ouro"));
    let me = |host: u64| (host, format!("127.0.0.{host}:4100"));
    let yields = |of: usize| {
        let (id, address) = me(of as u64 + 1);
        let rival = me(2 - of as u64).1;
        let twin = &twins[of];
        let name = "m".to_owned();
        let zone = "a".to_owned();
        let version = "0.1.0".to_owned();
        let member =
            ClusterMember { id, name, role: Role::Ingester, zone, address, version, incarnation: 0, draining: false };
        let told = move |m: &Arc<MemberList>| m.rival_of(&member).is_some_and(|held| held.address == rival);
        async move { wait_for_members(twin, "one knows", told).await }
    };
    tokio::select! {
        () = yields(0) => {}
        () = yields(1) => {}
    }
}

#[tokio::test(start_paused = true)]
async fn a_driver_ends_without_handles() {
    let network = DriverNetwork::default();
    let process = start(&network, 1, "ouro");
    network.lock().expect("no panic").clear();
    let DriverProcess { membership, driver } = process;
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(!driver.is_finished());
    drop(membership);
    timeout(Duration::from_secs(1), driver).await.expect("in time").expect("no panic");
}

#[tokio::test(start_paused = true)]
async fn an_unsupported_member_is_refused_for_as_long_as_it_runs() {
    // The old member is a seed in the first case, and has only new seeds in the second.
    for (old_host, new_hosts) in [(1, [3, 2]), (3, [1, 2])] {
        let network = DriverNetwork::default();
        let old = start_as("old", &network, old_host, "ouro");
        let new = new_hosts.map(|host| start_as(&format!("new-{host}"), &network, host, "ouro"));
        let is_refused = |members: &Arc<MemberList>| members.len() == 2 && members.unsupported().len() == 1;
        wait_for_members(&new[0], "it is refused", is_refused).await;
        let mut members = new[0].membership.members();
        assert!(timeout(Duration::from_mins(20), members.wait_for(|members| !is_refused(members))).await.is_err());

        old.driver.abort();
        tokio::time::sleep(Duration::from_mins(1)).await;
        wait_for_members(&new[0], "it is forgotten", |members| members.unsupported().is_empty()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn unsupported_members_that_have_each_other_stay_refused() {
    let network = DriverNetwork::default();
    let seed = start_as("old-seed", &network, 1, "ouro");
    let _old = [3, 4].map(|host| start_as(&format!("old-{host}"), &network, host, "ouro"));
    wait_for_members(&seed, "they join", |members| members.len() == 3).await;
    seed.driver.abort();

    let new = start_as("new", &network, 1, "ouro");
    wait_for_members(&new, "they are refused", |members| members.unsupported().len() == 2).await;
    let mut members = new.membership.members();
    assert!(
        timeout(Duration::from_mins(20), members.wait_for(|members| members.unsupported().len() < 2)).await.is_err()
    );
}

#[tokio::test(start_paused = true)]
async fn news_of_an_unsupported_member_are_dropped() {
    let network = DriverNetwork::default();
    let between = start(&network, 1, "ouro");
    let _old = start_as("old", &network, 3, "ouro");
    wait_for_members(&between, "the old one joins", |members| members.len() == 2).await;

    let new = start_as("new", &network, 4, "ouro");
    wait_for_members(&new, "it joins", |members| members.len() == 2).await;
    let mut members = new.membership.members();
    assert!(
        timeout(Duration::from_mins(1), members.wait_for(|members| members.by_name("old").is_some())).await.is_err()
    );
}

#[tokio::test(start_paused = true)]
async fn an_unsupported_process_at_the_address_of_a_lost_member_finds_no_cluster() {
    let network = DriverNetwork::default();
    let seed = start_as("new-1", &network, 1, "ouro");
    let lost = start_as("new-3", &network, 3, "ouro");
    wait_for_members(&seed, "it joins", |members| members.len() == 2).await;
    lost.driver.abort();
    wait_for_members(&seed, "it is lost", |members| members.len() == 1).await;

    let old = start_as("old", &network, 3, "ouro");
    let mut members = old.membership.members();
    assert!(timeout(Duration::from_mins(10), members.wait_for(|members| members.len() > 1)).await.is_err());
}
