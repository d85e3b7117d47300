//! Abandons a call to an unresponsive node once the other replicas report another leader.
//!
//! A stopped process, or one on a hanging machine, keeps its connections open, so calls to it do not fail. The other
//! replicas elect a new leader long before the connection times out.

use std::pin::pin;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use transport::ServiceLink;
use transport::v1::{GroupStatus, GroupsRequest, groups_client::GroupsClient};

/// How long a call may take before other replicas are asked for the leader, and the interval of further look-ups.
pub const LOOKUP_INTERVAL: Duration = Duration::from_millis(400);
/// Timeout of a leader look-up; slower replicas are ignored.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(400);

/// Returns the result of `call`, or `Err` with the new leader if `leader` finds one while the call is pending.
pub async fn call_unless_replaced<T, F>(call: impl Future<Output = T>, mut leader: impl FnMut() -> F) -> Result<T, u64>
where
    F: Future<Output = Option<u64>>,
{
    let call = pin!(call);
    let replaced = async {
        loop {
            sleep(LOOKUP_INTERVAL).await;
            if let Some(node) = leader().await {
                return node;
            }
        }
    };
    tokio::select! {
        biased;
        answer = call => Ok(answer),
        node = replaced => Err(node),
    }
}

/// Asks these replicas for the leader of a group. Returns `None` if it is still `silent` or unknown.
pub async fn find_leader(replicas: Vec<ServiceLink>, group: u64, silent: u64) -> Option<u64> {
    let mut asked = JoinSet::new();
    for link in replicas {
        asked.spawn(async move {
            let answer = timeout(LOOKUP_TIMEOUT, GroupsClient::new(link).status(GroupsRequest { group })).await;
            answer.ok()?.ok()?.into_inner().groups.into_iter().find(|status| status.group == group)
        });
    }
    newest_leader(asked.join_all().await.into_iter().flatten(), silent)
}

/// The leader of the newest term for which a replica knows one, unless it is `silent`. A term has at most one leader,
/// so replicas never disagree about the same term.
fn newest_leader(found: impl Iterator<Item = GroupStatus>, silent: u64) -> Option<u64> {
    let newest = found.filter(|status| status.leader != 0).max_by_key(|status| status.term)?;
    (newest.leader != silent).then_some(newest.leader)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;
    use std::future::{pending, ready};
    use tokio::time::Instant;

    #[test]
    fn the_leader_of_the_newest_term_counts() {
        let check = |found: &[(u64, u64)], silent: u64, leads: Option<u64>| {
            let found = found.iter().map(|&(term, leader)| GroupStatus { term, leader, ..Default::default() });
            assert_eq!(newest_leader(found, silent), leads);
        };
        check(&[], 1, None);
        check(&[(5, 1), (5, 1)], 1, None);
        check(&[(5, 1), (6, 2)], 1, Some(2));
        check(&[(6, 2), (5, 1)], 1, Some(2));
        // An unfinished election, and a replica with an outdated term.
        check(&[(5, 1), (6, 0)], 1, None);
        check(&[(5, 2), (6, 1)], 1, None);
        check(&[(5, 2), (7, 0)], 1, Some(2));
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_is_abandoned_for_a_new_leader() {
        let asked = Cell::new(0);
        let begun = Instant::now();
        let elected = || {
            asked.set(asked.get() + 1);
            ready((asked.get() == 6).then_some(2))
        };
        assert_eq!(call_unless_replaced(pending::<()>(), elected).await, Err(2));
        assert_eq!(begun.elapsed(), 6 * LOOKUP_INTERVAL);
    }

    #[tokio::test(start_paused = true)]
    async fn slow_calls_to_the_leader_are_not_abandoned() {
        let asked = Cell::new(0);
        let nobody_else = || {
            asked.set(asked.get() + 1);
            ready(None)
        };
        let slow = async {
            sleep(10 * LOOKUP_INTERVAL + LOOKUP_INTERVAL / 2).await;
            "done"
        };
        assert_eq!(call_unless_replaced(slow, nobody_else).await, Ok("done"));
        assert_eq!(asked.get(), 10);
        // A fast call causes no look-up, and an unanswered look-up does not delay a call.
        assert_eq!(
            call_unless_replaced(sleep(LOOKUP_INTERVAL / 2), || async { unreachable!("asked too early") }).await,
            Ok(())
        );
        assert_eq!(call_unless_replaced(sleep(3 * LOOKUP_INTERVAL), pending::<Option<u64>>).await, Ok(()));
    }
}
