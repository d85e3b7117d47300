//! Divides the series of a query into partitions of about equal work, one for each querier or thread.
//!
//! All objects have their series in the same order, so a partition consists of the series between two label sets, and
//! its pages are adjacent. A series of a head may lack labels, so it joins the partition that has its identity.

use crate::backends::split_thresholds::SplitThresholds;
use crate::error::{QueryError, in_object};
use crate::metric_rows::identity_index::IdentityIndex;
use crate::metric_rows::merged_series::MergedSeries;
use crate::metric_rows::object_series::{MatchedObject, MatchedObjects};
use eval::source::SeriesIter;
use metrics::{IdentifiedSeries, SeriesProjection};
use model::{Labels, TimeRange};

/// The minimum number of series for another partition.
const MIN_PARTITION_SERIES: usize = 2_000;
/// The number of series in heads whose labels are compared to find the partition bounds.
const MAX_COMPARED_LABELS: usize = 1_000;

/// With fewer series in heads, [`MinSizeIter`] does not count them, because their answer is small.
const MIN_COUNTED_SERIES: usize = 500;

/// The series from one label set up to that of the next partition.
pub struct SeriesPartition {
    /// `None` for the first partition.
    pub start: Option<Labels>,
    pub objects: MatchedObjects,
    pub heads: Vec<IdentifiedSeries>,
}

/// Returns up to `ways` runs of the series in objects and heads. Heads may be in any order. Of objects, only what
/// `projection` names is decoded.
pub fn partition_series<'a>(
    found: MatchedObjects,
    heads: Vec<IdentifiedSeries>,
    range: TimeRange,
    ways: usize,
    splits: SplitThresholds,
    projection: &SeriesProjection,
) -> Result<Vec<SeriesIter<'a>>, QueryError> {
    let count = ways.min(worthwhile_partitions(&found, &heads, splits) as usize).max(1);
    let partitions = divide_series(found, heads, count, projection)?;

    let objects = partitions.iter().flat_map(|partition| &partition.objects);
    let reader_count = objects.filter(|object| !object.found.is_empty()).count();
    let mut runs = Vec::new();
    for SeriesPartition { objects, heads, .. } in partitions {
        runs.push(partition_iter(objects, heads, range, projection, reader_count));
    }
    Ok(runs)
}

/// Returns `count` partitions. Above 1, an object or the heads must have at least as many series.
pub fn divide_series(
    mut found: MatchedObjects,
    heads: Vec<IdentifiedSeries>,
    count: usize,
    projection: &SeriesProjection,
) -> Result<Vec<SeriesPartition>, QueryError> {
    let follows_heads = is_in_order(projection) && heads.len() >= largest_object(&found).map_or(1, |o| o.found.len());
    let bounds = if follows_heads { head_bounds(&heads, count) } else { object_bounds(&found, count)? };
    let mut objects = bounds.iter().map(|bound| split_off_before(&mut found, bound)).collect::<Result<Vec<_>, _>>()?;
    objects.push(found);
    objects.resize_with(count, Vec::new);

    let heads = if count == 1 || heads.is_empty() {
        vec![heads]
    } else if is_in_order(projection) {
        let partition_of = |head: &IdentifiedSeries| {
            let labels = head.series.labels();
            bounds.partition_point(|bound| metrics::compare_labels(bound, &labels).is_le())
        };
        distribute(&heads.iter().map(partition_of).collect::<Vec<_>>(), heads, count)
    } else {
        distribute(&partitions_by_identity(&heads, &mut objects)?, heads, count)
    };

    let mut starts = [None].into_iter().chain(bounds.into_iter().map(Some));
    let mut heads = heads.into_iter();
    let mut partitions = Vec::new();
    for objects in objects {
        let start = starts.next().flatten();
        partitions.push(SeriesPartition { start, objects, heads: heads.next().unwrap_or_default() });
    }
    Ok(partitions)
}

/// Whether series come in label order. A consumer that needs all data may pass them on in that order.
fn is_in_order(projection: &SeriesProjection) -> bool {
    projection.labels.is_none() && !projection.newest_only && !projection.presence_only
}

