//! What the matches of a regular expression have in common, so that lines can be skipped without searching them.

use crate::search_profile::LETTER_VARIANTS;
use log_columns::ByteSet;
use model::go_regex::parse_go_regex;
use regex_syntax::hir::{Class, Hir, HirKind};

/// Shorter literals are in too many lines to be worth a search.
const MIN_LITERAL_BYTES: usize = 3;

/// Returns the longest literal that every match contains; `None` if none is known or it is too short.
pub(crate) fn required_literal(pattern: &str) -> Option<String> {
    fn longest(hir: &Hir) -> Option<&[u8]> {
        match hir.kind() {
            HirKind::Literal(literal) => Some(&literal.0),
            HirKind::Capture(capture) => longest(&capture.sub),
            HirKind::Repetition(repetition) if repetition.min > 0 => longest(&repetition.sub),
            HirKind::Concat(parts) => parts.iter().filter_map(longest).max_by_key(|text| text.len()),
            _ => None,
        }
    }
    let hir = parse_go_regex(pattern)?;
    let text = std::str::from_utf8(longest(&hir)?).ok()?;
    (text.len() >= MIN_LITERAL_BYTES).then(|| text.to_owned())
}

/// Whether an expression matches the empty text anywhere, and so every line.
pub(crate) fn matches_everything(pattern: &str) -> bool {
    parse_go_regex(pattern)
        .is_some_and(|hir| hir.properties().minimum_len() == Some(0) && hir.properties().look_set().is_empty())
}

pub(crate) fn bytes_of_class(class: &Class) -> ByteSet {
    let of_range = |first: u32, last: u32| (u128::MAX << first.min(127)) & (u128::MAX >> (127 - last.min(127)));
    ByteSet(match class {
        Class::Unicode(class) => {
            class.iter().fold(0, |set, range| set | of_range(range.start().into(), range.end().into()))
        }
        Class::Bytes(class) => {
            class.iter().fold(0, |set, range| set | of_range(range.start().into(), range.end().into()))
        }
    })
}

/// Returns the bytes that a match can consist of; `None` if a match depends on the text around it.
pub(crate) fn matched_bytes(pattern: &str) -> Option<ByteSet> {
    fn collect(hir: &Hir) -> Option<ByteSet> {
        match hir.kind() {
            HirKind::Look(_) => None,
            HirKind::Literal(literal) => Some(ByteSet::of(&literal.0)),
            HirKind::Class(class) => Some(bytes_of_class(class)),
            other => other.subs().iter().try_fold(ByteSet::default(), |all, part| Some(all.union(collect(part)?))),
        }
    }
    collect(&parse_go_regex(pattern)?)
}

#[derive(Debug, Clone, Default)]
pub(crate) struct RequiredLiteral {
    pub text: String,
    pub ignores_case: bool,
}

/// The literals that every match contains.
#[derive(Debug, Clone)]
pub(crate) enum RequiredLiterals {
    One(RequiredLiteral),
    All(Vec<RequiredLiterals>),
    Any(Vec<RequiredLiterals>),
}

impl RequiredLiterals {
    pub(crate) const NONE: RequiredLiterals = RequiredLiterals::All(Vec::new());

    pub(crate) fn of_text(text: &str, ignores_case: bool) -> RequiredLiterals {
        RequiredLiterals::One(RequiredLiteral { text: text.to_owned(), ignores_case })
    }

    pub(crate) fn of_regex(pattern: &str) -> RequiredLiterals {
        parse_go_regex(pattern).map_or(RequiredLiterals::NONE, |hir| RequiredLiterals::of_hir(&hir))
    }

    fn of_hir(hir: &Hir) -> RequiredLiterals {
        match hir.kind() {
            HirKind::Capture(capture) => RequiredLiterals::of_hir(&capture.sub),
            HirKind::Repetition(repetition) if repetition.min > 0 => RequiredLiterals::of_hir(&repetition.sub),
            HirKind::Alternation(parts) => RequiredLiterals::Any(parts.iter().map(RequiredLiterals::of_hir).collect()),
            HirKind::Concat(parts) => {
                let mut all = Vec::new();
                let mut run = RequiredLiteral::default();
                for part in parts {
                    if let Some(literal) = as_literal(part) {
                        run.text.push_str(&literal.text);
                        run.ignores_case |= literal.ignores_case;
                    } else {
                        all.extend([RequiredLiterals::One(std::mem::take(&mut run)), RequiredLiterals::of_hir(part)]);
                    }
                }
                all.push(RequiredLiterals::One(run));
                RequiredLiterals::All(all)
            }
            _ => as_literal(hir).map_or(RequiredLiterals::NONE, RequiredLiterals::One),
        }
    }

