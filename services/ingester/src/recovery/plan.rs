//! Plans a recovery from the reports of the running ingesters. No I/O.

use crate::error::IngesterError;
use control::placement::PlacementTable;
use mesh::GroupReports;
use model::GroupId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use transport::v1::{GroupsReply, RecoveryRecord};

/// What `/ring/recover` answers.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RecoveryPlan {
    /// The groups without a majority, the control group first.
    pub groups: Vec<GroupRecovery>,
    /// The names of the absent ingesters. One that runs with a new disk counts as absent too.
    pub given_up: Vec<String>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct GroupRecovery {
    /// For example `logs-3`, or `control`.
    pub name: String,
    /// The ingester that will lead the group.
    pub ingester: String,
    /// Whether it has a replica. Otherwise the group continues from the object store.
    pub has_replica: bool,
    #[serde(skip)]
    pub(super) target: ForcedReplica,
}

#[derive(Debug, Default, Clone, Copy, PartialEq)]
pub(super) struct ForcedReplica {
    pub group: u64,
    pub node: u64,
    /// The highest term of all remaining replicas.
    pub term: u64,
}

impl RecoveryPlan {
    /// Fails unless all running ingesters can take part.
    pub(super) fn new(reports: &GroupReports, table: &PlacementTable) -> Result<RecoveryPlan, IngesterError> {
        let refuse = |why: String| Err(IngesterError::RecoveryRefused { why });
        check_settled(reports)?;
        if let Some(name) = find_void_log(reports) {
            return refuse(format!("{name} has a log from before the last recovery; restart it, or empty its disk"));
        }
        if reports.replies.is_empty() {
            return refuse("no ingester is running; start them first, with empty disks if theirs are lost".to_owned());
        }
        // A control group without a replica begins anew, and places all shards by itself.
        let has_placement = reports.newest_replica(GroupId::CONTROL).is_some();
        let shards = table.groups().map(|(group, _)| group).filter(|_| has_placement);
        let stuck = [GroupId::CONTROL].into_iter().chain(shards).filter(|group| needs_recovery(reports, table, *group));
        let groups: Vec<GroupRecovery> = stuck.filter_map(|group| choose(reports, group)).collect();
        if groups.is_empty() {
            return Ok(RecoveryPlan::default());
        }
        let name = |node: u64| table.node(node).map_or_else(|| node.to_string(), |known| known.name.clone());
        let given_up: BTreeSet<String> = absent_nodes(reports, table).into_iter().map(name).collect();
        Ok(RecoveryPlan { groups, given_up: given_up.into_iter().collect() })
    }
}

/// A silent ingester may have the newest replica, and an outnumbered leader hides that its group needs recovery.
pub(super) fn check_settled(reports: &GroupReports) -> Result<(), IngesterError> {
    let why = if !reports.silent.is_empty() {
        format!("{} did not answer; try again, or stop it", reports.silent.join(", "))
    } else if let Some((leader, group)) = reports.find_outnumbered_leader() {
        format!("{} still leads {group}; make sure that the absent ingesters have stopped, and try again", leader.name)
    } else {
        return Ok(());
    };
    Err(IngesterError::RecoveryRefused { why })
}

/// Finds an ingester that was given up and does not know it yet.
fn find_void_log(reports: &GroupReports) -> Option<&str> {
    let newest = newest_record(reports);
    let has_missed_it = |reply: &GroupsReply| {
        reply.recovery.as_ref().is_some_and(|own| own.generation < newest.generation)
            && !newest.survivors.contains(&reply.node)
            && reply.groups.iter().any(|status| status.last > 0)
    };
    reports.replies.iter().find(|(_, reply)| has_missed_it(reply)).map(|(member, _)| member.name.as_str())
}

/// Whether the group lacks a majority, and is not a new shard that its first voters are about to open.
pub(super) fn needs_recovery(reports: &GroupReports, table: &PlacementTable, group: GroupId) -> bool {
    let is_running = |node: u64| reports.replies.iter().any(|(member, _)| member.id == node);
    let is_about_to_open = |node: u64| is_running(node) && reports.status_on(node, group).is_none();
    let is_established = table.group(group).map_or(group == GroupId::CONTROL, |placed| {
        !placed.first.iter().any(|node| placed.nodes.contains(node) && is_about_to_open(*node))
    });
    is_established && !reports.has_majority(group)
}

/// Groups without any replica are spread over the ingesters by their ids, so that all plans agree.
fn choose(reports: &GroupReports, group: GroupId) -> Option<GroupRecovery> {
    let newest = reports.newest_replica(group).map(|(member, _)| member);
    let member = newest.or_else(|| Some(&reports.replies.get(group.0 as usize % reports.replies.len())?.0))?;
    let statuses = reports.replies.iter().filter_map(|(member, _)| reports.status_on(member.id, group));
    let term = statuses.map(|status| status.term).max().unwrap_or(0);
    Some(GroupRecovery {
        name: group.to_string(),
        ingester: member.name.clone(),
        has_replica: newest.is_some(),
        target: ForcedReplica { group: group.0, node: member.id, term },
    })
}

