//! The stage `decolorize`. It removes what Loki's removes, which differs from `encoding::colors` for rare sequences.

use crate::ast::{LineFilterExpr, LineMatch, LineOp};
use crate::line_filter::CompiledLineFilter;
use model::{GoRegex, RegexBudget, RegexReplacement};

const ANSI_ESCAPES: &str = concat!(
    r"[\x{1b}\x{9b}][\[\]()#;?]*",
    r"(?:(?:(?:[a-zA-Z\d]*(?:;[a-zA-Z\d]*)*)?\x07)|(?:(?:\d{1,4}(?:;\d{0,4})*)?[\dA-PRZcf-ntqry=><~]))"
);
const MAX_PARAMETER_DIGITS: usize = 4;

#[derive(Debug)]
pub(crate) struct Decolorizer {
    escapes: GoRegex,
    /// Matches the lines in which a sequence begins.
    pub starts: CompiledLineFilter,
}

impl Decolorizer {
    pub(crate) fn new(regexes: &mut RegexBudget) -> Result<Decolorizer, String> {
        let alternatives = ["\u{1b}", "\u{9b}"].map(|start| LineMatch::Text(start.to_owned())).into();
        let starts = CompiledLineFilter::new(&LineFilterExpr { op: LineOp::Contains, alternatives });
        let escapes = regexes.compile(ANSI_ESCAPES).map_err(|error| error.to_string())?;
        Ok(Decolorizer { escapes, starts: starts.map_err(|error| error.to_string())? })
    }

    /// Returns `None` if the line has no sequence.
    pub fn strip(&self, line: &str) -> Option<String> {
        if !self.starts.has_match(line) {
            return None;
        }
        strip_only_colors(line).or_else(|| self.strip_by_regex(line))
    }

    fn strip_by_regex(&self, line: &str) -> Option<String> {
        self.escapes.replace_all(line, RegexReplacement::Literal(""), usize::MAX).ok()
    }
}

/// Returns `None` unless all sequences are like `ESC[1;32m`, as they are in nearly all logs.
fn strip_only_colors(line: &str) -> Option<String> {
    let mut plain = String::with_capacity(line.len());
    let mut copied = 0;
    for start in memchr::memchr3_iter(0x1b, 0x9b, 0x07, line.as_bytes()) {
        let rest = line.as_bytes()[start..].strip_prefix(b"\x1b[")?;
        let parameters = &rest[..rest.iter().position(|byte| !matches!(byte, b'0'..=b'9' | b';'))?];
        if rest[parameters.len()] != b'm'
            || parameters.split(|byte| *byte == b';').any(|number| number.len() > MAX_PARAMETER_DIGITS)
        {
            return None;
        }
        plain.push_str(&line[copied..start]);
        copied = start + parameters.len() + "\x1b[m".len();
    }
    plain.push_str(&line[copied..]);
    Some(plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn colors_are_removed_as_by_the_regex(line in "(\x1b\\[[0-9;]{0,6}m|\x1b\\[[0-9;]{0,6}m|[am1 ]{1,3}|[\x1b\x07\u{9b}Л;])+") {
            let stage = Decolorizer::new(&mut RegexBudget::default()).expect("it compiles");
            for end in (0..=line.len()).filter(|end| line.is_char_boundary(*end)) {
                let line = &line[..end];
                proptest::prop_assert_eq!(stage.strip(line).or(Some(line.to_owned())), stage.strip_by_regex(line));
            }
        }
    }
}
