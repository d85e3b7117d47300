//! The Raft id of an ingester. It stays the same as long as the ingester keeps its disk.
//!
//! The initial ingesters must know each other's ids before they meet, so these ids are hashes of their names. An
//! initial ingester that lost its disk must not vote under its old id, because it may have forgotten a vote. Therefore
//! each initial ingester leaves a record in the object store. One that finds its record but has an empty disk draws a
//! new id and joins as a learner.

use crate::bucket_owner::check_owner_absent;
use crate::error::IngesterError;
use bytes::Bytes;
use consensus::NodeId;
use integrity::ownership::HeartbeatWatch;
use model::Reason;
use node::{ProcessFault, ProcessHealth};
use objects::ObjectStorage;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;
use tokio::time::sleep;
use xxhash_rust::xxh3::xxh3_64;

/// The id of a node that runs alone.
pub const SINGLE_NODE_ID: NodeId = NodeId(1);
/// Set in ids that are hashes of names, and not in drawn ones.
const NAMED_ID_BIT: u64 = 1 << 63;
/// The delay between requests while the object store does not answer.
const STORE_RETRY_DELAY: Duration = Duration::from_secs(2);
/// What `/ready` says meanwhile.
pub const WAITING_FOR_STORE: &str = "the first start is waiting for the object store (objects.url)";
/// The prefix of the records: one object for each initial ingester, with the names of all of them.
pub const INITIAL_INGESTERS_PREFIX: &str = "control/first";
/// Written before the record. If a crash comes between the two, the ingester has not voted yet and may keep its initial
/// id.
const INTENT_FILE: &str = "first";
/// Holds the id once the log has been opened.
const ID_FILE: &str = "node";

/// The id of an initial ingester.
pub fn initial_id(cluster: &str, member: &str) -> NodeId {
    NodeId(xxh3_64(format!("{cluster}/{member}").as_bytes()) | NAMED_ID_BIT)
}

pub fn is_initial(id: NodeId) -> bool {
    id.0 & NAMED_ID_BIT != 0
}

/// Whether a log has ever been opened in the folder.
pub fn has_log(folder: &Path) -> bool {
    folder.join(ID_FILE).exists()
}

/// Waits while an initial ingester would write the first record to a bucket whose owner runs. Records are written
/// before the control group exists, which the guard of the bucket needs.
pub async fn wait_for_free_bucket(
    folder: &Path,
    member: &str,
    control: &[String],
    store: &ObjectStorage,
    health: &ProcessHealth,
) {
    if has_log(folder) || !control.iter().any(|name| name == member) {
        return;
    }
    let mut watch = HeartbeatWatch::default();
    let mut check = async || -> Result<(), IngesterError> {
        // With records, the owner is this cluster, or one that `node_id` does not write a record for.
        if store.list(INITIAL_INGESTERS_PREFIX).await?.is_empty() {
            check_owner_absent(store, &mut watch, health).await?;
        }
        Ok(())
    };
    while let Err(error) = check().await {
        wait_for_store(&error).await;
    }
    health.report(ProcessFault::BucketOwner, None);
}

/// Returns the id of the node whose log is in `folder`, and creates one if there is none. `control` lists the initial
/// ingesters. If the records in the object store name others, the control group exists already, and this ingester joins
/// it instead of beginning a second one. Waits for the object store if it is needed. `draw` returns the random number
/// for a new id.
pub async fn node_id(
    folder: &Path,
    cluster: &str,
    member: &str,
    control: &[String],
    store: &ObjectStorage,
    draw: impl FnOnce() -> u64,
) -> Result<NodeId, IngesterError> {
    let first = control.iter().any(|name| name == member);
    let failed = |error: io::Error| IngesterError::DataFolder { folder: folder.to_owned(), error };
    fs::create_dir_all(folder).map_err(failed)?;
    if let Some(id) = consensus::read_node_id(folder).map_err(failed)? {
        return Ok(id);
    }
    let name = format!("{INITIAL_INGESTERS_PREFIX}/{member}");
    let mut names = control.to_vec();
    names.sort_unstable();
    let begins = first && !was_begun_by_others(store, &names).await;
    if begins && (folder.join(INTENT_FILE).exists() || !has_record(store, &name).await) {
        write_intent(folder).map_err(failed)?;
        write_record(store, &name, &names.join("\n")).await;
        return Ok(initial_id(cluster, member));
    }
    if first {
        let why = if begins { "it has lost its disk" } else { "the control group already exists" };
        tracing::warn!(member, why, "joining the control group as a learner");
    }
    Ok(NodeId(1 + draw() % (NAMED_ID_BIT - 1)))
}

