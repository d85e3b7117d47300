//! Stages that make labels from the line: the parsers and `classify`.

use super::awaited_field::AwaitedField;
use super::form_parsers::parse_form;
use super::forms::{DenseCache, FormDecoder, FormFields, WantedNames};
use super::narrowing::FormGroups;
use super::search_plan::FormSearches;
use super::table::{
    BatchStop, CellColumn, GroupFields, LabelOrigin, NamedColumns, ParsedText, RowCell, RowTable, is_same_text,
};
use crate::capture_regex::{Decided, Undecided};
use crate::classify::{KIND_LABEL, REQUEST_KIND};
use crate::line_parsers::response_size::{SIZE_LABEL, is_size};
use crate::line_parsers::{LineParser, NEW_LINE};
use crate::pipeline::LogPipeline;
use crate::row::{ERROR_DETAILS, EXTRACTED_SUFFIX, PRESERVE_ERROR, extracted_name, is_error};
use line_reading::{CLASS_VERSION, CLASSIFIED_LABELS, LineClassifier, STORED_LABELS};
use log_columns::TextColumn;
use std::cell::Cell;

/// For each form, its fields. Those of a line that fails include the details of the error.
pub(super) type ParsedForms = DenseCache<Decided<Vec<(String, RowCell)>>>;

