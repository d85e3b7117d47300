//! Compiles pipeline stages and runs them row by row. The operators of `columns` must give the same results.

use crate::ast::{FormatValue, LabelExtraction, LabelSelector, PipelineStage};
use crate::capture_pattern::CapturePattern;
use crate::capture_regex::CaptureRegex;
use crate::classify;
use crate::decolorize::Decolorizer;
use crate::error::LogqlParseError;
use crate::field_filter::FieldFilter;
use crate::label_filter::CompiledLabelFilter;
use crate::line_filter::{CompiledLineFilter, candidate_rows};
use crate::line_parsers::{LineParser, NEW_LINE, json, logfmt, span_in};
use crate::row::{
    EXTRACTED_SUFFIX, LABEL_SIZE_ERROR, MAX_ADDED_BYTES, PRESERVE_ERROR, PipelineRow, is_error, too_large_text,
};
use crate::term_search::TermSearch;
use crate::text_template::{TemplateScope, TextTemplate};
use go_template::PlainPart;
use model::{Labels, LogPage, Matcher, RegexBudget, SearchCancellation};
use std::borrow::Cow;
use std::collections::{HashMap, HashSet};

pub(crate) const TEMPLATE_ERROR: &str = "TemplateFormatErr";
/// Each gets a copy of the value before any is added to the row.
const MAX_LABELS_PER_PATH: usize = 16;

/// The compiled stages of a query.
#[derive(Debug)]
pub(crate) struct LogPipeline {
    steps: Vec<PipelineStep>,
    /// How many steps at the beginning only filter lines. They run before the labels of a row are loaded.
    leading_filters: usize,
    /// The value of `now` in templates, in Unix nanoseconds.
    now: i64,
    /// The labels that the query uses, if known. Parsers skip all others, and stop once they have found these.
    wanted_labels: Option<Vec<String>>,
    /// Whether the query uses the error labels.
    wants_errors: bool,
}

#[derive(Debug)]
pub(crate) enum PipelineStep {
    Line(CompiledLineFilter),
    Label(CompiledLabelFilter),
    Parse(LineParser),
    LineFormat(TextTemplate),
    LabelFormat(Vec<(String, LabelFormatter)>),
    Drop(Vec<LabelCondition>),
    Keep(Vec<LabelCondition>),
    Decolorize(Decolorizer),
    Classify,
    Search(TermSearch),
    Where(FieldFilter),
}

#[derive(Debug)]
pub(crate) enum LabelFormatter {
    Rename(String),
    Template(TextTemplate),
}

#[derive(Debug)]
pub(crate) struct LabelCondition {
    pub name: String,
    pub test: Option<Matcher>,
}

impl LogPipeline {
    pub(crate) fn new(steps: Vec<PipelineStep>, mut wanted_labels: Option<Vec<String>>, now: i64) -> LogPipeline {
        let wants_errors = wanted_labels.iter().flatten().any(|name| is_error(name));
        if let Some(names) = &mut wanted_labels {
            let renamed: Vec<String> =
                names.iter().filter_map(|name| name.strip_suffix(EXTRACTED_SUFFIX)).map(str::to_owned).collect();
            names.extend(renamed);
            names.sort();
            names.dedup();
        }
        let leading_filters = steps.iter().take_while(|step| step.filters_lines()).count();
        LogPipeline { steps, leading_filters, now, wanted_labels, wants_errors }
    }

    pub(crate) fn steps(&self) -> &[PipelineStep] {
        &self.steps
    }

    pub(crate) fn now(&self) -> i64 {
        self.now
    }

    pub(crate) fn wanted_labels(&self) -> Option<&[String]> {
        self.wanted_labels.as_deref()
    }

    pub(crate) fn wants_errors(&self) -> bool {
        self.wants_errors
    }

    /// Returns whether there are no stages.
    pub(crate) fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    /// Returns whether there are only line filters, so that rows keep the labels of their page.
    pub(crate) fn only_filters_lines(&self) -> bool {
        self.steps.len() == self.leading_filters
    }

    /// Returns whether a template may use the exact time of a row.
    pub(crate) fn may_read_time(&self) -> bool {
        self.steps.iter().any(|step| match step {
            PipelineStep::LineFormat(template) => template.may_read_time(),
            PipelineStep::LabelFormat(formats) => formats
                .iter()
                .any(|(_, format)| matches!(format, LabelFormatter::Template(template) if template.may_read_time())),
            _ => false,
        })
    }

    /// Returns the rows that may pass the leading line filters; `None` if all may.
    pub(crate) fn candidate_rows(&self, page: &LogPage) -> Option<Vec<usize>> {
        let leading = || self.steps[..self.leading_filters].iter();
        let filters =
            leading().filter_map(|step| if let PipelineStep::Line(filter) = step { Some(filter) } else { None });
        let search =
            leading().find_map(|step| if let PipelineStep::Search(search) = step { Some(search) } else { None });
        candidate_rows(filters, page).or_else(|| search?.candidate_rows(page))
    }

