//! Spreads the leaders of shards evenly. Leaders hold the heads and answer the queries, so they do most of the work.
//!
//! The load of shards decides first. Their number is then made even as far as that keeps the load so.
//!
//! A busy ingester may share no shard with an idle one. Leadership then passes along a chain, in which each ingester
//! in between takes one shard and gives up another.

use crate::placement::disk_health::DiskHealth;
use crate::placement::plan::{GroupReplicas, PlacementStep};
use crate::placement::shard_loads::ShardLoads;
use crate::placement::target_nodes::PlacementIngester;
use model::{GroupId, ShardId, Signal};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A transfer costs a replay, so an ingester with less load is not relieved. In bytes per second.
const MIN_RELIEVED_LOAD: u64 = 2 << 20;
/// A shard with less load moves only to make the numbers even.
const MIN_BUSY_LOAD: u64 = 512 << 10;
/// Loads fluctuate, so a transfer must lower the highest load of its ingesters by this fraction of the moved one.
const MIN_GAIN_DIVISOR: u64 = 2;
/// A transfer for even numbers may raise it by this fraction. It is less, so no transfer undoes another.
const MAX_LOSS_DIVISOR: u64 = 4;

/// A transfer that is possible now, between positions in the list of ingesters.
#[derive(Clone, Copy)]
struct LeaderTransfer {
    shard: ShardId,
    from: usize,
    to: usize,
    load: u64,
}

/// Returns transfers that make leadership more even. A new leader replays the shard's log, so each ingester gets at
/// most one.
pub(crate) fn balance_leaders(
    ingesters: &[PlacementIngester],
    found: &BTreeMap<GroupId, GroupReplicas>,
    max_lag: u64,
) -> Vec<PlacementStep> {
    let mut leaders = ShardLeaders::new(ingesters, found, max_lag);
    let mut transfers = leaders.even_out_loads();
    if transfers.is_empty() {
        transfers = leaders.even_out_numbers(ingesters);
    }
    let steps = transfers.into_iter().map(|LeaderTransfer { shard, from, to, .. }| PlacementStep::Transfer {
        group: shard.group(),
        leader: ingesters[from].id,
        node: ingesters[to].id,
    });
    steps.collect()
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
    numbers: ShardLoads,
    /// The sum of the loads of each ingester's shards.
    loads: Vec<u64>,
    /// The possible transfers, by leader.
    transfers: Vec<Vec<LeaderTransfer>>,
    /// Whether an ingester is part of a chain already.
    is_taken: Vec<bool>,
}

impl ShardLeaders {
    fn new(ingesters: &[PlacementIngester], found: &BTreeMap<GroupId, GroupReplicas>, max_lag: u64) -> ShardLeaders {
        let positions: BTreeMap<u64, usize> = ingesters.iter().enumerate().map(|(at, i)| (i.id, at)).collect();
        let mut numbers = ShardLoads::new(ingesters.len());
        let mut loads = vec![0; ingesters.len()];
        let mut transfers = vec![Vec::new(); ingesters.len()];
        for (group, state) in found {
            let Some(shard) = ShardId::from_group(*group) else { continue };
            let Some(&from) = positions.get(&state.leader) else { continue };
            numbers.add(from, shard.signal);
            loads[from] += state.load;
            let ready = state.voters.iter().filter(|node| state.has_caught_up(**node, max_lag));
            let successors = ready.filter_map(|node| positions.get(node)).filter(|to| ingesters[**to].takes_leaders());
            transfers[from].extend(successors.map(|&to| LeaderTransfer { shard, from, to, load: state.load }));
        }
        ShardLeaders { numbers, loads, transfers, is_taken: vec![false; ingesters.len()] }
    }

