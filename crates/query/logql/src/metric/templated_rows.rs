//! Range aggregations over templated rows: reads only the columns of the labels that the query needs, and runs the
//! stages once for each combination of their values.

use super::range_aggregation::{RangeSampler, parse_unwrapped};
use super::sample_collector::{SampleCollector, SeriesSet};
use crate::error::LogqlError;
use crate::line_filter::CompiledLineFilter;
use crate::row::PipelineRow;
use crate::template_fields::{FieldParser, TemplateFields};
use eval::source::{ColumnCheck, TemplatedRows};
use hashbrown::HashMap;
use hashbrown::hash_map::Entry;
use model::{FragmentFilter, FragmentMatches, Labels, LogPage, TextColumn};
use std::borrow::Cow;
use std::ops::Range;
use std::rc::Rc;

/// Outcomes that are cached for the following row groups.
const MAX_CACHED_OUTCOMES: usize = 1 << 16;
/// Largest number of value combinations that get an array for their outcomes.
const TABLE: usize = 1 << 16;

/// Caches the fields of templates and the outcomes of label combinations.
#[derive(Default)]
pub(super) struct TemplateCache {
    group: Option<u64>,
    templates: HashMap<u32, Option<Rc<TemplateFields>>>,
    accepted_columns: HashMap<u32, bool>,
    /// Numbers the results of [`TemplateBlock::write_signature`].
    signatures: HashMap<Vec<u8>, u32>,
    /// By signature and the texts of a row.
    outcomes: HashMap<Vec<u8>, RowOutcome>,
    outcome_key: Vec<u8>,
}

/// The outcome of the stages for a row.
#[derive(Debug, Clone, Copy, PartialEq)]
enum RowOutcome {
    Unknown,
    /// A stage dropped the row.
    Dropped,
    /// The row adds a sample to the series with this index. The value is used unless the samples are in a column.
    Sample(usize, f64),
    /// The line must be rebuilt and processed.
    NeedsLine,
}

/// The rows of one template, with the columns that the query needs.
struct TemplateBlock<'b> {
    template: &'b TemplateFields,
    /// One for each field; `None` for constant fields and for the sample column.
    columns: Vec<Option<Rc<TextColumn>>>,
    /// Set if exactly one column is needed.
    only_column: Option<Rc<TextColumn>>,
    /// Index of the field that is unwrapped, and its samples.
    samples: Option<(usize, SampleColumn)>,
}

/// The samples of a column.
enum SampleColumn {
    /// One for each row.
    Numbers(Vec<f64>),
    /// One for each code of the column; `None` if the text is not a number.
    Texts(Rc<TextColumn>, Vec<Option<f64>>),
}

