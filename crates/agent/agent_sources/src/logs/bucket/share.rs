//! Divides the objects of a bucket among agents, which do not talk to each other. Times are in Unix seconds.
//!
//! When its share changes, an agent stays responsible for the objects that its former share has so far. No object is
//! left out, however far behind the agent is. One that two agents read gets the same times from both, and counts once.

use agent_core::config::ConfigValue;
use serde::{Deserialize, Serialize};
use std::num::NonZeroU64;

/// The objects whose hash leaves the remainder `index`, and that were written at `since` or later.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketShare {
    agents: NonZeroU64,
    /// From `agents` on, the share is empty. Such an agent only finishes its former shares.
    index: u64,
    since: i64,
}

impl BucketShare {
    pub const WHOLE: BucketShare = BucketShare { agents: NonZeroU64::MIN, index: 0, since: i64::MIN };

    pub fn read(section: &ConfigValue<'_>) -> BucketShare {
        if !section.is_set() {
            return BucketShare::WHOLE;
        }
        let since = section.get("since").parse().map_or(i64::MIN, jiff::Timestamp::as_second);
        let (Some(agents), Some(index)) =
            (section.get("agents").parse::<NonZeroU64>(), section.get("index").parse::<u64>())
        else {
            section.error("expected `agents` and `index`, such as {agents: 3, index: 0}");
            return BucketShare::WHOLE;
        };
        if index >= agents.get() {
            section
                .get("index")
                .warn(format!("this agent reads no new objects; the indexes of {agents} agents begin at 0"));
        }
        BucketShare { agents, index, since }
    }

    fn contains(self, hash: u64, written: i64) -> bool {
        hash % self.agents == self.index && written >= self.since
    }
}

/// The shares for which an agent is responsible.
#[derive(Debug, Serialize, Deserialize)]
pub struct BucketShareHistory {
    current: BucketShare,
    /// Each with the time at which it ends.
    former: Vec<(BucketShare, i64)>,
}

impl BucketShareHistory {
    pub fn new(current: BucketShare) -> BucketShareHistory {
        BucketShareHistory { current, former: Vec::new() }
    }

    /// Also forgets the shares that ended before `open_from`, since all their objects are read.
    pub fn change_to(&mut self, share: BucketShare, now: i64, open_from: i64) {
        self.former.retain(|(_, end)| *end >= open_from);
        if share != self.current {
            // A change that is still to come can be postponed.
            for (_, end) in self.former.iter_mut().filter(|(_, end)| *end > now) {
                *end = share.since.max(*end);
            }
            self.former.push((self.current, share.since.max(now)));
            self.current = share;
        }
    }

    pub fn contains(&self, hash: u64, written: i64) -> bool {
        self.current.contains(hash, written)
            || self.former.iter().any(|(share, end)| written < *end && share.contains(hash, written))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn share(agents: u64, index: u64, since: i64) -> BucketShare {
        BucketShare { agents: NonZeroU64::new(agents).unwrap(), index, since }
    }

    #[test]
    fn each_object_has_one_agent_across_an_announced_change() {
        for (before, after) in [(1, 2), (2, 3), (4, 3), (3, 1)] {
            let mut agents = Vec::new();
            for index in 0..u64::max(before, after) {
                let next = share(after, index, 10);
                let mut shares = BucketShareHistory::new(if index < before { share(before, index, 0) } else { next });
                shares.change_to(next, index as i64, 0);
                agents.push(shares);
            }

            for hash in 0..12 {
                for written in 0..20 {
                    let readers = agents.iter().filter(|shares| shares.contains(hash, written)).count();
                    assert_eq!(readers, 1, "from {before} to {after} agents: object {hash} of {written}");
                }
            }
        }
    }

    #[test]
    fn a_postponed_change_leaves_no_object_out() {
        let mut shares = BucketShareHistory::new(BucketShare::WHOLE);
        shares.change_to(share(2, 0, 12), 10, 0);
        shares.change_to(share(2, 0, 15), 11, 0);
        assert_eq!([14, 15].map(|written| shares.contains(1, written)), [true, false]);
    }

    #[test]
    fn a_backlog_stays_with_its_agent_until_it_is_read() {
        let mut shares = BucketShareHistory::new(BucketShare::WHOLE);
        shares.change_to(share(2, 0, 0), 10, 0);
        shares.change_to(share(3, 0, 0), 20, 0);
        let hashes_at = |written| (0..4).filter(|hash| shares.contains(*hash, written)).collect::<Vec<_>>();
        assert_eq!([9, 19, 20].map(hashes_at), [vec![0, 1, 2, 3], vec![0, 2, 3], vec![0, 3]]);

        shares.change_to(share(3, 0, 0), 30, 21);
        assert_eq!(shares.former, []);
    }
}
