//! Decides whether other sources may write to a stream of a run.

use crate::pipeline::StagePipeline;
use model::Labels;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

const FILE_LABEL: &str = "filename";

#[derive(Debug)]
pub(super) struct SourceIdentity {
    hash: u64,
    /// Whether another source may have the same times and labels, even if the stages keep all labels.
    shares_streams: bool,
    /// Set if times are read from the lines. Another host may then have the same times and labels, even `filename`.
    host_hash: Option<u64>,
}

impl SourceIdentity {
    pub fn of_job(pipeline: &StagePipeline, shares_streams: bool, host_hash: Option<u64>) -> SourceIdentity {
        SourceIdentity { hash: xxh3_64(pipeline.job_name.as_bytes()), shares_streams, host_hash }
    }

    /// Names a file or container of the job. Times of reading and of runtimes have nanoseconds, and differ anyway.
    pub fn narrow_to(&mut self, pipeline: &StagePipeline, id: &str) {
        self.hash = xxh3_64_with_seed(id.as_bytes(), self.hash);
        self.shares_streams = pipeline.find_stage("timestamp").is_some();
    }

    /// Takes the labels before and after the stages. Returns the hash of the source, unless the labels identify it.
    pub fn hash_if_shared(&self, before: &Labels, after: &Labels) -> Option<u64> {
        if let Some(host_hash) = self.host_hash {
            return Some(self.hash ^ host_hash);
        }
        let is_lost = |(name, value): (&str, &str)| after.get(name) != Some(value);
        match before.get(FILE_LABEL) {
            Some(path) => is_lost((FILE_LABEL, path)).then(|| xxh3_64_with_seed(path.as_bytes(), self.hash)),
            None => (self.shares_streams || before.iter().any(is_lost)).then_some(self.hash),
        }
    }
}
