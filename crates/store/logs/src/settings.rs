//! Settings of the encoding of logs.

use model::ByteSize;
use serde::{Deserialize, Serialize};

/// How logs are encoded. These settings affect new segments and blocks only; readers take what they need from the
/// data itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LogStoreSettings {
    /// Uncompressed size of one row group, in bytes. Encoding one needs about three times as much memory. Larger
    /// row groups compress better. Merges copy those of at least half this size.
    pub row_group: ByteSize,
    /// Maximum number of rows in one row group. The last batch may exceed it.
    pub group_rows: u32,
    /// Rows in one page, the smallest unit that a query decodes. Smaller pages make queries that need few rows cheaper;
    /// larger ones compress better.
    pub page_rows: u32,
}

impl Default for LogStoreSettings {
    fn default() -> LogStoreSettings {
        LogStoreSettings { row_group: ByteSize::mib(32), group_rows: 400_000, page_rows: 2048 }
    }
}
