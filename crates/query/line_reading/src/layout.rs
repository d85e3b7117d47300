//! Layouts such as `<*>Completed <status> <*> in <duration>`, for values that only their place identifies.
//!
//! Matching never backtracks: its time is linear, and most lines fail within a few bytes.

use crate::field_role::{FieldRole, KnownField, NO_STATUS, is_status};
use memchr::memmem::Finder;

pub struct LineLayout {
    prefix: &'static str,
    steps: Vec<LayoutStep>,
    /// The text after the last placeholder, with which a line must end.
    suffix: &'static str,
    /// No shorter line matches.
    min_bytes: usize,
    /// Whether it finds more than the status. Otherwise a line whose status is known need not be tried.
    pub has_details: bool,
}

enum LayoutStep {
    /// Any text, up to the end of a literal.
    Skip(Box<Finder<'static>>),
    /// A text without spaces and quotes, and the literal after it.
    Word(Option<FieldRole>, &'static str),
    /// Any text up to the `count`th delimiter, with which the literal begins.
    Columns { role: Option<FieldRole>, delimiter: u8, count: usize, literal: &'static str },
    /// So many bytes, and the literal after them. This rules out most lines by one comparison.
    Fixed(usize, &'static str),
}

impl LayoutStep {
    fn parse(name: &str, literal: &'static str, has_tabs: bool) -> Option<LayoutStep> {
        if name == "*" {
            return Some(LayoutStep::Skip(Box::new(Finder::new(literal))));
        }
        if let Ok(len) = name.parse() {
            return Some(LayoutStep::Fixed(len, literal));
        }

        let count = name.split('+').count();
        let role = if name == "_" { None } else { Some(FieldRole::parse(name.split('+').next()?)?) };
        // A path can have quotes.
        if has_tabs || count > 1 || name == "path" {
            return Some(LayoutStep::Columns { role, delimiter: if has_tabs { b'\t' } else { b' ' }, count, literal });
        }
        Some(LayoutStep::Word(role, literal))
    }
}

impl LineLayout {
    pub fn parse(text: &'static str) -> Option<LineLayout> {
        let mut parts = text.split('<');
        let prefix = parts.next()?;
        let mut layout =
            LineLayout { prefix, steps: Vec::new(), suffix: "", min_bytes: prefix.len(), has_details: false };
        for part in parts {
            let (name, literal) = part.split_once('>')?;
            layout.suffix = literal;
            layout.has_details |= !matches!(name, "*" | "_" | "status");
            layout.min_bytes += literal.len() + usize::from(name == "status");
            layout.steps.push(LayoutStep::parse(name, literal, text.contains('\t'))?);
        }
        Some(layout)
    }

    #[inline(always)]
    pub fn matches(&self, line: &str) -> bool {
        if line.len() < self.min_bytes {
            return false;
        }
        let has_suffix = self.suffix.bytes().rev().zip(line.bytes().rev()).all(|(a, b)| a == b);
        let ends_with_word = matches!(self.steps.last(), Some(LayoutStep::Word(_, "")));
        has_suffix && !(ends_with_word && line.ends_with('"')) && self.read(line, |_, _| {}).is_some()
    }

    /// The place and the value of one byte that each matching line has, if the layout begins with a fixed part.
    fn fixed_byte(&self) -> Option<(usize, u8)> {
        match (self.prefix.bytes().next(), self.steps.first()) {
            (Some(first), _) => Some((0, first)),
            (None, Some(LayoutStep::Fixed(len, literal))) => Some((*len, literal.bytes().next()?)),
            _ => None,
        }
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
                    add_checked(*role, word, &mut add)?;
                    strip_literal(after, literal)?
                }
                LayoutStep::Columns { role, delimiter, count, literal } => {
                    let end = memchr::memchr_iter(*delimiter, rest.as_bytes()).nth(count - 1);
                    let (text, after) = rest.split_at(end.unwrap_or(rest.len()));
                    add_checked(*role, text, &mut add)?;
                    strip_literal(after, literal)?
                }
                LayoutStep::Fixed(len, literal) => strip_literal(rest.get(*len..)?, literal)?,
            };
        }
        Some(())
    }
}

/// Layouts that are tried on every line. Each begins with a fixed part, so one byte rules it out for most lines.
pub struct AnchoredLayouts(Vec<((usize, u8), LineLayout)>);

impl AnchoredLayouts {
    pub fn new(layouts: Vec<LineLayout>) -> Option<AnchoredLayouts> {
        let anchored = layouts.into_iter().map(|layout| Some((layout.fixed_byte()?, layout)));
        anchored.collect::<Option<_>>().map(AnchoredLayouts)
    }

    #[inline]
    pub fn find(&self, line: &str) -> Option<&LineLayout> {
        for ((at, byte), layout) in &self.0 {
            if line.as_bytes().get(*at) == Some(byte) && layout.matches(line) {
                return Some(layout);
            }
        }
        None
    }
}

/// Returns `None` if the place of the status has neither a status nor a sign for none.
#[inline]
fn add_checked<'l>(role: Option<FieldRole>, value: &'l str, add: &mut impl FnMut(FieldRole, &'l str)) -> Option<()> {
    let Some(role) = role else { return Some(()) };
    if role.field == KnownField::Status && !is_status(value) && !matches!(value, NO_STATUS | "-") {
        return None;
    }
    add(role, value);
    Some(())
}

/// Like `str::strip_prefix`, whose call of `memcmp` takes longer than comparing a byte or two.
#[inline]
fn strip_literal<'t>(text: &'t str, literal: &str) -> Option<&'t str> {
    text.get(literal.len()..).filter(|_| text.bytes().zip(literal.bytes()).all(|(a, b)| a == b))
}
