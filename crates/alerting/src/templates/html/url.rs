//! Values in URLs.

use super::{PrintedValue, REJECTED, split_while};
use go_template::TrustedContent;

/// The schemes that a value may have without `safeUrl`.
const SAFE_SCHEMES: [&str; 3] = ["http", "https", "mailto"];
/// The schemes that run code. A value must not be a part of one either.
const CODE_SCHEMES: [&str; 3] = ["data", "javascript", "vbscript"];
const MAX_SCHEME_BYTES: usize = 16;
/// RFC 3986's reserved characters, except `'`, `(` and `)`, which end attributes and URLs in styles.
const DELIMITERS: &[u8] = b"!#$&*+,/:;=?@[]";

/// Where the literal text of a URL has arrived. Values do not count.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) enum UrlPart {
    #[default]
    Start,
    Path,
    /// The query or the fragment.
    Query,
}

impl UrlPart {
    pub fn read(&mut self, literal: &str) {
        if literal.contains(['?', '#']) {
            *self = UrlPart::Query;
        } else if *self == UrlPart::Start && !literal.trim_ascii().is_empty() {
            *self = UrlPart::Path;
        }
    }

    /// Returns the text of a value, unless it would give the URL an unsafe scheme.
    pub fn filter(self, value: &PrintedValue<'_>) -> String {
        let is_safe = self != UrlPart::Start || value.is_trusted(TrustedContent::Url) || has_safe_scheme(&value.text);
        if is_safe { value.text.clone() } else { format!("#{REJECTED}") }
    }

    pub fn escape(self, value: &PrintedValue<'_>) -> String {
        percent_encode(&self.filter(value), self != UrlPart::Query || value.is_trusted(TrustedContent::Url))
    }
}

/// Follows a scheme that is made of several pieces, as in `{{ .scheme }}://{{ .host }}`.
#[derive(Default)]
pub(super) struct SchemeGuard {
    letters: String,
    has_value: bool,
    is_complete: bool,
}

impl SchemeGuard {
    /// Returns the next piece of the URL. Its colon is encoded if it would complete a scheme that runs code.
    pub fn pass(&mut self, piece: &str, is_untrusted: bool) -> String {
        if self.is_complete {
            return piece.to_owned();
        }
        // Browsers skip white space in a scheme.
        let (start, rest) = split_while(piece, |c| c.is_ascii_alphabetic() || c <= ' ');
        self.letters.extend(start.chars().filter(char::is_ascii_alphabetic).map(|c| c.to_ascii_lowercase()));
        self.has_value |= is_untrusted && !piece.is_empty();
        self.is_complete = !rest.is_empty() || self.letters.len() > MAX_SCHEME_BYTES;
        match rest.strip_prefix(':') {
            Some(rest) if self.has_value && CODE_SCHEMES.contains(&self.letters.as_str()) => {
                format!("{start}%3a{rest}")
            }
            _ => piece.to_owned(),
        }
    }
}

/// Escapes a list of images such as `a.png 1x, b.png 2x`. A trusted URL is one image.
pub(super) fn escape_srcset(value: &PrintedValue<'_>) -> String {
    if value.is_trusted(TrustedContent::Url) {
        return percent_encode(&value.text, true).replace(',', "%2c");
    }
    value.text.split(',').map(escape_image).collect::<Vec<_>>().join(",")
}

fn escape_image(image: &str) -> String {
    let (indent, rest) = split_while(image, |c| c.is_ascii_whitespace());
    let (url, size) = split_while(rest, |c| !c.is_ascii_whitespace());
    let is_safe = has_safe_scheme(url) && size.chars().all(|c| c.is_ascii_whitespace() || c.is_ascii_alphanumeric());
    if is_safe { format!("{indent}{}{size}", percent_encode(url, true)) } else { format!("#{REJECTED}") }
}

/// A relative URL is safe too.
fn has_safe_scheme(url: &str) -> bool {
    let scheme = url.split_once(':').map(|(scheme, _)| scheme).filter(|scheme| !scheme.contains('/'));
    scheme.is_none_or(|scheme| SAFE_SCHEMES.iter().any(|safe| scheme.eq_ignore_ascii_case(safe)))
}

/// With `is_url`, delimiters and what is encoded already stay as they are.
fn percent_encode(text: &str, is_url: bool) -> String {
    let bytes = text.as_bytes();
    let is_encoded =
        |at: usize| matches!(bytes[at..], [b'%', a, b, ..] if a.is_ascii_hexdigit() && b.is_ascii_hexdigit());
    let mut out = String::with_capacity(text.len());
    for (at, byte) in bytes.iter().enumerate() {
        let is_unreserved = byte.is_ascii_alphanumeric() || b"-._~".contains(byte);
        if is_unreserved || is_url && (DELIMITERS.contains(byte) || is_encoded(at)) {
            out.push(char::from(*byte));
        } else {
            out.extend(model::percent::encode_byte(*byte).chars().map(|digit| digit.to_ascii_lowercase()));
        }
    }
    out
}
