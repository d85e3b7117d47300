//! Values in the names and values of attributes.

use super::entities::{EntityRules, decode_references, escape_html_text, strip_tags};
use super::script::ScriptContext;
use super::style::StyleContext;
use super::url::{SchemeGuard, UrlPart, escape_srcset};
use super::{PrintedValue, REJECTED};
use go_template::{TemplateValue, TrustedContent, ValueError, html_escape};

/// Attributes whose value is a URL, besides those with `src`, `uri` or `url` in their names.
const URL_NAMES: [&str; 15] = [
    "action",
    "archive",
    "background",
    "cite",
    "classid",
    "codebase",
    "data",
    "formaction",
    "href",
    "icon",
    "longdesc",
    "manifest",
    "poster",
    "profile",
    "usemap",
];
/// Attributes with plain values that change how an element is loaded or a form is sent.
const SENSITIVE_NAMES: [&str; 20] = [
    "async",
    "challenge",
    "charset",
    "content",
    "crossorigin",
    "defer",
    "enctype",
    "form",
    "formenctype",
    "formmethod",
    "formnovalidate",
    "keytype",
    "language",
    "method",
    "novalidate",
    "pattern",
    "rel",
    "sandbox",
    "type",
    "value",
];

enum AttributeLanguage {
    Plain,
    Url(UrlPart, SchemeGuard),
    Srcset,
    Script(ScriptContext),
    Style(StyleContext),
    /// `srcdoc`, which holds a page.
    Html,
}

impl AttributeLanguage {
    /// `name` is in lower case.
    fn of(name: &str) -> AttributeLanguage {
        let url = || AttributeLanguage::Url(UrlPart::Start, SchemeGuard::default());
        if name.starts_with("xmlns") {
            return url();
        }
        // Scripts often copy `data-href` to `href`, and SVG has `xlink:href`.
        let name = name.strip_prefix("data-").or(name.split_once(':').map(|(_, local)| local)).unwrap_or(name);
        match name {
            "srcdoc" => AttributeLanguage::Html,
            "srclang" => AttributeLanguage::Plain,
            "srcset" => AttributeLanguage::Srcset,
            "style" => AttributeLanguage::Style(StyleContext::default()),
            _ if name.starts_with("on") => AttributeLanguage::Script(ScriptContext::default()),
            _ if URL_NAMES.contains(&name) || ["src", "uri", "url"].iter().any(|part| name.contains(part)) => url(),
            _ => AttributeLanguage::Plain,
        }
    }
}

/// Returns what a value adds to the name of an attribute, which begins with `start`. It can only name harmless ones.
pub(super) fn filter_name(start: &str, value: &PrintedValue<'_>) -> String {
    let added = value.text.to_ascii_lowercase();
    let name = format!("{start}{added}");
    let is_harmless = !added.is_empty()
        && added.chars().all(|c| c.is_ascii_alphanumeric())
        && matches!(AttributeLanguage::of(&name), AttributeLanguage::Plain)
        && !SENSITIVE_NAMES.contains(&name.as_str());
    if is_harmless { added } else { REJECTED.into() }
}

/// The value of an attribute, as far as it has been written.
pub(super) struct AttributeContext {
    pub quote: Option<char>,
    language: AttributeLanguage,
    follows_ampersand: bool,
}

impl AttributeContext {
    pub fn new(name: &str, quote: Option<char>) -> AttributeContext {
        AttributeContext { quote, language: AttributeLanguage::of(name), follows_ampersand: false }
    }

    /// Makes the rest of the value a URL, as after `url=` in the content of `<meta>`.
    pub fn begin_url(&mut self) {
        self.language = AttributeLanguage::Url(UrlPart::Start, SchemeGuard::default());
    }

    /// Follows a literal part of the value, and returns what to write for it.
    pub fn read(&mut self, literal: &str) -> String {
        self.follows_ampersand = literal.ends_with('&');
        match &mut self.language {
            AttributeLanguage::Url(part, scheme) => {
                part.read(&decode_references(literal));
                return scheme.pass(literal, false);
            }
            AttributeLanguage::Script(script) => drop(script.read(&decode_references(literal))),
            AttributeLanguage::Style(style) => drop(style.read(&decode_references(literal))),
            AttributeLanguage::Plain | AttributeLanguage::Srcset | AttributeLanguage::Html => {}
        }
        literal.to_owned()
    }

    pub fn escape(&mut self, value: &PrintedValue<'_>) -> Result<String, ValueError> {
        let is_unquoted = self.quote.is_none();
        let keeps_references =
            value.is_trusted(TrustedContent::Html) && matches!(self.language, AttributeLanguage::Plain);
        let rules = EntityRules { keeps_references, is_unquoted };
        let escaped = if value.is_escaped && !is_unquoted {
            // `html` takes the place of the last step, so the language of the attribute gets the original text.
            let original = TemplateValue::text(decode_references(&value.text));
            html_escape(&self.escape_for_language(&PrintedValue::new(&original, None)?)?)?
        } else {
            rules.escape(&self.escape_for_language(value)?)
        };
        if escaped.is_empty() {
            // Without quotes, the next attribute would become the value.
            return Ok(if is_unquoted { REJECTED.into() } else { escaped });
        }
        Ok(self.break_reference(escaped))
    }

    fn escape_for_language(&mut self, value: &PrintedValue<'_>) -> Result<String, ValueError> {
        let is_html = value.is_trusted(TrustedContent::Html);
        Ok(match &mut self.language {
            AttributeLanguage::Plain if is_html => strip_tags(&value.text),
            AttributeLanguage::Html if !is_html => escape_html_text(&value.text),
            AttributeLanguage::Plain | AttributeLanguage::Html => value.text.clone(),
            AttributeLanguage::Url(part, scheme) => {
                scheme.pass(&part.escape(value), !value.is_trusted(TrustedContent::Url))
            }
            AttributeLanguage::Srcset => escape_srcset(value),
            AttributeLanguage::Script(script) => script.escape(value)?,
            AttributeLanguage::Style(style) => style.escape(value),
        })
    }

    /// After a literal `&`, the value `#39;` would be a quote in a script or a style.
    fn break_reference(&mut self, escaped: String) -> String {
        let is_code = matches!(self.language, AttributeLanguage::Script(_) | AttributeLanguage::Style(_));
        let may_continue = std::mem::take(&mut self.follows_ampersand) && is_code;
        match escaped.as_bytes() {
            [first @ (b'#' | b'a'..=b'z' | b'A'..=b'Z'), ..] if may_continue => format!("&#{first};{}", &escaped[1..]),
            _ => escaped,
        }
    }
}