impl SampleCollector<'_> {
    /// Counts the rows of a part.
    pub(super) fn count_templated_rows(
        &self,
        part: &mut dyn TemplatedRows,
        cache: &mut TemplateCache,
        set: &mut SeriesSet,
    ) -> Result<(), LogqlError> {
        let sampler = self.sampler;
        if let Some(filter) = sampler.pipeline.only_line_filter().filter(|_| sampler.only_counts()) {
            return self.count_filtered_rows(part, filter, set);
        }
        // Rows are counted template by template, which loses the order of those with equal times.
        let needs_order = sampler.depends_on_order() && part.times().windows(2).any(|times| times[0] == times[1]);
        let Some(parser) = sampler.pipeline.leading_parser().filter(|_| !needs_order) else {
            let all: Vec<usize> = (0..part.times().len()).collect();
            return self.count_page(&part.read_lines(&all)?, set);
        };
        cache.select_group(part.template_group());
        let mut lines = Vec::new();
        let shapes = distinct_templates(part.templates());
        let mut coded: HashMap<u32, Rc<TextColumn>> = HashMap::new();
        for shape in shapes {
            self.budget.check_cancelled()?;
            match cache.template_fields(part, shape, parser, sampler)? {
                Some(fields) => {
                    let block = TemplateBlock::read(part, &fields, parser, sampler, &mut coded)?;
                    self.count_template_block(&*part, shape, &block, cache, set, &mut lines)?;
                }
                None => {
                    lines.extend(part.templates().iter().enumerate().filter(|(_, s)| **s == shape).map(|(row, _)| row))
                }
            }
        }
        if lines.is_empty() {
            return Ok(());
        }
        lines.sort_unstable();
        self.count_page(&part.read_lines(&lines)?, set)
    }

    /// Counts the rows that pass a line filter.
    fn count_filtered_rows(
        &self,
        part: &mut dyn TemplatedRows,
        filter: &CompiledLineFilter,
        set: &mut SeriesSet,
    ) -> Result<(), LogqlError> {
        let passes = |sieve: &FragmentFilter<'_>, part: &str| !self.budget.is_cancelled() && (sieve.matches)(part);
        let sift = |sieve: &FragmentFilter<'_>| {
            part.search_lines(&FragmentFilter { matches: &|part| passes(sieve, part), ..*sieve })
        };
        let FragmentMatches { matched, undecided } = filter.with_sieve(sift).transpose()?.unwrap_or_default();
        let mut page = LogPage::new(part.labels().clone());
        page.times.extend(matched.iter().map(|row| part.times()[*row]));
        self.count_times(&page, set)?;
        if undecided.is_empty() { Ok(()) } else { self.count_page(&part.read_lines(&undecided)?, set) }
    }

    /// Counts the rows of one template. Adds those whose lines must be processed to `lines`.
    fn count_template_block(
        &self,
        part: &dyn TemplatedRows,
        shape: u32,
        block: &TemplateBlock<'_>,
        cache: &mut TemplateCache,
        set: &mut SeriesSet,
        lines: &mut Vec<usize>,
    ) -> Result<(), LogqlError> {
        let signature = cache.signature(block, part.labels(), self.sampler);
        let times = part.times();
        let shapes = part.templates();
        let mut table = vec![RowOutcome::Unknown; block.combination_count()];
        // If only the number of rows matters, the rows of a combination are added at once.
        let mut tally =
            (self.sampler.only_counts() && !table.is_empty()).then(|| RowTally::new(table.len(), times.len()));
        let mut outcome_of = |row: usize, set: &mut SeriesSet| -> Result<RowOutcome, LogqlError> {
            match block.combination_index(row).and_then(|place| table.get_mut(place)) {
                Some(known) if *known != RowOutcome::Unknown => Ok(*known),
                known => {
                    let outcome = self.row_outcome(part, block, row, signature, cache, set)?;
                    known.into_iter().for_each(|known| *known = outcome);
                    Ok(outcome)
                }
            }
        };
        let mut windows = self.windows;
        let mut from = 0;
        while from < times.len() {
            self.budget.check_cancelled()?;
            let (count, steps) = windows.count_alike_sorted(&times[from..], self.times);
            let rows = from..from + count;
            from += count;
            let Some(steps) = steps else { continue };
            let own_rows = rows.clone().filter(|row| shapes[*row] == shape);
            if let Some(tally) = &mut tally {
                block.tally_rows(rows, shape, shapes, tally);
                for (row, count) in tally.drain() {
                    let is_alike = |other: &usize| block.combination_index(*other) == block.combination_index(row);
                    match outcome_of(row, set)? {
                        RowOutcome::Unknown | RowOutcome::Dropped => {}
                        RowOutcome::NeedsLine => lines.extend(own_rows.clone().filter(is_alike)),
                        RowOutcome::Sample(series, _) => set.add_rows(series, count, steps),
                    }
                }
                continue;
            }
            for row in own_rows {
                match outcome_of(row, set)? {
                    RowOutcome::Unknown | RowOutcome::Dropped => {}
                    RowOutcome::NeedsLine => lines.push(row),
                    RowOutcome::Sample(series, value) => match block.row_sample(row, value) {
                        Some(value) => {
                            if let Some(bytes) = set.add_sample(series, times[row], value, steps) {
                                self.charge(bytes, set)?;
                            }
                        }
                        None => lines.push(row),
                    },
                }
            }
        }
        Ok(())
    }

    /// Returns the outcome of the stages for rows with the same labels as this one.
    #[inline(never)]
    fn row_outcome(
        &self,
        part: &dyn TemplatedRows,
        block: &TemplateBlock<'_>,
        row: usize,
        signature: u32,
        cache: &mut TemplateCache,
        set: &mut SeriesSet,
    ) -> Result<RowOutcome, LogqlError> {
        let sampler = self.sampler;
        block.write_key(row, signature, &mut cache.outcome_key);
        if let Some(outcome) = cache.outcomes.get(&cache.outcome_key) {
            return Ok(*outcome);
        }
        self.budget.check_cancelled()?;
        let Some(parser) = sampler.pipeline.leading_parser() else { return Ok(RowOutcome::NeedsLine) };
        let labels: Vec<(&str, &str)> = part.labels().iter().collect();
        let mut parsed = PipelineRow::new(&labels);
        parsed.load_line(part.times()[row], "");
        for (field, text) in block.template.fields.iter().zip(block.row_texts(row)) {
            match text {
                Some(text) => {
                    if let Some(value) = field.value(text, parser) {
                        parsed.add_extracted(Cow::Owned(field.name.clone()), Cow::Owned(value.into_owned()));
                    }
                }
                None if field.column.is_none() => {
                    parsed.add_extracted(Cow::Owned(field.name.clone()), Cow::Owned(field.constant.clone()));
                }
                None => {}
            }
        }
        let outcome = match sampler.sample_parsed_row(&mut parsed, block.samples.is_none())? {
            None => RowOutcome::Dropped,
            Some(value) => RowOutcome::Sample(self.series_of_row(&parsed, set)?, value),
        };
        // A row with an error keeps all labels of its stream, also those that the signature lacks.
        if !parsed.has_error() {
            cache.outcomes.insert(cache.outcome_key.clone(), outcome);
        }
        Ok(outcome)
    }
}

