//! Compiled line filters.

use crate::ast::{LineFilterExpr, LineMatch, LineOp};
use crate::capture_pattern::CapturePattern;
use crate::error::LogqlParseError;
use crate::ip::IpPattern;
use crate::regex_analysis::{self, RequiredLiterals};
use crate::search_profile::SearchProfile;
use log_columns::ByteSet;
use memchr::memmem::Finder;
use model::{GoRegex, LogPage, RegexBudget};
use std::sync::OnceLock;

/// A compiled line filter.
#[derive(Debug)]
pub struct CompiledLineFilter {
    negative: bool,
    alternatives: Vec<LineMatcher>,
    source: LineFilterExpr,
    profile: OnceLock<SearchProfile>,
}

#[derive(Debug)]
enum LineMatcher {
    Contains(Box<Finder<'static>>),
    Matches(GoRegex),
    Pattern(CapturePattern),
    Ip(IpPattern),
    Everything,
}

impl CompiledLineFilter {
    /// Compiles a filter.
    pub fn new(filter: &LineFilterExpr) -> Result<CompiledLineFilter, LogqlParseError> {
        CompiledLineFilter::with_budget(filter, &mut RegexBudget::default()).map_err(LogqlParseError::without_position)
    }

    pub(crate) fn with_budget(
        filter: &LineFilterExpr,
        regexes: &mut RegexBudget,
    ) -> Result<CompiledLineFilter, String> {
        let test = |alternative: &LineMatch| {
            Ok(match (alternative, filter.op) {
                (LineMatch::Ip(text), _) => LineMatcher::Ip(IpPattern::parse(text)?),
                (LineMatch::Text(text), LineOp::Pattern | LineOp::NotPattern) => {
                    LineMatcher::Pattern(CapturePattern::for_filter(text)?)
                }
                (LineMatch::Text(text), _) if text.is_empty() => LineMatcher::Everything,
                (LineMatch::Text(text), LineOp::Contains | LineOp::NotContains) => {
                    LineMatcher::Contains(Box::new(Finder::new(text.as_bytes()).into_owned()))
                }
                (LineMatch::Text(text), _) => match plain_literal(text) {
                    Some(literal) => LineMatcher::Contains(Box::new(Finder::new(literal.as_bytes()).into_owned())),
                    None => LineMatcher::Matches(regexes.compile(text).map_err(|error| error.to_string())?),
                },
            })
        };
        let alternatives = filter.alternatives.iter().map(test).collect::<Result<Vec<LineMatcher>, String>>()?;
        Ok(CompiledLineFilter {
            negative: filter.op.is_negative(),
            alternatives,
            source: filter.clone(),
            profile: OnceLock::new(),
        })
    }

    pub(crate) fn is_negative(&self) -> bool {
        self.negative
    }

    pub(crate) fn profile(&self) -> &SearchProfile {
        self.profile.get_or_init(|| {
            let mut alphabets = self.alternatives.iter().zip(&self.source.alternatives).map(|both| match both {
                (LineMatcher::Contains(finder), _) => Some(ByteSet::of(finder.needle())),
                (LineMatcher::Matches(_), LineMatch::Text(pattern)) => regex_analysis::matched_bytes(pattern),
                (LineMatcher::Ip(ip), _) => Some(ip.alphabet()),
                (LineMatcher::Everything, _) => Some(ByteSet::default()),
                _ => None,
            });
            let alphabet = alphabets.try_fold(ByteSet::default(), |all, own| Some(all.union(own?)));
            let is_literal = matches!(self.alternatives[..], [LineMatcher::Contains(_)]);
            SearchProfile::new(alphabet, &required_literals(&self.source), is_literal)
        })
    }

    /// Returns the string that lines must contain, if that is the whole filter.
    fn needle(&self) -> Option<&Finder<'static>> {
        match self.alternatives.as_slice() {
            [LineMatcher::Contains(finder)] if !self.negative => Some(finder),
            _ => None,
        }
    }

    /// Returns whether a line passes.
    pub fn keeps(&self, line: &str) -> bool {
        self.has_match(line) != self.negative
    }

    /// Returns whether one of the alternatives matches.
    pub(crate) fn has_match(&self, line: &str) -> bool {
        self.alternatives.iter().any(|test| match test {
            LineMatcher::Contains(finder) => finder.find(line.as_bytes()).is_some(),
            LineMatcher::Matches(regex) => regex.is_match(line),
            LineMatcher::Pattern(pattern) => pattern.matches_line(line),
            LineMatcher::Ip(ip) => ip.matches_text(line),
            LineMatcher::Everything => true,
        })
    }
}

