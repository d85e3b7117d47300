//! Asks each ingester that appears for its last recovery. That is how a node learns of one that it has missed.

use crate::error::IngesterError;
use crate::ingester::Ingester;
use futures::future::join_all;
use mesh::{Mesh, fetch_report};
use model::{GroupId, Role};
use node::ProcessNode;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::timeout_at;
use transport::v1::{GroupsReply, RecoveryRecord};

const RETRY_DELAY: Duration = Duration::from_secs(1);

pub(crate) async fn follow_recoveries(ingester: Ingester, mesh: Mesh, node: ProcessNode) {
    let mut members = mesh.members();
    let mut answered = BTreeSet::new();
    loop {
        let live = members.borrow_and_update().clone();
        // After a partition, the other side is asked again.
        answered.retain(|id| live.by_id(*id).is_some());
        let unasked = live.with_role(Role::Ingester).filter(|member| !answered.contains(&member.id));
        let replies = join_all(unasked.map(|member| fetch_report(mesh.link(member), Some(GroupId::CONTROL)))).await;
        for reply in replies.into_iter().flatten() {
            match learn_from(&ingester, &reply) {
                Ok(is_settled) => answered.extend(is_settled.then_some(reply.node)),
                Err(error) => return node.fail(error.to_string()),
            }
        }
        let _ = timeout_at(node::next_aligned_time(RETRY_DELAY), members.changed()).await;
    }
}

/// Returns false if the other ingester has a record that is not credible.
fn learn_from(ingester: &Ingester, reply: &GroupsReply) -> Result<bool, IngesterError> {
    let ledger = ingester.recovery_ledger();
    let newer = reply.recovery.as_ref().filter(|record| record.generation > ledger.record().generation);
    let Some(record) = newer else { return Ok(true) };
    // A record from before this log may be on a disk that is left over from another installation, which never leads.
    let leads = reply.groups.iter().any(|control| control.leader == reply.node);
    if !leads && !ledger.is_log_older_than(record) {
        return Ok(false);
    }
    let has_log = ingester.control().group()?.status().last > 0;
    if is_given_up(ingester.me().0, has_log, record, reply) {
        ledger.give_up()?;
        return Err(IngesterError::GivenUp);
    }
    ledger.store_record(record.clone()).map(|()| true)
}

/// A recovery cannot name ingesters that the cluster had forgotten, so any log counts as lost that has no part in the
/// cluster since. A node can be a member without knowing of the recovery if it joined with an older version.
fn is_given_up(me: u64, has_log: bool, record: &RecoveryRecord, reply: &GroupsReply) -> bool {
    let is_member = reply.groups.iter().any(|control| control.voters.contains(&me) || control.learners.contains(&me));
    record.lost.contains(&me) || has_log && !record.survivors.contains(&me) && !is_member
}

#[cfg(test)]
mod tests {
    use super::*;
    use transport::v1::GroupStatus;

    #[test]
    fn logs_from_before_a_recovery_are_given_up() {
        let record = RecoveryRecord { generation: 1, survivors: vec![1], lost: vec![2] };
        let control = GroupStatus { voters: vec![2], learners: vec![3], ..Default::default() };
        let reply = GroupsReply { groups: vec![control], ..Default::default() };
        for (me, has_log, expected) in
            [(1, true, false), (2, true, true), (3, true, false), (4, true, true), (4, false, false)]
        {
            assert_eq!(is_given_up(me, has_log, &record, &reply), expected, "node {me}");
        }
    }
}
