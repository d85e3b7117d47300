//! The number of streams, entries and bytes that match a selector, by label and by time.
//!
//! Bytes are those of the lines, without labels and structured metadata, as in `bytes_over_time`.

use crate::api::loki::request::{LokiRequest, align_to_step, parse_selector};
use crate::error::QueryError;
use crate::execution::query_context::{QueryContext, QueryWork};
use crate::log_rows::line_counts::{LineMeasure, count_lines};
use eval::json;
use model::{Labels, Matcher, TimeRange};
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

const DEFAULT_VOLUME_LIMIT: usize = 100;
/// Ouro has no chunks of lines. Their number is that of the pages of this size which the streams would fill.
const LINES_PER_CHUNK: u64 = 2048;

pub fn stats(request: &LokiRequest) -> Result<QueryWork<String>, QueryError> {
    let (start, end) = request.time_range()?;
    let matchers = parse_selector(request.params.get("query").unwrap_or(""))?;

    Ok(Arc::new(move |context| {
        let range = TimeRange::new(start, end.saturating_sub(1));
        let mut streams: HashMap<Labels, u64> = HashMap::new();
        let mut bytes = 0;
        count_lines(&context.logs.lines(), &matchers, range, None, LineMeasure::LinesAndBytes, |labels, sums| {
            *streams.entry(labels.clone()).or_default() += sums.iter().map(|sum| sum.rows).sum::<u64>();
            bytes += sums.iter().map(|sum| sum.bytes).sum::<u64>();
        })?;

        let chunks: u64 = streams.values().map(|lines| lines.div_ceil(LINES_PER_CHUNK)).sum();
        let entries: u64 = streams.values().sum();
        let streams = streams.len();
        Ok(format!("{{\"streams\":{streams},\"chunks\":{chunks},\"entries\":{entries},\"bytes\":{bytes}}}"))
    }))
}

/// How streams are grouped in volume requests.
#[derive(Clone)]
struct VolumeGrouping {
    /// The labels to group by. If it is empty, all labels of a stream count.
    targets: Vec<String>,
    /// Whether a stream must have all of these labels.
    needs_all: bool,
    /// Whether to group by label names only, without their values.
    by_name: bool,
    /// The maximum number of groups per step.
    limit: usize,
}

/// Names and values of labels.
type VolumeGroup = Vec<(String, String)>;

impl VolumeGrouping {
    fn from_request(request: &LokiRequest, matchers: &[Matcher]) -> Result<VolumeGrouping, QueryError> {
        let by_name = match request.params.get("aggregateBy").unwrap_or("series") {
            "series" => false,
            "labels" => true,
            other => {
                return Err(QueryError::bad_input(format!(
                    "invalid aggregation option {other:?}: it is series or labels"
                )));
            }
        };
        let named =
            request.params.get("targetLabels").unwrap_or("").split(',').map(str::trim).filter(|n| !n.is_empty());
        let mut targets: Vec<String> = named.map(str::to_owned).collect();
        let needs_all = !targets.is_empty();
        if !needs_all && !by_name {
            targets = matchers.iter().map(|m| m.name.clone()).collect();
        }
        targets.sort();
        targets.dedup();
        let limit = match request.params.get("limit") {
            None => DEFAULT_VOLUME_LIMIT,
            Some(_) => request.limit(u32::MAX)?,
        };
        Ok(VolumeGrouping { targets, needs_all, by_name, limit })
    }

    /// Returns the groups to which a stream belongs.
    fn groups_of_stream(&self, stream: &Labels) -> Vec<VolumeGroup> {
        let is_target = |name: &str| self.targets.is_empty() || self.targets.iter().any(|target| target == name);
        let own = stream.iter().filter(|(name, _)| is_target(name));
        let group: VolumeGroup = own.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        if group.is_empty() || self.needs_all && group.len() < self.targets.len() {
            return Vec::new();
        }
        match self.by_name {
            true => group.into_iter().map(|(name, _)| vec![(name, String::new())]).collect(),
            false => vec![group],
        }
    }
}

/// The bytes of each group at each step.
type GroupVolumes = Vec<(VolumeGroup, BTreeMap<usize, u64>)>;

/// Returns the groups that are among the largest at any step, largest first. Steps begin at multiples of `step`.
fn compute_volumes(
    context: &QueryContext,
    matchers: &[Matcher],
    range: TimeRange,
    grouping: &VolumeGrouping,
    step: Option<i64>,
) -> Result<GroupVolumes, QueryError> {
    let step_of = |time: i64| step.map_or(0, |step| (time.div_euclid(step) - range.min.div_euclid(step)) as usize);
    let mut streams: HashMap<Labels, BTreeMap<usize, u64>> = HashMap::new();
    count_lines(&context.logs.lines(), matchers, range, step, LineMeasure::LinesAndBytes, |labels, sums| {
        let volumes = streams.entry(labels.clone()).or_default();
        for sum in sums {
            *volumes.entry(step_of(sum.time)).or_default() += sum.bytes;
        }
    })?;

    let mut steps: BTreeMap<usize, HashMap<VolumeGroup, u64>> = BTreeMap::new();
    for (stream, volumes) in &streams {
        for group in grouping.groups_of_stream(stream) {
            for (step, bytes) in volumes {
                *steps.entry(*step).or_default().entry(group.clone()).or_default() += bytes;
            }
        }
    }
    Ok(keep_largest(steps, grouping.limit))
}

