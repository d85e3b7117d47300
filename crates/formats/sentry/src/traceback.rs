//! Writes the exceptions of an event as their language prints them, so that they read like logged ones.

use crate::json::JsonField;
use crate::line::MAX_NAME_BYTES;
use serde::Deserialize;
use wire::stack_trace_lines::PYTHON_TRACEBACK;

pub const MAX_MESSAGE_BYTES: usize = 8 << 10;
/// The last exceptions of a chain and the innermost frames are kept. With these limits, a traceback has less than the
/// default `limits.max_line_size`, which would cut off the exception of Python.
const MAX_EXCEPTIONS: usize = 8;
const MAX_FRAMES: usize = 200;

const PYTHON_CAUSE: &str = "The above exception was the direct cause of the following exception:";
const PYTHON_CONTEXT: &str = "During handling of the above exception, another exception occurred:";

pub struct ReportedException {
    pub class: Option<String>,
    module: Option<String>,
    message: Option<String>,
    /// Whether the next exception names this one as its cause. Otherwise it only occurred while this one was handled.
    is_cause: bool,
    is_group: bool,
    is_group_member: bool,
    /// The innermost is the last.
    frames: Vec<StackFrame>,
}

struct StackFrame {
    path: Option<String>,
    module: Option<String>,
    function: Option<String>,
    line: Option<u32>,
    column: Option<u32>,
    source: Option<String>,
}

#[derive(Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct ExceptionList<'a> {
    values: JsonField<'a>,
}

#[derive(Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct ExceptionFields<'a> {
    #[serde(rename = "type")]
    class: JsonField<'a>,
    module: JsonField<'a>,
    value: JsonField<'a>,
    mechanism: JsonField<'a>,
    stacktrace: JsonField<'a>,
}

#[derive(Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct MechanismFields<'a> {
    source: JsonField<'a>,
    is_exception_group: JsonField<'a>,
}

#[derive(Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct StackFields<'a> {
    frames: JsonField<'a>,
}

#[derive(Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct FrameFields<'a> {
    abs_path: JsonField<'a>,
    filename: JsonField<'a>,
    module: JsonField<'a>,
    function: JsonField<'a>,
    lineno: JsonField<'a>,
    colno: JsonField<'a>,
    context_line: JsonField<'a>,
}

/// Reads `{"values": […]}` or the bare list. Causes come first.
pub fn read_exceptions(field: JsonField<'_>) -> Vec<ReportedException> {
    let values = field.object::<ExceptionList<'_>>().values;
    let list = if values.is_present() { values } else { field };

    let mut exceptions = Vec::new();
    let mut frames_left = MAX_FRAMES;
    for element in list.last_elements(MAX_EXCEPTIONS).into_iter().rev() {
        let fields: ExceptionFields<'_> = element.object();
        let frames = fields.stacktrace.object::<StackFields<'_>>().frames.last_elements(frames_left);
        frames_left -= frames.len();
        let mechanism: MechanismFields<'_> = fields.mechanism.object();
        let source = mechanism.source.parse::<&str>();
        exceptions.push(ReportedException {
            class: fields.class.single_line(MAX_NAME_BYTES),
            module: fields.module.single_line(MAX_NAME_BYTES),
            message: fields.value.text(MAX_MESSAGE_BYTES),
            is_cause: source.is_some_and(|source| source != "__context__"),
            is_group: mechanism.is_exception_group.parse() == Some(true),
            is_group_member: source.is_some_and(|source| source.starts_with("exceptions[")),
            frames: frames.into_iter().map(read_frame).collect(),
        });
    }
    exceptions.reverse();
    exceptions
}

fn read_frame(field: JsonField<'_>) -> StackFrame {
    let fields: FrameFields<'_> = field.object();
    let file = fields.filename.single_line(MAX_NAME_BYTES);
    // Python's SDK puts the working folder before names such as `<frozen os>`.
    let is_real_file = file.as_ref().is_none_or(|file| !file.starts_with('<'));
    let mut path = if is_real_file { fields.abs_path.single_line(MAX_NAME_BYTES).or(file) } else { file };
    // In a browser, the file is a URL, which may be that of the page with its query.
    if let Some(path) = &mut path {
        path.truncate(path.find(['?', '#']).unwrap_or(path.len()));
    }
    StackFrame {
        path,
        module: fields.module.single_line(MAX_NAME_BYTES),
        function: fields.function.single_line(MAX_NAME_BYTES),
        line: fields.lineno.parse(),
        column: fields.colno.parse(),
        source: fields.context_line.single_line(MAX_NAME_BYTES),
    }
}

