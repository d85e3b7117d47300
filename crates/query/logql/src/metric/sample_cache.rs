//! Runs the stages of a metric query once for the rows of a row group that they cannot tell apart.
//!
//! Whatever the stages are, a row's sample follows from its stream and from what they read of it. The first batch shows
//! what that is. If it is only templates and columns with codes, these make a key. In later batches the stages run on
//! one row for each new key, and on the rows with a value that has no code.
//! If they then ask for anything else, they run on the whole batch again.

use super::stored_rows::BatchSamples;
use crate::error::LogqlError;
use log_columns::{ReadFailed, RowInput, RowView, StoredRows, ValueCodes};
use model::Labels;
use std::rc::Rc;

/// In a smaller batch, finding the inputs costs as much as running the stages.
const MIN_BATCH_ROWS: usize = 64;
/// Stages that read fewer texts work on codes and numbers, which costs less than a lookup.
const MAX_ROWS_PER_READ_TEXT: usize = 4;
const SLOT_BITS: u32 = 14;
/// Results whose keys have lost their slots take memory too.
const MAX_RESULTS: usize = 4 << SLOT_BITS;
/// A key has 32 bits for codes, and this many for each of the two templates.
const TEMPLATE_BITS: u32 = 16;
/// Stands for the codes of a row that lacks one, or whose combinations do not fit.
const NO_CODES: u32 = ValueCodes::UNKNOWN;
/// Spreads consecutive keys evenly over the slots.
const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;
/// The series of rows without a sample.
const NO_SERIES: usize = usize::MAX;

/// Runs the stages on some rows of a batch.
pub(super) type EvaluateRows<'e> = dyn FnMut(&mut dyn StoredRows, Vec<u32>) -> Result<BatchSamples, LogqlError> + 'e;

#[derive(Default)]
pub(super) struct SampleCache {
    group: GroupInputs,
    stream: Option<Labels>,
    /// A key has one possible slot, and replaces any other there.
    slots: Vec<CachedKey>,
    /// Slots of other generations are free.
    generation: u32,
    /// The series and the value of each result. There are no values if rows are counted.
    series: Rc<Vec<usize>>,
    values: Vec<f64>,
    has_dropped_rows: bool,
}

/// What is known about the current row group.
#[derive(Default)]
struct GroupInputs {
    numbering: Option<u64>,
    inputs: Vec<RowInput>,
    is_uncached: bool,
    rows: usize,
    new_keys: usize,
}

struct CacheLookup {
    /// For each row that was looked up.
    results: Vec<u32>,
    /// A row for each result that is still to be added.
    new_rows: Vec<u32>,
}

#[derive(Clone, Copy, Default)]
struct CachedKey {
    key: u64,
    generation: u32,
    result: u32,
}

impl SampleCache {
    /// Returns what `evaluate` would.
    pub(super) fn sample_rows(
        &mut self,
        batch: &mut dyn StoredRows,
        rows: Vec<u32>,
        evaluate: &mut EvaluateRows<'_>,
    ) -> Result<BatchSamples, LogqlError> {
        if self.group.numbering != Some(batch.numbering()) {
            self.group = GroupInputs { numbering: Some(batch.numbering()), ..GroupInputs::default() };
            self.forget_results();
        }
        if self.group.is_uncached || rows.len() < MIN_BATCH_ROWS {
            return evaluate(batch, rows);
        }
        if self.stream.as_ref() != Some(batch.labels()) || self.series.len() > MAX_RESULTS {
            self.stream = Some(batch.labels().clone());
            self.forget_results();
        }

        if self.group.rows == 0 {
            return self.evaluate_and_learn(batch, rows, None, evaluate);
        }
        let Some(lookup) = self.look_up(batch, &rows)? else {
            self.group.is_uncached = true;
            return evaluate(batch, rows);
        };
        if !self.evaluate_new_rows(batch, &lookup.new_rows, evaluate)? {
            return self.evaluate_and_learn(batch, rows, Some(lookup), evaluate);
        }
        Ok(self.to_samples(rows, lookup.results, batch.times().len()))
    }

    fn forget_results(&mut self) {
        self.generation += 1;
        Rc::make_mut(&mut self.series).clear();
        self.values.clear();
        self.has_dropped_rows = false;
    }

    /// Runs the stages on all rows, and keeps their inputs and results.
    fn evaluate_and_learn(
        &mut self,
        batch: &mut dyn StoredRows,
        rows: Vec<u32>,
        mut lookup: Option<CacheLookup>,
        evaluate: &mut EvaluateRows<'_>,
    ) -> Result<BatchSamples, LogqlError> {
        let labels = batch.labels().clone();
        let mut view = RowView::with_labels(batch, labels);
        view.inputs.clone_from(&self.group.inputs);
        let samples = evaluate(&mut view, rows.clone())?;
        if !samples.rows.is_empty() && samples.read_texts * MAX_ROWS_PER_READ_TEXT < rows.len() {
            self.group.is_uncached = true;
            return Ok(samples);
        }

        if lookup.is_none() || view.inputs.len() > self.group.inputs.len() {
            self.group.inputs = view.inputs;
            self.forget_results();
            lookup = self.look_up(batch, &rows)?;
        }
        match lookup {
            Some(lookup) if samples.deferred.is_empty() => self.add_results(&samples, &lookup.new_rows),
            _ => self.group.is_uncached = true,
        }
        Ok(samples)
    }

