//! The names of attributes and intrinsics.

use spans::RowLevel;
use std::fmt;

/// Something that a span has a value of. It is displayed as a query names it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum SpanField {
    /// Without a scope, the first of the span, its resource, events, links and instrumentation that has it counts.
    Attribute {
        scope: Option<RowLevel>,
        name: String,
    },
    Intrinsic(Intrinsic),
    /// A field of the span's parent.
    Parent(Box<SpanField>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Intrinsic {
    Name,
    Duration,
    Kind,
    Status,
    StatusMessage,
    SpanId,
    ParentId,
    ChildCount,
    NestedSetLeft,
    NestedSetRight,
    NestedSetParent,
    TraceId,
    TraceDuration,
    RootName,
    RootServiceName,
    EventName,
    EventTimeSinceStart,
    LinkTraceId,
    LinkSpanId,
    ScopeName,
    ScopeVersion,
}

/// The scopes of attributes, in the order in which a name without a scope is looked up.
pub(crate) const ATTRIBUTE_SCOPES: [(&str, RowLevel); 5] = [
    ("span", RowLevel::Span),
    ("resource", RowLevel::Resource),
    ("event", RowLevel::Event),
    ("link", RowLevel::Link),
    ("instrumentation", RowLevel::Scope),
];

/// Whether a character ends the name of an attribute, outside of quotes.
pub(crate) fn ends_name(character: char) -> bool {
    character.is_whitespace() || "{}()=~!<>&|^,".contains(character)
}

impl SpanField {
    pub fn attribute(scope: Option<RowLevel>, name: &str) -> SpanField {
        SpanField::Attribute { scope, name: name.into() }
    }

    /// Whether its value depends on other spans of the trace.
    pub fn needs_whole_traces(&self) -> bool {
        use Intrinsic::*;
        match self {
            SpanField::Attribute { .. } => false,
            SpanField::Parent(_) => true,
            SpanField::Intrinsic(intrinsic) => matches!(
                intrinsic,
                ChildCount
                    | NestedSetLeft
                    | NestedSetRight
                    | NestedSetParent
                    | TraceDuration
                    | RootName
                    | RootServiceName
            ),
        }
    }
}

impl Intrinsic {
    /// Every spelling. The first ones are in the order of the variants, and are those that results use.
    pub const NAMES: [(&'static str, Intrinsic); 29] = [
        ("name", Self::Name),
        ("duration", Self::Duration),
        ("kind", Self::Kind),
        ("status", Self::Status),
        ("statusMessage", Self::StatusMessage),
        ("span:id", Self::SpanId),
        ("span:parentID", Self::ParentId),
        ("span:childCount", Self::ChildCount),
        ("nestedSetLeft", Self::NestedSetLeft),
        ("nestedSetRight", Self::NestedSetRight),
        ("nestedSetParent", Self::NestedSetParent),
        ("trace:id", Self::TraceId),
        ("traceDuration", Self::TraceDuration),
        ("rootName", Self::RootName),
        ("rootServiceName", Self::RootServiceName),
        ("event:name", Self::EventName),
        ("event:timeSinceStart", Self::EventTimeSinceStart),
        ("link:traceID", Self::LinkTraceId),
        ("link:spanID", Self::LinkSpanId),
        ("instrumentation:name", Self::ScopeName),
        ("instrumentation:version", Self::ScopeVersion),
        ("span:name", Self::Name),
        ("span:duration", Self::Duration),
        ("span:kind", Self::Kind),
        ("span:status", Self::Status),
        ("span:statusMessage", Self::StatusMessage),
        ("trace:duration", Self::TraceDuration),
        ("trace:rootName", Self::RootName),
        ("trace:rootService", Self::RootServiceName),
    ];

    pub fn name(self) -> &'static str {
        Intrinsic::NAMES[self as usize].0
    }

    pub fn from_name(name: &str) -> Option<Intrinsic> {
        Intrinsic::NAMES.iter().find(|(known, _)| *known == name).map(|(_, intrinsic)| *intrinsic)
    }
}

impl fmt::Display for SpanField {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SpanField::Intrinsic(intrinsic) => f.write_str(intrinsic.name()),
            SpanField::Attribute { scope, name } => {
                let prefix = ATTRIBUTE_SCOPES.iter().find(|(_, level)| Some(*level) == *scope);
                write!(f, "{}.", prefix.map_or("", |(prefix, _)| prefix))?;
                let looks_like_number = scope.is_none() && name.starts_with(|first: char| first.is_ascii_digit());
                write_name(f, name, looks_like_number)
            }
            SpanField::Parent(field) => {
                f.write_str("parent.")?;
                let SpanField::Attribute { scope: None, name } = &**field else { return write!(f, "{field}") };
                write_name(f, name, name.contains('.') || Intrinsic::from_name(name).is_some())
            }
        }
    }
}

fn write_name(f: &mut fmt::Formatter<'_>, name: &str, is_ambiguous: bool) -> fmt::Result {
    if is_ambiguous || name.is_empty() || name.contains(|character| ends_name(character) || character == '"') {
        write!(f, "\"{}\"", name.replace('\\', "\\\\").replace('"', "\\\""))
    } else {
        f.write_str(name)
    }
}
