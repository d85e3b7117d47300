//! Decides which ingesters have a slow disk, by comparing the times of their syncs.
//!
//! Each ingester keeps its own history, and the verdict is a function of the reports. So it survives a change of the
//! control group's leader, and `ouro doctor` reaches the same one.

use std::collections::VecDeque;

/// Faster syncs are never slow, whatever the others take.
const MIN_SLOW_SYNC_MS: u64 = 100;
/// A slow disk takes this many times as long as most others.
const SLOW_FACTOR: u64 = 4;
/// The usual time is the median of this many seconds with syncs, so a stall or a short burst does not count.
const USUAL_SECONDS: usize = 7;
/// How long a slow time is remembered. That doubles with each relapse, because a disk may be slow only while it leads.
const MIN_HOLD_SECONDS: usize = 30;
const MAX_HOLD_SECONDS: usize = 960;
/// After this long without a slow time, the next one is no relapse.
const RELAPSE_SECONDS: usize = 600;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SyncTimes {
    /// The mean of the last second with syncs.
    pub latest_ms: u64,
    pub usual_ms: u64,
    /// The highest usual time that is remembered.
    pub worst_ms: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskHealth {
    #[default]
    Healthy,
    /// It has just become slow, or was slow recently. The ingester keeps its leaderships, and balancing adds none.
    Doubtful,
    /// The ingester gives up its leaderships.
    Slow,
}

impl SyncTimes {
    /// `all` has the times of all ingesters, including these.
    pub fn judge(self, all: &[SyncTimes]) -> DiskHealth {
        let is_behind_most = |own_ms: u64, other_ms: fn(&SyncTimes) -> u64| {
            let faster = all.iter().filter(|other| other_ms(other).saturating_mul(SLOW_FACTOR) < own_ms);
            own_ms > MIN_SLOW_SYNC_MS && 2 * faster.count() >= all.len()
        };
        // When all disks change together, some medians follow earlier than others.
        if is_behind_most(self.usual_ms.min(self.latest_ms), |other| other.usual_ms.max(other.latest_ms)) {
            DiskHealth::Slow
        } else if is_behind_most(self.worst_ms.max(self.latest_ms), |other| other.latest_ms) {
            DiskHealth::Doubtful
        } else {
            DiskHealth::Healthy
        }
    }
}

/// The syncs of one ingester.
#[derive(Default)]
pub struct SyncHistory {
    /// Newest first.
    means_ms: [u64; USUAL_SECONDS],
    /// The usual time in each of the last `hold_seconds`, newest first.
    usual_ms: VecDeque<u64>,
    hold_seconds: usize,
    /// The seconds since a slow time was last remembered. `None` before the first.
    healthy_seconds: Option<usize>,
}

impl SyncHistory {
    /// Call it once a second, with the mean time of the syncs that have ended since, if any.
    pub fn record_second(&mut self, mean_ms: Option<u64>) -> SyncTimes {
        if let Some(mean_ms) = mean_ms {
            self.means_ms.rotate_right(1);
            self.means_ms[0] = mean_ms;
        }
        let mut sorted = self.means_ms;
        sorted.sort_unstable();
        let usual_ms = sorted[USUAL_SECONDS / 2];

        if usual_ms > MIN_SLOW_SYNC_MS {
            self.hold_seconds = match self.healthy_seconds {
                Some(0) => self.hold_seconds,
                Some(1..RELAPSE_SECONDS) => (2 * self.hold_seconds).min(MAX_HOLD_SECONDS),
                _ => MIN_HOLD_SECONDS,
            };
        }
        self.usual_ms.push_front(usual_ms);
        self.usual_ms.truncate(self.hold_seconds);
        let worst_ms = self.usual_ms.iter().copied().fold(usual_ms, u64::max);
        self.healthy_seconds =
            if worst_ms > MIN_SLOW_SYNC_MS { Some(0) } else { self.healthy_seconds.map(|seconds| seconds + 1) };

        SyncTimes { latest_ms: self.means_ms[0], usual_ms, worst_ms }
    }
}

#[cfg(test)]
mod tests {
    use super::DiskHealth::{Doubtful, Healthy, Slow};
    use super::*;

    const FAST: [u64; 3] = [2, 2, 2];
    const FIRST_SLOW: [u64; 3] = [700, 2, 2];

    /// A phase has its seconds, and the sync times of three disks. Returns the verdicts on the first, with their seconds.
    fn judge_first(phases: &[(usize, [u64; 3])]) -> Vec<(DiskHealth, usize)> {
        let mut disks: [SyncHistory; 3] = Default::default();
        let mut verdicts = Vec::new();
        for means in phases.iter().flat_map(|(seconds, means)| std::iter::repeat_n(*means, *seconds)) {
            let all = [0, 1, 2].map(|disk| disks[disk].record_second(Some(means[disk])));
            verdicts.push(all[0].judge(&all));
        }
        verdicts.chunk_by(|a, b| a == b).map(|run| (run[0], run.len())).collect()
    }

    #[test]
    fn a_disk_is_slow_after_four_seconds_and_healthy_half_a_minute_after_its_recovery() {
        assert_eq!(
            judge_first(&[(10, FIRST_SLOW), (40, FAST)]),
            [(Doubtful, 3), (Slow, 7), (Doubtful, 32), (Healthy, 8)]
        );
    }

    #[test]
    fn each_relapse_doubles_the_wait() {
        let phases = [200, 200, 900, 200].map(|pause| [(10, FIRST_SLOW), (pause, FAST)]);
        let verdicts = judge_first(phases.as_flattened());
        let waits: Vec<usize> = verdicts.windows(2).filter(|pair| pair[0].0 == Slow).map(|pair| pair[1].1).collect();
        assert_eq!(waits, [32, 62, 122, 32]);
    }

    #[test]
    fn stalls_small_differences_and_common_slowness_move_no_leader() {
        for phases in [
            &[(3, [9000, 2, 2]), (20, FAST)][..],
            &[(20, [90, 0, 0])],
            &[(20, [700, 200, 300])],
            &[(20, [700, 700, 2])],
            &[(2, FIRST_SLOW), (20, [700; 3]), (2, FIRST_SLOW), (20, FAST)],
        ] {
            assert!(judge_first(phases).iter().all(|(health, _)| *health != Slow), "{phases:?}");
        }
    }
}
