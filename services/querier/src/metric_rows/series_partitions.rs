//! Divides the series of a query into partitions of about equal work, one for each thread.
//!
//! All objects have their series in the same order, so a partition consists of the series between two label sets, and
//! its pages are adjacent. A series of a head may lack labels, so it joins the partition that has its identity.

use crate::backends::split_thresholds::SplitThresholds;
use crate::error::QueryError;
use crate::metric_rows::identity_index::IdentityIndex;
use crate::metric_rows::merged_series::MergedSeries;
use crate::object_cache::object_readers::in_object;
use crate::read_control::read_budget::{MemoryCharge, ReadBudget};
use eval::source::{SelectHints, SeriesIter, SourceError};
use metrics::{FoundSeries, IdentifiedSeries, LabelFilter, MetricPartReader, PartSeriesIter, SeriesProjection};
use model::{Labels, Matcher, SeriesSamples, TimeRange};
use std::sync::Arc;

/// The minimum number of series for another partition.
const MIN_PARTITION_SERIES: usize = 2_000;
/// The bytes that a series' identity and its index entry take.
const IDENTITY_BYTES: usize = 32;
/// The number of series in heads whose labels are compared to find the partition bounds.
const MAX_COMPARED_LABELS: usize = 1_000;

/// With fewer series in heads, [`MinSizeIter`] does not count them, because their answer is small.
const MIN_COUNTED_SERIES: usize = 500;

/// The matching series of an object, and the memory charged for them.
pub struct MatchedObject {
    found: FoundSeries,
    /// The identities of the series, if they were needed to divide the series of heads.
    identities: Option<Vec<u128>>,
    /// The time range of the object's samples.
    times: TimeRange,
    name: String,
    charge: MemoryCharge,
}

/// Translates what the query needs into what readers must decode.
pub fn columns_to_read(hints: &SelectHints) -> SeriesProjection {
    let labels = hints.label_filter().map(|keep| Arc::new(keep) as LabelFilter);
    SeriesProjection { labels, newest_only: hints.newest_only, presence_only: hints.presence_only }
}

/// Returns the length of a range, and at least 1.
pub fn milliseconds(range: TimeRange) -> f64 {
    (range.max as f64 - range.min as f64).max(0.0) + 1.0
}

/// Ordered from oldest to newest.
pub type MatchedObjects = Vec<MatchedObject>;

impl MatchedObject {
    /// Finds the series that match all matchers, and charges the list to `reading`.
    pub fn find_series(
        reader: &Arc<MetricPartReader>,
        name: &str,
        times: TimeRange,
        matchers: &[Matcher],
        reading: &Arc<ReadBudget>,
    ) -> Result<MatchedObject, QueryError> {
        let mut charge = reading.charge();
        charge.resize(reader.find_memory_bytes())?;
        let found = reader.find_series(matchers).map_err(in_object(name))?;
        charge.resize(found.memory_bytes())?;
        Ok(MatchedObject { found, identities: None, times, name: name.to_owned(), charge })
    }

    /// Estimates the number of samples within a range, as if they were spread evenly over the object's times.
    pub fn estimated_samples(&self, range: TimeRange) -> f64 {
        self.found.estimated_samples() as f64 * milliseconds(self.times.intersect(range)) / milliseconds(self.times)
    }

    fn split_off_before(&mut self, bound: &Labels) -> Result<MatchedObject, QueryError> {
        let found = self.found.split_before(bound).map_err(in_object(&self.name))?;
        let mut charge = self.charge.new_charge();
        charge.resize(found.memory_bytes())?;
        self.charge.resize(self.found.memory_bytes())?;
        Ok(MatchedObject { found, identities: None, times: self.times, name: self.name.clone(), charge })
    }

    /// Returns the identities of the series. They are computed unless `self.identities` has them.
    fn take_identities(&mut self) -> Result<Vec<u128>, QueryError> {
        self.identities.take().map_or_else(|| self.found.identities().map_err(in_object(&self.name)), Ok)
    }

    fn into_series(self, range: TimeRange, look: &SeriesProjection) -> ObjectSeries {
        let MatchedObject { found, name, charge, .. } = self;
        ObjectSeries {
            list_bytes: found.memory_bytes(),
            series: found.read(range, look.clone()),
            counted_bytes: 0,
            name,
            charge,
        }
    }
}

/// The series of an object while they are read.
pub struct ObjectSeries {
    series: PartSeriesIter<Arc<MetricPartReader>>,
    /// The bytes of the list of series, and the bytes read that were counted.
    list_bytes: usize,
    counted_bytes: u64,
    name: String,
    charge: MemoryCharge,
}

impl ObjectSeries {
    /// Returns the next series without labels: `None` after the last one, `Some(None)` if the series has no samples in
    /// the range.
    pub fn next_samples(&mut self) -> Result<Option<Option<SeriesSamples>>, QueryError> {
        let next = self.series.next_unlabelled().map_err(in_object(&self.name));
        let read = self.series.bytes_read();
        if read > self.counted_bytes {
            self.charge.reading().count_read(read - self.counted_bytes);
            self.counted_bytes = read;
        }
        self.charge.resize(self.list_bytes + self.series.memory_bytes())?;
        next
    }