    /// Returns false if the known inputs are not enough for that.
    fn evaluate_new_rows(
        &mut self,
        batch: &mut dyn StoredRows,
        new_rows: &[u32],
        evaluate: &mut EvaluateRows<'_>,
    ) -> Result<bool, LogqlError> {
        if new_rows.is_empty() {
            return Ok(true);
        }
        let positions = Vec::from_iter(0..new_rows.len() as u32);
        let mut view = RowView::with_rows(batch, new_rows.to_vec());
        view.allowed_inputs = Some(&self.group.inputs);
        let evaluated = evaluate(&mut view, positions.clone());
        if !view.inputs.iter().all(|input| self.group.inputs.contains(input)) {
            return Ok(false);
        }

        let samples = evaluated?;
        if samples.deferred.is_empty() {
            self.add_results(&samples, &positions);
        }
        Ok(samples.deferred.is_empty())
    }

    /// Returns `None` if the rows have no keys, or if so many are new that the cache does not pay.
    fn look_up(&mut self, batch: &mut dyn StoredRows, rows: &[u32]) -> Result<Option<CacheLookup>, ReadFailed> {
        let Some(keys) = read_keys(batch, &self.group.inputs)? else { return Ok(None) };
        self.slots.resize(1 << SLOT_BITS, CachedKey::default());
        let slots = &mut self.slots[..1 << SLOT_BITS];
        let generation = self.generation;
        let known = self.series.len();

        let mut new_rows = Vec::new();
        let results = Vec::from_iter(rows.iter().map(|row| {
            let key = keys[*row as usize];
            let slot = &mut slots[(key.wrapping_mul(GOLDEN_RATIO) >> (u64::BITS - SLOT_BITS)) as usize];
            if slot.key != key || slot.generation != generation || key as u32 == NO_CODES {
                *slot = CachedKey { key, generation, result: (known + new_rows.len()) as u32 };
                new_rows.push(*row);
            }
            slot.result
        }));

        self.group.rows += rows.len();
        self.group.new_keys += new_rows.len();
        let pays = 4 * self.group.new_keys <= 3 * self.group.rows;
        Ok(pays.then_some(CacheLookup { results, new_rows }))
    }

    /// Adds a result for each of some ascending rows of the batch of `samples`.
    fn add_results(&mut self, samples: &BatchSamples, rows: &[u32]) {
        let mut sampled = samples.rows.iter().zip(&samples.groups).peekable();
        for row in rows {
            while sampled.next_if(|(own, _)| *own < row).is_some() {}
            let series = sampled.next_if(|(own, _)| *own == row).map(|(_, group)| samples.series[*group as usize]);
            self.has_dropped_rows |= series.is_none();
            Rc::make_mut(&mut self.series).push(series.unwrap_or(NO_SERIES));
            if let Some(values) = &samples.values {
                self.values.push(values[*row as usize]);
            }
        }
    }

    fn to_samples(&self, mut rows: Vec<u32>, mut results: Vec<u32>, batch_len: usize) -> BatchSamples {
        if self.has_dropped_rows {
            // Without a branch, which could not be predicted.
            let mut kept = 0;
            for at in 0..rows.len() {
                rows[kept] = rows[at];
                results[kept] = results[at];
                kept += usize::from(self.series[results[at] as usize] != NO_SERIES);
            }
            rows.truncate(kept);
            results.truncate(kept);
        }

        let mut values = None;
        if !self.values.is_empty() {
            let of_rows = values.insert(vec![0.0; batch_len]);
            for (row, result) in rows.iter().zip(&results) {
                of_rows[*row as usize] = self.values[*result as usize];
            }
        }
        BatchSamples { rows, groups: results, series: self.series.clone(), values, ..BatchSamples::default() }
    }
}

/// Returns a key for each row of the batch, or `None` if the inputs are more than templates and columns.
///
/// Only the columns that a row has are digits of its key. Its templates tell which these are.
fn read_keys(batch: &mut dyn StoredRows, inputs: &[RowInput]) -> Result<Option<Vec<u64>>, ReadFailed> {
    if inputs.contains(&RowInput::Other) {
        return Ok(None);
    }
    let mut combined = vec![0; batch.times().len()];
    for input in inputs {
        if let RowInput::Column(column) = input
            && let Some(codes) = batch.read_codes(*column)?
        {
            add_codes(&mut combined, &codes);
        }
    }

    let mut keys = Vec::from_iter(combined.into_iter().map(u64::from));
    for input in inputs {
        let fits = match input {
            RowInput::LineTemplates => add_templates(&mut keys, batch.line_templates()?, 0),
            RowInput::MetadataTemplates => add_templates(&mut keys, batch.metadata_templates()?, TEMPLATE_BITS),
            RowInput::Column(_) | RowInput::Other => true,
        };
        if !fits {
            return Ok(None);
        }
    }
    Ok(Some(keys))
}

/// A row that reaches [`NO_CODES`] keeps it.
fn add_codes(combined: &mut [u32], codes: &ValueCodes) {
    for (known, code) in combined.iter_mut().zip(&codes.rows) {
        let next = (u64::from(*known) * u64::from(codes.count) + u64::from(*code)).min(NO_CODES.into());
        *known = if *code == ValueCodes::NO_VALUE { *known } else { next as u32 };
    }
}

/// Returns whether all numbers have at most [`TEMPLATE_BITS`].
fn add_templates(keys: &mut [u64], templates: &[u32], offset: u32) -> bool {
    let mut all_bits = 0;
    for (key, template) in keys.iter_mut().zip(templates) {
        *key |= u64::from(*template) << (u32::BITS + offset);
        all_bits |= template;
    }
    all_bits >> TEMPLATE_BITS == 0
}
