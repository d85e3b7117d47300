//! Alerts as senders post them, and as the dispatcher keeps them. Times are Unix milliseconds.

mod api_json;
mod batch;
mod times;

pub(crate) use api_json::ApiObject;
pub use batch::PostedBatch;
pub(crate) use times::rfc3339;
pub use times::{format_api_time, format_time};

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Labels or annotations by name.
pub type LabelMap = BTreeMap<String, String>;

/// The name of the alerts that Ouro raises for broken applications.
pub const OUTAGE_ALERT_NAME: &str = "ApplicationBroken";
/// Equal for the alerts of one outage.
pub const OUTAGE_LABEL: &str = "outage";
/// The other names, separated by commas, under which someone may have subscribed to a broken application: its proxy, and
/// what feeds a declared service.
pub const RELATED_LABEL: &str = "related";
/// Marks the end of an outage's alert that another one replaces. Nobody is told of it.
pub const REPLACED_ANNOTATION: &str = "replaced";
/// Says why an alert has ended although its trouble may go on.
pub const END_REASON_ANNOTATION: &str = "end_reason";
/// The name of the alerts that Ouro raises for error budgets that burn fast.
pub const BURN_ALERT_NAME: &str = "ApplicationBudgetBurning";
/// An end that is this near comes from a sender whose clock is ahead, and is meant to resolve the alert.
pub(crate) const MAX_CLOCK_SKEW_MS: i64 = 1000;

pub fn is_of_burn(labels: &LabelMap) -> bool {
    labels.get("alertname").is_some_and(|name| name == BURN_ALERT_NAME)
}

/// Takes the labels of an alert or of its group.
pub fn is_of_outage(labels: &LabelMap) -> bool {
    labels.contains_key(OUTAGE_LABEL) && labels.get("alertname").is_some_and(|name| name == OUTAGE_ALERT_NAME)
}

/// Its serde form is for members and saved states. [`PostedBatch`] reads what clients send.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PostedAlert {
    pub labels: LabelMap,
    pub annotations: LabelMap,
    /// Zero if the sender gave none.
    #[serde(with = "rfc3339")]
    pub starts_at: i64,
    /// When the alert was resolved, or when it expires unless it is posted again. Zero if the sender gave none.
    #[serde(with = "rfc3339")]
    pub ends_at: i64,
    #[serde(rename = "generatorURL", skip_serializing_if = "String::is_empty")]
    pub generator_url: String,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct TrackedAlert {
    /// Both of its times are set.
    pub posted: PostedAlert,
    pub updated_at: i64,
}

impl TrackedAlert {
    /// Whether its sender has said that it is over. Otherwise it can only expire.
    pub(crate) fn has_reported_end(&self) -> bool {
        !self.posted.is_firing(self.updated_at + MAX_CLOCK_SKEW_MS)
    }
}

impl PostedAlert {
    /// FNV-1a of the labels, as in Alertmanager. Receivers that know an alert recognize it after a migration.
    pub fn fingerprint(&self) -> u64 {
        let texts = self.labels.iter().flat_map(|(name, value)| [name, value]);
        let bytes = texts.flat_map(|text| text.bytes().chain([0xff]));
        bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3))
    }

    pub fn is_firing(&self, now: i64) -> bool {
        self.ends_at > now
    }

    /// An estimate of the size in memory and as JSON.
    pub fn size_bytes(&self) -> usize {
        // JSON has up to six bytes for a control character.
        let text_bytes = |text: &str| text.len() + 5 * text.bytes().filter(u8::is_ascii_control).count();
        let pairs = self.labels.iter().chain(&self.annotations);
        pairs.map(|(name, value)| text_bytes(name) + text_bytes(value) + 2 * size_of::<String>()).sum::<usize>()
            + text_bytes(&self.generator_url)
    }
}
