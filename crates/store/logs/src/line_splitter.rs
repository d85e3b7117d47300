//! Splits lines into templates and variables. A line becomes a template number and one value for each slot of the
//! template; the values of a slot form a column.
//!
//! Most lines have the same template as one of the last lines, so the splitter compares a line with these first. If a
//! line ends with the same JSON as an earlier one, only its beginning is compared.
//!
//! Templates share columns. Slots of equal names always have one. Other slots have one with those that follow the same
//! beginning of a line, if that is frequent. The rest are pooled by the kind of their values, because each column has a
//! fixed cost in each page.

mod json;
mod repeated_objects;
mod sorted_lines;
pub mod template;
mod words;

use crate::column::{ColumnEncoder, TextSpan, id_pool::IdPool};
use hashbrown::HashMap;
use json::NestedObjects;
use repeated_objects::RepeatedObjects;
use sorted_lines::SortedLines;
use template::{BeginningNumbers, LearnedTemplate, SlotKind, TemplateDraft};
use words::TextSkeletons;

/// Splits the lines of one row group after the other. Keeps templates and buffers in between.
pub struct LineSplitter {
    /// Whether the members of JSON objects may be sorted. Readers restore their order only in lines, not in metadata.
    pub sorts_members: bool,
    sorted: SortedLines,
    templates: Vec<LearnedTemplate>,
    template_by_hash: HashMap<u64, u32>,
    beginnings: BeginningNumbers,
    /// How many lines without a template would have matched a new one, by the hash of that template.
    candidates: HashMap<u64, u8>,
    skeletons: TextSkeletons,
    /// Templates of the last lines, latest first.
    recent_templates: Vec<u32>,
    /// Rises when a line has none of the recent templates, and falls when it has one.
    recent_misses: u32,
    /// Rises by 2 when a parsed line stays whole. Falls by 2 when a parsed line gets a template, and by 1 when a line
    /// matches a recent one.
    misses: u32,
    skipped: u32,
    draft: TemplateDraft,
    spans: Vec<TextSpan>,
    objects: RepeatedObjects,
    // State of the current row group:
    /// The text and the template of the last row, if `spans` still has its values.
    last_match: Option<(TextSpan, u32)>,
    /// How many of the sampled lines have each beginning.
    sampled_beginnings: HashMap<u64, u32>,
    /// 0 if the lines were not sampled.
    expected_rows: usize,
    epoch: u32,
    /// Templates in use, by their number in the row group. The first is `WHOLE_LINE`.
    group_templates: Vec<u32>,
    /// Column of each slot key.
    column_by_key: HashMap<u64, u32>,
    columns: Vec<ColumnEncoder>,
    column_count: usize,
    pending_values: Vec<Vec<TextSpan>>,
    pending_columns: Vec<u32>,
    row_templates: Vec<u32>,
    pending_rows: usize,
    pages: usize,
}

/// The template of lines that are stored whole.
pub const WHOLE_LINE: u32 = 0;

/// A line is compared with this many recent templates before it is parsed.
const MAX_RECENT_TEMPLATES: usize = 6;
/// With this many more misses than hits, a line is compared with the last template only.
const MAX_RECENT_MISSES: u32 = 16;
/// This many lines of a row group are sampled, and a beginning with `MIN_FREQUENT_SAMPLES` of them is frequent.
const SAMPLED_LINES: usize = 512;
const MIN_FREQUENT_SAMPLES: u32 = 8;
/// Until this many lines have had the same deeply nested objects, these stay whole.
const MIN_LINES_PER_DEEP_TEMPLATE: u8 = 32;
/// A template is created once this many lines would have matched it.
const MIN_LINES_PER_TEMPLATE: u8 = 3;
/// Values are passed to the columns after this many rows, while their lines are still in the CPU cache.
const ROWS_PER_BATCH: usize = 64;
/// Maximum number of templates in a row group, and of those kept from one to the next.
const MAX_TEMPLATES: usize = 2048;
const MAX_COLUMNS: usize = 4096;
/// After many misses, only one line in this many is parsed.
const MISS_SAMPLE_INTERVAL: u32 = 48;
/// A template with fewer uses in a row group is removed, until enough lines match it again.
const MIN_TEMPLATE_USES: u32 = 4;

