//! Parses log queries: a selector and its pipeline stages.

use super::{LogqlParseResult, LogqlParser};
use crate::ambiguity::match_classify_filter;
use crate::ast::*;
use crate::error::LogqlParseError;
use crate::lexer::LogqlToken;
use crate::pipeline::PipelineStep;
use model::RegexBudget;
use std::collections::HashSet;

/// The clauses of a range aggregation in addition to selector and stages.
#[derive(Default)]
pub(super) struct RangeClause {
    pub range: Option<i64>,
    pub offset: i64,
    pub unwrap: Option<UnwrapExpr>,
}

impl LogqlParser<'_> {
    /// Parses a log query outside of a range aggregation.
    pub(super) fn log_expr(&mut self) -> LogqlParseResult<LogExpr> {
        let matchers = self.selector()?;
        let mut log = LogExpr { matchers, stages: Vec::new() };
        while let Some(stage) = self.outlined_stage()? {
            log.stages.push(stage);
        }
        check_stages(&log, self.regexes)?;
        Ok(log)
    }

    /// Parses a log query with its range. Clauses may come in several orders and be in parentheses.
    pub(super) fn log_range(&mut self) -> LogqlParseResult<(LogExpr, RangeClause)> {
        let mut range = RangeClause::default();
        let log = self.log_range_part(&mut range)?;
        if range.range.is_none() {
            return Err(self.unexpected(&[]));
        }
        check_stages(&log, self.regexes)?;
        Ok((log, range))
    }

    fn log_range_part(&mut self, range: &mut RangeClause) -> LogqlParseResult<LogExpr> {
        self.enter_level()?;
        let mut log = if self.eat("(") {
            let inner = self.log_range_part(range)?;
            self.expect(")", &[])?;
            inner
        } else {
            LogExpr { matchers: self.selector()?, stages: Vec::new() }
        };
        loop {
            match self.peek() {
                LogqlToken::Range(ns) if range.range.is_none() => {
                    self.next();
                    range.range = Some(*ns);
                    if self.eat("offset") {
                        range.offset = self.offset()?;
                    }
                }
                LogqlToken::Sym("|")
                    if self.peek_second() == &LogqlToken::Keyword("unwrap") && range.unwrap.is_none() =>
                {
                    self.next();
                    self.next();
                    range.unwrap = Some(self.unwrap_clause()?);
                }
                _ if range.unwrap.is_some() => break,
                _ => match self.outlined_stage()? {
                    Some(stage) => log.stages.push(stage),
                    None => break,
                },
            }
        }
        self.depth -= 1;
        Ok(log)
    }

    fn offset(&mut self) -> LogqlParseResult<i64> {
        let negative = self.eat("-");
        match self.peek() {
            LogqlToken::Duration(ns) => {
                self.next();
                Ok(if negative { -ns } else { *ns })
            }
            _ => Err(self.unexpected(&["DURATION"])),
        }
    }

    /// Parses the rest of `unwrap`, with the filters after it.
    fn unwrap_clause(&mut self) -> LogqlParseResult<UnwrapExpr> {
        let conversion = match self.peek() {
            LogqlToken::Function("bytes") => Some(UnwrapConversion::Bytes),
            LogqlToken::Function("duration") => Some(UnwrapConversion::Duration),
            LogqlToken::Function("duration_seconds") => Some(UnwrapConversion::DurationSeconds),
            _ => None,
        };
        let label = if conversion.is_some() {
            self.next();
            self.expect("(", &["("])?;
            let label = self.ident(&["IDENTIFIER"])?;
            self.expect(")", &[")"])?;
            label
        } else {
            self.ident(&["IDENTIFIER", "BYTES_CONV", "DURATION_CONV", "DURATION_SECONDS_CONV"])?
        };
        let mut filters = Vec::new();
        while self.eat("|") {
            filters.push(self.label_filter()?);
        }
        Ok(UnwrapExpr { label, conversion, filters })
    }

    /// Parses the next stage, and adds it to the outline if one is wanted.
    fn outlined_stage(&mut self) -> LogqlParseResult<Option<PipelineStage>> {
        let start = self.position;
        let Some(stage) = self.stage()? else { return Ok(None) };
        if let Some(outline) = &mut self.outline {
            outline.add_stage(&stage, &self.tokens[start..self.position]);
        }
        Ok(Some(stage))
    }

    /// Parses the next stage, if there is one.
    fn stage(&mut self) -> LogqlParseResult<Option<PipelineStage>> {
        if let Some(op) = self.line_op() {
            return Ok(Some(PipelineStage::Line(self.line_filter(op)?)));
        }
        if !self.eat("|") {
            return Ok(None);
        }
        if match_classify_filter(&self.tokens[self.position..]).is_some() {
            let token = self.current_token();
            let why = r#"a negation after classify is ambiguous; to filter lines, write != "x" | classify; for a label of that name, | (classify != "x")"#;
            return Err(LogqlParseError::at_position(token.line, token.column, why.to_owned()));
        }
        if self.eat_stage_name("classify") {
            return Ok(Some(PipelineStage::Classify));
        }
        if self.eat_stage_name("search") {
            return Ok(Some(PipelineStage::Search(self.search_terms()?)));
        }
        if self.eat_stage_name("where") {
            return Ok(Some(PipelineStage::Where(self.field_filter()?)));
        }
        let LogqlToken::Keyword(keyword) = self.peek() else {
            return Ok(Some(PipelineStage::Label(self.label_filter()?)));
        };

        let not_a_stage = self.unexpected(&[]);
        self.next();
        Ok(Some(match *keyword {
            "json" => PipelineStage::Json(self.extractions()?),
            "logfmt" => self.logfmt()?,
            "regexp" => PipelineStage::Regexp(self.string()?),
            "pattern" => PipelineStage::Pattern(self.string()?),
            "unpack" => PipelineStage::Unpack,
            "line_format" => PipelineStage::LineFormat(self.string()?),
            "label_format" => PipelineStage::LabelFormat(self.label_formats()?),
            "drop" => PipelineStage::Drop(self.label_selectors()?),
            "keep" => PipelineStage::Keep(self.label_selectors()?),
            "decolorize" => PipelineStage::Decolorize,
            "extract_fields" => PipelineStage::ExtractFields,
            _ => return Err(not_a_stage),
        }))
    }

    /// Consumes the name of a stage that Loki does not have. It is no keyword: before a comparison, it names a label.
    fn eat_stage_name(&mut self, name: &str) -> bool {
        let is_name = matches!(self.peek(), LogqlToken::Ident(word) if word.eq_ignore_ascii_case(name));
        let is_label =
            matches!(self.peek_second(), LogqlToken::Sym("=" | "!=" | "=~" | "!~" | "==" | ">" | ">=" | "<" | "<="));
        let is_stage = is_name && !is_label;
        if is_stage {
            self.next();
        }
        is_stage
    }

    /// Parses `"a" "b c" or "d" -"e"`.
    fn search_terms(&mut self) -> LogqlParseResult<Vec<SearchTerm>> {
        let is_whole = self.eat_stage_name("words");
        let mut terms = Vec::new();
        loop {
            let is_excluded = self.eat("-");
            terms.push(SearchTerm { text: self.string()?, is_excluded, is_whole, is_alternative: false });
            while self.eat("or") {
                terms.push(SearchTerm { text: self.string()?, is_excluded, is_whole, is_alternative: true });
            }
            if !matches!(self.peek(), LogqlToken::Str(_) | LogqlToken::Sym("-")) {
                return Ok(terms);
            }
        }
    }

    /// Parses `-"a=b" or "c>1"`.
    fn field_filter(&mut self) -> LogqlParseResult<FieldFilterExpr> {
        let is_excluded = self.eat("-");
        let mut alternatives = vec![self.string()?];
        while self.eat("or") {
            alternatives.push(self.string()?);
        }
        Ok(FieldFilterExpr { alternatives, is_excluded })
    }

    fn logfmt(&mut self) -> LogqlParseResult<PipelineStage> {
        let mut strict = false;
        let mut keep_empty = false;
        while let LogqlToken::Flag(flag) = self.peek() {
            match flag.as_str() {
                "--strict" => strict = true,
                "--keep-empty" => keep_empty = true,
                _ => return Err(LogqlParseError::without_position(format!("unknown flag {flag} of logfmt"))),
            }
            self.next();
        }
        Ok(PipelineStage::Logfmt { strict, keep_empty, extractions: self.extractions()? })
    }

    /// Parses `a, b="c"`. The list may be empty.
    fn extractions(&mut self) -> LogqlParseResult<Vec<LabelExtraction>> {
        let mut list = Vec::new();
        if !matches!(self.peek(), LogqlToken::Ident(_)) {
            return Ok(list);
        }
        loop {
            let name = self.ident(&["IDENTIFIER"])?;
            let expression = if self.eat("=") { self.string()? } else { name.clone() };
            list.push(LabelExtraction { name, expression });
            if !self.eat(",") {
                return Ok(list);
            }
        }
    }

    fn label_formats(&mut self) -> LogqlParseResult<Vec<LabelFormat>> {
        let mut list = Vec::new();
        let mut names = HashSet::new();
        loop {
            let name = self.ident(&["IDENTIFIER"])?;
            self.expect("=", &["="])?;
            let value = match self.peek() {
                LogqlToken::Str(text) => FormatValue::Template(text.clone()),
                LogqlToken::Ident(from) => FormatValue::Rename(from.clone()),
                _ => return Err(self.unexpected(&["IDENTIFIER", "STRING"])),
            };
            self.next();
            if !names.insert(name.clone()) {
                let why = format!("multiple label name '{name}' not allowed in a single format operation");
                return Err(LogqlParseError::without_position(why));
            }
            list.push(LabelFormat { name, value });
            if !self.eat(",") {
                return Ok(list);
            }
        }
    }

    fn label_selectors(&mut self) -> LogqlParseResult<Vec<LabelSelector>> {
        let mut list = Vec::new();
        loop {
            let name = self.ident(&["IDENTIFIER"])?;
            if matches!(self.peek(), LogqlToken::Sym("=" | "!=" | "=~" | "!~"))
                && matches!(self.peek_second(), LogqlToken::Str(_))
            {
                let op = self.match_op(&[])?;
                let value = self.string()?;
                list.push(LabelSelector::Matching(self.build_matcher(name, op, value)?));
            } else {
                list.push(LabelSelector::Name(name));
            }
            if !self.eat(",") {
                return Ok(list);
            }
        }
    }
}

/// Fails for stages that cannot be compiled, so that the query is rejected before it runs. As in Loki, the
/// syntax of the regular expressions of line filters is only checked when the query runs.
fn check_stages(log: &LogExpr, regexes: &mut RegexBudget) -> LogqlParseResult<()> {
    for stage in &log.stages {
        match stage {
            PipelineStage::Line(LineFilterExpr { op: LineOp::Matches | LineOp::NotMatches, alternatives }) => {
                for LineMatch::Text(pattern) | LineMatch::Ip(pattern) in alternatives {
                    regexes.reserve(pattern).map_err(|error| LogqlParseError::without_position(error.to_string()))?;
                }
            }
            stage => drop(PipelineStep::compile(stage, regexes)?),
        }
    }
    Ok(())
}