/// Returns the rows that contain the longest string that the filters require. The string is searched in the text of
/// the whole page, which is faster than line by line. `None` if the filters require no string, so that every row may
/// pass.
pub(crate) fn candidate_rows<'f>(
    filters: impl Iterator<Item = &'f CompiledLineFilter>,
    page: &LogPage,
) -> Option<Vec<usize>> {
    let finder = filters.filter_map(CompiledLineFilter::needle).max_by_key(|finder| finder.needle().len())?;
    rows_containing(finder, page.text.as_bytes(), &page.ends)
}

/// Returns the rows in which `finder` finds its string, which must not be empty. `ends` divides `text` into rows.
pub(crate) fn rows_containing(finder: &Finder<'_>, text: &[u8], ends: &[u32]) -> Option<Vec<usize>> {
    let length = finder.needle().len();
    let mut rows = Vec::new();
    let mut at = 0;
    let mut row = 0;
    while let Some(found) = text.get(at..).and_then(|rest| finder.find(rest)) {
        let start = at + found;
        row += ends.get(row..)?.partition_point(|end| *end as usize <= start);
        let end = *ends.get(row)? as usize;
        if start + length <= end {
            rows.push(row);
            at = end;
        } else {
            // The match spans two lines, so it is none.
            at = start + 1;
        }
    }
    Some(rows)
}

/// Returns the expression itself if it has no special characters.
fn plain_literal(pattern: &str) -> Option<&str> {
    let special = |c: char| "\\.+*?()|[]{}^$#&-~".contains(c) || c.is_whitespace() && c != ' ';
    (!pattern.contains(special)).then_some(pattern)
}

/// Returns the literals of the lines in which one of the alternatives matches.
pub(crate) fn required_literals(filter: &LineFilterExpr) -> RequiredLiterals {
    let exact = |text: &str| RequiredLiterals::of_text(text, false);
    let of_alternative = |alternative: &LineMatch| match (alternative, filter.op) {
        (LineMatch::Ip(text), _) => {
            IpPattern::parse(text).map_or(RequiredLiterals::NONE, |ip| exact(&ip.required_text()))
        }
        (LineMatch::Text(text), LineOp::Contains | LineOp::NotContains) => exact(text),
        (LineMatch::Text(text), LineOp::Matches | LineOp::NotMatches) => RequiredLiterals::of_regex(text),
        (LineMatch::Text(text), LineOp::Pattern | LineOp::NotPattern) => RequiredLiterals::All(
            CapturePattern::for_filter(text).iter().flat_map(CapturePattern::literals).map(exact).collect(),
        ),
    };
    RequiredLiterals::Any(filter.alternatives.iter().map(of_alternative).collect())
}

/// Returns a string that every matching line contains, if one is known: the string of a filter without alternatives,
/// or a literal part of its regular expression.
pub(crate) fn required_text(filter: &LineFilterExpr) -> Option<String> {
    match (filter.op, filter.alternatives.as_slice()) {
        (LineOp::Contains, [LineMatch::Text(text)]) if !text.is_empty() => Some(text.clone()),
        (LineOp::Matches, [LineMatch::Text(text)]) => regex_analysis::required_literal(text),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(op: LineOp, texts: &[&str], line: &str, want: bool) {
        let alternatives = texts.iter().map(|t| LineMatch::Text((*t).to_owned())).collect();
        let test = CompiledLineFilter::new(&LineFilterExpr { op, alternatives }).expect("a good filter");
        assert_eq!(test.keeps(line), want, "{op:?} {texts:?} on {line:?}");
    }

    #[test]
    fn candidate_rows_are_found_in_a_page() {
        let mut page = LogPage::new(model::Labels::empty());
        for line in ["ab", "xab ab", "", "a", "b", "aab"] {
            page.push(0, line, model::Labels::empty());
        }
        let tests = |texts: &[&str]| -> Vec<CompiledLineFilter> {
            let filter = |text: &&str| LineFilterExpr {
                op: LineOp::Contains,
                alternatives: vec![LineMatch::Text((*text).to_owned())],
            };
            texts.iter().map(|text| CompiledLineFilter::new(&filter(text)).expect("a good filter")).collect()
        };
        assert_eq!(candidate_rows(tests(&["a", "ab"]).iter(), &page), Some(vec![0, 1, 5]));
        assert_eq!(candidate_rows(tests(&["zz"]).iter(), &page), Some(vec![]));
        assert_eq!(candidate_rows([].iter(), &page), None);
    }

    #[test]
    fn operators() {
        check(LineOp::Contains, &["a", "b"], "xb", true);
        check(LineOp::NotContains, &["a", "b"], "xb", false);
        check(LineOp::NotContains, &["a", "b"], "x", true);
        check(LineOp::Matches, &["^x"], "ax", false);
        check(LineOp::NotMatches, &["x.z"], "xyz", false);
        check(LineOp::Pattern, &["a <_> c"], "a b c", true);
        check(LineOp::NotPattern, &["a <_> c"], "a b", true);
        check(LineOp::Contains, &[""], "", true);
    }
}
