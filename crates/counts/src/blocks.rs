//! The blocks with the samples of a count. They are ordinary blocks of metrics.
//!
//! A count's time is divided into slices, and the series of a slice into partitions. A change rewrites only the
//! partitions that it touches, one at a time.

pub mod layout;
mod outline;
pub mod partition_writer;
pub mod series_limit;
#[cfg(test)]
mod tests;

use model::{Labels, TimeRange};

#[derive(Debug, Clone, PartialEq)]
pub struct CountSample {
    pub labels: Labels,
    pub time_ms: i64,
    pub value: f64,
    pub effect: SampleEffect,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SampleEffect {
    Add,
    /// A sample of which nothing is left is removed, so that the labels of deleted lines do not stay.
    Subtract {
        can_be_negative: bool,
    },
}

/// What a step does to the samples of its count.
#[derive(Debug, Default)]
pub struct SampleChange {
    /// The stored samples of these times are removed first.
    pub cleared: Option<TimeRange>,
    /// In any order. Several can have the same labels and time.
    pub samples: Vec<CountSample>,
    /// The slices within these times become one.
    pub joined: Option<TimeRange>,
}
