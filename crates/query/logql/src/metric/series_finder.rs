//! Finds the series of stored rows from the numbers of their labels' values.
//!
//! Each value is hashed once for its row group. While only one label has varied since the row group began, the series
//! of each value is looked up once as well.

use super::sample_collector::SampleCollector;
use super::series_keys::{KEYS_PER_LOOKUP, LabelHasher, NOT_FOUND, SeriesKeyId};
use super::series_set::{SeriesLimit, SeriesSet};
use crate::columns::{BatchStop, GroupLabelValues, RowGroups, RowTable, RowValueNumbers};
use crate::error::LogqlError;
use std::rc::Rc;

/// With more, a thread forgets all values.
const MAX_VALUE_BYTES: usize = 16 << 20;
const MAX_KEPT_LABELS: usize = 256;
/// Rows with equal values are grouped first, if there are at most this many combinations for each row.
const MAX_COMBINATIONS_PER_ROW: usize = 4;

/// What one thread remembers of the labels of a row group.
#[derive(Default)]
pub(super) struct SeriesFinder {
    labels: Vec<SeriesLabel>,
    known: Option<SeriesOfValues>,
}

struct SeriesLabel {
    name: String,
    values: GroupLabelValues,
    /// The hash of each value.
    ids: Vec<SeriesKeyId>,
}

/// The series of each value of the only label that varies.
struct SeriesOfValues {
    label: usize,
    /// The id of the other labels.
    others: SeriesKeyId,
    /// A series is added only when a row has it. Until then it is [`NOT_FOUND`].
    series: Rc<Vec<usize>>,
    not_found: usize,
}

/// The labels of a batch, sorted by name.
pub(super) struct BatchLabels {
    labels: Vec<BatchLabel>,
    rows: usize,
    /// The series that the last batch has left. They are lost if this one is deferred, because its labels may have
    /// got new values.
    known: Option<SeriesOfValues>,
}

struct BatchLabel {
    /// In [`SeriesFinder::labels`].
    position: usize,
    numbers: RowValueNumbers,
}

/// A position in `series` for each selected row. The other positions mean nothing.
pub(super) struct RowSeries {
    pub groups: Vec<u32>,
    pub series: Rc<Vec<usize>>,
}

impl SeriesFinder {
    /// Reads the labels that pass a test.
    pub(super) fn read_labels(
        &mut self,
        table: &mut RowTable<'_>,
        is_used: &dyn Fn(&str) -> bool,
    ) -> Result<BatchLabels, BatchStop> {
        let bytes: usize = self.labels.iter().map(SeriesLabel::memory_bytes).sum();
        if bytes > MAX_VALUE_BYTES || self.labels.len() > MAX_KEPT_LABELS {
            *self = SeriesFinder::default();
        }

        let mut batch = BatchLabels { labels: Vec::new(), rows: table.rows.len(), known: self.known.take() };
        let positions = Vec::from_iter(table.used_labels(is_used).into_iter().map(|(name, _)| self.find_label(name)));
        for position in positions {
            let SeriesLabel { name, values, ids } = &mut self.labels[position];
            batch.labels.push(BatchLabel { position, numbers: table.number_values(name, values)? });

            let hasher = LabelHasher::new(name.as_bytes());
            ids.truncate(values.first_new);
            ids.extend((values.first_new..values.len()).map(|number| hasher.hash(values.get(number as u32))));
        }
        Ok(batch)
    }

    fn find_label(&mut self, name: &str) -> usize {
        self.labels.iter().position(|label| label.name == name).unwrap_or_else(|| {
            self.labels.push(SeriesLabel {
                name: name.to_owned(),
                values: GroupLabelValues::default(),
                ids: Vec::new(),
            });
            self.labels.len() - 1
        })
    }

    /// Adds the series that are new to `set`.
    pub(super) fn find_series(
        &mut self,
        mut batch: BatchLabels,
        collector: &SampleCollector<'_>,
        set: &mut SeriesSet,
    ) -> Result<RowSeries, LogqlError> {
        // A sketch renumbers its series between batches.
        if collector.limit != SeriesLimit::Sketch
            && let Some(mut known) = self.take_known_series(&mut batch)
        {
            known.look_up_new_values(&self.labels[known.label], set);
            self.add_missing_series(&batch, &mut known, collector, set)?;

            let groups = batch.into_varying_numbers();
            let series = known.series.clone();
            self.known = Some(known);
            return Ok(RowSeries { groups, series });
        }

        let groups = self.keep_distinct_rows(&mut batch);
        Ok(RowSeries { groups, series: Rc::new(self.intern_series(&batch, collector, set)?) })
    }

    fn add_missing_series(
        &self,
        batch: &BatchLabels,
        known: &mut SeriesOfValues,
        collector: &SampleCollector<'_>,
        set: &mut SeriesSet,
    ) -> Result<(), LogqlError> {
        if known.not_found == 0 {
            return Ok(());
        }
        let ids = &self.labels[known.label].ids;
        let series = &mut Rc::make_mut(&mut known.series)[..];
        for (row, number) in batch.varying_numbers().iter().map(|number| *number as usize).enumerate() {
            if series[number] == NOT_FOUND {
                series[number] = self.intern_row(batch, row, known.others.join(ids[number]), collector, set)?;
                known.not_found -= 1;
            }
        }
        Ok(())
    }

