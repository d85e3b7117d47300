//! Layouts such as `<*>Completed <status> <*> in <duration>`, for values that only their place identifies.
//!
//! Matching never backtracks: its time is linear, and most lines fail within a few bytes.

use crate::field_role::{FieldRole, KnownField, is_status};
use memchr::memmem::Finder;

pub struct LineLayout {
    prefix: &'static str,
    steps: Vec<LayoutStep>,
    /// The text after the last placeholder, with which a line must end.
    suffix: &'static str,
}

enum LayoutStep {
    /// Any text, up to the end of a literal.
    Skip(Box<Finder<'static>>),
    /// A text without spaces and quotes, and the literal after it.
    Word(Option<FieldRole>, &'static str),
}

impl LineLayout {
    pub fn parse(text: &'static str) -> Option<LineLayout> {
        let mut parts = text.split('<');
        let mut layout = LineLayout { prefix: parts.next()?, steps: Vec::new(), suffix: "" };
        for part in parts {
            let (name, literal) = part.split_once('>')?;
            layout.suffix = literal;
            layout.steps.push(match name {
                "*" => LayoutStep::Skip(Box::new(Finder::new(literal))),
                "_" => LayoutStep::Word(None, literal),
                _ => LayoutStep::Word(Some(FieldRole::parse(name)?), literal),
            });
        }
        Some(layout)
    }

    #[inline(always)]
    pub fn matches(&self, line: &str) -> bool {
        let has_suffix = self.suffix.bytes().rev().zip(line.bytes().rev()).all(|(a, b)| a == b);
        let ends_with_word = matches!(self.steps.last(), Some(LayoutStep::Word(_, "")));
        has_suffix && !(ends_with_word && line.ends_with('"')) && self.read(line, |_, _| {}).is_some()
    }

    /// Passes the values of a line to `add`, as far as it matches.
    #[inline]
    pub fn read<'l>(&self, line: &'l str, mut add: impl FnMut(FieldRole, &'l str)) -> Option<()> {
        let mut rest = strip_literal(line, self.prefix)?;
        for step in &self.steps {
            rest = match step {
                LayoutStep::Skip(literal) => &rest[literal.find(rest.as_bytes())? + literal.needle().len()..],
                LayoutStep::Word(role, literal) => {
                    let stop = literal.bytes().next().unwrap_or(b' ');
                    let end = rest.bytes().position(|byte| byte == stop || matches!(byte, b' ' | b'"'));
                    let (word, after) = rest.split_at(end.unwrap_or(rest.len()));
                    match role {
                        Some(role) if role.field == KnownField::Status && !is_status(word) => return None,
                        Some(role) => add(*role, word),
                        None => {}
                    }
                    strip_literal(after, literal)?
                }
            };
        }
        Some(())
    }
}

/// Like `str::strip_prefix`, whose call of `memcmp` takes longer than comparing a byte or two.
#[inline]
fn strip_literal<'t>(text: &'t str, literal: &str) -> Option<&'t str> {
    text.get(literal.len()..).filter(|_| text.bytes().zip(literal.bytes()).all(|(a, b)| a == b))
}