fn keep_largest(steps: BTreeMap<usize, HashMap<VolumeGroup, u64>>, limit: usize) -> GroupVolumes {
    let mut found: BTreeMap<VolumeGroup, BTreeMap<usize, u64>> = BTreeMap::new();
    for (step, groups) in steps {
        let mut groups: Vec<_> = groups.into_iter().map(|(group, bytes)| (Reverse(bytes), group)).collect();
        groups.sort_unstable();
        for (Reverse(bytes), group) in groups.into_iter().take(limit) {
            found.entry(group).or_default().insert(step, bytes);
        }
    }
    let mut found: GroupVolumes = found.into_iter().collect();
    found.sort_by_key(|(_, steps)| Reverse(steps.values().sum::<u64>()));
    found
}

fn write_group_labels(out: &mut String, group: &[(String, String)]) {
    out.push_str("{\"metric\":");
    json::write_pairs(out, group.iter().map(|(name, value)| (name.as_str(), value.as_str())));
}

pub fn volume(request: &LokiRequest) -> Result<QueryWork<String>, QueryError> {
    let (start, end) = request.time_range()?;
    let matchers = parse_selector(request.params.get("query").unwrap_or(""))?;
    let grouping = VolumeGrouping::from_request(request, &matchers)?;

    Ok(Arc::new(move |context| {
        let range = TimeRange::new(start, end.saturating_sub(1));
        let found = compute_volumes(context, &matchers, range, &grouping, None)?;
        let mut out = String::from("{\"resultType\":\"vector\",\"result\":");
        json::write_list(&mut out, &found, |out, (group, steps)| {
            write_group_labels(out, group);
            out.push_str(",\"value\":");
            json::write_point(out, end / 1_000_000, steps.values().sum::<u64>() as f64);
            out.push('}');
        });
        out.push('}');
        Ok(out)
    }))
}

pub fn volume_range(request: &LokiRequest) -> Result<QueryWork<String>, QueryError> {
    let (start, end) = request.time_range()?;
    let step = request.step(start, end)?;
    let (first, _) = align_to_step(start, end, step);
    let matchers = parse_selector(request.params.get("query").unwrap_or(""))?;
    let grouping = VolumeGrouping::from_request(request, &matchers)?;

    Ok(Arc::new(move |context| {
        let range = TimeRange::new(start, end.saturating_sub(1));
        let found = compute_volumes(context, &matchers, range, &grouping, Some(step))?;
        let mut out = String::from("{\"resultType\":\"matrix\",\"result\":");
        json::write_list(&mut out, &found, |out, (group, steps)| {
            write_group_labels(out, group);
            out.push_str(",\"values\":");
            json::write_list(out, steps, |out, (at, bytes)| {
                json::write_point(out, step_end(first, end, step, *at) / 1_000_000, *bytes as f64);
            });
            out.push('}');
        });
        out.push('}');
        Ok(out)
    }))
}

/// Returns the timestamp of a step's volume: the last millisecond of the step, or the end of the range for the last
/// step.
fn step_end(first: i64, end: i64, step: i64, at: usize) -> i64 {
    let next = (at as i64).saturating_add(1).saturating_mul(step).saturating_add(first);
    if next >= end { end } else { next - 1_000_000 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn streams_are_grouped_by_target_labels() {
        let stream = Labels::from_pairs([("app", "web"), ("env", "prod"), ("pod", "a")]);
        let check = |targets: &[&str], needs_all, by_name, want: &str| {
            let targets = targets.iter().map(|name| (*name).to_owned()).collect();
            let grouping = VolumeGrouping { targets, needs_all, by_name, limit: 1 };
            let text = |group: &VolumeGroup| {
                group.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(",")
            };
            let found: Vec<String> = grouping.groups_of_stream(&stream).iter().map(text).collect();
            assert_eq!(found.join(" "), want);
        };
        check(&["app", "none"], false, false, "app=web");
        check(&["app", "pod"], true, false, "app=web,pod=a");
        check(&["app", "none"], true, false, "");
        check(&["none"], false, false, "");
        check(&["env"], true, true, "env=");
        check(&[], false, true, "app= env= pod=");
        check(&[], false, false, "app=web,env=prod,pod=a");
    }

    #[test]
    fn each_step_keeps_its_largest_groups() {
        let group = |name: &str| vec![(name.to_owned(), String::new())];
        let step =
            |all: &[(&str, u64)]| all.iter().map(|(name, bytes)| (group(name), *bytes)).collect::<HashMap<_, _>>();
        let steps = BTreeMap::from([(0, step(&[("a", 5), ("b", 1), ("c", 2)])), (2, step(&[("b", 9), ("c", 3)]))]);
        let found = keep_largest(steps, 1);
        assert_eq!(found, [(group("b"), BTreeMap::from([(2, 9)])), (group("a"), BTreeMap::from([(0, 5)]))]);
    }

    #[test]
    fn volumes_have_the_time_of_the_end_of_their_step() {
        const SECOND: i64 = 1_000_000_000;
        let at = |step| step_end(600 * SECOND, 1_300 * SECOND, 300 * SECOND, step) / 1_000_000;
        assert_eq!([at(0), at(1), at(2)], [899_999, 1_199_999, 1_300_000]);
        assert_eq!(step_end(0, 600 * SECOND, 300 * SECOND, 1), 600 * SECOND);
    }
}
