//! Finds the history of which Thanos has kept only aggregates.

use crate::meta::TsdbMeta;
use model::{Labels, TimeRange};
use std::collections::{HashMap, HashSet};

/// What the raw blocks of a tenant contain.
pub struct RawCoverage<'a> {
    /// By the labels of their producer, sorted by start.
    times: HashMap<Labels, Vec<TimeRange>>,
    sources: HashSet<&'a str>,
}

impl<'a> RawCoverage<'a> {
    pub fn new(raw_blocks: &[&'a TsdbMeta]) -> RawCoverage<'a> {
        let mut times: HashMap<Labels, Vec<TimeRange>> = HashMap::new();
        let mut sources = HashSet::new();
        for meta in raw_blocks {
            times.entry(meta.producer_labels()).or_default().push(meta.times());
            sources.extend(meta.sources().iter().map(String::as_str));
        }

        for ranges in times.values_mut() {
            ranges.sort_by_key(|range| range.min);
        }
        RawCoverage { times, sources }
    }

    /// Returns the parts of `range` in which a downsampled block has no raw counterpart, oldest first.
    pub fn find_gaps(&self, downsampled: &TsdbMeta, range: TimeRange) -> Vec<TimeRange> {
        // Each resolution is compacted separately, so a block can span an outage that lies between two raw blocks.
        let sources = downsampled.sources();
        if !sources.is_empty() && sources.iter().all(|source| self.sources.contains(source.as_str())) {
            return Vec::new();
        }

        let mut gaps = Vec::new();
        let mut rest = downsampled.times().intersect(range);
        for raw in self.times.get(&downsampled.producer_labels()).into_iter().flatten() {
            if rest.intersect(*raw).is_empty() {
                continue;
            }
            if rest.min < raw.min {
                gaps.push(TimeRange::new(rest.min, raw.min - 1));
            }
            rest.min = raw.max + 1;
        }

        if !rest.is_empty() {
            gaps.push(rest);
        }
        gaps
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Each letter of `sources` is a block.
    fn meta(cluster: &str, start: i64, end: i64, sources: &str) -> TsdbMeta {
        let json = json!({
            "minTime": start, "maxTime": end, "thanos": {"labels": {"cluster": cluster}},
            "compaction": {"sources": Vec::from_iter(sources.chars())},
        });
        TsdbMeta::parse(json.to_string().as_bytes()).unwrap()
    }

    #[track_caller]
    fn check(raw: &[TsdbMeta], range: TimeRange, expected: &[(i64, i64)]) {
        let gaps = RawCoverage::new(&Vec::from_iter(raw)).find_gaps(&meta("eu", 10, 50, "ab"), range);
        assert_eq!(Vec::from_iter(gaps.iter().map(|gap| (gap.min, gap.max + 1))), expected);
    }

    #[test]
    fn only_raw_blocks_of_the_same_producer_cover_a_time() {
        let all = TimeRange::ALL;
        check(&[], all, &[(10, 50)]);
        check(&[meta("us", 10, 50, "c")], all, &[(10, 50)]);
        check(&[meta("eu", i64::MIN, i64::MAX, "")], all, &[]);
        check(&[meta("eu", 30, 50, ""), meta("eu", 10, 30, ""), meta("eu", 15, 20, "")], all, &[]);
        check(&[meta("eu", 11, 20, "a"), meta("eu", 30, 49, "")], all, &[(10, 11), (20, 30), (49, 50)]);
    }

    #[test]
    fn gaps_outside_the_range_do_not_count() {
        check(&[meta("eu", 30, 50, "b")], TimeRange::new(30, 99), &[]);
        check(&[meta("eu", 30, 50, "b")], TimeRange::new(0, 19), &[(10, 20)]);
        check(&[], TimeRange::new(50, 99), &[]);
    }

    #[test]
    fn an_outage_between_the_sources_is_no_gap() {
        check(&[meta("eu", 10, 20, "a"), meta("eu", 30, 50, "b")], TimeRange::ALL, &[]);
    }
}
