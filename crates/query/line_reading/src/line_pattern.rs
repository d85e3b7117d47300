//! The pattern of a line: how severe it is, and what it says apart from its variable words.
//!
//! Patterns are stored. A change that gives a line another one must raise `insights::SUMMARY_VERSION`. One that
//! gives it another level, kind or status must also raise [`crate::CLASS_VERSION`].

use crate::known_messages::is_client_fault;
use crate::line_fields::{KnownField, LineFields, parse_duration, strip_runtime_prefix};
use crate::masking::{WILDCARD, mask_into, route_into};
use crate::severity::LineSeverity;
use crate::stack_trace::{event_lines, find_exception, is_exception_name, is_frame};
use crate::text_search::{first_word, has_byte, split_at_byte, split_at_space};
use model::{Labels, LogPage};
use std::borrow::Cow;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PatternKind {
    Exception,
    /// An exception in OpenTelemetry's attributes, which the line itself need not mention.
    AttachedException,
    Message,
    /// The title is `METHOD ROUTE STATUS`, and then the cause of an error if the line has one.
    Request,
    /// Counted, but never shown: frames of stack traces, and lines beyond the limit of patterns.
    #[default]
    Untitled,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinePattern {
    pub severity: LineSeverity,
    pub kind: PatternKind,
    pub title: String,
    /// Whether the program or a label states a level. Otherwise the severity is inferred.
    pub has_level: bool,
    /// The site and the masked path of a request: `wiki@file/shop/orders/<_>/pay`. The site may be missing. Empty for
    /// other lines, and for a status of 404.
    pub endpoint: String,
}

/// What the stream and the structured metadata of a line say about it.
#[derive(Default)]
pub(crate) struct StatedFields<'m> {
    level: Option<LineSeverity>,
    exception_type: Option<&'m str>,
    exception_message: &'m str,
}

impl<'m> StatedFields<'m> {
    pub fn new(metadata: impl Iterator<Item = (&'m str, &'m str)>, stream_level: Option<LineSeverity>) -> Self {
        let mut stated = StatedFields::default();
        for (name, value) in metadata {
            match name {
                "exception_type" => stated.exception_type = Some(value),
                "exception_message" => stated.exception_message = value,
                _ => stated.level = stated.level.or_else(|| LineSeverity::of_label(name, value)),
            }
        }
        StatedFields { level: stated.level.or(stream_level), ..stated }
    }

    pub fn of_labels(metadata: Option<&'m Labels>, stream_level: Option<LineSeverity>) -> Self {
        StatedFields::new(metadata.into_iter().flat_map(Labels::iter), stream_level)
    }
}

impl LinePattern {
    /// Becomes the pattern of a line whose stream has the level `level`. Returns the duration of a request in seconds.
    pub fn read_line(&mut self, line: &str, metadata: Option<&Labels>, level: Option<LineSeverity>) -> Option<f64> {
        self.read_line_with(line, None, &StatedFields::of_labels(metadata, level), |_| {})
    }

