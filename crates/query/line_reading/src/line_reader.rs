//! Gives a line its pattern.

mod stated_exception;

use crate::bundles::mask_minified_names;
use crate::duration::LoggedDuration;
use crate::field_role::KnownField;
use crate::format_table::{TitleMeaning, is_client_fault};
use crate::line_fields::{LineFields, unescape};
use crate::line_pattern::{LinePattern, PatternKind};
use crate::masked_values::{MaskedValues, begins_with_name, remove_ids_from_paths};
use crate::masking::{WILDCARD, endpoint_into, mask_into, route_into};
use crate::outcome::WorkOutcome;
use crate::own_frame::find_own_frame;
use crate::record::{KnownRecordValues, find_record_kind};
use crate::served_request::is_check;
use crate::severity::LineSeverity;
use crate::stack_trace::{find_exception, is_indented, strip_margin};
use crate::stated_level::MAX_HEADER_LINES;
use crate::text_search::{first_line, has_byte};
use crate::title_signs::{KnownTitles, TitleSigns, remove_denied_errors};
use encoding::colors::strip_colors;
use model::Labels;
use stated_exception::StatedException;
use std::borrow::Cow;
use wire::discover::{journal_message, level_in_text};
use wire::levels::LogLevel;
use wire::lines::COLUMNS_METADATA;
use wire::stack_trace_lines::PYTHON_TRACEBACK;

/// How a title begins if its line begins with a time, and the number of wildcards in that.
const MASKED_TIMES: [(&str, usize); 5] = [("<_> - ", 1), ("<_> ", 1), ("<_>\t", 1), ("[<_>] [<_>] ", 2), ("[<_>] ", 1)];
const MAX_VALUES_BYTES: usize = 300;
/// As long as an SQLSTATE.
const MAX_CODE_DIGITS: usize = 5;
/// Traefik joins the names of a namespace, an ingress, a host and a path.
const MAX_CONFIGURED_NAME_BYTES: usize = 256;

/// What the stream and the structured metadata of a line say about it.
#[derive(Default)]
pub(crate) struct StatedFields<'m> {
    level: Option<LineSeverity>,
    exception: StatedException<'m>,
    /// The names of its columns, or nothing.
    columns: &'m str,
}

impl<'m> StatedFields<'m> {
    pub fn new(metadata: impl Iterator<Item = (&'m str, &'m str)>, stream_level: Option<LineSeverity>) -> Self {
        let mut stated = StatedFields::default();
        let mut of_number = None;
        for (name, value) in metadata {
            if name == COLUMNS_METADATA {
                stated.columns = value;
            } else if name == "severity_number" {
                of_number = value.parse().ok().and_then(LogLevel::from_severity_number).map(LineSeverity::from);
            } else if !stated.exception.add_field(name, value) && stated.level.is_none() {
                stated.level = LineSeverity::of_label(name, value);
            }
        }
        stated.level = stated.level.or(of_number).or(stream_level);
        stated
    }

    pub fn of_labels(metadata: Option<&'m Labels>, stream_level: Option<LineSeverity>) -> Self {
        StatedFields::new(metadata.into_iter().flat_map(Labels::iter), stream_level)
    }
}

/// Has the reading of the last line, and keeps its buffers for the next.
#[derive(Debug, Default)]
pub struct LineReader {
    pub pattern: LinePattern,
    /// That of a request.
    pub duration: Option<LoggedDuration>,
    /// What a proxy has passed a request to, and the rule that took it. Each is empty if the line does not say.
    pub backend: String,
    pub router: String,
    /// As in [`MaskedValues`]. Only errors and refused hosts have them.
    pub values: String,
    /// The text of a line that may be one of many in a stack trace, for a [`FrameFinder`](crate::FrameFinder): a line
    /// without a title, or an exception whose entry has no frame. Otherwise empty.
    pub trace_part: String,
    /// Whether it is an exception that no logger has put a header before. That may be the line above.
    pub is_bare_exception: bool,
    titles: KnownTitles,
    record_values: KnownRecordValues,
}

impl LineReader {
    /// Reads a line whose stream has the level `level`.
    pub fn read_line(&mut self, line: &str, metadata: Option<&Labels>, level: Option<LineSeverity>) {
        self.read_line_with(line, None, &StatedFields::of_labels(metadata, level), |_| {});
    }

    /// Reads a line, and returns the values of its title at any level.
    pub fn read_with_values(&mut self, line: &str) -> MaskedValues {
        self.clear();
        self.read_fields(&LineFields::parse(&strip_colors(line)), None, |_| {});
        MaskedValues(std::mem::take(&mut self.values).into())
    }

