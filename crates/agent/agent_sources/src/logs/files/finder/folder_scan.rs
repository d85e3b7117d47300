//! Lists folders, and wakes the reader when names in them change.

use rustix::event::{EventfdFlags, PollFd, PollFlags, Timespec, eventfd, poll};
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use std::collections::HashMap;
use std::ffi::OsString;
use std::fs::FileType;
use std::io::{self, ErrorKind};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

/// Writes are not watched: at thousands each second, looking at the files costs less.
const NAME_CHANGES: WatchFlags =
    WatchFlags::CREATE.union(WatchFlags::MOVED_TO).union(WatchFlags::MOVED_FROM).union(WatchFlags::ONLYDIR);

pub struct FolderWatch {
    /// `None` if the user has too many. The regular scans then find new files.
    inotify: Option<OwnedFd>,
    wakeup: OwnedFd,
}

/// Lists each folder once, however many patterns lead to it.
pub struct FolderScan<'a> {
    watch: &'a FolderWatch,
    listings: HashMap<PathBuf, Rc<[FolderEntry]>>,
    /// The last folder that exists and cannot be listed, and why.
    pub failure: Option<String>,
}

pub struct FolderEntry {
    pub name: OsString,
    /// Of a link itself.
    pub kind: FileType,
}

impl FolderWatch {
    pub fn new() -> io::Result<FolderWatch> {
        let inotify = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)
            .inspect_err(|error| tracing::warn!(%error, "no inotify; new files are found within a second"));
        Ok(FolderWatch { inotify: inotify.ok(), wakeup: eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)? })
    }

    /// Ends a `wait` from another thread.
    pub fn wake(&self) {
        // It only fails if very many are pending.
        let _ = rustix::io::write(&self.wakeup, &1u64.to_ne_bytes());
    }

    /// Returns whether something has changed.
    pub fn wait(&self, timeout: Duration) -> bool {
        let sources = || self.inotify.iter().chain([&self.wakeup]);
        let mut polled: Vec<PollFd<'_>> = sources().map(|source| PollFd::new(source, PollFlags::IN)).collect();
        let timeout = Timespec::try_from(timeout).unwrap_or_default();
        if !poll(&mut polled, Some(&timeout)).is_ok_and(|ready| ready > 0) {
            return false;
        }
        let mut events = [0; 16 << 10];
        for source in sources() {
            // What is left ends the next wait.
            let _ = rustix::io::read(source, &mut events);
        }
        true
    }
}

impl<'a> FolderScan<'a> {
    pub fn new(watch: &'a FolderWatch) -> FolderScan<'a> {
        FolderScan { watch, listings: HashMap::new(), failure: None }
    }

    /// The kernel keeps one watch for each folder, until that is deleted.
    pub fn watch_folder(&self, folder: &Path) {
        if let Some(inotify) = &self.watch.inotify {
            // Without a watch, the regular scans find new files.
            let _ = inotify::add_watch(inotify, or_current(folder), NAME_CHANGES);
        }
    }

    pub fn list(&mut self, folder: &Path) -> Rc<[FolderEntry]> {
        if let Some(entries) = self.listings.get(folder) {
            return Rc::clone(entries);
        }
        self.watch_folder(folder);
        let describe =
            |entry: std::fs::DirEntry| Some(FolderEntry { kind: entry.file_type().ok()?, name: entry.file_name() });
        let listing = std::fs::read_dir(or_current(folder)).inspect_err(|error| self.note_failure(folder, error));
        let entries: Rc<[FolderEntry]> = listing.into_iter().flatten().flatten().filter_map(describe).collect();
        self.listings.insert(folder.to_owned(), Rc::clone(&entries));
        entries
    }

    /// Follows links.
    pub fn is_file(&mut self, path: &Path) -> bool {
        std::fs::metadata(path).inspect_err(|error| self.note_failure(path, error)).is_ok_and(|about| about.is_file())
    }

    fn note_failure(&mut self, path: &Path, error: &io::Error) {
        if !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) {
            self.failure = Some(format!("cannot read {}: {error}", path.display()));
        }
    }
}

fn or_current(folder: &Path) -> &Path {
    if folder.as_os_str().is_empty() { Path::new(".") } else { folder }
}
