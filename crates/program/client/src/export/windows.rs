//! Divides a time range into windows, each as wide as one response can hold.

use super::progress::ExportProgress;
use crate::http::RequestError;
use std::ops::Range;

/// Maximum growth from one window to the next.
const MAX_GROWTH: f64 = 8.0;
/// Windows aim at this share of the limits of a response, because rows are not evenly distributed.
const TARGET_SHARE: f64 = 0.8;

/// Returns one window after the other. Times are in the unit of the range.
#[derive(Debug)]
pub struct QueryWindows {
    next_start: i64,
    end: i64,
    width: i64,
    /// Minimum width of a window.
    min_width: i64,
}

impl QueryWindows {
    /// `first` is the width of the first window.
    pub fn new(range: &Range<i64>, first: i64, min_width: i64) -> QueryWindows {
        QueryWindows { next_start: range.start, end: range.end, width: first, min_width }
    }

    /// Adapts the width of the next windows. A window of this `width` has used this `share` of what a response can
    /// hold.
    pub fn adapt_width(&mut self, width: i64, share: f64) {
        let wanted = width as f64 * (TARGET_SHARE / share).min(MAX_GROWTH);
        self.width = (wanted as i64).max(self.min_width);
    }

    /// Returns what to request in place of a failed window, the earliest last: its halves if it was too large, or else
    /// itself after a pause.
    pub async fn plan_retry(
        &mut self,
        window: Range<i64>,
        error: RequestError,
        progress: &mut ExportProgress,
    ) -> anyhow::Result<Vec<Range<i64>>> {
        match error.is_too_large.then(|| self.split_window(&window)).flatten() {
            Some([first, second]) => Ok(vec![second, first]),
            None => progress.wait_to_retry(error).await.map(|()| vec![window]),
        }
    }

    /// Lets the next window start at an earlier time.
    pub fn rewind(&mut self, start: i64) {
        self.next_start = start;
    }

    /// Splits a window whose response was too large. Returns `None` if it cannot be narrower.
    pub fn split_window(&mut self, window: &Range<i64>) -> Option<[Range<i64>; 2]> {
        let half = window.end.saturating_sub(window.start) / 2;
        if half < self.min_width {
            return None;
        }
        self.width = self.width.min(half);
        let middle = window.start + half;
        Some([window.start..middle, middle..window.end])
    }
}

impl Iterator for QueryWindows {
    type Item = Range<i64>;

    fn next(&mut self) -> Option<Range<i64>> {
        let start = self.next_start;
        self.next_start = start.saturating_add(self.width).min(self.end);
        (start < self.end).then_some(start..self.next_start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_adapt_to_the_size_of_responses() {
        let mut windows = QueryWindows::new(&(100..10_000), 10, 2);
        assert_eq!((windows.next(), windows.next()), (Some(100..110), Some(110..120)));
        windows.adapt_width(10, 0.4);
        assert_eq!(windows.next(), Some(120..140));
        windows.adapt_width(20, 0.0);
        assert_eq!(windows.next(), Some(140..300));
        windows.adapt_width(160, 100.0);
        assert_eq!(windows.next(), Some(300..302));
        windows.adapt_width(20_000, 0.8);
        assert_eq!(windows.split_window(&(302..312)), Some([302..307, 307..312]));
        assert_eq!(windows.next(), Some(302..307));
        assert_eq!(windows.split_window(&(302..305)), None);
        windows.adapt_width(20_000, 0.8);
        assert_eq!((windows.next(), windows.next()), (Some(307..10_000), None));
    }

    #[test]
    fn any_range_is_accepted() {
        for (range, count) in [(0..0, 0), (Range { start: 5, end: 3 }, 0), (i64::MIN..i64::MAX, 3)] {
            let mut windows = QueryWindows::new(&range, i64::MAX, 1);
            assert_eq!(windows.by_ref().count(), count, "{range:?}");
            windows.adapt_width(i64::MAX, 0.0);
            assert!(windows.split_window(&range).is_none_or(|[first, second]| first.end == second.start));
        }
    }
}
