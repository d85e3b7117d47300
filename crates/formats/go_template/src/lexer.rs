//! The lexer of templates: literal texts and the tokens of actions.

use crate::error::{TemplateSyntaxError, TextPosition};
use crate::quote::unquote;

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum TemplateToken {
    /// Literal text outside of actions.
    Text(String),
    /// `{{`
    Open,
    /// `}}`
    Close,
    /// A keyword, a function or a constant.
    Word(String),
    /// `.name`
    Field(String),
    /// `$name`; `$` has an empty name.
    Variable(String),
    Dot,
    Quoted(String),
    Int(i64),
    Float(f64),
    Pipe,
    Comma,
    /// `:=`
    Declare,
    /// `=`
    Assign,
    LeftParen,
    RightParen,
    End,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct PlacedToken {
    pub token: TemplateToken,
    pub position: TextPosition,
    /// Whether no blank precedes it: `$a.b` is one operand, `$a .b` are two.
    pub is_joined: bool,
}

impl TemplateToken {
    /// The token as error messages show it.
    pub(crate) fn show(&self) -> String {
        match self {
            TemplateToken::Text(_) => "text".into(),
            TemplateToken::Open => "{{".into(),
            TemplateToken::Close => "}}".into(),
            TemplateToken::Word(word) => word.clone(),
            TemplateToken::Field(name) => format!(".{name}"),
            TemplateToken::Variable(name) => format!("${name}"),
            TemplateToken::Dot => ".".into(),
            TemplateToken::Quoted(text) => format!("{text:?}"),
            TemplateToken::Int(value) => value.to_string(),
            TemplateToken::Float(value) => value.to_string(),
            TemplateToken::Pipe => "|".into(),
            TemplateToken::Comma => ",".into(),
            TemplateToken::Declare => ":=".into(),
            TemplateToken::Assign => "=".into(),
            TemplateToken::LeftParen => "(".into(),
            TemplateToken::RightParen => ")".into(),
            TemplateToken::End => "the end of the text".into(),
        }
    }
}

pub(crate) fn tokenize(text: &str) -> Result<Vec<PlacedToken>, TemplateSyntaxError> {
    let mut lexer = TemplateLexer {
        text,
        at: 0,
        position_offset: 0,
        position: TextPosition::START,
        joined: false,
        items: Vec::new(),
    };
    let mut trims = false;
    while lexer.at < text.len() {
        trims = lexer.text_and_action(trims)?;
    }
    lexer.push(TemplateToken::End, 0);
    Ok(lexer.items)
}

struct TemplateLexer<'t> {
    text: &'t str,
    at: usize,
    /// The offset that `position` belongs to.
    position_offset: usize,
    position: TextPosition,
    joined: bool,
    items: Vec<PlacedToken>,
}

