//! Remembers which samples of interrupted responses were written, so that a retry does not write them again.

use model::Labels;

/// Responses have the series sorted by labels, and each series from its first to its last sample.
#[derive(Debug, Default)]
pub struct WrittenSamples(Vec<PartialWindow>);

/// Of the window that ends at `window_end`: all samples of series before `labels`, and those of `labels` up to
/// `last_time`, are written.
#[derive(Debug)]
struct PartialWindow {
    window_end: i64,
    labels: Labels,
    last_time: i64,
}

impl WrittenSamples {
    /// Returns up to which time samples of a series are written, as pairs of window end and time.
    pub fn written_until(&self, labels: &Labels) -> Vec<(i64, i64)> {
        let upto = |part: &PartialWindow| match labels.cmp(&part.labels) {
            std::cmp::Ordering::Less => Some((part.window_end, i64::MAX)),
            std::cmp::Ordering::Equal => Some((part.window_end, part.last_time)),
            std::cmp::Ordering::Greater => None,
        };
        self.0.iter().filter_map(upto).collect()
    }

    /// Records that the response for the window that ends at `before` was interrupted after this sample.
    pub fn add_partial(&mut self, window_end: i64, labels: Labels, last_time: i64) {
        self.0.retain(|part| part.window_end > window_end || (&part.labels, part.last_time) > (&labels, last_time));
        self.0.push(PartialWindow { window_end, labels, last_time });
    }

    /// Removes records of windows that are complete up to this time.
    pub fn remove_until(&mut self, until: i64) {
        self.0.retain(|part| part.window_end > until);
    }
}
