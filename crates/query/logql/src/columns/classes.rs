//! The stage `classify`. It takes the classes that the encoder has stored, if they have the labels that are used.

use super::forms::WantedNames;
use super::parsers::ParsedForms;
use super::table::{BatchStop, NamedColumns, RowCell, RowTable};
use crate::classify::{KIND_LABEL, REQUEST_KIND};
use crate::line_parsers::LineParser;
use crate::line_parsers::response_size::{SIZE_LABEL, is_size};
use crate::pipeline::LogPipeline;
use line_reading::{
    CLASS_VERSION, CLASSIFIED_LABELS, DOWNLOAD_PREFIX, LineClassifier, STORED_LABELS, add_download_labels,
    needs_user_agent,
};
use log_columns::TextColumn;

impl RowTable<'_> {
    pub(super) fn classify_lines(&mut self, pipeline: &LogPipeline, parsed: &mut ParsedForms) -> Result<(), BatchStop> {
        let mut names = CLASSIFIED_LABELS.to_vec();
        names.retain(|name| self.tracked.contains(name) && pipeline.wants_label(name));
        // Only requests have a size, so it needs the kinds of the lines.
        let needs_size = names.contains(&SIZE_LABEL);
        if needs_size {
            names.retain(|name| *name != SIZE_LABEL);
            names.insert(0, KIND_LABEL);
        }

        let mut columns = match self.stored_classes(&names)? {
            Some(columns) => columns,
            None => self.classify_texts(&names)?,
        };
        if needs_size {
            names.remove(0);
            self.add_response_sizes(&columns.remove(0), pipeline, parsed)?;
        }

        for (name, column) in names.into_iter().zip(columns) {
            let (mut cells, codes) = self.texts.add_column(column);
            for cell in &mut cells {
                if self.texts.get(*cell).is_empty() {
                    *cell = RowCell::ABSENT;
                }
            }
            let values = self.spread(&self.rows, &codes, &cells);
            self.set_label(name, &values);
        }
        Ok(())
    }

    /// `kinds` has a value for each selected row.
    fn add_response_sizes(
        &mut self,
        kinds: &TextColumn,
        pipeline: &LogPipeline,
        parsed: &mut ParsedForms,
    ) -> Result<(), BatchStop> {
        let is_request = Vec::from_iter((0..kinds.ends.len() as u32).map(|code| kinds.get(code) == REQUEST_KIND));
        let mut requests = Vec::new();
        for (row, code) in self.rows.iter().zip(&kinds.codes) {
            if is_request[*code as usize] {
                requests.push(*row);
            }
        }
        if requests.is_empty() {
            return Ok(());
        }

        let parser = LineParser::ResponseSize;
        let wanted = WantedNames { all: None, contains: &|_| true };
        let mut fields = NamedColumns::default();
        let unparsed = self.parse_forms(&parser, &wanted, &requests, true, parsed, &mut fields)?;
        self.parse_texts(&parser, pipeline, &wanted, &unparsed, &mut fields)?;

        let mut sizes = std::mem::take(fields.column(SIZE_LABEL)?);
        self.build_cells(&mut sizes, &requests, |_| true)?;
        let is_valid = |cell: RowCell| !cell.is_absent() && cell.form().is_none() && is_size(self.texts.get(cell));
        let sizes = sizes.map(|cell| if is_valid(cell) { cell } else { RowCell::ABSENT });
        self.set_label(SIZE_LABEL, &sizes);
        Ok(())
    }

    fn stored_classes(&mut self, names: &[&str]) -> Result<Option<Vec<TextColumn>>, BatchStop> {
        if names.is_empty() {
            return Ok(Some(Vec::new()));
        }
        if !self.has_stored_lines || !names.iter().all(|name| STORED_LABELS.contains(name)) {
            return Ok(None);
        }
        let Some(classes) = self.batch.classes(CLASS_VERSION)? else { return Ok(None) };
        let codes = || self.rows.iter().map(|row| classes.rows[*row as usize]).collect();
        Ok(Some(names.iter().map(|name| TextColumn::of_label(name, classes.labels, codes())).collect()))
    }

    fn classify_texts(&mut self, names: &[&str]) -> Result<Vec<TextColumn>, BatchStop> {
        let rows = self.rows.clone();
        let lines = self.built_lines(&rows)?;
        // An exact rule of a package index reads every line, and needs no pattern or level.
        let has_only_downloads = names.iter().all(|name| name.starts_with(DOWNLOAD_PREFIX));
        let reads_agent = names.iter().any(|name| needs_user_agent(name));
        let metadata = if has_only_downloads { Vec::new() } else { self.batch.read_metadata(&rows)? };
        let empty = TextColumn { codes: vec![0; rows.len()], text: String::new(), ends: vec![0] };
        let mut columns = vec![empty; names.len()];
        let mut classifier = LineClassifier::default();
        for (at, row) in rows.into_iter().enumerate() {
            let mut add = |name: &'static str, value: &str| {
                for (own, column) in names.iter().zip(&mut columns) {
                    if *own == name {
                        column.codes[at] = column.add_text(value);
                    }
                }
            };
            if has_only_downloads {
                add_download_labels(self.value(&lines, row), reads_agent, &mut add);
            } else {
                classifier.classify(self.value(&lines, row), Some(&metadata[at]), self.batch.labels(), add);
            }
        }
        Ok(columns)
    }
}
