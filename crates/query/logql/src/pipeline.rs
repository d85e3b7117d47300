//! Compiles pipeline stages and runs them over log lines.

use crate::ast::{FormatValue, LabelExtraction, LabelSelector, PipelineStage};
use crate::capture_pattern::CapturePattern;
use crate::classify;
use crate::error::LogqlParseError;
use crate::id_search::IdSearch;
use crate::label_filter::CompiledLabelFilter;
use crate::line_filter::{CompiledLineFilter, candidate_rows, required_text};
use crate::line_parsers::{json, logfmt};
use crate::row::{LABEL_SIZE_ERROR, MAX_ADDED_BYTES, PRESERVE_ERROR, PipelineRow, is_error, too_large_text};
use crate::template_fields::FieldParser;
use crate::term_search::TermSearch;
use crate::text_template::{TemplateScope, TextTemplate};
use go_template::PlainPart;
use model::{GoRegex, LogPage, Matcher, RegexBudget, RegexReplacement};
use std::borrow::Cow;
use std::collections::{HashMap, HashSet};

const JSON_ERROR: &str = "JSONParserErr";
const LOGFMT_ERROR: &str = "LogfmtParserErr";
const TEMPLATE_ERROR: &str = "TemplateFormatErr";
/// Each gets a copy of the value before any is added to the row.
const MAX_LABELS_PER_PATH: usize = 16;

/// The compiled stages of a query.
#[derive(Debug)]
pub(crate) struct LogPipeline {
    /// Line filters before all other stages. They run before the labels of a row are loaded.
    line_filters: Vec<CompiledLineFilter>,
    /// A search among or right after the leading line filters. It counts as one of them.
    search: Option<TermSearch>,
    steps: Vec<PipelineStep>,
    contains: Vec<String>,
    id_search: Option<IdSearch>,
    /// The value of `now` in templates, in Unix nanoseconds.
    now: i64,
    /// The labels that the query uses, if known. Parsers skip all others, and stop once they have found these.
    wanted_labels: Option<Vec<String>>,
    /// Whether the query uses the error labels.
    wants_errors: bool,
}

#[derive(Debug)]
enum PipelineStep {
    Line(CompiledLineFilter),
    Label(CompiledLabelFilter),
    Json,
    JsonPaths(Vec<String>, Vec<Vec<json::JsonPathStep>>),
    Logfmt(logfmt::LogfmtMode),
    LogfmtKeys(logfmt::LogfmtMode, Vec<LabelExtraction>),
    Regexp(GoRegex),
    Pattern(CapturePattern),
    Unpack,
    LineFormat(TextTemplate),
    LabelFormat(Vec<(String, LabelFormatter)>),
    Drop(Vec<LabelCondition>),
    Keep(Vec<LabelCondition>),
    Decolorize(GoRegex),
    Classify,
    Search(TermSearch),
}

#[derive(Debug)]
enum LabelFormatter {
    Rename(String),
    Template(TextTemplate),
}

#[derive(Debug)]
struct LabelCondition {
    name: String,
    test: Option<Matcher>,
}

impl LogPipeline {
    /// Compiles the stages.
    ///
    /// # Errors
    /// Returns a parse error if a stage cannot be compiled.
    pub(crate) fn new(stages: &[PipelineStage]) -> Result<LogPipeline, LogqlParseError> {
        LogPipeline::with_budget(stages, &mut RegexBudget::default())
    }

