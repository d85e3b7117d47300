//! The matchers and stages of a query as they were written, for clients that edit queries without parsing them.
//!
//! `proto/openapi/web-interface.yaml` describes the fields.

use crate::ast::{LabelFilterExpr, LabelSelector, LineFilterExpr, LineMatch, LineOp, PipelineStage, selects_streams};
use crate::label_names::stage_names_label;
use crate::lexer::PositionedToken;
use line_reading::CLASSIFIED_LABELS;
use model::Matcher;
use serde::Serialize;
use std::ops::Not;

/// The result of [`parse_outline`](crate::parse::parse_outline).
#[derive(Debug, Serialize)]
pub struct QueryOutline {
    pub is_metric: bool,
    /// From left to right, without ranges, `unwrap` and the filters after it.
    pub log_queries: Vec<LogOutline>,
}

#[derive(Debug, Default, Serialize)]
pub struct LogOutline {
    pub matchers: Vec<MatcherOutline>,
    pub stages: Vec<StageOutline>,
}

#[derive(Debug, Serialize)]
pub struct MatcherOutline {
    pub text: String,
    name: String,
    operator: &'static str,
    value: String,
    selects_streams: bool,
}

#[derive(Debug, Default, Serialize)]
pub struct StageOutline {
    pub text: String,
    kind: &'static str,
    #[serde(skip_serializing_if = "Not::not")]
    is_filter: bool,
    #[serde(skip_serializing_if = "Not::not")]
    replaces_lines: bool,
    #[serde(skip_serializing_if = "Not::not")]
    can_fail: bool,
    /// A `!=` or `!~` after this stage would compare that name, and not begin a line filter.
    #[serde(skip_serializing_if = "Not::not")]
    pub ends_with_name: bool,
    #[serde(skip_serializing_if = "Not::not")]
    uses_classified: bool,
    #[serde(skip_serializing_if = "Not::not")]
    is_whole_words: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    operator: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    field: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    literals: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    terms: Vec<TermOutline>,
}

#[derive(Debug, Serialize)]
struct TermOutline {
    texts: Vec<String>,
    is_excluded: bool,
}

/// Collects the parts of `query` while the parser reads them.
pub(crate) struct OutlineBuilder<'q> {
    pub query: &'q str,
    pub log_queries: Vec<LogOutline>,
}

impl OutlineBuilder<'_> {
    pub(crate) fn begin_log_query(&mut self) {
        self.log_queries.push(LogOutline::default());
    }

    pub(crate) fn add_matcher(&mut self, matcher: &Matcher, literal: &PositionedToken) {
        let Some(log) = self.log_queries.last_mut() else { return };
        let name = matcher.name.clone();
        let operator = matcher.op.symbol();
        // The lexer takes any stray character for a name. This one would merge with the operator.
        let gap = if name == "!" { " " } else { "" };
        let text = format!("{name}{gap}{operator}{}", &self.query[literal.bytes.clone()]);
        let value = matcher.value.clone();
        log.matchers.push(MatcherOutline { text, name, operator, value, selects_streams: selects_streams(matcher) });
    }

    pub(crate) fn add_stage(&mut self, stage: &PipelineStage, tokens: &[PositionedToken]) {
        let Some(log) = self.log_queries.last_mut() else { return };
        log.stages.push(outline_stage(stage, text_without_comments(self.query, tokens)));
    }
}

fn text_without_comments(query: &str, tokens: &[PositionedToken]) -> String {
    let mut text = String::new();
    for (index, token) in tokens.iter().enumerate() {
        if index > 0 {
            let gap = &query[tokens[index - 1].bytes.end..token.bytes.start];
            text.push_str(if gap.contains('#') { " " } else { gap });
        }
        text.push_str(&query[token.bytes.clone()]);
    }
    text
}