impl<'t> TemplateLexer<'t> {
    fn rest(&self) -> &'t str {
        &self.text[self.at..]
    }

    /// Advances to the position of the next byte.
    fn position(&mut self) -> TextPosition {
        self.position = self.text[self.position_offset..self.at].chars().fold(self.position, TextPosition::after);
        self.position_offset = self.at;
        self.position
    }

    fn error<T>(&mut self, why: impl Into<String>) -> Result<T, TemplateSyntaxError> {
        Err(TemplateSyntaxError::new(self.position(), why))
    }

    fn push(&mut self, token: TemplateToken, length: usize) {
        let position = self.position();
        self.items.push(PlacedToken { token, position, is_joined: self.joined });
        self.at += length;
        self.joined = true;
    }

    /// Reads up to the end of the next action. `trims` says whether the previous action trims the text after it; the
    /// result says the same of this one.
    fn text_and_action(&mut self, trims: bool) -> Result<bool, TemplateSyntaxError> {
        let rest = self.rest();
        let open = rest.find("{{");
        let end = open.unwrap_or(rest.len());
        let trims_before = open.is_some_and(|at| {
            let mut inner = rest[at + 2..].chars();
            inner.next() == Some('-') && inner.next().is_some_and(is_blank)
        });
        let mut plain = &rest[..end];
        if trims {
            plain = plain.trim_start_matches(is_blank);
        }
        if trims_before {
            plain = plain.trim_end_matches(is_blank);
        }
        if !plain.is_empty() {
            self.push(TemplateToken::Text(plain.to_owned()), 0);
        }
        self.at += end;
        if open.is_none() {
            return Ok(false);
        }
        self.push(TemplateToken::Open, if trims_before { 3 } else { 2 });
        let inner = self.rest().trim_start_matches(is_blank);
        match inner.starts_with("/*") {
            true => self.comment(),
            false => self.action(),
        }
    }

    fn comment(&mut self) -> Result<bool, TemplateSyntaxError> {
        self.items.pop();
        let Some(end) = self.rest().find("*/") else { return self.error("unclosed comment") };
        self.at += end + 2;
        let rest = self.rest().trim_start_matches(is_blank);
        let trims = rest.starts_with("-}}");
        if !trims && !rest.starts_with("}}") {
            return self.error("comment ends before closing delimiter");
        }
        self.at = self.text.len() - rest.len() + if trims { 3 } else { 2 };
        Ok(trims)
    }

    fn action(&mut self) -> Result<bool, TemplateSyntaxError> {
        self.joined = false;
        loop {
            let rest = self.rest();
            let blanks = rest.len() - rest.trim_start_matches(is_blank).len();
            if blanks > 0 {
                self.at += blanks;
                self.joined = false;
                if self.rest().starts_with("-}}") {
                    self.push(TemplateToken::Close, 3);
                    return Ok(true);
                }
                continue;
            }
            if rest.starts_with("}}") {
                self.push(TemplateToken::Close, 2);
                return Ok(false);
            }
            self.token(rest)?;
        }
    }

    fn token(&mut self, rest: &str) -> Result<(), TemplateSyntaxError> {
        let Some(c) = rest.chars().next() else { return self.error("unclosed action") };
        let (token, length) = match c {
            '|' => (TemplateToken::Pipe, 1),
            ',' => (TemplateToken::Comma, 1),
            '(' => (TemplateToken::LeftParen, 1),
            ')' => (TemplateToken::RightParen, 1),
            '=' => (TemplateToken::Assign, 1),
            ':' if rest.starts_with(":=") => (TemplateToken::Declare, 2),
            '"' | '`' | '\'' => return self.quoted(rest, c),
            '$' => {
                let end = word_end(rest, 1);
                (TemplateToken::Variable(rest[1..end].to_owned()), end)
            }
            '.' if !rest[1..].starts_with(|c: char| c.is_ascii_digit()) => match word_end(rest, 1) {
                1 => (TemplateToken::Dot, 1),
                end => (TemplateToken::Field(rest[1..end].to_owned()), end),
            },
            '.' | '+' | '-' | '0'..='9' => return self.number(rest),
            c if is_word(c) => {
                let end = word_end(rest, 0);
                (TemplateToken::Word(rest[..end].to_owned()), end)
            }
            c => return self.error(format!("unexpected {c:?} in command")),
        };
        self.push(token, length);
        Ok(())
    }

    fn number(&mut self, rest: &str) -> Result<(), TemplateSyntaxError> {
        let mut before = 'e';
        let end = rest.find(|c: char| {
            let is_part = c == '.' || is_word(c) || matches!((before, c), ('e' | 'E', '+' | '-'));
            before = c;
            !is_part
        });
        let text = &rest[..end.unwrap_or(rest.len())];
        let Some(token) = number(text) else { return self.error(format!("bad number syntax: {text:?}")) };
        self.push(token, text.len());
        Ok(())
    }

    fn quoted(&mut self, rest: &str, quote: char) -> Result<(), TemplateSyntaxError> {
        let mut escaped = false;
        let end = rest.char_indices().skip(1).find(|(_, c)| {
            let ends = *c == quote && !escaped || *c == '\n' && quote != '`';
            escaped = *c == '\\' && quote != '`' && !escaped;
            ends
        });
        let Some((end, _)) = end.filter(|(_, c)| *c == quote) else {
            return self.error("unterminated quoted string");
        };
        let Some(text) = unquote(&rest[1..end], quote) else {
            return self.error(format!("malformed string {}", &rest[..=end]));
        };
        let mut letters = text.chars();
        let token = match (quote, letters.next(), letters.next()) {
            ('\'', Some(letter), None) => TemplateToken::Int(i64::from(u32::from(letter))),
            ('\'', ..) => return self.error(format!("malformed character constant: {}", &rest[..=end])),
            _ => TemplateToken::Quoted(text),
        };
        self.push(token, end + 1);
        Ok(())
    }
}

/// White space in Go's templates.
fn is_blank(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\r' | '\n')
}

fn is_word(c: char) -> bool {
    c == '_' || c.is_alphanumeric()
}

/// The end of the word that starts at `from`.
fn word_end(text: &str, from: usize) -> usize {
    text[from..].find(|c| !is_word(c)).map_or(text.len(), |end| from + end)
}

/// Parses a number: an integer, unless it has a decimal point or an exponent, or is too large.
fn number(text: &str) -> Option<TemplateToken> {
    let (sign, unsigned) = text.split_at(usize::from(text.starts_with(['+', '-'])));
    let has_stray_underscore = unsigned.ends_with('_') || ["__", "_.", "._"].iter().any(|pair| unsigned.contains(pair));
    if has_stray_underscore || !unsigned.starts_with(|c: char| c == '.' || c.is_ascii_digit()) {
        return None;
    }
    let plain = unsigned.replace('_', "");
    let (radix, digits) = match plain.as_bytes() {
        [b'0', b'x' | b'X', ..] => (16, &plain[2..]),
        [b'0', rest @ ..] if rest.iter().all(|digit| matches!(digit, b'0'..=b'7')) => (8, &plain[..]),
        _ => (10, &plain[..]),
    };
    match i64::from_str_radix(&format!("{sign}{digits}"), radix) {
        Ok(value) => Some(TemplateToken::Int(value)),
        Err(_) => format!("{sign}{plain}").parse().ok().map(TemplateToken::Float),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_have_the_forms_of_go() {
        for (text, want) in [
            ("0", 0),
            ("+7", 7),
            ("-010", -8),
            ("08", 8),
            ("0x1F", 31),
            ("1_000", 1000),
            ("-9223372036854775808", i64::MIN),
        ] {
            assert_eq!(number(text), Some(TemplateToken::Int(want)), "{text}");
        }
        for (text, want) in [("1.", 1.0), ("-.5", -0.5), ("1e-3", 0.001), ("10000000000000000000", 1e19)] {
            assert_eq!(number(text), Some(TemplateToken::Float(want)), "{text}");
        }
        for text in ["", ".", "-", "+-1", "0x", "1_", "1__0", "12ab", "-inf"] {
            assert_eq!(number(text), None, "{text}");
        }
    }
}
