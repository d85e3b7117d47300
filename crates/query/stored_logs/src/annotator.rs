//! Derives the class of each row and the summary of its row group, in one pass over the raw lines.

use hashbrown::HashMap;
use insights::{COARSE_RESOLUTION_SECONDS, SUMMARY_VERSION, SummaryBuilder};
use line_reading::{CLASS_VERSION, JsonSlots, RowReader, RowReading, STORED_LABELS, stored_values};
use logs::{ClassTable, RowAnnotator, SplitRow};
use model::Labels;
use std::sync::LazyLock;
use tenancy::DiscoverySettings;
use wire::discover::DETECTED_LEVEL;

/// Summarizing fewer rows takes no longer than a request to the object store.
pub const MIN_GROUP_ROWS: u64 = 256;

/// The stored levels serve the tenants that have not changed `discover.level_fields`.
pub static LEVEL_FIELDS: LazyLock<Vec<String>> = LazyLock::new(|| DiscoverySettings::default().level_fields);

/// Creates the annotator for [`logs::LogHead::with_annotator`] and [`logs::LogMerge::with_annotator`].
pub fn new_annotator() -> Box<dyn RowAnnotator> {
    Box::new(LineAnnotator::new())
}

struct LineAnnotator {
    reader: RowReader<'static>,
    classes: ClassNumbers,
    summary: SummaryBuilder,
    rows: u64,
}

impl LineAnnotator {
    fn new() -> LineAnnotator {
        LineAnnotator {
            reader: RowReader::new(LEVEL_FIELDS.as_slice()),
            classes: ClassNumbers::default(),
            summary: SummaryBuilder::default(),
            rows: 0,
        }
    }
}

impl RowAnnotator for LineAnnotator {
    fn begin_group(&mut self) {
        *self = LineAnnotator::new();
    }

    fn begin_stream(&mut self, labels: &Labels) {
        self.reader.begin_stream(labels);
        self.summary.begin_stream(labels, COARSE_RESOLUTION_SECONDS);
    }

    fn add_row(&mut self, row: &SplitRow<'_>) -> u32 {
        let slots = json_slots(row);
        let reading = self.reader.read_row(row.line, row.metadata, slots.as_ref());
        let pattern = self.summary.add_line(row.time, reading.line, row.metadata.iter().copied());
        self.rows += 1;
        match pattern {
            // A pattern does not have these two.
            Some(pattern) if reading.line.backend.is_empty() && reading.line.router.is_empty() => {
                self.classes.find_by_pattern(pattern as usize, &reading)
            }
            _ => self.classes.find_or_add(&reading),
        }
    }

    fn take_classes(&mut self) -> ClassTable {
        let labels = std::mem::take(&mut self.classes).labels;
        ClassTable { version: CLASS_VERSION, level_fields: LEVEL_FIELDS.to_vec(), labels }
    }

    fn take_summary(&mut self) -> Option<Vec<Vec<u8>>> {
        let rows = std::mem::take(&mut self.rows);
        (rows >= MIN_GROUP_ROWS).then(|| self.summary.finish().encode())
    }

    fn summary_version(&self) -> u8 {
        SUMMARY_VERSION
    }
}

fn json_slots<'r>(row: &SplitRow<'r>) -> Option<JsonSlots<'r>> {
    let (prefix, values) = row.slots.split_at_checked(row.first_json_slot?)?;
    Some(JsonSlots { template: row.template, prefix_end: prefix.last().map_or(0, |(_, end)| *end), values })
}

/// Numbers the classes of a row group in the order in which they occur.
#[derive(Default)]
struct ClassNumbers {
    labels: Vec<Labels>,
    /// By the values, each followed by a byte that no UTF-8 has.
    numbers: HashMap<Vec<u8>, u32>,
    key: Vec<u8>,
    /// By the number of a pattern: the detected level of its last row, and that row's class.
    of_patterns: Vec<Option<(Option<String>, u32)>>,
}

impl ClassNumbers {
    fn find_by_pattern(&mut self, pattern: usize, reading: &RowReading<'_>) -> u32 {
        if let Some(Some((level, class))) = self.of_patterns.get(pattern)
            && level.as_deref() == reading.detected_level
        {
            return *class;
        }

        let class = self.find_or_add(reading);
        self.of_patterns.resize(self.of_patterns.len().max(pattern + 1), None);
        self.of_patterns[pattern] = Some((reading.detected_level.map(str::to_owned), class));
        class
    }

    fn find_or_add(&mut self, reading: &RowReading<'_>) -> u32 {
        let values = stored_values(reading.line);
        let level = reading.detected_level.unwrap_or_default();
        self.key.clear();
        for value in values.into_iter().chain([level]) {
            self.key.extend_from_slice(value.as_bytes());
            self.key.push(u8::MAX);
        }
        if let Some(number) = self.numbers.get(self.key.as_slice()) {
            return *number;
        }

        let number = self.labels.len() as u32;
        self.labels.push(Labels::from_pairs(STORED_LABELS.into_iter().zip(values).chain([(DETECTED_LEVEL, level)])));
        self.numbers.insert(self.key.clone(), number);
        number
    }
}

#[cfg(test)]
mod tests;