    /// Skips the next series if it has no samples since `time`. Returns whether it did.
    pub fn skip_if_older(&mut self, time: i64) -> Result<bool, QueryError> {
        self.series.skip_older(time).map_err(in_object(&self.name))
    }

    /// Returns all labels of the next series.
    pub fn peek_labels(&mut self) -> Result<Option<Labels>, QueryError> {
        self.series.peek_labels().map_err(in_object(&self.name))
    }

    /// Returns the labels of the last returned series, as far as the query needs them.
    pub fn labels(&mut self) -> Result<Labels, QueryError> {
        self.series.last_labels().map_err(in_object(&self.name))
    }

    fn next_series(&mut self) -> Result<Option<SeriesSamples>, QueryError> {
        while let Some(series) = self.next_samples()? {
            if let Some(mut series) = series {
                series.labels = Some(self.labels()?);
                return Ok(Some(series));
            }
        }
        Ok(None)
    }
}

impl Iterator for ObjectSeries {
    type Item = Result<SeriesSamples, SourceError>;

    fn next(&mut self) -> Option<Result<SeriesSamples, SourceError>> {
        ObjectSeries::next_series(self).map_err(SourceError::from).transpose()
    }
}

/// Returns up to `ways` partitions of the series in objects and heads. Heads may be in any order. Of objects, only what
/// `look` names is decoded.
pub fn partition_series<'a>(
    mut found: MatchedObjects,
    heads: Vec<IdentifiedSeries>,
    range: TimeRange,
    ways: usize,
    splits: SplitThresholds,
    projection: &SeriesProjection,
) -> Result<Vec<SeriesIter<'a>>, QueryError> {
    let count = partition_count(&found, &heads, ways, splits);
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
    let mut heads = heads.into_iter();
    let partition = |objects| partition_iter(objects, heads.next().unwrap_or_default(), range, projection);
    Ok(objects.into_iter().map(partition).collect())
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
            let own = object.take_identities()?;
            object.charge.add(size_of_val(&own[..]))?;
            own.iter().filter_map(|identity| index.find(&identities, *identity)).for_each(|at| numbers[at] = number);
            object.identities = Some(own);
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

/// Returns the labels with which each partition but the first begins, for up to `ways` partitions.
pub fn partition_bounds(
    found: &[MatchedObject],
    ways: usize,
    splits: SplitThresholds,
) -> Result<Vec<Labels>, QueryError> {
    object_bounds(found, partition_count(found, &[], ways, splits))
}

fn partition_count(found: &[MatchedObject], heads: &[IdentifiedSeries], ways: usize, splits: SplitThresholds) -> usize {
    let samples: u64 = found.iter().map(|object| object.found.estimated_samples()).sum();
    let in_heads: usize = heads.iter().map(|head| head.series.values.len() + head.series.histograms.len()).sum();
    let series = largest_object(found).map_or(0, |object| object.found.len()).max(heads.len());
    let worth =
        ((samples + in_heads as u64) / splits.samples_per_partition).max((series / MIN_PARTITION_SERIES) as u64);
    ways.min(series).min(worth.try_into().unwrap_or(ways)).max(1)
}

/// Returns the object with the most series, unless none has any.
fn largest_object(found: &[MatchedObject]) -> Option<&MatchedObject> {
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
    look: &SeriesProjection,
) -> SeriesIter<'a> {
    // Only an answer with all labels is checked against the number.
    let min_size = if look.labels.is_none() { min_series_count(&found, &heads, range) } else { 0 };
    Box::new(MinSizeIter::new(min_size, merge_sources(found, heads, range, look)))
}

fn merge_sources<'a>(
    found: MatchedObjects,
    heads: Vec<IdentifiedSeries>,
    range: TimeRange,
    look: &SeriesProjection,
) -> SeriesIter<'a> {
    let mut found: Vec<MatchedObject> = found.into_iter().filter(|object| !object.found.is_empty()).collect();
    if heads.is_empty() && found.len() < 2 {
        return match found.pop() {
            Some(only) => Box::new(only.into_series(range, look)),
            None => Box::new(std::iter::empty()),
        };
    }
    let look = look.clone();
    Box::new(MergedSeries::new(heads, look.newest_only, is_in_order(&look), move || {
        let part = |mut object: MatchedObject| {
            let identities = object.take_identities()?;
            let mut part = object.into_series(range, &look);
            part.list_bytes += IDENTITY_BYTES * identities.len();
            // If only the newest samples count, the newest object may be enough, so the others are not prefetched.
            if !look.newest_only {
                part.series.start_prefetch();
            }
            Ok((identities, part))
        };
        found.into_iter().map(part).collect()
    }))
}
