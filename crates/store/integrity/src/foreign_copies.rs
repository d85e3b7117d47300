//! Copies of another installation's control group, which someone has copied into the bucket.
//!
//! A start from the bucket would prefer them to this installation's own. They are moved and not deleted, because they may
//! be the last ones.

use objects::{ObjectStorage, ObjectStorageError};

const FOREIGN_FOLDER: &str = "control/foreign";

pub(crate) async fn set_aside(store: &ObjectStorage, name: &str) -> Result<(), ObjectStorageError> {
    let Some(data) = store.get_if_exists(name).await? else { return Ok(()) };
    store.put(&format!("{FOREIGN_FOLDER}/{name}"), data).await?;
    store.delete(name).await
}