    /// Returns `None` unless one label varies, and all its earlier values were looked up.
    fn take_known_series(&self, batch: &mut BatchLabels) -> Option<SeriesOfValues> {
        let mut varying = batch.labels.iter().filter(|label| matches!(label.numbers, RowValueNumbers::PerRow(_)));
        let (Some(&BatchLabel { position: label, .. }), None) = (varying.next(), varying.next()) else { return None };
        let others = self.uniform_id(batch);
        if self.labels[label].values.first_new == 0 {
            return Some(SeriesOfValues { label, others, series: Rc::default(), not_found: 0 });
        }
        batch.known.take().filter(|known| known.label == label && known.others == others)
    }

    /// Returns the id of the labels that do not vary.
    fn uniform_id(&self, batch: &BatchLabels) -> SeriesKeyId {
        let mut id = SeriesKeyId::default();
        for label in &batch.labels {
            if let RowValueNumbers::Uniform(number) = label.numbers {
                id = id.join(self.labels[label.position].ids[number as usize]);
            }
        }
        id
    }

    /// Leaves out the rows that repeat another, unless finding them costs more than it saves. Returns for each row
    /// the position of the one that stands for it.
    fn keep_distinct_rows(&self, batch: &mut BatchLabels) -> Vec<u32> {
        let rows = Vec::from_iter(0..batch.rows as u32);
        let count_values = |label: &BatchLabel| match label.numbers {
            RowValueNumbers::Uniform(_) => 1,
            RowValueNumbers::PerRow(_) => self.labels[label.position].values.len(),
        };
        let combinations = batch.labels.iter().map(count_values).fold(1, usize::saturating_mul);
        if combinations > MAX_COMBINATIONS_PER_ROW * rows.len() {
            return rows;
        }

        let mut keys = vec![0; rows.len()];
        if combinations == 1 {
            batch.keep_rows(&[0]);
            return keys;
        }
        for label in &batch.labels {
            let RowValueNumbers::PerRow(numbers) = &label.numbers else { continue };
            let count = count_values(label) as u32;
            for (key, number) in keys.iter_mut().zip(numbers) {
                *key = *key * count + number;
            }
        }
        let groups = RowGroups::by_key(&rows, combinations, |at| keys[at] as usize);
        batch.keep_rows(&groups.first_rows);
        groups.of_rows
    }

    /// Returns the series of each row.
    fn intern_series(
        &self,
        batch: &BatchLabels,
        collector: &SampleCollector<'_>,
        set: &mut SeriesSet,
    ) -> Result<Vec<usize>, LogqlError> {
        let mut ids = vec![self.uniform_id(batch); batch.rows];
        for label in &batch.labels {
            let RowValueNumbers::PerRow(numbers) = &label.numbers else { continue };
            let of_values = &self.labels[label.position].ids;
            for (id, number) in ids.iter_mut().zip(numbers) {
                *id = id.join(of_values[*number as usize]);
            }
        }

        let (mut series, missing) = set.keys.find_most(&ids);
        for row in missing {
            series[row] = self.intern_row(batch, row, ids[row], collector, set)?;
        }
        Ok(series)
    }

    #[inline]
    fn intern_row(
        &self,
        batch: &BatchLabels,
        row: usize,
        id: SeriesKeyId,
        collector: &SampleCollector<'_>,
        set: &mut SeriesSet,
    ) -> Result<usize, LogqlError> {
        let pairs = batch.labels.iter().map(|label| {
            let SeriesLabel { name, values, .. } = &self.labels[label.position];
            (name.as_bytes(), values.get(label.number_in(row)))
        });
        collector.admit_series(set.keys.intern_hashed_pairs(id, pairs), set)
    }
}

impl SeriesOfValues {
    fn look_up_new_values(&mut self, label: &SeriesLabel, set: &SeriesSet) {
        let count_not_found = |series: &[usize]| series.iter().filter(|own| **own == NOT_FOUND).count();
        let first_new = label.values.first_new;
        let series = Rc::make_mut(&mut self.series);
        self.not_found -= count_not_found(&series[first_new..]);
        series.truncate(first_new);

        for ids in label.ids[first_new..].chunks(KEYS_PER_LOOKUP) {
            let ids = Vec::from_iter(ids.iter().map(|id| id.join(self.others)));
            series.extend(set.keys.find_all(&ids));
        }
        self.not_found += count_not_found(&series[first_new..]);
    }
}

impl SeriesLabel {
    fn memory_bytes(&self) -> usize {
        self.values.memory_bytes() + size_of::<SeriesKeyId>() * self.ids.capacity()
    }
}

impl BatchLabels {
    /// Returns the numbers of the first label that varies.
    fn varying_numbers(&self) -> &[u32] {
        for label in &self.labels {
            if let RowValueNumbers::PerRow(numbers) = &label.numbers {
                return numbers;
            }
        }
        &[]
    }

    fn into_varying_numbers(self) -> Vec<u32> {
        for label in self.labels {
            if let RowValueNumbers::PerRow(numbers) = label.numbers {
                return numbers;
            }
        }
        Vec::new()
    }

    fn keep_rows(&mut self, rows: &[u32]) {
        self.rows = rows.len();
        for label in &mut self.labels {
            if let RowValueNumbers::PerRow(numbers) = &mut label.numbers {
                *numbers = rows.iter().map(|row| numbers[*row as usize]).collect();
            }
        }
    }
}

impl BatchLabel {
    #[inline]
    fn number_in(&self, row: usize) -> u32 {
        match &self.numbers {
            RowValueNumbers::Uniform(number) => *number,
            RowValueNumbers::PerRow(numbers) => numbers[row],
        }
    }
}
