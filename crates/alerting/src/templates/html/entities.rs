//! Character references of HTML.

use super::split_while;
use std::fmt::Write;

/// The named references that can change the context in a script, a style or a URL.
const NAMED_REFERENCES: [(&str, char); 10] = [
    ("amp;", '&'),
    ("apos;", '\''),
    ("bsol;", '\\'),
    ("grave;", '`'),
    ("gt;", '>'),
    ("lt;", '<'),
    ("num;", '#'),
    ("quest;", '?'),
    ("quot;", '"'),
    ("sol;", '/'),
];

/// How much of a text becomes references.
#[derive(Clone, Copy, Default)]
pub(super) struct EntityRules {
    /// The text is HTML already, so its references stay.
    pub keeps_references: bool,
    /// The text goes into an attribute without quotes.
    pub is_unquoted: bool,
}

impl EntityRules {
    pub fn escape(self, text: &str) -> String {
        let mut out = String::with_capacity(text.len());
        for c in text.chars() {
            // Writing to a string cannot fail.
            let _ = match c {
                '&' if !self.keeps_references => out.write_str("&amp;"),
                '<' => out.write_str("&lt;"),
                '>' => out.write_str("&gt;"),
                // `+` begins a sequence in UTF-7, which a reader may mistake the page for.
                '"' | '\'' | '+' => write!(out, "&#{};", u32::from(c)),
                '\t'..='\r' | ' ' | '=' | '`' if self.is_unquoted => write!(out, "&#{};", u32::from(c)),
                '\0' if self.is_unquoted => out.write_str("&#xfffd;"),
                '\0' => out.write_char(char::REPLACEMENT_CHARACTER),
                '\u{fdd0}'..='\u{fdef}' | '\u{fff0}'..='\u{ffff}' if self.is_unquoted => {
                    write!(out, "&#x{:x};", u32::from(c))
                }
                _ => out.write_char(c),
            };
        }
        out
    }
}

/// Escapes a text for the content of an HTML element.
pub fn escape_html_text(text: &str) -> String {
    EntityRules::default().escape(text)
}

/// Replaces numeric references, and those of [`NAMED_REFERENCES`].
pub(super) fn decode_references(text: &str) -> String {
    let mut pieces = text.split('&');
    let mut out = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let (c, rest) = split_reference(piece).unwrap_or(('&', piece));
        out.push(c);
        out.push_str(rest);
    }
    out
}

/// `text` follows an ampersand.
fn split_reference(text: &str) -> Option<(char, &str)> {
    let Some(number) = text.strip_prefix('#') else {
        return NAMED_REFERENCES.iter().find_map(|(name, c)| Some((*c, text.strip_prefix(name)?)));
    };
    let (radix, number) = number.strip_prefix(['x', 'X']).map_or((10, number), |digits| (16, digits));
    let (digits, rest) = split_while(number, |c| c.is_digit(radix));
    let c = char::from_u32(u32::from_str_radix(digits, radix).ok()?)?;
    Some((c, rest.strip_prefix(';').unwrap_or(rest)))
}

/// Returns the text between the tags of trusted HTML. It must still be escaped.
pub(super) fn strip_tags(html: &str) -> String {
    let mut out = String::new();
    let mut rest = html;
    while let Some((text, after)) = rest.split_once('<') {
        out.push_str(text);
        rest = if let Some(comment) = after.strip_prefix("!--") {
            comment.split_once("-->").map_or("", |(_, rest)| rest)
        } else if starts_tag(after) {
            skip_tag(after)
        } else {
            out.push('<');
            after
        };
    }
    out + rest
}

/// Whether a `<` before `text` begins a start tag or an end tag.
pub(super) fn starts_tag(text: &str) -> bool {
    text.strip_prefix('/').unwrap_or(text).starts_with(|c: char| c.is_ascii_alphabetic())
}

fn skip_tag(text: &str) -> &str {
    let mut quote = None;
    let is_end = |c: char| {
        match quote {
            None if matches!(c, '"' | '\'') => quote = Some(c),
            Some(open) if open == c => quote = None,
            _ => {}
        }
        quote.is_none() && c == '>'
    };
    text.split_once(is_end).map_or("", |(_, rest)| rest)
}
