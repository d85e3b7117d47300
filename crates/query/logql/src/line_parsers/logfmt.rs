//! The `logfmt` stage: `key=value key="quoted value"`.

use crate::ast::LabelExtraction;
use crate::row::sanitize_label_name;
use std::borrow::Cow;
use std::cell::Cell;

type PairSink<'l, 's> = dyn FnMut(Cow<'l, str>, Cow<'l, str>) + 's;

/// Parser flags.
#[derive(Debug, Clone, Copy)]
pub struct LogfmtMode {
    /// Fail at the first invalid pair instead of skipping it.
    pub strict: bool,
    /// Also return keys without a value.
    pub keep_empty: bool,
}

/// go-logfmt's message, with a position starting at 1.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct LogfmtError(String);

/// Calls `found` with each sanitized key and its value.
pub fn parse_pairs<'l>(line: &'l str, mode: LogfmtMode, found: &mut PairSink<'l, '_>) -> Result<(), LogfmtError> {
    parse_raw_pairs(line, mode, &Cell::new(false), |key, value| found(sanitize_label_name(key), value))
        .map_err(LogfmtError)
}

/// Like [`parse_pairs`], but with the keys as written. Stops once `is_done` is set.
pub(crate) fn parse_raw_pairs<'l>(
    line: &'l str,
    mode: LogfmtMode,
    is_done: &Cell<bool>,
    mut found: impl FnMut(&'l str, Cow<'l, str>),
) -> Result<(), String> {
    let bytes = line.as_bytes();
    let mut at = 0;
    let is_ascii = line.is_ascii();
    while at < bytes.len() && !is_done.get() {
        if bytes[at] <= b' ' {
            at += 1;
            continue;
        }
        let LogfmtToken { pair, fault, end } = read_token_of(line, is_ascii, at);
        if let Some((position, message)) = fault.filter(|_| mode.strict) {
            let message = message.map_or_else(|| unexpected_char(line, position), str::to_owned);
            return Err(format!("logfmt syntax error at pos {} : {message}", position + 1));
        }
        if let Some((key, value)) = pair.filter(|(_, value)| !value.is_empty() || mode.keep_empty) {
            found(key, value);
        }
        at = end;
    }
    Ok(())
}

/// Calls `found` with each wanted label that a key gives. Without `extractions`, that is the sanitized key.
pub(crate) fn name_key<'l>(
    key: &'l str,
    extractions: &'l [LabelExtraction],
    is_wanted: &dyn Fn(&str) -> bool,
    mut found: impl FnMut(Cow<'l, str>),
) {
    let own = extractions.is_empty().then(|| sanitize_label_name(key));
    own.filter(|name| is_wanted(name)).into_iter().for_each(&mut found);
    for extraction in
        extractions.iter().filter(|extraction| extraction.expression == key && is_wanted(&extraction.name))
    {
        found(extraction.name.as_str().into());
    }
}

/// A part of a line that ends at white space or after a quoted value.
pub(crate) struct LogfmtToken<'l> {
    pub pair: Option<(&'l str, Cow<'l, str>)>,
    /// The position and the message of a [`PairError`].
    pub fault: Option<(usize, Option<&'static str>)>,
    pub end: usize,
}

pub(crate) fn read_token(line: &str, start: usize) -> LogfmtToken<'_> {
    read_token_of(line, false, start)
}

/// `is_ascii` is true if the line is known to have only ASCII.
#[inline(always)]
fn read_token_of(line: &str, is_ascii: bool, start: usize) -> LogfmtToken<'_> {
    match parse_pair(line, is_ascii, start) {
        Ok((key, value, end)) => LogfmtToken { pair: Some((key, value)), fault: None, end },
        Err(PairError { position, message, pair, end }) => LogfmtToken { pair, fault: Some((position, message)), end },
    }
}

/// An invalid pair, and how lenient parsing continues.
struct PairError<'l> {
    position: usize,
    /// `None` if the character at the position is unexpected.
    message: Option<&'static str>,
    /// The pair, if it can be read in spite of the fault.
    pair: Option<(&'l str, Cow<'l, str>)>,
    /// Where the search for the next pair starts.
    end: usize,
}

