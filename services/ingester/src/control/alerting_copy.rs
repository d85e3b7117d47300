//! The copy of saved rules, notification configurations and silences that releases up to 0.2.0 keep in the bucket.

use crate::error::IngesterError;
use control::alerting_store::{AlertingChange, AlertingStore};
use control::state::ControlPart;
use objects::ObjectStorage;
use serde::Deserialize;
use serde::de::DeserializeOwned;

const BASE_OBJECT: &str = "alerting/documents.json";
const INCREMENT_OBJECT: &str = "alerting/changes.json";
/// Replaces the base. Those releases then refuse to start from the bucket, and show this text. They would start without
/// tokens and rules otherwise, and delete the objects of gaps.
const RETIRED_BASE: &str = r#""this bucket needs a release with feature version 8, which reads control/state""#;

#[derive(Deserialize)]
struct CopyIncrement {
    /// The increment is void if the base has another version.
    base_version: u64,
    changes: Vec<AlertingChange>,
}

/// Call it once the bucket has a newer kind of copy.
pub(super) async fn retire_alerting_copy(store: &ObjectStorage) -> Result<(), IngesterError> {
    if store.get_if_exists(BASE_OBJECT).await?.is_none_or(|base| base != RETIRED_BASE) {
        store.put(BASE_OBJECT, RETIRED_BASE.into()).await?;
    }
    // In a bucket with versioning, deleting a missing object adds a version.
    if store.get_if_exists(INCREMENT_OBJECT).await?.is_some() {
        store.delete(INCREMENT_OBJECT).await?;
    }
    Ok(())
}

/// Returns `None` if the store has no copy.
pub(super) async fn read_alerting_copy(store: &ObjectStorage) -> Result<Option<AlertingStore>, IngesterError> {
    let Some(base) = store.get_if_exists(BASE_OBJECT).await?.filter(|base| base != RETIRED_BASE) else {
        return Ok(None);
    };
    let mut copy: AlertingStore = parse_object(BASE_OBJECT, &base)?;

    if let Some(increment) = store.get_if_exists(INCREMENT_OBJECT).await? {
        let increment: CopyIncrement = parse_object(INCREMENT_OBJECT, &increment)?;
        if increment.base_version == copy.version() {
            for change in increment.changes {
                copy.apply_change(change);
            }
        }
    }
    Ok(Some(copy))
}

fn parse_object<T: DeserializeOwned>(name: &str, json: &[u8]) -> Result<T, IngesterError> {
    serde_json::from_slice(json)
        .map_err(|error| IngesterError::CatalogRebuild { why: format!("repair or delete {name}: {error}") })
}