    pub(crate) fn with_budget(
        stages: &[PipelineStage],
        regexes: &mut RegexBudget,
    ) -> Result<LogPipeline, LogqlParseError> {
        let mut line_filters = Vec::new();
        let mut search = None;
        let mut steps = Vec::new();
        let mut contains = Vec::new();
        let mut original = true; // whether no stage has changed the line yet
        for stage in stages {
            let step = PipelineStep::new(stage, regexes).map_err(LogqlParseError::without_position)?;
            if let PipelineStage::Line(filter) = stage
                && original
            {
                contains.extend(required_text(filter));
            }
            original &=
                !matches!(stage, PipelineStage::LineFormat(_) | PipelineStage::Unpack | PipelineStage::Decolorize);
            match step {
                PipelineStep::Line(test) if steps.is_empty() => line_filters.push(test),
                PipelineStep::Search(test) if steps.is_empty() && search.is_none() => search = Some(test),
                step => steps.push(step),
            }
        }
        Ok(LogPipeline {
            line_filters,
            search,
            steps,
            contains,
            id_search: IdSearch::find(stages),
            now: 0,
            wanted_labels: None,
            wants_errors: false,
        })
    }

    /// Sets the value of `now` in templates.
    pub(crate) fn with_now(mut self, now: i64) -> LogPipeline {
        self.now = now;
        self
    }

    /// Removes `line_format` stages whose result nothing reads.
    pub(crate) fn for_labels_only(mut self) -> LogPipeline {
        let reads_nothing = |step: &PipelineStep| {
            matches!(step, PipelineStep::Drop(_) | PipelineStep::Keep(_) | PipelineStep::Decolorize(_))
        };
        while let Some(last) = self.steps.iter().rposition(|step| !reads_nothing(step))
            && matches!(self.steps[last], PipelineStep::LineFormat(_))
        {
            self.steps.remove(last);
        }
        self
    }

    /// Sets the labels that are used after the last stage. Parsers then skip labels that neither these nor any stage
    /// needs. A line that cannot be parsed to its end is no error if all needed labels come before the fault.
    pub(crate) fn with_wanted_labels(mut self, mut names: Vec<String>) -> LogPipeline {
        for step in &self.steps {
            if !step.collect_labels(&mut names) {
                return self;
            }
        }
        if !names.iter().any(|name| classify::is_classified_label(name)) {
            self.steps.retain(|step| !matches!(step, PipelineStep::Classify));
        }
        if names.is_empty() {
            self.steps.retain(|step| !step.only_changes_labels());
            let filters = self.steps.iter().take_while(|step| matches!(step, PipelineStep::Line(_))).count();
            self.line_filters.extend(self.steps.drain(..filters).filter_map(|step| match step {
                PipelineStep::Line(test) => Some(test),
                _ => None,
            }));
        }
        self.wants_errors = names.iter().any(|name| is_error(name));
        let extracted: Vec<String> =
            names.iter().filter_map(|n| n.strip_suffix("_extracted")).map(str::to_owned).collect();
        names.extend(extracted);
        self.wanted_labels = Some(names);
        self
    }

    /// Returns strings that every line must contain to pass.
    pub(crate) fn contains(&self) -> Vec<String> {
        self.contains.clone()
    }

    /// Returns an id that every row must have in its line or in a label to pass.
    pub(crate) fn mentioned_id(&self) -> Option<String> {
        self.id_search.as_ref().map(|search| search.id().to_owned())
    }

    /// Returns whether there are no stages.
    pub(crate) fn is_empty(&self) -> bool {
        !self.has_line_filters() && self.steps.is_empty()
    }

    fn has_line_filters(&self) -> bool {
        !self.line_filters.is_empty() || self.search.is_some()
    }

    /// Returns whether there are only line filters, so that rows keep the labels of their page.
    pub(crate) fn only_filters_lines(&self) -> bool {
        self.steps.is_empty()
    }

