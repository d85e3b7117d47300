//! Patterns such as `<ip> - <_> "<method>`: literals with captures between them.

use crate::error::LogqlParseError;

/// A parsed pattern. Two captures are never adjacent.
#[derive(Debug, Clone, PartialEq)]
pub struct CapturePattern {
    parts: Vec<PatternPart>,
}

#[derive(Debug, Clone, PartialEq)]
enum PatternPart {
    Literal(String),
    /// The name of the capture; `None` for `<_>`.
    Capture(Option<String>),
}

impl CapturePattern {
    /// Parses the expression of the `pattern` stage.
    pub fn parse(text: &str) -> Result<CapturePattern, LogqlParseError> {
        CapturePattern::for_parser(text).map_err(LogqlParseError::without_position)
    }

    pub(crate) fn for_parser(text: &str) -> Result<CapturePattern, String> {
        if text.is_empty() {
            return Err(
                "parse error at line 1, col 1: syntax error: unexpected $end, expecting IDENTIFIER or LITERAL".into()
            );
        }
        let pattern = CapturePattern::parse_parts(text)?;
        let names: Vec<&String> = pattern.capture_names().collect();
        if names.is_empty() {
            return Err("at least one capture is required".into());
        }
        for (at, name) in names.iter().enumerate() {
            if names[..at].contains(name) {
                return Err(format!("duplicate capture name ({name}): invalid expression"));
            }
        }
        Ok(pattern)
    }

    /// Parses the expression of a line filter, which has no named captures.
    pub(crate) fn for_filter(text: &str) -> Result<CapturePattern, String> {
        let pattern = CapturePattern::parse_parts(text)?;
        if let Some(name) = pattern.capture_names().next() {
            return Err(format!("named captures are not allowed: found '<{name}>'"));
        }
        Ok(pattern)
    }

    fn capture_names(&self) -> impl Iterator<Item = &String> {
        self.parts.iter().filter_map(|part| match part {
            PatternPart::Capture(name) => name.as_ref(),
            PatternPart::Literal(_) => None,
        })
    }

    fn parse_parts(text: &str) -> Result<CapturePattern, String> {
        let mut parts: Vec<PatternPart> = Vec::new();
        let mut rest = text;
        while !rest.is_empty() {
            if let Some(name) = capture_name(rest) {
                if let Some(PatternPart::Capture(before)) = parts.last() {
                    let before = before.as_deref().unwrap_or("_");
                    return Err(format!("found consecutive capture '<{before}><{name}>': invalid expression"));
                }
                parts.push(PatternPart::Capture((name != "_").then(|| name.to_owned())));
                rest = &rest[name.len() + 2..];
                continue;
            }
            let end = rest.char_indices().skip(1).find(|(at, _)| capture_name(&rest[*at..]).is_some());
            let (literal, after) = rest.split_at(end.map_or(rest.len(), |(at, _)| at));
            parts.push(PatternPart::Literal(literal.to_owned()));
            rest = after;
        }
        Ok(CapturePattern { parts })
    }

    /// Calls `found` with the name and value of each named capture. If the line ends early, the capture at its end
    /// gets the rest of the line.
    pub fn captures<'s, 'l>(&'s self, line: &'l str, mut found: impl FnMut(&'s str, &'l str)) {
        let Some(mut rest) = line.strip_prefix(self.prefix()) else { return };
        for (name, delimiter) in self.delimited_captures() {
            let split = delimiter.and_then(|literal| split_at_literal(rest, literal));
            name.into_iter().for_each(|name| found(name, split.map_or(rest, |(value, _)| value)));
            let Some((_, tail)) = split else { return };
            rest = tail;
        }
    }

    pub(crate) fn literals(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(PatternPart::literal)
    }

    /// The literal before the first capture.
    pub(crate) fn prefix(&self) -> &str {
        self.parts.first().and_then(PatternPart::literal).unwrap_or_default()
    }

    /// The name of each capture, and the literal after it.
    pub(crate) fn delimited_captures(&self) -> impl Iterator<Item = (Option<&str>, Option<&str>)> {
        self.parts.iter().enumerate().filter_map(|(at, part)| match part {
            PatternPart::Capture(name) => {
                Some((name.as_deref(), self.parts.get(at + 1).and_then(PatternPart::literal)))
            }
            PatternPart::Literal(_) => None,
        })
    }

