//! The resident memory of members during a run, and whether it is flat.

use super::usage::status_mib;
use serde::Serialize;
use std::fmt;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const SAMPLES: usize = 720;
const PRINTED_COLUMNS: usize = 12;
/// From the second third of a run to the last, the median may grow by this share, or by `FREE_GROWTH_MIB` if that is
/// more. In the first third, caches fill. Medians ignore the peaks of flushes and merges.
const MAX_GROWTH_PERCENT: u64 = 10;
const FREE_GROWTH_MIB: u64 = 8;

#[derive(Debug, Serialize)]
pub struct MemberMemory {
    name: String,
    /// At even intervals. Shorter if the process has ended.
    resident_mib: Vec<u64>,
}

/// Samples processes, given by name and id, until `period` is over.
pub async fn watch_memory(processes: &[(String, u32)], period: Duration) -> Vec<MemberMemory> {
    let start = Instant::now();
    let mut members: Vec<_> =
        processes.iter().map(|(name, _)| MemberMemory { name: name.clone(), resident_mib: Vec::new() }).collect();
    for sample in 0..SAMPLES {
        sleep_until(start + period.mul_f64(sample as f64 / SAMPLES as f64)).await;
        for (member, (_, pid)) in members.iter_mut().zip(processes) {
            member.resident_mib.extend(status_mib(*pid, "VmRSS:"));
        }
    }
    members
}

impl MemberMemory {
    /// Says why the memory is not flat.
    pub fn find_miss(&self) -> Option<String> {
        let name = &self.name;
        if self.resident_mib.len() < SAMPLES {
            return Some(format!("flat memory: {name} has ended, or its memory cannot be read"));
        }
        let thirds = self.medians(3);
        let before = thirds[1];
        let after = thirds[2];
        let limit = before + (before * MAX_GROWTH_PERCENT / 100).max(FREE_GROWTH_MIB);
        (after > limit).then(|| format!("flat memory: {name} grew from {before} to {after} MiB"))
    }

    fn medians(&self, parts: usize) -> Vec<u64> {
        let median = |part: &[u64]| {
            let mut sorted = part.to_vec();
            sorted.sort_unstable();
            sorted[sorted.len() / 2]
        };
        self.resident_mib.chunks(SAMPLES / parts).map(median).collect()
    }
}

impl fmt::Display for MemberMemory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:<14} MiB over time:", self.name)?;
        self.medians(PRINTED_COLUMNS).iter().try_for_each(|mib| write!(f, " {mib:>5}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_flat(samples: usize, mib: fn(u64) -> u64) -> bool {
        MemberMemory { name: "a".into(), resident_mib: (0..samples as u64).map(mib).collect() }.find_miss().is_none()
    }

    #[test]
    fn only_lasting_growth_is_a_miss() {
        assert!(is_flat(SAMPLES, |at| 50 + at.min(240)), "a cache fills");
        assert!(is_flat(SAMPLES, |at| 100 + at % 12 * 20), "flushes");
        assert!(is_flat(SAMPLES, |at| if at > 700 { 900 } else { 100 }), "one large merge");
        assert!(!is_flat(SAMPLES, |at| 100 + at / 10), "a leak");
        assert!(!is_flat(SAMPLES - 1, |_| 100), "a crash");
    }
}
