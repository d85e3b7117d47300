//! Recognises the single lines of which stack traces consist.

/// The line before a trace is examined in this many bytes.
const MAX_HEAD_BYTES: usize = 1024;
const ERROR_WORDS: [&str; 12] =
    ["error", "exception", "crit", "fatal", "severe", "panic", "emerg", "fail", "warn", " err]", " wrn]", " ftl]"];
/// The title above the frames of Python.
pub const PYTHON_TRACEBACK: &str = "Traceback (most recent call last)";
const JAVA_UNCAUGHT: &str = "Exception in thread ";
const GO_PANIC: &str = "panic: ";
/// Lines that libraries append to the text of a Python exception.
const PYTHON_DETAILS: [&str; 11] = [
    "LINE ",
    "DETAIL:",
    "HINT:",
    "CONTEXT:",
    "QUERY:",
    "[SQL:",
    "[parameters:",
    "(Background on",
    "For more information",
    "Stacktrace:",
    "Call log:",
];
/// The lines that are recognised by their start, after any indentation.
const STARTS: [(&str, LineShape); 25] = [
    (PYTHON_TRACEBACK, LineShape::Traceback),
    ("+ Exception Group Traceback", LineShape::GroupTraceback),
    ("Stack (most recent call last):", LineShape::PythonStack),
    ("During handling of the above exception", LineShape::PythonChain),
    ("The above exception was the direct cause", LineShape::PythonChain),
    ("Stack trace:", LineShape::Frame),
    ("[stacktrace]", LineShape::Frame),
    ("(Use `node --trace-uncaught", LineShape::Frame),
    ("--- End of ", LineShape::FramesEnd),
    ("Caused by:", LineShape::Cause),
    ("Suppressed: ", LineShape::Cause),
    ("Wrapped by: ", LineShape::Cause),
    ("---> ", LineShape::Cause),
    ("[previous exception] ", LineShape::Cause),
    ("Stack backtrace:", LineShape::Cause),
    ("Node.js v", LineShape::NodeVersion),
    (GO_PANIC, LineShape::GoPanic),
    ("fatal error: ", LineShape::GoPanic),
    ("[signal SIG", LineShape::GoNote),
    ("runtime stack:", LineShape::GoNote),
    ("...additional frames elided...", LineShape::GoNote),
    ("exit status ", LineShape::GoExit),
    ("stack backtrace:", LineShape::RustNote),
    ("note: run with `RUST_BACKTRACE", LineShape::RustNote),
    ("note: Some details are omitted", LineShape::RustNote),
];

/// What a line can be in a stack trace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LineShape {
    /// `java.lang.IllegalStateException: text`, `TypeError: text`
    Exception,
    /// `app.rb:3:in 'save': text (RuntimeError)`
    RubyException,
    /// `at f (x.js:1:2)`, `from x.rb:5:in 'f'`, `#0 x.php(3): f()`, or the title above such lines
    Frame,
    /// `... 5 more`
    FramesEnd,
    /// `Caused by: text`
    Cause,
    /// The bracket that closes an error of Node.js, or the context of Laravel.
    Closing,
    NodeVersion,
    Traceback,
    GroupTraceback,
    /// The title of a stack that Python's logging appends without an exception.
    PythonStack,
    /// `File "x.py", line 7`
    PythonFrame,
    /// The sentence between chained exceptions.
    PythonChain,
    GoPanic,
    /// `goroutine 7 [running]:`
    Goroutine,
    /// `/src/shop.go:41 +0x1d`, below the name of its function
    GoLocation,
    GoNote,
    GoExit,
    RustPanic,
    RustNote,
    Other,
}

impl LineShape {
    pub fn of(line: &str) -> LineShape {
        let text = line.trim();
        let is_indented = is_indented(line);
        if let Some((_, shape)) = STARTS.iter().find(|(start, _)| text.starts_with(start)) {
            return *shape;
        }
        match text.split_once(' ').unwrap_or((text, "")) {
            ("at", place) if is_place(place, is_indented) => LineShape::Frame,
            ("...", rest) if rest.ends_with(" more") || rest.ends_with(" frames omitted") => LineShape::FramesEnd,
            ("Next", rest) if is_exception(rest) => LineShape::Cause,
            ("File", rest) if is_indented && rest.starts_with('"') && rest.contains("\", line ") => {
                LineShape::PythonFrame
            }
            ("goroutine", rest) if starts_with_digit(rest) && rest.ends_with("]:") => LineShape::Goroutine,
            ("thread", rest) if rest.starts_with('\'') && rest.contains(" panicked at ") => LineShape::RustPanic,
            ("left:", _) if is_indented => LineShape::RustNote,
            ("}" | "]", "") => LineShape::Closing,
            (word, _) if word.starts_with("\"}") || word.starts_with("\",\"") => LineShape::Closing,
            (word, call) if is_php_frame(word, call) => LineShape::Frame,
            (word, _) if is_indented && is_go_location(word) => LineShape::GoLocation,
            _ if is_exception(text) => LineShape::Exception,
            _ => ruby_shape(text),
        }
    }
}

/// Whether a line is the first of the trace with which a program reports a crash. Such a line may have no word for an
/// error. Stored levels depend on this, as on the names in [`crate::levels`].
pub fn begins_crash_report(line: &str) -> bool {
    [PYTHON_TRACEBACK, JAVA_UNCAUGHT, GO_PANIC].iter().any(|start| line.starts_with(start))
        || (line.starts_with("thread '") && line.contains("' panicked at "))
}