/// Returns the partition of each series of heads: the one whose objects have it. Other series are divided evenly.
fn partitions_by_identity(
    heads: &[IdentifiedSeries],
    partitions: &mut [MatchedObjects],
) -> Result<Vec<usize>, QueryError> {
    let identities: Vec<u128> = heads.iter().map(|head| head.identity).collect();
    let index = IdentityIndex::new(&identities);
    let mut numbers: Vec<usize> = (0..heads.len()).map(|at| at * partitions.len() / heads.len()).collect();
    for (number, objects) in partitions.iter_mut().enumerate() {
        for object in objects {
            let own = object.load_identities()?;
            own.iter().filter_map(|identity| index.find(&identities, *identity)).for_each(|at| numbers[at] = number);
        }
    }
    // Two heads may have the same series. The index finds the first.
    Ok(identities.iter().map(|identity| index.find(&identities, *identity).map_or(0, |first| numbers[first])).collect())
}

/// Moves each series to the one of `count` lists that `numbers` names.
fn distribute(numbers: &[usize], heads: Vec<IdentifiedSeries>, count: usize) -> Vec<Vec<IdentifiedSeries>> {
    let size = |list: usize| numbers.iter().filter(|number| **number == list).count();
    let mut lists: Vec<_> = (0..count).map(|list| Vec::with_capacity(size(list))).collect();
    numbers.iter().zip(heads).for_each(|(number, head)| lists[*number].push(head));
    lists
}

/// Splits off the series that come before `bound`.
pub fn split_off_before(found: &mut MatchedObjects, bound: &Labels) -> Result<MatchedObjects, QueryError> {
    found.iter_mut().map(|object| object.split_off_before(bound)).collect()
}

/// Returns the number of partitions for which there is enough work.
pub fn worthwhile_partitions(found: &[MatchedObject], heads: &[IdentifiedSeries], splits: SplitThresholds) -> f64 {
    let in_objects: u64 = found.iter().map(|object| object.found.estimated_samples()).sum();
    let series = largest_object(found).map_or(0, |object| object.found.len()).max(heads.len()) as f64;

    let by_samples = (in_objects + count_head_samples(heads)) as f64 / splits.samples_per_partition as f64;
    by_samples.max(series / MIN_PARTITION_SERIES as f64).min(series)
}

/// Returns the number of queriers for which there is enough work within `range`.
pub fn worthwhile_queriers(
    found: &[MatchedObject],
    heads: &[IdentifiedSeries],
    range: TimeRange,
    splits: SplitThresholds,
) -> usize {
    let samples: f64 = found.iter().map(|object| object.estimated_samples(range)).sum();
    let series = largest_object(found).map_or(0, |object| object.found.len());

    // Passing on what heads have costs about as much as evaluating it.
    let by_samples = (samples as u64).saturating_sub(count_head_samples(heads)) / splits.samples_per_peer;
    let by_series = series.saturating_sub(heads.len()) / MIN_PARTITION_SERIES;
    by_series.max(by_samples as usize).min(series)
}

fn count_head_samples(heads: &[IdentifiedSeries]) -> u64 {
    heads.iter().map(|head| (head.series.values.len() + head.series.histograms.len()) as u64).sum()
}

/// Returns the object with the most series, unless none has any.
pub(super) fn largest_object(found: &[MatchedObject]) -> Option<&MatchedObject> {
    found.iter().filter(|object| !object.found.is_empty()).max_by_key(|object| object.found.len())
}

/// Returns the bounds that divide the largest object into `count` equal parts.
fn object_bounds(found: &[MatchedObject], count: usize) -> Result<Vec<Labels>, QueryError> {
    let Some(MatchedObject { found, name, .. }) = largest_object(found) else { return Ok(Vec::new()) };
    (1..count).map(|number| found.labels_at(found.len() * number / count).map_err(in_object(name))).collect()
}

