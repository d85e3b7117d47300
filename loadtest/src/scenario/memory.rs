//! The resident memory of members during a run, and whether it is flat.

use super::usage::{ServerProcesses, status_mib};
use model::lock;
use serde::Serialize;
use std::fmt;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const SAMPLES: usize = 720;
const PRINTED_COLUMNS: usize = 12;
/// From the second third of a run to the last, the median may grow by this share, or by `FREE_GROWTH_MIB` if that is
/// more. In the first third, caches fill. Medians ignore the peaks of flushes and merges.
pub const MAX_GROWTH_PERCENT: u64 = 10;
/// In a short proof, caches fill until the end.
pub const SHORT_PROOF_GROWTH_PERCENT: u64 = 50;
const FREE_GROWTH_MIB: u64 = 8;

#[derive(Debug, Serialize)]
pub struct MemberMemory {
    name: String,
    /// At even intervals, with 0 during a planned outage. Shorter if the process has ended.
    resident_mib: Vec<u64>,
}

/// Samples the processes until `period` is over.
pub async fn watch_memory(processes: &ServerProcesses, period: Duration) -> Vec<MemberMemory> {
    let start = Instant::now();
    let mut members: Vec<_> = lock(&processes.running)
        .iter()
        .map(|(name, _)| MemberMemory { name: name.clone(), resident_mib: Vec::new() })
        .collect();
    for sample in 0..SAMPLES {
        sleep_until(start + period.mul_f64(sample as f64 / SAMPLES as f64)).await;
        for (index, member) in members.iter_mut().enumerate() {
            match lock(&processes.running).get(index) {
                Some((_, pid)) => member.resident_mib.extend(status_mib(*pid, "VmRSS:")),
                None => member.resident_mib.push(0),
            }
        }
    }
    members
}

pub fn median(values: impl Iterator<Item = u64>) -> Option<u64> {
    let mut sorted: Vec<u64> = values.collect();
    sorted.sort_unstable();
    sorted.get(sorted.len() / 2).copied()
}

/// Divides the samples into equal parts, and returns the median of each.
fn part_medians<const PARTS: usize>(samples: &[u64]) -> [u64; PARTS] {
    let bound = |part: usize| samples.len() * part / PARTS;
    std::array::from_fn(|part| median(samples[bound(part)..bound(part + 1)].iter().copied()).unwrap_or(0))
}

impl MemberMemory {
    /// Says why the memory is not flat.
    ///
    /// A restart would hide a leak, so the times before and after an outage are judged apart. Their ends are compared
    /// too, because catching up can hide growth in the second.
    pub fn find_miss(&self, max_growth_percent: u64) -> Option<String> {
        let name = &self.name;
        if self.resident_mib.len() < SAMPLES {
            return Some(format!("flat memory: {name} has ended, or its memory cannot be read"));
        }
        let mut previous_end = u64::MAX;
        for uptime in self.resident_mib.split(|mib| *mib == 0).filter(|samples| !samples.is_empty()) {
            let [_, middle, after] = part_medians(uptime);
            let before = middle.min(previous_end);
            if after > before + (before * max_growth_percent / 100).max(FREE_GROWTH_MIB) {
                return Some(format!("flat memory: {name} grew from {before} to {after} MiB"));
            }
            previous_end = after;
        }
        None
    }
}

impl fmt::Display for MemberMemory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:<14} MiB over time:", self.name)?;
        part_medians::<PRINTED_COLUMNS>(&self.resident_mib).iter().try_for_each(|mib| write!(f, " {mib:>5}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_flat(samples: usize, mib: fn(u64) -> u64) -> bool {
        MemberMemory { name: "a".into(), resident_mib: (0..samples as u64).map(mib).collect() }
            .find_miss(MAX_GROWTH_PERCENT)
            .is_none()
    }

    #[test]
    fn only_lasting_growth_is_a_miss() {
        assert!(is_flat(SAMPLES, |at| 50 + at.min(240)), "a cache fills");
        assert!(is_flat(SAMPLES, |at| 100 + at % 12 * 20), "flushes");
        assert!(is_flat(SAMPLES, |at| if at > 700 { 900 } else { 100 }), "one large merge");
        assert!(!is_flat(SAMPLES, |at| 100 + at / 10), "a leak");
        assert!(!is_flat(SAMPLES - 1, |_| 100), "a crash");
        assert!(is_flat(SAMPLES, |at| if at == 360 { 0 } else { 100 }), "a restart");
        assert!(!is_flat(SAMPLES, |at| at % 360), "a leak that a restart resets");
        assert!(!is_flat(SAMPLES, |at| if at == 360 { 0 } else { 100 + at / 360 * 50 }), "more after a restart");
    }
}
