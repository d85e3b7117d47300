//! Decides whether a bucket is the one that a catalog describes.

use super::conflict::OwnerConflict;
use super::marker::OwnerMarker;
use crate::catalog_copies::{is_of_other_installation, read_newest_copy};
use crate::error::IntegrityError;
use crate::stored_directory::read_directory;
use control::catalog::object_name::{OBJECT_FOLDERS, is_derived};
use control::catalog::{Catalog, InstallationId, ObjectName};
use objects::ObjectStorage;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};

/// How many objects are opened to find one that was written under the catalog. Some may be damaged.
const MAX_OPENED_OBJECTS: usize = 4;

/// What a bucket contained at some time.
pub struct BucketSurvey {
    store: ObjectStorage,
    /// The sizes of all segments and blocks, by name.
    sizes: BTreeMap<String, u64>,
    newest_copy: Option<Catalog>,
}

/// An object that the catalog lists.
struct ExpectedObject<'a> {
    name: &'a str,
    bytes: u64,
    created: i64,
    /// The catalog version that added its newest rows.
    order: u64,
}

impl BucketSurvey {
    pub async fn take(store: &ObjectStorage) -> Result<BucketSurvey, IntegrityError> {
        let mut sizes = BTreeMap::new();
        for folder in OBJECT_FOLDERS {
            let listed = store.list(folder).await?.into_iter();
            let own = listed.filter(|object| ObjectName::parse(&object.name).is_some() && !is_derived(&object.name));
            sizes.extend(own.map(|object| (object.name, object.bytes)));
        }
        Ok(BucketSurvey { store: store.clone(), sizes, newest_copy: read_newest_copy(store, drop).await? })
    }

    pub fn is_empty(&self) -> bool {
        self.sizes.is_empty() && self.newest_copy.is_none()
    }

    /// Compares the bucket with the catalog as it was `before` and `after` the survey, so that flushes and merges in
    /// between are no conflict. The marker must have no conflict of its own.
    pub async fn find_conflict(
        &self,
        marker: &OwnerMarker,
        own: Option<&InstallationId>,
        before: &Catalog,
        after: &Catalog,
    ) -> Result<Option<OwnerConflict>, IntegrityError> {
        let mut expected = expected_objects(before);
        expected.retain(|object| after.contains(object.name));
        let conflict = match marker {
            OwnerMarker::Claimed(claim) if marker.is_owned_by(own) => {
                expected.retain(|object| object.order >= claim.complete_from_version);
                // They can be most of a small bucket, and only writes can heal their loss.
                expected.retain(|object| after.block(object.name).is_none_or(|block| block.counts.is_none()));
                // Another installation would have replaced the marker, so its copy was put here by hand.
                if self.newest_copy.as_ref().is_some_and(|copy| is_of_other_installation(copy, after)) {
                    return Ok(self.find_missing(&expected, after));
                }
                self.find_missing(&expected, after).or_else(|| self.find_newer_catalog(after))
            }
            OwnerMarker::Claimed(claim) => {
                let is_own = !expected.is_empty() && self.find_mismatch(&expected, after).await?.is_none();
                (!is_own).then(|| OwnerConflict::OtherOwner { owner: claim.installation.clone() })
            }
            _ => self.find_mismatch(&expected, after).await?,
        };
        Ok(conflict)
    }