    /// Also passes the fields of a request to `on_request`. The line is parsed unless its `fields` are given.
    pub(crate) fn read_line_with(
        &mut self,
        line: &str,
        fields: Option<&LineFields<'_>>,
        stated: &StatedFields<'_>,
        on_request: impl FnOnce(&LineFields<'_>),
    ) {
        self.clear();
        let exception = &stated.exception;
        if !exception.class.is_empty() {
            self.read_stated_exception(line, exception, stated.level);
        } else if let Some(fields) = fields {
            self.read_fields(fields, stated.level, on_request);
        } else if !stated.columns.is_empty() {
            self.read_fields(&LineFields::of_columns(line, stated.columns), stated.level, on_request);
        } else {
            self.read_fields(&LineFields::parse(&strip_colors(line)), stated.level, on_request);
        }
        if exception.is_unnamed() {
            self.attach_unnamed_exception(line, exception, stated.level);
        }

        let pattern = &mut self.pattern;
        if pattern.is_exception()
            && let Cow::Owned(title) = mask_minified_names(&pattern.title, pattern.frame())
        {
            pattern.title = title;
        }
        let mut keeps_values = pattern.is_error();
        if pattern.is_error() && pattern.request_or_check().is_none() && is_client_fault(&pattern.title) {
            pattern.severity = LineSeverity::Warning;
            keeps_values = TitleMeaning::HostRefusal.is_in(&pattern.title);
        }
        if !keeps_values || self.values.len() > MAX_VALUES_BYTES || self.values.trim_ascii().is_empty() {
            self.values.clear();
        } else if has_byte(&self.values, b'/') {
            self.values = remove_ids_from_paths(&self.values);
        }
    }

    fn clear(&mut self) {
        self.pattern.title.clear();
        self.pattern.endpoint.clear();
        self.values.clear();
        self.trace_part.clear();
        self.is_bare_exception = false;
        self.duration = None;
        self.backend.clear();
        self.router.clear();
    }

    fn read_fields(
        &mut self,
        fields: &LineFields<'_>,
        level: Option<LineSeverity>,
        on_request: impl FnOnce(&LineFields<'_>),
    ) {
        let level = level.or_else(|| fields.level());
        let message = fields.get(KnownField::Message).map(unescape).or_else(|| decode_journal_message(fields));
        // A program can write JSON to the journal.
        if fields.is_journal_entry
            && let Some(inner) = message.as_deref().filter(|text| text.starts_with("{\"")).map(LineFields::parse)
            && !inner.is_journal_entry
        {
            return self.read_fields(&inner, level, on_request);
        }
        let error = fields.get(KnownField::Error).map(unescape);
        let trace = fields.get(KnownField::StackTrace).map(unescape);
        let text = message.as_deref().unwrap_or(fields.text);
        let error = error.as_deref().filter(|error| !matches!(*error, "null" | "nil" | "<nil>" | "None" | "false"));
        let exception = [trace.as_deref(), error, Some(text)].into_iter().flatten().find_map(find_exception);

        // A line that only explains a failed request has no duration. The access line follows.
        if let Some(status) = fields.request_status()
            && (exception.is_none() || fields.get(KnownField::Duration).is_some())
        {
            on_request(fields);
            self.read_request(fields, status, level);
            self.add_cause(exception.or(error).filter(|cause| !cause.ends_with(status)));
        } else if let Some(exception) = exception {
            let level = level
                .or_else(|| LineSeverity::of_prefix(text))
                .or_else(|| LineSeverity::of_introduction(text, exception));
            self.set_class(PatternKind::Exception, level, LineSeverity::Error);
            self.is_bare_exception = fields.level().is_none()
                && (strip_margin(text).starts_with(exception) || text.starts_with(PYTHON_TRACEBACK));
            self.add_to_title(exception);
            self.find_frame([trace.as_deref(), error, Some(text)].into_iter().flatten(), exception);
        } else if fields.is_unanswered() {
            self.read_message(text, "", level.or(Some(LineSeverity::Info)), None);
        } else if !fields.is_database_record
            && let Some(inner) = message.as_deref().map(LineFields::parse)
            && let Some(status) = inner.request_status()
        {
            on_request(&inner);
            self.read_request(&inner, status, level);
            self.duration = self.duration.or_else(|| fields.duration());
        } else {
            let stated_outcome = fields.get(KnownField::Outcome).or(fields.get(KnownField::Status));
            let error = if message.is_some() { error.unwrap_or_default() } else { "" };
            self.read_message(text, error, level, stated_outcome.and_then(WorkOutcome::of_field));
            if fields.is_database_record && is_refusal(fields, &self.pattern) {
                self.pattern.severity = LineSeverity::Warning;
            }
            if message.is_some() && self.pattern.is_error() && self.pattern.kind == PatternKind::Message {
                self.add_stated_code(fields, [text, error]);
            }
        }
    }

    /// A status in a field of its own tells causes apart as one in the message does.
    #[cold]
    fn add_stated_code(&mut self, fields: &LineFields<'_>, texts: [&str; 2]) {
        // The status of a request is in its access line too.
        if fields.get(KnownField::Method).is_some() {
            return;
        }
        let is_code = |value: &&str| value.len() <= MAX_CODE_DIGITS && value.parse::<u32>().is_ok_and(|code| code > 0);
        for (name, field) in [("status", KnownField::Status), ("code", KnownField::Outcome)] {
            if let Some(code) = fields.get(field).filter(is_code) {
                if !texts.iter().any(|text| text.contains(code)) {
                    self.add_to_title(&format!("{name} {code}"));
                }
                return;
            }
        }
    }

    fn read_request(&mut self, fields: &LineFields<'_>, status: &str, level: Option<LineSeverity>) {
        let kind = if fields.is_for_no_site || is_check(fields) { PatternKind::Check } else { PatternKind::Request };
        self.set_class(kind, level.or_else(|| fields.header_level()), LineSeverity::Info);
        self.duration = fields.duration();
        let [backend, router] = [KnownField::Backend, KnownField::Router].map(|field| fields.get(field));
        self.backend.push_str(backend.and_then(configured_name).unwrap_or_default());
        self.router.push_str(router.and_then(configured_name).unwrap_or_default());

        let LinePattern { title, endpoint, severity, .. } = &mut self.pattern;
        match status.as_bytes() {
            // Any client can send an unknown method, protocol or host.
            b"501" | b"505" => *severity = LineSeverity::Warning,
            [b'5', ..] if fields.is_for_no_site => *severity = LineSeverity::Warning,
            [b'5', ..] => *severity = LineSeverity::Error,
            [b'4', ..] => *severity = LineSeverity::Warning.max(*severity),
            _ => {}
        }

        let is_method =
            |method: &&str| (3..=10).contains(&method.len()) && method.bytes().all(|byte| byte.is_ascii_alphabetic());
        title.push_str(fields.get_known(KnownField::Method).filter(is_method).unwrap_or(WILDCARD));
        title.push(' ');

        // Scanners try any number of paths.
        if status != "404" {
            let target = unescape(fields.target());
            let path = endpoint_into(backend.or(router).or(fields.get_known(KnownField::Site)), &target, endpoint);
            route_into(path, title);
        }
        if title.ends_with(' ') {
            title.push_str(WILDCARD);
        }
        title.push(' ');
        title.push_str(status);
    }

    fn add_cause(&mut self, cause: Option<&str>) {
        if let Some(cause) = cause.filter(|_| self.pattern.is_error()) {
            self.values.extend(self.pattern.title.matches(WILDCARD).map(|_| '\n'));
            self.add_to_title(cause);
        }
    }

    fn read_message(
        &mut self,
        text: &str,
        error: &str,
        level: Option<LineSeverity>,
        stated_outcome: Option<WorkOutcome<'_>>,
    ) {
        let first = first_line(text);
        if is_indented(text) && error.is_empty() && LineSeverity::of_first_word(first).is_none() {
            return self.set_untitled(text);
        }
        if error.is_empty()
            && !matches!(level, Some(LineSeverity::Error | LineSeverity::Warning))
            && let Some(kind) = find_record_kind(first, &mut self.record_values)
        {
            self.pattern.title.extend([kind, WILDCARD]);
            return self.set_class(PatternKind::Message, level, LineSeverity::default());
        }
        let outcome = self.add_to_title(strip_client_context(text)).max(stated_outcome);
        self.add_to_title(error);
        self.remove_time();

        let title = &self.pattern.title;
        let stated = level.or_else(|| LineSeverity::of_prefix(text));
        let signs = self.titles.find_signs(title, stated);
        if signs.is_empty()
            && let Some((line, level)) = find_later_level(text)
        {
            self.clear();
            return self.read_message(line, error, Some(level), stated_outcome);
        }

        let TitleSigns { level, is_notable, mut word_level } = signs;
        if word_level.is_some() && outcome == Some(WorkOutcome::Good) {
            // The title hides the zero of `err=0`.
            word_level = level_in_text(first).or_else(|| level_in_text(error)).map(LineSeverity::from);
        }
        if word_level == Some(LineSeverity::Error)
            && error.is_empty()
            && let Some(rest) = remove_denied_errors(first)
        {
            word_level = level_in_text(&rest).map(LineSeverity::from);
        }
        let means = |meaning: TitleMeaning| is_notable && meaning.is_in(title);

        if means(TitleMeaning::Frame) {
            self.set_untitled(text);
        } else if means(TitleMeaning::Crash) {
            self.set_class(PatternKind::Exception, level, LineSeverity::Error);
            // Rust writes the message of a panic below its place.
            if let Some(next) = text.lines().nth(1).filter(|_| self.pattern.title.ends_with(':')) {
                self.pattern.title.pop();
                self.add_to_title(next);
            }
            self.find_frame([text], first);
        } else {
            let level = level
                .or_else(|| means(TitleMeaning::Info).then_some(LineSeverity::Info))
                .or_else(|| means(TitleMeaning::Warning).then_some(LineSeverity::Warning));
            let is_fault = || means(TitleMeaning::Error) || means(TitleMeaning::SystemFault);
            let inferred = level.or(word_level).or_else(|| is_fault().then_some(LineSeverity::Error));
            self.set_class(PatternKind::Message, level, inferred.unwrap_or_default());
            self.set_outcome(outcome);
        }
    }

    /// An error needs no outcome, and a warning reports no success.
    fn set_outcome(&mut self, of_values: Option<WorkOutcome<'_>>) {
        let LinePattern { severity, title, endpoint, .. } = &mut self.pattern;
        match (WorkOutcome::of_title(title, of_values), *severity) {
            (None, _) | (_, LineSeverity::Error) | (Some(WorkOutcome::Good), LineSeverity::Warning) => {}
            (Some(outcome), _) => endpoint.push_str(outcome.as_str()),
        }
    }

    /// `texts` are the fields that may have the stack trace of an exception, and `exception` is its line.
    #[cold]
    fn find_frame<'t>(&mut self, texts: impl IntoIterator<Item = &'t str>, exception: &str) {
        let traces = texts.into_iter().filter(|text| has_byte(text.trim_ascii_end(), b'\n'));
        match traces.map(find_own_frame).find(|frame| !frame.is_empty()) {
            Some(frame) => self.pattern.endpoint = frame,
            None => self.trace_part.push_str(exception),
        }
    }

    fn set_class(&mut self, kind: PatternKind, stated: Option<LineSeverity>, inferred: LineSeverity) {
        self.pattern.kind = kind;
        self.pattern.severity = stated.unwrap_or(inferred);
        self.pattern.has_level = stated.is_some();
    }

    fn set_untitled(&mut self, text: &str) {
        self.set_class(PatternKind::Untitled, None, LineSeverity::Info);
        self.trace_part.push_str(text);
        self.pattern.title.clear();
    }

    fn add_to_title<'t>(&mut self, text: &'t str) -> Option<WorkOutcome<'t>> {
        let text = text.trim_ascii();
        if text.is_empty() {
            return None;
        }
        if !self.pattern.title.is_empty() {
            self.pattern.title.push_str(": ");
        }
        mask_into(first_line(text), &mut self.pattern.title, &mut self.values)
    }

    fn remove_time(&mut self) {
        if let Some((time, wildcards)) = MASKED_TIMES.iter().find(|(time, _)| self.pattern.title.starts_with(time))
            && !begins_with_name(&self.values)
        {
            let last_break = memchr::memchr_iter(b'\n', self.values.as_bytes()).nth(wildcards - 1);
            self.pattern.title.drain(..time.len());
            self.values.drain(..last_break.map_or(0, |at| at + 1));
        }
    }
}

