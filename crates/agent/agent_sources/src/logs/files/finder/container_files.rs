//! The containers of a job whose logs are read from files.

use super::description::{LogDescription, LogVerdict};
use super::folder_scan::FolderScan;
use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};

#[derive(Default)]
pub struct ContainerFiles {
    /// By id. `None` for a container that is not inspected yet, or is read from the daemon.
    containers: HashMap<String, Option<(PathBuf, LogDescription)>>,
    is_synced: bool,
}

impl ContainerFiles {
    pub fn list_containers(&mut self, ids: impl Iterator<Item = String>, is_synced: bool) {
        let mut known = std::mem::take(&mut self.containers);
        self.containers = ids.map(|id| known.remove_entry(&id).unwrap_or((id, None))).collect();
        self.is_synced = is_synced;
    }

    pub fn set_file(&mut self, id: &str, path: PathBuf, description: LogDescription) {
        self.containers.insert(id.to_owned(), Some((path, description)));
    }

    pub fn find_paths(&self, scan: &FolderScan<'_>) -> BTreeSet<PathBuf> {
        let paths = self.containers.values().flatten().map(|(path, _)| path.clone());
        paths.inspect(|path| scan.watch_folder(path.parent().unwrap_or(path))).collect()
    }

    /// Docker names a file `ID-json.log`.
    pub fn judge(&self, path: &Path) -> LogVerdict {
        if let Some((_, description)) = self.containers.values().flatten().find(|(known, _)| known == path) {
            return LogVerdict::Read(description.clone());
        }
        let id = path.file_name().and_then(|name| name.to_str()?.strip_suffix("-json.log")).unwrap_or_default();
        if self.is_synced && !self.containers.contains_key(id) { LogVerdict::Gone } else { LogVerdict::Unknown(None) }
    }
}