    /// Without a marker that names this installation, the objects must prove that the bucket is its own.
    async fn find_mismatch(
        &self,
        expected: &[ExpectedObject<'_>],
        catalog: &Catalog,
    ) -> Result<Option<OwnerConflict>, IntegrityError> {
        let conflict = self.find_missing(expected, catalog).or_else(|| self.find_newer_catalog(catalog));
        if let Some(conflict) = conflict.or_else(|| self.find_later_segment(catalog)) {
            return Ok(Some(conflict));
        }
        let Some(newest) = expected.first() else { return Ok(self.find_any_object(catalog)) };
        let present: Vec<_> = expected.iter().filter(|object| self.contains(object)).take(MAX_OPENED_OBJECTS).collect();
        for object in &present {
            if self.is_same_object(object).await? {
                return Ok(None);
            }
        }
        Ok(Some(match present.first() {
            Some(object) => OwnerConflict::ForeignObjects { example: object.name.to_owned() },
            None => {
                let total = expected.len();
                OwnerConflict::MissingObjects { missing: total, total, example: newest.name.to_owned() }
            }
        }))
    }

    fn contains(&self, object: &ExpectedObject<'_>) -> bool {
        self.sizes.get(object.name) == Some(&object.bytes)
    }

    /// A few lost objects are damage, and no reason to stop flushes. A wrong bucket lacks most objects, and an outdated
    /// copy of the right one lacks the newest.
    fn find_missing(&self, expected: &[ExpectedObject<'_>], catalog: &Catalog) -> Option<OwnerConflict> {
        let repairable = self.repairable_blocks(catalog);
        let is_missing = |object: &ExpectedObject<'_>| !self.contains(object) && !repairable.contains(object.name);
        let missing: Vec<&str> =
            expected.iter().filter(|object| is_missing(object)).map(|object| object.name).collect();
        let lacks_most = 2 * missing.len() > expected.len();
        let lacks_newest = expected.iter().take(2).all(is_missing);
        (missing.len() > 1 && (lacks_most || lacks_newest)).then(|| OwnerConflict::MissingObjects {
            missing: missing.len(),
            total: expected.len(),
            example: missing[0].to_owned(),
        })
    }

    /// The blocks that the compactor can merge again from their inputs.
    fn repairable_blocks<'a>(&self, catalog: &'a Catalog) -> HashSet<&'a str> {
        let merges = catalog.merge_records().iter();
        let with_inputs = merges.filter(|merge| merge.of.iter().all(|input| self.sizes.contains_key(input)));
        with_inputs.flat_map(|merge| merge.blocks.values().flatten()).map(String::as_str).collect()
    }

    /// The bucket has gone on without this catalog, which may come from an old copy of a disk.
    fn find_newer_catalog(&self, catalog: &Catalog) -> Option<OwnerConflict> {
        let found = self.newest_copy.as_ref()?.version();
        let own = catalog.version();
        (found > own).then_some(OwnerConflict::NewerCatalog { found, own })
    }

    /// A flush begins where the catalog's last segment of the shard ended, never later.
    fn find_later_segment(&self, catalog: &Catalog) -> Option<OwnerConflict> {
        let is_later = |name: &&String| match ObjectName::parse(name) {
            Some(ObjectName::Segment { shard, after, .. }) => after > catalog.shard(shard).through,
            _ => false,
        };
        self.sizes.keys().find(is_later).map(|name| OwnerConflict::ForeignObjects { example: name.clone() })
    }

    /// A catalog without objects matches a bucket without objects. If they have all expired and wait for their
    /// deletion, the bucket's copy of the catalog says so.
    fn find_any_object(&self, catalog: &Catalog) -> Option<OwnerConflict> {
        let is_same = |copy: &Catalog| copy.version() == catalog.version() && expected_objects(copy).is_empty();
        if self.newest_copy.as_ref().is_some_and(is_same) {
            return None;
        }
        let foreign = self.sizes.keys().find(|name| !catalog.contains(name));
        foreign.map(|name| OwnerConflict::ForeignObjects { example: name.clone() })
    }

    /// All installations use the same names, and sizes can be equal too. The millisecond of the flush tells them apart.
    async fn is_same_object(&self, object: &ExpectedObject<'_>) -> Result<bool, IntegrityError> {
        let directory = read_directory(self.store.clone(), object.name.to_owned()).await?;
        Ok(directory.is_some_and(|directory| directory.meta.created() == object.created))
    }
}

/// Ordered from newest to oldest.
fn expected_objects(catalog: &Catalog) -> Vec<ExpectedObject<'_>> {
    let segments = catalog.segments().map(|segment| ExpectedObject {
        name: &segment.name,
        bytes: segment.bytes,
        created: segment.created,
        order: segment.order,
    });
    let blocks = catalog.blocks().map(|block| ExpectedObject {
        name: &block.name,
        bytes: block.bytes,
        created: block.created,
        order: block.place.order,
    });
    let mut objects: Vec<_> = segments.chain(blocks).collect();
    objects.sort_by_key(|object| Reverse(object.order));
    objects
}
