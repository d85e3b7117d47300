//! Stages that read labels. Each runs once for each distinct combination of the values that it reads.

use super::forms::TextForm;
use super::search_plan::FormSearches;
use super::table::{BatchStop, CellColumn, MAX_LABELS, RowCell, RowGroups, RowTable};
use super::value_filter::MatcherSearches;
use crate::decolorize::Decolorizer;
use crate::label_filter::{CompiledLabelFilter, LABEL_FILTER_ERROR};
use crate::pipeline::{LabelCondition, LabelFormatter, TEMPLATE_ERROR, render_template};
use crate::row::{ERROR, ERROR_DETAILS, MAX_ADDED_BYTES, PRESERVE_ERROR, PipelineRow, is_error};
use crate::text_template::TextTemplate;

/// Smaller sizes are exact as floats.
const MAX_EXACT_SIZE: u64 = 1 << 53;

/// Without an early exit, the compiler uses vector instructions.
fn has_nan(numbers: &[f64]) -> bool {
    numbers.iter().fold(false, |has_nan, number| has_nan | number.is_nan())
}

impl RowTable<'_> {
    /// Calls `evaluate` with the first row of each group, which has only the used labels.
    fn map_groups<T>(
        &self,
        groups: &RowGroups,
        is_used: &dyn Fn(&str) -> bool,
        lines: &CellColumn,
        mut evaluate: impl FnMut(&mut PipelineRow<'_>) -> Result<T, BatchStop>,
    ) -> Result<Vec<T>, BatchStop> {
        let labels = self.used_labels(is_used);
        let times = self.times();
        let mut row = PipelineRow::new(&[]);
        let results = groups.first_rows.iter().map(|at| {
            self.check_limits()?;
            row.load_line(times[*at as usize], self.value(lines, *at));
            for (name, column) in labels.iter().filter(|(_, column)| !column.get(*at).is_absent()) {
                row.load_label(name, self.value(column, *at));
            }
            evaluate(&mut row)
        });
        results.collect()
    }

    /// Returns a column with the text of each selected row's group.
    fn spread_texts<'s>(&mut self, groups: &RowGroups, texts: impl Iterator<Item = Option<&'s String>>) -> CellColumn {
        let cells: Vec<RowCell> = texts.map(|text| text.map_or(RowCell::ABSENT, |text| self.texts.add(text))).collect();
        self.spread(&self.rows, &groups.of_rows, &cells)
    }

    pub(super) fn filter_labels(
        &mut self,
        filter: &CompiledLabelFilter,
        searches: &mut MatcherSearches,
    ) -> Result<(), BatchStop> {
        if let CompiledLabelFilter::And(left, right) = filter {
            self.filter_labels(left, searches)?;
            return self.filter_labels(right, searches);
        }
        if let CompiledLabelFilter::Text(matcher) = filter
            && self.filter_stored_values(matcher, searches)?
        {
            return Ok(());
        }
        if self.filter_stored_numbers(filter)? {
            return Ok(());
        }
        self.filter_label_texts(filter)
    }

    /// Drops the rows whose stored number fails a comparison. Returns false if some of the others need their text.
    fn filter_stored_numbers(&mut self, filter: &CompiledLabelFilter) -> Result<bool, BatchStop> {
        let (name, op, limit, is_size) = match filter {
            CompiledLabelFilter::Number(name, op, limit) if !limit.is_nan() => (name, op, *limit, false),
            CompiledLabelFilter::Bytes(name, op, limit) if *limit < MAX_EXACT_SIZE => (name, op, *limit as f64, true),
            _ => return Ok(false),
        };
        let mut numbers = self.read_stored_numbers(name)?;
        if is_size {
            for number in &mut numbers {
                if number.is_sign_negative() || number.fract() != 0.0 || *number >= MAX_EXACT_SIZE as f64 {
                    *number = f64::NAN;
                }
            }
        }

        // These three results decide for any operator. Without branches, this compiles to vector instructions.
        let [if_less, if_equal, if_greater] = [0.0, 1.0, 2.0].map(|number| op.holds(number, 1.0));
        let fails = |number: f64| {
            (!if_less & (number < limit)) | (!if_equal & (number == limit)) | (!if_greater & (number > limit))
        };
        self.retain_flagged_rows(&Vec::from_iter(numbers.iter().map(|number| !fails(*number))));
        Ok(self.rows.iter().all(|row| !numbers[*row as usize].is_nan()))
    }

    /// Returns a number for each row of the batch: NaN unless it is selected, and its label is one stored number.
    fn read_stored_numbers(&mut self, name: &str) -> Result<Vec<f64>, BatchStop> {
        let mut numbers = Vec::new();
        let is_one_value = |form: &TextForm| form.is_plain() && form.only_slot().is_some();
        for (form, rows) in self.rows_by_form(self.label(name), &self.rows, is_one_value) {
            let column = self.forms.get(form).slots[0].column;
            let Some(read) = self.batch.read_numbers(column, &rows)? else { continue };
            if rows.len() == self.len {
                return Ok(read);
            }
            numbers.resize(self.len, f64::NAN);
            for (row, number) in rows.into_iter().zip(read) {
                numbers[row as usize] = number;
            }
        }
        numbers.resize(self.len, f64::NAN);
        Ok(numbers)
    }

    pub(crate) fn filter_label_texts(&mut self, filter: &CompiledLabelFilter) -> Result<(), BatchStop> {
        let mut names = vec![ERROR.to_owned()];
        filter.collect_labels(&mut names);
        let is_used = |name: &str| names.iter().any(|own| own == name);
        let groups = self.group_by_labels(&is_used)?;
        let results = self.map_groups(&groups, &is_used, &CellColumn::default(), |row| {
            let had_error = row.has_error();
            let passes = filter.keeps(row);
            Ok((passes, (row.has_error() && !had_error).then(|| row.get(ERROR_DETAILS).unwrap_or_default().to_owned())))
        })?;

        let details = self.spread_texts(&groups, results.iter().map(|(_, details)| details.as_ref()));
        self.set_error(LABEL_FILTER_ERROR, &details);
        self.retain_rows(|at, _| results[groups.of_rows[at] as usize].0);
        Ok(())
    }

    /// Returns the texts, and the details of the errors of the other rows.
    fn render(
        &mut self,
        template: &TextTemplate,
        now: i64,
        is_line: bool,
    ) -> Result<(CellColumn, CellColumn), BatchStop> {
        if let Some(parts) = template.plain_parts().filter(|parts| parts.len() <= MAX_LABELS) {
            return Ok((self.concatenate(parts, is_line)?, CellColumn::default()));
        }

        let names = template.required_fields();
        let is_used = |name: &str| names.as_ref().is_none_or(|names| names.iter().any(|own| own == name));
        let mut groups = self.group_by_labels(&is_used)?;
        if template.may_read_line() || template.may_read_time() {
            groups = RowGroups::by_key(&self.rows, self.rows.len(), |at| at);
        }
        let lines = self.built_lines(if template.may_read_line() { &groups.first_rows } else { &[] })?;
        let mut bytes = self.texts.bytes;
        let results = self.map_groups(&groups, &is_used, &lines, |row| {
            let result = render_template(row, template, now);
            bytes += result.as_ref().map_or_else(String::len, String::len);
            if bytes > MAX_ADDED_BYTES { Err(BatchStop::DeferAll) } else { Ok(result) }
        })?;
        let texts = self.spread_texts(&groups, results.iter().map(|result| result.as_ref().ok()));
        Ok((texts, self.spread_texts(&groups, results.iter().map(|result| result.as_ref().err()))))
    }

    pub(super) fn format_lines(&mut self, template: &TextTemplate, now: i64) -> Result<(), BatchStop> {
        let (texts, details) = self.render(template, now, true)?;
        self.set_error(TEMPLATE_ERROR, &details);
        self.replace_lines(&texts)
    }

    pub(super) fn decolorize_lines(
        &mut self,
        stage: &Decolorizer,
        searches: &mut FormSearches,
    ) -> Result<(), BatchStop> {
        let has_colors = self.match_lines(&stage.starts, self.rows.clone(), searches)?;
        let rows = Vec::from_iter(self.rows.iter().copied().filter(|row| has_colors[*row as usize]));

        let lines = self.built_lines(&rows)?;
        let mut plain = CellColumn::default();
        for row in rows {
            if let Some(text) = stage.strip(self.value(&lines, row)) {
                plain.per_row(self.len)[row as usize] = self.texts.add(&text);
            }
        }
        self.replace_lines(&plain)
    }

    /// All templates see the labels as they were before the first template of the stage.
    pub(super) fn format_labels(&mut self, formats: &[(String, LabelFormatter)], now: i64) -> Result<(), BatchStop> {
        if formats.len() > MAX_LABELS || formats.iter().any(|(name, _)| is_error(name)) {
            return Err(BatchStop::DeferAll);
        }
        let mut rendered = Vec::new();
        for (at, (name, format)) in formats.iter().enumerate() {
            if let LabelFormatter::Rename(from) = format {
                self.set_label(name, &self.label(from).clone());
                if from != name {
                    self.put_label(from, CellColumn::default());
                }
                continue;
            }
            if rendered.is_empty() {
                for (_, later) in formats[at..].iter().rev() {
                    let LabelFormatter::Template(template) = later else { continue };
                    rendered.push(self.render(template, now, false)?);
                }
            }
            let (texts, details) = rendered.pop().unwrap_or_default();
            self.set_label(name, &texts);
            self.set_error(TEMPLATE_ERROR, &details);
        }
        Ok(())
    }

    pub(super) fn drop_labels(&mut self, conditions: &[LabelCondition]) -> Result<(), BatchStop> {
        self.select_labels(conditions, false)
    }

    pub(super) fn keep_labels(&mut self, conditions: &[LabelCondition]) -> Result<(), BatchStop> {
        // `keep` treats this label differently by its origin.
        if !self.label(PRESERVE_ERROR).is_absent() {
            return Err(BatchStop::DeferAll);
        }
        self.select_labels(conditions, true)
    }

    /// Keeps either the labels that meet one of the conditions, and errors, or else all the others.
    fn select_labels(&mut self, conditions: &[LabelCondition], keeps_matching: bool) -> Result<(), BatchStop> {
        for at in 0..self.labels.len() {
            let name = self.labels[at].0.clone();
            let own = || conditions.iter().filter(|condition| condition.name == name);
            if keeps_matching && is_error(&name) {
                continue;
            }
            if own().all(|condition| condition.test.is_none()) {
                if own().next().is_some() != keeps_matching {
                    self.labels[at].1 = CellColumn::default();
                }
                continue;
            }

            let groups = self.group_by_labels(&|other| other == name)?;
            let stays = self.map_groups(&groups, &|other| other == name, &CellColumn::default(), |row| {
                let value = row.get(&name).unwrap_or_default();
                Ok(own().any(|condition| condition.test.as_ref().is_none_or(|test| test.matches(value)))
                    == keeps_matching)
            })?;
            let cells = self.labels[at].1.per_row(self.len);
            for (row, _) in self.rows.iter().zip(groups.of_rows).filter(|(_, group)| !stays[*group as usize]) {
                cells[*row as usize] = RowCell::ABSENT;
            }
        }
        Ok(())
    }

    /// Returns the length of the line for each row of the batch that is selected.
    pub(crate) fn line_lengths(&mut self) -> Result<Vec<f64>, BatchStop> {
        if self.has_stored_lines
            && let Some(stored) = self.batch.line_lengths()?
        {
            return Ok(stored.iter().copied().map(f64::from).collect());
        }
        let lines = self.built_lines(&self.rows.clone())?;
        let mut lengths = vec![0.0; self.len];
        self.rows.iter().for_each(|row| lengths[*row as usize] = self.value(&lines, *row).len() as f64);
        Ok(lengths)
    }

    /// Returns the number in a label for each row of the batch that is selected. Drops the rows without a value, and
    /// sets `error` where it cannot be parsed. `is_decimal`: `parse` reads a decimal number as that number.
    pub(crate) fn unwrap_label(
        &mut self,
        name: &str,
        is_decimal: bool,
        error: &str,
        parse: &dyn Fn(&str) -> Result<f64, String>,
    ) -> Result<Vec<f64>, BatchStop> {
        let mut numbers = if is_decimal { self.read_stored_numbers(name)? } else { vec![f64::NAN; self.len] };
        if !has_nan(&numbers) {
            return Ok(numbers);
        }
        let rows = Vec::from_iter(self.rows.iter().copied().filter(|row| numbers[*row as usize].is_nan()));
        if rows.is_empty() {
            return Ok(numbers);
        }

        let mut texts = self.label(name).clone();
        self.build_cells(&mut texts, &rows, |_| true)?;
        let groups = self.texts.group_rows([&texts], &rows);
        let values = groups.first_rows.iter().map(|row| Some(self.value(&texts, *row)).filter(|text| !text.is_empty()));
        let parsed: Vec<_> = values.map(|text| text.map(parse)).collect();
        let mut has_value = vec![true; self.len];
        let mut details = CellColumn::default();
        for (row, group) in rows.into_iter().zip(groups.of_rows) {
            match &parsed[group as usize] {
                Some(Ok(number)) => numbers[row as usize] = *number,
                Some(Err(why)) => details.per_row(self.len)[row as usize] = self.texts.add(why),
                None => has_value[row as usize] = false,
            }
        }
        self.set_error(error, &details);
        self.retain_rows(|_, row| has_value[row as usize]);
        Ok(numbers)
    }
}
