//! The copy of saved rules, notification configurations and silences that releases before
//! [`FeatureVersion::PART_COPIES`](control::state::FeatureVersion::PART_COPIES) read and write.

use super::run_blocking;
use crate::error::IngesterError;
use bytes::Bytes;
use control::alerting_store::{AlertingChange, AlertingStore};
use control::state::{ControlPart, ControlStateError};
use objects::ObjectStorage;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::sync::Arc;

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

pub(super) async fn write_alerting_copy(store: &ObjectStorage, part: Arc<AlertingStore>) -> Result<(), IngesterError> {
    let json = run_blocking(move || serde_json::to_vec(&part)).await?.map_err(ControlStateError::from)?;
    replace_base(store, json.into()).await
}

/// Call it once the bucket has a newer kind of copy.
pub(super) async fn retire_alerting_copy(store: &ObjectStorage) -> Result<(), IngesterError> {
    if store.get_if_exists(BASE_OBJECT).await?.is_some_and(|base| base == RETIRED_BASE) {
        return delete_increment(store).await;
    }
    replace_base(store, RETIRED_BASE.into()).await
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

async fn replace_base(store: &ObjectStorage, json: Bytes) -> Result<(), IngesterError> {
    store.put(BASE_OBJECT, json).await?;
    delete_increment(store).await
}

async fn delete_increment(store: &ObjectStorage) -> Result<(), IngesterError> {
    // In a bucket with versioning, deleting a missing object adds a version.
    if store.get_if_exists(INCREMENT_OBJECT).await?.is_some() {
        store.delete(INCREMENT_OBJECT).await?;
    }
    Ok(())
}

fn parse_object<T: DeserializeOwned>(name: &str, json: &[u8]) -> Result<T, IngesterError> {
    serde_json::from_slice(json)
        .map_err(|error| IngesterError::CatalogRebuild { why: format!("repair or delete {name}: {error}") })
}
