//! Recognizes the lines of stack traces. Agents often send each as an entry of its own, so no test needs the line before.

use crate::format_table::TitleMeaning;
use crate::text_search::has_byte;
use wire::stack_trace_lines::PYTHON_TRACEBACK;

/// Whether a line continues the one before it.
pub fn is_indented(line: &str) -> bool {
    line.is_empty() || line.starts_with("  ") || line.starts_with('\t')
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

/// Whether a line begins with the class of an exception. The table of formats has the other forms.
fn is_exception(line: &str) -> bool {
    // Some frameworks indent a whole trace. Source code and dumps of objects have four spaces too, but no sentence.
    if let Some(inner) = line.strip_prefix("    ") {
        let (name, rest) = split_name(inner);
        let is_sentence = |text: &str| text.contains(' ') && !text.ends_with([',', '{', '[']);
        return rest.strip_prefix(": ").is_some_and(is_sentence) && is_exception_name(name);
    }

    let line = line.strip_prefix("  ").unwrap_or(line);
    let (name, rest) = split_name(line);
    matches!(rest.trim_ascii_start().as_bytes(), [] | [b':' | b'[' | b'(', ..]) && is_exception_name(name)
}

/// Returns the line that names the exception of a text: in Python the one after the last frame, otherwise the first.
pub fn find_exception(text: &str) -> Option<&str> {
    if text.is_empty() {
        return None;
    }
    if !has_byte(text, b'\n') {
        return is_exception(text).then_some(text);
    }
    let header = memchr::memmem::find_iter(text.as_bytes(), PYTHON_TRACEBACK).last();
    let python = header.and_then(|start| text[start..].lines().skip(1).find(|line| !is_indented(line)));
    let is_crash = |line: &&str| !is_indented(line) && TitleMeaning::Crash.is_in(line);
    python.or_else(|| text.lines().find(|line| is_exception(line))).or_else(|| text.lines().skip(1).find(is_crash))
}
