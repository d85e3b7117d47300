//! Copies of the catalog in the bucket, for a rebuild after the control group is lost.
//!
//! `catalog/VERSION.json.zst`, with the version as 16 hexadecimal digits: the catalog as JSON in one zstd frame with a
//! checksum. `catalog/VERSION.spare.json.zst` has the same bytes.

use crate::compression::{compress_json, decompress};
use crate::error::IntegrityError;
use crate::foreign_copies::set_aside;
use crate::stored_directory::READS_OF_DAMAGE;
use bytes::Bytes;
use control::catalog::Catalog;
use futures::future::BoxFuture;
use objects::{ObjectStorage, ObjectStorageError};

pub const COPIES_FOLDER: &str = "catalog";
const COPY_SUFFIX: &str = ".json.zst";
const SPARE_MARK: &str = ".spare";
/// The newest copy, and two more in case it is damaged.
const MAX_COPIES: usize = 3;

/// Writes a copy and deletes the oldest ones.
pub fn save_copy<'a>(store: &'a ObjectStorage, catalog: &'a Catalog) -> BoxFuture<'a, Result<(), IntegrityError>> {
    Box::pin(write_copies(store, catalog, vec![copy_name(catalog.version())]))
}

/// Whether two copies have this version or a later one.
pub async fn is_saved_twice(store: &ObjectStorage, version: u64) -> Result<bool, IntegrityError> {
    Ok(list_copies(store).await?.get(1).is_some_and(|second| parse_copy_name(second) >= Some(version)))
}

/// Like [`save_copy`], with a spare. A rebuild would otherwise replace a damaged copy by one from before the last delete
/// request or cancellation, and then show deleted rows or destroy others.
pub async fn save_copy_twice(store: &ObjectStorage, catalog: &Catalog) -> Result<(), IntegrityError> {
    let spare = format!("{COPIES_FOLDER}/{:016x}{SPARE_MARK}{COPY_SUFFIX}", catalog.version());
    write_copies(store, catalog, vec![copy_name(catalog.version()), spare]).await
}

async fn write_copies(store: &ObjectStorage, catalog: &Catalog, names: Vec<String>) -> Result<(), IntegrityError> {
    let copy = catalog.clone();
    let data = Bytes::from(run_blocking(move || compress_json(&copy)).await??);
    for name in names {
        store.put(&name, data.clone()).await?;
    }

    // A copy with a higher version may be damaged or another installation's, so it must not displace this one.
    let mut earlier = list_copies(store).await?;
    earlier.retain(|name| parse_copy_name(name) <= Some(catalog.version()));
    for old in earlier.iter().skip(MAX_COPIES) {
        store.delete(old).await?;
    }
    Ok(())
}

/// Makes sure that a rebuild begins with this catalog or a later one. Reads the copies that claim to be as new, and
/// writes one unless they are intact. Returns what was wrong with them.
pub async fn ensure_copy(store: &ObjectStorage, catalog: &Catalog) -> Result<Vec<String>, IntegrityError> {
    let mut faults = Vec::new();
    let mut is_saved = false;
    // The copies that have all delete requests, imports and gaps.
    let mut usable = 0;
    let needed_version = catalog.deletes().changed_version();
    for name in list_copies(store).await? {
        let version = parse_copy_name(&name).unwrap_or(0);
        if version < catalog.version() {
            usable += usize::from(version >= needed_version);
            continue;
        }
        match read_copy(store, &name).await {
            Ok(Ok(copy)) if is_of_other_installation(&copy, catalog) => {
                set_aside(store, &name).await?;
                faults.push(format!("{name} was another installation's"));
            }
            Ok(Ok(_)) => {
                is_saved = true;
                usable += 1;
            }
            Ok(Err(why)) => {
                store.delete(&name).await?;
                faults.push(format!("{name} was damaged: {why}"));
            }
            // The leader of the control group has replaced it since the listing.
            Err(IntegrityError::Store(ObjectStorageError::NotFound { .. })) => {}
            Err(error) => return Err(error),
        }
    }

    let lacks_spare = needed_version > 0 && usable + usize::from(!is_saved) < 2;
    if lacks_spare {
        save_copy_twice(store, catalog).await?;
    } else if !is_saved {
        save_copy(store, catalog).await?;
    }
    Ok(faults)
}

/// Releases without ids have written copies too, which only their history tells apart.
pub fn is_of_other_installation(copy: &Catalog, own: &Catalog) -> bool {
    match (copy.installation(), own.installation()) {
        (Some(of_copy), Some(own)) => of_copy != own,
        _ => !own.has_history(copy.history()),
    }
}

/// Deletes the copies of higher versions, which another catalog has left. A rebuild would prefer them.
pub async fn delete_copies_after(store: &ObjectStorage, version: u64) -> Result<(), IntegrityError> {
    for name in list_copies(store).await?.iter().filter(|name| parse_copy_name(name) > Some(version)) {
        store.delete(name).await?;
    }
    Ok(())
}

/// Returns the newest undamaged copy, or None. Calls `damaged` with a message for each damaged one.
pub async fn read_newest_copy(
    store: &ObjectStorage,
    mut damaged: impl FnMut(String),
) -> Result<Option<Catalog>, IntegrityError> {
    for name in list_copies(store).await? {
        match read_copy(store, &name).await? {
            Ok(catalog) => return Ok(Some(catalog)),
            Err(why) => damaged(format!("{name}: {why}")),
        }
    }
    Ok(None)
}