impl RowTable<'_> {
    pub(super) fn parse_lines(
        &mut self,
        parser: &LineParser,
        pipeline: &LogPipeline,
        parsed: &mut ParsedForms,
        awaited: Option<&AwaitedField>,
        searches: &mut FormSearches,
    ) -> Result<(), BatchStop> {
        self.unsettle_labels(parser);
        let rows = self.rows_to_parse(parser, pipeline);
        if rows.is_empty() {
            return Ok(());
        }
        let tracked = self.tracked;
        let wanted = WantedNames {
            all: tracked.0.as_deref(),
            contains: &|name| tracked.contains(name) && pipeline.wants_label(name) && !is_error(name),
        };

        let mut fields = NamedColumns::default();
        let searches_first = awaited.is_some_and(|awaited| awaited.is_long);
        let mut unparsed = self.parse_forms(parser, &wanted, &rows, !searches_first, parsed, &mut fields)?;
        if let Some(AwaitedField { name, filter, .. }) = awaited.filter(|_| !unparsed.is_empty()) {
            let has_text = self.match_lines(filter, unparsed.clone(), searches)?;
            let earlier = self.label(name);
            unparsed.retain(|row| has_text[*row as usize] || !earlier.get(*row).is_absent());
        }
        if searches_first && !unparsed.is_empty() {
            unparsed = self.parse_forms(parser, &wanted, &unparsed, true, parsed, &mut fields)?;
        }
        self.parse_texts(parser, pipeline, &wanted, &unparsed, &mut fields)?;

        if parser.changes_line() {
            self.replace_lines(&std::mem::take(fields.column(NEW_LINE)?))?;
        }
        let mut details = std::mem::take(fields.column(ERROR_DETAILS)?);
        self.build_cells(&mut details, &rows, |_| true)?;
        for (name, column) in &mut fields.0 {
            // Only the value tells whether it replaces an earlier one.
            if self.may_replace_label(name, &rows) {
                self.build_cells(column, &rows, |_| true)?;
            }
            // Only the value tells whether these fields exist.
            self.build_cells(column, &rows, |form| {
                !matches!(form.decoder, FormDecoder::Plain | FormDecoder::JsonString | FormDecoder::Cut { .. })
            })?;
        }
        self.add_extracted(&fields)?;
        if let Some(error) = parser.error_name().filter(|_| !details.is_absent()) {
            self.fail_rows(error, details, pipeline);
        }
        Ok(())
    }

    /// Does for columns what [`crate::row::PipelineRow::unsettle_labels`] does.
    fn unsettle_labels(&mut self, parser: &LineParser) {
        let unsettle = |cell: RowCell| if cell.is_from(LabelOrigin::Extracted) { cell.with_origin(None) } else { cell };
        for (name, column) in &mut self.labels {
            if parser.replaces_label(name) {
                *column = column.map(unsettle);
            }
        }
    }

    /// Whether a field with this name can become a label that one of the rows has, and that is not settled.
    fn may_replace_label(&self, name: &str, rows: &[u32]) -> bool {
        let has_cell = |name: &str, test: &dyn Fn(RowCell) -> bool| {
            let column = self.label(name);
            !column.is_absent() && rows.iter().any(|row| test(column.get(*row)))
        };
        let is_unsettled = |cell: RowCell| !cell.is_absent() && !cell.is_from(LabelOrigin::Extracted);

        // A label of the stream or the metadata stays, and the field is renamed.
        let is_in_stream = self.batch.labels().get(name).is_some();
        if !is_in_stream && has_cell(name, &|cell| is_unsettled(cell) && !cell.is_from(LabelOrigin::Metadata)) {
            return true;
        }
        has_cell(&extracted_name(name), &is_unsettled)
    }

    /// Leaves out the rows for which a parser can change nothing that the query uses.
    fn rows_to_parse(&self, parser: &LineParser, pipeline: &LogPipeline) -> Vec<u32> {
        if parser.changes_line() {
            return self.rows.clone();
        }
        let names = self.tracked.0.as_ref().filter(|_| parser.error_name().is_none());
        let Some(names) = names else { return self.rows_lacking_labels(pipeline) };
        let is_taken = |name: &String| self.batch.labels().get(name).is_some() && !name.ends_with(EXTRACTED_SUFFIX);
        self.rows_without_all(
            names.iter().filter(|name| pipeline.wants_label(name) && !is_error(name) && !is_taken(name)),
        )
    }

    /// Returns the rows in which parsers have not found all labels that the query uses.
    fn rows_lacking_labels(&self, pipeline: &LogPipeline) -> Vec<u32> {
        pipeline.wanted_labels().map_or_else(|| self.rows.clone(), |wanted| self.rows_without_all(wanted.iter()))
    }

    fn rows_without_all<'n>(&self, extracted: impl Iterator<Item = &'n String>) -> Vec<u32> {
        let has_all = CellColumn::Uniform(RowCell::ABSENT.with_origin(Some(LabelOrigin::Extracted)));
        let is_lacking = |cell: RowCell| !cell.is_from(LabelOrigin::Extracted);
        match extracted
            .fold(has_all, |all, name| all.zip(self.label(name), |all, own| if is_lacking(all) { all } else { own }))
        {
            CellColumn::Uniform(cell) if is_lacking(cell) => self.rows.clone(),
            CellColumn::Uniform(_) => Vec::new(),
            cells => self.rows.iter().copied().filter(|row| is_lacking(cells.get(*row))).collect(),
        }
    }

    /// Adds the fields that follow from the forms of lines. Returns the other rows.
    fn parse_forms(
        &mut self,
        parser: &LineParser,
        wanted: &WantedNames<'_>,
        rows: &[u32],
        may_narrow: bool,
        parsed: &mut ParsedForms,
        columns: &mut NamedColumns,
    ) -> Result<Vec<u32>, BatchStop> {
        let mut groups = FormGroups::new(self, rows)?;
        let mut found = GroupFields::new(groups.forms.len());
        let mut is_parsed = Vec::with_capacity(groups.forms.len());
        while let Some(form) = groups.forms.get(is_parsed.len()).copied() {
            self.check_limits()?;
            let group = is_parsed.len();
            let fields = form.map(|form| {
                parsed.get_or_insert_with(form, || {
                    let fields: FormFields = parse_form(parser, self.forms.get(form), wanted)?;
                    Ok(fields.into_iter().map(|(name, form)| (name, RowCell::of_form(self.forms.add(form)))).collect())
                })
            });
            match fields {
                Some(Ok(fields)) => {
                    fields.iter().try_for_each(|(name, cell)| found.add(group, name, *cell))?;
                    is_parsed.push(true);
                }
                Some(Err(Undecided(Some(slot)))) if may_narrow && groups.narrow(group, *slot, self)? => {
                    found.grow(groups.forms.len())
                }
                _ => is_parsed.push(false),
            }
        }

        let groups = groups.of_rows;
        found.spread(self, rows, &groups, columns)?;
        if !is_parsed.contains(&false) {
            return Ok(Vec::new());
        }
        Ok(rows.iter().zip(groups).filter(|(_, group)| !is_parsed[*group as usize]).map(|(row, _)| *row).collect())
    }

    /// Whether the rest of a line changes nothing once a parser has found these names. See `fail_rows`.
    fn is_settled_by(&self, names: &[&String], parser: &LineParser, pipeline: &LogPipeline) -> bool {
        let is_extracted = |name: &String| {
            names.contains(&name) && self.label(name).is_absent() && self.batch.labels().get(name).is_none()
        };
        parser.error_name().is_none() || pipeline.wanted_labels().is_some_and(|wanted| wanted.iter().all(is_extracted))
    }

    fn parse_texts(
        &mut self,
        parser: &LineParser,
        pipeline: &LogPipeline,
        wanted: &WantedNames<'_>,
        rows: &[u32],
        columns: &mut NamedColumns,
    ) -> Result<(), BatchStop> {
        if rows.is_empty() {
            return Ok(());
        }
        let mut names: Vec<&String> = wanted.all.into_iter().flatten().filter(|name| (wanted.contains)(name)).collect();
        // A field with the name of a stream label is renamed.
        names.retain(|name| self.batch.labels().get(name).is_none() || self.tracked.contains(&extracted_name(name)));
        names.sort();
        names.dedup();
        let is_listed = |name: &str| names.iter().any(|own| is_same_text(own.as_bytes(), name.as_bytes()));
        let is_wanted: &dyn Fn(&str) -> bool = if wanted.all.is_some() { &is_listed } else { wanted.contains };
        let may_stop = wanted.all.is_some() && self.is_settled_by(&names, parser, pipeline);

        let lines = self.built_lines(rows)?;
        let groups = self.texts.group_rows([&lines], rows);
        let mut found = GroupFields::new(groups.first_rows.len());
        let mut fields = Vec::new();
        for (group, row) in groups.first_rows.iter().enumerate() {
            self.check_limits()?;
            let line = self.value(&lines, *row);
            let is_done = Cell::new(false);
            let mut seen_fields = 0u64;
            let result = parser.parse_until(line, is_wanted, &is_done, &mut |name, value| {
                let field = found.position(&name);
                seen_fields |= field.as_ref().map_or(0, |field| 1 << field);
                is_done.set(may_stop && seen_fields.count_ones() as usize == names.len());
                fields.push((field, ParsedText::new(value, line)));
            });

            for (field, value) in fields.drain(..) {
                found.add_at(group, field?, self.add_parsed(value, lines.get(*row)));
            }
            if let Err(details) = result {
                found.add(group, ERROR_DETAILS, self.texts.add(&details))?;
            }
        }
        found.spread(self, rows, &groups.of_rows, columns)
    }

    /// Does for columns what [`crate::row::PipelineRow::add_extracted`] does.
    fn add_extracted(&mut self, fields: &NamedColumns) -> Result<(), BatchStop> {
        for (name, values) in fields.0.iter().filter(|(_, values)| !values.is_absent()) {
            let is_in_stream = self.batch.labels().get(name).is_some();
            if !is_in_stream && self.label(name).is_absent() {
                // Most fields are new labels. Unlike a merge, this compiles to vector instructions.
                let mark = |new: RowCell| {
                    if new.is_absent() { RowCell::ABSENT } else { new.with_origin(Some(LabelOrigin::Extracted)) }
                };
                self.put_label(name, values.map(mark));
                continue;
            }

            let is_taken = |old: RowCell| is_in_stream || old.is_from(LabelOrigin::Metadata);
            let renamed = extracted_name(name);
            if self.tracked.contains(&renamed) && (is_in_stream || !self.label(name).is_absent()) {
                // The order of the two fields in each line would decide.
                if fields.0.iter().any(|(other, _)| *other == renamed) {
                    return Err(BatchStop::DeferAll);
                }
                let values = self.label(name).zip(values, |old, new| if is_taken(old) { new } else { RowCell::ABSENT });
                let merged = self.label(&renamed).zip(&values, |old, new| self.merge_field(old, new));
                self.put_label(&renamed, merged);
            }
            if !is_in_stream {
                let merge = |old: RowCell, new: RowCell| if is_taken(old) { old } else { self.merge_field(old, new) };
                let merged = self.label(name).zip(values, merge);
                self.put_label(name, merged);
            }
        }
        Ok(())
    }

    /// Returns the cell of a label after a parser has found `new` for it.
    #[inline]
    fn merge_field(&self, old: RowCell, new: RowCell) -> RowCell {
        if new.is_absent() || old.is_from(LabelOrigin::Extracted) {
            return old;
        }
        let keeps_old = !old.is_absent() && new.form().is_none() && self.texts.get(new).is_empty();
        let value = if keeps_old { old } else { new };
        value.with_origin(Some(LabelOrigin::Extracted))
    }

    /// Sets an error in the rows that have details, unless all needed labels were found.
    fn fail_rows(&mut self, error: &str, details: CellColumn, pipeline: &LogPipeline) {
        let rows = self.rows_lacking_labels(pipeline);
        let groups = self.texts.group_rows([&details], &rows);
        let cells: Vec<RowCell> = groups.first_rows.iter().map(|row| details.get(*row)).collect();
        let details = self.spread(&rows, &groups.of_rows, &cells);
        self.set_error(error, &details);
        if pipeline.wants_errors() {
            let yes = self.texts.add("true");
            self.set_label(PRESERVE_ERROR, &details.map(|cell| if cell.is_absent() { cell } else { yes }));
        }
    }

    pub(super) fn classify_lines(&mut self, pipeline: &LogPipeline, parsed: &mut ParsedForms) -> Result<(), BatchStop> {
        let names =
            CLASSIFIED_LABELS.into_iter().filter(|name| self.tracked.contains(name) && pipeline.wants_label(name));
        let mut names: Vec<&str> = names.collect();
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
            cells.iter_mut().filter(|cell| self.texts.get(**cell).is_empty()).for_each(|cell| *cell = RowCell::ABSENT);
            let merged = self.label(name).zip(&self.spread(&self.rows, &codes, &cells), |old, new| {
                if new.is_absent() { old } else { new.with_origin(Some(LabelOrigin::Extracted)) }
            });
            self.put_label(name, merged);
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
        let requests = self.rows.iter().zip(&kinds.codes).filter(|(_, code)| is_request[**code as usize]);
        let requests: Vec<u32> = requests.map(|(row, _)| *row).collect();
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
        let metadata = self.batch.read_metadata(&rows)?;
        let mut columns =
            vec![TextColumn { codes: vec![0; rows.len()], text: String::new(), ends: vec![0] }; names.len()];
        let mut classifier = LineClassifier::default();
        for (at, row) in rows.into_iter().enumerate() {
            classifier.classify(self.value(&lines, row), Some(&metadata[at]), self.batch.labels(), |name, value| {
                for (_, column) in names.iter().zip(&mut columns).filter(|(own, _)| **own == name) {
                    column.codes[at] = column.add_text(value);
                }
            });
        }
        Ok(columns)
    }
}