/// Other languages than Python and Java get the form of Node.js.
pub fn format_traceback(platform: &str, exceptions: &[ReportedException]) -> String {
    let lines = match platform {
        "python" => format_python(select_group_member(exceptions)),
        "java" => format_java(exceptions),
        _ => format_node(exceptions),
    };
    lines.join("\n")
}

impl ReportedException {
    /// Returns `module.Class: message`.
    fn format_title(&self, module: Option<&str>) -> String {
        let class = self.class.as_deref().unwrap_or("Error");
        let name = module.map_or_else(|| class.to_owned(), |module| format!("{module}.{class}"));
        match &self.message {
            Some(message) => format!("{name}: {}", message.trim_end()),
            None => name,
        }
    }
}

/// A group's own text says nothing of the error. As in a log, its last member stands for it. The SDK lists that one first,
/// after its causes.
fn select_group_member(exceptions: &[ReportedException]) -> &[ReportedException] {
    let is_group = exceptions.last().is_some_and(|last| last.is_group);
    match exceptions.iter().position(|exception| exception.is_group_member) {
        Some(member) if is_group => &exceptions[..=member],
        _ => exceptions,
    }
}

fn format_python(exceptions: &[ReportedException]) -> Vec<String> {
    let mut lines = Vec::new();
    for (position, exception) in exceptions.iter().enumerate() {
        lines.push(format!("{PYTHON_TRACEBACK}:"));
        for frame in &exception.frames {
            let path = frame.path.as_deref().unwrap_or("<unknown>");
            let function = frame.function.as_deref().unwrap_or("<unknown>");
            lines.push(format!("  File \"{path}\", line {}, in {function}", frame.line.unwrap_or(0)));
            if let Some(source) = &frame.source {
                lines.push(format!("    {source}"));
            }
        }

        let module = exception.module.as_deref().filter(|module| !matches!(*module, "builtins" | "__main__"));
        lines.push(exception.format_title(module));
        if position + 1 < exceptions.len() {
            lines.push(format!("\n{}\n", if exception.is_cause { PYTHON_CAUSE } else { PYTHON_CONTEXT }));
        }
    }
    lines
}

fn format_java(exceptions: &[ReportedException]) -> Vec<String> {
    let mut lines = Vec::new();
    for exception in exceptions.iter().rev() {
        let prefix = if lines.is_empty() { "" } else { "Caused by: " };
        lines.push(format!("{prefix}{}", exception.format_title(exception.module.as_deref())));
        for frame in exception.frames.iter().rev() {
            let class = frame.module.as_deref().unwrap_or("Unknown");
            let method = frame.function.as_deref().unwrap_or("unknown");
            lines.push(format!("\tat {class}.{method}({})", format_place(frame, "Unknown Source")));
        }
    }
    lines
}

/// Node.js nests each cause in braces.
fn format_node(exceptions: &[ReportedException]) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for (depth, exception) in exceptions.iter().rev().enumerate() {
        let indent = "  ".repeat(depth);
        let mut prefix = "";
        if let Some(previous) = lines.last_mut() {
            previous.push_str(" {");
            prefix = "[cause]: ";
        }
        lines.push(format!("{indent}{prefix}{}", exception.format_title(None)));
        for frame in exception.frames.iter().rev() {
            lines.push(format!("{indent}    at {}", format_node_frame(frame)));
        }
    }
    for depth in (0..exceptions.len().saturating_sub(1)).rev() {
        lines.push(format!("{}}}", "  ".repeat(depth)));
    }
    lines
}

/// The SDK writes `?` for a function without a name.
fn format_node_frame(frame: &StackFrame) -> String {
    let place = format_place(frame, "<anonymous>");
    match frame.function.as_deref() {
        None | Some("?") => place,
        Some(function) => match function.strip_suffix(".?") {
            Some(object) => format!("{object}.<anonymous> ({place})"),
            None => format!("{function} ({place})"),
        },
    }
}

/// Returns `path:line:column`, as far as these are known.
fn format_place(frame: &StackFrame, unknown_path: &str) -> String {
    let path = frame.path.as_deref().unwrap_or(unknown_path);
    match (frame.line, frame.column) {
        (Some(line), Some(column)) => format!("{path}:{line}:{column}"),
        (Some(line), None) => format!("{path}:{line}"),
        (None, _) => path.to_owned(),
    }
}
