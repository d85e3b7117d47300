//! Plans the next safe steps from the current state of the groups to the desired one.

use crate::placement::leader_balance::{balance_leaders, replace_slow_leaders};
use crate::placement::table::PlacementTable;
use crate::placement::target_nodes::{PlacementIngester, TargetNodes};
use model::GroupId;
use std::collections::BTreeMap;

/// Ingesters that join the control group in one round. Its leader sends each of them the whole state.
const MAX_NEW_CONTROL_LEARNERS: usize = 8;

/// Rules for moving replicas.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlacementRules {
    /// Number of replicas of each shard.
    pub replicas: usize,
    /// Maximum number of groups that may move at the same time.
    pub max_moves: usize,
    /// A learner has caught up if it lacks at most this many entries.
    pub max_lag: u64,
    /// Names of the ingesters that vote in the control group. All others are learners.
    pub control_voters: Vec<String>,
}

/// The state of a group, as reported by its leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupReplicas {
    pub leader: u64,
    pub term: u64,
    pub voters: Vec<u64>,
    pub learners: Vec<u64>,
    /// The progress of each member except the leader.
    pub progress: Vec<MemberProgress>,
    /// The followers that keep a head.
    pub standbys: Vec<u64>,
    /// The bytes of uncompressed batches that it has lately got per second.
    pub load: u64,
}

impl GroupReplicas {
    /// Whether a follower or learner responds and lacks at most `max_lag` entries.
    pub(crate) fn has_caught_up(&self, node: u64, max_lag: u64) -> bool {
        self.progress.iter().any(|p| p.node == node && p.active && p.lag <= max_lag)
    }

    fn is_member(&self, node: u64) -> bool {
        self.voters.contains(&node) || self.learners.contains(&node)
    }
}

/// The replication progress of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemberProgress {
    pub node: u64,
    /// Number of entries that the member lacks.
    pub lag: u64,
    /// Whether the leader heard from the member recently.
    pub active: bool,
}

/// One step of the plan. `leader` is the node that has to execute it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PlacementStep {
    /// Add the node to the group in the table.
    Join { group: GroupId, node: u64 },
    /// Add the node to the Raft group as a learner.
    Learn { group: GroupId, leader: u64, node: u64 },
    /// Make the learner a voter.
    Promote { group: GroupId, leader: u64, node: u64 },
    /// Transfer leadership to the node.
    Transfer { group: GroupId, leader: u64, node: u64 },
    /// Remove the node from the Raft group.
    Remove { group: GroupId, leader: u64, node: u64 },
    /// Remove the node from the group in the table.
    Leave { group: GroupId, node: u64 },
}

impl PlacementStep {
    fn group(&self) -> GroupId {
        match *self {
            Self::Join { group, .. }
            | Self::Learn { group, .. }
            | Self::Promote { group, .. }
            | Self::Transfer { group, .. }
            | Self::Remove { group, .. }
            | Self::Leave { group, .. } => group,
        }
    }

    /// Describes the step for operators, with the names that `table` has for the nodes.
    pub fn describe(&self, table: &PlacementTable) -> String {
        let name = |node: u64| table.node(node).map_or("a former ingester", |known| known.name.as_str());
        let (group, change) = match *self {
            Self::Join { group, node } => (group, format!("placing a replica on {}", name(node))),
            Self::Learn { group, node, .. } => (group, format!("copying the log to {}", name(node))),
            Self::Promote { group, node, .. } => (group, format!("{} has caught up and gets a vote", name(node))),
            Self::Transfer { group, leader, node } => (group, format!("leader {} → {}", name(leader), name(node))),
            Self::Remove { group, node, .. } => (group, format!("removing the replica on {}", name(node))),
            Self::Leave { group, node } => (group, format!("releasing the log on {}", name(node))),
        };
        match group {
            GroupId::CONTROL => format!("control group: {change}"),
            shard => format!("shard {shard}: {change}"),
        }
    }
}

