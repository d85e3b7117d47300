//! Maps the members that the ring selects for a group to their current nodes.

use model::{GroupId, ShardId};
use ring::{HashRing, RingMember};

/// An ingester that may hold replicas: it is alive or was until recently.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlacementIngester {
    /// The Raft id. It changes when an ingester loses its disk.
    pub id: u64,
    pub name: String,
    pub zone: String,
    /// Whether it responds.
    pub alive: bool,
    /// Whether it is about to stop. It then takes no leadership.
    pub draining: bool,
    /// Whether an operator drains it. Its replicas and its vote in the control group then move to others.
    pub evicts_replicas: bool,
}

/// Returns the nodes that should hold each group, in order of preference. Selection is by name, so an ingester that
/// returns without its disk gets the same groups.
pub fn select_target_nodes(
    ingesters: &[PlacementIngester],
    groups: &[GroupId],
    replicas: usize,
) -> Vec<(GroupId, Vec<u64>)> {
    let is_evicting = |name: &str| ingesters.iter().any(|i| i.name == name && i.evicts_replicas);
    let staying = ingesters.iter().filter(|i| !is_evicting(&i.name));
    let members = staying.map(|i| RingMember { name: i.name.clone(), zone: i.zone.clone() });
    let ring = HashRing::new(members);
    // If two nodes have the same name, the live one is selected.
    let node_of = |name: &str| {
        let nodes = ingesters.iter().filter(|i| i.name == name);
        nodes.max_by_key(|i| (i.alive, i.id)).map(|i| i.id)
    };
    let nodes = |group: &GroupId| {
        let key = ShardId::from_group(*group).map_or_else(|| group.0.to_string(), |shard| shard.to_string());
        ring.replicas(key.as_bytes(), replicas).into_iter().filter_map(node_of).collect()
    };
    groups.iter().map(|group| (*group, nodes(group))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Signal;

    fn ingester(id: u64, name: &str, alive: bool) -> PlacementIngester {
        let zone = format!("zone-{}", name.len() % 2);
        PlacementIngester { id, name: name.into(), zone, alive, draining: false, evicts_replicas: false }
    }

    #[test]
    fn the_live_node_of_a_name_is_selected() {
        let group = ShardId::new(Signal::Logs, 3).group();
        let all = [ingester(9, "a", false), ingester(2, "a", true), ingester(3, "bb", true)];
        let found = select_target_nodes(&all, &[group], 3);
        let (_, nodes) = &found[0];
        let mut sorted = nodes.clone();
        sorted.sort_unstable();
        assert_eq!(sorted, [2, 3]);
    }
}
