//! When a logged error and a reported one are the same. A program often prints an exception otherwise than its SDK does.

use line_reading::{LinePattern, WILDCARD, split_exception, strip_module, strip_stated_code};

/// Python's own classes, which have no other message than the one that they print.
const PYTHON_CLASSES: &str = "AssertionError AttributeError ConnectionError Exception FileNotFoundError ImportError \
    IndexError KeyError LookupError NameError NotImplementedError OSError PermissionError RuntimeError TimeoutError \
    TypeError ValueError ZeroDivisionError";

/// Errors are the same if they share a key.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct CopyKey<'s> {
    class: &'s str,
    text: &'s str,
    values: &'s str,
    /// `None` stands for any frame.
    frame: Option<&'s str>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CopyRule {
    /// Two messages. A logger puts its level and name before one, and the SDK does not.
    Message,
    /// Two exceptions with the same title, frame and masked values.
    Values,
    /// The same with other values, which a summary may have merged.
    Exception,
    /// The same, but the traceback was not shipped with the logged one.
    MissingFrame,
    /// Node.js prints `TypeError [ERR_INVALID_URL]` for a `TypeError`, and its SDK removes paths from messages.
    Abridged,
    /// The same class in the same frame. Python's SDK prefers the attributes `message` and `detail` to what is printed.
    Reworded,
    /// A logged message that ends with the message of a reported exception.
    Quoted,
}

impl CopyRule {
    /// The strictest first, so that a loose rule takes no line that has a better match.
    pub const ALL: [CopyRule; 7] = [
        CopyRule::Message,
        CopyRule::Values,
        CopyRule::Exception,
        CopyRule::MissingFrame,
        CopyRule::Abridged,
        CopyRule::Reworded,
        CopyRule::Quoted,
    ];

    /// Such a rule skips errors that a stricter one has matched. Their other lines have no copy with another text.
    pub fn allows_other_text(self) -> bool {
        matches!(self, CopyRule::Abridged | CopyRule::Reworded)
    }

    /// Whether two errors with the same key can be one. Their messages may be unrelated only if the SDK has another.
    pub fn may_pair(self, reported: &LinePattern, logged: &LinePattern) -> bool {
        if self != CopyRule::Reworded {
            return true;
        }
        let (class, message) = split_exception(&reported.title);
        let (logged_class, logged_message) = split_exception(&logged.title);
        let is_group = logged_class.ends_with("ExceptionGroup") || class == "AggregateError";
        let may_have_attributes =
            logged.printed_frame().contains(".py") && !PYTHON_CLASSES.split(' ').any(|known| known == class);
        is_group || may_have_attributes || message.contains(logged_message) || logged_message.contains(message)
    }

    /// The best key comes first.
    pub fn keys_of_reported<'s>(self, pattern: &'s LinePattern, values: &'s str) -> Vec<CopyKey<'s>> {
        if pattern.is_exception() == (self == CopyRule::Message) {
            return Vec::new();
        }
        let title = pattern.title.as_str();
        let frame = pattern.printed_frame();
        let (name, message) = split_exception(title);
        let mut classes = vec![strip_module(name)];
        // A stated class keeps its digits, and a printed one does not.
        if name.contains(|c: char| c.is_ascii_digit()) {
            classes.push(WILDCARD);
        }

        match self {
            CopyRule::Message | CopyRule::MissingFrame => vec![CopyKey::of_text(title)],
            CopyRule::Values => vec![CopyKey { values, frame: Some(frame), ..CopyKey::of_text(title) }],
            CopyRule::Exception => vec![CopyKey { frame: Some(frame), ..CopyKey::of_text(title) }],
            // Python's SDK appends the place of a syntax error, which a traceback prints as its last frame.
            CopyRule::Abridged if message.ends_with(", line <_>)") => {
                combine_keys(&classes, remove_paths(message.rsplit_once(" (").unwrap_or_default().0), &[None])
            }
            CopyRule::Abridged if frame.is_empty() => combine_keys(&classes, remove_paths(message), &[None]),
            CopyRule::Abridged => combine_keys(&classes, remove_paths(message), &[Some(frame), Some("")]),
            CopyRule::Reworded => {
                // Python's group is reported as its last member.
                classes.push("ExceptionGroup");
                combine_keys(&classes, "", &[Some(frame), Some("")])
            }
            CopyRule::Quoted if message.contains(char::is_alphabetic) => {
                vec![CopyKey::of_text(title), CopyKey::of_text(message)]
            }
            CopyRule::Quoted => vec![CopyKey::of_text(title)],
        }
    }

