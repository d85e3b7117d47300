//! Alertmanager's matchers: `{severity="page", team=~db|web}`. Braces and quotes are optional.

use crate::notifications::alert::LabelMap;
use crate::notifications::error::{NotificationError, invalid};
use model::{ByteSize, MatchOp, Matcher, RegexBudget};
use serde::Deserialize;

/// Every ruler keeps the compiled expressions of all tenants.
const MAX_REGEXES: usize = 8;
/// In the parameters of a request that select alerts, silences or rules.
pub const MAX_FILTER_MATCHERS: usize = 100;
const MAX_FILTER_REGEX_SIZE: ByteSize = ByteSize::mib(1);

/// Matchers that must all match.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct MatcherSet(pub Vec<Matcher>);

/// Matchers that are not compiled yet: names, operators and values.
#[derive(Default, Deserialize)]
#[serde(try_from = "Vec<String>")]
pub(crate) struct MatcherTexts(Vec<(String, MatchOp, String)>);

impl MatcherSet {
    /// Parses the parameters `filter` of a request. Each is a list, or one matcher whose value has commas: `a=~x{1,2}`.
    pub fn parse_filter(texts: Vec<String>) -> Result<MatcherSet, NotificationError> {
        let mut matchers = Vec::new();
        for text in &texts {
            let list: Result<Vec<_>, _> = split_list(text).map(parse_matcher).collect();
            matchers.extend(list.or_else(|_| parse_matcher(text).map(|matcher| vec![matcher]))?);
        }
        let texts = MatcherTexts::new(matchers)?;
        if texts.0.len() > MAX_FILTER_MATCHERS {
            return invalid(format!("filter has {} matchers; the limit is {MAX_FILTER_MATCHERS}", texts.0.len()));
        }
        texts.compile(&mut filter_budget())
    }

    pub fn matches(&self, labels: &LabelMap) -> bool {
        self.0.iter().all(|matcher| matcher.matches(label_value(labels, &matcher.name)))
    }

    pub fn texts(&self) -> Vec<String> {
        self.0.iter().map(Matcher::to_string).collect()
    }
}

impl MatcherTexts {
    pub fn new(matchers: Vec<(String, MatchOp, String)>) -> Result<MatcherTexts, NotificationError> {
        if matchers.iter().filter(|(_, op, _)| is_regex(*op)).count() > MAX_REGEXES {
            return invalid(format!("a list of matchers can have {MAX_REGEXES} regular expressions"));
        }
        Ok(MatcherTexts(matchers))
    }

    /// Adds the older forms `match` and `match_re`, and sorts all as they appear in group keys.
    pub fn with_maps(mut self, equal: LabelMap, patterns: LabelMap) -> MatcherTexts {
        self.0.extend(equal.into_iter().map(|(name, value)| (name, MatchOp::Equal, value)));
        self.0.extend(patterns.into_iter().map(|(name, pattern)| (name, MatchOp::Regex, format!("^(?:{pattern})$"))));
        self.0.sort_by(|a, b| (&a.0, &a.2).cmp(&(&b.0, &b.2)));
        self
    }

    pub fn compile(self, budget: &mut RegexBudget) -> Result<MatcherSet, NotificationError> {
        let matchers = self.0.into_iter().map(|(name, op, value)| new_matcher(name, op, value, budget));
        matchers.collect::<Result<_, _>>().map(MatcherSet)
    }
}

impl TryFrom<Vec<String>> for MatcherTexts {
    type Error = NotificationError;

    fn try_from(texts: Vec<String>) -> Result<MatcherTexts, NotificationError> {
        MatcherTexts::new(texts.iter().flat_map(|text| split_list(text)).map(parse_matcher).collect::<Result<_, _>>()?)
    }
}

/// For the parameters of a request that select alerts, silences or rules.
pub fn filter_budget() -> RegexBudget {
    RegexBudget::new(MAX_FILTER_REGEX_SIZE, "the filters of a request")
}

