//! Label sets that rows share.

use serde_json::json;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

pub struct StoredLabels {
    pub pairs: BTreeMap<String, String>,
    pub json: String,
}

impl StoredLabels {
    pub fn new<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Arc<StoredLabels> {
        let pairs: BTreeMap<String, String> =
            pairs.into_iter().map(|(name, value)| (name.into(), value.into())).collect();
        Arc::new(StoredLabels { json: json!(pairs).to_string(), pairs })
    }
}

/// By the key of a series. All runs send the same series, and decoding them would take most of the time.
pub static SERIES_LABELS: Mutex<BTreeMap<u128, Arc<StoredLabels>>> = Mutex::new(BTreeMap::new());
