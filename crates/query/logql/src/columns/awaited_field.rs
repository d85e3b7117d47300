//! A filter after a parser often wants a certain value. Lines without its text need not be built and parsed.

use crate::ast::{LineFilterExpr, LineMatch, LineOp};
use crate::label_filter::CompiledLabelFilter;
use crate::line_filter::CompiledLineFilter;
use crate::line_parsers::LineParser;
use crate::pipeline::PipelineStep;
use crate::regex_analysis::RequiredLiterals;
use encoding::colors::ESCAPE;
use model::{MatchOp, Matcher};

const MAX_ALTERNATIVES: usize = 8;
/// Shorter texts are in too many lines.
const MIN_TEXT_BYTES: usize = 3;
const MIN_LONG_TEXT_BYTES: usize = 8;

/// A row that lacks this label before the parser is dropped after it, unless its line passes the filter.
pub(super) struct AwaitedField {
    pub name: String,
    pub filter: CompiledLineFilter,
    /// Few columns can have its texts, so the search costs less than narrowing forms.
    pub is_long: bool,
}

impl AwaitedField {
    /// Returns the most selective one, if the first of the steps is a parser.
    pub fn find(steps: &[PipelineStep]) -> Option<AwaitedField> {
        let [PipelineStep::Parse(parser), later @ ..] = steps else { return None };
        let mut matchers = Vec::new();
        for step in later {
            match step {
                PipelineStep::Label(filter) => collect_required(filter, &mut matchers),
                PipelineStep::Drop(_) | PipelineStep::Keep(_) => {}
                _ => break,
            }
        }

        let choices = matchers.into_iter().filter_map(|matcher| Some((matcher, texts_in_line(matcher)?)));
        let (matcher, mut texts) = choices.max_by_key(|(_, texts)| texts.iter().map(String::len).min())?;
        let is_long = texts.iter().all(|text| text.len() >= MIN_LONG_TEXT_BYTES);
        if matches!(parser, LineParser::AnyFormat) {
            texts.push(ESCAPE.to_owned());
        }
        // This escape can stand for any character.
        let alternatives = texts.into_iter().chain([r"\u".to_owned()]).map(LineMatch::Text).collect();
        let filter = CompiledLineFilter::new(&LineFilterExpr { op: LineOp::Contains, alternatives }).ok()?;
        Some(AwaitedField { name: matcher.name.clone(), filter, is_long })
    }
}

fn collect_required<'f>(filter: &'f CompiledLabelFilter, matchers: &mut Vec<&'f Matcher>) {
    match filter {
        CompiledLabelFilter::And(left, right) => {
            [left, right].into_iter().for_each(|part| collect_required(part, matchers))
        }
        // The labels of errors do not come from the line.
        CompiledLabelFilter::Text(matcher) if !matcher.name.starts_with("__") => matchers.push(matcher),
        _ => {}
    }
}

/// Returns texts of which each matching value has one, and which no parser makes of other characters.
fn texts_in_line(matcher: &Matcher) -> Option<Vec<String>> {
    let required = match matcher.op {
        MatchOp::Equal => RequiredLiterals::of_text(&matcher.value, false),
        MatchOp::Regex => RequiredLiterals::of_regex(&matcher.value),
        _ => return None,
    };
    let texts = required.best_alternatives(MAX_ALTERNATIVES)?.into_iter().map(|literal| {
        let parts = literal.text.split(|letter| matches!(letter, '\0'..=' ' | '"' | '\'' | '/' | '\\'));
        let longest = parts.max_by_key(|part| part.len())?;
        (longest.len() >= MIN_TEXT_BYTES && !literal.ignores_case).then(|| longest.to_owned())
    });
    texts.collect()
}
