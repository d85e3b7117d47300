//! Reports groups that cannot recover by themselves: those without a majority, and a control group whose voters
//! returned with empty disks.

use crate::group_reports::{GroupReports, fetch_report};
use crate::mesh::Mesh;
use model::{GroupId, Role};
use node::{ProcessFault, ProcessHealth};
use std::time::Duration;
use transport::v1::GroupsReply;

const CHECK_INTERVAL: Duration = Duration::from_secs(3);
/// The ingesters of a starting cluster take a while to meet.
const CHECKS_BEFORE_NO_MAJORITY: u32 = 4;

pub(crate) async fn watch_control_group(mesh: Mesh, health: ProcessHealth) {
    let mut failed_checks = 0;
    let mut known_leader = None;
    loop {
        node::sleep_aligned(CHECK_INTERVAL).await;
        // The absent replicas may be those of refused members, which need no recovery.
        if mesh.members().borrow().unsupported().iter().any(|member| member.role == Role::Ingester) {
            health.report(ProcessFault::ControlLost, None);
            health.report(ProcessFault::NoMajority, None);
            continue;
        }
        let leader_report = fetch_leader_report(&mesh, known_leader).await;
        known_leader = leader_report.as_ref().map(|reply| reply.node);
        let leaderless = leader_report.map(|reply| Vec::from_iter(reply.leaderless_shards.into_iter().map(GroupId)));
        let reports = match &leaderless {
            Some(shards) if shards.is_empty() => GroupReports::default(),
            _ => GroupReports::fetch(&mesh, None).await,
        };
        let loss = describe_loss(&reports);
        let suspects = leaderless.unwrap_or_else(|| reports.reported_groups().into_iter().collect());
        let stuck = describe_missing_majorities(&reports, suspects).filter(|_| loss.is_none());
        failed_checks = if stuck.is_some() { failed_checks + 1 } else { 0 };
        health.report(ProcessFault::ControlLost, loss);
        health.report(ProcessFault::NoMajority, stuck.filter(|_| failed_checks >= CHECKS_BEFORE_NO_MAJORITY));
    }
}

/// Asks the leader of the control group, so that the check is cheap in a healthy cluster. `None` if there is none.
async fn fetch_leader_report(mesh: &Mesh, known_leader: Option<u64>) -> Option<GroupsReply> {
    let link = known_leader.and_then(|node| mesh.link_to(node)).or_else(|| mesh.any_link(Role::Ingester))?;
    let mut reply = fetch_report(link, Some(GroupId::CONTROL)).await?;
    let leader = reply.groups.first()?.leader;
    if leader != reply.node {
        reply = fetch_report(mesh.link_to(leader)?, Some(GroupId::CONTROL)).await?;
    }
    if reply.groups.first()?.leader == reply.node { Some(reply) } else { None }
}

/// Says nothing if no ingester answers, which may be the fault of this member.
fn describe_missing_majorities(reports: &GroupReports, groups: Vec<GroupId>) -> Option<String> {
    let stuck = groups.into_iter().filter(|group| !reports.has_majority(*group));
    let names: Vec<String> = stuck.map(|group| group.to_string()).collect();
    (!names.is_empty() && !reports.replies.is_empty()).then(|| names.join(", "))
}

/// In a new cluster, the configured voters know each other from the start. One that knows no voters has lost its disk.
fn describe_loss(reports: &GroupReports) -> Option<String> {
    let voters = reports.replies.iter().map(|(_, reply)| &reply.control_voters).find(|names| !names.is_empty())?;
    let empty = reports.replies.iter().filter(|(_, reply)| reply.groups.iter().all(|status| status.voters.is_empty()));
    let lost: Vec<String> = empty.map(|(member, _)| member.name.clone()).filter(|name| voters.contains(name)).collect();
    (2 * lost.len() > voters.len() && reports.leader_statuses().is_empty()).then(|| {
        format!("{} started without a log, but the object store belongs to an existing cluster", lost.join(", "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use transport::v1::GroupStatus;

    /// One letter for each ingester: `l` leads, `f` has a log, `e` is empty. The first three should vote.
    fn reports(states: &str) -> GroupReports {
        GroupReports::from_replies((1..).zip(states.chars()).map(|(node, state)| {
            let leader = if state == 'l' { node } else { 0 };
            let voters = if state == 'e' { vec![] } else { vec![1, 2, 3] };
            let groups = vec![GroupStatus { group: GroupId::CONTROL.0, leader, voters, ..Default::default() }];
            let control_voters = ["ingester-1", "ingester-2", "ingester-3"].map(String::from).into();
            GroupsReply { node, groups, control_voters, ..Default::default() }
        }))
    }

    #[test]
    fn groups_without_a_majority_are_named() {
        let shard = model::ShardId::new(model::Signal::Logs, 2).group();
        for (states, expected) in [("", None), ("f", Some("control, logs-2")), ("ff", Some("logs-2"))] {
            let cause = describe_missing_majorities(&reports(states), vec![GroupId::CONTROL, shard]);
            assert_eq!(cause.as_deref(), expected, "{states}");
        }
    }

    #[test]
    fn a_loss_needs_an_empty_majority_and_no_leader() {
        for states in ["eee", "ee", "fee"] {
            assert!(describe_loss(&reports(states)).is_some(), "{states}");
        }
        for states in ["", "e", "fff", "effee", "eefl"] {
            assert_eq!(describe_loss(&reports(states)), None, "{states}");
        }
    }
}
