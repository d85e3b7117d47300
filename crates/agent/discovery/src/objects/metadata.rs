//! The metadata that all objects have.

use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use std::collections::BTreeMap;
use std::fmt;

/// An object with more labels is invalid. Dropping some could change the tenant that relabeling picks.
const MAX_LABELS: usize = 500;
/// A longer annotation keeps its name and loses its value.
const MAX_ANNOTATION_BYTES: usize = 4 << 10;
/// What the annotations of one object may take in memory. Further ones are dropped.
const MAX_TOTAL_ANNOTATION_BYTES: usize = 32 << 10;
/// The memory of a map entry, apart from its texts.
const ENTRY_BYTES: usize = 2 * size_of::<String>();
/// A copy of the whole object, which may include secrets in environment variables.
const LAST_APPLIED_ANNOTATION: &str = "kubectl.kubernetes.io/last-applied-configuration";

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ObjectMeta {
    pub name: String,
    pub namespace: String,
    pub uid: String,
    #[serde(deserialize_with = "read_labels")]
    pub labels: BTreeMap<String, String>,
    /// Values above 4 KiB are empty.
    #[serde(deserialize_with = "read_annotations")]
    pub annotations: BTreeMap<String, String>,
    #[serde(deserialize_with = "null_as_default")]
    pub owner_references: Vec<OwnerReference>,
    pub creation_timestamp: Option<ObjectTime>,
    /// Set while the object is terminating.
    pub deletion_timestamp: Option<ObjectTime>,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct OwnerReference {
    pub kind: String,
    pub name: String,
    pub controller: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ObjectCondition {
    /// Such as `Ready`.
    #[serde(rename = "type")]
    pub kind: String,
    /// `True`, `False` or `Unknown`.
    pub status: String,
    pub reason: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectTime {
    pub unix_seconds: i64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Namespace {
    pub metadata: ObjectMeta,
}

impl ObjectMeta {
    pub fn label(&self, name: &str) -> Option<&str> {
        self.labels.get(name).map(String::as_str)
    }

    pub fn annotation(&self, name: &str) -> Option<&str> {
        self.annotations.get(name).map(String::as_str)
    }

    /// An estimate.
    pub(super) fn memory_bytes(&self) -> usize {
        let entries = self.labels.iter().chain(&self.annotations);
        let owners = self.owner_references.iter().map(|owner| (&owner.kind, &owner.name));
        entries.chain(owners).map(|(name, value)| ENTRY_BYTES + name.len() + value.len()).sum()
    }

    /// The owner that manages the object, such as the ReplicaSet of a pod.
    pub fn controller(&self) -> Option<&OwnerReference> {
        self.owner_references.iter().find(|owner| owner.controller)
    }
}

impl<'de> Deserialize<'de> for ObjectTime {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ObjectTime, D::Error> {
        let time: jiff::Timestamp = String::deserialize(deserializer)?.parse().map_err(D::Error::custom)?;
        Ok(ObjectTime { unix_seconds: time.as_second() })
    }
}

/// For `deserialize_with`: Go writes some empty lists and maps as `null`.
pub fn null_as_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(from: D) -> Result<T, D::Error> {
    Ok(Option::deserialize(from)?.unwrap_or_default())
}

fn read_labels<'de, D: Deserializer<'de>>(from: D) -> Result<BTreeMap<String, String>, D::Error> {
    from.deserialize_any(BoundedMap::Labels)
}

fn read_annotations<'de, D: Deserializer<'de>>(from: D) -> Result<BTreeMap<String, String>, D::Error> {
    from.deserialize_any(BoundedMap::Annotations)
}

enum BoundedMap {
    Labels,
    Annotations,
}

impl<'de> Visitor<'de> for BoundedMap {
    type Value = BTreeMap<String, String>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map of texts")
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(BTreeMap::new())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Self::Value, A::Error> {
        let mut map = BTreeMap::new();
        let mut room_bytes = MAX_TOTAL_ANNOTATION_BYTES;
        while let Some((name, mut value)) = entries.next_entry::<String, String>()? {
            match self {
                BoundedMap::Labels if map.len() == MAX_LABELS => {
                    return Err(A::Error::custom(format!("more than {MAX_LABELS} labels")));
                }
                BoundedMap::Labels => {}
                BoundedMap::Annotations => {
                    if value.len() > MAX_ANNOTATION_BYTES || name == LAST_APPLIED_ANNOTATION {
                        value = String::new();
                    }
                    let Some(left) = room_bytes.checked_sub(ENTRY_BYTES + name.len() + value.len()) else { continue };
                    room_bytes = left;
                }
            }
            map.insert(name, value);
        }
        Ok(map)
    }
}
