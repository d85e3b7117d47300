//! Finds and reads the matching series of one object.

use crate::backends::QueryBackends;
use crate::error::{QueryError, in_object};
use crate::read_control::parallel_reads::map_in_parallel;
use crate::read_control::read_budget::{MemoryCharge, ReadBudget};
use crate::rows::tenant_rows::stored_times;
use eval::source::SourceError;
use metrics::{FoundSeries, MetricPartReader, MetricStoreError, PartSeriesIter, SeriesProjection};
use model::{Labels, Matcher, SeriesSamples, TenantId, TimeRange};
use std::sync::Arc;

/// The bytes that a series' identity and its index entry take.
pub const IDENTITY_BYTES: usize = 32;
/// What the readers of one selection prefetch together: at most this, and one part in this many of the query's limit.
const MAX_PREFETCH_BYTES: u64 = 64 << 20;
const PREFETCH_LIMIT_DIVISOR: u64 = 8;

/// The matching series of an object, and the memory charged for them.
pub struct MatchedObject {
    pub found: FoundSeries,
    /// The identities of the series, if they were needed to divide the series of heads.
    identities: Option<Vec<u128>>,
    /// The time range of the object's samples.
    pub times: TimeRange,
    pub name: String,
    charge: MemoryCharge,
    /// For the object's index, which all partitions share. It stays in memory even if the cache evicts it.
    index_charge: Arc<MemoryCharge>,
}

/// Returns the length of a range, and at least 1.
pub fn milliseconds(range: TimeRange) -> f64 {
    (range.max as f64 - range.min as f64).max(0.0) + 1.0
}

/// Ordered from oldest to newest.
pub type MatchedObjects = Vec<MatchedObject>;

impl MatchedObject {
    /// Finds the series that match all matchers, and charges the list to `budget`. A merge with other objects
    /// needs all labels, so with `is_merged` these are decoded and charged too.
    fn find_series(
        reader: &Arc<MetricPartReader>,
        name: &str,
        times: TimeRange,
        matchers: &[Matcher],
        is_merged: bool,
        budget: &Arc<ReadBudget>,
    ) -> Result<MatchedObject, QueryError> {
        // Several objects are opened at once. Together they must not decode more than the query may hold.
        let reader = if is_merged { Arc::new(reader.with_memory(budget.account())) } else { reader.clone() };
        let to_query_error = |error| match error {
            MetricStoreError::Memory(error) => error.into(),
            error => in_object(name)(error),
        };

        let mut charge = budget.charge();
        charge.resize(reader.find_memory_bytes())?;
        let found = reader.find_series(matchers).map_err(to_query_error)?;
        charge.resize(found.memory_bytes())?;

        let mut index_charge = budget.charge();
        if is_merged && !found.is_empty() {
            index_charge.add(reader.load_labels().map_err(to_query_error)? + found.kept_identity_bytes())?;
        }
        let index_charge = Arc::new(index_charge);
        Ok(MatchedObject { found, identities: None, times, name: name.to_owned(), charge, index_charge })
    }

    /// Estimates the number of samples within a range, as if they were spread evenly over the object's times.
    pub fn estimated_samples(&self, range: TimeRange) -> f64 {
        self.found.estimated_samples() as f64 * milliseconds(self.times.intersect(range)) / milliseconds(self.times)
    }

    /// Splits off the series that come before `bound`.
    pub fn split_off_before(&mut self, bound: &Labels) -> Result<MatchedObject, QueryError> {
        let found = self.found.split_before(bound).map_err(in_object(&self.name))?;
        let mut charge = self.charge.new_charge();
        charge.resize(found.memory_bytes())?;
        self.charge.resize(self.found.memory_bytes())?;
        let index_charge = self.index_charge.clone();
        Ok(MatchedObject { found, identities: None, times: self.times, name: self.name.clone(), charge, index_charge })
    }

    /// Computes the identities of the series, and keeps them for the merge.
    pub fn load_identities(&mut self) -> Result<&[u128], QueryError> {
        let identities = self.take_identities()?;
        self.charge.add(size_of_val(&identities[..]))?;
        Ok(self.identities.insert(identities))
    }

