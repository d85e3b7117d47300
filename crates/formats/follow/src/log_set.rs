//! The logs of one job. Each file belongs to one of them, whatever paths it has.

use crate::events::FileId;
use crate::folder_cache::FolderCache;
use crate::follower::LogFollower;
use crate::options::{FollowOptions, PathSelection};
use crate::position::{FileRole, LogPosition};
use crate::rotation::{ListedFile, LogNames, NameLikeness, is_compressed_name, live_names};
use crate::search::{FileIndex, SearchScope, search_log};
use crate::tracked_file::{FilePlace, TrackedFile};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::ffi::{OsStr, OsString};
use std::ops::{Index, IndexMut};
use std::path::{Path, PathBuf};

/// Valid until its log is removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogId(usize);

pub struct LogSet {
    options: FollowOptions,
    /// By id. A removed log leaves a paused one without files.
    logs: Vec<LogFollower>,
    free_ids: Vec<LogId>,
    by_path: HashMap<PathBuf, LogId>,
    /// Matching paths that need no log while they have this inode: links to known files, and archives.
    ignored: HashMap<PathBuf, (u64, u64)>,
    folders: FolderCache,
}

#[derive(Default)]
pub struct LogSetChanges {
    pub added: Vec<LogId>,
    /// Logs between which a file has moved. The positions of both must be stored at once.
    pub moves: Vec<[LogId; 2]>,
}

/// The state of one update.
struct SetUpdate<'a> {
    select: &'a dyn Fn(&Path) -> PathSelection,
    index: FileIndex,
    /// The inodes of the unknown files that were complete at the start.
    listed: HashMap<PathBuf, (u64, u64)>,
    unrelated: Vec<PathBuf>,
    spare_files: usize,
    /// With the files that their search has not found. The search of another log still may.
    searched: Vec<(LogId, Vec<FileId>)>,
    /// The names of logs whose search a rotation has disturbed. Their rotated files can be in any folder.
    disturbed: HashSet<OsString>,
    changes: LogSetChanges,
}

impl LogSet {
    pub fn new(options: FollowOptions) -> LogSet {
        LogSet {
            options,
            logs: Vec::new(),
            free_ids: Vec::new(),
            by_path: HashMap::new(),
            ignored: HashMap::new(),
            folders: FolderCache::default(),
        }
    }

    /// Adds a log for a path that has none.
    pub fn insert(&mut self, path: PathBuf, position: LogPosition) -> LogId {
        let id = self.free_ids.pop().unwrap_or(LogId(self.logs.len()));
        self.by_path.insert(path.clone(), id);
        let log = LogFollower::new(path, position, self.options);
        match self.logs.get_mut(id.0) {
            Some(free) => *free = log,
            None => self.logs.push(log),
        }
        id
    }

    pub fn remove(&mut self, id: LogId) {
        self.by_path.remove(&self.logs[id.0].path);
        self[id] = LogFollower::new(PathBuf::new(), LogPosition::default(), self.options);
        self[id].is_paused = true;
        self.free_ids.push(id);
    }

    pub fn contains(&self, path: &Path) -> bool {
        self.by_path.contains_key(path)
    }