impl TemplateCache {
    fn select_group(&mut self, group: u64) {
        if self.group != Some(group) {
            self.group = Some(group);
            self.templates.clear();
            self.accepted_columns.clear();
        }
    }

    /// Returns a number for all that the outcomes of a block's rows depend on, besides their texts.
    fn signature(&mut self, block: &TemplateBlock<'_>, stream: &Labels, sampler: &RangeSampler<'_>) -> u32 {
        if self.outcomes.len() + self.signatures.len() >= MAX_CACHED_OUTCOMES {
            self.outcomes.clear();
            self.signatures.clear();
        }
        block.write_signature(stream, sampler, &mut self.outcome_key);
        let next = self.signatures.len() as u32;
        *self.signatures.entry_ref(self.outcome_key.as_slice()).or_insert(next)
    }

    /// Returns the fields of a template; `None` if the parser may find other fields in some rows of the part.
    fn template_fields(
        &mut self,
        part: &mut dyn TemplatedRows,
        shape: u32,
        parser: FieldParser<'_>,
        sampler: &RangeSampler<'_>,
    ) -> Result<Option<Rc<TemplateFields>>, LogqlError> {
        let fields = match self.templates.entry(shape) {
            Entry::Occupied(entry) => entry.get().clone(),
            Entry::Vacant(entry) => {
                let wants = |name: &str| sampler.pipeline.wants_label(name);
                entry.insert(TemplateFields::find(&part.template(shape)?, parser, wants).map(Rc::new)).clone()
            }
        };
        let Some(fields) = fields else { return Ok(None) };
        for column in &fields.checked_columns {
            let fits = match self.accepted_columns.get(column) {
                Some(fits) => *fits,
                None => match part.check_column(*column, &|text| parser.accepts_value(text))? {
                    ColumnCheck::Group(fits) => *self.accepted_columns.entry(*column).or_insert(fits),
                    ColumnCheck::Rows(fits) => fits,
                },
            };
            if !fits {
                return Ok(None);
            }
        }
        Ok(Some(fields))
    }
}

