//! Settings of the encoding of spans.

use model::ByteSize;
use serde::{Deserialize, Serialize};

/// A row group ends at this many attribute keys, each of which is a column. It is twice the default limit of one span.
pub(crate) const MAX_GROUP_KEYS: usize = 8192;

/// How spans are encoded. These settings affect new segments and blocks only; readers take what they need from the
/// data itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TraceStoreSettings {
    /// Size of the spans of one row group as OTLP, in bytes. Reading a trace decodes its whole row group, so smaller
    /// ones make that cheaper; larger ones compress better.
    pub row_group: ByteSize,
    /// Maximum number of spans in one row group. The last batch or trace may exceed it.
    pub group_rows: u32,
}

impl Default for TraceStoreSettings {
    fn default() -> TraceStoreSettings {
        TraceStoreSettings { row_group: ByteSize::mib(8), group_rows: 16_384 }
    }
}
