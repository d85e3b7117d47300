//! What the catalog remembers of `ouro import`, and what that command and a compactor exchange.

use crate::deletes::DeleteRequest;
use model::{ByteSize, Signal, TenantId};
use serde::{Deserialize, Serialize};
use tenancy::{DiscoverySettings, RedactionSettings};

pub const MAX_UPLOAD_BYTES: ByteSize = ByteSize::mib(128);
/// The imported total of a month has this label and value. By its time, it would be that of the month's last day.
pub const MONTH_TOTAL_LABEL: (&str, &str) = ("total_period", "month");

/// Records one upload. It is part of the entry of the block with its rows, so retention, deletion, backups and rebuilds
/// keep or drop both together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ImportReceipt {
    /// A hash of the rows.
    pub id: u64,
    /// A hash of the source and the time range that they were read from.
    pub window: u64,
    pub rows: u64,
    /// In the last upload of a window that was read without an error: the rows of it that Ouro then has. Otherwise 0.
    pub total: u64,
    /// Likewise, the rows that the source has in the window, including repeated and deleted ones.
    pub read: u64,
}

/// The parameters of `GET /compactor/import`.
#[derive(Debug, Deserialize)]
pub struct ImportTarget {
    pub tenant: TenantId,
    pub signal: Signal,
}

/// Its answer.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ImportStatus {
    /// Sorted.
    pub receipts: Vec<ImportReceipt>,
    /// Older rows have expired. In the signal's unit.
    pub oldest_time: i64,
    /// `limits.discover.service_name`, so that imported streams get the same labels as pushed ones.
    pub service_name_labels: Vec<String>,
    /// Always true. Without it, `ouro import` of 0.4.0 would write blocks that have no keys for searches.
    #[serde(default)]
    pub reads_log_columns: bool,
    /// The rows that have passed one of `limits.retention.shorter`.
    #[serde(default)]
    pub shorter_retentions: Vec<DeleteRequest>,
    #[serde(default)]
    pub levels: LevelDiscovery,
    /// Set if rules of `limits.redact` apply to the import.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redaction: Option<ImportRedaction>,
    /// Whether a damaged object makes some queries of the tenant partial.
    #[serde(default)]
    pub has_lost_rows: bool,
}

/// How `ouro import` must redact rows. The key is never sent.
#[derive(Debug, Serialize, Deserialize)]
pub struct ImportRedaction {
    pub settings: RedactionSettings,
    /// Identifies the key, if the compactor can read it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_id: Option<String>,
}

/// How distributors add `detected_level` to the tenant's lines.
#[derive(Debug, Serialize, Deserialize)]
pub struct LevelDiscovery {
    pub fields: Vec<String>,
    pub is_stored_for_otlp: bool,
    pub is_stored_for_pushes: bool,
}

impl LevelDiscovery {
    pub fn new(settings: &DiscoverySettings) -> LevelDiscovery {
        LevelDiscovery {
            fields: settings.level_fields.clone(),
            is_stored_for_otlp: settings.levels,
            is_stored_for_pushes: settings.levels && settings.pushes,
        }
    }
}

impl Default for LevelDiscovery {
    fn default() -> LevelDiscovery {
        LevelDiscovery::new(&DiscoverySettings::default())
    }
}

impl ImportStatus {
    pub fn has_upload(&self, id: u64) -> bool {
        self.receipts.binary_search_by_key(&id, |receipt| receipt.id).is_ok()
    }
}