/// Estimates the bounds that divide the series of heads into `count` equal parts from a sample of them.
fn head_bounds(heads: &[IdentifiedSeries], count: usize) -> Vec<Labels> {
    if count == 1 {
        return Vec::new();
    }
    let every = heads.len().div_ceil(MAX_COMPARED_LABELS);
    let mut some: Vec<Labels> = heads.iter().step_by(every).map(|head| head.series.labels()).collect();
    some.sort_by(metrics::compare_labels);
    (1..count).map(|number| some[some.len() * number / count].clone()).collect()
}

/// An iterator that knows a minimum number of items, so that a consumer can charge memory for them before it reads
/// them.
pub struct MinSizeIter<I> {
    items: I,
    min_size: usize,
}

impl<I: Iterator> MinSizeIter<I> {
    pub fn new(min_size: usize, items: I) -> MinSizeIter<I> {
        MinSizeIter { items, min_size }
    }
}

impl<I: Iterator> Iterator for MinSizeIter<I> {
    type Item = I::Item;

    fn next(&mut self) -> Option<I::Item> {
        self.min_size = self.min_size.saturating_sub(1);
        self.items.next()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.min_size, None)
    }
}

/// Returns a minimum number of series with samples in the range: the series of one object that lies within it, or those
/// of heads.
fn min_series_count(found: &[MatchedObject], heads: &[IdentifiedSeries], range: TimeRange) -> usize {
    let is_within = |times: TimeRange| range.min <= times.min && times.max <= range.max;
    let in_object = found.iter().filter(|object| is_within(object.times)).map(|object| object.found.len()).max();
    let in_heads = match heads.len() {
        // Two heads may have the same series.
        MIN_COUNTED_SERIES.. => {
            let identities: Vec<u128> = heads.iter().map(|head| head.identity).collect();
            let index = IdentityIndex::new(&identities);
            (0..heads.len()).filter(|&at| index.find(&identities, identities[at]) == Some(at)).count()
        }
        _ => 0,
    };
    in_object.unwrap_or(0).max(in_heads)
}

fn partition_iter<'a>(
    found: MatchedObjects,
    heads: Vec<IdentifiedSeries>,
    range: TimeRange,
    projection: &SeriesProjection,
    reader_count: usize,
) -> SeriesIter<'a> {
    // Only an answer with all labels is checked against the number.
    let min_size = if projection.labels.is_none() { min_series_count(&found, &heads, range) } else { 0 };
    Box::new(MinSizeIter::new(min_size, merge_sources(found, heads, range, projection, reader_count)))
}

fn merge_sources<'a>(
    found: MatchedObjects,
    heads: Vec<IdentifiedSeries>,
    range: TimeRange,
    projection: &SeriesProjection,
    reader_count: usize,
) -> SeriesIter<'a> {
    let mut found: Vec<MatchedObject> = found.into_iter().filter(|object| !object.found.is_empty()).collect();
    if heads.is_empty() && found.len() < 2 {
        return match found.pop() {
            Some(only) => Box::new(only.into_series(range, projection, reader_count)),
            None => Box::new(std::iter::empty()),
        };
    }
    let projection = projection.clone();
    let mut source_times: Vec<TimeRange> = found.iter().map(|object| object.times).collect();
    if projection.totals_only {
        let first_times = heads.iter().flat_map(|head| {
            head.series
                .times
                .first()
                .copied()
                .into_iter()
                .chain(head.series.histograms.first().map(|sample| sample.time))
        });
        source_times.extend(first_times.min().map(|first| TimeRange::new(first, i64::MAX)));
    }

    let newest_only = projection.newest_only;
    let in_order = is_in_order(&projection);
    let open_all = move || {
        let open = |object: MatchedObject| {
            // Finding resets needs all buckets if samples of another source may lie between those of the object.
            let totals_only =
                projection.totals_only && source_times.iter().filter(|times| times.overlaps(object.times)).count() == 1;
            object.open_for_merge(range, &SeriesProjection { totals_only, ..projection.clone() }, reader_count)
        };
        found.into_iter().map(open).collect()
    };
    Box::new(MergedSeries::new(heads, newest_only, in_order, Box::new(open_all)))
}