    /// Returns the first stage if it is `json` or `logfmt`, the needed fields are known, and no later stage reads the
    /// line.
    pub(crate) fn leading_parser(&self) -> Option<FieldParser<'_>> {
        let labels_only = |step: &PipelineStep| {
            matches!(step, PipelineStep::Label(_) | PipelineStep::Drop(_) | PipelineStep::Keep(_))
        };
        let (first, rest) = self.steps.split_first().filter(|_| !self.has_line_filters())?;
        if !rest.iter().all(labels_only) {
            return None;
        }
        let keys_only =
            |path: &Vec<json::JsonPathStep>| path.iter().all(|step| matches!(step, json::JsonPathStep::Key(_)));
        match first {
            PipelineStep::Json if self.wanted_labels.is_some() => Some(FieldParser::Json),
            PipelineStep::Logfmt(mode) if self.wanted_labels.is_some() => Some(FieldParser::Logfmt(*mode)),
            PipelineStep::LogfmtKeys(mode, keys) => Some(FieldParser::LogfmtKeys(*mode, keys)),
            PipelineStep::JsonPaths(names, paths) if paths.iter().all(keys_only) => {
                Some(FieldParser::JsonPaths(names, paths))
            }
            _ => None,
        }
    }

    /// Returns the only stage if it is a line filter that can be applied to parts of lines.
    pub(crate) fn only_line_filter(&self) -> Option<&CompiledLineFilter> {
        match self.line_filters.as_slice() {
            [only] if self.steps.is_empty() && self.search.is_none() => only.with_sieve(|_| only),
            _ => None,
        }
    }

    /// Returns whether the parser is the only stage.
    pub(crate) fn only_parses(&self) -> bool {
        self.steps.len() == 1
    }

    /// Runs the stages after the first one, whose labels the row already has. Returns whether the row passes.
    pub(crate) fn run_after_parser(&self, row: &mut PipelineRow<'_>) -> bool {
        self.steps.iter().skip(1).all(|step| step.run(row, self))
    }

    /// Returns the rows that may have the id that label filters look for; `None` if all may.
    pub(crate) fn rows_with_id(&self, page: &LogPage) -> Option<Vec<usize>> {
        self.id_search.as_ref()?.candidate_rows(page)
    }

    /// Returns the rows that may pass the leading line filters; `None` if all may.
    pub(crate) fn candidate_rows(&self, page: &LogPage) -> Option<Vec<usize>> {
        candidate_rows(&self.line_filters, page).or_else(|| self.search.as_ref()?.candidate_rows(page))
    }

    /// Returns whether a line passes the leading line filters.
    pub(crate) fn passes_line_filters(&self, page: &LogPage, row: usize) -> bool {
        !self.has_line_filters() || {
            let line = page.line(row);
            self.line_filters.iter().all(|test| test.keeps(line))
                && self.search.as_ref().is_none_or(|search| search.keeps(line, page.metadata(row)))
        }
    }

    /// Runs the stages after the leading line filters. Returns whether the row passes.
    pub(crate) fn run(&self, row: &mut PipelineRow<'_>) -> bool {
        self.steps.iter().all(|step| step.run(row, self))
    }

    pub(crate) fn wants_label(&self, name: &str) -> bool {
        self.wanted_labels.as_ref().is_none_or(|wanted| wanted.iter().any(|w| w == name))
    }

    /// Returns whether parsers have found all labels that the query uses.
    fn has_found_all(&self, row: &PipelineRow<'_>) -> bool {
        self.wanted_labels.as_ref().is_some_and(|wanted| wanted.iter().all(|name| row.was_extracted(name)))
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
    fn new(stage: &PipelineStage, regexes: &mut RegexBudget) -> Result<PipelineStep, String> {
        let named = |why: String| format!("stage '{stage}' : {why}");
        Ok(match stage {
            PipelineStage::Line(filter) => {
                PipelineStep::Line(CompiledLineFilter::with_budget(filter, regexes).map_err(named)?)
            }
            PipelineStage::Label(filter) => PipelineStep::Label(CompiledLabelFilter::new(filter).map_err(named)?),
            PipelineStage::Json(list) if list.is_empty() => PipelineStep::Json,
            PipelineStage::Json(list) => {
                let paths = parse_json_paths(list).map_err(named)?;
                PipelineStep::JsonPaths(list.iter().map(|e| e.name.clone()).collect(), paths)
            }
            PipelineStage::Logfmt { strict, keep_empty, extractions } => {
                let mode = logfmt::LogfmtMode { strict: *strict, keep_empty: *keep_empty };
                if extractions.is_empty() {
                    PipelineStep::Logfmt(mode)
                } else {
                    PipelineStep::LogfmtKeys(mode, extractions.clone())
                }
            }
            PipelineStage::Regexp(text) => PipelineStep::Regexp(
                compile_named_captures(text, regexes).map_err(|why| format!("invalid regexp parser: {why}"))?,
            ),
            PipelineStage::Pattern(text) => PipelineStep::Pattern(
                CapturePattern::for_parser(text).map_err(|why| format!("invalid pattern parser: {why}"))?,
            ),
            PipelineStage::Unpack => PipelineStep::Unpack,
            PipelineStage::LineFormat(text) => PipelineStep::LineFormat(
                TextTemplate::parse("line", text).map_err(|why| format!("invalid line template: {why}"))?,
            ),
            PipelineStage::LabelFormat(list) => {
                let format = |value: &FormatValue, name: &str| match value {
                    FormatValue::Rename(from) => Ok(LabelFormatter::Rename(from.clone())),
                    FormatValue::Template(text) => TextTemplate::parse(name, text)
                        .map(LabelFormatter::Template)
                        .map_err(|why| format!("invalid template for label '{name}': {why}")),
                };
                PipelineStep::LabelFormat(
                    list.iter()
                        .map(|f| Ok((f.name.clone(), format(&f.value, &f.name)?)))
                        .collect::<Result<_, String>>()?,
                )
            }
            PipelineStage::Drop(list) => PipelineStep::Drop(list.iter().map(LabelCondition::new).collect()),
            PipelineStage::Keep(list) => PipelineStep::Keep(list.iter().map(LabelCondition::new).collect()),
            PipelineStage::Decolorize => {
                PipelineStep::Decolorize(regexes.compile(ANSI_ESCAPES).map_err(|error| error.to_string())?)
            }
            PipelineStage::Classify => PipelineStep::Classify,
            PipelineStage::Search(terms) => PipelineStep::Search(TermSearch::new(terms)?),
        })
    }

    /// Adds the labels that the step needs. Returns false if it may need any label.
    fn collect_labels(&self, names: &mut Vec<String>) -> bool {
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

    fn is_parser(&self) -> bool {
        let is_json = matches!(self, PipelineStep::Json | PipelineStep::JsonPaths(..));
        is_json
            || matches!(
                self,
                PipelineStep::Logfmt(_)
                    | PipelineStep::LogfmtKeys(..)
                    | PipelineStep::Regexp(_)
                    | PipelineStep::Pattern(_)
            )
    }

    /// Returns whether the step reads no labels, keeps the line and drops no rows.
    fn only_changes_labels(&self) -> bool {
        self.is_parser() || matches!(self, PipelineStep::Drop(_) | PipelineStep::Keep(_))
    }

    fn run<'p>(&self, row: &mut PipelineRow<'p>, pipeline: &LogPipeline) -> bool {
        match self {
            PipelineStep::Line(test) => return test.keeps(&row.line),
            PipelineStep::Label(test) => return test.keeps(row),
            PipelineStep::Search(test) => return test.keeps(&row.line, row.stored_metadata),
            PipelineStep::Classify => classify::add_labels(row, |name| pipeline.wants_label(name)),
            step if step.is_parser() && pipeline.has_found_all(row) => {}
            PipelineStep::Json if row.line.is_empty() => {}
            PipelineStep::Json => {
                if let Err(why) = parse_line(row, pipeline, &JsonFields) {
                    pipeline.fail(row, JSON_ERROR, why);
                }
            }
            PipelineStep::JsonPaths(..) if row.line.is_empty() => {}
            PipelineStep::JsonPaths(names, paths) => {
                if parse_line(row, pipeline, &JsonPaths(names, paths)).is_err() {
                    pipeline.fail(row, JSON_ERROR, String::new());
                }
            }
            PipelineStep::Logfmt(mode) => {
                if let Err(why) = parse_line(row, pipeline, mode) {
                    pipeline.fail(row, LOGFMT_ERROR, why);
                }
            }
            PipelineStep::LogfmtKeys(mode, keys) => {
                if let Err(why) = parse_line(row, pipeline, &LogfmtKeys(*mode, keys)) {
                    pipeline.fail(row, LOGFMT_ERROR, why);
                }
            }
            PipelineStep::Regexp(regex) => drop(parse_line(row, pipeline, regex)),
            PipelineStep::Pattern(pattern) => drop(parse_line(row, pipeline, pattern)),
            PipelineStep::Unpack => apply_unpack(row, pipeline),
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
            PipelineStep::Decolorize(regex) => {
                if row.line.contains(['\u{1b}', '\u{9b}'])
                    && let Ok(plain) = regex.replace_all(&row.line, RegexReplacement::Literal(""), usize::MAX)
                {
                    row.line = Cow::Owned(plain);
                }
            }
        }
        true
    }
}

