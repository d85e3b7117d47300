//! Follows the elements, attributes and comments of a page.

use super::attribute::{AttributeContext, filter_name};
use super::entities::{EntityRules, starts_tag};
use super::script::ScriptContext;
use super::style::StyleContext;
use super::{PrintedValue, REJECTED, split_while, strip_prefix_ignoring_case};
use go_template::{TrustedContent, ValueError};

/// Only this much of a name is remembered. Those with a meaning are shorter.
const MAX_NAME_BYTES: usize = 64;
/// A script whose `type` has none of these is a block of data, usually with HTML.
const SCRIPT_TYPES: [&str; 4] = ["script", "json", "module", "importmap"];

#[derive(Default)]
enum MarkupState {
    #[default]
    Text,
    Comment,
    TagName,
    BeforeAttribute,
    AttributeName,
    AfterAttributeName,
    BeforeValue,
    Value(AttributeContext),
    /// The content of `<title>` or `<textarea>`, which has references but no tags.
    Rcdata,
    Script(ScriptContext),
    Style(StyleContext),
}

/// The place in a page at which the next text will be written.
#[derive(Default)]
pub(crate) struct HtmlContext {
    state: MarkupState,
    /// The name of the latest tag in lower case. That of an end tag begins with a slash.
    tag: String,
    /// The name of the latest attribute in lower case.
    attribute: String,
    is_data_block: bool,
    /// The end of a script or style so far, if a value could make an end tag or a comment of it.
    unfinished_tag: String,
}

impl HtmlContext {
    /// Follows a literal text of the template. Returns it without comments, and with `&lt;` for each `<` that begins no
    /// tag.
    pub fn read_literal(&mut self, literal: &str) -> String {
        let mut out = String::with_capacity(literal.len());
        let mut rest = literal;
        while let Some(first) = rest.chars().next() {
            rest = match self.state {
                MarkupState::Text => self.read_text(rest, &mut out),
                MarkupState::Comment => self.skip_comment(rest),
                MarkupState::Value(_) => self.read_value(rest, &mut out),
                MarkupState::Rcdata | MarkupState::Script(_) | MarkupState::Style(_) => {
                    self.read_raw_text(rest, &mut out)
                }
                MarkupState::BeforeValue if !first.is_ascii_whitespace() && !"\"'>".contains(first) => {
                    self.begin_value(None);
                    rest
                }
                _ => {
                    self.read_in_tag(first);
                    out.push(first);
                    &rest[first.len_utf8()..]
                }
            };
        }
        out
    }

    /// Returns what to write for a value.
    pub fn escape(&mut self, value: &PrintedValue<'_>) -> Result<String, ValueError> {
        let is_html = value.is_trusted(TrustedContent::Html);
        let code = match &mut self.state {
            MarkupState::Text if is_html => return Ok(value.text.clone()),
            MarkupState::Text | MarkupState::Rcdata if value.is_escaped => return Ok(value.text.clone()),
            MarkupState::Text | MarkupState::Rcdata => {
                return Ok(EntityRules { keeps_references: is_html, is_unquoted: false }.escape(&value.text));
            }
            MarkupState::Comment => return Ok(String::new()),
            MarkupState::BeforeValue => {
                self.begin_value(None);
                return self.escape(value);
            }
            MarkupState::Value(attribute) => return attribute.escape(value),
            MarkupState::Script(script) => script.escape(value)?,
            MarkupState::Style(style) => style.escape(value),
            _ => return Ok(self.escape_in_tag(value)),
        };
        Ok(self.keep_in_raw_text(code))
    }

