//! Decides when an object that the catalog no longer lists is needed by nobody.

use crate::error::CompactorError;
use control::catalog::{BlockEntry, Catalog, HistoryId, ObjectName};
use objects::{ListedObject, ObjectStorage};
use std::collections::{HashMap, HashSet};
use std::time::Duration;
use tokio::time::Instant;

/// Since when each object has been missing from the catalog, by the process' monotonic clock.
#[derive(Debug, Default)]
pub struct UnnamedObjects(HashMap<String, Instant>);

impl UnnamedObjects {
    /// Updates the state from a listing of the bucket. Returns the objects that the catalog has not listed for longer
    /// than `grace`. Queries that started while it listed them have ended by then.
    pub fn update<'a>(
        &mut self,
        catalog: &Catalog,
        listed: &'a [ListedObject],
        now: Instant,
        grace: Duration,
    ) -> Vec<&'a ListedObject> {
        let unnamed: Vec<&ListedObject> = listed.iter().filter(|object| !catalog.contains(&object.name)).collect();
        let names: HashSet<&str> = unnamed.iter().map(|object| object.name.as_str()).collect();
        self.0.retain(|name, _| names.contains(name.as_str()));
        let old = |object: &&ListedObject| {
            let since = self.0.entry(object.name.clone()).or_insert(now);
            now.saturating_duration_since(*since) > grace
        };
        unnamed.into_iter().filter(old).collect()
    }
}

/// Returns the obsolete objects that none of these blocks can have replaced. Reads a directory only if a name leaves that
/// open.
pub async fn without_inputs_of(
    store: &ObjectStorage,
    blocks: &[&BlockEntry],
    obsolete: Vec<ListedObject>,
) -> Result<Vec<ListedObject>, CompactorError> {
    let mut unneeded = Vec::new();
    for object in obsolete {
        let later = Vec::from_iter(blocks.iter().filter(|block| is_written_after(block, &object.name)));
        if !later.is_empty() {
            let directory = integrity::read_directory(store.clone(), object.name.clone()).await;
            let directory = directory.map_err(|source| CompactorError::Check { name: object.name.clone(), source })?;
            // Without its directory, none of its rows can be read.
            let parts = directory.map(|directory| directory.parts).unwrap_or_default();
            if parts.iter().any(|part| later.iter().any(|block| block.has_rows(&part.tenant, part.times))) {
                continue;
            }
        }
        unneeded.push(object);
    }
    Ok(unneeded)
}

/// Whether the names allow that the block was made from the object. Those of different histories have no order.
fn is_written_after(block: &BlockEntry, name: &str) -> bool {
    let Some(ObjectName::Block { tenant, signal, epoch, .. }) = ObjectName::parse(&block.name) else { return false };
    let Some(object) = ObjectName::parse(name) else { return false };
    let is_of_other_history = object.history() != HistoryId::of_number(epoch);
    match object {
        ObjectName::Segment { shard, through, .. } => {
            let is_merged = block.flushed.iter().any(|&(own, end)| own == shard && through <= end);
            shard.signal == signal && (is_merged || is_of_other_history)
        }
        ObjectName::Block { tenant: own_tenant, signal: own_signal, epoch: own_epoch, .. } => {
            own_tenant == tenant && own_signal == signal && (own_epoch < epoch || is_of_other_history)
        }
        ObjectName::Derived { .. } => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_catalogs::{catalog_with, segment_entry};
    use control::catalog::{CatalogCommand, CompactionLease};
    use model::{ShardId, Signal, TenantId};
    use std::time::SystemTime;

    #[test]
    fn an_object_is_deleted_after_being_unlisted_for_the_grace_period() {
        let start = Instant::now();
        let grace = Duration::from_secs(60);
        let one = segment_entry(Signal::Logs, 0, 0, 0);
        let object = |name: &str| ListedObject { name: name.into(), bytes: 1, modified: SystemTime::UNIX_EPOCH };
        let all = [object(&one.name), object("segments/b")];
        let named = catalog_with([one.clone()]);
        let mut unnamed = UnnamedObjects::default();
        let mut see = |catalog: &Catalog, listed: &[ListedObject], after: u64| -> Vec<String> {
            let now = start + Duration::from_secs(after);
            unnamed.update(catalog, listed, now, grace).into_iter().map(|o| o.name.clone()).collect()
        };
        assert!(see(&named, &all, 0).is_empty(), "just seen");
        assert!(see(&named, &all, 60).is_empty());
        assert_eq!(see(&named, &all, 61), ["segments/b"]);
        let empty = Catalog::default();
        assert_eq!(see(&empty, &all, 70), ["segments/b"], "a has lost its name only now");
        assert_eq!(see(&empty, &all[..1], 131), [&*one.name]);
        assert_eq!(see(&empty, &all, 132), [&*one.name], "b is new again");
    }

    #[test]
    fn objects_that_can_still_be_added_are_kept() {
        let one = segment_entry(Signal::Logs, 0, 0, 0); // flushed through 1
        let mut catalog = catalog_with([one.clone()]);
        let lease = CompactionLease { holder: "b".into(), inputs: vec![one.name], ..CompactionLease::default() };
        catalog.apply(&CatalogCommand::Lease(lease).encode()); // has epoch 2
        let of_shard = |index, after| {
            let shard = ShardId::new(Signal::Logs, index);
            ObjectName::Segment { shard, after, through: after + 1, term: 9 }.to_string()
        };
        let of_epoch = |epoch| ObjectName::block(&TenantId::anonymous(), Signal::Logs, epoch, 0).to_string();
        let derived = |epoch| ObjectName::derived(&TenantId::anonymous(), Signal::Logs, "index", epoch).to_string();
        for (name, want) in [
            (derived(1), true),
            (derived(2), false),
            (of_shard(0, 0), true),
            (of_shard(0, 1), false),
            (of_shard(1, 0), false),
            (of_epoch(1), true),
            (of_epoch(2), false),
            (of_epoch(3), false),
            ("segments/readme".to_owned(), false),
        ] {
            assert_eq!(catalog.is_obsolete(&name), want, "{name}");
        }
    }
}