/// Matches ANSI escape sequences.
const ANSI_ESCAPES: &str = concat!(
    r"[\x{1b}\x{9b}][\[\]()#;?]*",
    r"(?:(?:(?:[a-zA-Z\d]*(?:;[a-zA-Z\d]*)*)?\x07)|(?:(?:\d{1,4}(?:;\d{0,4})*)?[\dA-PRZcf-ntqry=><~]))"
);

impl LabelCondition {
    fn new(selector: &LabelSelector) -> LabelCondition {
        match selector {
            LabelSelector::Name(name) => LabelCondition { name: name.clone(), test: None },
            LabelSelector::Matching(matcher) => {
                LabelCondition { name: matcher.name.clone(), test: Some(matcher.clone()) }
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
fn compile_named_captures(text: &str, regexes: &mut RegexBudget) -> Result<GoRegex, String> {
    let groups = text.split("(?").skip(1).filter_map(|group| group.strip_prefix("P<").or(group.strip_prefix('<')));
    let mut seen = HashSet::new();
    if let Some((name, _)) = groups.filter_map(|group| group.split_once('>')).find(|(name, _)| !seen.insert(*name)) {
        return Err(format!("duplicate extracted label name '{name}'"));
    }
    let regex = regexes.compile(text).map_err(|error| error.to_string())?;
    if regex.named_groups().next().is_none() {
        return Err("at least one named capture must be supplied".into());
    }
    Ok(regex)
}

/// Extracts labels from a line.
trait LineParser {
    fn parse<'l>(&self, line: &'l str, found: &mut dyn FnMut(Cow<'l, str>, Cow<'l, str>)) -> Result<(), String>;
}

struct JsonFields;

impl LineParser for JsonFields {
    fn parse<'l>(&self, line: &'l str, found: &mut dyn FnMut(Cow<'l, str>, Cow<'l, str>)) -> Result<(), String> {
        json::parse_fields(line, found).map(drop)
    }
}

struct JsonPaths<'a>(&'a [String], &'a [Vec<json::JsonPathStep>]);

impl LineParser for JsonPaths<'_> {
    fn parse<'l>(&self, line: &'l str, found: &mut dyn FnMut(Cow<'l, str>, Cow<'l, str>)) -> Result<(), String> {
        let json::PathLookup { values, fault } = json::lookup_paths(line, self.1)?;
        for (name, value) in self.0.iter().zip(values) {
            found(Cow::Owned(name.clone()), value);
        }
        fault.map_or(Ok(()), Err)
    }
}

