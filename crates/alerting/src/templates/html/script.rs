//! Values in JavaScript and JSON.

use super::{PrintedValue, REJECTED, split_while};
use crate::templates::json::to_json;
use go_template::{TemplateValue, ValueError};
use std::fmt::Write;

/// After these words, a slash begins a regular expression. After others, it divides.
const OPERATOR_WORDS: [&str; 15] = [
    "break",
    "case",
    "continue",
    "delete",
    "do",
    "else",
    "finally",
    "in",
    "instanceof",
    "return",
    "throw",
    "try",
    "typeof",
    "void",
    "yield",
];
const LINE_ENDS: [char; 4] = ['\n', '\r', '\u{2028}', '\u{2029}'];

#[derive(Clone, Copy, Default, PartialEq)]
enum ScriptToken {
    #[default]
    Code,
    /// A string or a template literal, with its quote.
    Quoted(char),
    Regex,
    /// `[…]` in a regular expression.
    RegexClass,
    BlockComment,
    LineComment,
}

#[derive(Default)]
pub(super) struct ScriptContext {
    token: ScriptToken,
    follows_operand: bool,
    follows_backslash: bool,
    /// For each open brace, the token that continues after it: code, or a template literal.
    braces: Vec<ScriptToken>,
}

impl ScriptContext {
    /// Follows a literal text, and returns it without comments.
    pub fn read(&mut self, literal: &str) -> String {
        let mut kept = String::new();
        let mut rest = literal;
        while let Some(first) = rest.chars().next() {
            let before = self.token;
            let (read, after) = rest.split_at(self.read_token(first, rest));
            kept.push_str(match (before, self.token) {
                (ScriptToken::BlockComment, _) if read.contains(LINE_ENDS) => "\n",
                (ScriptToken::BlockComment, _) => " ",
                (ScriptToken::LineComment, _) | (_, ScriptToken::BlockComment | ScriptToken::LineComment) => "",
                // In a string, it would hide the end tag of the script from the browser.
                _ if rest.starts_with("<!--") => r"\x3C",
                _ => read,
            });
            rest = after;
        }
        kept
    }

    pub fn escape(&mut self, value: &PrintedValue<'_>) -> Result<String, ValueError> {
        if std::mem::take(&mut self.follows_backslash) {
            return Ok(REJECTED.into());
        }
        Ok(match self.token {
            ScriptToken::Code => {
                self.follows_operand = true;
                to_expression(value)?
            }
            ScriptToken::Quoted('`') => escape_string(&value.text, "`${}", ""),
            ScriptToken::Quoted(_) => escape_string(&value.text, "`", ""),
            // Two slashes would begin a comment.
            ScriptToken::Regex if value.text.is_empty() => "(?:)".into(),
            ScriptToken::Regex | ScriptToken::RegexClass => escape_string(&value.text, "", "$()*-.?[]^{|}"),
            ScriptToken::BlockComment | ScriptToken::LineComment => String::new(),
        })
    }

    /// `text` begins with `first`. Returns the number of bytes that it has read.
    fn read_token(&mut self, first: char, text: &str) -> usize {
        let comment_end = match self.token {
            ScriptToken::Code => return self.read_code(first, text),
            ScriptToken::BlockComment => text.find("*/").map(|at| at + 2),
            ScriptToken::LineComment => text.find(LINE_ENDS),
            _ => return self.read_quoted(first, text),
        };
        if comment_end.is_some() {
            self.token = ScriptToken::Code;
        }
        comment_end.unwrap_or(text.len())
    }

    fn read_code(&mut self, first: char, text: &str) -> usize {
        let comments =
            [("/*", ScriptToken::BlockComment), ("//", ScriptToken::LineComment), ("<!--", ScriptToken::LineComment)];
        if let Some((start, comment)) = comments.into_iter().find(|(start, _)| text.starts_with(start)) {
            self.token = comment;
            return start.len();
        }
        let (word, _) = split_while(text, is_word_char);
        if !word.is_empty() {
            self.follows_operand = !OPERATOR_WORDS.contains(&word);
            return word.len();
        }
        if text.starts_with("++") || text.starts_with("--") {
            self.follows_operand = true;
            return 2;
        }
        match first {
            '"' | '\'' | '`' => self.token = ScriptToken::Quoted(first),
            '/' if !self.follows_operand => self.token = ScriptToken::Regex,
            '{' => self.braces.push(ScriptToken::Code),
            '}' => self.token = self.braces.pop().unwrap_or_default(),
            _ => {}
        }
        if !first.is_whitespace() {
            self.follows_operand = matches!(first, ')' | ']');
        }
        first.len_utf8()
    }

    fn read_quoted(&mut self, first: char, text: &str) -> usize {
        if std::mem::take(&mut self.follows_backslash) {
            return first.len_utf8();
        }
        self.follows_operand = true;
        match (self.token, first) {
            (_, '\\') => self.follows_backslash = true,
            (ScriptToken::Quoted('`'), '$') if text.starts_with("${") => {
                self.braces.push(std::mem::take(&mut self.token));
                self.follows_operand = false;
                return 2;
            }
            (ScriptToken::Quoted(quote), _) if quote == first => self.token = ScriptToken::Code,
            (ScriptToken::Regex, '/') => self.token = ScriptToken::Code,
            (ScriptToken::Regex, '[') => self.token = ScriptToken::RegexClass,
            (ScriptToken::RegexClass, ']') => self.token = ScriptToken::Regex,
            _ => {}
        }
        first.len_utf8()
    }
}

fn is_word_char(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '_' | '$')
}

fn to_expression(value: &PrintedValue<'_>) -> Result<String, ValueError> {
    let json = match value.value {
        TemplateValue::Duration(_) | TemplateValue::Named(_) | TemplateValue::Location(_) => {
            to_json(&TemplateValue::text(&*value.text))?
        }
        other => to_json(other)?,
    };
    // Blanks keep a number or a word apart from its neighbors.
    Ok(if json.ends_with(is_word_char) { format!(" {json} ") } else { json })
}

/// Besides what all strings need, `by_number` become `\u0024` and the like, and `by_backslash` get a backslash.
fn escape_string(text: &str, by_number: &str, by_backslash: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        // Writing to a string cannot fail.
        let _ = match c {
            '\t' => out.write_str(r"\t"),
            '\n' => out.write_str(r"\n"),
            '\x0c' => out.write_str(r"\f"),
            '\r' => out.write_str(r"\r"),
            _ if c < ' ' || "\"&'+<>\u{2028}\u{2029}".contains(c) || by_number.contains(c) => {
                write!(out, "\\u{:04x}", u32::from(c))
            }
            _ if matches!(c, '/' | '\\') || by_backslash.contains(c) => write!(out, "\\{c}"),
            _ => out.write_char(c),
        };
    }
    out
}
