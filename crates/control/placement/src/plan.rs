//! Plans the next safe steps from the current state of the groups to the desired one.

use crate::table::PlacementTable;
use crate::target_nodes::{PlacementIngester, select_target_nodes};
use model::GroupId;
use std::collections::BTreeMap;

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

/// Returns the next steps, at most one per group. `found` has the groups whose leaders answered; groups without a
/// leader are left unchanged.
pub fn plan_steps(
    table: &PlacementTable,
    ingesters: &[PlacementIngester],
    found: &BTreeMap<GroupId, GroupReplicas>,
    rules: &PlacementRules,
) -> Vec<PlacementStep> {
    let groups: Vec<GroupId> = found.keys().copied().filter(|group| table.group(*group).is_some()).collect();
    let mut steps = Vec::new();
    if let Some(control) = found.get(&GroupId::CONTROL) {
        steps.extend(next_control_step(control, ingesters, rules));
    }
    let mut under_way = 0;
    let mut fresh = Vec::new();
    for (group, voters) in select_target_nodes(ingesters, &groups, rules.replicas) {
        let Some(now) = found.get(&group) else { continue };
        let nodes = table.group(group).map(|placed| placed.nodes.as_slice());
        let target = GroupTarget { voters: &voters, learners: &[], nodes };
        match next_group_step(group, now, target, ingesters, rules) {
            Some(step @ PlacementStep::Join { .. }) => fresh.push(step),
            found => {
                // A learner that is catching up needs no step, but its group still counts as moving.
                under_way += usize::from(found.is_some() || !now.learners.is_empty());
                steps.extend(found);
            }
        }
    }
    fresh.truncate(rules.max_moves.saturating_sub(under_way));
    steps.extend(fresh);
    if steps.is_empty() {
        steps.extend(balance_leaders(ingesters, found, rules));
    }
    steps
}

/// The desired members of a group, and the nodes that may hold it according to the table. `None` if any node may.
#[derive(Clone, Copy)]
struct GroupTarget<'a> {
    voters: &'a [u64],
    learners: &'a [u64],
    nodes: Option<&'a [u64]>,
}

fn next_control_step(
    found: &GroupReplicas,
    ingesters: &[PlacementIngester],
    rules: &PlacementRules,
) -> Option<PlacementStep> {
    let alive = || ingesters.iter().filter(|ingester| ingester.alive && !ingester.evicts_replicas);
    let is_named = |ingester: &&PlacementIngester| rules.control_voters.contains(&ingester.name);
    let mut voters: Vec<u64> = alive().filter(is_named).map(|ingester| ingester.id).collect();
    // A voter that is temporarily down remains a voter. It is replaced only by another node with its name.
    let has_live_node = |name: &str| alive().any(|ingester| ingester.name == name);
    let away = ingesters.iter().filter(|i| !i.alive && !has_live_node(&i.name)).map(|i| i.id);
    voters.extend(away.filter(|id| found.voters.contains(id)));
    // Other ingesters replace voters that are gone for good. Those that already vote are preferred.
    let mut others: Vec<&PlacementIngester> = alive().filter(|i| !is_named(i)).collect();
    others.sort_by_key(|i| (!found.voters.contains(&i.id), i.name.as_str()));
    let replicas = rules.control_voters.len().max(1);
    let missing = replicas.saturating_sub(voters.len()).min(others.len());
    let mut learners: Vec<u64> = others.split_off(missing).iter().map(|i| i.id).collect();
    // A drained ingester keeps its copy, from which it learns which shards to close.
    learners.extend(ingesters.iter().filter(|i| i.alive && i.evicts_replicas).map(|i| i.id));
    voters.extend(others.iter().map(|i| i.id));
    let rules = PlacementRules { replicas, ..rules.clone() };
    next_group_step(
        GroupId::CONTROL,
        found,
        GroupTarget { voters: &voters, learners: &learners, nodes: None },
        ingesters,
        &rules,
    )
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
    let alive = |node: u64| ingesters.iter().any(|i| i.id == node && i.alive);
    let is_member = |node: &u64| voters.contains(node) || learners.contains(node);
    let is_wanted = |node: &u64| target.voters.contains(node) || target.learners.contains(node);
    // A desired member that is alive but not in the group yet.
    let missing =
        || target.voters.iter().chain(target.learners).find(|node| !is_member(node) && alive(**node)).copied();

    // Nodes that were removed from the Raft group are removed from the table.
    let gone = |node: &&u64| !is_member(node) && !is_wanted(node);
    if let Some(node) = target.nodes.and_then(|nodes| nodes.iter().find(gone)) {
        return Some(PlacementStep::Leave { group, node: *node });
    }
    if let Some(node) = learners.iter().find(|node| !is_wanted(node)) {
        return Some(PlacementStep::Remove { group, leader, node: *node });
    }
    let caught_up = |node: &u64| found.progress.iter().any(|p| p.node == *node && p.active && p.lag <= rules.max_lag);
    let ready = |node: &&u64| target.voters.contains(node) && caught_up(node);
    if let Some(node) = learners.iter().find(ready) {
        return Some(PlacementStep::Promote { group, leader, node: *node });
    }
    if let Some(node) = missing() {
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
    ingesters.iter().any(|i| i.id == node && i.alive && !i.draining)
}

/// Transfers leadership of one group to a follower that leads at least two groups fewer than the current leader.
fn balance_leaders(
    ingesters: &[PlacementIngester],
    found: &BTreeMap<GroupId, GroupReplicas>,
    rules: &PlacementRules,
) -> Option<PlacementStep> {
    let shards = || found.iter().filter(|(group, _)| **group != GroupId::CONTROL);
    let mut leads: BTreeMap<u64, usize> = BTreeMap::new();
    shards().for_each(|(_, found)| *leads.entry(found.leader).or_default() += 1);
    let led = |node: u64| leads.get(&node).copied().unwrap_or(0);
    let candidates = shards().flat_map(|(group, found)| {
        let ready = |p: &&MemberProgress| {
            p.active && p.lag <= rules.max_lag && found.voters.contains(&p.node) && can_lead(ingesters, p.node)
        };
        let gain = |p: &MemberProgress| led(found.leader).saturating_sub(led(p.node));
        found.progress.iter().filter(ready).map(move |p| (gain(p), *group, found.leader, p.node))
    });
    let (_, group, leader, node) = candidates.filter(|(gain, ..)| *gain >= 2).max_by_key(|(gain, ..)| *gain)?;
    Some(PlacementStep::Transfer { group, leader, node })
}

#[cfg(test)]
mod tests;