/// Counts rows by their combination of codes.
struct RowTally {
    counts: Vec<usize>,
    /// Each combination that has rows, and the first of them.
    first_rows: Vec<(usize, usize)>,
}

impl RowTally {
    fn new(combinations: usize, rows: usize) -> RowTally {
        RowTally { counts: vec![0; combinations], first_rows: Vec::with_capacity(combinations.min(rows)) }
    }

    #[inline]
    fn add(&mut self, combination: usize, row: usize) {
        if self.counts[combination] == 0 {
            self.first_rows.push((combination, row));
        }
        self.counts[combination] += 1;
    }

    /// Removes all rows. Returns one row and the count of each combination.
    fn drain(&mut self) -> impl Iterator<Item = (usize, usize)> {
        self.first_rows.drain(..).map(|(combination, row)| (row, std::mem::take(&mut self.counts[combination])))
    }
}

/// Returns each template number once, ascending.
fn distinct_templates(templates: &[u32]) -> Vec<u32> {
    let mut distinct = Vec::new();
    for alike in templates.chunk_by(|a, b| a == b) {
        if let Err(position) = distinct.binary_search(&alike[0]) {
            distinct.insert(position, alike[0]);
        }
    }
    distinct
}

fn push_text(key: &mut Vec<u8>, text: &str) {
    key.extend_from_slice(&(text.len() as u32).to_le_bytes());
    key.extend_from_slice(text.as_bytes());
}