pub(crate) fn is_indented(line: &str) -> bool {
    line.starts_with([' ', '\t'])
}

fn head(line: &str) -> &str {
    &line[..line.floor_char_boundary(MAX_HEAD_BYTES)]
}

fn starts_with_digit(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_digit())
}

/// Whether the text after `at` is a place in a program. Without indentation, a sentence may begin with `at`.
fn is_place(text: &str, is_indented: bool) -> bool {
    match is_indented {
        true => !starts_with_digit(text) && (text.contains(['(', ':']) || text.contains(" in ")),
        false => text.split_once('(').is_some_and(|(name, _)| name.contains('.') && !name.trim_end().contains(' ')),
    }
}

/// Matches `#0` followed by `/srv/index.php(9): f()`, `[internal function]: f()` or `{main}`.
fn is_php_frame(number: &str, call: &str) -> bool {
    number.strip_prefix('#').is_some_and(starts_with_digit)
        && (call == "{main}" || call.contains("): ") || call.contains("]: "))
}

fn is_go_location(word: &str) -> bool {
    let Some((file, line)) = word.rsplit_once(':') else { return false };
    starts_with_digit(line) && (file.ends_with(".go") || file.ends_with(".s") || file == "<autogenerated>")
}

/// Tells `app.rb:3:in 'save'` from the same with the text of an exception after it.
fn ruby_shape(text: &str) -> LineShape {
    let Some((place, method)) = text.split_once(":in ") else { return LineShape::Other };
    if !place.ends_with(|c: char| c.is_ascii_digit()) || !method.starts_with(['`', '\'']) {
        return LineShape::Other;
    }
    if method.contains("': ") { LineShape::RubyException } else { LineShape::Frame }
}

/// Matches `java.lang.IllegalStateException: text`, `TypeError: text` and `Exception in thread "main" …`.
fn is_exception(text: &str) -> bool {
    let name = class_name(text);
    let rest = &text[name.len()..];
    let is_name = ends_class_name(rest) || [" [", " (", " in thread "].iter().any(|next| rest.starts_with(next));
    is_name && ["Exception", "Error", "Throwable"].iter().any(|end| name.ends_with(end))
        || text.starts_with("Unhandled exception")
}

/// Whether a line of this shape is the start of a trace if frames follow.
pub(crate) fn names_exception(line: &str, shape: LineShape) -> bool {
    matches!(shape, LineShape::Exception | LineShape::RubyException) || is_qualified_class(line.trim_start())
}

/// Matches `shop.OutOfStock: text`.
fn is_qualified_class(line: &str) -> bool {
    let name = class_name(line);
    let is_class = name.rsplit_once('.').is_some_and(|(_, class)| class.starts_with(|c: char| c.is_ascii_uppercase()));
    is_class && ends_class_name(&line[name.len()..])
}

/// Matches the line after the frames of Python: any class, with or without a text.
pub(crate) fn is_python_exception(line: &str) -> bool {
    let name = class_name(line);
    !name.is_empty() && ends_class_name(&line[name.len()..])
}

fn class_name(text: &str) -> &str {
    let len = text.find(|c: char| !c.is_alphanumeric() && !"._$\\<>".contains(c)).unwrap_or(text.len());
    if text.starts_with(|c: char| c.is_alphabetic() || c == '_') { &text[..len] } else { "" }
}

fn ends_class_name(rest: &str) -> bool {
    rest.trim_end().is_empty() || rest.starts_with(':')
}

/// Whether a line ends with the title of a Python traceback, as when it is the message of a logger.
pub(crate) fn ends_with_traceback(line: &str) -> bool {
    line.strip_suffix(':').is_some_and(|line| line.ends_with(PYTHON_TRACEBACK))
}

pub(crate) fn is_python_detail(line: &str) -> bool {
    PYTHON_DETAILS.iter().any(|start| line.starts_with(start))
}

/// Matches a line with only `/app/index.js:3` or `node:events:496`, which Node.js prints above a line of source code.
pub(crate) fn is_source_location(line: &str) -> bool {
    let file = line.trim_end_matches(|c: char| c.is_ascii_digit());
    let is_script = [".js:", ".mjs:", ".cjs:", ".ts:", "[eval]:"].iter().any(|end| file.ends_with(end));
    file.len() < line.len() && (is_script || file.starts_with("node:") && file.ends_with(':'))
}

/// Matches the `^^^` below a line of source code.
pub(crate) fn is_caret(line: &str) -> bool {
    line.trim().bytes().all(|byte| byte == b'^')
}

/// Matches `Dec 20, 2026 8:54:04 AM shop.Main run`. `java.util.logging` writes the level and message on the next line.
pub(crate) fn is_java_logging_header(line: &str) -> bool {
    let line = head(line);
    let mut words = line.rsplit([' ', '\u{202f}']).skip(1).take(2);
    words.any(|word| matches!(word, "AM" | "PM")) && line.split(' ').nth(1).is_some_and(|day| day.ends_with(','))
}

/// Whether a line reports an error or a warning, so that a following stack trace belongs to it. Access logs and JSON
/// lines have no traces.
pub(crate) fn reports_error(line: &str) -> bool {
    let head = head(line);
    if head.starts_with('{') || head.contains(" HTTP/") && !head.contains("ERROR") {
        return false;
    }
    let is_klog_error = head.strip_prefix(['E', 'W', 'F']).is_some_and(starts_with_digit);
    let lower_case = head.to_ascii_lowercase();
    is_klog_error || ERROR_WORDS.iter().any(|word| lower_case.contains(word))
}
