//! The objects of one watch. They are stored without their type, so that the code of a watch is compiled once.

use std::any::Any;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::time::Instant;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectKey {
    /// Empty for objects of the whole cluster.
    pub namespace: Arc<str>,
    pub name: Arc<str>,
}

pub(super) type DecodedObject = Arc<dyn Any + Send + Sync>;

/// Follows objects that are decoded as `T`. The default has none, and never changes.
pub struct ObjectWatch<T>(Option<watch::Receiver<StoredObjects>>, PhantomData<T>);

/// The objects at one moment. An object that has not changed keeps its `Arc` from one set to the next.
pub struct ObjectSet<T>(StoredObjects, PhantomData<T>);

/// Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct StoredObjects {
    pub objects: Arc<BTreeMap<ObjectKey, DecodedObject>>,
    /// The oldest first.
    pub deleted: Arc<VecDeque<DeletedObject>>,
    pub invalid: Arc<BTreeMap<ObjectKey, String>>,
    pub is_synced: bool,
}

#[derive(Clone)]
pub(super) struct DeletedObject {
    pub uid: Arc<str>,
    pub object: DecodedObject,
    pub expires_at: Instant,
}

impl ObjectKey {
    pub fn new(namespace: &str, name: &str) -> ObjectKey {
        ObjectKey { namespace: namespace.into(), name: name.into() }
    }
}

impl<T> Default for ObjectWatch<T> {
    fn default() -> ObjectWatch<T> {
        ObjectWatch(None, PhantomData)
    }
}

impl<T> ObjectWatch<T> {
    pub(super) fn new(receiver: watch::Receiver<StoredObjects>) -> ObjectWatch<T> {
        ObjectWatch(Some(receiver), PhantomData)
    }

    pub fn current(&mut self) -> ObjectSet<T> {
        let stored = match &mut self.0 {
            Some(receiver) => receiver.borrow_and_update().clone(),
            None => StoredObjects { is_synced: true, ..StoredObjects::default() },
        };
        ObjectSet(stored, PhantomData)
    }

    /// Waits for a newer set than the last result of `current`.
    pub fn changed(&mut self) -> impl Future<Output = ()> {
        wait_for_change(self.0.as_mut())
    }
}

/// Never returns for a channel that is absent or closed.
pub async fn wait_for_change<T>(receiver: Option<&mut watch::Receiver<T>>) {
    if let Some(receiver) = receiver
        && receiver.changed().await.is_ok()
    {
        return;
    }
    std::future::pending().await
}

impl<T: Any + Send + Sync> ObjectSet<T> {
    /// Returns `None` until the objects have been listed once.
    pub fn synced(self) -> Option<ObjectSet<T>> {
        self.0.is_synced.then_some(self)
    }

    /// By namespace and name.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.objects.values().filter_map(|object| object.downcast_ref())
    }

    /// Like `iter`, for a caller that keeps the objects.
    pub fn shared(&self) -> impl Iterator<Item = Arc<T>> {
        self.0.objects.values().filter_map(|object| Arc::clone(object).downcast().ok())
    }

    /// `namespace` is empty for objects of the whole cluster.
    pub fn get(&self, namespace: &str, name: &str) -> Option<&T> {
        self.0.objects.get(&ObjectKey::new(namespace, name))?.downcast_ref()
    }

    /// The last state of the objects that were deleted in the last two minutes.
    pub fn recently_deleted(&self) -> impl Iterator<Item = &T> {
        self.0.deleted.iter().filter_map(|deleted| deleted.object.downcast_ref())
    }

    /// The objects that could not be decoded as `T`, with the reasons.
    pub fn invalid(&self) -> impl Iterator<Item = (&ObjectKey, &str)> {
        self.0.invalid.iter().map(|(key, reason)| (key, reason.as_str()))
    }
}

impl fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if self.namespace.is_empty() { "" } else { "/" };
        write!(f, "{}{separator}{}", self.namespace, self.name)
    }
}
