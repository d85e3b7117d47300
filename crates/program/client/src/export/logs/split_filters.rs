//! Builds pairs of opposite filters, each of which keeps some of the given lines or streams.

use logql::ast::{LineFilterExpr, LineMatch, LineOp};
use model::{Labels, MatchOp, Matcher};
use regex::Regex;
use std::collections::BTreeSet;

/// Each filter removes lines, unless the server ignores it.
pub const MAX_FILTERS: usize = 200;
/// A pattern repeats this many characters before the first difference, if that is enough. Proxies refuse long URLs.
const CONTEXT_CHARS: [usize; 3] = [16, 128, usize::MAX];

/// Returns `None` if all texts are equal.
pub fn split_by_text(texts: &[&str]) -> Option<[LineFilterExpr; 2]> {
    let pattern = split_pattern(texts)?;
    let filter = |op| LineFilterExpr { op, alternatives: vec![LineMatch::Text(pattern.clone())] };
    Some([filter(LineOp::Matches), filter(LineOp::NotMatches)])
}

/// Returns `None` if all sets are equal.
pub fn split_by_label(sets: &[Labels]) -> Option<[Matcher; 2]> {
    let names: BTreeSet<&str> = sets.iter().flatten().map(|(name, _)| name).collect();
    for name in names {
        let values: Vec<&str> = sets.iter().map(|labels| labels.value(name)).collect();
        if let Some(pattern) = split_pattern(&values) {
            let matcher = |op| Matcher::new(name, op, format!("(?s).*{pattern}.*")).ok();
            return Some([matcher(MatchOp::Regex)?, matcher(MatchOp::NotRegex)?]);
        }
    }
    None
}

/// Returns a regular expression that is found in some of the texts, but not in all.
fn split_pattern(texts: &[&str]) -> Option<String> {
    let common = texts.iter().copied().reduce(common_prefix)?;

    // The character after the common prefix; `None` where a text ends.
    let mut next: Vec<Option<char>> = texts.iter().map(|text| text[common.len()..].chars().next()).collect();
    next.sort_unstable();
    let lower = &next[..next.partition_point(|character| Some(character) < next.last())];
    let ending = match lower.get((next.len() - 1) / 2).or(lower.last())? {
        Some(median) => format!(r"[\x{{0}}-\x{{{:x}}}]", u32::from(*median)),
        None => "$".to_owned(),
    };

    for chars in CONTEXT_CHARS {
        let pattern = match common.char_indices().nth_back(chars) {
            Some((start, _)) => format!("{}{ending}", escape_text(&common[start..])),
            None => format!("^{}{ending}", escape_text(common)),
        };
        let regex = Regex::new(&pattern).ok()?;
        if !texts.iter().all(|text| regex.is_match(text)) {
            return Some(pattern);
        }
    }
    None
}

fn common_prefix<'t>(a: &'t str, b: &str) -> &'t str {
    let bytes = a.chars().zip(b.chars()).take_while(|(a, b)| a == b).map(|(a, _)| a.len_utf8()).sum();
    &a[..bytes]
}

/// Escapes a text for the regular expressions of both Go and Rust.
pub fn escape_text(text: &str) -> String {
    let is_plain = |c: &char| c.is_alphanumeric() || " _-/:=,".contains(*c);
    text.chars().map(|c| if is_plain(&c) { c.to_string() } else { format!(r"\x{{{:x}}}", u32::from(c)) }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use logql::CompiledLineFilter;

    #[test]
    fn texts_and_labels_are_divided() {
        let long = ["1", "2", "3"].map(|end| "x".repeat(9000) + end);
        let repeating = ["1", "2"].map(|end| format!("{0}1{0}{end}", "x".repeat(20)));
        for (texts, want) in [
            (&["a", "b"][..], Some([1, 1])),
            (&["", "b"], Some([1, 1])),
            (&["a", "a", "a", "b"], Some([3, 1])),
            (&["a", "b", "b", "b"], Some([1, 3])),
            (&["GET /[1]", "GET /[2]", "GET /[3]", "GET /[4]"], Some([2, 2])),
            (&["{\"a\\\n.*é1", "{\"a\\\n.*é2", "{\"a\\\n.*é"], Some([1, 2])),
            (&[&long[0], &long[1], &long[2]], Some([2, 1])),
            (&[&repeating[0], &repeating[1]], Some([1, 1])),
            (&["same", "same"], None),
            (&["", ""], None),
            (&[], None),
        ] {
            let count_lines = |filter| {
                let filter = CompiledLineFilter::new(&filter).expect("an expression");
                texts.iter().filter(|text| filter.keeps(text)).count()
            };
            assert_eq!(split_by_text(texts).map(|filters| filters.map(count_lines)), want, "{texts:?}");

            let sets = Vec::from_iter(texts.iter().map(|text| Labels::from_pairs([("app", "web"), ("pod", text)])));
            let count_sets = |matcher: Matcher| texts.iter().filter(|text| matcher.matches(text)).count();
            assert_eq!(split_by_label(&sets).map(|matchers| matchers.map(count_sets)), want, "{texts:?}");
            assert!(split_pattern(texts).unwrap_or_default().len() < 100);
        }
    }
}
