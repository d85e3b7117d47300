//! Finds the well-known fields of a line in JSON, logfmt or an access log format, without copying.

use crate::access_line::read_access_line;
use crate::duration::{LoggedDuration, read_duration};
use crate::field_role::KnownField::{
    Agent, DatabaseLevel, Duration, Error, Level, Message, Method, Outcome, Path, Phase, Priority, RequestLine, Source,
    Status,
};
use crate::field_role::{FIELD_COUNT, FieldRole, KnownField, NO_STATUS, as_whole_number, is_status};
use crate::format_table::FORMATS;
use crate::proxy_line::{add_request_line, read_proxy_line};
use crate::severity::LineSeverity;
use crate::text_search::{first_line, first_word, has_byte, split_at_byte};
use std::borrow::Cow;
use wire::discover::journal_level;
use wire::lines::split_columns;

/// `depth` is the number of JSON objects around the name.
#[inline]
pub fn role_of_name(name: &str, depth: i32) -> Option<FieldRole> {
    FORMATS.fields.get(name).map(|role| FieldRole { depth, ..role })
}

/// Parts of one line. Quoted values keep their escapes.
#[derive(Default)]
pub struct LineFields<'l> {
    /// The line without the prefix of a container runtime.
    pub text: &'l str,
    /// Whether a proxy has answered the request itself, for an unknown host or with one of its own pages, or has made it.
    pub is_for_no_site: bool,
    pub is_database_record: bool,
    pub is_journal_entry: bool,
    /// Whether a header has named its columns. All of them are data.
    has_columns: bool,
    /// The sum of the phases of its request. It is NaN if one has not ended.
    phase_seconds: Option<f64>,
    /// By [`KnownField`].
    values: [Option<(&'l str, FieldRole)>; FIELD_COUNT],
    /// How many JSON objects are open.
    depth: i32,
}

impl<'l> LineFields<'l> {
    pub fn empty(text: &'l str) -> LineFields<'l> {
        LineFields { text, ..LineFields::default() }
    }

    pub fn parse(line: &'l str) -> LineFields<'l> {
        let text = strip_runtime_prefix(line);
        let is_json = text.strip_prefix('{').is_some_and(|rest| rest.trim_ascii_start().starts_with('"'));
        let mut fields = LineFields::empty(text);
        if is_json {
            fields.read_json(text);
        } else {
            let line = first_line(text);
            if let Some(pairs) = read_proxy_line(line, &mut fields) {
                fields.read_pairs(pairs);
            } else {
                read_access_line(line, |role, value| fields.add_value(role, value));
                fields.read_pairs(line);
            }
        }
        fields
    }

    /// Reads a line of a W3C log by the names of its columns.
    #[inline(never)]
    pub fn of_columns(line: &'l str, names: &str) -> LineFields<'l> {
        let Some(columns) = split_columns(line, names) else { return LineFields::parse(line) };
        let mut fields = LineFields { has_columns: true, ..LineFields::empty(line) };
        for (name, value) in columns.filter(|(_, value)| *value != "-") {
            fields.add(name, value);
        }
        fields
    }

    pub fn get(&self, field: KnownField) -> Option<&'l str> {
        self.values[field as usize].map(|(value, _)| value)
    }

    /// Envoy writes `null` for what a request lacks.
    pub fn get_known(&self, field: KnownField) -> Option<&'l str> {
        self.get(field).filter(|value| *value != "null")
    }

    /// The path or URL of a request, or nothing. Some programs log it as the message.
    pub fn target(&self) -> &'l str {
        let message = || self.get(Message).filter(|text| text.starts_with('/') && !has_byte(text, b' '));
        self.get_known(Path).or_else(message).unwrap_or_default()
    }

    pub fn values(&self) -> impl Iterator<Item = &'l str> {
        self.values.iter().flatten().map(|(value, _)| *value)
    }

    /// In a sentence, a level at its start wins over a pair such as `level=error`.
    pub fn level(&self) -> Option<LineSeverity> {
        match self.get(Level).and_then(LineSeverity::parse) {
            Some(level) => self.header_level().or(Some(level)),
            None if self.is_journal_entry => journal_level(self.text).map(LineSeverity::from),
            None => self.numbered_level(),
        }
    }

    /// Programs disagree on which end of a small scale is the severe one.
    fn numbered_level(&self) -> Option<LineSeverity> {
        let number: usize = self.get(Level)?.parse().ok()?;
        let (levels, _) = FORMATS.scales.iter().find(|(_, layout)| layout.matches(self.text))?;
        levels.get(number).copied()
    }

    /// Whether it is the access line of a client that has left before the answer.
    pub fn is_unanswered(&self) -> bool {
        self.get(Outcome) == Some(NO_STATUS) && self.get(Method).is_some()
    }

    /// The level before the first pair, quote or path of a sentence. What follows these may be a client's choice.
    pub fn header_level(&self) -> Option<LineSeverity> {
        if self.get(Message).is_some() || self.has_columns {
            return None;
        }
        let bytes = self.text.as_bytes();
        let first_pair = memchr::memchr2(b'=', b'"', bytes);
        let mut signs = memchr::memchr2_iter(b'/', b'-', &bytes[..first_pair.unwrap_or(bytes.len())]);
        // ` - ` comes before the user in the common log format.
        let earlier = signs.find_map(|at| {
            let gap = at.checked_sub(1)?;
            matches!(bytes[gap..], [b' ' | b'\t' | b':', b'/', ..] | [b' ', b'-', b' ', ..]).then_some(gap)
        });
        let end = earlier.or(first_pair)?;
        LineSeverity::of_header(&self.text[..end])
    }

    pub fn duration(&self) -> Option<LoggedDuration> {
        let Some((value, role)) = self.values[Duration as usize] else {
            let seconds = self.phase_seconds.filter(|seconds| seconds.is_finite())?;
            return Some(LoggedDuration { seconds, is_unit_guessed: false });
        };
        read_duration(value, role.unit, self.text)
    }

    /// The status, if the line reports a request. Some servers write method and path in an earlier line.
    pub fn request_status(&self) -> Option<&'l str> {
        let (status, role) = self.values[Status as usize]?;
        let has_duration = self.get(Duration).is_some() || self.phase_seconds.is_some();
        let is_request =
            self.get(Method).or(self.get(Path)).is_some() || self.has_columns || (!role.is_general && has_duration);
        let is_cause = || status.starts_with(['4', '5']) && FORMATS.causes.iter().any(|cause| cause.matches(self.text));
        (is_request && !is_cause()).then_some(status)
    }

    #[inline]
    fn add(&mut self, name: &str, value: &'l str) {
        if let Some(role) = role_of_name(name, self.depth) {
            self.add_value(role, value);
        }
    }

    /// Values must be added in the order of the line.
    #[inline]
    pub fn add_value(&mut self, mut role: FieldRole, value: &'l str) {
        let value = if matches!(role.field, Status | Level) { as_whole_number(value) } else { value };
        match role.field {
            Status if !is_status(value) => role.field = Outcome,
            // A `route` can be empty, or an expression.
            Path if role.is_general && !value.starts_with(['/', '\\', 'h']) => role.depth = i32::MAX,
            Message if FORMATS.placeholders.contains(&value) => {
                // The level and the message of the wrapped record follow, and win.
                role.depth = i32::MAX;
                if let Some((_, level)) = &mut self.values[Level as usize] {
                    level.depth = i32::MAX;
                }
            }
            DatabaseLevel => {
                self.is_database_record = true;
                role.field = Level;
            }
            Priority => self.is_journal_entry = true,
            Source => self.is_for_no_site |= FORMATS.own_sources.contains(&value),
            RequestLine => add_request_line(role, value, self),
            Phase => self.add_phase(value),
            _ => {}
        }

        let Some(best) = self.values.get_mut(role.field as usize) else { return };
        let is_better = best.is_none_or(|(_, known)| (role.depth, role.is_general) < (known.depth, known.is_general));
        if is_better {
            *best = Some((value, role));
        }
    }

    /// A load balancer writes -1 for a phase that has not ended.
    #[cold]
    fn add_phase(&mut self, value: &str) {
        let seconds = value.parse().ok().filter(|seconds| *seconds >= 0.0);
        *self.phase_seconds.get_or_insert(0.0) += seconds.unwrap_or(f64::NAN);
    }

    /// Reads the members of objects at any depth. A truncated line yields those before its end.
    pub fn read_json(&mut self, mut rest: &'l str) {
        while let Some(quote) = rest.bytes().position(|byte| byte == b'"') {
            self.depth += depth_change(&rest[..quote]);
            let name;
            (name, rest) = split_quoted(&rest[quote + 1..]);
            let Some(after) = rest.trim_ascii_start().strip_prefix(':').map(str::trim_ascii_start) else { continue };
            if !after.starts_with(['{', '[']) {
                let value;
                (value, rest) = split_value(after, |byte| matches!(byte, b',' | b'}' | b' '));
                self.add(name, value);
            } else if let Some(role) = role_of_name(name, self.depth) {
                self.add_list(role, after);
            }
        }
    }

    /// Go writes each header as a list, and the journal a repeated field. `list` may go on after its end.
    pub fn add_list(&mut self, role: FieldRole, list: &'l str) {
        self.is_journal_entry |= role.field == Priority;
        if role.field == Agent
            && let Some(first) = list.strip_prefix("[\"")
        {
            self.add_value(role, split_quoted(first).0);
        }
    }

    /// Reads `name=value`. In a sentence with some such pairs, the sentence is the message.
    fn read_pairs(&mut self, line: &'l str) {
        let mut rest = line;
        while let Some(equals) = memchr::memchr(b'=', rest.as_bytes()) {
            let space = rest.as_bytes()[..equals].iter().rposition(|byte| matches!(byte, b' ' | b'{'));
            let name = &rest[space.map_or(0, |space| space + 1)..equals];
            let value = &rest[equals + 1..];
            let (value, after) = split_value(value, |byte| byte == b' ');
            self.add(name, value);
            rest = after;
        }
        if self.get(Message).is_none() || (self.get(Level).is_none() && !first_word(line).contains('=')) {
            self.values[Message as usize] = None;
            self.values[Error as usize] = None;
        }
    }
}