/// Returns the position of the next byte that is below `limit` or one of `stops`, or else at least the end of the line.
#[inline(always)]
fn find_stop(bytes: &[u8], mut at: usize, limit: u8, stops: [u8; 2]) -> usize {
    let repeat = |byte: u8| u64::from_le_bytes([byte; 8]);
    // Marks the first byte below a limit, and possibly later ones.
    let mark_below = |word: u64, limit: u8| word.wrapping_sub(repeat(limit)) & !word & repeat(0x80);
    while let Some(word) = bytes.get(at..).and_then(<[u8]>::first_chunk).copied().map(u64::from_le_bytes) {
        let marks =
            stops.iter().fold(mark_below(word, limit), |marks, stop| marks | mark_below(word ^ repeat(*stop), 1));
        if marks != 0 {
            return at + marks.trailing_zeros() as usize / 8;
        }
        at += 8;
    }
    at + bytes.iter().skip(at).take_while(|byte| **byte >= limit && **byte != stops[0] && **byte != stops[1]).count()
}

/// Returns the position of the next white space, `=` or quote, or the end of the line.
#[inline(always)]
fn word_end(bytes: &[u8], from: usize) -> usize {
    find_stop(bytes, from, b' ' + 1, *b"=\"")
}

/// Returns the position of the next white space, or the end of the line.
fn token_end(bytes: &[u8], from: usize) -> usize {
    from + bytes.get(from..).unwrap_or_default().iter().take_while(|b| **b > b' ').count()
}

