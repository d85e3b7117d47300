//! Decides which ingesters should hold each shard: consistent hashing with bounded load.
//!
//! A replica stays where it is while its ingester does. A missing one goes to the first ingester, clockwise on the ring
//! from the shard's hash, that is in a zone with the fewest replicas of the shard and has the least load there. The
//! ring alone would be too uneven, because an ingester holds only a few shards.
//!
//! A move is not stored. It begins when the table lists one ingester too many for a shard, and every later plan finds
//! the replica that must go: the one in the most crowded zone, on the ingester with the most load.

use crate::placement::disk_health::DiskHealth;
use crate::placement::shard_loads::ShardLoads;
use crate::placement::table::PlacementTable;
use crate::ring::{HashRing, RingMember};
use model::{GroupId, ShardId};
use std::cell::OnceCell;
use std::cmp::Reverse;
use std::collections::BTreeMap;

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
    pub disk: DiskHealth,
}

impl PlacementIngester {
    /// Whether it responds and is not about to stop.
    pub(crate) fn is_available(&self) -> bool {
        self.alive && !self.draining
    }

    /// Whether balancing may give it more leaderships.
    pub(crate) fn takes_leaders(&self) -> bool {
        self.is_available() && self.disk == DiskHealth::Healthy
    }
}

/// Returns the first voters of new groups, in order of preference. The replicas in `table` count as load.
pub fn select_first_voters(
    table: &PlacementTable,
    ingesters: &[PlacementIngester],
    groups: &[GroupId],
    replicas: usize,
) -> Vec<(GroupId, Vec<u64>)> {
    let mut targets = TargetNodes::from_table(table, ingesters, replicas);
    for shard in groups.iter().filter_map(|group| ShardId::from_group(*group)) {
        targets.add_missing_replicas(shard);
    }
    groups.iter().map(|group| (*group, targets.nodes(*group))).collect()
}

/// The ingesters that should hold each shard.
pub(crate) struct TargetNodes<'a> {
    /// One node for each name that may hold replicas, sorted by name. The other fields have positions in this list.
    members: Vec<&'a PlacementIngester>,
    holders: BTreeMap<ShardId, Vec<usize>>,
    loads: ShardLoads,
    replicas: usize,
    /// Built only if a replica needs a new place.
    ring: OnceCell<HashRing>,
}