    /// The names of the captures whose values may be a part of a longer word, number or UUID of the line.
    pub(crate) fn undelimited_names(&self) -> impl Iterator<Item = &str> {
        let is_delimiter = |byte: u8| byte.is_ascii() && !byte.is_ascii_alphanumeric() && !matches!(byte, b'.' | b'-');
        self.parts.iter().enumerate().filter_map(move |(at, part)| {
            let PatternPart::Capture(Some(name)) = part else { return None };
            let before = self.parts[..at].last().and_then(PatternPart::literal).and_then(|text| text.bytes().last());
            let after = self.parts.get(at + 1).and_then(PatternPart::literal).and_then(|text| text.bytes().next());
            if before.into_iter().chain(after).all(is_delimiter) { None } else { Some(name.as_str()) }
        })
    }

    /// Returns whether the pattern matches the line up to its end, with at least one character for each capture. A
    /// leading literal may match anywhere in the line.
    pub(crate) fn matches_line(&self, line: &str) -> bool {
        let mut rest = line;
        let mut parts = self.parts.as_slice();
        if let [PatternPart::Literal(literal), after @ ..] = parts {
            let Some(at) = rest.find(literal.as_str()) else { return false };
            (rest, parts) = (&rest[at + literal.len()..], after);
        }
        while let [PatternPart::Capture(_), after @ ..] = parts {
            let [PatternPart::Literal(literal), after @ ..] = after else {
                return !rest.is_empty();
            };
            let Some(at) = rest.find(literal.as_str()).filter(|at| *at > 0) else { return false };
            (rest, parts) = (&rest[at + literal.len()..], after);
        }
        rest.is_empty()
    }
}

impl PatternPart {
    fn literal(&self) -> Option<&str> {
        if let PatternPart::Literal(text) = self { Some(text) } else { None }
    }
}

/// Preparing a search would take longer than finding a short literal, which is mostly a few bytes away.
fn split_at_literal<'l>(text: &'l str, literal: &str) -> Option<(&'l str, &'l str)> {
    const MAX_SHORT_BYTES: usize = 16;
    if literal.len() > MAX_SHORT_BYTES {
        return text.split_once(literal);
    }
    let mut starts = memchr::memchr_iter(*literal.as_bytes().first()?, text.as_bytes());
    starts.find_map(|start| Some((&text[..start], text[start..].strip_prefix(literal)?)))
}

/// Whether a pattern would take a part of the text for a capture. Patterns have no escapes.
pub(crate) fn has_capture(text: &str) -> bool {
    text.match_indices('<').any(|(at, _)| capture_name(&text[at..]).is_some())
}

/// Returns the name of a capture at the start of `text`.
fn capture_name(text: &str) -> Option<&str> {
    let inner = text.strip_prefix('<')?;
    let end = inner.find(|c: char| c != '_' && !c.is_ascii_alphanumeric())?;
    let (name, rest) = inner.split_at(end);
    let starts = name.starts_with(|c: char| c == '_' || c.is_ascii_alphabetic());
    (starts && rest.starts_with('>')).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(pattern: &str, line: &str, want: &[(&str, &str)]) {
        let mut got = Vec::new();
        CapturePattern::for_parser(pattern)
            .expect(pattern)
            .captures(line, |name, value| got.push((name.to_owned(), value)));
        let got: Vec<(&str, &str)> = got.iter().map(|(n, v)| (n.as_str(), *v)).collect();
        assert_eq!(got, want, "{pattern} on {line:?}");
    }

    #[test]
    fn captures() {
        check("<m> <p> <_>", "GET /x HTTP/1.1", &[("m", "GET"), ("p", "/x")]);
        check("a=<a>,", "a=1,b=2", &[("a", "1")]);
        check("a=<a>,b=<b>", "a=1", &[("a", "1")]);
        check("x <a>", "y 1", &[]);
        check("<_>é<a>", "1é2", &[("a", "2")]);
    }

    #[test]
    fn filters_match_the_whole_line() {
        for (pattern, line, want) in [
            ("a<_>c", "abc", true),
            ("a<_>c", "ac", false),
            ("a<_>", "abc", true),
            ("b<_>", "abc", true),
            ("b", "ab", true),
            ("<_>b", "abc", false),
            ("", "", true),
            ("", "a", false),
        ] {
            assert_eq!(
                CapturePattern::for_filter(pattern).expect(pattern).matches_line(line),
                want,
                "{pattern} on {line}"
            );
        }
    }

    #[test]
    fn invalid_patterns() {
        for text in ["", "abc", "<_>", "<a><b>", "<a> <a>", "<1>", "<"] {
            assert!(CapturePattern::for_parser(text).is_err(), "{text}");
        }
        assert!(CapturePattern::for_filter("<a>").is_err());
    }
}
