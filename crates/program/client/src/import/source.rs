//! What all sources have in common.

use super::upload::WindowUpload;
use model::{Signal, TimeRange};

/// The rows of one tenant in another system.
pub trait ImportSource {
    const SIGNAL: Signal;

    /// Divides the range, oldest first.
    fn windows(&self, range: TimeRange) -> Vec<SourceWindow>;

    async fn read(&mut self, range: TimeRange, upload: &mut WindowUpload<'_>) -> anyhow::Result<()>;

    /// Returns how many rows the source says that it has in the range, if it can tell.
    async fn count_rows(&self, range: TimeRange) -> Option<u64>;
}

pub struct SourceWindow {
    /// Within one day.
    pub range: TimeRange,
    /// What the rows are read from. If that changes, the window is read again.
    pub origin: String,
    /// The expected number of rows, or 1 if that is unknown.
    pub weight: u64,
}

/// Cuts a range at the multiples of `width`.
pub fn cut_range(range: TimeRange, width: i64) -> impl Iterator<Item = TimeRange> {
    let whole = (range.min / width..=range.max / width).map(move |at| TimeRange::new(at * width, (at + 1) * width - 1));
    whole.map(move |window| window.intersect(range)).filter(|window| !window.is_empty())
}

pub fn equal_windows(range: TimeRange, width: i64, origin: &str) -> Vec<SourceWindow> {
    cut_range(range, width).map(|range| SourceWindow { range, origin: origin.to_owned(), weight: 1 }).collect()
}