    /// Returns whether a line passes the leading line filters.
    pub(crate) fn passes_line_filters(&self, page: &LogPage, row: usize) -> bool {
        self.steps[..self.leading_filters].iter().all(|step| match step {
            PipelineStep::Line(filter) => filter.keeps(page.line(row)),
            PipelineStep::Search(search) => search.keeps(page.line(row), page.metadata(row)),
            PipelineStep::Where(filter) => filter.keeps(page.line(row), page.metadata(row), &page.labels),
            _ => true,
        })
    }

    /// Runs the stages after the leading line filters. Returns whether the row passes.
    pub(crate) fn run(&self, row: &mut PipelineRow<'_>) -> bool {
        self.steps[self.leading_filters..].iter().all(|step| step.run(row, self))
    }

    pub(crate) fn wants_label(&self, name: &str) -> bool {
        self.wanted_labels.as_ref().is_none_or(|wanted| wanted.iter().any(|w| w == name))
    }

    /// Returns whether stages have set all labels that the query uses.
    fn has_found_all(&self, row: &PipelineRow<'_>) -> bool {
        self.wanted_labels.as_ref().is_some_and(|wanted| wanted.iter().all(|name| row.is_settled(name)))
    }

    /// Sets an error on a line that cannot be parsed, unless all needed labels were found.
    fn fail(&self, row: &mut PipelineRow<'_>, error: &'static str, details: String) {
        if self.has_found_all(row) {
            return;
        }
        // A parser also gives up at a line whose labels are too large.
        if row.error() != LABEL_SIZE_ERROR {
            row.set_error(error, details);
        }
        if self.wants_errors {
            row.set_label(PRESERVE_ERROR, "true".into());
        }
    }
}

impl PipelineStep {
    pub(crate) fn compile(stage: &PipelineStage, regexes: &mut RegexBudget) -> Result<PipelineStep, LogqlParseError> {
        PipelineStep::new(stage, regexes).map_err(LogqlParseError::without_position)
    }

    fn new(stage: &PipelineStage, regexes: &mut RegexBudget) -> Result<PipelineStep, String> {
        let named = |why: String| format!("stage '{stage}' : {why}");
        let cancellation = regexes.cancellation().cloned();
        let parse_template = |name, text: &str| {
            TextTemplate::parse(name, text).map(|template| template.with_cancellation(cancellation.clone()))
        };
        let conditions = |list: &[LabelSelector]| {
            list.iter().map(|label| LabelCondition::new(label, cancellation.as_ref())).collect()
        };
        Ok(match stage {
            PipelineStage::Line(filter) => {
                PipelineStep::Line(CompiledLineFilter::with_budget(filter, regexes).map_err(named)?)
            }
            PipelineStage::Label(filter) => {
                PipelineStep::Label(CompiledLabelFilter::new(filter, cancellation.as_ref()).map_err(named)?)
            }
            PipelineStage::Json(list) if list.is_empty() => PipelineStep::Parse(LineParser::Json),
            PipelineStage::Json(list) => {
                let paths = parse_json_paths(list).map_err(named)?;
                PipelineStep::Parse(LineParser::JsonPaths(list.iter().map(|e| e.name.clone()).collect(), paths))
            }
            PipelineStage::Logfmt { strict, keep_empty, extractions } => {
                let mode = logfmt::LogfmtMode { strict: *strict, keep_empty: *keep_empty };
                PipelineStep::Parse(LineParser::Logfmt(mode, extractions.clone()))
            }
            PipelineStage::Regexp(text) => PipelineStep::Parse(LineParser::Regexp(
                compile_named_captures(text, regexes).map_err(|why| format!("invalid regexp parser: {why}"))?.into(),
            )),
            PipelineStage::Pattern(text) => PipelineStep::Parse(LineParser::Pattern(
                CapturePattern::for_parser(text).map_err(|why| format!("invalid pattern parser: {why}"))?,
            )),
            PipelineStage::Unpack => PipelineStep::Parse(LineParser::Unpack),
            PipelineStage::ExtractFields => PipelineStep::Parse(LineParser::AnyFormat),
            PipelineStage::LineFormat(text) => PipelineStep::LineFormat(
                parse_template("line", text).map_err(|why| format!("invalid line template: {}", why.text))?,
            ),
            PipelineStage::LabelFormat(list) => {
                let format = |value: &FormatValue, name: &str| match value {
                    FormatValue::Rename(from) => Ok(LabelFormatter::Rename(from.clone())),
                    FormatValue::Template(text) => parse_template("label", text)
                        .map(LabelFormatter::Template)
                        .map_err(|why| format!("invalid template for label '{name}': {}", why.text)),
                };
                PipelineStep::LabelFormat(
                    list.iter()
                        .map(|f| Ok((f.name.clone(), format(&f.value, &f.name)?)))
                        .collect::<Result<_, String>>()?,
                )
            }
            PipelineStage::Drop(list) => PipelineStep::Drop(conditions(list)),
            PipelineStage::Keep(list) => PipelineStep::Keep(conditions(list)),
            PipelineStage::Decolorize => PipelineStep::Decolorize(Decolorizer::new(regexes)?),
            PipelineStage::Classify => PipelineStep::Classify,
            PipelineStage::Search(terms) => PipelineStep::Search(TermSearch::new(terms)?),
            PipelineStage::Where(filter) => PipelineStep::Where(FieldFilter::new(filter, regexes)?),
        })
    }