impl LineSplitter {
    pub fn new() -> LineSplitter {
        let mut shredder = LineSplitter {
            sorts_members: false,
            sorted: SortedLines::default(),
            templates: Vec::new(),
            template_by_hash: HashMap::new(),
            beginnings: BeginningNumbers::new(),
            candidates: HashMap::new(),
            skeletons: TextSkeletons::default(),
            recent_templates: Vec::new(),
            recent_misses: 0,
            misses: 0,
            skipped: 0,
            draft: TemplateDraft::default(),
            spans: Vec::new(),
            objects: RepeatedObjects::default(),
            last_match: None,
            sampled_beginnings: HashMap::new(),
            expected_rows: 0,
            epoch: 0,
            group_templates: Vec::new(),
            column_by_key: HashMap::new(),
            columns: Vec::new(),
            column_count: 0,
            pending_values: Vec::new(),
            pending_columns: Vec::new(),
            row_templates: Vec::new(),
            pending_rows: 0,
            pages: 0,
        };
        shredder.clear_templates();
        shredder
    }

    fn clear_templates(&mut self) {
        self.templates.clear();
        self.beginnings = BeginningNumbers::new();
        self.templates.push(LearnedTemplate::whole_line(&mut self.beginnings));
        self.template_by_hash.clear();
        self.candidates.clear();
        self.skeletons.clear();
        self.recent_templates.clear();
        self.group_templates.clear();
    }

    /// Frees the memory of the last row group. The templates stay.
    pub fn release_buffers(&mut self) {
        (self.columns, self.pending_values, self.column_count) = (Vec::new(), Vec::new(), 0);
        (self.row_templates, self.pending_columns) = (Vec::new(), Vec::new());
        self.column_by_key = HashMap::new();
        self.objects = RepeatedObjects::default();
    }

    /// Starts a row group.
    pub fn begin_row_group(&mut self) {
        if self.templates.len() > MAX_TEMPLATES {
            self.clear_templates();
        }
        for template in &self.group_templates {
            let template = &self.templates[*template as usize];
            if template.uses < MIN_TEMPLATE_USES {
                self.template_by_hash.remove(&template.hash);
                self.candidates.insert(template.hash, 1);
            }
        }
        if self.candidates.len() > 16 * MAX_TEMPLATES {
            self.candidates.clear();
        }
        self.recent_templates.retain(|at| self.template_by_hash.get(&self.templates[*at as usize].hash) == Some(at));
        self.epoch += 1;
        self.objects.clear();
        self.last_match = None;
        self.group_templates.clear();
        self.column_by_key.clear();
        self.sorted.column = None;
        self.sampled_beginnings.clear();
        self.expected_rows = 0;
        self.columns[..self.column_count].iter_mut().for_each(ColumnEncoder::clear);
        self.column_count = 0;
        self.row_templates.clear();
        self.pending_rows = 0;
        self.pages = 0;
        self.misses = 0;
        let whole = self.register_template(WHOLE_LINE);
        debug_assert_eq!(whole, Some(0));
        self.columns[0].store_as_texts();
    }