    /// Returns lists of up to `limit` literals. Every match has one of each list.
    pub(crate) fn all_alternatives(&self, limit: usize) -> Vec<Vec<RequiredLiteral>> {
        match self {
            RequiredLiterals::All(parts) => parts.iter().flat_map(|part| part.all_alternatives(limit)).collect(),
            RequiredLiterals::Any(parts) if parts.len() == 1 => parts[0].all_alternatives(limit),
            _ => Vec::from_iter(self.best_alternatives(limit)),
        }
    }

    /// Returns up to `limit` literals of which every match has one, such that the shortest is as long as possible.
    pub(crate) fn best_alternatives(&self, limit: usize) -> Option<Vec<RequiredLiteral>> {
        match self {
            RequiredLiterals::One(literal) if literal.ignores_case && !literal.text.is_ascii() => None,
            RequiredLiterals::One(literal) => (!literal.text.is_empty()).then(|| vec![literal.clone()]),
            RequiredLiterals::All(parts) => {
                let choices = parts.iter().filter_map(|part| part.best_alternatives(limit));
                choices.max_by_key(|literals| literals.iter().map(|literal| literal.text.len()).min())
            }
            RequiredLiterals::Any(parts) => {
                let all: Vec<_> = parts.iter().map(|part| part.best_alternatives(limit)).collect::<Option<_>>()?;
                Some(all.concat()).filter(|all| all.len() <= limit)
            }
        }
    }
}

/// A class of the cases of an ASCII letter is a literal too.
fn as_literal(hir: &Hir) -> Option<RequiredLiteral> {
    match hir.kind() {
        HirKind::Literal(literal) => {
            Some(RequiredLiteral { text: String::from_utf8(literal.0.to_vec()).ok()?, ignores_case: false })
        }
        HirKind::Class(Class::Unicode(class)) => {
            let letter =
                Some(class.ranges().first()?.start().to_ascii_lowercase()).filter(char::is_ascii_alphabetic)?;
            let is_letter =
                |other: char| other.to_ascii_lowercase() == letter || LETTER_VARIANTS.contains(&(letter, other));
            let is_literal = class.iter().flat_map(|range| range.start()..=range.end()).all(is_letter);
            is_literal.then(|| RequiredLiteral { text: letter.into(), ignores_case: true })
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn required_literals() {
        for (pattern, want) in [
            (r"numpy-1[0-9]\.[0-9]+", Some("numpy-1")),
            ("a|b", None),
            ("(?:abc)?xyz+", None),
            ("(?:abc)?x(yzz)+", Some("yzz")),
            ("(abc)+d", Some("abc")),
            ("(?i)abc", None),
            ("a.*bcd", Some("bcd")),
            (r"\Qa.b\E", Some("a.b")),
            ("", None),
            ("(", None),
        ] {
            assert_eq!(required_literal(pattern).as_deref(), want, "{pattern}");
        }
    }

    #[test]
    fn bytes_of_matches() {
        for (pattern, want) in [
            (r"py-1[0-2]\.x*", Some("-.012pxy")),
            ("(ab|c)+", Some("abc")),
            ("(?i)a", Some("Aa")),
            ("^a", None),
            (r"a\b", None),
        ] {
            let bytes = matched_bytes(pattern)
                .map(|bytes| (0..=127u8).filter(|b| bytes.contains(*b)).map(char::from).collect::<String>());
            assert_eq!(bytes.as_deref(), want, "{pattern}");
        }
        let has = |pattern: &str| matched_bytes(pattern).is_some_and(|bytes| bytes.contains("é".as_bytes()[0]));
        assert!(has("é") && has("[^a]") && has(".") && !has("a"));
    }
}