    /// Adds the labels that the step needs. Returns false if it may need any label.
    pub(crate) fn collect_labels(&self, names: &mut Vec<String>) -> bool {
        let mut fields =
            |template: &TextTemplate| template.required_fields().map(|fields| names.extend(fields)).is_some();
        match self {
            PipelineStep::LineFormat(template) => fields(template),
            PipelineStep::LabelFormat(formats) => {
                for (_, format) in formats {
                    match format {
                        LabelFormatter::Rename(from) => names.push(from.clone()),
                        LabelFormatter::Template(template) => match template.required_fields() {
                            Some(fields) => names.extend(fields),
                            None => return false,
                        },
                    }
                }
                true
            }
            PipelineStep::Label(test) => {
                test.collect_labels(names);
                true
            }
            // Labels that only `drop` or `keep` refer to need not be parsed.
            _ => true,
        }
    }

    pub(crate) fn filters_lines(&self) -> bool {
        matches!(self, PipelineStep::Line(_) | PipelineStep::Search(_) | PipelineStep::Where(_))
    }

    /// Returns whether the step reads no labels, keeps the line and drops no rows.
    pub(crate) fn only_changes_labels(&self) -> bool {
        match self {
            PipelineStep::Parse(parser) => !parser.changes_line(),
            other => matches!(other, PipelineStep::Drop(_) | PipelineStep::Keep(_)),
        }
    }

    fn run<'p>(&self, row: &mut PipelineRow<'p>, pipeline: &LogPipeline) -> bool {
        match self {
            PipelineStep::Line(test) => return test.keeps(&row.line),
            PipelineStep::Label(test) => return test.keeps(row),
            PipelineStep::Search(test) => return test.keeps(&row.line, row.stored_metadata),
            PipelineStep::Where(test) => {
                return test.keeps(&row.line, row.stored_metadata, row.stored_stream.unwrap_or(&Labels::empty()));
            }
            PipelineStep::Classify => classify::add_labels(row, |name| pipeline.wants_label(name)),
            PipelineStep::Parse(parser) => {
                row.unsettle_labels(|name| parser.replaces_label(name));
                if !parser.changes_line() && pipeline.has_found_all(row) {
                    return true;
                }
                if let Some((details, error)) = parse_line(row, pipeline, parser).err().zip(parser.error_name()) {
                    pipeline.fail(row, error, details);
                }
            }
            PipelineStep::LineFormat(template) => apply_line_format(row, template, pipeline.now),
            PipelineStep::LabelFormat(formats) => apply_label_format(row, formats, pipeline.now),
            PipelineStep::Drop(list) => {
                for select in list {
                    if select
                        .test
                        .as_ref()
                        .is_none_or(|test| row.get(&select.name).is_some_and(|value| test.matches(value)))
                    {
                        row.remove(&select.name);
                    }
                }
            }
            PipelineStep::Keep(list) => row.retain(|name, value| {
                list.iter()
                    .any(|select| select.name == name && select.test.as_ref().is_none_or(|test| test.matches(value)))
            }),
            PipelineStep::Decolorize(stage) => {
                if let Some(plain) = stage.strip(&row.line) {
                    row.line = Cow::Owned(plain);
                }
            }
        }
        true
    }
}

impl LabelCondition {
    fn new(selector: &LabelSelector, cancellation: Option<&SearchCancellation>) -> LabelCondition {
        match selector {
            LabelSelector::Name(name) => LabelCondition { name: name.clone(), test: None },
            LabelSelector::Matching(matcher) => {
                LabelCondition { name: matcher.name.clone(), test: Some(matcher.with_cancellation(cancellation)) }
            }
        }
    }
}