    fn even_out_loads(&mut self) -> Vec<LeaderTransfer> {
        for possible in &mut self.transfers {
            possible.sort_by_key(|transfer| (self.loads[transfer.to], Reverse(transfer.load)));
        }
        let mut sources = Vec::from_iter((0..self.loads.len()).filter(|at| self.loads[*at] >= MIN_RELIEVED_LOAD));
        sources.sort_by_key(|source| Reverse(self.loads[*source]));

        let mut planned = Vec::new();
        for source in sources {
            let has_room = |arrival: &LeaderTransfer, given_up: u64| {
                let load = self.loads[arrival.to] + arrival.load - given_up;
                load + arrival.load / MIN_GAIN_DIVISOR <= self.loads[source]
            };
            let may_follow = |arrival: Option<&LeaderTransfer>, next: &LeaderTransfer| {
                next.load >= MIN_BUSY_LOAD && arrival.is_none_or(|arrival| has_room(arrival, next.load))
            };
            let chain = self.find_chain(source, may_follow, |last| has_room(last, 0));
            planned.extend(self.take_ingesters(chain));
        }
        planned
    }

    fn even_out_numbers(&mut self, ingesters: &[PlacementIngester]) -> Vec<LeaderTransfer> {
        for possible in &mut self.transfers {
            possible.sort_by_key(|transfer| (self.numbers.get(transfer.to, transfer.shard.signal), transfer.load));
        }
        let lightest = self.numbers.find_lightest((0..ingesters.len()).filter(|at| ingesters[*at].takes_leaders()));
        let all = self.transfers.iter().flatten().map(|transfer| (transfer.from, transfer.shard.signal));
        let mut sources = Vec::from_iter(BTreeSet::<(usize, Signal)>::from_iter(all));
        sources.retain(|(source, signal)| {
            lightest.get(*signal).is_some_and(|to| self.numbers.is_move_useful(*source, *to, *signal))
        });
        sources.sort_by_key(|(source, signal)| Reverse(self.numbers.get(*source, *signal)));

        let mut planned = Vec::new();
        for (source, signal) in sources {
            let may_follow = |_: Option<&LeaderTransfer>, next: &LeaderTransfer| {
                next.shard.signal == signal && self.keeps_loads_even(next)
            };
            let chain =
                self.find_chain(source, may_follow, |last| self.numbers.is_move_useful(source, last.to, signal));
            planned.extend(self.take_ingesters(chain));
        }
        planned
    }

    fn keeps_loads_even(&self, transfer: &LeaderTransfer) -> bool {
        let LeaderTransfer { from, to, load, .. } = *transfer;
        load < MIN_BUSY_LOAD / 2 || self.loads[to] + load <= self.loads[from] + load / MAX_LOSS_DIVISOR
    }

    /// Returns the shortest chain from `source` whose last transfer `may_end` it, last transfer first; or nothing.
    /// `may_follow` gets the transfer before the next one, if there is one.
    fn find_chain(
        &self,
        source: usize,
        may_follow: impl Fn(Option<&LeaderTransfer>, &LeaderTransfer) -> bool,
        may_end: impl Fn(&LeaderTransfer) -> bool,
    ) -> Vec<LeaderTransfer> {
        if self.is_taken[source] {
            return Vec::new();
        }
        let mut reached_by: Vec<Option<LeaderTransfer>> = vec![None; self.is_taken.len()];
        let mut queue = VecDeque::from([source]);
        while let Some(from) = queue.pop_front() {
            for transfer in &self.transfers[from] {
                let to = transfer.to;
                if to == source || self.is_taken[to] || !may_follow(reached_by[from].as_ref(), transfer) {
                    continue;
                }
                let chain = || std::iter::successors(Some(*transfer), |later| reached_by[later.from]);
                if may_end(transfer) && chain().all(|earlier| earlier.from != to) {
                    return chain().collect();
                }
                if reached_by[to].is_none() {
                    reached_by[to] = Some(*transfer);
                    queue.push_back(to);
                }
            }
        }
        Vec::new()
    }

    fn take_ingesters(&mut self, chain: Vec<LeaderTransfer>) -> Vec<LeaderTransfer> {
        for transfer in &chain {
            self.is_taken[transfer.from] = true;
            self.is_taken[transfer.to] = true;
        }
        chain
    }
}