    /// The best key comes first.
    pub fn keys_of_logged<'s>(self, pattern: &'s LinePattern, values: &'s str) -> Vec<CopyKey<'s>> {
        if pattern.is_exception() == matches!(self, CopyRule::Message | CopyRule::Quoted) {
            return Vec::new();
        }
        let title = pattern.title.as_str();
        let frame = pattern.printed_frame();
        let (name, message) = split_exception(title);

        match self {
            CopyRule::Message => {
                let mut keys = list_endings(title);
                keys.extend(strip_stated_code(title).map(list_endings).unwrap_or_default());
                keys
            }
            CopyRule::Values => vec![CopyKey { values, frame: Some(frame), ..CopyKey::of_text(title) }],
            CopyRule::Exception => vec![CopyKey { frame: Some(frame), ..CopyKey::of_text(title) }],
            CopyRule::MissingFrame if frame.is_empty() => vec![CopyKey::of_text(title)],
            CopyRule::MissingFrame => Vec::new(),
            CopyRule::Abridged => {
                // Node.js prints the name of a subclass that has set none, and its SDK reports `Error`.
                let mut classes = list_classes(name);
                classes.push("Error");
                combine_keys(&classes, remove_paths(message), &[Some(frame), None])
            }
            // Without a frame, the class suffices only if it is all that is known: the message began in the next line.
            CopyRule::Reworded if frame.is_empty() && !message.is_empty() => Vec::new(),
            CopyRule::Reworded => {
                // JavaScript's group is reported as itself, and may be read as a member.
                let mut classes = list_classes(name);
                classes.push("AggregateError");
                combine_keys(&classes, "", &[Some(frame)])
            }
            // Node.js prints an error without a stack as `[TypeError: fetch failed] {`.
            CopyRule::Quoted if title.starts_with('[') && title.ends_with("] {") => {
                list_endings(&title[1..title.len() - "] {".len()])
            }
            CopyRule::Quoted => list_endings(title),
        }
    }
}

impl<'s> CopyKey<'s> {
    fn of_text(text: &'s str) -> CopyKey<'s> {
        CopyKey { text, ..CopyKey::default() }
    }
}

fn combine_keys<'s>(classes: &[&'s str], text: &'s str, frames: &[Option<&'s str>]) -> Vec<CopyKey<'s>> {
    let mut keys = Vec::new();
    for &frame in frames {
        keys.extend(classes.iter().map(|&class| CopyKey { class, text, values: "", frame }));
    }
    keys
}

/// The title, and what is left of it after each word.
fn list_endings(title: &str) -> Vec<CopyKey<'_>> {
    let endings = title.match_indices([' ', ':', '\t']).map(|(at, _)| &title[at + 1..]);
    [title].into_iter().chain(endings).filter(|ending| !ending.is_empty()).map(CopyKey::of_text).collect()
}

/// Either word of `DOMException [TimeoutError]` may be the reported class. Words such as `Uncaught` can come before.
fn list_classes(name: &str) -> Vec<&str> {
    name.rsplit(' ').take(2).map(|word| strip_module(word.trim_matches(['[', ']']))).collect()
}

/// The SDK turns `ENOENT, rename '/a' -> '/b'` into `ENOENT, rename  ->`.
fn remove_paths(message: &str) -> &str {
    let start = message.split(" '").next().unwrap_or(message);
    start.strip_suffix("->").unwrap_or(start).trim_ascii_end()
}