    /// Finds the files that have moved, and gives each new file to a log. Call it after a look at all logs.
    ///
    /// `matching` are the paths that exist and match now. About `spare_files` further files may stay open.
    pub fn update(
        &mut self,
        matching: &BTreeSet<PathBuf>,
        select: &dyn Fn(&Path) -> PathSelection,
        spare_files: usize,
    ) -> LogSetChanges {
        let mut unknown = self.find_unknown_paths(matching);
        let is_ignored = |file: &ListedFile| self.ignored.get(&file.path) == Some(&file.inode());
        if unknown.iter().all(is_ignored) && !self.logs.iter().any(wants_search) {
            return LogSetChanges::default();
        }

        // Inodes come first, so that no copy takes the place of a file that was only renamed.
        let index = FileIndex::new(&self.logs);
        let ignored = std::mem::take(&mut self.ignored);
        unknown.retain(|file| {
            let is_known = index.recognize(&mut self.logs, file);
            let is_settled =
                is_known || is_compressed_name(&file.path) && ignored.get(&file.path) == Some(&file.inode());
            self.ignored.extend(is_settled.then(|| (file.path.clone(), file.inode())));
            !is_settled
        });

        // A search passes over a file that is being compressed, and that may be complete before its own turn.
        let complete = unknown.iter().filter(|file| !has_plain_file(&file.path));
        let listed = complete.map(|file| (file.path.clone(), file.inode())).collect();
        let is_related =
            |path: &PathBuf| self.contains(path) || live_names(path).iter().any(|live| self.contains(live));
        let unrelated = unknown.iter().map(|file| file.path.clone()).filter(|path| !is_related(path)).collect();
        let changes = LogSetChanges::default();
        let mut update = SetUpdate {
            select,
            index,
            listed,
            unrelated,
            spare_files,
            searched: Vec::new(),
            disturbed: HashSet::new(),
            changes,
        };
        for path in self.plan_searches(unknown) {
            self.search_path(&path, &mut update);
        }
        for (id, unfound) in std::mem::take(&mut update.searched) {
            self[id].report_missing_files(&unfound);
            self.apply_new_names(id, &mut update);
        }
        update.changes
    }

    fn find_unknown_paths(&mut self, matching: &BTreeSet<PathBuf>) -> Vec<ListedFile> {
        let mut known: HashSet<&OsStr> = HashSet::with_capacity(matching.len());
        for log in &self.logs {
            known.extend(log.is_paused.then_some(log.path.as_os_str()));
            let files = log.files.iter().filter(|file| !log.is_paused && file.place == FilePlace::AtPath);
            let decided = files.filter(|file| !log.needs_search || file.state.role != FileRole::Empty);
            known.extend(decided.map(|file| file.path.as_os_str()));
        }
        self.ignored.retain(|path, _| !known.contains(path.as_os_str()) && matching.contains(path));
        matching
            .iter()
            .filter(|path| !known.contains(path.as_os_str()))
            .filter_map(|path| ListedFile::at(path))
            .collect()
    }

    /// A log comes before the names that its rotation gives, and a file before its links and archives.
    fn plan_searches(&self, unknown: Vec<ListedFile>) -> Vec<PathBuf> {
        let mut paths: BTreeSet<_> =
            self.logs.iter().filter(|log| wants_search(log)).map(|log| log.path.clone()).collect();
        for file in unknown {
            paths.extend(live_names(&file.path).into_iter().filter(|live| self.contains(live)));
            paths.insert(file.path);
        }
        let mut paths = Vec::from_iter(paths);
        paths.sort_by_cached_key(|path| {
            (!self.contains(path) && (is_compressed_name(path) || path.is_symlink()), path.as_os_str().len())
        });
        paths
    }

    fn search_path(&mut self, path: &Path, update: &mut SetUpdate<'_>) {
        let existing = self.by_path.get(path).copied();
        if existing.is_some_and(|id| self[id].is_paused) || self.awaits_other_log(path, update) {
            return;
        }
        if let Some(id) = existing {
            if self.search(id, update) {
                let unfound = self[id].files.iter().filter(|file| file.is_sought()).map(|file| file.state.id);
                update.searched.push((id, unfound.collect()));
            }
            return;
        }

        let Some(file) = ListedFile::at(path) else { return };
        let is_archive = is_compressed_name(path) && file.modified() < self.options.since || has_plain_file(path);
        if is_archive || update.index.recognize(&mut self.logs, &file) {
            self.ignored.insert(path.to_owned(), file.inode());
            return;
        }
        if self.is_left_to_other_log(&file, update) {
            return;
        }

        let id = self.insert(path.to_owned(), LogPosition::start(self.options.since));
        self.search(id, update);
        if self[id].is_obsolete() {
            self.remove(id);
            self.ignored.extend(is_compressed_name(path).then(|| (path.to_owned(), file.inode())));
        } else {
            update.changes.added.push(id);
        }
    }

