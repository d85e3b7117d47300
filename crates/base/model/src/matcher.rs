//! Label matchers, as PromQL and LogQL selectors write them.

use crate::{GoRegexError, PackedLabels, RegexBudget, SearchCancellation, matcher_pattern::MatcherPattern, quoted};
use std::{fmt, sync::Arc};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum MatchOp {
    Equal,
    NotEqual,
    Regex,
    NotRegex,
}

impl MatchOp {
    pub fn symbol(self) -> &'static str {
        match self {
            MatchOp::Equal => "=",
            MatchOp::NotEqual => "!=",
            MatchOp::Regex => "=~",
            MatchOp::NotRegex => "!~",
        }
    }
}

/// A condition on one label. An absent label counts as an empty value. Regular expressions have Go's syntax, are
/// anchored at both ends, and `.` matches newlines, as in Prometheus.
#[derive(Debug, Clone)]
pub struct Matcher {
    pub name: String,
    pub op: MatchOp,
    pub value: String,
    pattern: Option<Arc<MatcherPattern>>,
}

#[derive(Debug, Clone, thiserror::Error)]
#[error("label {name:?}: {why}")]
pub struct RegexError {
    pub name: String,
    pub why: GoRegexError,
}

impl Matcher {
    /// Creates a single matcher. Use [`Matcher::with_budget`] for matchers whose number a client chooses.
    pub fn new(name: impl Into<String>, op: MatchOp, value: impl Into<String>) -> Result<Matcher, RegexError> {
        Matcher::with_budget(name.into(), op, value.into(), &mut RegexBudget::default())
    }

    pub fn with_budget(
        name: String,
        op: MatchOp,
        value: String,
        regexes: &mut RegexBudget,
    ) -> Result<Matcher, RegexError> {
        let is_regex = matches!(op, MatchOp::Regex | MatchOp::NotRegex);
        match is_regex.then(|| regexes.compile_matcher(&value)).transpose() {
            Ok(pattern) => Ok(Matcher { name, op, value, pattern }),
            Err(why) => Err(RegexError { name, why }),
        }
    }

    pub fn equal(name: impl Into<String>, value: impl Into<String>) -> Matcher {
        Matcher { name: name.into(), op: MatchOp::Equal, value: value.into(), pattern: None }
    }

    /// Whether a label value satisfies the condition.
    pub fn matches(&self, value: &str) -> bool {
        match self.op {
            MatchOp::Equal => value == self.value,
            MatchOp::NotEqual => value != self.value,
            MatchOp::Regex => self.pattern.as_ref().is_some_and(|p| p.matches(value)),
            MatchOp::NotRegex => self.pattern.as_ref().is_some_and(|p| !p.matches(value)),
        }
    }

    /// Like [`Matcher::matches`], but a long search ends soon after a query is cancelled. The result is then arbitrary.
    pub fn matches_until(&self, value: &str, is_cancelled: &dyn Fn() -> bool) -> bool {
        let Some(MatcherPattern::Automaton { prefix, regex }) = self.pattern.as_deref() else {
            return self.matches(value);
        };
        let is_match = value.starts_with(prefix.as_str()) && regex.is_match_until(value, Some(is_cancelled));
        is_match == (self.op == MatchOp::Regex)
    }

    /// See [`crate::GoRegex::with_cancellation`].
    pub fn with_cancellation(&self, cancellation: Option<&SearchCancellation>) -> Matcher {
        let Some(MatcherPattern::Automaton { prefix, regex }) = self.pattern.as_deref() else { return self.clone() };
        let regex = regex.with_cancellation(cancellation.cloned());
        let pattern = MatcherPattern::Automaton { prefix: prefix.clone(), regex };
        Matcher { pattern: Some(Arc::new(pattern)), ..self.clone() }
    }

    /// The values that satisfy the condition, sorted, if they can be listed. An index can look these up directly.
    pub fn values(&self) -> Option<&[String]> {
        match self.op {
            MatchOp::Equal => Some(std::slice::from_ref(&self.value)),
            MatchOp::Regex => self.pattern.as_ref()?.texts(),
            MatchOp::NotEqual | MatchOp::NotRegex => None,
        }
    }

    /// See [`crate::GoRegex::automaton_bytes`]. Zero if the condition needs no automaton.
    pub fn automaton_bytes(&self) -> usize {
        match self.pattern.as_deref() {
            Some(MatcherPattern::Automaton { regex, .. }) => regex.automaton_bytes(),
            _ => 0,
        }
    }

    /// Whether a series without this label satisfies the condition.
    pub fn matches_absent(&self) -> bool {
        self.matches("")
    }

    /// Whether a label set satisfies all conditions.
    pub fn all_match<'a>(matchers: &[Matcher], labels: impl Into<PackedLabels<'a>>) -> bool {
        let labels = labels.into();
        matchers.iter().all(|m| m.matches(labels.value(&m.name)))
    }
}

impl PartialEq for Matcher {
    fn eq(&self, other: &Matcher) -> bool {
        (&self.name, self.op, &self.value) == (&other.name, other.op, &other.value)
    }
}

impl Eq for Matcher {}

impl fmt::Display for Matcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", self.name, self.op.symbol(), quoted(&self.value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(op: MatchOp, pattern: &str, value: &str, want: bool) {
        let matcher = Matcher::new("l", op, pattern).expect("a valid pattern");
        assert_eq!(matcher.matches(value), want, "{matcher} on {value:?}");
    }

    #[test]
    fn values_are_written_with_the_escapes_of_queries() {
        assert_eq!(Matcher::equal("l", "\"e\u{301}\u{7f}\n").to_string(), "l=\"\\\"e\u{301}\\x7f\\n\"");
    }

    #[test]
    fn operators_match_as_in_prometheus() {
        check(MatchOp::Equal, "a", "a", true);
        check(MatchOp::Equal, "", "", true);
        check(MatchOp::NotEqual, "a", "", true);
        check(MatchOp::Regex, "a|b", "b", true);
        check(MatchOp::Regex, "a|b", "ab", false);
        check(MatchOp::Regex, ".+", "x\ny", true);
        check(MatchOp::NotRegex, "a.*", "abc", false);
        check(MatchOp::Regex, ".*", "", true);
        check(MatchOp::Regex, r"\w", "é", false);
        check(MatchOp::Regex, r"\w+", "é", false);
        assert!(Matcher::new("l", MatchOp::Regex, "(").is_err());
    }
}
