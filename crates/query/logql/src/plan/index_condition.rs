//! Finds the texts that a stored row must have to pass the stages.

use super::{changes_line, may_compare_tenant};
use crate::ast::{FormatValue, LabelFilterExpr, LabelFormat, PipelineStage, SearchTerm};
use crate::capture_pattern::CapturePattern;
use crate::field_filter::required_value;
use crate::line_filter::required_literals;
use crate::regex_analysis::RequiredLiterals;
use crate::term_search::{DETECTED_LEVEL, texts_of_term};
use eval::tenant_label::ORIGINAL_TENANT_LABEL;
use line_reading::{CLASSIFIED_LABELS, WILDCARD};
use log_columns::{RequiredText, TextCondition, TextEnds};
use model::{MatchOp, Matcher};
use std::collections::HashMap;

/// Where the values of labels come from. Any label that is not listed has a text of the row or of its stream.
#[derive(Default)]
struct LabelSources<'s> {
    /// Labels that stages compute. With a text, the label says whether the line contains it.
    computed: HashMap<&'s str, Option<&'s str>>,
    /// Whether a regular expression may have cut any value out of a longer word.
    has_excerpts: bool,
    /// The labels that a pattern may have cut out of one. The same holds for these names with a suffix.
    excerpts: Vec<String>,
    /// Whether `extract_fields` may have removed colours from a value.
    ignores_colors: bool,
}

pub(super) fn find_condition(stages: &[PipelineStage]) -> Option<TextCondition> {
    let mut sources = LabelSources::default();
    let mut conditions = Vec::new();
    for stage in stages.iter().take_while(|stage| !changes_line(stage)) {
        match stage {
            PipelineStage::Line(filter) if filter.op.is_negative() => {}
            PipelineStage::Line(filter) => conditions.push(to_condition(&required_literals(filter), false)),
            PipelineStage::Search(terms) => {
                for chain in terms.chunk_by(|_, next| next.is_alternative).filter(|chain| !chain[0].is_excluded) {
                    conditions.push(TextCondition::any(chain.iter().map(of_term)).map(ignore_colors));
                }
            }
            PipelineStage::Where(_) if may_compare_tenant(stage) => {}
            PipelineStage::Where(filter) => {
                let required = required_value(filter).unwrap_or_default();
                for part in required.split(WILDCARD) {
                    conditions.push(has_text(part, TextEnds::Open, true).map(ignore_colors));
                }
            }
            PipelineStage::Label(filter) if sources.ignores_colors => {
                conditions.push(sources.of_filter(filter).map(ignore_colors));
            }
            PipelineStage::Label(filter) => conditions.push(sources.of_filter(filter)),
            PipelineStage::LabelFormat(formats) => formats.iter().for_each(|format| sources.add_format(format)),
            PipelineStage::Classify => sources.computed.extend(CLASSIFIED_LABELS.map(|name| (name, None))),
            _ => {
                sources.add_excerpts(stage);
                sources.ignores_colors |= *stage == PipelineStage::ExtractFields;
                // A parser may replace a label.
                sources.computed.values_mut().for_each(|text| *text = None);
            }
        }
    }
    TextCondition::all(conditions)
}

fn of_term(term: &SearchTerm) -> Option<TextCondition> {
    TextCondition::all(texts_of_term(term).map(|(text, ends)| has_text(text, ends, false)))
}

fn ignore_colors(condition: TextCondition) -> TextCondition {
    TextCondition::WithoutColors(Box::new(condition))
}

fn has_text(text: &str, ends: TextEnds, may_be_in_stream: bool) -> Option<TextCondition> {
    if text.is_empty() {
        return None;
    }
    Some(TextCondition::Has(RequiredText { text: text.to_owned(), ends, may_be_in_stream }))
}

fn to_condition(literals: &RequiredLiterals, is_label: bool) -> Option<TextCondition> {
    match literals {
        // The labels of streams are compared as they are.
        RequiredLiterals::One(literal) if literal.ignores_case && is_label => None,
        RequiredLiterals::One(literal) => has_text(&literal.text, TextEnds::Open, is_label),
        RequiredLiterals::All(parts) => TextCondition::all(parts.iter().map(|part| to_condition(part, is_label))),
        RequiredLiterals::Any(parts) => TextCondition::any(parts.iter().map(|part| to_condition(part, is_label))),
    }
}

impl<'s> LabelSources<'s> {
    /// Errors and the labels that queriers add are not stored.
    fn is_stored(&self, name: &str) -> bool {
        let is_added = name.starts_with("__") || name.starts_with(DETECTED_LEVEL) || name == ORIGINAL_TENANT_LABEL;
        !is_added && !self.computed.contains_key(name)
    }

    fn add_excerpts(&mut self, stage: &PipelineStage) {
        match stage {
            PipelineStage::Pattern(text) => match CapturePattern::for_parser(text) {
                Ok(pattern) => self.excerpts.extend(pattern.undelimited_names().map(str::to_owned)),
                Err(_) => self.has_excerpts = true,
            },
            PipelineStage::Regexp(_) => self.has_excerpts = true,
            _ => {}
        }
    }

    fn ends_of(&self, name: &str) -> TextEnds {
        let is_excerpt = self.has_excerpts || self.excerpts.iter().any(|excerpt| name.starts_with(excerpt));
        if is_excerpt { TextEnds::Open } else { TextEnds::Value }
    }

    fn add_format(&mut self, LabelFormat { name, value }: &'s LabelFormat) {
        if matches!(value, FormatValue::Rename(from) if self.ends_of(from) == TextEnds::Open) {
            self.excerpts.push(name.clone());
        }
        let tested = match value {
            FormatValue::Rename(from) if self.is_stored(from) && self.is_stored(name) => return,
            FormatValue::Rename(_) => None,
            FormatValue::Template(template) => tested_text(template).filter(|_| !name.starts_with("__")),
        };
        self.computed.insert(name, tested);
    }

    fn of_filter(&self, filter: &LabelFilterExpr) -> Option<TextCondition> {
        match filter {
            LabelFilterExpr::And(left, right) => TextCondition::all([self.of_filter(left), self.of_filter(right)]),
            LabelFilterExpr::Or(left, right) => TextCondition::any([self.of_filter(left), self.of_filter(right)]),
            LabelFilterExpr::Text(matcher) => self.of_matcher(matcher),
            _ => None,
        }
    }

    fn of_matcher(&self, matcher: &Matcher) -> Option<TextCondition> {
        if !self.is_stored(&matcher.name) {
            let text = (*self.computed.get(matcher.name.as_str())?)?;
            return has_text(text, TextEnds::Open, false)
                .filter(|_| !matcher.matches("false") && !matcher.matches_absent());
        }
        match matcher.values() {
            Some(values) => {
                TextCondition::any(values.iter().map(|value| has_text(value, self.ends_of(&matcher.name), true)))
            }
            None if matcher.op == MatchOp::Regex => to_condition(&RequiredLiterals::of_regex(&matcher.value), true),
            None => None,
        }
    }
}

/// Returns the text of `{{ contains "text" __line__ }}`, with which Grafana links from a trace to its logs.
fn tested_text(template: &str) -> Option<&str> {
    let action = template.strip_prefix("{{")?.strip_suffix("}}")?;
    let words: Vec<&str> = action.split_ascii_whitespace().take(6).collect();
    let (["contains", quoted, "__line__"] | ["__line__", "|", "contains", quoted]) = words[..] else { return None };
    quoted.strip_prefix('"')?.strip_suffix('"').filter(|text| !text.contains(['"', '\\']))
}