/// How many more objects a text without strings opens than it closes.
pub fn depth_change(text: &str) -> i32 {
    text.bytes().map(|byte| i32::from(byte == b'{') - i32::from(byte == b'}')).sum()
}

pub fn unescape(value: &str) -> Cow<'_, str> {
    let decoded =
        has_byte(value, b'\\').then(|| serde_json::from_str::<String>(&format!("\"{value}\"")).ok()).flatten();
    decoded.map_or(Cow::Borrowed(value), Cow::Owned)
}

/// Removes the `2026-03-01T10:00:00.123Z stdout F ` of Kubernetes' log files.
pub fn strip_runtime_prefix(line: &str) -> &str {
    let content = || {
        let (_, rest) = line.starts_with('2').then(|| split_at_byte(line, b' '))??;
        let rest = rest.strip_prefix("stdout ").or(rest.strip_prefix("stderr "))?.strip_prefix(['F', 'P'])?;
        if rest.is_empty() { Some(rest) } else { rest.strip_prefix(' ') }
    };
    content().unwrap_or(line)
}

fn split_value(text: &str, is_end: impl Fn(u8) -> bool) -> (&str, &str) {
    match text.strip_prefix('"') {
        Some(quoted) => split_quoted(quoted),
        None => text.split_at(text.bytes().position(is_end).unwrap_or(text.len())),
    }
}

/// Splits a text at the first quote that is not escaped.
fn split_quoted(text: &str) -> (&str, &str) {
    match encoding::json_scanner::find_closing_quote(text.as_bytes(), 0) {
        Some(end) => (&text[..end], &text[end + 1..]),
        None => (text, &text[text.len()..]),
    }
}
