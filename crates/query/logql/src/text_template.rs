//! The templates of `line_format` and `label_format`: Loki's functions and messages for the engine in `go_template`.

mod arguments;
mod decimal;
mod functions;
mod text_functions;
mod time_functions;

use crate::error::LogqlParseError;
use arguments::BYTES_PER_STEP;
use functions::{CallContext, FUNCTIONS};
use go_template::{
    FailedPart, FunctionSignature, GoTemplate, MAX_TEXT_BYTES, PlainPart, Strictness, TemplateDialect,
    TemplateRunError, TemplateSyntax, TemplateValue, ValueError,
};
use model::{RegexBudget, SearchCancellation};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The limit for one line. Nested loops over its values could run for hours, and a run cannot be interrupted.
const MAX_STEPS: usize = 1 << 20;

const SYNTAX: TemplateSyntax =
    TemplateSyntax { functions: &[FUNCTIONS], variables: &[], strictness: Strictness::Lenient };

/// A parsed template. The fields that it uses are known before it runs.
#[derive(Debug)]
pub struct TextTemplate {
    /// The name of the template in error messages.
    name: String,
    parsed: GoTemplate,
    plain_parts: Option<Vec<PlainPart>>,
    may_read_line: bool,
    may_read_time: bool,
    cancellation: Option<SearchCancellation>,
}

/// The input of a template.
pub struct TemplateScope<'a> {
    pub line: &'a str,
    /// Time of the log line, in Unix nanoseconds.
    pub time: i64,
    /// Time of the query, in Unix nanoseconds.
    pub now: i64,
    pub label: &'a dyn Fn(&str) -> Option<&'a str>,
    /// All labels, for templates that use the dot as a whole.
    pub labels: &'a dyn Fn() -> BTreeMap<String, String>,
}

impl TextTemplate {
    /// Parses a template. The text of the error is Go's message.
    pub fn parse(name: &str, text: &str) -> Result<TextTemplate, LogqlParseError> {
        let parsed = GoTemplate::parse(text, SYNTAX).map_err(|error| {
            let reason = error.go_reason.unwrap_or(&error.reason);
            LogqlParseError::without_position(format!("template: {name}:{}: {reason}", error.position.line))
        })?;
        let needs_run = |part: &PlainPart| matches!(part, PlainPart::Call(name) if *name != "__line__");
        Ok(TextTemplate {
            name: name.to_owned(),
            plain_parts: parsed.plain_parts().filter(|parts| !parts.iter().any(needs_run)),
            parsed,
            may_read_line: text.contains("__line__"),
            may_read_time: text.contains("__timestamp__"),
            cancellation: None,
        })
    }

    /// See [`model::GoRegex::with_cancellation`].
    pub(crate) fn with_cancellation(self, cancellation: Option<SearchCancellation>) -> TextTemplate {
        TextTemplate { cancellation, ..self }
    }

    /// Returns the labels that the template can read; `None` if it may read any.
    pub fn required_fields(&self) -> Option<Vec<String>> {
        self.parsed.required_fields()
    }

    pub(crate) fn may_read_line(&self) -> bool {
        self.may_read_line
    }

    pub(crate) fn may_read_time(&self) -> bool {
        self.may_read_time
    }

    /// Returns the parts of a template that only concatenates text, labels and calls of `__line__`. It needs no
    /// [`run`](Self::run).
    pub fn plain_parts(&self) -> Option<&[PlainPart]> {
        self.plain_parts.as_deref()
    }

    pub fn run<'a>(&'a self, scope: TemplateScope<'a>) -> Result<String, TemplateRunError> {
        let mut dialect = LineDialect { cancellation: self.cancellation.as_ref(), ..LineDialect::new(scope) };
        self.parsed.execute(&mut dialect, Vec::new())
    }

    /// Returns Go's message.
    pub(crate) fn format_error(&self, error: TemplateRunError) -> String {
        let name = &self.name;
        let TemplateRunError { position, part, reason } = error;
        let (part, offset) = match &part {
            FailedPart::Function(function) => (*function, position.offset_bytes),
            FailedPart::Member(member) => (member.as_str(), 0),
            FailedPart::Keyword(keyword) => (*keyword, 0),
            FailedPart::Other => return format!("template: {name}: {reason}"),
        };
        format!("template: {name}:{}:{offset}: executing \"{name}\" at <{part}>: {reason}", position.line)
    }
}

/// Loki's functions, and the limits for one line. The agent's stages build on it.
pub struct LineDialect<'a> {
    scope: TemplateScope<'a>,
    steps: usize,
    /// The regular expressions that the template has used for this line.
    regexes: Option<RegexBudget>,
    cancellation: Option<&'a SearchCancellation>,
}

impl<'a> LineDialect<'a> {
    pub const FUNCTIONS: &'static [FunctionSignature] = FUNCTIONS;

    pub fn new(scope: TemplateScope<'a>) -> LineDialect<'a> {
        LineDialect { scope, steps: 0, regexes: None, cancellation: None }
    }
}

impl<'a> TemplateDialect<'a> for LineDialect<'a> {
    const BYTES_PER_STEP: usize = BYTES_PER_STEP;
    const STEPS_PER_OPERAND: usize = 1;
    const MAX_NESTING: usize = 500;
    const MAX_CALL_DEPTH: usize = 50;

    #[inline]
    fn count_steps(&mut self, steps: usize) -> Result<(), ValueError> {
        self.steps = self.steps.saturating_add(steps);
        if self.steps > MAX_STEPS { Err(too_many_steps()) } else { Ok(()) }
    }

    fn data(&self) -> TemplateValue<'a> {
        TemplateValue::Labels(Arc::new((self.scope.labels)()))
    }

    fn data_field(&self, name: &str) -> Option<TemplateValue<'a>> {
        Some(TemplateValue::Text(Cow::Borrowed((self.scope.label)(name).unwrap_or(""))))
    }

    fn call_function(&mut self, name: &str, args: &[TemplateValue<'a>]) -> Result<TemplateValue<'a>, ValueError> {
        let TemplateScope { line, time, now, .. } = self.scope;
        let context = CallContext { line, time, now, regexes: &mut self.regexes, cancellation: self.cancellation };
        let value = functions::call_function(name, args, context)?;
        match &value {
            TemplateValue::Text(text) if text.len() > MAX_TEXT_BYTES => return Err(arguments::too_long().into()),
            // The engine counts texts, but not what `fromJson` builds.
            TemplateValue::List(_) | TemplateValue::Map(_) => self.count_steps(value.weight(BYTES_PER_STEP))?,
            _ => {}
        }
        Ok(value)
    }
}

#[cold]
fn too_many_steps() -> ValueError {
    format!("it takes more than {MAX_STEPS} operations for one line").into()
}

#[cfg(test)]
mod tests;