impl LineParser for logfmt::LogfmtMode {
    fn parse<'l>(&self, line: &'l str, found: &mut dyn FnMut(Cow<'l, str>, Cow<'l, str>)) -> Result<(), String> {
        logfmt::parse_pairs(line, *self, found)
    }
}

struct LogfmtKeys<'a>(logfmt::LogfmtMode, &'a [LabelExtraction]);

impl LineParser for LogfmtKeys<'_> {
    fn parse<'l>(&self, line: &'l str, found: &mut dyn FnMut(Cow<'l, str>, Cow<'l, str>)) -> Result<(), String> {
        logfmt::parse_raw_pairs(line, self.0, &mut |key, value| {
            for wanted in self.1.iter().filter(|e| e.expression == key) {
                found(Cow::Owned(wanted.name.clone()), value.clone());
            }
        })
    }
}

impl LineParser for GoRegex {
    fn parse<'l>(&self, line: &'l str, found: &mut dyn FnMut(Cow<'l, str>, Cow<'l, str>)) -> Result<(), String> {
        if let Some(captures) = self.captures(line) {
            for (number, name) in self.named_groups() {
                found(Cow::Owned(name.to_owned()), Cow::Borrowed(captures.group(number)));
            }
        }
        Ok(())
    }
}

impl LineParser for CapturePattern {
    fn parse<'l>(&self, line: &'l str, found: &mut dyn FnMut(Cow<'l, str>, Cow<'l, str>)) -> Result<(), String> {
        self.captures(line, |name, value| found(Cow::Owned(name.to_owned()), Cow::Borrowed(value)));
        Ok(())
    }
}

