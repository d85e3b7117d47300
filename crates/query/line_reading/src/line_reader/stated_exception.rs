//! Reads an exception that structured metadata states. OpenTelemetry's attributes and Sentry's events both arrive so.

use super::{LineReader, strip_colors};
use crate::line_pattern::PatternKind;
use crate::own_frame::{find_own_frame, format_stated_frame};
use crate::severity::LineSeverity;
use crate::stack_trace::{find_exception, find_python_exception, split_exception, strip_module};
use crate::text_search::first_line;
use wire::stack_trace_lines::PYTHON_TRACEBACK;

/// Leaves a third of a title to the message.
const MAX_CLASS_BYTES: usize = 200;
/// `Http404` and `*s3.NoSuchKey` are names. With more digits, a sender has probably put an id there.
const MAX_CLASS_DIGITS: usize = 4;

/// A field that is not stated is empty.
#[derive(Default)]
pub(super) struct StatedException<'m> {
    pub class: &'m str,
    pub message: &'m str,
    stack_trace: &'m str,
    /// The innermost frame that the sender counts to the application.
    file: &'m str,
    function: &'m str,
    /// The call that has logged it.
    logging_file: &'m str,
    logging_function: &'m str,
}

impl<'m> StatedException<'m> {
    /// Returns whether the field is one of an exception.
    #[inline]
    pub fn add_field(&mut self, name: &str, value: &'m str) -> bool {
        let field = match name {
            "exception_type" => &mut self.class,
            "exception_message" => &mut self.message,
            "exception_stacktrace" => &mut self.stack_trace,
            "exception_file" => &mut self.file,
            "exception_function" => &mut self.function,
            // OpenTelemetry has renamed both.
            "code_file_path" | "code_filepath" => &mut self.logging_file,
            "code_function_name" | "code_function" => &mut self.logging_function,
            _ => return false,
        };
        *field = value;
        true
    }

    /// Whether it has a message or a stack trace, but no class.
    #[inline]
    pub fn is_unnamed(&self) -> bool {
        self.class.is_empty() && !(self.message.is_empty() && self.stack_trace.is_empty())
    }

    /// Python's logging handler states the class without its module, and only the first argument as the message:
    /// `FileNotFoundError` and `2`. The last line of the traceback has both in full.
    fn class_and_message(&self) -> (&'m str, &'m str) {
        let Some((class, message)) = find_python_exception(self.stack_trace).map(split_exception) else {
            return (self.class, self.message);
        };
        // The traceback may be cut off, or be quoted by the message.
        if strip_module(class) != strip_module(self.class) {
            return (self.class, self.message);
        }
        (class, if message.is_empty() { self.message } else { message })
    }

    /// Whether the line is the stack trace of this exception, as that of a Sentry event is.
    fn is_printed_in(&self, line: &str) -> bool {
        let is_trace =
            line.starts_with(self.class) || (line.starts_with(PYTHON_TRACEBACK) && line.contains(self.class));
        is_trace && self.stack_trace.is_empty() && line.contains(self.message)
    }
}

impl LineReader {
    /// Whatever its class is named, it is an exception.
    pub(super) fn read_stated_exception(
        &mut self,
        line: &str,
        stated: &StatedException<'_>,
        level: Option<LineSeverity>,
    ) {
        let (class, message) = stated.class_and_message();
        if is_class_name(class) {
            self.pattern.title.push_str(class);
        } else {
            self.add_to_title(class);
        }

        if stated.is_printed_in(line) {
            self.set_class(PatternKind::Exception, level, LineSeverity::Error);
            self.add_to_title(&strip_colors(message));
        } else {
            self.set_class(PatternKind::AttachedException, level, LineSeverity::Error);
            self.add_to_title(message);
        }
        self.set_stated_frame(line, stated);
    }

    /// OpenTelemetry allows an exception without a class. It continues the title of a line that was read as a message.
    #[cold]
    pub(super) fn attach_unnamed_exception(
        &mut self,
        line: &str,
        stated: &StatedException<'_>,
        stated_level: Option<LineSeverity>,
    ) {
        // Some loggers attach their own stack to any message.
        let text = find_exception(stated.stack_trace).unwrap_or(stated.message).trim_ascii();
        if text.is_empty() || !matches!(self.pattern.kind, PatternKind::Message | PatternKind::Untitled) {
            return;
        }
        let level = self.pattern.has_level.then_some(self.pattern.severity).or(stated_level);
        self.set_class(PatternKind::AttachedException, level, LineSeverity::Error);
        self.trace_part.clear();

        if self.pattern.title.is_empty() || !first_line(line).contains(first_line(text)) {
            self.add_to_title(text);
        }
        self.set_stated_frame(line, stated);
    }

    /// The place of the logging call is the last resort, because one handler may log the exceptions of all others.
    fn set_stated_frame(&mut self, line: &str, stated: &StatedException<'_>) {
        let printed = find_own_frame(if stated.stack_trace.is_empty() { line } else { stated.stack_trace });
        // Python's SDK counts an installed package to the application only if it is told to.
        let mut frame = format_stated_frame(stated.file, stated.function, stated.file.contains("-packages"));
        if frame.is_empty() && printed.is_empty() {
            frame = format_stated_frame(stated.logging_file, stated.logging_function, false);
        }
        self.pattern.set_frames(&frame, &printed);
    }
}

