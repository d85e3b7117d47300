//! Recognizes the lines of stack traces. Agents often send each as an entry of its own, so no test needs the line before.

use crate::format_table::TitleMeaning;
use crate::text_search::has_byte;
use wire::stack_trace_lines::PYTHON_TRACEBACK;

/// Twisted writes these between the frames, and before an exception that has none.
const TWISTED_CATCH: &str = "--- <exception caught here>";
const TWISTED_FAILURE: &str = "Failure: ";

/// Whether a line continues the one before it.
pub fn is_indented(line: &str) -> bool {
    line.is_empty() || line.starts_with("  ") || line.starts_with('\t')
}

/// Removes the indentation, and the bars of Python's exception groups.
#[inline]
pub fn strip_margin(line: &str) -> &str {
    &line[line.bytes().take_while(|byte| matches!(byte, b' ' | b'\t' | b'|')).count()..]
}

#[inline]
fn split_margin(line: &str) -> (&str, &str) {
    line.split_at(line.len() - strip_margin(line).len())
}

fn is_name_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'$' | b'\\')
}

fn split_name(line: &str) -> (&str, &str) {
    line.split_at(line.bytes().take_while(|byte| is_name_byte(*byte)).count())
}

/// Matches `KeyError`, `java.io.IOException` and `django.core.exceptions.ImproperlyConfigured`.
pub fn is_exception_name(word: &str) -> bool {
    if !word.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_') || !word.bytes().all(is_name_byte) {
        return false;
    }
    let (module, class) = word.rsplit_once('.').unwrap_or(("", word));
    class.starts_with(|c: char| c.is_ascii_uppercase())
        && (["Error", "Exception", "DoesNotExist", "NotFound"].iter().any(|end| class.ends_with(end))
            || ["exceptions", "errors", ".exc"].iter().any(|end| module.ends_with(end)))
}

/// Returns the class of the exception that a title names, or `panic`.
pub fn exception_name(title: &str) -> Option<&str> {
    let words = title.split([' ', '(', ')', '<', '[']).map(|word| word.trim_end_matches(':'));
    let mut names = words.filter_map(|word| match word {
        "panic" | "panicked" => Some("panic"),
        "Exception" => None,
        _ => (is_exception_name(word) || (word.contains("::") && word.starts_with(char::is_uppercase))).then_some(word),
    });
    let is_class = |name: &&str| name.bytes().all(is_name_byte) && name.contains(char::is_uppercase);
    names.next().or_else(|| title.split_once(':').map(|(name, _)| name).filter(is_class))
}

/// Splits the line or the title of an exception into its class and its message, which may be empty.
pub fn split_exception(text: &str) -> (&str, &str) {
    let (class, message) = text.split_once(": ").unwrap_or((text.trim_end_matches(':'), ""));
    (class, message.trim_ascii())
}

/// Returns `Declined` for `shop.errors.Declined`.
pub fn strip_module(class: &str) -> &str {
    class.rsplit('.').next().unwrap_or(class)
}

/// Removes what Twisted puts before the name that Python gives an exception.
fn strip_twisted_prefix(text: &str) -> &str {
    let text = text.strip_prefix(TWISTED_FAILURE).unwrap_or(text);
    text.strip_prefix("builtins.").unwrap_or(text)
}

/// Returns a line without its margin if it begins with the class of an exception. The table of formats has the other
/// forms.
fn read_exception(line: &str) -> Option<&str> {
    let (margin, text) = split_margin(line);
    // Most lines begin with a time or an address.
    if !matches!(text.as_bytes(), [b'A'..=b'Z' | b'a'..=b'z' | b'_', ..]) {
        return None;
    }
    // Frames are the most common lines with a margin.
    if text.starts_with("at ") {
        return None;
    }
    let (name, rest) = split_name(text);
    let has_form = match margin.as_bytes() {
        b"" | b"  " => matches!(rest.trim_ascii_start().as_bytes(), [] | [b':' | b'[' | b'(', ..]),
        // Some frameworks indent a whole trace. Source code and dumps of objects have four spaces too, but no sentence.
        b"    " => read_message(rest).is_some_and(|message| message.contains(' ') || message.starts_with('\'')),
        b"\t" => return names_class(text.trim_start_matches(TWISTED_FAILURE)).then_some(strip_twisted_prefix(text)),
        [b' ' | b'\t', .., b'|', b' '] => return names_class(text).then_some(text),
        _ => false,
    };
    if has_form && is_exception_name(name) { Some(text) } else { None }
}

/// Returns the text after the class of an exception, unless it looks like a member of an object.
fn read_message(rest: &str) -> Option<&str> {
    // Go's tests align their reports with spaces, as in `Error:      Not equal`.
    let is_message = |text: &&str| !text.ends_with([',', '{', '[']) && !text.starts_with(' ') && *text != "nil";
    rest.strip_prefix(": ").filter(is_message)
}

/// Behind a tab or a bar, any class with its module and a message is an exception, such as `shop.OutOfStock: a`.
fn names_class(text: &str) -> bool {
    let (name, rest) = split_name(text);
    let is_qualified = name.starts_with(|c: char| c.is_ascii_lowercase())
        && name.rsplit_once('.').is_some_and(|(_, class)| class.starts_with(|c: char| c.is_ascii_uppercase()));
    match rest {
        "" | ":" => is_qualified && is_exception_name(name),
        _ => read_message(rest).is_some() && (is_qualified || is_exception_name(name)),
    }
}

/// Returns the line after the frames of the last Python traceback, however far that is indented.
pub fn find_python_exception(text: &str) -> Option<&str> {
    let header = memchr::memmem::find_iter(text.as_bytes(), PYTHON_TRACEBACK).last()?;
    let mut lines = text[header..].lines().skip(1).peekable();
    let (margin, first) = split_margin(lines.peek().copied()?);
    let is_python = ["File \"", TWISTED_CATCH, TWISTED_FAILURE].iter().any(|start| first.starts_with(start));
    // Frames are two spaces further in than their exception.
    let margin = if is_python { margin.strip_suffix("  ").unwrap_or(margin) } else { "" };

    let mut inner = lines.map(|line| line.strip_prefix(margin).unwrap_or(line));
    let exception = inner.find(|line| !is_indented(line) && !line.starts_with(TWISTED_CATCH))?;
    Some(if margin == "\t" { strip_twisted_prefix(exception) } else { exception })
}

/// Returns the line that names the exception of a text: in Python the one after the last frame, otherwise the first.
pub fn find_exception(text: &str) -> Option<&str> {
    if text.is_empty() {
        return None;
    }
    if !has_byte(text, b'\n') {
        return read_exception(text);
    }
    let is_crash = |line: &&str| !is_indented(line) && TitleMeaning::Crash.is_in(line);
    let named = find_python_exception(text).or_else(|| text.lines().find_map(read_exception));
    named.or_else(|| text.lines().skip(1).find(is_crash))
}