/// The record that gives up all absent ingesters. The time makes it newer than those on disks that are not here.
pub(super) fn next_record(reports: &GroupReports, table: &PlacementTable, unix_millis: u64) -> RecoveryRecord {
    let previous = newest_record(reports);
    let mut lost = absent_nodes(reports, table);
    lost.extend(previous.lost);

    RecoveryRecord {
        generation: unix_millis.max(previous.generation + 1),
        survivors: reports.replies.iter().map(|(member, _)| member.id).collect(),
        lost: lost.into_iter().collect(),
    }
}

fn newest_record(reports: &GroupReports) -> RecoveryRecord {
    let records = reports.replies.iter().filter_map(|(_, reply)| reply.recovery.as_ref());
    records.max_by_key(|record| record.generation).cloned().unwrap_or_default()
}

fn absent_nodes(reports: &GroupReports, table: &PlacementTable) -> BTreeSet<u64> {
    let statuses = reports.replies.iter().flat_map(|(_, reply)| &reply.groups);
    let members = statuses.flat_map(|status| status.voters.iter().chain(&status.learners)).copied();
    let known = members.chain(table.nodes().map(|(node, _)| node));
    known.filter(|node| reports.replies.iter().all(|(member, _)| member.id != *node)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use control::placement::PlacementCommand;
    use model::{ShardId, Signal};
    use transport::v1::GroupStatus;

    fn shard(index: u32) -> GroupId {
        ShardId::new(Signal::Logs, index).group()
    }

    /// Ingesters 1 and 2 of five remain. Each replica is its group, its voters, and its term.
    fn remaining() -> (GroupReports, PlacementTable) {
        let reply = |node: u64, replicas: &[(GroupId, [u64; 3], u64)]| {
            let status = |&(group, voters, term): &(GroupId, [u64; 3], u64)| GroupStatus {
                group: group.0,
                voters: voters.into(),
                term,
                last: 10 * node,
                ..Default::default()
            };
            let groups = replicas.iter().map(status).collect();
            GroupsReply { node, groups, recovery: Some(RecoveryRecord::default()), ..Default::default() }
        };
        let first = reply(1, &[(GroupId::CONTROL, [1, 2, 3], 2), (shard(0), [1, 3, 4], 9)]);
        // It was about to become a voter of the shard.
        let second = reply(2, &[(GroupId::CONTROL, [1, 2, 3], 2), (shard(0), [1, 3, 4], 4)]);
        let mut table = PlacementTable::default();
        let groups = vec![(shard(0), vec![1, 3, 4]), (shard(1), vec![3, 4, 5])];
        table.apply(&PlacementCommand::Place { groups, after: Vec::new() }.encode());
        for node in 1..=5 {
            let name = format!("ingester-{node}");
            table.apply(&PlacementCommand::RecordNode { node, name, zone: String::new() }.encode());
        }
        (GroupReports::from_replies([first, second]), table)
    }

    #[test]
    fn each_group_without_a_majority_gets_its_newest_replica() {
        let (reports, table) = remaining();
        let plan = RecoveryPlan::new(&reports, &table).expect("a plan");
        let chosen: Vec<_> = plan
            .groups
            .iter()
            .map(|group| (&*group.name, group.has_replica, group.target.node, group.target.term))
            .collect();
        assert_eq!(chosen, [("logs-0", true, 2, 9), ("logs-1", false, 2, 0)]);
        assert_eq!(plan.given_up, ["ingester-3", "ingester-4", "ingester-5"]);
        let record = RecoveryRecord { generation: 70, survivors: vec![1, 2], lost: vec![3, 4, 5] };
        assert_eq!(next_record(&reports, &table, 70), record);
    }

    #[test]
    fn nobody_is_given_up_while_all_groups_have_a_majority() {
        let (mut reports, _) = remaining();
        reports.replies.iter_mut().for_each(|(_, reply)| reply.groups.truncate(1));
        reports.replies[0].1.groups[0].leader = 1;
        assert_eq!(RecoveryPlan::new(&reports, &PlacementTable::default()).expect("a plan"), RecoveryPlan::default());
    }

    #[test]
    fn shards_that_are_yet_to_begin_are_left_alone() {
        let names = |reports: &GroupReports, table: &PlacementTable| -> Vec<String> {
            RecoveryPlan::new(reports, table).expect("a plan").groups.into_iter().map(|group| group.name).collect()
        };
        let (mut reports, mut table) = remaining();
        table.apply(&PlacementCommand::Place { groups: vec![(shard(2), vec![1, 2])], after: Vec::new() }.encode());
        assert_eq!(names(&reports, &table), ["logs-0", "logs-1"]);
        // All disks are lost, and a querier still has the old placement.
        reports.replies.iter_mut().for_each(|(_, reply)| reply.groups.clear());
        assert_eq!(names(&reports, &table), ["control"]);
    }

    #[test]
    fn all_running_ingesters_must_take_part() {
        type ReportChange = fn(&mut GroupReports);
        let cases: [(ReportChange, &str); 4] = [
            (|reports| reports.silent.push("ingester-3".into()), "ingester-3 did not answer"),
            (|reports| reports.replies[0].1.groups[1].leader = 1, "ingester-1 still leads logs-0"),
            (
                |reports| reports.replies[1].1.recovery.get_or_insert_default().generation = 1,
                "ingester-1 has a log from before",
            ),
            (|reports| reports.replies.clear(), "no ingester is running"),
        ];
        for (change, expected) in cases {
            let (mut reports, table) = remaining();
            change(&mut reports);
            let error = RecoveryPlan::new(&reports, &table).expect_err(expected).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
