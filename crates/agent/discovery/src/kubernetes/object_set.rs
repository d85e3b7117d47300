//! The objects of one watch at one moment.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::Arc;
use tokio::time::Instant;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectKey {
    /// Empty for objects of the whole cluster.
    pub namespace: Arc<str>,
    pub name: Arc<str>,
}

/// Cheap to clone. An object that has not changed keeps its `Arc` from one set to the next.
#[derive(Debug)]
pub struct ObjectSet<T> {
    pub(super) objects: Arc<BTreeMap<ObjectKey, Arc<T>>>,
    /// The oldest first.
    pub(super) deleted: Arc<VecDeque<DeletedObject<T>>>,
    pub(super) invalid: Arc<BTreeMap<ObjectKey, String>>,
    /// Whether the objects have been listed once.
    pub is_synced: bool,
}

#[derive(Debug)]
pub(super) struct DeletedObject<T> {
    pub uid: Arc<str>,
    pub object: Arc<T>,
    pub expires_at: Instant,
}

impl ObjectKey {
    pub fn new(namespace: &str, name: &str) -> ObjectKey {
        ObjectKey { namespace: namespace.into(), name: name.into() }
    }
}

impl<T> ObjectSet<T> {
    /// By namespace and name.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<T>> {
        self.objects.values()
    }

    /// `namespace` is empty for objects of the whole cluster.
    pub fn get(&self, namespace: &str, name: &str) -> Option<&Arc<T>> {
        self.objects.get(&ObjectKey::new(namespace, name))
    }

    /// The last state of the objects that were deleted in the last two minutes.
    pub fn recently_deleted(&self) -> impl Iterator<Item = &Arc<T>> {
        self.deleted.iter().map(|deleted| &deleted.object)
    }

    /// The objects that could not be decoded as `T`, with the reasons.
    pub fn invalid(&self) -> impl Iterator<Item = (&ObjectKey, &str)> {
        self.invalid.iter().map(|(key, reason)| (key, reason.as_str()))
    }
}

impl fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if self.namespace.is_empty() { "" } else { "/" };
        write!(f, "{}{separator}{}", self.namespace, self.name)
    }
}

// Derived implementations would need `T: Default` and `T: Clone`.
impl<T> Default for ObjectSet<T> {
    fn default() -> Self {
        ObjectSet { objects: Arc::default(), deleted: Arc::default(), invalid: Arc::default(), is_synced: false }
    }
}

impl<T> Clone for ObjectSet<T> {
    fn clone(&self) -> Self {
        ObjectSet {
            objects: Arc::clone(&self.objects),
            deleted: Arc::clone(&self.deleted),
            invalid: Arc::clone(&self.invalid),
            is_synced: self.is_synced,
        }
    }
}

impl<T> Clone for DeletedObject<T> {
    fn clone(&self) -> Self {
        DeletedObject { uid: Arc::clone(&self.uid), object: Arc::clone(&self.object), expires_at: self.expires_at }
    }
}