impl<'a> TargetNodes<'a> {
    /// Gives each shard of the table its number of replicas, in as many zones as possible. `is_voter` tells whether a
    /// node votes in a group already.
    pub(crate) fn select(
        table: &PlacementTable,
        ingesters: &'a [PlacementIngester],
        replicas: usize,
        is_voter: impl Fn(GroupId, u64) -> bool,
    ) -> TargetNodes<'a> {
        let mut targets = TargetNodes::from_table(table, ingesters, replicas);
        let shards: Vec<ShardId> = targets.holders.keys().copied().collect();
        for shard in &shards {
            targets.add_missing_replicas(*shard);
            targets.add_replica_in_emptier_zone(*shard);
        }
        for shard in shards {
            targets.remove_surplus_replicas(shard, |node| is_voter(shard.group(), node));
        }
        targets
    }

    /// Replicas belong to names, so an ingester that returns without its disk gets the same shards.
    fn from_table(table: &PlacementTable, ingesters: &'a [PlacementIngester], replicas: usize) -> TargetNodes<'a> {
        let members = staying_members(ingesters);
        let positions: BTreeMap<u64, usize> =
            ingesters.iter().filter_map(|ingester| Some((ingester.id, find_name(&members, &ingester.name)?))).collect();
        let loads = ShardLoads::new(members.len());
        let mut targets = TargetNodes { members, holders: BTreeMap::new(), loads, replicas, ring: OnceCell::new() };
        for (group, placed) in table.groups() {
            let Some(shard) = ShardId::from_group(group) else { continue };
            targets.holders.insert(shard, Vec::new());
            for member in placed.nodes.iter().filter_map(|node| positions.get(node)) {
                if !targets.holders(shard).contains(member) {
                    targets.add(shard, *member);
                }
            }
        }
        targets
    }

    /// The nodes that should hold a group.
    pub(crate) fn nodes(&self, group: GroupId) -> Vec<u64> {
        let holders = ShardId::from_group(group).map(|shard| self.holders(shard)).unwrap_or_default();
        holders.iter().map(|member| self.members[*member].id).collect()
    }

    /// Moves a replica of one of `groups` from the busiest ingester that can pass one on. Returns the group and its new
    /// node. Nothing moves while an ingester is away or stops, as during a rolling restart.
    pub(crate) fn balance_one(&mut self, groups: &[GroupId]) -> Option<(GroupId, u64)> {
        if !self.members.iter().all(|member| member.is_available()) {
            return None;
        }
        let shards = groups.iter().filter_map(|group| ShardId::from_group(*group));
        let mut replicas: Vec<(ShardId, usize)> =
            shards.flat_map(|shard| self.holders(shard).iter().map(move |member| (shard, *member))).collect();
        let lightest = self.loads.find_lightest(0..self.members.len());
        replicas.retain(|(shard, from)| {
            lightest.get(shard.signal).is_some_and(|to| self.loads.is_move_useful(*from, *to, shard.signal))
        });
        replicas.sort_by_cached_key(|(shard, member)| Reverse(self.loads.get(*member, shard.signal)));
        let (shard, from, to) =
            replicas.into_iter().find_map(|(shard, from)| Some((shard, from, self.find_receiver(shard, from)?)))?;
        self.remove(shard, from);
        self.add(shard, to);
        Some((shard.group(), self.members[to].id))
    }

    /// Finds an ingester with less load that can replace `from` without bringing replicas into fewer zones.
    fn find_receiver(&self, shard: ShardId, from: usize) -> Option<usize> {
        let keeps_zones = |to: usize| {
            self.members[to].zone == self.members[from].zone
                || self.count_in_zone(shard, to) < self.count_in_zone(shard, from)
        };
        self.find_best(shard, |to| {
            let is_suitable = self.loads.is_move_useful(from, to, shard.signal) && keeps_zones(to);
            is_suitable.then(|| self.loads.get(to, shard.signal))
        })
    }

    fn add_missing_replicas(&mut self, shard: ShardId) {
        while self.holders(shard).len() < self.replicas {
            let cost = |member: usize| {
                let is_unavailable = !self.members[member].is_available();
                Some((self.count_in_zone(shard, member), is_unavailable, self.loads.get(member, shard.signal)))
            };
            let Some(member) = self.find_best(shard, cost) else { return };
            self.add(shard, member);
        }
    }

    /// Begins a move if a zone has at least two replicas more than another, as after the return of a lost zone.
    fn add_replica_in_emptier_zone(&mut self, shard: ShardId) {
        let holders = self.holders(shard);
        let most = holders.iter().map(|member| self.count_in_zone(shard, *member)).max().unwrap_or(0);
        if most < 2 || holders.len() > self.replicas {
            return;
        }
        let cost = |member: usize| {
            let in_zone = self.count_in_zone(shard, member);
            let is_suitable = in_zone + 2 <= most && self.members[member].is_available();
            is_suitable.then(|| (in_zone, self.loads.get(member, shard.signal)))
        };
        if let Some(member) = self.find_best(shard, cost) {
            self.add(shard, member);
        }
    }

    /// Among equals, a replica without a vote goes first: it was removed from the group already, or is not worth a copy.
    fn remove_surplus_replicas(&mut self, shard: ShardId, is_voter: impl Fn(u64) -> bool) {
        while self.holders(shard).len() > self.replicas {
            let cost = |member: &usize| {
                let PlacementIngester { id, alive, .. } = *self.members[*member];
                (self.count_in_zone(shard, *member), !alive, self.loads.get(*member, shard.signal), !is_voter(id))
            };
            let Some(member) = self.holders(shard).iter().copied().max_by_key(cost) else { return };
            self.remove(shard, member);
        }
    }

    /// Returns the first member on the ring that lacks the shard and has the lowest cost. `None` rules a member out.
    fn find_best<C: Ord>(&self, shard: ShardId, cost: impl Fn(usize) -> Option<C>) -> Option<usize> {
        let holders = self.holders(shard);
        let cost = |member: usize| cost(member).filter(|_| !holders.contains(&member));
        let lowest = (0..self.members.len()).filter_map(&cost).min()?;
        let ring = self.ring.get_or_init(|| {
            HashRing::new(self.members.iter().map(|i| RingMember { name: i.name.clone(), zone: i.zone.clone() }))
        });
        let mut clockwise = ring.walk(shard.to_string().as_bytes()).filter_map(|name| find_name(&self.members, name));
        clockwise.find(|member| cost(*member).as_ref() == Some(&lowest))
    }

    /// The number of the shard's replicas in the zone of `member`.
    fn count_in_zone(&self, shard: ShardId, member: usize) -> usize {
        let zone = &self.members[member].zone;
        self.holders(shard).iter().filter(|holder| self.members[**holder].zone == *zone).count()
    }

    fn holders(&self, shard: ShardId) -> &[usize] {
        self.holders.get(&shard).map_or(&[], Vec::as_slice)
    }

    fn add(&mut self, shard: ShardId, member: usize) {
        self.holders.entry(shard).or_default().push(member);
        self.loads.add(member, shard.signal);
    }

    fn remove(&mut self, shard: ShardId, member: usize) {
        self.holders.entry(shard).or_default().retain(|holder| *holder != member);
        self.loads.remove(member, shard.signal);
    }
}

/// The ingesters that are not drained, sorted by name. If two nodes have the same name, the live one is selected.
fn staying_members(ingesters: &[PlacementIngester]) -> Vec<&PlacementIngester> {
    let drained: Vec<&String> = ingesters.iter().filter(|i| i.evicts_replicas).map(|i| &i.name).collect();
    let mut members: Vec<&PlacementIngester> = ingesters.iter().filter(|i| !drained.contains(&&i.name)).collect();
    members.sort_by_key(|member| (&member.name, Reverse((member.alive, member.id))));
    members.dedup_by(|a, b| a.name == b.name);
    members
}

fn find_name(members: &[&PlacementIngester], name: &str) -> Option<usize> {
    members.binary_search_by(|member| member.name.as_str().cmp(name)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Signal;

    fn ingester(id: u64, name: &str, alive: bool) -> PlacementIngester {
        let zone = format!("zone-{}", name.len() % 2);
        PlacementIngester {
            id,
            name: name.into(),
            zone,
            alive,
            draining: false,
            evicts_replicas: false,
            disk: DiskHealth::Healthy,
        }
    }

    #[test]
    fn the_live_node_of_a_name_is_selected() {
        let group = ShardId::new(Signal::Logs, 3).group();
        let all = [ingester(9, "a", false), ingester(2, "a", true), ingester(3, "bb", true)];
        let (_, mut nodes) = select_first_voters(&PlacementTable::default(), &all, &[group], 3).remove(0);
        nodes.sort_unstable();
        assert_eq!(nodes, [2, 3]);
    }
}
