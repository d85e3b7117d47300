//! The series of a part that a selection has found.

use super::{MetricPartReader, series_labels};
use crate::error::MetricStoreError;
use crate::part::series_iter::{PartSeriesIter, SeriesProjection};
use crate::series_order::compare_labels;
use model::{Labels, TimeRange};
use std::sync::Arc;

/// Identities of all series are computed and kept if at least one in this many is needed.
const IDENTITY_CACHE_RATIO: usize = 4;

/// Series of a part in the order of [`crate::compare_labels`]. Their samples are not read yet.
pub struct FoundSeries {
    pub(super) reader: Arc<MetricPartReader>,
    pub(super) numbers: Vec<u32>,
}

impl FoundSeries {
    pub fn len(&self) -> usize {
        self.numbers.len()
    }

    pub fn is_empty(&self) -> bool {
        self.numbers.is_empty()
    }

    /// Estimated number of samples of the series.
    pub fn estimated_samples(&self) -> u64 {
        self.reader.rows() / self.reader.series_count().max(1) * self.numbers.len() as u64
    }

    /// Returns the labels of the series at index `at`.
    pub fn labels_at(&self, at: usize) -> Result<Labels, MetricStoreError> {
        series_labels(&mut self.reader.all_labels()?, self.numbers[at])
    }

    /// Removes and returns the series that sort before these labels.
    pub fn split_before(&mut self, bound: &Labels) -> Result<FoundSeries, MetricStoreError> {
        let mut columns = self.reader.all_labels()?;
        let mut failed = Ok(());
        let is_before = |series: &u32| match series_labels(&mut columns, *series) {
            Ok(labels) => compare_labels(&labels, bound).is_lt(),
            Err(error) => {
                failed = Err(error);
                false
            }
        };
        let count = self.numbers.partition_point(is_before);
        failed?;
        Ok(FoundSeries { reader: self.reader.clone(), numbers: self.numbers.drain(..count).collect() })
    }

    /// Keeps the series whose value of a label is accepted. A missing label is the empty text.
    pub fn retain_by_label(&mut self, name: &str, accepts: &dyn Fn(&str) -> bool) -> Result<(), MetricStoreError> {
        let Some(column) = self.reader.column_named(name)? else {
            if !accepts("") {
                self.numbers.clear();
            }
            return Ok(());
        };
        let keep = Vec::from_iter((0..=column.value_count() as u32).map(|number| accepts(&column.value(number))));
        self.numbers = column.filter(Some(std::mem::take(&mut self.numbers)), self.reader.directory.series, &keep);
        Ok(())
    }

    /// Reads the series that have samples within `range` (milliseconds).
    pub fn read(self, range: TimeRange, projection: SeriesProjection) -> PartSeriesIter {
        PartSeriesIter::new(self.reader, self.numbers, range, projection)
    }

    /// Returns the identity of each series, which is the same in all parts and heads. See
    /// [`series_identity`](crate::series_identity).
    pub fn identities(&self) -> Result<Vec<u128>, MetricStoreError> {
        let reader = &self.reader;
        let identities = |series: &[u32]| {
            let mut identities = vec![0; series.len()];
            reader.for_each_column(|_| true, |column| column.add_identities(series, &mut identities))?;
            Ok(identities)
        };
        let all = match reader.identities.get() {
            Some(all) => all,
            None if self.needs_few_identities() => {
                return identities(&self.numbers);
            }
            None => {
                let all = identities(&(0..reader.directory.series).collect::<Vec<_>>())?;
                reader.identities.get_or_init(|| all)
            }
        };
        Ok(self.numbers.iter().map(|number| all[*number as usize]).collect())
    }

    /// The bytes that the part keeps because of [`Self::identities`].
    pub fn kept_identity_bytes(&self) -> usize {
        if self.needs_few_identities() { 0 } else { size_of::<u128>() * self.reader.directory.series as usize }
    }

    fn needs_few_identities(&self) -> bool {
        self.numbers.len() < self.reader.directory.series as usize / IDENTITY_CACHE_RATIO
    }

    /// Memory use of the list in bytes.
    pub fn memory_bytes(&self) -> usize {
        size_of::<u32>() * self.numbers.capacity()
    }
}