/// Samples are parsed without paths: objects, arrays and null, which only paths return as text, are no numbers anyway.
fn without_paths(parser: FieldParser<'_>) -> FieldParser<'_> {
    if matches!(parser, FieldParser::JsonPaths(..)) { FieldParser::Json } else { parser }
}

impl<'b> TemplateBlock<'b> {
    fn read(
        part: &mut dyn TemplatedRows,
        template: &'b TemplateFields,
        parser: FieldParser<'_>,
        sampler: &RangeSampler<'_>,
        coded: &mut HashMap<u32, Rc<TextColumn>>,
    ) -> Result<TemplateBlock<'b>, LogqlError> {
        let mut read = |part: &mut dyn TemplatedRows, column: u32| -> Result<Rc<TextColumn>, LogqlError> {
            Ok(match coded.get(&column) {
                Some(column) => column.clone(),
                None => coded.entry(column).or_insert(Rc::new(part.column(column)?)).clone(),
            })
        };
        let mut block = TemplateBlock {
            template,
            columns: Vec::with_capacity(template.fields.len()),
            only_column: None,
            samples: None,
        };
        for (at, field) in template.fields.iter().enumerate() {
            let Some(column) = field.column else {
                block.columns.push(None);
                continue;
            };
            if let Some(unwrap) = sampler.direct_unwrap(part.labels()).filter(|unwrap| unwrap.label == field.name) {
                let numbers = if unwrap.conversion.is_none() { part.column_numbers(column)? } else { None };
                let samples = match numbers {
                    Some(numbers) => SampleColumn::Numbers(numbers),
                    None => {
                        let coded = read(part, column)?;
                        let number = |code| {
                            let value = field.value(coded.get(code), without_paths(parser))?;
                            parse_unwrapped(&value, unwrap).ok()
                        };
                        let numbers = (0..coded.len() as u32).map(number).collect();
                        SampleColumn::Texts(coded, numbers)
                    }
                };
                block.samples = Some((at, samples));
                block.columns.push(None);
                continue;
            }
            block.columns.push(Some(read(part, column)?));
        }
        let mut columns = block.columns.iter().flatten();
        block.only_column = columns.next().filter(|_| columns.next().is_none()).cloned();
        Ok(block)
    }

    /// Returns the number of possible code combinations, or 0 if there are too many for an array.
    fn combination_count(&self) -> usize {
        let product = self.columns.iter().flatten().try_fold(1usize, |all, column| all.checked_mul(column.len() + 1));
        product.filter(|product| *product <= TABLE).unwrap_or(0)
    }

    /// Counts the rows of a template by code combination.
    fn tally_rows(&self, rows: Range<usize>, shape: u32, shapes: &[u32], tally: &mut RowTally) {
        let Some(only) = &self.only_column else {
            for row in rows.filter(|row| shapes[*row] == shape) {
                self.combination_index(row).into_iter().for_each(|place| tally.add(place, row));
            }
            return;
        };
        let none = only.len();
        for (row, (code, of)) in rows.clone().zip(only.codes[rows.clone()].iter().zip(&shapes[rows])) {
            if *of == shape {
                tally.add((*code as usize).min(none), row);
            }
        }
    }

    /// Returns the index of a row's code combination. `None` on overflow.
    fn combination_index(&self, row: usize) -> Option<usize> {
        if let Some(only) = &self.only_column {
            return Some((only.codes[row] as usize).min(only.len())); // `NONE` is the highest code
        }
        let mut place = 0usize;
        for column in self.columns.iter().flatten() {
            let code = column.codes[row];
            let code = if code == TextColumn::NONE { column.len() } else { code as usize };
            place = place.checked_mul(column.len() + 1)?.checked_add(code)?;
        }
        Some(place)
    }

    /// Returns the text of each column in a row.
    fn row_texts(&self, row: usize) -> impl Iterator<Item = Option<&str>> {
        self.columns.iter().map(move |column| {
            let column = column.as_ref()?;
            let code = column.codes[row];
            (code != TextColumn::NONE).then(|| column.get(code))
        })
    }

    /// Writes the fields, and the stream labels that the query uses. Streams that differ only in other labels share
    /// their outcomes.
    fn write_signature(&self, stream: &Labels, sampler: &RangeSampler<'_>, key: &mut Vec<u8>) {
        key.clear();
        key.extend_from_slice(&self.template.fields.len().to_le_bytes());
        let sample = self.samples.as_ref().map(|(at, _)| *at);
        for (at, field) in self.template.fields.iter().enumerate() {
            key.push(
                u8::from(field.quoted) | u8::from(field.column.is_some()) << 1 | u8::from(sample == Some(at)) << 2,
            );
            push_text(key, &field.name);
            push_text(key, &field.constant);
        }
        for (name, value) in stream.iter().filter(|(name, _)| sampler.pipeline.wants_label(name)) {
            push_text(key, name);
            push_text(key, value);
        }
    }

    /// Writes the cache key of a row: everything that its outcome depends on.
    fn write_key(&self, row: usize, signature: u32, key: &mut Vec<u8>) {
        key.clear();
        key.extend_from_slice(&signature.to_le_bytes());
        for column in self.columns.iter().flatten() {
            match column.codes[row] {
                TextColumn::NONE => key.extend_from_slice(&TextColumn::NONE.to_le_bytes()),
                code => push_text(key, column.get(code)),
            }
        }
    }

    /// Returns the sample of a row, where `value` is the outcome's. `None` if the line must be processed.
    fn row_sample(&self, row: usize, value: f64) -> Option<f64> {
        match &self.samples {
            None => Some(value),
            Some((_, SampleColumn::Numbers(numbers))) => Some(numbers[row]),
            Some((_, SampleColumn::Texts(coded, numbers))) => match coded.codes[row] {
                TextColumn::NONE => None,
                code => numbers[code as usize],
            },
        }
    }
}
