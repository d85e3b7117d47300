//! Finds the well-known fields of a line in JSON, logfmt or an access log format, without copying.

use crate::text_search::{first_word, split_at_byte};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum KnownField {
    Level,
    Message,
    Error,
    StackTrace,
    Status,
    Method,
    Path,
    Duration,
}

use KnownField::{Duration, Error, Level, Message, Method, Path, StackTrace, Status};

const ALL_FIELDS: [KnownField; 8] = [Level, Message, Error, StackTrace, Status, Method, Path, Duration];
const METHODS: [&str; 7] = ["GET", "POST", "PUT", "HEAD", "DELETE", "PATCH", "OPTIONS"];

/// Returns the field of a name, and whether the name is so general that another one for the field should win.
fn field_named(name: &str) -> Option<(KnownField, bool)> {
    Some(match name {
        "level" => (Level, true),
        "lvl" | "severity" | "levelname" | "level_name" | "log.level" | "Level" => (Level, false),
        "msg" | "message" | "Message" | "MESSAGE" => (Message, false),
        "event" | "log" | "body" => (Message, true),
        "error" | "err" | "error.message" => (Error, false),
        "exception" | "exc_info" | "stack" | "stacktrace" | "stack_trace" | "traceback" => (StackTrace, false),
        "status_code" | "statusCode" | "response_status" | "response_code" | "DownstreamStatus" => (Status, false),
        "status" => (Status, true),
        "method" | "request_method" | "RequestMethod" => (Method, false),
        "path" | "request_uri" | "request_path" | "RequestPath" => (Path, false),
        "url" | "uri" => (Path, true),
        "duration" | "latency" | "elapsed" | "took" => (Duration, true),
        _ => (duration_unit(name).map(|_| Duration)?, false),
    })
}

/// Seconds in one unit of a duration field whose name tells the unit.
fn duration_unit(name: &str) -> Option<f64> {
    match name {
        "request_time" | "rt" | "duration_seconds" | "duration_s" => Some(1.0),
        "duration_ms" | "latency_ms" | "elapsed_ms" | "response_time_ms" | "responseTime" => Some(1e-3),
        "duration_us" | "elapsed_us" | "time_elapsed" => Some(1e-6),
        // Traefik's access log has `Duration`.
        "duration_ns" | "Duration" => Some(1e-9),
        _ => None,
    }
}

/// Parses `12ms`, or a number in a known `unit`, as seconds.
pub fn parse_duration(text: &str, unit: Option<f64>) -> Option<f64> {
    let (number, suffix) =
        text.split_at(text.bytes().take_while(|byte| byte.is_ascii_digit() || *byte == b'.').count());
    let unit = match suffix {
        "" => unit?,
        "s" => 1.0,
        "ms" => 1e-3,
        "us" | "µs" => 1e-6,
        "ns" => 1e-9,
        _ => return None,
    };
    Some(number.parse::<f64>().ok()? * unit)
}

/// What the name of a known field says about its value.
#[derive(Clone, Copy)]
pub struct FieldRole {
    field: KnownField,
    rank: (i32, bool),
    duration_unit: Option<f64>,
}

impl FieldRole {
    /// `depth` is the number of JSON objects around the name.
    #[inline]
    pub fn of_name(name: &str, depth: i32) -> Option<FieldRole> {
        let (field, is_general) = field_named(name)?;
        let duration_unit = if field == Duration { duration_unit(name) } else { None };
        Some(FieldRole { field, rank: (depth, is_general), duration_unit })
    }
}