async fn has_record(store: &ObjectStorage, name: &str) -> bool {
    loop {
        match store.size(name).await {
            Ok(_) => return true,
            Err(error) if error.reason() == Reason::NotFound => return false,
            Err(error) => wait_for_store(&error).await,
        }
    }
}

/// Whether the records in the object store name other initial ingesters than these.
async fn was_begun_by_others(store: &ObjectStorage, names: &[String]) -> bool {
    let listed = loop {
        match store.list(INITIAL_INGESTERS_PREFIX).await {
            Ok(listed) => break listed,
            Err(error) => wait_for_store(&error).await,
        }
    };
    for object in listed {
        let before = loop {
            match store.get(&object.name).await {
                Ok(before) => break before,
                Err(error) => wait_for_store(&error).await,
            }
        };
        if before != names.join("\n") {
            return true;
        }
    }
    false
}

async fn write_record(store: &ObjectStorage, name: &str, names: &str) {
    while let Err(error) = store.put(name, Bytes::from(names.to_owned())).await {
        wait_for_store(&error).await;
    }
}

async fn wait_for_store(error: &impl std::fmt::Display) {
    tracing::warn!(%error, "first start: waiting for the object store");
    sleep(STORE_RETRY_DELAY).await;
}

fn write_intent(folder: &Path) -> io::Result<()> {
    let mut file = File::create(folder.join(INTENT_FILE))?;
    file.write_all(b"this ingester is one of those that begin the control group\n")?;
    file.sync_all()?;
    File::open(folder)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn numeric_id(
        folder: &Path,
        member: &str,
        control: &[&str],
        store: &ObjectStorage,
    ) -> Result<u64, IngesterError> {
        let control: Vec<String> = control.iter().map(|name| (*name).to_owned()).collect();
        Ok(node_id(folder, "c", member, &control, store, rand::random).await?.0)
    }

    #[tokio::test]
    async fn an_initial_ingester_without_its_disk_gets_another_id() {
        let disk = tempfile::tempdir().expect("a folder");
        let bucket = tempfile::tempdir().expect("a folder");
        let store = ObjectStorage::open(&objects::ObjectStorageSettings::default(), bucket.path()).expect("opens");
        let raft = disk.path().join("raft");
        let control = ["i-1", "i-0", "i-2"];
        let first = numeric_id(&raft, "i-0", &control, &store).await.expect("an id");
        assert_eq!(first, initial_id("c", "i-0").0);
        // After a crash before the log was opened it has not voted, so it keeps its initial id.
        assert_eq!(numeric_id(&raft, "i-0", &control, &store).await.expect("an id"), first);
        fs::write(raft.join("node"), format!("{first}\n")).expect("written");
        assert_eq!(numeric_id(&raft, "i-0", &control, &store).await.expect("an id"), first);

        fs::remove_dir_all(&raft).expect("removed");
        let second = numeric_id(&raft, "i-0", &control, &store).await.expect("an id");
        assert!(second != first && second & NAMED_ID_BIT == 0, "{second}");
        // Other initial ingesters keep their ids.
        let other = disk.path().join("other");
        assert_eq!(numeric_id(&other, "i-1", &control, &store).await.expect("an id"), initial_id("c", "i-1").0);
        // An ingester that is not an initial one does not look at the records.
        let late = disk.path().join("late");
        assert_eq!(numeric_id(&late, "i-7", &["i-8"], &store).await.expect("an id") & NAMED_ID_BIT, 0);
        // A different list of initial ingesters does not begin a second control group.
        let wrong = disk.path().join("wrong");
        assert_eq!(numeric_id(&wrong, "i-7", &["i-7"], &store).await.expect("an id") & NAMED_ID_BIT, 0);
        let more = ["i-0", "i-1", "i-2", "i-3", "i-4"];
        assert_eq!(numeric_id(&disk.path().join("more"), "i-2", &more, &store).await.expect("an id") & NAMED_ID_BIT, 0);
    }

    #[test]
    fn ids_differ_by_cluster_and_member() {
        assert_ne!(initial_id("a", "b"), initial_id("b", "a"));
        assert_eq!(
            initial_id("ouro", "ingester-0").0,
            15_926_927_420_631_695_570,
            "ids must not change between versions"
        );
    }
}
