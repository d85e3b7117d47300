//! Regular expressions with Go's syntax, meaning and error messages. Everything that takes an expression from a user
//! compiles it here.
//!
//! - `syntax` translates Go's syntax into that of `regex_syntax`.
//! - `cost` estimates the memory of an expression before it is compiled. The time to compile it is proportional.
//! - `budget` compiles the expressions of one request or document, up to a total size.
//! - `cache` keeps recent results for all budgets.
//! - `interruptible` runs the searches that could outlast the deadline of a query.

mod budget;
mod cache;
mod cost;
mod interruptible;
mod syntax;

pub use budget::RegexBudget;
pub use interruptible::SearchCancellation;

use crate::ByteSize;
use interruptible::InterruptibleSearch;
use regex_automata::Input;
use regex_automata::meta::Regex;
use regex_automata::util::captures::Captures;
use regex_automata::util::interpolate;
use regex_automata::util::iter::Searcher;
use regex_syntax::hir::Hir;
use std::ops::Range;
use std::sync::Arc;

/// A compiled expression. Clones share it.
#[derive(Debug, Clone)]
pub struct GoRegex {
    engines: Arc<RegexEngines>,
    cancellation: Option<SearchCancellation>,
}

#[derive(Debug)]
struct RegexEngines {
    plain: Regex,
    interruptible: InterruptibleSearch,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GoRegexError {
    /// With Go's message.
    #[error("error parsing regexp: {0}")]
    Syntax(String),
    #[error(
        "error parsing regexp: expression too large: the limit for the regular expressions of {holder} is {limit} when \
         compiled; use fewer of them, or smaller counts in {{…}}"
    )]
    TooLarge { limit: ByteSize, holder: &'static str },
}

/// What takes the place of a match.
#[derive(Debug, Clone, Copy)]
pub enum RegexReplacement<'a> {
    /// A text in which `$1` and `${name}` stand for groups.
    Template(&'a str),
    Literal(&'a str),
}

/// The groups of one match.
pub struct RegexCaptures<'t> {
    text: &'t str,
    groups: Captures,
}

/// A replacement would give a text of more than `max_bytes`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the text is longer than {max_bytes} bytes")]
pub struct TextTooLong {
    pub max_bytes: usize,
}

/// Returns the syntax tree of an expression. Its cost is not limited, so compile the expression first.
pub fn parse_go_regex(pattern: &str) -> Option<Hir> {
    regex_syntax::parse(&syntax::translate(pattern).pattern).ok()
}

impl GoRegex {
    /// Compiles a single expression. See [`RegexBudget::compile`].
    pub fn new(pattern: &str) -> Result<GoRegex, GoRegexError> {
        RegexBudget::default().compile(pattern)
    }

    /// Compiles a single expression. See [`RegexBudget::compile_anchored`].
    pub fn anchored(pattern: &str) -> Result<GoRegex, GoRegexError> {
        RegexBudget::default().compile_anchored(pattern)
    }

    fn from_engines(plain: Regex, interruptible: InterruptibleSearch) -> GoRegex {
        GoRegex { engines: Arc::new(RegexEngines { plain, interruptible }), cancellation: None }
    }

    /// Returns a copy whose searches end soon after a query is cancelled. They then find nothing, so the query must
    /// check for cancellation before it returns or keeps a result.
    pub fn with_cancellation(&self, cancellation: Option<SearchCancellation>) -> GoRegex {
        GoRegex { engines: self.engines.clone(), cancellation }
    }

    /// Returns a copy whose searches do not make the state of this one grow.
    pub(crate) fn with_own_state(&self) -> GoRegex {
        GoRegex::from_engines(self.engines.plain.clone(), self.engines.interruptible.with_own_state())
    }

    #[inline]
    pub fn is_match(&self, text: &str) -> bool {
        self.is_match_until(text, self.cancellation.as_ref().map(SearchCancellation::as_test))
    }

    /// `is_cancelled` takes the place of [`GoRegex::with_cancellation`].
    #[inline]
    pub(crate) fn is_match_until(&self, text: &str, is_cancelled: Option<&dyn Fn() -> bool>) -> bool {
        if is_cancelled.is_none() || !self.engines.interruptible.is_needed(text.len()) {
            return self.engines.plain.is_match(text);
        }
        let mut groups = self.create_bounds();
        self.search(&Input::new(text).earliest(true), &mut groups, is_cancelled);
        groups.is_match()
    }

    /// Has room for the bounds of a match, but not for its groups.
    fn create_bounds(&self) -> Captures {
        Captures::matches(self.engines.plain.group_info().clone())
    }