    /// Finds the frequent beginnings among the lines of the row group, before they are added.
    pub fn sample_lines<'l>(&mut self, lines: impl ExactSizeIterator<Item = &'l [u8]>) {
        self.templates.iter_mut().for_each(|template| template.sampled = 0);
        self.expected_rows = lines.len();
        let step = (lines.len() / SAMPLED_LINES).max(MIN_FREQUENT_SAMPLES as usize) | 1;
        for line in lines.step_by(step) {
            if let Some(at) = self.match_recent(line).or_else(|| self.match_or_learn(line)) {
                self.templates[at as usize].sampled += 1;
            }
            self.misses = 0;
        }
        for template in self.templates.iter().filter(|template| template.sampled > 0) {
            for slot in template.slots.iter().filter(|slot| !slot.is_always_shared) {
                *self.sampled_beginnings.entry(slot.beginning).or_default() += template.sampled;
            }
        }
    }

    /// The template of the row that was added last, and the values of its slots. A sorted line counts as whole.
    pub fn last_row(&self) -> (&LearnedTemplate, &[TextSpan]) {
        let number = self.row_templates.last().copied().unwrap_or(0);
        let template = &self.templates[self.group_templates[number as usize] as usize];
        (if template.is_sorted { &self.templates[WHOLE_LINE as usize] } else { template }, &self.spans)
    }

    /// Adds the row whose line is `raw[start..end]`.
    pub fn add_row(&mut self, raw: &[u8], start: u32, end: u32, pool: &mut IdPool) {
        let line = &raw[start as usize..end as usize];
        let template = self.match_row(raw, start, end).and_then(|at| Some((at, self.register_template(at)?)));
        self.last_match =
            template.filter(|(at, _)| !self.templates[*at as usize].is_sorted).map(|(at, _)| ((start, end), at));
        let (at, local) = match template {
            Some(found) => found,
            None => {
                self.spans.clear();
                self.spans.push((0, line.len() as u32));
                (WHOLE_LINE, 0)
            }
        };
        let template = &mut self.templates[at as usize];
        template.uses += 1;
        for (column, span) in template.columns.iter().zip(&self.spans) {
            let pending = &mut self.pending_values[*column as usize];
            if pending.is_empty() {
                self.pending_columns.push(*column);
            }
            pending.push((span.0 + start, span.1 + start));
        }
        if template.is_sorted {
            self.add_permutation(line.len());
            self.spans.clear();
            self.spans.push((0, line.len() as u32));
        }
        self.row_templates.push(local);
        self.pending_rows += 1;
        if self.pending_rows == ROWS_PER_BATCH {
            self.flush_pending(raw, pool);
        }
    }

    /// Returns the template of the line `raw[start..end]`. `spans` then has the values.
    fn match_row(&mut self, raw: &[u8], start: u32, end: u32) -> Option<u32> {
        // Rows share the text of equal metadata.
        if let Some((text, at)) = self.last_match
            && text == (start, end)
        {
            return Some(at);
        }

        let line = &raw[start as usize..end as usize];
        let object = self.objects.find_object(line);
        if let Some(at) = object.and_then(|object| self.match_repeated_object(raw, line, object)) {
            return Some(at);
        }
        let at = self.match_recent(line).or_else(|| self.match_or_learn(line))?;
        if let Some(object) = object {
            self.remember_object(object, start..end, at);
        }
        Some(at)
    }

    /// Call it before the `rows` of each stream.
    pub fn begin_stream(&mut self, rows: u32) {
        self.objects.begin_stream(rows);
    }

    /// Adds a row whose line is stored whole.
    pub fn add_whole_row(&mut self, raw: &[u8], start: u32, end: u32, pool: &mut IdPool) {
        if self.pending_values[0].is_empty() {
            self.pending_columns.push(0);
        }
        self.pending_values[0].push((start, end));
        self.row_templates.push(0);
        self.pending_rows += 1;
        if self.pending_rows == ROWS_PER_BATCH {
            self.flush_pending(raw, pool);
        }
    }

    /// Ends a page. It has all rows that were added since the page before.
    pub fn end_page(&mut self, raw: &[u8], pool: &mut IdPool) {
        self.flush_pending(raw, pool);
        self.pages += 1;
        for column in &mut self.columns[..self.column_count] {
            column.end_page(self.pages);
        }
    }

    /// The template number of each row.
    pub fn row_templates(&self) -> &[u32] {
        &self.row_templates
    }

    /// Templates in use, in the order of their numbers.
    pub fn templates(&self) -> impl ExactSizeIterator<Item = &LearnedTemplate> {
        self.group_templates.iter().map(|at| &self.templates[*at as usize])
    }

    pub fn columns(&self) -> &[ColumnEncoder] {
        &self.columns[..self.column_count]
    }

    /// Leaves out the column of permutations.
    pub fn columns_of_lines(&self) -> impl Iterator<Item = &ColumnEncoder> {
        (0..).zip(self.columns()).filter(|(number, _)| Some(*number) != self.sorted.column).map(|(_, column)| column)
    }

    /// Returns a number for each column that is the same in other row groups.
    pub fn column_names(&self) -> Vec<u16> {
        let mut names = vec![0; self.column_count];
        for (key, column) in &self.column_by_key {
            names[*column as usize] = (key >> 48 ^ key) as u16;
        }
        names
    }

    pub fn columns_mut(&mut self) -> &mut [ColumnEncoder] {
        &mut self.columns[..self.column_count]
    }

    fn flush_pending(&mut self, raw: &[u8], pool: &mut IdPool) {
        self.pending_columns.sort_unstable();
        for at in self.pending_columns.drain(..) {
            let pending = &mut self.pending_values[at as usize];
            self.columns[at as usize].extend(raw, pending, pool);
            pending.clear();
        }
        self.flush_permutations(pool);
        self.pending_rows = 0;
    }

    /// Compares a line with the recent templates. On a match, `spans` has the values.
    fn match_recent(&mut self, line: &[u8]) -> Option<u32> {
        let tried = if self.recent_misses < MAX_RECENT_MISSES { MAX_RECENT_TEMPLATES } else { 1 };
        let mut failed = None;
        for position in 0..self.recent_templates.len().min(tried) {
            let at = self.recent_templates[position];
            let template = &self.templates[at as usize];
            let common = failed.map_or(Some(0), |failed| template.resume_after(failed, line, &self.spans));
            let Some(common) = common else { continue };
            if template.match_line(line, common, &mut self.spans) {
                self.recent_templates[..=position].rotate_right(1);
                self.misses = self.misses.saturating_sub(1);
                self.recent_misses = self.recent_misses.saturating_sub(1);
                return Some(at);
            }
            failed = Some(template);
        }
        None
    }

    /// Parses a line to find its template, and learns new templates.
    fn match_or_learn(&mut self, line: &[u8]) -> Option<u32> {
        if self.misses > 2 * MISS_SAMPLE_INTERVAL {
            self.skipped += 1;
            if !self.skipped.is_multiple_of(MISS_SAMPLE_INTERVAL) {
                return None;
            }
        }
        self.misses = (self.misses + 2).min(3 * MISS_SAMPLE_INTERVAL);

        let Some(at) = self.find_template(line, NestedObjects::Split) else {
            // This template would match all later lines too, so it does not become a recent one.
            return self.draft.has_deep_objects.then(|| self.find_template(line, NestedObjects::Whole))?;
        };
        if self.templates[at as usize].is_sorted {
            // Only the sorted text of a line can match it.
            self.recent_misses = (self.recent_misses + 1).min(2 * MAX_RECENT_MISSES);
            return Some(at);
        }
        self.recent_misses = match self.recent_templates.contains(&at) {
            true => self.recent_misses.saturating_sub(1),
            false => (self.recent_misses + 1).min(2 * MAX_RECENT_MISSES),
        };
        self.recent_templates.retain(|recent| *recent != at);
        self.recent_templates.insert(0, at);
        self.recent_templates.truncate(MAX_RECENT_TEMPLATES);
        Some(at)
    }

    fn find_template(&mut self, line: &[u8], nested: NestedObjects) -> Option<u32> {
        if !words::draft_template(line, nested, &mut self.draft, &mut self.skeletons) {
            return None;
        }
        let hash = self.draft.hash(line);
        let may_sort = self.sorts_members && self.draft.first_json_slot.is_some();
        if may_sort && !self.template_by_hash.contains_key(&hash) && self.sorted.sort_if_order_varies(line) {
            return self.find_sorted_template(line.len(), nested);
        }
        self.match_draft(line, hash).filter(|at| !self.templates[*at as usize].is_sorted)
    }

    /// Returns the template for the draft of a line, once enough lines have had it. `spans` then has the values.
    fn match_draft(&mut self, line: &[u8], hash: u64) -> Option<u32> {
        let min_lines = if self.draft.has_deep_objects { MIN_LINES_PER_DEEP_TEMPLATE } else { MIN_LINES_PER_TEMPLATE };
        let at = match self.template_by_hash.get(&hash) {
            Some(at) => *at,
            None => {
                let lines = self.candidates.entry(hash).or_insert(0);
                *lines = lines.saturating_add(1);
                if *lines < min_lines
                    || self.templates.len() >= 2 * MAX_TEMPLATES
                    || !self.has_room_for_template(self.draft.len())
                {
                    return None;
                }
                let at = self.templates.len() as u32;
                self.templates.push(LearnedTemplate::new(line, &self.draft, hash, &mut self.beginnings));
                self.template_by_hash.insert(hash, at);
                at
            }
        };
        if !self.templates[at as usize].match_line(line, 0, &mut self.spans) {
            return None; // two templates with one hash, or a slot with another end
        }
        self.misses = self.misses.saturating_sub(4);
        Some(at)
    }

    /// Rows are sorted by stream. Half of the templates and columns become available row by row, so that a stream with
    /// countless forms of lines leaves some for the streams after it.
    fn has_room_for_template(&self, slots: usize) -> bool {
        let available = |limit: usize| {
            let half = limit / 2;
            half + (half * self.row_templates.len()).checked_div(self.expected_rows).unwrap_or(half)
        };
        self.group_templates.len() < available(MAX_TEMPLATES) && self.column_count + slots <= available(MAX_COLUMNS)
    }

    /// Returns the number of a template in this row group. On its first use, assigns a number and columns. Returns
    /// `None` if there are too many templates or columns.
    fn register_template(&mut self, at: u32) -> Option<u32> {
        let template = &self.templates[at as usize];
        if template.epoch == self.epoch {
            return Some(template.local_number);
        }
        if !self.has_room_for_template(template.slots.len()) {
            return None;
        }

        let template = &mut self.templates[at as usize];
        template.epoch = self.epoch;
        template.uses = 0;
        template.local_number = self.group_templates.len() as u32;
        self.group_templates.push(at);
        template.columns.clear();
        let mut add_column = || {
            if self.column_count == self.columns.len() {
                self.columns.push(ColumnEncoder::default());
                self.pending_values.push(Vec::new());
            }
            self.column_count += 1;
            self.column_count as u32 - 1
        };
        for slot in &template.slots[..template.slots.len() - usize::from(template.is_sorted)] {
            let is_frequent =
                self.sampled_beginnings.get(&slot.beginning).is_some_and(|lines| *lines >= MIN_FREQUENT_SAMPLES);
            let key = if is_frequent { slot.beginning } else { slot.key };
            template.columns.push(*self.column_by_key.entry(key).or_insert_with(&mut add_column));
        }
        if template.is_sorted {
            template.columns.push(*self.sorted.column.get_or_insert_with(add_column));
        }
        Some(template.local_number)
    }
}

impl LearnedTemplate {
    fn whole_line(beginnings: &mut BeginningNumbers) -> LearnedTemplate {
        let mut draft = TemplateDraft::default();
        draft.add_slot(0, 0, SlotKind::Rest, 0);
        LearnedTemplate::new(b"", &draft, 0, beginnings)
    }
}

#[cfg(test)]
mod tests;