    fn read_text<'t>(&mut self, text: &'t str, out: &mut String) -> &'t str {
        let (plain, rest) = split_while(text, |c| c != '<');
        out.push_str(plain);
        let Some(rest) = rest.strip_prefix('<') else { return rest };
        if let Some(comment) = rest.strip_prefix("!--") {
            self.state = MarkupState::Comment;
            return comment;
        }
        if !starts_tag(rest) {
            out.push_str(if strip_prefix_ignoring_case(rest, "!doctype").is_some() { "<" } else { "&lt;" });
            return rest;
        }
        // The first letter of the name, or the slash of an end tag.
        let (first, rest) = rest.split_at(1);
        out.extend(["<", first]);
        self.state = MarkupState::TagName;
        self.tag = first.to_ascii_lowercase();
        self.is_data_block = false;
        rest
    }

    fn skip_comment<'t>(&mut self, text: &'t str) -> &'t str {
        let Some((_, rest)) = text.split_once("-->") else { return "" };
        self.state = MarkupState::Text;
        rest
    }

    /// Reads a character of a tag that is outside of the values of its attributes.
    fn read_in_tag(&mut self, c: char) {
        use MarkupState::{AfterAttributeName, AttributeName, BeforeAttribute, BeforeValue, TagName};
        match (&self.state, c) {
            (_, '>') => self.state = self.content_state(),
            (BeforeValue, '"' | '\'') => self.begin_value(Some(c)),
            (TagName, _) if c.is_ascii_whitespace() => self.state = BeforeAttribute,
            (AttributeName, _) if c.is_ascii_whitespace() => self.state = AfterAttributeName,
            _ if c.is_ascii_whitespace() => {}
            (_, '/') => self.state = BeforeAttribute,
            (AttributeName | AfterAttributeName, '=') => self.state = BeforeValue,
            (TagName, _) => extend_name(&mut self.tag, c),
            (AttributeName, _) => extend_name(&mut self.attribute, c),
            _ => {
                self.state = AttributeName;
                self.attribute = c.to_ascii_lowercase().into();
            }
        }
    }

    /// A value can give the level of a heading, or name a harmless attribute.
    fn escape_in_tag(&mut self, value: &PrintedValue<'_>) -> String {
        let text = match self.state {
            MarkupState::TagName
                if self.tag.trim_start_matches('/') == "h" && matches!(value.text.as_bytes(), [b'1'..=b'6']) =>
            {
                value.text.clone()
            }
            MarkupState::TagName => REJECTED.into(),
            _ if self.tag == "script" => REJECTED.into(),
            MarkupState::AttributeName => filter_name(&self.attribute, value),
            _ => filter_name("", value),
        };
        text.chars().for_each(|c| self.read_in_tag(c));
        text
    }

    fn content_state(&self) -> MarkupState {
        match self.tag.as_str() {
            "script" if !self.is_data_block => MarkupState::Script(ScriptContext::default()),
            "style" => MarkupState::Style(StyleContext::default()),
            "textarea" | "title" => MarkupState::Rcdata,
            _ => MarkupState::Text,
        }
    }

    fn begin_value(&mut self, quote: Option<char>) {
        self.state = MarkupState::Value(AttributeContext::new(&self.attribute, quote));
    }

    fn read_value<'t>(&mut self, text: &'t str, out: &mut String) -> &'t str {
        let MarkupState::Value(attribute) = &mut self.state else { return text };
        let quote = attribute.quote;
        let (literal, rest) = split_while(text, |c| quote.map_or(!c.is_ascii_whitespace() && c != '>', |end| c != end));
        out.push_str(&attribute.read(literal));
        match (self.tag.as_str(), self.attribute.as_str()) {
            ("meta", "content") if literal.to_ascii_lowercase().trim_end().ends_with("url=") => attribute.begin_url(),
            ("script", "type") => self.is_data_block = is_data_type(&literal.to_ascii_lowercase()),
            _ => {}
        }
        if rest.is_empty() {
            return rest;
        }
        self.state = MarkupState::BeforeAttribute;
        out.extend(quote);
        &rest[usize::from(quote.is_some())..]
    }

    /// Reads the content of an element that only its own end tag ends.
    fn read_raw_text<'t>(&mut self, text: &'t str, out: &mut String) -> &'t str {
        let end = text.match_indices("</").map(|(at, _)| at).find(|at| self.is_own_end_tag(&text[*at..]));
        let (content, rest) = text.split_at(end.unwrap_or(text.len()));
        let kept = match &mut self.state {
            MarkupState::Script(script) => script.read(content),
            MarkupState::Style(style) => style.read(content),
            _ => content.replace('<', "&lt;"),
        };
        out.push_str(&kept);
        let last_tag = kept.rfind('<').map_or("", |at| &kept[at..]);
        let is_unfinished = last_tag.chars().all(|c| c.is_ascii_alphabetic() || "</!-".contains(c));
        self.unfinished_tag =
            if is_unfinished && end.is_none() { last_tag.chars().take(2).collect() } else { String::new() };
        if end.is_some() {
            self.state = MarkupState::Text;
        }
        rest
    }

    /// `text` begins with `</`.
    fn is_own_end_tag(&self, text: &str) -> bool {
        let after_name = strip_prefix_ignoring_case(&text[2..], &self.tag);
        after_name.is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_whitespace() || matches!(c, '>' | '/')))
    }

    /// After a literal `</`, the value `script` would end the element.
    fn keep_in_raw_text(&mut self, code: String) -> String {
        let joined: String = self.unfinished_tag.chars().chain(code.chars()).take(2).collect();
        let code = if matches!(joined.as_str(), "</" | "<!") { REJECTED.into() } else { code };
        if !code.is_empty() {
            self.unfinished_tag.clear();
        }
        code
    }
}

fn extend_name(name: &mut String, c: char) {
    if name.len() < MAX_NAME_BYTES {
        name.push(c.to_ascii_lowercase());
    }
}

fn is_data_type(mime_type: &str) -> bool {
    mime_type.starts_with("text/")
        && !mime_type.ends_with('/')
        && !SCRIPT_TYPES.iter().any(|part| mime_type.contains(part))
}