fn parse_json_paths(list: &[LabelExtraction]) -> Result<Vec<Vec<json::JsonPathStep>>, String> {
    let paths: Vec<_> = list.iter().map(|e| json::parse_path(&e.expression)).collect::<Result<_, String>>()?;
    let mut copies = HashMap::new();
    for path in &paths {
        if *copies.entry(path).and_modify(|count| *count += 1).or_insert(1) > MAX_LABELS_PER_PATH {
            return Err(format!("more than {MAX_LABELS_PER_PATH} labels have the same path, which is the limit"));
        }
    }
    Ok(paths)
}

/// Compiles the expression of the `regexp` stage, which must have named captures with unique names.
fn compile_named_captures(text: &str, regexes: &mut RegexBudget) -> Result<CaptureRegex, String> {
    let groups = text.split("(?").skip(1).filter_map(|group| group.strip_prefix("P<").or(group.strip_prefix('<')));
    let mut seen = HashSet::new();
    if let Some((name, _)) = groups.filter_map(|group| group.split_once('>')).find(|(name, _)| !seen.insert(*name)) {
        return Err(format!("duplicate extracted label name '{name}'"));
    }
    let regex = regexes.compile(text).map_err(|error| error.to_string())?;
    if regex.named_groups().next().is_none() {
        return Err("at least one named capture must be supplied".into());
    }
    Ok(CaptureRegex::new(text, regex))
}

/// Runs a parser over the line of a row. Values borrow from the page unless a stage has changed the line.
fn parse_line<'p>(row: &mut PipelineRow<'p>, pipeline: &LogPipeline, parser: &LineParser) -> Result<(), String> {
    let line = std::mem::take(&mut row.line);
    let keep = |text: Cow<'_, str>| -> Cow<'p, str> {
        match (&line, span_in(&text, &line)) {
            (&Cow::Borrowed(stored), Some(span)) => stored[span].into(),
            _ => text.into_owned().into(),
        }
    };

    let mut new_line = None;
    let result = parser.parse(&line, &|name| pipeline.wants_label(name), &mut |name, value| match name == NEW_LINE {
        true => new_line = Some(keep(value)),
        false => row.add_extracted(keep(name), keep(value)),
    });
    row.line = new_line.unwrap_or(line);
    result
}

pub(crate) fn render_template(row: &PipelineRow<'_>, template: &TextTemplate, now: i64) -> Result<String, String> {
    if let Some(parts) = template.plain_parts() {
        let mut out = String::new();
        for part in parts {
            match part {
                PlainPart::Text(text) => out.push_str(text),
                PlainPart::Field(name) => out.push_str(row.get(name).unwrap_or("")),
                PlainPart::Call(_) => out.push_str(&row.line),
            }
            if out.len() > MAX_ADDED_BYTES {
                return Err(too_large_text());
            }
        }
        return Ok(out);
    }
    let label = |name: &str| row.get(name);
    let labels = || row.labels().map(|(n, v)| (n.to_owned(), v.to_owned())).collect();
    let scope = TemplateScope { line: &row.line, time: row.time, now, label: &label, labels: &labels };
    template.run(scope).map_err(|error| template.format_error(error))
}

fn apply_line_format(row: &mut PipelineRow<'_>, template: &TextTemplate, now: i64) {
    match render_template(row, template, now) {
        Ok(line) => row.line = Cow::Owned(line),
        Err(why) => row.set_error(TEMPLATE_ERROR, why),
    }
}

/// All templates see the labels as they were before the first template of the stage.
fn apply_label_format(row: &mut PipelineRow<'_>, formats: &[(String, LabelFormatter)], now: i64) {
    let mut rendered: Option<Vec<Result<String, String>>> = None;
    let mut next = 0;
    for (name, format) in formats {
        match format {
            LabelFormatter::Rename(from) => {
                if let Some(value) = row.get(from).map(str::to_owned) {
                    row.set_label(name, value);
                    if from != name {
                        row.remove(from);
                    }
                }
            }
            LabelFormatter::Template(_) => {
                let rendered = rendered.get_or_insert_with(|| {
                    let templates = formats.iter().filter_map(|(_, format)| match format {
                        LabelFormatter::Template(template) => Some(template),
                        LabelFormatter::Rename(_) => None,
                    });
                    let mut rendered_bytes = 0;
                    let render = |template| match rendered_bytes <= MAX_ADDED_BYTES {
                        true => render_template(row, template, now).inspect(|text| rendered_bytes += text.len()),
                        false => Err(too_large_text()),
                    };
                    templates.map(render).collect()
                });
                match std::mem::replace(&mut rendered[next], Ok(String::new())) {
                    Ok(value) => row.set_label(name, value),
                    Err(why) => row.set_error(TEMPLATE_ERROR, why),
                }
                next += 1;
            }
        }
    }
}
