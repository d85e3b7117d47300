//! Writes HTML so that no value can change its structure. The results are those of Go's
//! [`html/template`](https://pkg.go.dev/html/template).
//!
//! Go infers the context of each action before a template runs. Here, the context follows the literal texts as they are
//! written, so branches, loops and calls of other templates need no analysis.
//!
//! - `markup` follows elements and attributes, as the [tokenizer of a browser](https://html.spec.whatwg.org/#tokenization)
//!   does. `attribute` follows the value of an attribute.
//! - `script`, `style` and `url` follow the languages within these, and escape values for them.
//! - `entities` escapes for HTML itself, which comes last.

mod attribute;
mod entities;
mod markup;
mod script;
mod style;
mod url;

pub use entities::escape_html_text;
pub(crate) use markup::HtmlContext;

use go_template::{TemplateValue, TrustedContent, ValueError, bounded_text};

/// Replaces a value that no escaping makes safe. It is Go's word, which users can search for.
const REJECTED: &str = "ZgotmplZ";

/// The result of an action.
pub(crate) struct PrintedValue<'v> {
    value: &'v TemplateValue<'v>,
    text: String,
    trust: Option<TrustedContent>,
    /// The function `html` has escaped the text.
    is_escaped: bool,
}

impl<'v> PrintedValue<'v> {
    /// `function` is the last one of the action's pipeline. What `html` and `urlquery` return is not escaped twice.
    pub fn new(value: &'v TemplateValue<'v>, function: Option<&str>) -> Result<PrintedValue<'v>, ValueError> {
        let trust = match value {
            TemplateValue::Trusted(content, _) => Some(*content),
            _ => (function == Some("urlquery")).then_some(TrustedContent::Url),
        };
        let text = if *value == TemplateValue::Nil { String::new() } else { bounded_text(value)? };
        Ok(PrintedValue { value, text, trust, is_escaped: function == Some("html") })
    }

    pub fn size_bytes(&self) -> usize {
        self.text.len()
    }

    fn is_trusted(&self, content: TrustedContent) -> bool {
        self.trust == Some(content)
    }
}

fn strip_prefix_ignoring_case<'t>(text: &'t str, prefix: &str) -> Option<&'t str> {
    let (start, rest) = text.split_at_checked(prefix.len())?;
    start.eq_ignore_ascii_case(prefix).then_some(rest)
}

/// Splits a text before its first character that `belongs` refuses.
fn split_while(text: &str, belongs: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|c| !belongs(c)).unwrap_or(text.len()))
}

#[cfg(test)]
mod tests;
