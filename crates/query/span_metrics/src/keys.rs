//! What tells the series of counts apart.

use spans::{RowLevel, SpanKind, SpanStatus};
use std::hash::Hash;
use std::sync::{Arc, LazyLock};

/// Replaces names that are too many or too long.
pub const OVERFLOW_NAME: &str = "__overflow__";
/// OpenTelemetry's name for a service that has none.
pub const UNKNOWN_SERVICE: &str = "unknown_service";
/// A dimension that only stored series have. Its value is the lag of their cells.
pub const LAG_DIMENSION: &str = "__lag__";
/// The dimension as which [`SpanCountKey::is_check`] is stored. A selector with `__check__=""` leaves these spans out.
pub const CHECK_DIMENSION: &str = "__check__";
/// The size of the longest name or value of a dimension that gets a series of its own.
pub const MAX_NAME_BYTES: usize = 1024;

pub fn overflow_name() -> Arc<str> {
    static NAME: LazyLock<Arc<str>> = LazyLock::new(|| OVERFLOW_NAME.into());
    NAME.clone()
}

pub fn bounded_name(name: &str) -> Arc<str> {
    if name.len() > MAX_NAME_BYTES { overflow_name() } else { name.into() }
}

/// What a series loses when there are too many.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyFolding {
    /// All that can have many values, except the service.
    Details,
    DetailsAndService,
}

pub trait CountKey: Clone + Ord + Hash {
    /// Whether cells have the durations for percentiles, besides their classes.
    const KEEPS_DURATIONS: bool;

    fn service(&self) -> &str;

    /// Of the span, or of the server of a call.
    fn name(&self) -> &str;

    fn is_failed(&self) -> bool;

    fn has_details(&self) -> bool {
        self.name() != OVERFLOW_NAME
    }

    fn fold(&self, folding: KeyFolding) -> Self;
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SpanCountKey {
    pub service: Option<Arc<str>>,
    pub name: Arc<str>,
    pub kind: SpanKind,
    pub status: SpanStatus,
    pub is_root: bool,
    /// Sorted, so those of the span come before those of its resource.
    pub dimensions: Vec<DimensionValue>,
    /// Whether the spans have served health checks, probes or scrapes.
    pub is_check: bool,
}

/// An attribute that `limits.traces.dimensions` names.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DimensionValue {
    /// The span or its resource.
    pub level: RowLevel,
    pub name: Arc<str>,
    /// OTLP's message `AnyValue`.
    pub value: Box<[u8]>,
}

impl CountKey for SpanCountKey {
    const KEEPS_DURATIONS: bool = true;

    fn service(&self) -> &str {
        self.service.as_deref().unwrap_or(UNKNOWN_SERVICE)
    }

    fn name(&self) -> &str {
        &self.name
    }

    fn is_failed(&self) -> bool {
        self.status == SpanStatus::Error
    }

    fn fold(&self, folding: KeyFolding) -> SpanCountKey {
        let service = if folding == KeyFolding::Details { self.service.clone() } else { Some(overflow_name()) };
        SpanCountKey { service, name: overflow_name(), dimensions: Vec::new(), ..*self }
    }
}

/// A service, a database or another peer in the service graph.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GraphNode {
    pub name: Arc<str>,
    pub namespace: Option<Arc<str>>,
}

impl GraphNode {
    pub fn named(name: Arc<str>) -> GraphNode {
        GraphNode { name, namespace: None }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ConnectionType {
    Direct,
    MessagingSystem,
    Database,
    VirtualNode,
}

impl ConnectionType {
    pub const ALL: [ConnectionType; 4] = [Self::Direct, Self::MessagingSystem, Self::Database, Self::VirtualNode];
}

/// Whose duration a series of calls counts. Each call is counted once for each side.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CallSide {
    Client,
    Server,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallCountKey {
    pub client: GraphNode,
    pub server: GraphNode,
    pub connection: ConnectionType,
    pub is_failed: bool,
    pub side: CallSide,
}

impl CountKey for CallCountKey {
    const KEEPS_DURATIONS: bool = false;

    fn service(&self) -> &str {
        &self.client.name
    }

    fn name(&self) -> &str {
        &self.server.name
    }

    fn is_failed(&self) -> bool {
        self.is_failed
    }

    fn fold(&self, folding: KeyFolding) -> CallCountKey {
        let client = if folding == KeyFolding::Details { self.client.name.clone() } else { overflow_name() };
        CallCountKey { client: GraphNode::named(client), server: GraphNode::named(overflow_name()), ..*self }
    }
}
