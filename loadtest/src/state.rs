//! Records what was sent: the base time and the outcome of each body.

use crate::corpus::RunWorkload;
use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};
use std::path::Path;

/// The outcome of pushing a body.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum BodyOutcome {
    /// Acknowledged. Every row must be stored exactly once.
    Acked,
    /// No definite response, or partially refused. Each row may be stored at most once.
    Maybe,
    /// Refused. No row may be stored.
    Refused,
}

/// The bodies of one lane, ordered by number.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct LaneRecord {
    pub tenant: u32,
    pub lane: u32,
    /// Ascending base times: nanoseconds for logs and spans, milliseconds for metrics.
    pub bases: Vec<i64>,
    /// The outcome for each of `bases`.
    pub outcomes: Vec<BodyOutcome>,
}

/// A saved run, with everything that `verify` needs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SavedRun {
    version: u32,
    pub workload: RunWorkload,
    #[serde(with = "packed")]
    pub lanes: Vec<LaneRecord>,
}

/// Must be increased when the generated rows change, because old files would no longer match them.
const SAVED_RUN_VERSION: u32 = 1;

impl LaneRecord {
    pub fn new(tenant: u32, lane: u32) -> LaneRecord {
        LaneRecord { tenant, lane, ..LaneRecord::default() }
    }

    pub fn push(&mut self, base: i64, outcome: BodyOutcome) {
        self.bases.push(base);
        self.outcomes.push(outcome);
    }
}

impl SavedRun {
    pub fn new(workload: RunWorkload, lanes: Vec<LaneRecord>) -> SavedRun {
        SavedRun { version: SAVED_RUN_VERSION, workload, lanes }
    }

    pub fn write(&self, path: &Path) -> anyhow::Result<()> {
        let text = serde_json::to_vec(self)?;
        std::fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
    }

    pub fn read(path: &Path) -> anyhow::Result<SavedRun> {
        let text = std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
        let state: SavedRun =
            serde_json::from_slice(&text).with_context(|| format!("{} is not a saved run", path.display()))?;
        let version = state.version;
        ensure!(
            version == SAVED_RUN_VERSION,
            "{} was written by version {version}, this is version {SAVED_RUN_VERSION}",
            path.display()
        );
        Ok(state)
    }
}

mod packed {
    //! Serializes times as differences and outcomes as run lengths.

    use super::{BodyOutcome, LaneRecord};
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    #[derive(Serialize, Deserialize)]
    struct PackedLane {
        tenant: u32,
        lane: u32,
        steps: Vec<i64>,
        outcomes: Vec<(BodyOutcome, u32)>,
    }

    pub fn serialize<S: Serializer>(lanes: &[LaneRecord], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(lanes.iter().map(|lane| {
            let before = std::iter::once(&0).chain(&lane.bases);
            let steps = lane.bases.iter().zip(before).map(|(base, before)| base - before).collect();
            let runs = lane.outcomes.chunk_by(|a, b| a == b).map(|run| (run[0], run.len() as u32)).collect();
            PackedLane { tenant: lane.tenant, lane: lane.lane, steps, outcomes: runs }
        }))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<LaneRecord>, D::Error> {
        let lanes = Vec::<PackedLane>::deserialize(deserializer)?;
        let unpack = |lane: PackedLane| {
            let mut sum = 0i64;
            let bases: Vec<i64> = lane
                .steps
                .iter()
                .map(|step| {
                    sum = sum.wrapping_add(*step);
                    sum
                })
                .collect();
            let outcomes: Vec<BodyOutcome> = lane
                .outcomes
                .iter()
                .flat_map(|(outcome, count)| std::iter::repeat_n(*outcome, *count as usize))
                .collect();
            match bases.len() == outcomes.len() {
                true => Ok(LaneRecord { tenant: lane.tenant, lane: lane.lane, bases, outcomes }),
                false => Err(serde::de::Error::custom("a lane has different numbers of times and outcomes")),
            }
        };
        lanes.into_iter().map(unpack).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::corpus::WorkloadKind;

    #[test]
    fn saved_runs_are_read_back() {
        let mut lane = LaneRecord::new(3, 1);
        for (base, outcome) in [
            (5, BodyOutcome::Acked),
            (9, BodyOutcome::Acked),
            (1 << 60, BodyOutcome::Maybe),
            (1 << 61, BodyOutcome::Refused),
        ] {
            lane.push(base, outcome);
        }
        let kind = WorkloadKind::Metrics { series: 10, churn: 0.1, rw2: true };
        let workload = RunWorkload { seed: 7, tenants: 4, tenant_prefix: "load-".into(), kind };
        let state = SavedRun::new(workload, vec![lane, LaneRecord::new(0, 0)]);
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("state.json");
        state.write(&path).expect("written");
        assert_eq!(SavedRun::read(&path).expect("read"), state);
        for (from, to) in [("\"version\":1", "\"version\":9"), ("[\"maybe\",1]", "[\"maybe\",2]"), ("{", "")] {
            let text = std::fs::read_to_string(&path).expect("text").replacen(from, to, 1);
            let other = dir.path().join("other.json");
            std::fs::write(&other, text).expect("written");
            assert!(SavedRun::read(&other).is_err(), "{to}");
        }
    }
}
