//! The fields that Ouro looks for in a line.

use std::sync::LazyLock;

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
    /// How work other than a request has ended.
    Outcome,
    /// The host that was asked for. A client may have chosen it.
    Site,
    /// What a proxy has passed a request to, and the rule that took the request. Its configuration names both.
    Backend,
    Router,
    /// The client's user agent.
    Agent,
    /// The query string, where it is apart from the path.
    Query,
    /// A [`KnownField::Level`] that also shows that a database has written the line.
    DatabaseLevel,
    /// The priority of an entry of the journal.
    Priority,
    /// What has made a request: a visitor, or a CDN itself.
    Source,
    /// A method, a target and a protocol in one value.
    RequestLine,
    /// The seconds of one phase of a request. Their sum is its duration.
    Phase,
}

/// The fields whose values are kept. The later ones give other fields, or say what kind of line it is.
pub const FIELD_COUNT: usize = KnownField::Query as usize + 1;

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum TimeUnit {
    Hours,
    Minutes,
    Seconds,
    Millis,
    Micros,
    Nanos,
}

impl TimeUnit {
    pub fn parse(name: &str) -> Option<TimeUnit> {
        Some(match name {
            "h" => TimeUnit::Hours,
            "m" => TimeUnit::Minutes,
            "s" | "secs" | "seconds" => TimeUnit::Seconds,
            "ms" | "msecs" | "millis" | "milliseconds" => TimeUnit::Millis,
            "us" | "µs" | "μs" | "micros" => TimeUnit::Micros,
            "ns" => TimeUnit::Nanos,
            _ => return None,
        })
    }

    pub fn seconds(self) -> f64 {
        [3600.0, 60.0, 1.0, 1e-3, 1e-6, 1e-9][self as usize]
    }
}

/// What the name or the place of a value says about it.
#[derive(Clone, Copy)]
pub struct FieldRole {
    pub field: KnownField,
    /// The number of JSON objects around the value. The outermost value of a field wins.
    pub depth: i32,
    /// Whether the name has other uses too, so that another name of the field wins.
    pub is_general: bool,
    pub unit: Option<TimeUnit>,
}

impl FieldRole {
    pub fn new(field: KnownField) -> FieldRole {
        FieldRole { field, depth: 0, is_general: false, unit: None }
    }

    pub fn duration_in(unit: TimeUnit) -> FieldRole {
        FieldRole { unit: Some(unit), ..FieldRole::new(KnownField::Duration) }
    }

    /// Parses a role as the table of formats writes it.
    pub fn parse(name: &str) -> Option<FieldRole> {
        Some(FieldRole::new(match name {
            "level" => KnownField::Level,
            "message" => KnownField::Message,
            "error" => KnownField::Error,
            "stack" => KnownField::StackTrace,
            "status" => KnownField::Status,
            "method" => KnownField::Method,
            "path" => KnownField::Path,
            "duration" => KnownField::Duration,
            "outcome" => KnownField::Outcome,
            "site" => KnownField::Site,
            "backend" => KnownField::Backend,
            "router" => KnownField::Router,
            "agent" => KnownField::Agent,
            "query" => KnownField::Query,
            "database_level" => KnownField::DatabaseLevel,
            "priority" => KnownField::Priority,
            "source" => KnownField::Source,
            "request_line" => KnownField::RequestLine,
            "phase" => KnownField::Phase,
            _ => return TimeUnit::parse(name).map(FieldRole::duration_in),
        }))
    }
}

/// Stands for the status if the client has left before the answer.
pub const NO_STATUS: &str = "000";

pub fn is_status(text: &str) -> bool {
    matches!(text.as_bytes(), [b'1'..=b'5', b'0'..=b'9', b'0'..=b'9'])
}

/// Returns `200` for `200.0` and `2e2`, and other texts unchanged. Some programs have only floats, also for a status or
/// a level.
#[inline]
pub fn as_whole_number(text: &str) -> &str {
    /// Up to the last status.
    static NUMBERS: LazyLock<Vec<String>> = LazyLock::new(|| (0..600).map(|number| number.to_string()).collect());

    if !matches!(text.as_bytes(), [b'1'..=b'9', rest @ ..] if rest.iter().any(|byte| matches!(byte, b'.' | b'e' | b'E')))
    {
        return text;
    }
    let whole = text.parse::<f64>().ok().filter(|number| number.fract() == 0.0);
    whole.and_then(|number| NUMBERS.get(number as usize)).map_or(text, String::as_str)
}