/// Parts of one line. Quoted values keep their escapes.
#[derive(Default)]
pub struct LineFields<'l> {
    /// The line without the prefix of a container runtime.
    pub text: &'l str,
    pub duration_unit: Option<f64>,
    /// By [`KnownField`], with a rank: nested members and general names come later.
    values: [Option<(&'l str, (i32, bool))>; ALL_FIELDS.len()],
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
            fields.read_json();
        } else {
            let first_line = memchr::memchr(b'\n', text.as_bytes()).map_or(text, |end| &text[..end]);
            fields.read_access_line(first_line).or_else(|| fields.read_gin_line(first_line));
            fields.read_pairs(first_line);
        }
        fields
    }

    pub fn get(&self, field: KnownField) -> Option<&'l str> {
        self.values[field as usize].map(|(value, _)| value)
    }

    pub fn iter(&self) -> impl Iterator<Item = (KnownField, &'l str)> {
        ALL_FIELDS.into_iter().filter_map(|field| Some((field, self.get(field)?)))
    }

    /// The status, if the line reports a request.
    pub fn request_status(&self) -> Option<&'l str> {
        self.get(Status).filter(|status| is_status(status) && self.get(Method).or(self.get(Path)).is_some())
    }

    #[inline]
    fn add(&mut self, name: &str, value: &'l str) {
        if let Some(role) = FieldRole::of_name(name, self.depth) {
            self.add_value(role, value);
        }
    }

    /// Values must be added in the order of the line.
    #[inline]
    pub fn add_value(&mut self, role: FieldRole, value: &'l str) {
        let best = &mut self.values[role.field as usize];
        if best.is_none_or(|(_, known)| role.rank < known) {
            *best = Some((value, role.rank));
            if role.field == Duration {
                self.duration_unit = role.duration_unit;
            }
        }
    }

    /// Reads the members of objects at any depth. A truncated line yields those before its end.
    fn read_json(&mut self) {
        let mut rest = self.text;
        while let Some(quote) = rest.bytes().position(|byte| byte == b'"') {
            self.depth += depth_change(&rest[..quote]);
            let name;
            (name, rest) = split_quoted(&rest[quote + 1..]);
            let Some(after) = rest.trim_ascii_start().strip_prefix(':').map(str::trim_ascii_start) else { continue };
            if !after.starts_with(['{', '[']) {
                let value;
                (value, rest) = split_value(after, |byte| matches!(byte, b',' | b'}' | b' '));
                self.add(name, value);
            }
        }
    }

    /// Reads `name=value`. In a sentence with some such pairs, the sentence is the message.
    fn read_pairs(&mut self, line: &'l str) {
        let mut rest = line;
        while let Some(equals) = memchr::memchr(b'=', rest.as_bytes()) {
            let space = rest.as_bytes()[..equals].iter().rposition(|byte| *byte == b' ');
            let name = &rest[space.map_or(0, |space| space + 1)..equals];
            let value = &rest[equals + 1..];
            let (value, after) = split_value(value, |byte| byte == b' ');
            self.add(name, value);
            rest = after;
        }
        if self.get(Message).is_none() || (self.get(Level).is_none() && !first_word(line).contains('=')) {
            (self.values[Message as usize], self.values[Error as usize]) = (None, None);
        }
    }

    /// Reads `"GET /path HTTP/1.1" 200 …`, `GET /path 200 12 ms`, uWSGI's `GET /path => … (HTTP/1.1 200)`, and
    /// OpenStack's `"GET /path HTTP/1.1" status: 200 len: 5 time: 0.2`.
    fn read_access_line(&mut self, line: &'l str) -> Option<()> {
        let (method, rest) = find_method(line)?;
        let (path, rest) = split_at_byte(rest, b' ')?;
        let from_status = if rest.starts_with("=> ") { rest.split_once("(HTTP/")?.1 } else { rest };
        let status = from_status
            .split([' ', ')', '\r'])
            .filter(|word| *word != "status:")
            .take(2)
            .find(|word| is_status(word))?;
        self.add_request(method, path, status);
        if !may_have_duration(rest.as_bytes()) {
            return Some(());
        }

        let mut previous = "";
        for word in rest.split_ascii_whitespace() {
            match word {
                "ms" | "msecs" => self.add("duration_ms", previous),
                _ if previous == "time:" => self.add("request_time", word),
                _ if word.ends_with('s') && parse_duration(word, None).is_some() => self.add("duration", word),
                _ => previous = word,
            }
        }
        Some(())
    }

    /// Reads `[GIN] time | 200 | 1.2ms | client | GET "/path"`.
    fn read_gin_line(&mut self, line: &'l str) -> Option<()> {
        let mut columns = line.strip_prefix("[GIN]")?.split('|').map(str::trim_ascii);
        let status = columns.nth(1)?;
        let duration = columns.next()?;
        let (method, path) = columns.nth(1)?.split_once(' ')?;
        self.add_request(method, path.trim_matches([' ', '"']), status);
        self.add("duration", duration);
        Some(())
    }

    fn add_request(&mut self, method: &'l str, path: &'l str, status: &'l str) {
        self.add("method", method);
        self.add("path", path);
        self.add("status_code", status);
    }
}

/// How many more objects a text without strings opens than it closes.
pub fn depth_change(text: &str) -> i32 {
    text.bytes().map(|byte| i32::from(byte == b'{') - i32::from(byte == b'}')).sum()
}

/// Whether a word ends like `time:`, `msecs` or a duration with its unit. 0xb5 is the last byte of `µ`.
fn may_have_duration(text: &[u8]) -> bool {
    memchr::memchr2_iter(b's', b':', text).any(|at| {
        text.get(at + 1).is_none_or(u8::is_ascii_whitespace)
            && matches!(
                text[..=at],
                [.., b'e', b':'] | [.., b'0'..=b'9' | b'.' | b'c' | b'm' | b'n' | b'u' | 0xb5, b's']
            )
    })
}

/// Returns the first method that a path follows, and the text from that path on.
fn find_method(line: &str) -> Option<(&str, &str)> {
    memchr::memchr_iter(b'/', line.as_bytes()).find_map(|slash| {
        let before = line[..slash].strip_suffix(' ')?;
        let method = METHODS.iter().find(|method| before.ends_with(*method))?;
        Some((&before[before.len() - method.len()..], &line[slash..]))
    })
}

fn is_status(text: &str) -> bool {
    matches!(text.as_bytes(), [b'1'..=b'5', b'0'..=b'9', b'0'..=b'9'])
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
