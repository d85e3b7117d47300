//! Splits a query into tokens with their positions.

use crate::ast::{RangeOp, VectorOp};
use crate::quantity;
use go_template::quote;
use std::ops::Range;

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum LogqlToken {
    End,
    Ident(String),
    Str(String),
    Number(String),
    /// Nanoseconds.
    Duration(i64),
    Bytes(u64),
    /// `[5m]`, in nanoseconds.
    Range(i64),
    /// A flag of `logfmt`: `--strict` or `--keep-empty`.
    Flag(String),
    /// A function name. The same word is an identifier if no call follows.
    Function(&'static str),
    Keyword(&'static str),
    Sym(&'static str),
    /// An invalid token, with the error message.
    Invalid(String),
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct PositionedToken {
    pub token: LogqlToken,
    pub line: u32,
    pub column: u32,
    /// Where the token is in the query.
    pub bytes: Range<usize>,
}

impl LogqlToken {
    /// Returns the name that Loki's error messages use.
    pub(crate) fn name(&self) -> String {
        match self {
            LogqlToken::End => "$end".into(),
            LogqlToken::Ident(_) => "IDENTIFIER".into(),
            LogqlToken::Str(_) => "STRING".into(),
            LogqlToken::Number(_) => "NUMBER".into(),
            LogqlToken::Duration(_) => "DURATION".into(),
            LogqlToken::Bytes(_) => "BYTES".into(),
            LogqlToken::Range(_) => "RANGE".into(),
            LogqlToken::Flag(_) => "PARSER_FLAG".into(),
            LogqlToken::Function("ip") => "ip".into(),
            LogqlToken::Function(name @ ("bytes" | "duration" | "duration_seconds")) => {
                format!("{}_CONV", name.to_uppercase())
            }
            LogqlToken::Function(name) => name.to_uppercase(),
            LogqlToken::Keyword(name) | LogqlToken::Sym(name) => (*name).into(),
            LogqlToken::Invalid(text) => text.clone(),
        }
    }
}

/// In the order in which they are offered as completions.
pub(crate) fn function_names() -> impl Iterator<Item = &'static str> {
    let of_ranges = RangeOp::ALL.into_iter().map(RangeOp::name);
    let of_vectors = VectorOp::ALL.into_iter().map(VectorOp::name);
    of_ranges.chain(["vector"]).chain(of_vectors).chain(["label_replace", "bytes", "duration", "duration_seconds"])
}

pub(crate) const KEYWORDS: [&str; 23] = [
    "by",
    "without",
    "bool",
    "on",
    "ignoring",
    "group_left",
    "group_right",
    "offset",
    "and",
    "or",
    "unless",
    "json",
    "regexp",
    "logfmt",
    "pattern",
    "unpack",
    "label_format",
    "line_format",
    "unwrap",
    "decolorize",
    "drop",
    "keep",
    "extract_fields",
];

/// A line filter can follow these stages directly.
pub(crate) const STAGES_WITHOUT_PARAMETERS: [&str; 5] = ["json", "logfmt", "unpack", "decolorize", "extract_fields"];

pub(crate) const SYMBOLS: [&str; 28] = [
    "|=", "|~", "|>", "!=", "!~", "!>", "=~", "==", ">=", "<=", "|", "=", ">", "<", "{", "}", "(", ")", ",", "+", "-",
    "*", "/", "%", "^", ".", "[", "]",
];

/// Whether the clients of Loki can refer to a label of this name. They cannot if the name is a keyword such as `offset`.
pub fn is_usable_name(name: &str) -> bool {
    !name.is_empty() && !KEYWORDS.iter().any(|keyword| keyword.eq_ignore_ascii_case(name))
}

/// Whether a query names a label by a keyword, which Loki and release 0.4.0 cannot parse.
pub fn has_keyword_as_name(text: &str) -> bool {
    tokenize(text).iter().any(|one| matches!(&one.token, LogqlToken::Ident(name) if !is_usable_name(name)))
}

/// Splits a query into tokens. The last token is always `End` or `Invalid`.
pub(crate) fn tokenize(text: &str) -> Vec<PositionedToken> {
    let mut lexer = LogqlLexer { rest: text, token_bytes: 0..0, line: 1, column: 1, tokens: Vec::new() };
    while lexer.read_token() {}

    let mut tokens = lexer.tokens;
    for at in 1..tokens.len() {
        if is_keyword_as_name(&tokens[at - 1..]) {
            tokens[at].token = LogqlToken::Ident(text[tokens[at].bytes.clone()].to_owned());
        }
    }
    tokens
}

/// Whether the second token is a keyword where only the name of a label can stand. Loki refuses such queries.
fn is_keyword_as_name(tokens: &[PositionedToken]) -> bool {
    use LogqlToken::{Function, Keyword, Str, Sym};
    let [before, own, after, rest @ ..] = tokens else { return false };
    let Keyword(keyword) = own.token else { return false };
    match (&before.token, &after.token) {
        (Keyword("unwrap"), _) | (Sym("(" | ","), Sym(")" | ",")) => true,
        (Sym("|"), Sym("!=" | "!~")) if STAGES_WITHOUT_PARAMETERS.contains(&keyword) => {
            rest.len() > 1 && !matches!(rest[0].token, Str(_) | Function("ip"))
        }
        (Sym("{" | "(" | "," | "|") | Keyword("and" | "or"), Sym(operator)) => {
            matches!(*operator, "=" | "!=" | "=~" | "!~" | "==" | "<" | "<=" | ">" | ">=")
        }
        _ => false,
    }
}

struct LogqlLexer<'a> {
    rest: &'a str,
    /// From the start of the current token to the start of `rest`.
    token_bytes: Range<usize>,
    line: u32,
    column: u32,
    tokens: Vec<PositionedToken>,
}

impl<'a> LogqlLexer<'a> {
    fn advance(&mut self, bytes: usize) -> &'a str {
        let (consumed, rest) = self.rest.split_at(bytes);
        for c in consumed.chars() {
            if c == '\n' {
                self.line += 1;
                self.column = 1;
            } else {
                self.column += 1;
            }
        }
        self.rest = rest;
        self.token_bytes.end += bytes;
        consumed
    }

    fn push(&mut self, token: LogqlToken, line: u32, column: u32) -> bool {
        let more = !matches!(token, LogqlToken::End | LogqlToken::Invalid(_));
        self.tokens.push(PositionedToken { token, line, column, bytes: self.token_bytes.clone() });
        more
    }

    fn skip_blanks(&mut self) {
        loop {
            let blanks = self.rest.len() - self.rest.trim_start().len();
            self.advance(blanks);
            if !self.rest.starts_with('#') {
                return;
            }
            let end = self.rest.find('\n').unwrap_or(self.rest.len());
            self.advance(end);
        }
    }

    /// Reads the next token. Returns false after the last one.
    fn read_token(&mut self) -> bool {
        self.skip_blanks();
        self.token_bytes.start = self.token_bytes.end;
        let line = self.line;
        let column = self.column;
        let Some(first) = self.rest.chars().next() else {
            return self.push(LogqlToken::End, line, column);
        };
        let tok = match first {
            '"' | '`' => self.read_string(first),
            '[' => return self.read_range(column),
            '0'..='9' => self.read_number(),
            '.' if self.rest[1..].starts_with(|c: char| c.is_ascii_digit()) => self.read_number(),
            c if c == '_' || c.is_alphabetic() => self.read_word(),
            '-' if self.rest[1..].starts_with('-') && self.rest[2..].starts_with(|c: char| c.is_ascii_alphabetic()) => {
                let end = self.rest[2..]
                    .find(|c: char| !c.is_ascii_alphabetic() && c != '-')
                    .map_or(self.rest.len(), |n| n + 2);
                LogqlToken::Flag(self.advance(end).to_owned())
            }
            c => match SYMBOLS.iter().find(|symbol| self.rest.starts_with(**symbol)) {
                Some(symbol) => {
                    self.advance(symbol.len());
                    LogqlToken::Sym(symbol)
                }
                None => LogqlToken::Ident(self.advance(c.len_utf8()).to_owned()),
            },
        };
        self.push(tok, line, column)
    }

    fn read_string(&mut self, quote: char) -> LogqlToken {
        let mut escaped = false;
        for (at, c) in self.rest.char_indices().skip(1) {
            if escaped {
                escaped = false;
            } else if c == quote {
                let inner = &self.rest[1..at];
                let value = quote::unquote(inner, quote);
                self.advance(at + 1);
                return value.map_or_else(|| LogqlToken::Invalid("invalid char escape".into()), LogqlToken::Str);
            } else if quote == '"' && c == '\\' {
                escaped = true;
            } else if quote == '"' && c == '\n' {
                break;
            }
        }
        LogqlToken::Invalid("literal not terminated".into())
    }

    fn read_range(&mut self, column: u32) -> bool {
        let Some(end) = self.rest.find(']') else {
            return self.push(LogqlToken::Invalid("missing closing ']' in duration".into()), 0, column);
        };
        let inside = self.advance(end + 1);
        let tok = match quantity::parse_duration(inside[1..end].trim()) {
            Ok(ns) => LogqlToken::Range(ns),
            Err(text) => LogqlToken::Invalid(text),
        };
        self.push(tok, 0, column)
    }

    /// Reads a number, or a duration or byte size if a unit follows directly.
    fn read_number(&mut self) -> LogqlToken {
        let number = number_length(self.rest);
        if number == 0 {
            return LogqlToken::Invalid("decimal literal has no digits".into());
        }
        let run = self.rest.find(|c: char| !(c.is_alphanumeric() || matches!(c, '.' | '_'))).unwrap_or(self.rest.len());
        if run > number {
            let whole = &self.rest[..run];
            if let Ok(ns) = quantity::parse_duration(whole) {
                self.advance(run);
                return LogqlToken::Duration(ns);
            }
            let unit = whole.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
            if quantity::is_byte_unit(unit)
                && let Ok(size) = quantity::parse_bytes(whole)
            {
                self.advance(run);
                return LogqlToken::Bytes(size);
            }
        }
        LogqlToken::Number(self.advance(number).to_owned())
    }

    fn read_word(&mut self) -> LogqlToken {
        let end = self.rest.find(|c: char| c != '_' && !c.is_alphanumeric()).unwrap_or(self.rest.len());
        let word = self.advance(end);
        let lower = word.to_lowercase();
        if let Some(keyword) = KEYWORDS.iter().find(|keyword| **keyword == lower) {
            return LogqlToken::Keyword(keyword);
        }
        if let Some(function) = function_names().chain(["ip"]).find(|name| *name == lower)
            && is_call(self.rest)
        {
            return LogqlToken::Function(function);
        }
        LogqlToken::Ident(word.to_owned())
    }
}

/// Returns whether a name is followed by `(`, `by` or `without`, and is therefore a function.
fn is_call(rest: &str) -> bool {
    let rest = rest.trim_start();
    if rest.starts_with('(') {
        return true;
    }
    let end = rest.find(|c: char| c != '_' && !c.is_alphanumeric()).unwrap_or(rest.len());
    matches!(rest[..end].to_lowercase().as_str(), "by" | "without")
}

/// Returns the length in bytes of the Go number literal at the start of `text`. LogQL does not accept all of them.
/// Returns 0 for a prefix without digits, such as `0x`.
fn number_length(text: &str) -> usize {
    let bytes = text.as_bytes();
    let digits = |from: usize, ok: fn(&u8) -> bool| bytes[from.min(bytes.len())..].iter().take_while(|b| ok(b)).count();
    let prefix = if bytes[0] == b'0' { bytes.get(1).map(u8::to_ascii_lowercase) } else { None };
    let hex: fn(&u8) -> bool = |b| b.is_ascii_hexdigit() || matches!(b, b'.' | b'_');
    let decimal: fn(&u8) -> bool = |b| b.is_ascii_digit() || matches!(b, b'.' | b'_');
    let (mut end, exponent) = match prefix {
        Some(b'x') => (2 + digits(2, hex), *b"pP"),
        Some(b'o' | b'b') => (2 + digits(2, decimal), [0, 0]),
        _ => (digits(0, decimal), *b"eE"),
    };
    if matches!(prefix, Some(b'x' | b'o' | b'b')) && end == 2 {
        return 0;
    }
    if bytes.get(end).is_some_and(|b| exponent.contains(b)) {
        let sign = usize::from(matches!(bytes.get(end + 1), Some(b'+' | b'-')));
        let count = digits(end + 1 + sign, u8::is_ascii_digit);
        if count > 0 {
            end += 1 + sign + count;
        }
    }
    end
}
