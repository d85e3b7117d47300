//! The columns that all spans have.

use serde::{Deserialize, Serialize};

/// What a column has a row for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RowLevel {
    Span,
    Event,
    Link,
    Resource,
    Scope,
}

impl RowLevel {
    pub const ALL: [RowLevel; 5] = [Self::Span, Self::Event, Self::Link, Self::Resource, Self::Scope];
}

/// A column of numbers. Stored formats use the order of the variants, so new ones go last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum NumberField {
    SpanId,
    /// Zero for a root.
    ParentId,
    /// Unix nanoseconds.
    Start,
    /// Nanoseconds. It is negative if the span ends before it starts.
    Duration,
    /// See [`SpanKind`].
    Kind,
    /// See [`SpanStatus`].
    Status,
    /// The upper half has a weight; see [`crate::SpanWeights`].
    Flags,
    /// The row of its resource.
    Resource,
    /// The row of its scope.
    Scope,
    /// The events of all spans follow each other; see [`crate::row_starts`].
    EventCount,
    LinkCount,
    DroppedAttributes,
    DroppedEvents,
    DroppedLinks,
    /// Nanoseconds since the start of its span, with wrapping arithmetic.
    EventOffset,
    EventDroppedAttributes,
    /// See [`crate::TraceId::halves`].
    LinkTraceHigh,
    LinkTraceLow,
    LinkSpanId,
    LinkFlags,
    LinkDroppedAttributes,
    /// Is equal for equal resources.
    ResourceHash,
    ResourceDroppedAttributes,
    /// Is equal for equal scopes.
    ScopeHash,
    ScopeDroppedAttributes,
}

impl NumberField {
    pub const ALL: [NumberField; 25] = [
        Self::SpanId,
        Self::ParentId,
        Self::Start,
        Self::Duration,
        Self::Kind,
        Self::Status,
        Self::Flags,
        Self::Resource,
        Self::Scope,
        Self::EventCount,
        Self::LinkCount,
        Self::DroppedAttributes,
        Self::DroppedEvents,
        Self::DroppedLinks,
        Self::EventOffset,
        Self::EventDroppedAttributes,
        Self::LinkTraceHigh,
        Self::LinkTraceLow,
        Self::LinkSpanId,
        Self::LinkFlags,
        Self::LinkDroppedAttributes,
        Self::ResourceHash,
        Self::ResourceDroppedAttributes,
        Self::ScopeHash,
        Self::ScopeDroppedAttributes,
    ];

    pub fn level(self) -> RowLevel {
        match self {
            Self::SpanId
            | Self::ParentId
            | Self::Start
            | Self::Duration
            | Self::Kind
            | Self::Status
            | Self::Flags
            | Self::Resource
            | Self::Scope
            | Self::EventCount
            | Self::LinkCount
            | Self::DroppedAttributes
            | Self::DroppedEvents
            | Self::DroppedLinks => RowLevel::Span,
            Self::EventOffset | Self::EventDroppedAttributes => RowLevel::Event,
            Self::LinkTraceHigh
            | Self::LinkTraceLow
            | Self::LinkSpanId
            | Self::LinkFlags
            | Self::LinkDroppedAttributes => RowLevel::Link,
            Self::ResourceHash | Self::ResourceDroppedAttributes => RowLevel::Resource,
            Self::ScopeHash | Self::ScopeDroppedAttributes => RowLevel::Scope,
        }
    }
}

/// A column of texts. Stored formats use the order of the variants, so new ones go last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TextField {
    Name,
    StatusMessage,
    TraceState,
    EventName,
    LinkTraceState,
    ResourceSchemaUrl,
    ScopeName,
    ScopeVersion,
    ScopeSchemaUrl,
}

impl TextField {
    pub const ALL: [TextField; 9] = [
        Self::Name,
        Self::StatusMessage,
        Self::TraceState,
        Self::EventName,
        Self::LinkTraceState,
        Self::ResourceSchemaUrl,
        Self::ScopeName,
        Self::ScopeVersion,
        Self::ScopeSchemaUrl,
    ];

    pub fn level(self) -> RowLevel {
        match self {
            Self::Name | Self::StatusMessage | Self::TraceState => RowLevel::Span,
            Self::EventName => RowLevel::Event,
            Self::LinkTraceState => RowLevel::Link,
            Self::ResourceSchemaUrl => RowLevel::Resource,
            Self::ScopeName | Self::ScopeVersion | Self::ScopeSchemaUrl => RowLevel::Scope,
        }
    }
}

/// The values are those of OTLP.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum SpanKind {
    #[default]
    Unspecified,
    Internal,
    Server,
    Client,
    Producer,
    Consumer,
}

impl SpanKind {
    pub const ALL: [SpanKind; 6] =
        [Self::Unspecified, Self::Internal, Self::Server, Self::Client, Self::Producer, Self::Consumer];

    /// An unknown code is `Unspecified`.
    pub fn from_code(code: i64) -> SpanKind {
        SpanKind::ALL.get(code as usize).copied().unwrap_or_default()
    }

    /// The keyword of TraceQL.
    pub fn name(self) -> &'static str {
        ["unspecified", "internal", "server", "client", "producer", "consumer"][self as usize]
    }
}

/// The values are those of OTLP.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum SpanStatus {
    #[default]
    Unset,
    Ok,
    Error,
}

impl SpanStatus {
    pub const ALL: [SpanStatus; 3] = [Self::Unset, Self::Ok, Self::Error];

    /// An unknown code is `Unset`.
    pub fn from_code(code: i64) -> SpanStatus {
        SpanStatus::ALL.get(code as usize).copied().unwrap_or_default()
    }

    /// The keyword of TraceQL.
    pub fn name(self) -> &'static str {
        ["unset", "ok", "error"][self as usize]
    }
}