/// Runs a parser over the line of a row. Values borrow from the page unless a stage has changed the line.
fn parse_line<'p>(row: &mut PipelineRow<'p>, pipeline: &LogPipeline, parser: &impl LineParser) -> Result<(), String> {
    match std::mem::replace(&mut row.line, Cow::Borrowed("")) {
        Cow::Borrowed(line) => {
            let result = parser.parse(line, &mut |name, value| {
                if pipeline.wants_label(&name) {
                    row.add_extracted(name, value);
                }
            });
            row.line = Cow::Borrowed(line);
            result
        }
        Cow::Owned(line) => {
            let result = parser.parse(&line, &mut |name, value| {
                if pipeline.wants_label(&name) {
                    row.add_extracted(Cow::Owned(name.into_owned()), Cow::Owned(value.into_owned()));
                }
            });
            row.line = Cow::Owned(line);
            result
        }
    }
}

fn apply_unpack(row: &mut PipelineRow<'_>, pipeline: &LogPipeline) {
    if row.line.is_empty() {
        return;
    }
    let line = std::mem::replace(&mut row.line, Cow::Borrowed("")).into_owned();
    match json::unpack(&line) {
        Err(why) => {
            pipeline.fail(row, JSON_ERROR, why);
            row.line = Cow::Owned(line);
        }
        Ok(None) => row.line = Cow::Owned(line),
        Ok(Some((entry, labels))) => {
            for (name, value) in labels {
                row.add_extracted(Cow::Owned(name.into_owned()), Cow::Owned(value.into_owned()));
            }
            row.line = Cow::Owned(entry.into_owned());
        }
    }
}

fn render_template(row: &PipelineRow<'_>, template: &TextTemplate, now: i64) -> Result<String, String> {
    if let Some(parts) = template.plain_parts() {
        let mut out = String::new();
        for part in parts {
            match part {
                PlainPart::Text(text) => out.push_str(text),
                PlainPart::Field(name) => out.push_str(row.get(name).unwrap_or("")),
            }
            if out.len() > MAX_ADDED_BYTES {
                return Err(too_large_text());
            }
        }
        return Ok(out);
    }
    let label = |name: &str| row.get(name);
    let labels = || row.labels().map(|(n, v)| (n.to_owned(), v.to_owned())).collect();
    template.run(TemplateScope { line: &row.line, time: row.time, now, label: &label, labels: &labels })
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