    fn take_identities(&mut self) -> Result<Vec<u128>, QueryError> {
        self.identities.take().map_or_else(|| self.found.identities().map_err(in_object(&self.name)), Ok)
    }

    /// Like [`Self::into_series`], and also returns the identities of the series.
    pub fn open_for_merge(
        mut self,
        range: TimeRange,
        projection: &SeriesProjection,
        reader_count: usize,
    ) -> Result<(Vec<u128>, ObjectSeries), QueryError> {
        let identities = self.take_identities()?;
        let mut object = self.into_series(range, projection, reader_count);
        object.list_bytes += IDENTITY_BYTES * identities.len();
        // If only the newest samples count, the newest object may be enough, so the others are not prefetched.
        if !projection.newest_only {
            object.series.start_prefetch();
        }
        object.update_charge()?;
        Ok((identities, object))
    }

    /// Starts reading the series, as one of `reader_count` readers of a selection.
    pub fn into_series(self, range: TimeRange, projection: &SeriesProjection, reader_count: usize) -> ObjectSeries {
        let MatchedObject { found, name, charge, index_charge, .. } = self;
        let prefetch_bytes = MAX_PREFETCH_BYTES.min(charge.budget().limit() / PREFETCH_LIMIT_DIVISOR) as usize;
        ObjectSeries {
            list_bytes: found.memory_bytes(),
            series: found.read(range, projection.clone()).with_prefetch_limit(prefetch_bytes / reader_count),
            max_series_bytes: 0,
            counted_bytes: 0,
            name,
            charge,
            _index_charge: index_charge,
        }
    }
}

/// The series of an object while they are read.
pub struct ObjectSeries {
    series: PartSeriesIter,
    /// The bytes of the list of series, and the bytes read that were counted.
    list_bytes: usize,
    counted_bytes: u64,
    /// The size of the largest series so far. A merge holds one of each object.
    max_series_bytes: usize,
    name: String,
    charge: MemoryCharge,
    _index_charge: Arc<MemoryCharge>,
}

impl ObjectSeries {
    /// Returns the next series without labels: `None` after the last one, `Some(None)` if the series has no samples in
    /// the range.
    pub fn next_samples(&mut self) -> Result<Option<Option<SeriesSamples>>, QueryError> {
        let next = self.series.next_unlabelled().map_err(in_object(&self.name));
        let read = self.series.bytes_read();
        if read > self.counted_bytes {
            self.charge.budget().count_read(read - self.counted_bytes);
            self.counted_bytes = read;
        }

        if let Ok(Some(Some(series))) = &next {
            self.max_series_bytes = self.max_series_bytes.max(series.memory_bytes());
        }
        self.series.free_pages_at_end();
        self.update_charge()?;
        next
    }

    fn update_charge(&mut self) -> Result<(), QueryError> {
        self.charge.resize(self.list_bytes + self.max_series_bytes + self.series.memory_bytes())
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

/// Returns the tenant's series in some objects that match all matchers. Objects without any are left out.
pub fn find_matched_objects(
    backends: &QueryBackends,
    tenant: &TenantId,
    objects: &[String],
    matchers: &[Matcher],
    budget: &Arc<ReadBudget>,
) -> Result<MatchedObjects, QueryError> {
    let needs_io = |name: &String| !backends.object_readers.has_metrics(name, tenant);
    let catalog = backends.catalog.last_fetched();
    let found = map_in_parallel(objects, needs_io, |name| {
        budget.check()?;
        let Some(reader) = backends.object_readers.metrics(name, tenant, budget)? else { return Ok(None) };
        let times = stored_times(&catalog, name, tenant);
        let matched = MatchedObject::find_series(&reader, name, times, matchers, objects.len() > 1, budget);
        backends.object_readers.reweigh_metrics(name, tenant);
        Ok(Some(matched?).filter(|matched| !matched.found.is_empty()))
    })?;
    Ok(found.into_iter().flatten().collect())
}
