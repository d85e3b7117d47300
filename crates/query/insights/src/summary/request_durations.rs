//! The durations of a stream's requests, for percentiles. Routes have only the coarse buckets that slowdowns need, since
//! fine ones for each route and minute would be most of a summary.

use eval::duration_histogram::DurationHistogram;
use std::collections::BTreeMap;

/// An estimate for one time with its buckets.
const OPEN_HISTOGRAM_BYTES: usize = 512;

/// An encoded [`DurationHistogram`].
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct RequestDurations {
    /// A Unix second, rounded down to the resolution of the summary.
    pub time: u32,
    pub encoded: Box<[u8]>,
}

#[derive(Clone, Default)]
pub(super) struct DurationsByTime(BTreeMap<u32, DurationHistogram>);

impl DurationsByTime {
    #[inline]
    pub fn add(&mut self, time: u32, seconds: f64) {
        self.0.entry(time).or_default().add((seconds * 1e9).round() as u64, 1.0);
    }

    pub fn add_encoded(&mut self, all: &[RequestDurations]) {
        for durations in all {
            self.0.entry(durations.time).or_default().add_encoded(&durations.encoded, 1.0);
        }
    }

    pub fn memory_bytes(&self) -> usize {
        self.0.len() * OPEN_HISTOGRAM_BYTES
    }

    /// Rounds the times down to a resolution in seconds. They ascend, but need not be unique.
    pub fn finish(self, resolution: u32) -> Vec<RequestDurations> {
        let mut all = Vec::with_capacity(self.0.len());
        let mut bytes = Vec::new();
        for (time, histogram) in self.0 {
            bytes.clear();
            histogram.encode(&mut bytes);
            all.push(RequestDurations { time: time - time % resolution, encoded: bytes.as_slice().into() });
        }
        all
    }
}