fn is_class_name(class: &str) -> bool {
    class.len() <= MAX_CLASS_BYTES
        && !class.starts_with(|c: char| c.is_ascii_digit() || c == '/')
        && class.bytes().all(|byte| byte.is_ascii_alphanumeric() || br"._$*:/\-".contains(&byte))
        && class.bytes().filter(u8::is_ascii_digit).count() <= MAX_CLASS_DIGITS
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Labels;

    const PYTHON: &str = "Traceback (most recent call last):\n  File \"/app/cart.py\", line 7, in total\n";
    const JAVA: &str = "Declined: no card\n\tat com.pay.Api.post(Api.java:1)\n\tat shop.Cart.total(Cart.java:7)";

    /// `fields` are `name=value`, separated by `|`. A name that begins with `_` continues `exception`.
    fn check(line: &str, fields: &str, want: &str) {
        let pairs = fields.split('|').map(|field| field.split_once('=').expect("a pair"));
        let metadata = Labels::from_pairs(pairs.map(|(name, value)| match name.strip_prefix('_') {
            Some(name) => (format!("exception_{name}"), value),
            None => (name.to_owned(), value),
        }));
        let mut reader = LineReader::default();
        reader.read_line(line, Some(&metadata), None);
        let pattern = reader.pattern;
        assert_eq!(format!("{:?} {:?} {}", pattern.severity, pattern.kind, pattern.full_title()), want, "{fields}");
    }

    #[test]
    fn any_stated_class_is_an_exception() {
        for class in ["*errors.errorString", "*s3.NoSuchKey", "PaymentDeclined", r"App\OutOfStock", "Http404"] {
            let want = format!("Error Exception {class}: order <_>");
            check(&format!("{class}: order 7"), &format!("_type={class}|_message=order 7"), &want);
        }
        check("failed", "_type=ORDER_20391|_message=a", "Error AttachedException <_>: a");
        check("failed", "_type=a @ b", "Error AttachedException a <_> b");
    }

    #[test]
    fn a_title_is_the_last_line_of_the_traceback() {
        for (class, message, last_line, want) in [
            ("KeyError", "PORT", "KeyError: 'PORT'", "KeyError: 'PORT'"),
            ("OSError", "28", "OSError: [Errno 28] No space", "OSError: [Errno <_>] No space"),
            ("Declined", "402", "shop.Declined: no card", "shop.Declined: no card"),
            ("ValueError", "\nfirst", "ValueError: \nfirst", "ValueError: first"),
            ("Remote", "lost", "KeyError: 'quoted'", "Remote: lost"),
        ] {
            let fields = format!("_type={class}|_message={message}|_stacktrace={PYTHON}{last_line}");
            check("failed", &fields, &format!("Error AttachedException {want} @ cart.py in total"));
        }
    }

    #[test]
    fn a_message_without_a_class_continues_the_title() {
        check("checkout", "_message=no card", "Error AttachedException checkout: no card");
        check("WARN pay: no card", "_message=no card", "Warning AttachedException WARN pay: no card");
        check("", "_message=no card", "Error AttachedException no card");
        check("", "_message=no card|level=warn", "Warning AttachedException no card");
        let want = "Error AttachedException save: KeyError: 'a' @ cart.py in total";
        check("save", &format!("_stacktrace={PYTHON}KeyError: 'a'"), want);
        check("saved", "_stacktrace=main.save()", "Info Message saved");
        check("GET /cart 200", "_message=no card", "Info Request GET /cart 200");
    }

    #[test]
    fn the_stated_frame_wins_over_the_trace_and_that_over_the_logging_call() {
        for (line, fields, want) in [
            (JAVA, "_file=Cart.java|_function=lambda$total$0", " @ Cart.java in total"),
            (JAVA, "_file=/go/pkg/mod/pq@v1.1/conn.go|_function=query", " @ Api.java in post"),
            (JAVA, "code_file_path=Log.java|code_function_name=write", " @ Api.java in post"),
            ("Declined", "_file=/venv/site-packages/shop/cart.py|_function=total", " @ cart.py in total"),
            ("Declined", "_file=/src/Cart.cs|_function=int Cart.Total(int id)", " @ Cart.cs in Total"),
            ("Declined", "code_file_path=/src/cart.go|code_function_name=main.(*Cart).total", " @ cart.go in total"),
            ("Declined", "code_filepath=/app/cart.py|code_function=total", " @ cart.py in total"),
            ("Declined", "code_file_path=/venv/site-packages/django/utils/log.py", ""),
            ("Declined", "code_file_path=Valve.java|code_function_name=org.apache.Valve.invoke", ""),
        ] {
            check(line, &format!("_type=Declined|{fields}"), &format!("Error Exception Declined{want}"));
        }
    }
}
