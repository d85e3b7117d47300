//! Values in CSS.

use super::url::UrlPart;
use super::{PrintedValue, REJECTED, split_while};
use std::fmt::Write;

/// Old browsers run code for these words.
const CODE_WORDS: [&str; 2] = ["expression", "mozbinding"];

#[derive(Clone, Copy, Default)]
pub(super) enum StyleContext {
    #[default]
    Code,
    /// A string, or the content of `url(…)`. A string may be a URL too, as after `@import`.
    Quoted {
        end: char,
        is_url: bool,
        part: UrlPart,
        follows_backslash: bool,
    },
    BlockComment,
    LineComment,
}

impl StyleContext {
    /// Follows a literal text, and returns it without comments.
    pub fn read(&mut self, literal: &str) -> String {
        let mut kept = String::new();
        let mut rest = literal;
        while let Some(first) = rest.chars().next() {
            let was_comment = self.is_comment();
            let leaves_blank = matches!(self, StyleContext::BlockComment);
            let after = self.read_token(first, rest);
            if leaves_blank {
                kept.push(' ');
            } else if !was_comment && !self.is_comment() {
                kept.push_str(&rest[..rest.len() - after.len()]);
            }
            rest = after;
        }
        kept
    }

    pub fn escape(&mut self, value: &PrintedValue<'_>) -> String {
        match self {
            StyleContext::Code if is_harmless(&value.text) => value.text.clone(),
            StyleContext::Code => REJECTED.into(),
            StyleContext::Quoted { follows_backslash: pending @ true, .. } => {
                *pending = false;
                REJECTED.into()
            }
            StyleContext::Quoted { is_url, part, .. } if *is_url || *part == UrlPart::Query => part.escape(value),
            StyleContext::Quoted { part, .. } => escape_string(&part.filter(value)),
            StyleContext::BlockComment | StyleContext::LineComment => String::new(),
        }
    }

    fn is_comment(self) -> bool {
        matches!(self, StyleContext::BlockComment | StyleContext::LineComment)
    }

    /// `text` begins with `first`. Returns the rest.
    fn read_token<'t>(&mut self, first: char, text: &'t str) -> &'t str {
        let (character, after) = text.split_at(first.len_utf8());
        let (next, rest) = match self {
            StyleContext::Code => read_code(first, text),
            StyleContext::Quoted { end, follows_backslash: false, .. } if first == *end => (StyleContext::Code, after),
            StyleContext::Quoted { part, follows_backslash, .. } => {
                *follows_backslash = first == '\\' && !*follows_backslash;
                part.read(character);
                return after;
            }
            StyleContext::BlockComment => {
                text.split_once("*/").map_or((*self, ""), |(_, rest)| (StyleContext::Code, rest))
            }
            StyleContext::LineComment => {
                text.find(['\n', '\r', '\x0c']).map_or((*self, ""), |end| (StyleContext::Code, &text[end..]))
            }
        };
        *self = next;
        rest
    }
}

fn read_code(first: char, text: &str) -> (StyleContext, &str) {
    let quoted = |end, is_url| StyleContext::Quoted { end, is_url, part: UrlPart::Start, follows_backslash: false };
    let (word, after_word) = split_while(text, is_name_char);
    if word.eq_ignore_ascii_case("url")
        && let Some(url) = after_word.trim_ascii_start().strip_prefix('(').map(str::trim_ascii_start)
    {
        return match url.chars().next() {
            Some(quote @ ('"' | '\'')) => (quoted(quote, true), &url[1..]),
            _ => (quoted(')', true), url),
        };
    }
    match first {
        '/' if text.starts_with("/*") => (StyleContext::BlockComment, &text[2..]),
        '/' if text.starts_with("//") => (StyleContext::LineComment, &text[2..]),
        '"' | '\'' => (quoted(first, false), &text[1..]),
        _ if word.is_empty() => (StyleContext::Code, &text[first.len_utf8()..]),
        _ => (StyleContext::Code, after_word),
    }
}

fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '-' | '_') || !c.is_ascii()
}

/// Whether a text is only colors, sizes, names and the like, and so stays within its declaration.
fn is_harmless(text: &str) -> bool {
    let letters: String = text.chars().filter(|c| c.is_ascii() && is_name_char(*c)).collect();
    let letters = letters.to_ascii_lowercase();
    !text.contains(|c| "\0\"'()/;@[\\]`{}<>".contains(c))
        && !text.contains("--")
        // It would begin a comment after a slash.
        && !text.starts_with('*')
        && !CODE_WORDS.iter().any(|word| letters.contains(word))
}

fn escape_string(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        if c == '\\' {
            out.push_str(r"\\");
        } else if "\0\t\n\x0c\r\"&'()+/:;<>{}".contains(c) {
            // A blank ends the number where the next character could continue it.
            let needs_end = chars.peek().is_none_or(|next| next.is_ascii_hexdigit() || next.is_ascii_whitespace());
            // Writing to a string cannot fail.
            let _ = write!(out, "\\{:x}{}", u32::from(c), if needs_end { " " } else { "" });
        } else {
            out.push(c);
        }
    }
    out
}
