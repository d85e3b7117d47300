//! Spreads the leaders of shards evenly. Leaders hold the heads and answer the queries, so they do most of the work.
//!
//! A busy ingester may share no shard with an idle one. Leadership then passes along a chain, in which each ingester
//! in between takes one shard and gives up another.

use crate::placement::disk_health::DiskHealth;
use crate::placement::plan::{GroupReplicas, PlacementStep};
use crate::placement::shard_loads::ShardLoads;
use crate::placement::target_nodes::PlacementIngester;
use model::{GroupId, ShardId, Signal};
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};

/// A transfer that is possible now, between positions in the list of ingesters.
#[derive(Clone, Copy)]
struct LeaderTransfer {
    shard: ShardId,
    from: usize,
    to: usize,
}

/// Returns transfers that make leadership more even. A new leader replays the shard's log, so each ingester gets at
/// most one.
pub(crate) fn balance_leaders(
    ingesters: &[PlacementIngester],
    found: &BTreeMap<GroupId, GroupReplicas>,
    max_lag: u64,
) -> Vec<PlacementStep> {
    let mut leaders = ShardLeaders::new(ingesters, found, max_lag);
    let mut sources: Vec<(usize, Signal)> = leaders.transfers.keys().copied().collect();
    let lightest = leaders.loads.find_lightest((0..ingesters.len()).filter(|at| ingesters[*at].takes_leaders()));
    sources.retain(|(source, signal)| {
        lightest.get(*signal).is_some_and(|to| leaders.loads.is_move_useful(*source, *to, *signal))
    });
    sources.sort_by_key(|(source, signal)| Reverse(leaders.loads.get(*source, *signal)));
    let mut steps = Vec::new();
    for (source, signal) in sources {
        for LeaderTransfer { shard, from, to } in leaders.find_chain(source, signal) {
            leaders.is_taken[from] = true;
            leaders.is_taken[to] = true;
            let group = shard.group();
            steps.push(PlacementStep::Transfer { group, leader: ingesters[from].id, node: ingesters[to].id });
        }
    }
    steps
}

/// Returns transfers of all groups whose leader has a slow disk. A successor that has a head already is preferred.
pub(crate) fn replace_slow_leaders(
    ingesters: &[PlacementIngester],
    found: &BTreeMap<GroupId, GroupReplicas>,
    max_lag: u64,
) -> Vec<PlacementStep> {
    let by_id: BTreeMap<u64, &PlacementIngester> = ingesters.iter().map(|ingester| (ingester.id, ingester)).collect();
    let is_slow = |node: u64| by_id.get(&node).is_some_and(|ingester| ingester.disk == DiskHealth::Slow);
    let mut leaderships = BTreeMap::<u64, usize>::new();
    found.values().for_each(|state| *leaderships.entry(state.leader).or_default() += 1);

    let mut steps = Vec::new();
    for (group, state) in found.iter().filter(|(_, state)| is_slow(state.leader)) {
        let ready = state.voters.iter().filter(|node| state.has_caught_up(**node, max_lag) && !is_slow(**node));
        let successors = ready.filter_map(|node| by_id.get(node)).filter(|ingester| ingester.is_available());
        let best =
            successors.min_by_key(|i| (i.disk, !state.standbys.contains(&i.id), leaderships.get(&i.id).copied()));
        let Some(successor) = best else { continue };
        *leaderships.entry(successor.id).or_default() += 1;
        steps.push(PlacementStep::Transfer { group: *group, leader: state.leader, node: successor.id });
    }
    steps
}

struct ShardLeaders {
    loads: ShardLoads,
    /// The possible transfers, by leader and signal.
    transfers: BTreeMap<(usize, Signal), Vec<LeaderTransfer>>,
    /// Whether an ingester is part of a chain already.
    is_taken: Vec<bool>,
}

impl ShardLeaders {
    fn new(ingesters: &[PlacementIngester], found: &BTreeMap<GroupId, GroupReplicas>, max_lag: u64) -> ShardLeaders {
        let positions: BTreeMap<u64, usize> = ingesters.iter().enumerate().map(|(at, i)| (i.id, at)).collect();
        let mut loads = ShardLoads::new(ingesters.len());
        let mut transfers = BTreeMap::new();
        for (group, state) in found {
            let Some(shard) = ShardId::from_group(*group) else { continue };
            let Some(&from) = positions.get(&state.leader) else { continue };
            loads.add(from, shard.signal);
            let ready = state.voters.iter().filter(|node| state.has_caught_up(**node, max_lag));
            let successors = ready.filter_map(|node| positions.get(node)).filter(|to| ingesters[**to].takes_leaders());
            let possible: &mut Vec<LeaderTransfer> = transfers.entry((from, shard.signal)).or_default();
            possible.extend(successors.map(|&to| LeaderTransfer { shard, from, to }));
        }
        for ((_, signal), possible) in &mut transfers {
            possible.sort_by_key(|transfer| loads.get(transfer.to, *signal));
        }
        ShardLeaders { loads, transfers, is_taken: vec![false; ingesters.len()] }
    }

    /// Returns the shortest chain from `source` to an ingester with less load, last transfer first; or nothing.
    fn find_chain(&self, source: usize, signal: Signal) -> Vec<LeaderTransfer> {
        if self.is_taken[source] {
            return Vec::new();
        }
        let mut reached_by: Vec<Option<LeaderTransfer>> = vec![None; self.is_taken.len()];
        let mut queue = VecDeque::from([source]);
        while let Some(from) = queue.pop_front() {
            for transfer in self.transfers.get(&(from, signal)).into_iter().flatten() {
                let to = transfer.to;
                if to == source || self.is_taken[to] || reached_by[to].is_some() {
                    continue;
                }
                if self.loads.is_move_useful(source, to, signal) {
                    return std::iter::successors(Some(*transfer), |later| reached_by[later.from]).collect();
                }
                reached_by[to] = Some(*transfer);
                queue.push_back(to);
            }
        }
        Vec::new()
    }
}