/// Returns the next steps, at most one per shard. `found` has the groups whose leaders answered; groups without a
/// leader are left unchanged.
pub fn plan_steps(
    table: &PlacementTable,
    ingesters: &[PlacementIngester],
    found: &BTreeMap<GroupId, GroupReplicas>,
    rules: &PlacementRules,
) -> Vec<PlacementStep> {
    let mut steps = Vec::new();
    if let Some(control) = found.get(&GroupId::CONTROL) {
        steps.extend(plan_control_steps(control, ingesters, rules));
    }
    steps.extend(plan_moves(table, ingesters, found, rules));

    let urgent = replace_slow_leaders(ingesters, found, rules.max_lag);
    steps.retain(|step| urgent.iter().all(|transfer| transfer.group() != step.group()));
    steps.extend(urgent);
    if steps.is_empty() {
        steps.extend(balance_leaders(ingesters, found, rules.max_lag));
    }
    steps
}

/// Continues the moves that are under way, and begins others up to the limit: first those that replace a replica, then
/// those that only balance the load.
fn plan_moves(
    table: &PlacementTable,
    ingesters: &[PlacementIngester],
    found: &BTreeMap<GroupId, GroupReplicas>,
    rules: &PlacementRules,
) -> Vec<PlacementStep> {
    let is_voter = |group: GroupId, node: u64| found.get(&group).is_some_and(|now| now.voters.contains(&node));
    let mut targets = TargetNodes::select(table, ingesters, rules.replicas, is_voter);
    let mut steps = Vec::new();
    let mut under_way = 0;
    let mut fresh = Vec::new();
    let mut at_rest = Vec::new();
    for (group, placed) in table.groups() {
        let Some(now) = found.get(&group) else { continue };
        let voters = targets.nodes(group);
        let target = GroupTarget { voters: &voters, learners: &[], nodes: Some(&placed.nodes) };
        match next_group_step(group, now, target, ingesters, rules) {
            Some(step @ PlacementStep::Join { .. }) => fresh.push(step),
            // A learner that is catching up needs no step, but its group still counts as moving.
            step if step.is_some() || !now.learners.is_empty() => {
                under_way += 1;
                steps.extend(step);
            }
            _ if placed.nodes.len() == voters.len() => at_rest.push(group),
            _ => {}
        }
    }
    let balancing = std::iter::from_fn(|| {
        let (group, node) = targets.balance_one(&at_rest)?;
        at_rest.retain(|other| *other != group);
        Some(PlacementStep::Join { group, node })
    });
    steps.extend(fresh.into_iter().chain(balancing).take(rules.max_moves.saturating_sub(under_way)));
    steps
}

/// The desired members of a group, and the nodes that may hold it according to the table. `None` if any node may.
#[derive(Clone, Copy)]
struct GroupTarget<'a> {
    voters: &'a [u64],
    learners: &'a [u64],
    nodes: Option<&'a [u64]>,
}

fn plan_control_steps(
    found: &GroupReplicas,
    ingesters: &[PlacementIngester],
    rules: &PlacementRules,
) -> Vec<PlacementStep> {
    let rules = PlacementRules { replicas: rules.control_voters.len().max(1), ..rules.clone() };
    let voters = select_control_voters(found, ingesters, &rules);
    // That includes drained ingesters, which learn from their copy which shards to close.
    let learners: Vec<u64> = ingesters.iter().filter(|i| i.alive && !voters.contains(&i.id)).map(|i| i.id).collect();
    let target = GroupTarget { voters: &voters, learners: &learners, nodes: None };
    match next_group_step(GroupId::CONTROL, found, target, ingesters, &rules) {
        Some(PlacementStep::Learn { group, leader, .. }) => {
            let missing = find_missing_nodes(found, target, ingesters).take(MAX_NEW_CONTROL_LEARNERS);
            missing.map(|node| PlacementStep::Learn { group, leader, node }).collect()
        }
        step => step.into_iter().collect(),
    }
}