    /// Also passes the fields of a request to `on_request`. The line is parsed unless its `fields` are given.
    pub(crate) fn read_line_with(
        &mut self,
        line: &str,
        fields: Option<&LineFields<'_>>,
        stated: &StatedFields<'_>,
        on_request: impl FnOnce(&LineFields<'_>),
    ) -> Option<f64> {
        self.title.clear();
        let duration = if let Some(name) = stated.exception_type {
            self.kind = PatternKind::AttachedException;
            self.severity = stated.level.unwrap_or(LineSeverity::Error);
            self.add_to_title(name);
            self.add_to_title(stated.exception_message);
            None
        } else if let Some(fields) = fields {
            self.read_fields(fields, stated.level, on_request)
        } else {
            let line = strip_colors(line);
            self.read_fields(&LineFields::parse(&line), stated.level, on_request)
        };

        if self.is_error() && self.kind != PatternKind::Request && is_client_fault(&self.title) {
            self.severity = LineSeverity::Warning;
        }
        duration
    }

    /// Takes the line's level as it is stated.
    fn read_fields(
        &mut self,
        fields: &LineFields<'_>,
        level: Option<LineSeverity>,
        on_request: impl FnOnce(&LineFields<'_>),
    ) -> Option<f64> {
        let level = level.or_else(|| fields.get(KnownField::Level).and_then(LineSeverity::parse));
        let message = fields.get(KnownField::Message).map(unescape);
        let error = fields.get(KnownField::Error).map(unescape);
        let trace = fields.get(KnownField::StackTrace).map(unescape);
        let text = message.as_deref().unwrap_or(fields.text);
        let error = error.as_deref().filter(|error| !matches!(*error, "null" | "nil" | "<nil>" | "None" | "false"));
        if let Some(exception) = [trace.as_deref(), error, Some(text)].into_iter().flatten().find_map(find_exception) {
            let introduction = text.lines().next().filter(|first| *first != exception);
            let level = level.or_else(|| introduction.and_then(LineSeverity::of_words));
            (self.kind, self.severity) = (PatternKind::Exception, level.unwrap_or(LineSeverity::Error));
            self.add_to_title(exception);
        } else if let Some(status) = fields.request_status() {
            on_request(fields);
            let duration = self.read_request(fields, status, level);
            self.add_to_title(error.filter(|_| self.is_error()).unwrap_or_default());
            return duration;
        } else if let Some(inner) = message.as_deref().map(LineFields::parse)
            && let Some(status) = inner.request_status()
        {
            on_request(&inner);
            return self.read_request(&inner, status, level);
        } else {
            self.read_message(text, error.filter(|_| message.is_some()).unwrap_or_default(), level);
        }
        None
    }

    fn read_request(&mut self, fields: &LineFields<'_>, status: &str, level: Option<LineSeverity>) -> Option<f64> {
        self.kind = PatternKind::Request;
        self.severity = if status.starts_with('5') { LineSeverity::Error } else { level.unwrap_or_default() };
        let is_method =
            |method: &&str| (3..=10).contains(&method.len()) && method.bytes().all(|byte| byte.is_ascii_alphabetic());
        self.title.push_str(fields.get(KnownField::Method).filter(is_method).unwrap_or(WILDCARD));
        self.title.push(' ');
        // Scanners try any number of paths.
        if status != "404" {
            route_into(&unescape(fields.get(KnownField::Path).unwrap_or_default()), &mut self.title);
        }
        if self.title.ends_with(' ') {
            self.title.push_str(WILDCARD);
        }
        self.title.push(' ');
        self.title.push_str(status);
        parse_duration(fields.get(KnownField::Duration)?, fields.duration_unit)
    }

    fn read_message(&mut self, text: &str, error: &str, level: Option<LineSeverity>) {
        if is_frame(text) && error.is_empty() {
            (self.kind, self.severity) = Default::default();
            return;
        }
        self.kind = PatternKind::Message;
        self.add_to_title(text);
        // nginx appends the request, with a host and a referrer of the client's choice.
        let context =
            memchr::memchr_iter(b',', self.title.as_bytes()).find(|at| self.title[*at..].starts_with(", client: "));
        if let Some(context) = context {
            self.title.truncate(context);
        }
        self.add_to_title(error);
        let time = ["<_> - ", "<_> ", "[<_>] [<_>] ", "[<_>] "].iter().find(|time| self.title.starts_with(*time));
        self.title.drain(..time.map_or(0, |time| time.len()));
        let by_word = || LineSeverity::of_klog(text).or_else(|| LineSeverity::of_words(&self.title));
        let names_exception = || {
            has_byte(&self.title, b':')
                && self.title.split(' ').filter_map(|word| word.strip_suffix(':')).any(is_exception_name)
        };
        self.severity =
            level.or_else(by_word).or_else(|| names_exception().then_some(LineSeverity::Error)).unwrap_or_default();
    }

    fn add_to_title(&mut self, text: &str) {
        let text = text.trim_ascii();
        if text.is_empty() {
            return;
        }
        let first_line = split_at_byte(text, b'\n').map_or(text, |(line, _)| line.strip_suffix('\r').unwrap_or(line));
        if !self.title.is_empty() {
            self.title.push_str(": ");
        }
        mask_into(first_line, &mut self.title);
    }

    /// The pattern under which its lines are counted if there are too many patterns. Requests keep their status.
    pub fn overflow(&self) -> LinePattern {
        match self.request() {
            Some([.., status]) => {
                LinePattern { title: format!("{WILDCARD} {WILDCARD} {status}"), endpoint: String::new(), ..*self }
            }
            None => LinePattern { severity: self.severity, ..LinePattern::default() },
        }
    }

    pub fn is_error(&self) -> bool {
        self.severity == LineSeverity::Error
    }

    /// Whether it says only that a request failed, and not why.
    pub fn is_failed_request(&self) -> bool {
        self.request().is_some_and(|[.., status]| status.starts_with('5') && self.title.ends_with(status))
    }

    pub fn is_exception(&self) -> bool {
        matches!(self.kind, PatternKind::Exception | PatternKind::AttachedException)
    }

    /// Method, route and status.
    pub fn request(&self) -> Option<[&str; 3]> {
        if self.kind != PatternKind::Request {
            return None;
        }
        let (method, rest) = split_at_space(&self.title)?;
        let (route, rest) = split_at_space(rest)?;
        Some([method, route, first_word(rest).trim_end_matches(':')])
    }
}

/// Returns the text of the event at `time_ns` among consecutive lines of one stream, with its stack trace. Of several
/// lines with that time, the one with this title is meant.
pub fn fold_event(page: &LogPage, time_ns: i64, title: &str) -> Option<String> {
    let mut pattern = LinePattern::default();
    let at = (0..page.len()).filter(|row| page.times[*row] == time_ns).max_by_key(|row| {
        pattern.read_line(page.line(*row), page.metadata(*row), None);
        (pattern.title == title, pattern.title.split(' ').zip(title.split(' ')).filter(|(a, b)| a == b).count())
    })?;
    let lines: Vec<&str> = (0..page.len()).map(|row| strip_runtime_prefix(page.line(row))).collect();
    let fields = LineFields::parse(lines[at]);
    let escaped = fields.iter().map(|(_, value)| unescape(value)).find(|value| value.trim_ascii().contains('\n'));
    let attached = page.metadata(at).and_then(|metadata| metadata.get("exception_stacktrace"));
    Some(match attached.or(escaped.as_deref()) {
        Some(trace) => trace.to_owned(),
        None => event_lines(&lines, at).join("\n"),
    })
}

fn unescape(value: &str) -> Cow<'_, str> {
    let decoded =
        has_byte(value, b'\\').then(|| serde_json::from_str::<String>(&format!("\"{value}\"")).ok()).flatten();
    decoded.map_or(Cow::Borrowed(value), Cow::Owned)
}

fn strip_colors(line: &str) -> Cow<'_, str> {
    let Some(first) = memchr::memchr(0x1b, line.as_bytes()) else { return line.into() };
    let after_codes = line[first..].split('\x1b').filter_map(|part| part.split_once(|c: char| c.is_ascii_alphabetic()));
    std::iter::once(&line[..first]).chain(after_codes.map(|(_, text)| text)).collect()
}

#[cfg(test)]
mod tests;