    fn search(&self, input: &Input<'_>, groups: &mut Captures, is_cancelled: Option<&dyn Fn() -> bool>) {
        let RegexEngines { plain, interruptible } = &*self.engines;
        if let Some(is_cancelled) = is_cancelled
            && interruptible.is_needed(input.get_span().len())
            && let Some(automata) = interruptible.automata(plain.get_config())
        {
            return automata.search(input, groups, is_cancelled);
        }
        plain.search_captures(input, groups);
    }

    /// Finds the next of all matches. Together they can take time in the square of the text's length.
    fn find_next(&self, searcher: &mut Searcher<'_>, groups: &mut Captures) -> Option<Range<usize>> {
        let is_cancelled = self.cancellation.as_ref().map(SearchCancellation::as_test);
        if is_cancelled.is_some_and(|is_cancelled| is_cancelled()) {
            return None;
        }
        let found = searcher.advance(|input| {
            self.search(input, groups, is_cancelled);
            Ok(groups.get_match())
        });
        found.map(|found| found.range())
    }

    pub fn count_matches(&self, text: &str) -> usize {
        self.match_ranges(text).count()
    }

    /// Finding all matches can take time in the square of the text's length, so a caller may want to stop early.
    pub fn match_ranges(&self, text: &str) -> impl Iterator<Item = Range<usize>> {
        let mut searcher = Searcher::new(Input::new(text));
        let mut bounds = self.create_bounds();
        std::iter::from_fn(move || self.find_next(&mut searcher, &mut bounds))
    }

    /// The size of the automaton. The time of a search can grow with its product with the length of the text.
    pub fn automaton_bytes(&self) -> usize {
        self.engines.plain.memory_usage()
    }

    /// Returns the groups of the first match.
    pub fn captures<'t>(&self, text: &'t str) -> Option<RegexCaptures<'t>> {
        let mut groups = self.engines.plain.create_captures();
        self.search(&Input::new(text), &mut groups, self.cancellation.as_ref().map(SearchCancellation::as_test));
        groups.is_match().then_some(RegexCaptures { text, groups })
    }

    /// Returns the numbers and names of the groups that have a name.
    pub fn named_groups(&self) -> impl Iterator<Item = (usize, &str)> {
        self.engines.plain.group_info().all_names().filter_map(|(_, number, name)| Some((number, name?)))
    }

    /// Replaces all matches.
    pub fn replace_all(
        &self,
        text: &str,
        replacement: RegexReplacement<'_>,
        max_bytes: usize,
    ) -> Result<String, TextTooLong> {
        let mut out = String::with_capacity(text.len());
        let mut copied = 0;
        match replacement {
            RegexReplacement::Template(template) if template.contains('$') => {
                // References to empty groups add nothing to the text, but take time.
                let mut scanned_bytes = 0;
                let mut searcher = Searcher::new(Input::new(text));
                let mut captures = RegexCaptures { text, groups: self.engines.plain.create_captures() };
                while let Some(found) = self.find_next(&mut searcher, &mut captures.groups) {
                    out.push_str(&text[copied..found.start]);
                    captures.append_expanded(template, &mut out, max_bytes)?;
                    scanned_bytes += template.len();
                    check_length(scanned_bytes / 4, max_bytes)?;
                    copied = found.end;
                }
            }
            RegexReplacement::Template(literal) | RegexReplacement::Literal(literal) => {
                for found in self.match_ranges(text) {
                    out.push_str(&text[copied..found.start]);
                    out.push_str(literal);
                    check_length(out.len(), max_bytes)?;
                    copied = found.end;
                }
            }
        }
        out.push_str(&text[copied..]);
        check_length(out.len(), max_bytes).map(|()| out)
    }
}

impl<'t> RegexCaptures<'t> {
    /// Returns the text of a group, which is empty if the group is not part of the match.
    pub fn group(&self, number: usize) -> &'t str {
        self.groups.get_group(number).map_or("", |span| &self.text[span])
    }

    /// Returns `template` with `$1` and `${name}` replaced by their groups.
    pub fn expand(&self, template: &str, max_bytes: usize) -> Result<String, TextTooLong> {
        let mut out = String::new();
        self.append_expanded(template, &mut out, max_bytes).map(|()| out)
    }

    fn append_expanded(&self, template: &str, out: &mut String, max_bytes: usize) -> Result<(), TextTooLong> {
        let append_group = |number, out: &mut String| {
            if out.len() <= max_bytes {
                out.push_str(self.group(number));
            }
        };
        let find_group = |name: &str| self.groups.group_info().to_index(self.groups.pattern()?, name);
        interpolate::string(template, append_group, find_group, out);
        check_length(out.len(), max_bytes)
    }
}

fn check_length(bytes: usize, max_bytes: usize) -> Result<(), TextTooLong> {
    if bytes <= max_bytes { Ok(()) } else { Err(TextTooLong { max_bytes }) }
}

#[cfg(test)]
mod tests;