fn select_control_voters(found: &GroupReplicas, ingesters: &[PlacementIngester], rules: &PlacementRules) -> Vec<u64> {
    let alive = || ingesters.iter().filter(|ingester| ingester.alive && !ingester.evicts_replicas);
    let mut voters: Vec<&PlacementIngester> = alive().filter(|i| rules.control_voters.contains(&i.name)).collect();
    // A voter that is temporarily down remains a voter. It is replaced only by another node with its name.
    let has_live_node = |name: &str| alive().any(|ingester| ingester.name == name);
    voters.extend(ingesters.iter().filter(|i| !i.alive && found.voters.contains(&i.id) && !has_live_node(&i.name)));
    // Other ingesters replace voters that are gone for good: from a zone with few voters, and one that votes already.
    while voters.len() < rules.replicas {
        let in_zone = |zone: &str| voters.iter().filter(|voter| voter.zone == zone).count();
        let others = alive().filter(|other| !voters.contains(other));
        let Some(best) = others.min_by_key(|i| (in_zone(&i.zone), !found.voters.contains(&i.id), &i.name)) else {
            break;
        };
        voters.push(best);
    }
    voters.iter().map(|voter| voter.id).collect()
}

/// The desired members that are alive but not in the group yet.
fn find_missing_nodes(
    found: &GroupReplicas,
    target: GroupTarget<'_>,
    ingesters: &[PlacementIngester],
) -> impl Iterator<Item = u64> {
    let wanted = target.voters.iter().chain(target.learners).copied();
    wanted.filter(|node| !found.is_member(*node) && ingesters.iter().any(|i| i.id == *node && i.alive))
}

fn next_group_step(
    group: GroupId,
    found: &GroupReplicas,
    target: GroupTarget<'_>,
    ingesters: &[PlacementIngester],
    rules: &PlacementRules,
) -> Option<PlacementStep> {
    let GroupReplicas { leader, voters, learners, .. } = found;
    let leader = *leader;
    let is_wanted = |node: &u64| target.voters.contains(node) || target.learners.contains(node);

    // Nodes that were removed from the Raft group are removed from the table.
    let gone = |node: &&u64| !found.is_member(**node) && !is_wanted(node);
    if let Some(node) = target.nodes.and_then(|nodes| nodes.iter().find(gone)) {
        return Some(PlacementStep::Leave { group, node: *node });
    }
    if let Some(node) = learners.iter().find(|node| !is_wanted(node)) {
        return Some(PlacementStep::Remove { group, leader, node: *node });
    }
    let caught_up = |node: &u64| found.has_caught_up(*node, rules.max_lag);
    let ready = |node: &&u64| target.voters.contains(node) && caught_up(node);
    if let Some(node) = learners.iter().find(ready) {
        return Some(PlacementStep::Promote { group, leader, node: *node });
    }
    if let Some(node) = find_missing_nodes(found, target, ingesters).next() {
        return Some(match target.nodes {
            Some(nodes) if !nodes.contains(&node) => PlacementStep::Join { group, node },
            _ => PlacementStep::Learn { group, leader, node },
        });
    }
    // Remove a surplus voter only if a majority of the others responds.
    let surplus = voters.iter().find(|node| !target.voters.contains(node))?;
    let left = || voters.iter().filter(|node| *node != surplus);
    let answering = left().filter(|node| **node == leader || caught_up(node)).count();
    if voters.len() <= rules.replicas || 2 * answering <= left().count() {
        return None;
    }
    if *surplus != leader {
        return Some(PlacementStep::Remove { group, leader, node: *surplus });
    }
    let successor = left().find(|node| caught_up(node) && can_lead(ingesters, **node))?;
    Some(PlacementStep::Transfer { group, leader, node: *successor })
}

fn can_lead(ingesters: &[PlacementIngester], node: u64) -> bool {
    ingesters.iter().any(|i| i.id == node && i.is_available())
}

#[cfg(test)]
mod tests;
