//! What differs between the parts of the store.

use crate::document_store::state::DocumentStore;
use crate::state::FeatureVersion;
use model::{Role, TenantId};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Debug;

/// The documents that one role reads and changes. The constants are those of [`crate::state::ControlPart`].
pub trait DocumentFamily: Debug + Clone + Default + Eq + Send + Sync + 'static {
    const TAG: u8;
    const NAME: &str;
    const MIN_VERSION: FeatureVersion;
    const READERS: &[Role];

    type Owner: Debug + Clone + Ord + Serialize + DeserializeOwned + Send + Sync;
    type Key: Debug + Clone + Ord + Serialize + DeserializeOwned + Send + Sync;
    /// Cheap to clone.
    type Text: Debug + Clone + Eq + Serialize + DeserializeOwned + Send + Sync;

    /// About the length of a document's JSON.
    fn document_bytes(key: &Self::Key, text: &Self::Text) -> u64;

    /// The version from which all replicas can parse the key.
    fn min_version(key: &Self::Key) -> FeatureVersion;

    /// Ends what is public of a tenant whose deletion was requested.
    fn withdraw_tenant(store: &mut DocumentStore<Self>, tenant: &TenantId);

    /// Removes what the next tenant of this name must not inherit.
    fn remove_tenant(store: &mut DocumentStore<Self>, tenant: &TenantId);

    /// Whether `copied` has text that must not stay in the bucket.
    fn replaces_secrets(store: &DocumentStore<Self>, copied: &DocumentStore<Self>) -> bool;
}
