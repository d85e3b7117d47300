//! Parsers. They take fields from the forms of lines where they can, and parse the other lines.

use super::awaited_field::AwaitedField;
use super::form_parsers::parse_form;
use super::forms::{DenseCache, WantedNames};
use super::narrowing::FormGroups;
use super::search_plan::FormSearches;
use super::table::{
    BatchStop, CellColumn, GroupFields, LabelOrigin, NamedColumns, ParsedText, RowCell, RowTable, is_same_text,
};
use crate::capture_regex::{Decided, Undecided};
use crate::line_parsers::LineParser;
use crate::pipeline::LogPipeline;
use crate::row::{ERROR_DETAILS, EXTRACTED_SUFFIX, extracted_name, is_error};
use std::cell::Cell;

/// Those of a line that fails include the details of the error.
type FieldCells = Vec<(String, RowCell)>;

/// What one parser has found in the forms of a row group.
#[derive(Default)]
pub(super) struct ParsedForms {
    /// By form: a position in `fields`. Most forms with equal fields have the same one.
    positions: DenseCache<Decided<usize>>,
    fields: Vec<FieldCells>,
}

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
        self.add_fields(fields, &rows, parser, pipeline)
    }

    /// Leaves out the rows for which a parser can change nothing that the query uses.
    fn rows_to_parse(&self, parser: &LineParser, pipeline: &LogPipeline) -> Vec<u32> {
        if parser.changes_line() {
            return self.rows.clone();
        }
        let (Some(tracked), None) = (&self.tracked.0, parser.error_name()) else {
            return self.rows_lacking_labels(pipeline);
        };
        let mut needed = Vec::new();
        for name in tracked.iter() {
            let is_taken = self.is_stream_label(name) && !name.ends_with(EXTRACTED_SUFFIX);
            if pipeline.wants_label(name) && !is_error(name) && !is_taken {
                needed.push(name);
            }
        }
        self.rows_without_all(needed)
    }

    /// Returns the rows in which parsers have not found all labels that the query uses.
    pub(super) fn rows_lacking_labels(&self, pipeline: &LogPipeline) -> Vec<u32> {
        match pipeline.wanted_labels() {
            Some(wanted) => self.rows_without_all(wanted),
            None => self.rows.clone(),
        }
    }

    fn rows_without_all<'n>(&self, extracted: impl IntoIterator<Item = &'n String>) -> Vec<u32> {
        let is_lacking = |cell: RowCell| !cell.is_from(LabelOrigin::Extracted);
        let mut first_lacking = CellColumn::Uniform(RowCell::ABSENT.with_origin(Some(LabelOrigin::Extracted)));
        for name in extracted {
            first_lacking =
                first_lacking.zip(self.label(name), |first, own| if is_lacking(first) { first } else { own });
        }
        match first_lacking {
            CellColumn::Uniform(cell) if is_lacking(cell) => self.rows.clone(),
            CellColumn::Uniform(_) => Vec::new(),
            cells => self.rows.iter().copied().filter(|row| is_lacking(cells.get(*row))).collect(),
        }
    }

    /// Adds the fields that follow from the forms of lines. Returns the other rows.
    pub(super) fn parse_forms(
        &mut self,
        parser: &LineParser,
        wanted: &WantedNames<'_>,
        rows: &[u32],
        may_narrow: bool,
        parsed: &mut ParsedForms,
        columns: &mut NamedColumns,
    ) -> Result<Vec<u32>, BatchStop> {
        let mut groups = match self.find_common_form(parser, wanted, rows, parsed)? {
            Some(form) => FormGroups::of_one_form(form, rows),
            None => FormGroups::new(self, rows)?,
        };
        let mut found = GroupFields::new(groups.forms.len());
        let mut is_parsed = Vec::with_capacity(groups.forms.len());
        while let Some(form) = groups.forms.get(is_parsed.len()).copied() {
            self.check_limits()?;
            let group = is_parsed.len();
            let Some(form) = form else {
                is_parsed.push(false);
                continue;
            };
            match self.parse_form_once(form, parser, wanted, parsed) {
                Ok(position) => {
                    for (name, cell) in &parsed.fields[position] {
                        found.add(group, name, *cell)?;
                    }
                    is_parsed.push(true);
                }
                Err(Undecided(Some(slot))) if may_narrow && groups.narrow(group, slot, self)? => {
                    found.grow(groups.forms.len());
                }
                Err(_) => is_parsed.push(false),
            }
        }

        let groups = groups.of_rows;
        found.spread(self, rows, &groups, columns)?;
        if !is_parsed.contains(&false) {
            return Ok(Vec::new());
        }
        Ok(rows.iter().zip(groups).filter(|(_, group)| !is_parsed[*group as usize]).map(|(row, _)| *row).collect())
    }

    /// Returns one of the forms of the stored lines, if the parser finds the same fields in all of them. Templates
    /// mostly differ in fields that a query does not use, and those of single rows are then never decoded.
    fn find_common_form(
        &mut self,
        parser: &LineParser,
        wanted: &WantedNames<'_>,
        rows: &[u32],
        parsed: &mut ParsedForms,
    ) -> Result<Option<u32>, BatchStop> {
        if !self.has_stored_lines {
            return Ok(None);
        }
        let templates = match self.batch.used_line_templates()? {
            Some(templates) if templates.len() <= rows.len() => templates.to_vec(),
            _ => return Ok(None),
        };

        let mut common = None;
        for template in templates {
            self.check_limits()?;
            let form = self.forms.of_template(template, self.batch);
            let Ok(own) = self.parse_form_once(form, parser, wanted, parsed) else { return Ok(None) };
            let (_, first) = *common.get_or_insert((form, own));
            if own != first && parsed.fields[own] != parsed.fields[first] {
                return Ok(None);
            }
        }
        Ok(common.map(|(form, _)| form))
    }

    /// Returns the position of a form's fields.
    fn parse_form_once(
        &mut self,
        form: u32,
        parser: &LineParser,
        wanted: &WantedNames<'_>,
        ParsedForms { positions, fields }: &mut ParsedForms,
    ) -> Decided<usize> {
        *positions.get_or_insert_with(form, || {
            let own = self.fields_of_form(form, parser, wanted)?;
            if fields.last() != Some(&own) {
                fields.push(own);
            }
            Ok(fields.len() - 1)
        })
    }

    fn fields_of_form(&mut self, form: u32, parser: &LineParser, wanted: &WantedNames<'_>) -> Decided<FieldCells> {
        let mut cells = Vec::new();
        for (name, field) in parse_form(parser, self.forms.get(form), wanted)? {
            cells.push((name, RowCell::of_form(self.forms.add(field))));
        }
        // The order of a line's fields matters only among those of one name.
        cells.sort_by(|(a, _), (b, _)| a.cmp(b));
        Ok(cells)
    }

    /// Whether the rest of a line changes nothing once a parser has found these names. See `fail_rows`.
    fn is_settled_by(&self, names: &[&String], parser: &LineParser, pipeline: &LogPipeline) -> bool {
        let is_extracted =
            |name: &String| names.contains(&name) && self.label(name).is_absent() && !self.is_stream_label(name);
        parser.error_name().is_none() || pipeline.wanted_labels().is_some_and(|wanted| wanted.iter().all(is_extracted))
    }

    pub(super) fn parse_texts(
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
        names.retain(|name| !self.is_stream_label(name) || self.tracked.contains(&extracted_name(name)));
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
}
