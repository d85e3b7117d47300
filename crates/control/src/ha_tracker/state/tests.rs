//! Elections, heartbeats, and distributors that follow the changes.

use super::*;
use proptest::prelude::*;

fn elect(elections: &mut ReplicaElections, cluster: &str, replica: &str, seen: u64) -> ElectionReply {
    let tenant = TenantId::anonymous();
    let cluster = cluster.into();
    let replica = replica.into();
    elections.apply(&ElectionCommand::Elect { tenant, cluster, replica, seen, max_clusters: 2 }.encode())
}

fn elected(replica: &str, heartbeat: u64) -> ElectionReply {
    ElectionReply::Elected { elected: ElectedReplica { replica: replica.into(), heartbeat, ..Default::default() } }
}

fn hear(elections: &mut ReplicaElections, cluster: &str, replica: &str) {
    let active = vec![(TenantId::anonymous(), cluster.into(), replica.into())];
    assert_eq!(
        elections.apply(&ElectionCommand::Heartbeat { active, newest_ms: Vec::new() }.encode()),
        ElectionReply::Done
    );
}

#[test]
fn a_replica_stays_elected_while_there_are_signs_of_it() {
    let mut elections = ReplicaElections::default();
    assert_eq!(elect(&mut elections, "c", "a", 0), elected("a", 1));
    assert_eq!(elect(&mut elections, "c", "b", 0), elected("a", 1), "the first one stays");
    hear(&mut elections, "c", "b");
    hear(&mut elections, "other", "a");
    assert_eq!(elect(&mut elections, "c", "b", 7), elected("a", 1), "of no heartbeat that ever was");
    hear(&mut elections, "c", "a");
    assert_eq!(elect(&mut elections, "c", "b", 1), elected("a", 2), "it had a heartbeat since");
    assert_eq!(elect(&mut elections, "c", "b", 2), elected("b", 3));
    assert_eq!(elect(&mut elections, "c", "a", 2), elected("b", 3));
}

#[test]
fn the_next_replica_follows_the_newest_sample_once_all_members_can_agree_on_it() {
    for (features, want) in [(FeatureVersion::ELECTED_TIMES, Some(90)), (FeatureVersion::DOCUMENTS, None)] {
        let mut elections = ReplicaElections::default();
        elect(&mut elections, "c", "a", 0);
        for time in [90, 80] {
            let active = vec![(TenantId::anonymous(), "c".into(), "a".into())];
            elections.apply_at(&ElectionCommand::Heartbeat { active, newest_ms: vec![Some(time)] }.encode(), features);
        }
        let ElectionReply::Elected { elected } = elect(&mut elections, "c", "b", 3) else { panic!("not elected") };
        assert_eq!((&*elected.replica, elected.former_until_ms), ("b", want));
    }
}

#[test]
fn clusters_are_limited_and_silent_ones_are_removed() {
    let mut elections = ReplicaElections::default();
    elect(&mut elections, "c", "a", 0);
    elect(&mut elections, "d", "a", 0);
    assert_eq!(elect(&mut elections, "e", "a", 0), ElectionReply::Full { clusters: 2, limit: 2 });
    let silent =
        |heartbeat| ElectionCommand::Forget { silent: vec![(TenantId::anonymous(), "c".into(), heartbeat)] }.encode();
    hear(&mut elections, "c", "a");
    assert_eq!(elections.apply(&silent(1)), ElectionReply::Done);
    assert_eq!(elections.cluster_count(), 2, "it had a heartbeat since");
    elections.apply(&silent(3));
    assert_eq!(elections.cluster_count(), 1);
    assert_eq!(elect(&mut elections, "e", "a", 0), elected("a", 5));
    assert!(matches!(elect(&mut elections, &"x".repeat(513), "a", 0), ElectionReply::Refused { .. }));
    assert!(matches!(elections.apply(b"{"), ElectionReply::Refused { .. }));
}

proptest! {
    /// A distributor that applies the changes has the complete state, no matter how rarely it asks.
    #[test]
    fn changes_lead_to_the_complete_state(
        steps in prop::collection::vec((0u8..4, 0u8..4, 0u8..3, any::<bool>()), 1..60)
    ) {
        let mut elections = ReplicaElections::default();
        let mut followed = BTreeMap::new();
        let mut known = 0;
        for (what, cluster, replica, look) in steps {
            let tenant = TenantId::anonymous();
            let cluster = format!("c{cluster}");
            let own = elections.tenants.get(&tenant).and_then(|own| own.get(&cluster));
            let heartbeat = own.map_or(0, |elected| elected.heartbeat);
            let replica = format!("r{replica}");
            let command = match what {
                0 | 1 => ElectionCommand::Elect { tenant, cluster, replica, seen: heartbeat, max_clusters: 3 },
                2 => ElectionCommand::Heartbeat { active: vec![(tenant, cluster, replica)], newest_ms: vec![Some(7)] },
                _ => ElectionCommand::Forget { silent: vec![(tenant, cluster, heartbeat)] },
            };
            elections.apply(&command.encode());
            if look {
                let changes = elections.elected_since(known);
                if changes.whole {
                    followed.clear();
                }
                known = changes.version;
                followed.extend(changes.elected.into_iter().map(|(_, cluster, elected)| (cluster, elected)));
                let now = elections.tenants.get(&TenantId::anonymous()).cloned().unwrap_or_default();
                prop_assert_eq!(&followed, &now);
            }
        }
        let text = serde_json::to_vec(&elections).expect("writes");
        prop_assert_eq!(serde_json::from_slice::<ReplicaElections>(&text).expect("reads"), elections);
    }

    #[test]
    fn any_command_is_answered(bytes: Vec<u8>) {
        let mut elections = ReplicaElections::default();
        let is_refused = matches!(elections.apply(&bytes), ElectionReply::Refused { .. });
        prop_assert!(is_refused);
    }
}
