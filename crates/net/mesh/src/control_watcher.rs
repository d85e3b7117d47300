//! Detects that the control group cannot recover by itself, because most of its voters returned with empty disks.

use crate::group_reports::{GroupReports, fetch_report};
use crate::mesh::Mesh;
use model::{GroupId, Role};
use node::{ProcessFault, ProcessHealth};
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(3);

pub(crate) async fn watch_control_group(mesh: Mesh, health: ProcessHealth) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let cause = match is_leader_known(&mesh).await {
            true => None,
            false => describe_loss(&GroupReports::fetch(&mesh, Some(GroupId::CONTROL)).await),
        };
        health.report(ProcessFault::ControlLost, cause);
    }
}

/// Asks a single ingester, so that the check is cheap in a healthy cluster.
async fn is_leader_known(mesh: &Mesh) -> bool {
    let Some(link) = mesh.any_link(Role::Ingester) else { return false };
    let reply = fetch_report(link, Some(GroupId::CONTROL)).await.unwrap_or_default();
    reply.groups.iter().any(|status| status.leader != 0)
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
    use cluster::ClusterMember;
    use transport::v1::{GroupStatus, GroupsReply};

    /// One letter for each ingester: `l` leads, `f` has a log, `e` is empty. The first three should vote.
    fn reports(states: &str) -> GroupReports {
        let reply = |(id, state): (u64, char)| {
            let name = id.to_string();
            let [zone, address, version] = <[String; 3]>::default();
            let role = Role::Ingester;
            let member = ClusterMember { id, name, role, zone, address, version, incarnation: 0, draining: false };
            let leader = if state == 'l' { id } else { 0 };
            let voters = if state == 'e' { vec![] } else { vec![id] };
            let groups = vec![GroupStatus { leader, voters, ..Default::default() }];
            let control_voters = ["1", "2", "3"].map(String::from).into();
            (member.into(), GroupsReply { groups, control_voters, ..Default::default() })
        };
        GroupReports { replies: (1..).zip(states.chars()).map(reply).collect(), silent: Vec::new() }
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