    fn awaits_other_log(&self, path: &Path, update: &SetUpdate<'_>) -> bool {
        let is_disturbed = |live: &PathBuf| live.file_name().is_some_and(|name| update.disturbed.contains(name));
        !update.disturbed.is_empty() && live_names(path).iter().any(is_disturbed)
    }

    /// Returns whether the file is an empty one of another log, or has come too late for the search of that log.
    fn is_left_to_other_log(&self, file: &ListedFile, update: &SetUpdate<'_>) -> bool {
        if update.listed.get(&file.path) != Some(&file.inode()) {
            return true;
        }
        let mut logs = live_names(&file.path).into_iter().filter_map(|live| self.by_path.get(&live));
        logs.any(|id| !self[*id].is_paused && self[*id].files.iter().any(|known| known.is_live(&file.path)))
    }

    fn search(&mut self, id: LogId, update: &mut SetUpdate<'_>) -> bool {
        let allowed_files = update.spare_files.saturating_add(self[id].open_files());
        let mut scope = SearchScope {
            logs: &mut self.logs,
            index: &mut update.index,
            folders: &self.folders,
            unrelated: &update.unrelated,
            select: update.select,
        };
        let is_done = search_log(&mut scope, id.0);

        let log = &mut self[id];
        if log.open_files() > allowed_files {
            log.close_files();
        }
        update.spare_files = allowed_files.saturating_sub(log.open_files());
        if !is_done && log.problem.is_none() {
            update.disturbed.extend(log.path.file_name().map(OsStr::to_owned));
        }
        is_done
    }

    /// Notes which files are excluded now. A file with a matching name that no rotation gives moves to that log.
    fn apply_new_names(&mut self, id: LogId, update: &mut SetUpdate<'_>) {
        let log = &mut self[id];
        let names = LogNames::new(&log.path);
        // Earlier releases took `web-1` for a file of `web`.
        let needed = if log.lacks_old_files { NameLikeness::Derived } else { NameLikeness::Numbered };
        log.lacks_old_files &= log.files.iter().any(|file| file.state.is_away);

        let has_own_name = |file: &mut TrackedFile| {
            let selection = (file.path != log.path).then(|| (update.select)(&file.path));
            file.state.is_excluded = selection == Some(PathSelection::Excluded);
            selection == Some(PathSelection::Matching) && names.likeness(&file.path) < needed && can_change_log(file)
        };
        for mut file in log.files.extract_if(.., has_own_name).collect::<Vec<_>>() {
            let target = self.by_path.get(&file.path).copied().unwrap_or_else(|| {
                let added = self.insert(file.path.clone(), LogPosition::start(file.mark.modified));
                update.changes.added.push(added);
                added
            });
            file.state.id = self[target].allocate_id();
            self[target].insert_file(file);
            update.changes.moves.push([id, target]);
        }
    }
}

impl Index<LogId> for LogSet {
    type Output = LogFollower;

    fn index(&self, id: LogId) -> &LogFollower {
        &self.logs[id.0]
    }
}

impl IndexMut<LogId> for LogSet {
    fn index_mut(&mut self, id: LogId) -> &mut LogFollower {
        &mut self.logs[id.0]
    }
}

fn wants_search(log: &LogFollower) -> bool {
    log.needs_search && !log.is_paused
}

/// Whether this is the name of a compressed file, and its original still exists.
fn has_plain_file(path: &Path) -> bool {
    is_compressed_name(path) && path.with_extension("").exists()
}

/// The start of an unfinished line is held by the reader of the old log.
fn can_change_log(file: &TrackedFile) -> bool {
    let offset = file.mark.offset;
    let is_between_lines = || offset == 0 || file.text_at(offset - 1..offset).is_ok_and(|last| last == b"\n");
    file.is_original() && file.is_live(&file.path) && is_between_lines()
}
