//! Finds the pattern and the detected level of each row of a row group.

use crate::json_slots::{JsonSlots, SlotPlan};
use crate::line_reader::{LineReader, StatedFields};
use crate::severity::LineSeverity;
use model::Labels;
use wire::discover::{DETECTED_LEVEL, LevelDetector, level_in_line, level_in_text, level_of_json_value};
use wire::levels::{LogLevel, UNKNOWN_LEVEL};

/// A template is planned at this row, because a plan costs as much as parsing a few lines.
const PLANNED_AT_ROW: u32 = 3;

/// Gives the results of [`LineReader::read_line`] and of [`LevelDetector`].
pub struct RowReader<'f> {
    level_fields: &'f [String],
    /// The [`name_bit`] of each name that the detector looks at.
    level_names: u64,
    /// By template.
    templates: Vec<SeenTemplate>,
    stream_level: Option<LineSeverity>,
    stream_detector: LevelDetector<'f>,
    is_decided_by_stream: bool,
    row_detector: LevelDetector<'f>,
    line: LineReader,
}

#[derive(Default)]
struct SeenTemplate {
    rows: u32,
    plan: Option<SlotPlan>,
}

pub struct RowReading<'r> {
    pub line: &'r LineReader,
    /// `None` if the row has that label already.
    pub detected_level: Option<&'r str>,
}

/// A hash by which most names are told from those of level fields.
fn name_bit(name: &str) -> u64 {
    1 << ((name.len() + name.bytes().next().map_or(0, usize::from)) % 64)
}

impl<'f> RowReader<'f> {
    pub fn new(level_fields: &'f [String]) -> RowReader<'f> {
        let names = level_fields.iter().map(String::as_str).chain([DETECTED_LEVEL, "severity_number"]);
        RowReader {
            level_fields,
            level_names: names.fold(0, |bits, name| bits | name_bit(name)),
            templates: Vec::new(),
            stream_level: None,
            stream_detector: LevelDetector::new(level_fields),
            is_decided_by_stream: false,
            row_detector: LevelDetector::new(level_fields),
            line: LineReader::default(),
        }
    }

    pub fn begin_stream(&mut self, labels: &Labels) {
        self.stream_level = LineSeverity::of_labels(labels);
        self.stream_detector = LevelDetector::new(self.level_fields);
        labels.iter().for_each(|(name, value)| self.stream_detector.add_field(name, value));
        self.is_decided_by_stream = self.stream_detector.is_decided();
    }

    /// `metadata` is sorted by name, and has no empty values.
    pub fn read_row(&mut self, line: &str, metadata: &[(&str, &str)], slots: Option<&JsonSlots<'_>>) -> RowReading<'_> {
        let is_level_stated = self.add_level_labels(metadata);
        if let Some(slots) = slots {
            self.count_template(line, slots);
        }
        let planned = slots.and_then(|slots| Some((self.templates[slots.template as usize].plan.as_ref()?, slots)));
        let fields = planned.and_then(|(plan, slots)| plan.read_fields(line, slots));
        let stated = StatedFields::new(metadata.iter().copied(), self.stream_level);
        self.line.read_line_with(line, fields.as_ref(), &stated, |_| {});

        if is_level_stated {
            return RowReading { line: &self.line, detected_level: self.row_detector.detect("") };
        }
        let level = match planned {
            // The detector reads JSON behind a prefix as text.
            Some((plan, slots)) if fields.is_some() && line.starts_with('{') && !plan.has_format_key => {
                let named = plan.level_values(line, slots).find_map(|value| level_of_json_value(value, line));
                named.or_else(|| level_in_text(line))
            }
            _ => level_in_line(line, self.level_fields),
        };
        let detected_level = Some(level.map_or(UNKNOWN_LEVEL, LogLevel::name));
        RowReading { line: &self.line, detected_level }
    }

    /// Prepares the detector of a row. Returns whether it does not need the line.
    fn add_level_labels(&mut self, metadata: &[(&str, &str)]) -> bool {
        self.row_detector = self.stream_detector;
        let mut has_added = false;
        for (name, value) in metadata {
            if self.level_names & name_bit(name) != 0 {
                self.row_detector.add_field(name, value);
                has_added = true;
            }
        }
        if has_added { self.row_detector.is_decided() } else { self.is_decided_by_stream }
    }

    fn count_template(&mut self, line: &str, slots: &JsonSlots<'_>) {
        let number = slots.template as usize;
        if number >= self.templates.len() {
            self.templates.resize_with(number + 1, SeenTemplate::default);
        }
        let template = &mut self.templates[number];
        template.rows += 1;
        if template.rows == PLANNED_AT_ROW {
            template.plan = SlotPlan::new(line, slots, self.level_fields);
        }
    }
}