/// Returns a message that the journal has written as a list of bytes.
fn decode_journal_message<'l>(fields: &LineFields<'l>) -> Option<Cow<'l, str>> {
    if !fields.is_journal_entry {
        return None;
    }
    let message = journal_message(fields.text)?;
    Some(Cow::Owned(strip_colors(&message).into_owned()))
}

/// A database ends the session of a client that it refuses. At a lower level, the same words are about a statement.
fn is_refusal(fields: &LineFields<'_>, pattern: &LinePattern) -> bool {
    pattern.is_error() && fields.get(KnownField::Level) == Some("FATAL") && TitleMeaning::Refusal.is_in(&pattern.title)
}

/// Proxies write `-` for none.
fn configured_name(name: &str) -> Option<&str> {
    let is_name = name.len() <= MAX_CONFIGURED_NAME_BYTES && name.bytes().any(|byte| byte.is_ascii_alphanumeric());
    if is_name { Some(name) } else { None }
}

/// Returns the line of an entry, below its first, that begins with a level.
fn find_later_level(text: &str) -> Option<(&str, LineSeverity)> {
    let later = text.get(first_line(text).len() + 1..)?;
    later.lines().take(MAX_HEADER_LINES - 1).find_map(|line| Some((line, LineSeverity::of_first_word(line)?)))
}

/// Web servers append the request to a message, with a host and a referrer of the client's choice.
fn strip_client_context(text: &str) -> &str {
    let is_context = |at: &usize| text[*at..].starts_with(", client: ") || text[*at..].starts_with(", referer: ");
    memchr::memchr_iter(b',', text.as_bytes()).find(is_context).map_or(text, |at| &text[..at])
}

#[cfg(test)]
mod tests;