/// Parses the pair at `start`. Returns key, value and end position.
#[inline(always)]
fn parse_pair(line: &str, is_ascii: bool, start: usize) -> Result<(&str, Cow<'_, str>, usize), PairError<'_>> {
    let bytes = line.as_bytes();
    let no_pair = |position, message| PairError { position, message, pair: None, end: token_end(bytes, start) };
    let repair = |value| if is_ascii { value } else { replace_invalid_chars(value) };
    let at = word_end(bytes, start);
    let key = &line[start..at];
    if key.is_empty() || bytes.get(at) == Some(&b'"') {
        return Err(no_pair(at, None));
    }
    if !is_ascii && !key.is_ascii() && key.contains(char::REPLACEMENT_CHARACTER) {
        return Err(no_pair(at, Some("invalid key")));
    }
    if bytes.get(at) != Some(&b'=') {
        return Ok((key, Cow::Borrowed(""), at));
    }
    let from = at + 1;
    if bytes.get(from) == Some(&b'"') {
        let (value, end) = parse_quoted(line, from)?;
        // As in Loki, the next pair may follow without white space.
        return Ok((key, repair(value), end));
    }
    let position = word_end(bytes, from);
    let end = token_end(bytes, position);
    let value = &line[from..end];
    if position == end {
        return Ok((key, repair(Cow::Borrowed(value)), end));
    }
    let pair = may_have_equals(value).then(|| (key, repair(Cow::Borrowed(value))));
    Err(PairError { position, message: None, pair, end })
}

/// Returns whether an unquoted value may contain `=`, as in `uri=/search?q=x` and `token=YWJj==`. It may not if two
/// pairs seem to be joined, as in `a=b=c`.
fn may_have_equals(value: &str) -> bool {
    let is_padded = !value.trim_end_matches('=').contains('=');
    let has_other = value.bytes().any(|b| !(b.is_ascii_alphanumeric() || matches!(b, b'_' | b'=') || b >= 0x80));
    !value.contains('"') && !value.starts_with('=') && (is_padded || has_other)
}

fn unexpected_char(line: &str, at: usize) -> String {
    format!("unexpected '{}'", line[at..].chars().next().unwrap_or(' '))
}

/// Parses the quoted value at `start`. Returns the value and the position after the closing quote. Without a closing
/// quote, the rest of the line belongs to the value, and the pair is invalid.
#[inline]
fn parse_quoted(line: &str, start: usize) -> Result<(Cow<'_, str>, usize), PairError<'_>> {
    let bytes = line.as_bytes();
    let mut at = start + 1;
    let mut escaped = false;
    loop {
        at = find_stop(bytes, at, 0, *b"\"\\");
        match bytes.get(at) {
            None => {
                let position = bytes.len();
                let message = Some("unterminated quoted value");
                return Err(PairError { position, message, pair: None, end: position });
            }
            Some(b'"') => break,
            Some(_) => {
                escaped = true;
                at += 2;
            }
        }
    }
    let inner = &line[start + 1..at];
    let value = if escaped { super::json::unescape(inner) } else { Some(Cow::Borrowed(inner)) };
    match value {
        Some(value) => Ok((value, at + 1)),
        None => Err(PairError { position: at + 1, message: Some("invalid quoted value"), pair: None, end: at + 1 }),
    }
}

/// Replaces U+FFFD, which stands for bytes that were not valid UTF-8, by spaces.
fn replace_invalid_chars(value: Cow<'_, str>) -> Cow<'_, str> {
    if !value.is_ascii() && value.contains(char::REPLACEMENT_CHARACTER) {
        Cow::Owned(value.replace(char::REPLACEMENT_CHARACTER, " "))
    } else {
        value
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(line: &str, strict: bool, want: &[(&str, &str)], error: Option<&str>) {
        let mut got: Vec<(String, String)> = Vec::new();
        let mode = LogfmtMode { strict, keep_empty: true };
        let result = parse_pairs(line, mode, &mut |key, value| got.push((key.into_owned(), value.into_owned())));
        let got: Vec<(&str, &str)> = got.iter().map(|(k, v)| (k.as_str(), v.as_str())).collect();
        assert_eq!((got.as_slice(), result.err().map(|error| error.0).as_deref()), (want, error), "{line}");
    }

    #[test]
    fn valid_lines() {
        check("a=1 b=\"x y\"  c", true, &[("a", "1"), ("b", "x y"), ("c", "")], None);
        check(r#"m="a\"b\nc" foo.bar=1"#, true, &[("m", "a\"b\nc"), ("foo_bar", "1")], None);
        check("", true, &[], None);
        check("é=ü", true, &[("_", "ü")], None);
        check(r#"msg="cache miss", hits=12"#, true, &[("msg", "cache miss"), ("_", ""), ("hits", "12")], None);
        check(r#"a="x"b=1"#, true, &[("a", "x"), ("b", "1")], None);
    }

    #[test]
    fn words_of_any_length_end_at_their_delimiters() {
        for word in (1..20).map(|len| "x".repeat(len)) {
            let line = format!("{word}={word}é!\t{word}=\"{word}\\\" {word}\" {word}");
            check(
                &line,
                true,
                &[(&word, &format!("{word}é!")), (&word, &format!("{word}\" {word}")), (&word, "")],
                None,
            );
        }
    }

    #[test]
    fn lenient_parsing_keeps_readable_pairs() {
        let check = |line: &str, want: &[(&str, &str)]| check(line, false, want, None);
        check(r#"try=2 note="host gone user=root left=9"#, &[("try", "2")]);
        check(r#"a="x\q y=1 z" b=1"#, &[("b", "1")]);
        check("uri=/topics/?parent=774 m=GET", &[("uri", "/topics/?parent=774"), ("m", "GET")]);
        check("token=YWJj== filter=a=b,c=d", &[("token", "YWJj=="), ("filter", "a=b,c=d")]);
        check("a=b=c d====e=f g=h\"i j=k", &[("j", "k")]);
    }

    #[test]
    fn invalid_lines() {
        check("a=1 b=c=d e=2", false, &[("a", "1"), ("e", "2")], None);
        check("a=1 b=c=d e=2", true, &[("a", "1")], Some("logfmt syntax error at pos 8 : unexpected '='"));
        check("a=\"x", true, &[], Some("logfmt syntax error at pos 5 : unterminated quoted value"));
        check("a=\"x\\", true, &[], Some("logfmt syntax error at pos 6 : unterminated quoted value"));
        check("a=\"x\"=1", true, &[("a", "x")], Some("logfmt syntax error at pos 6 : unexpected '='"));
        check("a=\"\\q\" b=1", true, &[], Some("logfmt syntax error at pos 7 : invalid quoted value"));
        check("=x", true, &[], Some("logfmt syntax error at pos 1 : unexpected '='"));
    }
}
