//! Which logs a job has, and what their lines become.

mod container_files;
mod description;
mod folder_scan;
mod glob;
mod pods;
mod targets;

pub use container_files::ContainerFiles;
pub use description::{LogDescription, LogStreams, LogVerdict, TargetScope};
pub use folder_scan::{FolderScan, FolderWatch};
pub use glob::PathGlob;
pub use pods::{PodFinder, PodJob};
pub use targets::{PATH_EXCLUDE_LABEL, PATH_LABEL, TargetFinder};

use follow::PathSelection;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use tokio::sync::watch;

pub enum LogFinder {
    Targets(TargetFinder),
    Pods(PodFinder),
    Docker(watch::Receiver<ContainerFiles>),
}

impl LogFinder {
    /// Takes in the news of discovery. Returns whether a verdict may have changed.
    pub fn update(&mut self) -> bool {
        match self {
            LogFinder::Targets(finder) => finder.update(),
            LogFinder::Pods(finder) => finder.update(),
            LogFinder::Docker(files) => files.borrow_and_update().has_changed(),
        }
    }

    /// The files that exist now. Rotated ones may be among them.
    pub fn find_paths(&self, scan: &mut FolderScan<'_>) -> BTreeMap<TargetScope, BTreeSet<PathBuf>> {
        match self {
            LogFinder::Targets(finder) => finder.find_paths(scan),
            LogFinder::Pods(finder) => BTreeMap::from([(TargetScope::All, finder.find_paths(scan))]),
            LogFinder::Docker(files) => BTreeMap::from([(TargetScope::All, files.borrow().find_paths(scan))]),
        }
    }

    /// The scopes in which a path is read. It need not exist.
    pub fn find_scopes(&self, path: &Path) -> Vec<TargetScope> {
        match self {
            LogFinder::Targets(finder) => finder.find_scopes(path),
            LogFinder::Pods(_) | LogFinder::Docker(_) => vec![TargetScope::All],
        }
    }

    /// The path need not exist.
    pub fn judge(&self, scope: &TargetScope, path: &Path) -> LogVerdict {
        match self {
            LogFinder::Targets(finder) => finder.judge(scope, path),
            LogFinder::Pods(finder) => finder.judge(path),
            LogFinder::Docker(files) => files.borrow().judge(path),
        }
    }

    /// For a file beside a log.
    pub fn select(&self, scope: &TargetScope, path: &Path) -> PathSelection {
        match self {
            LogFinder::Targets(finder) => finder.select(scope, path),
            LogFinder::Pods(_) | LogFinder::Docker(_) => PathSelection::Other,
        }
    }

    /// Whether a new log begins with its oldest rotated file.
    pub fn reads_history(&self) -> bool {
        !matches!(self, LogFinder::Targets(_))
    }
}
