//! Regular expressions of matchers. Simple ones are reduced to text sets, prefixes, suffixes or substrings; only the
//! others need an automaton.

use regex::Regex;
use regex_syntax::hir::{Class, Hir, HirKind};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// Maximum size of a compiled regular expression in bytes; larger ones are rejected.
const MAX_REGEX_BYTES: usize = 4 << 20;
/// Maximum number of texts that a pattern is expanded to.
const MAX_TEXTS: usize = 4096;
/// Maximum total length of these texts in bytes.
const MAX_TEXT_BYTES: usize = 256 << 10;
/// Bounds of the cache of compiled expressions.
const MAX_CACHED_REGEXES: usize = 256;
const MAX_CACHED_REGEX_BYTES: usize = 64 << 10;
const MAX_CACHED_PATTERN_BYTES: usize = 256;

/// A pattern anchored at both ends; `.` matches newlines.
#[derive(Debug, Clone)]
pub enum MatcherPattern {
    Anything,
    NotEmpty,
    /// Exactly these texts, sorted and unique.
    OneOf(Box<[String]>),
    /// Any value that starts with this text.
    Prefix(String),
    Suffix(String),
    Contains(String),
    /// Any other expression. Every match starts with `prefix`.
    Automaton {
        prefix: String,
        regex: Regex,
    },
}

impl MatcherPattern {
    pub fn new(text: &str) -> Result<MatcherPattern, regex::Error> {
        let parsed = regex_syntax::ParserBuilder::new().dot_matches_new_line(true).build().parse(text);
        // Some expressions are valid only inside the anchors, so a parse error is not final here.
        if let Ok(hir) = &parsed
            && let Some(simple) = simplify(hir)
        {
            return Ok(simple);
        }
        let regex = compile_anchored(text)?;
        let prefix = parsed.map(|hir| literal_prefix(&hir)).unwrap_or_default();
        Ok(MatcherPattern::Automaton { prefix, regex })
    }

    pub fn matches(&self, value: &str) -> bool {
        match self {
            MatcherPattern::Anything => true,
            MatcherPattern::NotEmpty => !value.is_empty(),
            MatcherPattern::OneOf(texts) => texts.binary_search_by(|text| text.as_str().cmp(value)).is_ok(),
            MatcherPattern::Prefix(text) => value.starts_with(text.as_str()),
            MatcherPattern::Suffix(text) => value.ends_with(text.as_str()),
            MatcherPattern::Contains(text) => value.contains(text.as_str()),
            MatcherPattern::Automaton { prefix, regex } => value.starts_with(prefix.as_str()) && regex.is_match(value),
        }
    }

    /// The texts that match, sorted, if the pattern is a list of texts.
    pub fn texts(&self) -> Option<&[String]> {
        match self {
            MatcherPattern::OneOf(texts) => Some(texts),
            _ => None,
        }
    }
}

/// Rules and dashboards repeat their patterns, and compiling `5..` takes longer than the rest of a small query. Each
/// clone has its own search state, so the cached values do not grow.
fn compile_anchored(text: &str) -> Result<Regex, regex::Error> {
    static CACHE: Mutex<BTreeMap<String, Regex>> = Mutex::new(BTreeMap::new());
    let lock_cache = || CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(regex) = lock_cache().get(text) {
        return Ok(regex.clone());
    }
    let compile = |max_bytes| regex::RegexBuilder::new(&format!("^(?s:{text})$")).size_limit(max_bytes).build();
    let Some(Ok(regex)) = (text.len() <= MAX_CACHED_PATTERN_BYTES).then(|| compile(MAX_CACHED_REGEX_BYTES)) else {
        return compile(MAX_REGEX_BYTES);
    };
    let mut cache = lock_cache();
    if cache.len() == MAX_CACHED_REGEXES {
        cache.clear();
    }
    cache.insert(text.to_owned(), regex.clone());
    Ok(regex)
}

fn simplify(hir: &Hir) -> Option<MatcherPattern> {
    if let Some(mut texts) = expand_texts(hir) {
        texts.sort_unstable();
        texts.dedup();
        return Some(MatcherPattern::OneOf(texts.into()));
    }
    match wildcard_min_chars(hir) {
        Some(0) => return Some(MatcherPattern::Anything),
        Some(_) => return Some(MatcherPattern::NotEmpty),
        None => {}
    }
    let HirKind::Concat(parts) = strip_groups(hir).kind() else { return None };
    let literal = |hir: &Hir| match strip_groups(hir).kind() {
        HirKind::Literal(literal) => String::from_utf8(literal.0.to_vec()).ok(),
        _ => None,
    };
    match parts.as_slice() {
        [text, end] if wildcard_min_chars(end) == Some(0) => literal(text).map(MatcherPattern::Prefix),
        [start, text] if wildcard_min_chars(start) == Some(0) => literal(text).map(MatcherPattern::Suffix),
        [start, text, end] if wildcard_min_chars(start) == Some(0) && wildcard_min_chars(end) == Some(0) => {
            literal(text).map(MatcherPattern::Contains)
        }
        _ => None,
    }
}