fn outline_stage(stage: &PipelineStage, text: String) -> StageOutline {
    use PipelineStage::{Classify, Drop, ExtractFields, Keep, Label, Line, LineFormat, Search, Unpack, Where};
    let mut outline = StageOutline {
        text,
        kind: stage_kind(stage),
        is_filter: matches!(stage, Line(_) | Label(_) | Search(_) | Where(_)),
        replaces_lines: matches!(stage, LineFormat(_) | Unpack),
        can_fail: !matches!(stage, Line(_) | Classify | ExtractFields | Search(_) | Where(_)),
        uses_classified: CLASSIFIED_LABELS.iter().any(|name| stage_names_label(stage, name)),
        ..StageOutline::default()
    };

    match stage {
        Line(filter) => {
            outline.operator = Some(filter.op.symbol());
            outline.literals = searched_literals(filter);
            if let [LineMatch::Text(value)] = filter.alternatives.as_slice() {
                outline.value = Some(value.clone());
            }
        }
        Label(filter) => {
            let (field, value) = first_comparison(filter);
            outline.field = Some(field.to_owned());
            outline.value = value.map(str::to_owned);
        }
        Search(terms) => {
            for chain in terms.chunk_by(|_, next| next.is_alternative) {
                let texts = chain.iter().map(|term| term.text.clone()).collect();
                outline.is_whole_words = chain[0].is_whole;
                outline.terms.push(TermOutline { texts, is_excluded: chain[0].is_excluded });
            }
        }
        Where(filter) => {
            outline.terms.push(TermOutline { texts: filter.alternatives.clone(), is_excluded: filter.is_excluded });
        }
        Classify => outline.ends_with_name = true,
        Drop(labels) | Keep(labels) => outline.ends_with_name = matches!(labels.last(), Some(LabelSelector::Name(_))),
        _ => {}
    }
    outline
}

fn stage_kind(stage: &PipelineStage) -> &'static str {
    match stage {
        PipelineStage::Line(_) => "line_filter",
        PipelineStage::Label(_) => "label_filter",
        PipelineStage::Json(_) => "json",
        PipelineStage::Logfmt { .. } => "logfmt",
        PipelineStage::Regexp(_) => "regexp",
        PipelineStage::Pattern(_) => "pattern",
        PipelineStage::Unpack => "unpack",
        PipelineStage::LineFormat(_) => "line_format",
        PipelineStage::LabelFormat(_) => "label_format",
        PipelineStage::Drop(_) => "drop",
        PipelineStage::Keep(_) => "keep",
        PipelineStage::Decolorize => "decolorize",
        PipelineStage::Classify => "classify",
        PipelineStage::ExtractFields => "extract_fields",
        PipelineStage::Search(_) => "search",
        PipelineStage::Where(_) => "where",
    }
}

/// Returns the leftmost label of a filter, and the string that it is compared with.
fn first_comparison(mut filter: &LabelFilterExpr) -> (&str, Option<&str>) {
    loop {
        match filter {
            LabelFilterExpr::And(left, _) | LabelFilterExpr::Or(left, _) => filter = left,
            LabelFilterExpr::Text(matcher) => return (&matcher.name, Some(&matcher.value)),
            LabelFilterExpr::Number { name, .. }
            | LabelFilterExpr::Duration { name, .. }
            | LabelFilterExpr::Bytes { name, .. }
            | LabelFilterExpr::Ip { name, .. } => return (name, None),
        }
    }
}

fn searched_literals(filter: &LineFilterExpr) -> Vec<String> {
    let mut literals = Vec::new();
    for LineMatch::Text(text) | LineMatch::Ip(text) in &filter.alternatives {
        match filter.op {
            LineOp::Contains => literals.push(text.clone()),
            LineOp::Matches => literals.extend(regex_as_literal(text)),
            _ => {}
        }
    }
    literals.retain(|literal| !literal.is_empty());
    literals
}

/// Returns the text of a regular expression that has only plain and escaped characters, after an optional `(?i)`.
fn regex_as_literal(pattern: &str) -> Option<String> {
    let mut characters = pattern.strip_prefix("(?i)").unwrap_or(pattern).chars();
    let mut literal = String::new();
    while let Some(character) = characters.next() {
        match character {
            '\\' => literal.push(characters.next().filter(|escaped| !escaped.is_alphanumeric())?),
            _ if "^$.*+?()[]{}|".contains(character) => return None,
            _ => literal.push(character),
        }
    }
    Some(literal)
}
