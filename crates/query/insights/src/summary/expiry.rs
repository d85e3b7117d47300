//! Removes expired lines from a summary, which costs far less than summarizing the remaining ones.

use super::{CountSeries, LogSummary};
use crate::steps::SECOND_NS;

impl LogSummary {
    /// Also removes the lines that share a count with earlier ones, which are those of a minute at most. The summary must
    /// not be folded.
    pub fn without_lines_before(&self, oldest_ns: i64) -> LogSummary {
        let mut streams = self.streams.clone();
        for stream in &mut streams {
            let has_expired_lines = stream.series.iter().any(|series| series.times.min < oldest_ns);
            for series in stream.series.iter_mut().filter(|series| series.times.min < oldest_ns) {
                remove_counts_before(series, oldest_ns);
            }
            stream.series.retain(|series| !series.counts.is_empty());
            stream
                .durations
                .retain(|durations| i64::from(durations.time) * SECOND_NS >= oldest_ns || !has_expired_lines);

            stream.releases.retain(|(_, times)| times.max >= oldest_ns);
            let first_ns = stream.series.iter().map(|series| series.times.min).min().unwrap_or(oldest_ns);
            for (_, times) in &mut stream.releases {
                times.min = times.min.max(first_ns).min(times.max);
            }
        }
        streams.retain(|stream| !stream.series.is_empty());
        LogSummary::new(self.resolution_seconds, self.patterns.clone(), streams)
    }
}

fn remove_counts_before(series: &mut CountSeries, oldest_ns: i64) {
    let to_ns = |second: u32| i64::from(second) * SECOND_NS;
    series.counts.retain(|(time, _)| to_ns(*time) >= oldest_ns);
    series.durations.retain(|duration| to_ns(duration.time) >= oldest_ns);
    if let Some((first, _)) = series.counts.iter().min() {
        series.times.min = to_ns(*first);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SummaryBuilder;
    use eval::source::RowBatch;
    use model::{Labels, LogPage};

    /// Summarizes lines since a minute. The stream `old` ends after two.
    fn summarize(first_minute: i64, resolution: i64) -> LogSummary {
        let mut builder = SummaryBuilder::default();
        for (name, end) in [("shop", 9), ("old", 2)].into_iter().filter(|(_, end)| *end > first_minute) {
            let mut page = LogPage::new(Labels::from_pairs([("service_name", name)]));
            for minute in first_minute..end {
                page.push(minute * 60 * SECOND_NS, "GET /a 200 9ms", Labels::from_pairs([("release", "v2")]));
                page.push(minute * 60 * SECOND_NS, "KeyError: 'A'", Labels::empty());
            }
            builder.add_rows(RowBatch::Lines(page), resolution).expect("lines need no reading");
        }
        builder.finish()
    }

    #[test]
    fn what_is_left_is_the_summary_of_the_remaining_lines() {
        for resolution in [1, 60] {
            for minute in 0..9 {
                let left = summarize(0, resolution).without_lines_before((minute * 60 - 59) * SECOND_NS);
                assert_eq!(left, summarize(minute, resolution), "minute {minute}");
            }
        }
    }
}