/// Strips capture groups.
fn strip_groups(hir: &Hir) -> &Hir {
    match hir.kind() {
        HirKind::Capture(capture) => strip_groups(&capture.sub),
        _ => hir,
    }
}

/// For `.*` and `.+`: the minimum number of characters.
fn wildcard_min_chars(hir: &Hir) -> Option<u32> {
    let HirKind::Repetition(repetition) = strip_groups(hir).kind() else { return None };
    let HirKind::Class(Class::Unicode(class)) = strip_groups(&repetition.sub).kind() else { return None };
    let all = class.ranges().len() == 1 && class.ranges()[0].start() == '\0' && class.ranges()[0].end() == char::MAX;
    (all && repetition.max.is_none() && repetition.min <= 1).then_some(repetition.min)
}

/// Lists all texts that match, if there are few enough.
fn expand_texts(hir: &Hir) -> Option<Vec<String>> {
    let few = |texts: Vec<String>| {
        let bytes: usize = texts.iter().map(String::len).sum();
        (texts.len() <= MAX_TEXTS && bytes <= MAX_TEXT_BYTES).then_some(texts)
    };
    match hir.kind() {
        HirKind::Empty => Some(vec![String::new()]),
        HirKind::Literal(literal) => Some(vec![String::from_utf8(literal.0.to_vec()).ok()?]),
        HirKind::Capture(capture) => expand_texts(&capture.sub),
        HirKind::Class(Class::Unicode(class)) => {
            let count: usize = class.ranges().iter().map(|range| range.len()).sum();
            let chars = class.ranges().iter().flat_map(|range| range.start()..=range.end());
            (count <= MAX_TEXTS).then(|| chars.map(String::from).collect())
        }
        HirKind::Repetition(repetition) if repetition.min == 0 && repetition.max == Some(1) => {
            let mut all = expand_texts(&repetition.sub)?;
            all.push(String::new());
            few(all)
        }
        HirKind::Alternation(branches) => {
            let mut all = Vec::new();
            for branch in branches {
                all = few([all, expand_texts(branch)?].concat())?;
            }
            Some(all)
        }
        HirKind::Concat(parts) => {
            let mut all = vec![String::new()];
            for part in parts {
                let next = expand_texts(part)?;
                if all.len().saturating_mul(next.len()) > MAX_TEXTS {
                    return None;
                }
                all = few(all.iter().flat_map(|start| next.iter().map(move |end| format!("{start}{end}"))).collect())?;
            }
            Some(all)
        }
        _ => None,
    }
}

/// The literal text that every match starts with; may be empty.
fn literal_prefix(hir: &Hir) -> String {
    match hir.kind() {
        HirKind::Literal(literal) => String::from_utf8(literal.0.to_vec()).unwrap_or_default(),
        HirKind::Capture(capture) => literal_prefix(&capture.sub),
        HirKind::Concat(parts) => parts.first().map(literal_prefix).unwrap_or_default(),
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn simple_patterns_need_no_automaton() {
        let kind = |text: &str| match MatcherPattern::new(text).expect("a valid pattern") {
            MatcherPattern::Anything => "anything".to_owned(),
            MatcherPattern::NotEmpty => "not empty".to_owned(),
            MatcherPattern::OneOf(texts) => texts.join(","),
            MatcherPattern::Prefix(text) => format!("{text}…"),
            MatcherPattern::Suffix(text) => format!("…{text}"),
            MatcherPattern::Contains(text) => format!("…{text}…"),
            MatcherPattern::Automaton { prefix, .. } => format!("automaton after {prefix:?}"),
        };
        for (text, want) in [
            (".*", "anything"),
            ("(.+)", "not empty"),
            ("", ""),
            ("a", "a"),
            ("b|a|", ",a,b"),
            ("(?:foo|bar)-[12]", "bar-1,bar-2,foo-1,foo-2"),
            ("(?i)ab", "AB,Ab,aB,ab"),
            ("https?", "http,https"),
            ("api-.*", "api-…"),
            (".*-db", "…-db"),
            (".*5.*", "…5…"),
            ("5..", "automaton after \"5\""),
            ("a+", "automaton after \"\""),
            ("\\d+", "automaton after \"\""),
        ] {
            assert_eq!(kind(text), want, "{text:?}");
        }
    }

    proptest! {
        #[test]
        fn agrees_with_the_automaton(
            pattern in "(\\.\\*|\\.\\+)?(a|b|ab|[ab]|\\(a\\|b\\)|a\\?|b\\|a|\\(b\\)|a\\+|\\.|\\(\\?i:a\\)|a\\{2\\}|\\^|\\$){0,4}(\\.\\*|\\.\\+)?",
            value in "[abA\n]{0,5}",
        ) {
            let regex = Regex::new(&format!("^(?s:{pattern})$"));
            prop_assume!(regex.is_ok());
            let found = MatcherPattern::new(&pattern).expect("valid").matches(&value);
            prop_assert_eq!(found, regex.expect("valid").is_match(&value), "{} on {:?}", pattern, value);
        }
    }
}