/// Returns the highest version of any copy, without reading it.
pub async fn find_newest_version(store: &ObjectStorage) -> Result<Option<u64>, IntegrityError> {
    Ok(list_copies(store).await?.first().and_then(|name| parse_copy_name(name)))
}

/// A large catalog takes seconds.
pub(crate) async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, IntegrityError> {
    tokio::task::spawn_blocking(work).await.map_err(|error| IntegrityError::Ended { why: error.to_string() })
}

/// The inner error says why the copy is damaged. One that matches its checksum is not, even if it cannot be parsed.
async fn read_copy(store: &ObjectStorage, name: &str) -> Result<Result<Catalog, String>, IntegrityError> {
    let mut damage = String::new();
    for _ in 0..READS_OF_DAMAGE {
        let data = store.get(name).await?;
        match run_blocking(move || decompress(&data)).await? {
            Ok(json) if json.is_empty() => damage = "it is empty".to_owned(),
            Ok(json) => {
                let unreadable = |why| IntegrityError::UnreadableCopy { name: name.to_owned(), why };
                let decoded = run_blocking(move || Catalog::decode(&json)).await?;
                return decoded.map(Ok).map_err(|error| unreadable(error.to_string()));
            }
            Err(error) => damage = error.to_string(),
        }
    }
    Ok(Err(damage))
}

fn copy_name(version: u64) -> String {
    format!("{COPIES_FOLDER}/{version:016x}{COPY_SUFFIX}")
}

/// Returns `None` also for the copies of an installation whose prefix lies inside of the folder.
fn parse_copy_name(name: &str) -> Option<u64> {
    let version = name.strip_prefix(COPIES_FOLDER)?.strip_prefix('/')?.strip_suffix(COPY_SUFFIX)?;
    u64::from_str_radix(version.trim_end_matches(SPARE_MARK), 16).ok()
}

/// Ordered from newest to oldest.
async fn list_copies(store: &ObjectStorage) -> Result<Vec<String>, IntegrityError> {
    let mut names: Vec<String> = store.list(COPIES_FOLDER).await?.into_iter().map(|object| object.name).collect();
    names.retain(|name| parse_copy_name(name).is_some());
    names.sort_by(|a, b| b.cmp(a));
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;
    use control::catalog::{CatalogCommand, CompactionLease, InstallationId};
    use objects::ObjectStorageSettings;

    fn catalog_of(installation: u64, version: u64) -> Catalog {
        let mut catalog = Catalog::default();
        catalog.apply(&CatalogCommand::Identify { installation: InstallationId::new(installation) }.encode());
        catalog.resume(0, version);
        catalog
    }

    #[tokio::test]
    async fn a_lost_damaged_or_hidden_copy_is_written_again() {
        let folder = tempfile::tempdir().expect("a folder");
        let store = ObjectStorage::open(&ObjectStorageSettings::default(), folder.path()).expect("opens");
        let own = catalog_of(1, 5);
        let check = async |faults: usize| {
            assert_eq!(ensure_copy(&store, &own).await.expect("checked").len(), faults);
            assert_eq!(read_newest_copy(&store, |why| panic!("{why}")).await.expect("read").as_ref(), Some(&own));
        };
        check(0).await;
        store.put(&copy_name(5), "damaged".into()).await.expect("written");
        check(1).await;

        for version in 5..8 {
            save_copy(&store, &catalog_of(2, version)).await.expect("written");
        }
        check(3).await;
        assert_eq!(store.list("control/foreign").await.expect("listed").len(), 3);
    }

    #[tokio::test]
    async fn the_newest_undamaged_copy_is_used() {
        let folder = tempfile::tempdir().expect("a folder");
        let store = ObjectStorage::open(&ObjectStorageSettings::default(), folder.path()).expect("opens");
        let newest = async || read_newest_copy(&store, |_| {}).await.expect("read").map(|catalog| catalog.version());
        let nested = format!("{COPIES_FOLDER}/{}", copy_name(9));
        store.put(&nested, compress_json(&Catalog::default()).expect("packed").into()).await.expect("written");
        assert_eq!(newest().await, None);
        let mut catalog = Catalog::default();
        for version in 1..=5 {
            catalog.apply(&CatalogCommand::Remove { names: Vec::new(), epoch: None }.encode());
            catalog.apply(
                &CatalogCommand::Lease(CompactionLease { holder: "a".into(), ..CompactionLease::default() }).encode(),
            );
            save_copy(&store, &catalog).await.expect("written");
            assert_eq!(newest().await, Some(version));
        }
        assert_eq!(list_copies(&store).await.expect("listed").len(), MAX_COPIES);
        let mut data = store.get(&copy_name(5)).await.expect("read").to_vec();
        let last = data.len() - 1;
        data[last] ^= 1;
        store.put(&copy_name(5), data.into()).await.expect("written");
        assert_eq!(newest().await, Some(4));
        delete_copies_after(&store, 3).await.expect("deleted");
        assert_eq!(newest().await, Some(3));
        assert!(!is_saved_twice(&store, 3).await.expect("listed"));
        save_copy_twice(&store, &catalog).await.expect("written");
        assert!(is_saved_twice(&store, 5).await.expect("listed"));
        for name in &list_copies(&store).await.expect("listed")[..2] {
            let intact = store.get(name).await.expect("read");
            store.put(name, "damaged".into()).await.expect("written");
            assert_eq!(newest().await, Some(5), "without {name}");
            store.put(name, intact).await.expect("written");
        }
        store.get(&nested).await.expect("the other installation's copy stays");
    }
}
