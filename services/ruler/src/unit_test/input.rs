//! Turns the input of a test into samples and log lines.

use super::format::{RuleTestCase, TestInputLine, TestInputStream};
use super::notation::{TestSeriesValues, parse_labels, parse_values};
use crate::storage::memory_rows::MemoryRows;
use model::{Labels, LogPage};
use std::collections::BTreeMap;
use tenancy::DiscoverySettings;
use wire::discover::{DETECTED_LEVEL, LevelDetector};

/// Of all series of a test, up to its last expectation.
const MAX_VALUES: usize = 20_000_000;
const MAX_LINE_COUNT: u32 = 1_000_000;

/// Stores the values of `input_series` as the time of a test passes. Rules never see later ones, as in promtool.
pub struct SeriesFeed {
    /// Those that may have more values.
    series: BTreeMap<Labels, TestSeriesValues>,
    start_ms: i64,
    interval_ms: i64,
    next_index: i64,
    value_count: usize,
}

impl SeriesFeed {
    /// If a series is listed twice, the last entry counts.
    pub(crate) fn new(case: &RuleTestCase, step_ms: i64) -> Result<SeriesFeed, String> {
        let mut series = BTreeMap::new();
        for input in &case.input_series {
            series.insert(parse_labels(&input.series)?, parse_values(&input.values)?);
        }

        Ok(SeriesFeed {
            series,
            start_ms: case.start_timestamp.0,
            interval_ms: if case.interval.0 > 0 { case.interval.0 } else { step_ms },
            next_index: 0,
            value_count: 0,
        })
    }

    pub(crate) fn advance(&mut self, elapsed_ms: i64, rows: &mut MemoryRows) -> Result<(), String> {
        let due = self.next_index..elapsed_ms / self.interval_ms + 1;
        self.next_index = due.end;
        if due.is_empty() {
            return Ok(());
        }
        self.series.retain(|labels, values| {
            let mut count = 0;
            let times = due.clone().map(|index| self.start_ms + index * self.interval_ms);
            let samples = times.zip(values).take(MAX_VALUES + 1 - self.value_count).inspect(|_| count += 1);
            rows.push_samples(labels, samples.filter_map(|(time, value)| Some((time, value?))));
            self.value_count += count;
            count > 0
        });
        if self.value_count > MAX_VALUES {
            return Err(format!("it needs more than {MAX_VALUES} values of input_series; raise interval"));
        }
        Ok(())
    }
}

/// Lines get the level that a server would detect.
pub(crate) fn load_stream(stream: &TestInputStream, start_ms: i64) -> Result<LogPage, String> {
    let mut page = LogPage::new(parse_labels(&stream.stream)?);
    let fields = DiscoverySettings::default().level_fields;
    let mut levels = LevelDetector::new(&fields);
    page.labels.iter().for_each(|(name, value)| levels.add_field(name, value));
    for TestInputLine { line, metadata, at, every, count } in &stream.lines {
        if *count > Some(MAX_LINE_COUNT) {
            return Err(format!("the count of a line can be {MAX_LINE_COUNT} at most"));
        }
        let level = levels.detect(line).map(|level| (DETECTED_LEVEL, level));
        let given = metadata.0.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let metadata = Labels::from_pairs(given.chain(level));
        for n in 0..i64::from(count.unwrap_or(1)) {
            let time_ms = every.0.saturating_mul(n).saturating_add(start_ms + at.0);
            page.push(time_ms.saturating_mul(1_000_000), line, metadata.clone());
        }
    }
    Ok(page)
}
