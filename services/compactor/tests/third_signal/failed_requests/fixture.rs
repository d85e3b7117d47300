//! What all trials begin with: a bucket with blocks, a copy of the catalog, later segments and access control.

use crate::faulty_bucket::FaultInjector;
use crate::process::{ToyProcess, call, copy_folder, set_group, wait_until};
use crate::{three_signals, wait_for_blocks};
use axum::http::Method;
use bytes::Bytes;
use control::credentials::GroupMapping;
use integrity::ownership::OwnerMarker;
use object_store::memory::InMemory;
use objects::ObjectStorage;
use std::cell::RefCell;
use std::collections::HashSet;
use std::path::Path;
use std::sync::Arc;

pub const KEPT_GROUP: &str = "kept-group";
pub const REMOVED_GROUP: &str = "removed-group";
pub const ALL_WORDS: [&str; 8] = ["a/last", "a/later", "a/new", "a/old", "b/last", "b/later", "b/new", "b/old"];

pub struct SweepFixture {
    /// As its owner has left it.
    owned: InMemory,
    /// A data folder from before the later segments and the removal of a group.
    outdated_disk: tempfile::TempDir,
    /// For a backup.
    pub snapshot: Bytes,
    seen_buckets: RefCell<HashSet<Vec<(String, Bytes)>>>,
}

impl SweepFixture {
    pub async fn prepare() -> SweepFixture {
        let objects = Arc::new(InMemory::new());
        let [disk, outdated_disk] = [(); 2].map(|()| tempfile::tempdir().expect("a folder"));
        let start =
            || ToyProcess::start_on(FaultInjector::default().open_store(&objects), disk.path(), three_signals());

        let process = start().await;
        flush_words(&process, [("old", 5), ("new", 1)]).await;
        set_group(&process, REMOVED_GROUP, Some(GroupMapping::default())).await;
        process.start_compactor();
        wait_for_blocks(&process, 2).await;
        let are_inputs_gone = async || process.store.list("segments").await.expect("listed").is_empty();
        wait_until("the merged segments are deleted", are_inputs_gone).await;
        process.stop().await;
        copy_folder(disk.path(), outdated_disk.path());

        let process = start().await;
        flush_words(&process, [("later", 1), ("last", 1)]).await;
        set_group(&process, KEPT_GROUP, Some(GroupMapping::default())).await;
        set_group(&process, REMOVED_GROUP, None).await;
        let snapshot = call(process.ingester.control().snapshot_router(), Method::GET, "/snapshot", "anonymous").await;
        process.stop().await;
        SweepFixture { owned: objects.fork(), outdated_disk, snapshot, seen_buckets: RefCell::default() }
    }

    /// Returns a bucket that a new installation can take without waiting for the owner's heartbeat.
    pub async fn vacant_bucket(&self) -> Arc<InMemory> {
        let objects = self.owned_bucket();
        OwnerMarker::write_vacant(&FaultInjector::default().open_store(&objects)).await.expect("written");
        objects
    }

    pub fn owned_bucket(&self) -> Arc<InMemory> {
        Arc::new(self.owned.fork())
    }

    /// Whether an earlier call was for a store with the same objects.
    pub async fn has_seen(&self, store: &ObjectStorage) -> bool {
        let mut contents = Vec::new();
        for object in store.list("").await.expect("listed") {
            let data = store.get(&object.name).await.expect("read");
            contents.push((object.name, data));
        }
        !self.seen_buckets.borrow_mut().insert(contents)
    }

    /// Fills a data folder as `ouro recover` leaves that of a replica that has missed the last changes.
    pub fn write_recovered_disk(&self, folder: &Path) {
        copy_folder(self.outdated_disk.path(), folder);
        std::fs::write(folder.join("raft/recovery.json"), r#"{"needs_catalog_repair": true}"#).expect("written");
    }
}

async fn flush_words(process: &ToyProcess, words: [(&str, i64); 2]) {
    for (word, age_hours) in words {
        process.push("a", word, age_hours).await;
        process.push("b", word, age_hours).await;
        process.flush().await;
    }
}
