//! The parameter `interval` of log queries: returns only lines that are at least that far apart.

use eval::source::{LogDirection, LogSource};
use logql::{LogEntry, LogqlError, LogqlExpr, LogqlOptions, StreamEntries};
use model::Labels;
use std::collections::BTreeMap;

/// The minimum number of lines to read at once: many may lie between two lines that are returned.
const MIN_LINES_PER_READ: usize = 1000;

/// Like [`logql::entries`], but two returned lines are at least `interval` nanoseconds apart, also across streams.
/// `interval` must be greater than zero.
#[allow(clippy::too_many_arguments)] // the parameters of a log query and `interval`
pub fn entries_at_interval(
    source: &dyn LogSource,
    expr: &LogqlExpr,
    (mut start, mut end): (i64, i64),
    limit: usize,
    order: LogDirection,
    interval: i64,
    options: &LogqlOptions,
) -> Result<Vec<StreamEntries>, LogqlError> {
    let mut taken: BTreeMap<Labels, Vec<LogEntry>> = BTreeMap::new();
    let mut count = 0;
    loop {
        let look = limit.max(MIN_LINES_PER_READ);
        let mut found: Vec<(Labels, LogEntry)> = Vec::new();
        let streams = logql::select_entries(source, expr, start, end, look, order, options)?;
        let mut skipped_bytes: usize = streams.iter().map(StreamEntries::charged_bytes).sum();
        for StreamEntries { labels, entries } in streams {
            found.extend(entries.into_iter().map(|entry| (labels.clone(), entry)));
        }
        let is_last = found.len() < look;
        found.sort_by_key(|(_, entry)| if order == LogDirection::Forward { entry.time_ns } else { !entry.time_ns });
        for (labels, entry) in found {
            if entry.time_ns < start || entry.time_ns >= end {
                continue; // too close to the previous line
            }
            match order {
                LogDirection::Forward => start = entry.time_ns.saturating_add(interval),
                LogDirection::Backward => end = entry.time_ns.saturating_sub(interval).saturating_add(1),
            }
            skipped_bytes -= entry.memory_bytes(&labels);
            taken.entry(labels).or_default().push(entry);
            count += 1;
            if count == limit {
                break;
            }
        }
        options.memory.release(skipped_bytes as u64);

        if is_last || count == limit {
            let streams = taken.into_iter().map(|(labels, entries)| StreamEntries { labels, entries });
            return Ok(streams.collect());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use eval::source::{LineSelection, PageIter, PageSource, SourceError};
    use model::LogPage;

    struct FakeLines(LogPage);

    impl PageSource for FakeLines {
        fn pages(&self, _: &LineSelection) -> Result<PageIter<'_>, SourceError> {
            Ok(Box::new(std::iter::once(Ok(self.0.clone()))))
        }
    }

    #[test]
    fn returned_lines_are_at_least_the_interval_apart() {
        let mut page = LogPage::new(Labels::from_pairs([("a", "b")]));
        (0..5000).for_each(|time| page.push(time, "x", Labels::empty()));
        let source = FakeLines(page);
        let expr = logql::parse(r#"{a="b"}"#).expect("a query");
        let check = |order, range, limit, interval, want: &[i64]| {
            let found = entries_at_interval(&source, &expr, range, limit, order, interval, &LogqlOptions::default())
                .expect("lines");
            let times: Vec<i64> = found.iter().flat_map(|s| &s.entries).map(|entry| entry.time_ns).collect();
            assert_eq!(times, want, "{order:?} {range:?} {limit} {interval}");
        };
        check(LogDirection::Forward, (0, 5000), 100, 1500, &[0, 1500, 3000, 4500]);
        check(LogDirection::Backward, (0, 5000), 100, 1500, &[4999, 3499, 1999, 499]);
        check(LogDirection::Backward, (0, 5000), 2, 10, &[4999, 4989]);
        check(LogDirection::Forward, (7, 12), 100, 1, &[7, 8, 9, 10, 11]);
        check(LogDirection::Forward, (6000, 7000), 100, 1, &[]);

        let options = LogqlOptions::default();
        let found = entries_at_interval(&source, &expr, (0, 5000), 9, LogDirection::Forward, 1500, &options);
        let found_bytes: usize = found.expect("lines").iter().map(StreamEntries::charged_bytes).sum();
        assert_eq!(options.memory.held(), found_bytes as u64, "skipped lines are released");
    }
}
