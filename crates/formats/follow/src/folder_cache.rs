//! Remembers the names in large folders, which each of their thousands of logs would otherwise list for itself.

use crate::path_stamp::PathStamp;
use model::lock;
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// Smaller folders are listed each time.
const MIN_CACHED_NAMES: usize = 100;
/// Some file systems do not keep the time of a folder.
const MAX_AGE: Duration = Duration::from_millis(200);

/// Cheap to clone; clones share what they know.
#[derive(Clone, Default)]
pub struct FolderCache(Arc<Mutex<HashMap<PathBuf, FolderListing>>>);

struct FolderListing {
    stamp: PathStamp,
    listed_at: Instant,
    /// Sorted.
    names: Vec<String>,
}

impl FolderCache {
    /// Returns the names in a folder that begin with `prefix`.
    pub(crate) fn find_names(&self, folder: &Path, prefix: &str) -> Vec<String> {
        let Ok(about) = std::fs::metadata(folder) else { return Vec::new() };
        let stamp = PathStamp::new(&about);
        let mut listings = lock(&self.0);
        listings.retain(|_, listing| listing.listed_at.elapsed() < MAX_AGE);
        if let Some(listing) = listings.get(folder).filter(|listing| listing.stamp == stamp) {
            return select_names(&listing.names, prefix);
        }
        let is_settled = stamp.is_settled();
        let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
        let mut names: Vec<String> = entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
        if !is_settled || names.len() < MIN_CACHED_NAMES {
            names.retain(|name| name.starts_with(prefix));
            return names;
        }
        names.sort_unstable();
        let found = select_names(&names, prefix);
        listings.insert(folder.to_owned(), FolderListing { stamp, listed_at: Instant::now(), names });
        found
    }
}

fn select_names(sorted: &[String], prefix: &str) -> Vec<String> {
    let first = sorted.partition_point(|name| name.as_str() < prefix);
    sorted[first..].iter().take_while(|name| name.starts_with(prefix)).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::File;
    use std::time::SystemTime;

    #[test]
    fn a_listing_is_used_until_its_folder_changes() {
        let folder = tempfile::tempdir().unwrap();
        let create = |name: String| drop(File::create(folder.path().join(name)).unwrap());
        (0..MIN_CACHED_NAMES).for_each(|number| create(format!("{number}.log")));
        File::open(folder.path()).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        let cache = FolderCache::default();
        assert_eq!(cache.find_names(folder.path(), "7."), ["7.log"]);
        assert_eq!(cache.0.lock().unwrap().len(), 1);
        create("7.log.1".into());
        assert_eq!(cache.find_names(folder.path(), "7.").len(), 2);
    }
}
