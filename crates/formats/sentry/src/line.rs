//! The line that an item becomes, and the fields that events and check-ins share.

use crate::json::JsonField;
use serde::Deserialize;

/// For releases, routes, monitors and the like.
pub const MAX_NAME_BYTES: usize = 200;

pub struct ItemLine {
    /// Without `service_name`.
    pub labels: Vec<(&'static str, String)>,
    /// By the sender's clock.
    pub time_ns: Option<i64>,
    pub text: String,
    pub metadata: Vec<(&'static str, Option<String>)>,
}

#[derive(Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct ItemContexts<'a> {
    trace: JsonField<'a>,
}

#[derive(Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct TraceContext<'a> {
    trace_id: JsonField<'a>,
}

pub fn read_trace_id(contexts: JsonField<'_>) -> Option<String> {
    contexts.object::<ItemContexts<'_>>().trace.object::<TraceContext<'_>>().trace_id.id()
}