/// For a configuration or a silence. `limit` is `None` for the operator's file, and for what was accepted earlier.
pub(crate) fn document_budget(limit: Option<ByteSize>) -> RegexBudget {
    let budget = match limit {
        Some(limit) => RegexBudget::new(limit, "notifications (limits.notifications.max_regex_size)"),
        None => RegexBudget::new(ByteSize(u64::MAX), "a saved document"),
    };
    budget.for_keeping()
}

fn label_value<'l>(labels: &'l LabelMap, name: &str) -> &'l str {
    labels.get(name).map_or("", String::as_str)
}

fn new_matcher(
    name: String,
    op: MatchOp,
    value: String,
    budget: &mut RegexBudget,
) -> Result<Matcher, NotificationError> {
    if name.is_empty() {
        return invalid("a matcher needs the name of a label");
    }
    Matcher::with_budget(name, op, value, budget).or_else(|error| invalid(error.to_string()))
}

pub(crate) fn is_regex(op: MatchOp) -> bool {
    matches!(op, MatchOp::Regex | MatchOp::NotRegex)
}

/// Splits at the commas outside of quotes.
fn split_list(text: &str) -> impl Iterator<Item = &str> {
    let text = text.trim();
    let mut is_quoted = false;
    let mut is_escaped = false;
    let is_separator = move |c| {
        is_quoted ^= c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        c == ',' && !is_quoted
    };
    let inner = text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).unwrap_or(text);
    inner.split(is_separator).filter(|part| !part.trim().is_empty())
}

fn parse_matcher(text: &str) -> Result<(String, MatchOp, String), NotificationError> {
    let parts = || {
        // A name in quotes can contain the characters of operators.
        let quoted_name = text.trim_start().strip_prefix('"').and_then(|rest| rest.split_once('"'));
        let after_quotes = quoted_name.map_or(text, |(_, rest)| rest);
        let (name, rest) = text.split_at(text.len() - after_quotes.len() + after_quotes.find(['=', '!'])?);
        let ops = [MatchOp::Regex, MatchOp::NotRegex, MatchOp::NotEqual, MatchOp::Equal];
        let (op, value) = ops.into_iter().find_map(|op| Some((op, rest.strip_prefix(op.symbol())?)))?;
        Some((unquote(name).filter(|name| !name.contains('{'))?, op, unquote(value)?))
    };
    parts().map_or_else(|| invalid(format!("{text:?} is not a matcher; write name=\"value\"")), Ok)
}

/// Other escapes than `\n`, `\"` and `\\` stay, since they belong to regular expressions.
fn unquote(text: &str) -> Option<String> {
    let text = text.trim();
    let mut chars = text.strip_prefix('"').map_or(Some(text), |rest| rest.strip_suffix('"'))?.chars().peekable();
    let mut out = String::new();
    while let Some(c) = chars.next() {
        out.push(match chars.next_if(|next| c == '\\' && matches!(next, 'n' | '"' | '\\')) {
            Some('n') => '\n',
            Some(escaped) => escaped,
            None if c == '"' => return None,
            None => c,
        });
    }
    Some(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matchers_are_parsed_as_people_write_them() {
        let parse = |text: &str| MatcherSet::parse_filter(vec![text.to_owned()]).ok().map(|set| set.texts().join(" "));
        for (text, want) in [
            (" a = two words ", r#"a="two words""#),
            (r#"{a!="x,\"y", b=~\d+|z,}"#, r#"a!="x,\"y" b=~"\\d+|z""#),
            (r#""service.name"!~"é",b="#, r#"service.name!~"é" b="""#),
            (r#" "a!=b" = c"#, r#"a!=b="c""#),
            ("{}", ""),
            ("a=~x{1,2}", r#"a=~"x{1,2}""#),
        ] {
            assert_eq!(parse(text).as_deref(), Some(want));
        }
        for text in ["a", "=b", "a!b", "a=\"b", "a=b\"c", "a=~(", "a=~.{99999}", &"a=~b,".repeat(9), "{a=b", "a=\""] {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}
