//! Lists the files around a log, and opens those that are not known by their inode.
//!
//! A rotation may be under way. So the files are listed before and after they are opened, and both lists must agree.

use super::file_index::FileIndex;
use crate::copies::is_shredded;
use crate::events::{FileId, LossCause};
use crate::file_mark::FileMark;
use crate::folder_cache::FolderCache;
use crate::follower::LogFollower;
use crate::open_file::{FollowError, OpenFile, is_not_found};
use crate::options::{LogKind, PathSelection};
use crate::position::FileRole;
use crate::rotation::{ListedFile, LogNames, NameLikeness, folder_of, is_compressed_name, parent_of};
use crate::tracked_file::{FilePlace, TrackedFile};
use rustix::io::Errno;
use std::collections::{BTreeSet, HashSet};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirEntryExt;
use std::path::{Path, PathBuf};

/// How long a truncation may take to follow its copy, which logrotate syncs first.
pub const MAX_COPY_AGE_NANOS: i64 = 60_000_000_000;
/// Further files are opened again when they are needed.
const MAX_OPEN_CANDIDATES: usize = 64;
/// A file that has gone is sought among this many entries of its folder.
const MAX_SEARCHED_ENTRIES: usize = 1000;

/// The logs of a set, during an update.
pub struct SearchScope<'a> {
    pub logs: &'a mut [LogFollower],
    pub index: &'a mut FileIndex,
    pub folders: &'a FolderCache,
    /// New matching files whose names lead to no log.
    pub unrelated: &'a [PathBuf],
    pub select: &'a dyn Fn(&Path) -> PathSelection,
}

/// A file whose text has to tell what it is.
pub struct CandidateFile {
    pub file: OpenFile,
    pub id: FileId,
    /// What the log has taken it for so far, and up to which offset.
    pub former: Option<(FileRole, u64)>,
}

#[derive(Default)]
pub struct LogSurvey {
    pub candidates: Vec<CandidateFile>,
    pub unreadable: Vec<ListedFile>,
}

impl LogSurvey {
    /// Fails with `NotFound` if a rotation has disturbed it.
    pub fn take(scope: &mut SearchScope<'_>, number: usize, names: &LogNames) -> io::Result<LogSurvey> {
        let log = &mut scope.logs[number];
        log.check_all_files();
        let path = log.path.clone();
        for file in log.files.iter_mut().filter(|file| file.place == FilePlace::Missing && !file.state.is_lost) {
            file.place = FilePlace::Sought(LossCause::Deleted);
        }

        // In a folder that is away, only some files can be seen. A copy could be taken for new text.
        let has_folder = log.files.iter().all(|file| file.place == FilePlace::AtPath) || folder_of(&path).exists();
        if !has_folder {
            // An empty file whose folder has got another matching name becomes a log there.
            let is_matching = |path: PathBuf| (scope.select)(&path) == PathSelection::Matching;
            log.files
                .retain(|file| file.state.role != FileRole::Empty || !file.find_new_path().is_some_and(is_matching));
        }
        let (folders, moved) = if has_folder { find_places(log, names, scope.unrelated) } else { Default::default() };
        let cache = scope.folders;
        let list = || {
            let moved = moved.iter().filter_map(|path| ListedFile::at(path));
            ListedFile::at(&path).into_iter().chain(names.list(&folders, cache)).chain(moved).collect::<Vec<_>>()
        };

        let listed = list();
        let unknown = find_unknown(scope, number, &listed);
        let log = &mut scope.logs[number];
        let places: Vec<_> = log.files.iter().map(|file| file.place).collect();
        let mut survey = LogSurvey::default();
        survey.reopen_undecided(log, has_folder)?;
        let owns_path =
            log.files.iter().any(|file| file.is_live(&path)) || unknown.iter().any(|file| file.path == path);
        for file in unknown {
            // While a file is being compressed, only the plain one is complete.
            let plain = file.path.with_extension("");
            if is_compressed_name(&file.path) && !(plain == path && owns_path) && may_have_text(&plain) {
                continue;
            }
            if file.path == path || may_matter(log, file, names, (scope.select)(&file.path)) {
                survey.open(log, file)?;
            }
        }

        let is_listed_alike = list() == listed;
        log.check_all_files();
        let is_stable = is_listed_alike && log.files.iter().map(|file| file.place).eq(places);
        if is_stable && survey.is_live_file_intact(&path)? { Ok(survey) } else { Err(ErrorKind::NotFound.into()) }
    }

    /// Opens the files that were empty, the copies that have grown, and those that may be needed now.
    fn reopen_undecided(&mut self, log: &LogFollower, has_folder: bool) -> io::Result<()> {
        let is_copy_needed =
            log.files.iter().any(|file| file.is_original() && (file.is_sought() || file.state.is_away));
        for known in log.files.iter().rev().filter(|file| file.is_present() && !file.is_original()) {
            let is_undecided = known.state.role == FileRole::Empty || known.mark.unread_bytes() > 0 || is_copy_needed;
            let cannot_wait = known.path == log.path && (known.place == FilePlace::Deleted || known.state.is_away);
            if is_undecided && (has_folder || cannot_wait) {
                let file = OpenFile::inspect(&known.path, known.share_handle()?)?;
                if file.length == 0 && known.place == FilePlace::Moved {
                    continue;
                }
                self.add(CandidateFile {
                    file,
                    id: known.state.id,
                    former: Some((known.state.role, known.mark.offset)),
                });
            }
        }
        Ok(())
    }

    fn open(&mut self, log: &mut LogFollower, listed: &ListedFile) -> io::Result<()> {
        match OpenFile::open(&listed.path) {
            Ok(file) if !FileMark::without_text(&listed.about).has_inode_of(&file.about) => {
                return Err(ErrorKind::NotFound.into());
            }
            Ok(file) if file.length == 0 && file.has_more && file.path != log.path => {
                self.unreadable.push(listed.clone())
            }
            Ok(file) => self.add(CandidateFile { file, id: FileId::default(), former: None }),
            Err(FollowError::Io(error)) if is_not_found(&error) || is_out_of_resources(&error) => return Err(error),
            Err(error) if listed.path == log.path => log.problem = Some(error),
            Err(_) => self.unreadable.push(listed.clone()),
        }
        Ok(())
    }

    fn add(&mut self, mut candidate: CandidateFile) {
        if self.candidates.len() >= MAX_OPEN_CANDIDATES {
            candidate.file.handle = None;
        }
        self.candidates.push(candidate);
    }

    fn is_live_file_intact(&self, path: &Path) -> io::Result<bool> {
        for CandidateFile { file, .. } in &self.candidates {
            if let Some(handle) = file.handle.as_ref().filter(|_| file.path == path && !file.is_compressed())
                && !FileMark::of(file).is_intact(handle)?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// The folders to which the log is known to be rotated.
pub fn known_folders(log: &LogFollower, names: &LogNames) -> BTreeSet<PathBuf> {
    let rotated = log.files.iter().filter(|file| names.likeness(&file.path) >= NameLikeness::Numbered);
    names.folders().into_iter().chain(rotated.map(|file| parent_of(&file.path).to_owned())).collect()
}

/// Returns the folders to list, and the paths to which known files may have moved.
fn find_places(log: &LogFollower, names: &LogNames, unrelated: &[PathBuf]) -> (BTreeSet<PathBuf>, Vec<PathBuf>) {
    let mut folders = known_folders(log, names);
    let mut moved: Vec<_> = log.files.iter().filter_map(TrackedFile::find_new_path).collect();
    let home = (!moved.is_empty()).then(|| folder_of(&log.path).canonicalize().ok()).flatten();
    folders.extend(moved.iter().map(|path| parent_of(path).to_owned()).filter(|folder| Some(folder) != home.as_ref()));
    moved.extend(log.files.iter().filter(|file| file.state.is_away).map(|file| file.path.clone()));

    if log.options.kind == LogKind::Pattern && log.files.iter().any(TrackedFile::is_sought) {
        moved.extend(unrelated.iter().take(MAX_OPEN_CANDIDATES).cloned());
    }

    // It may have any name now, or be in a subfolder such as logrotate's `olddir`.
    let is_gone = |file: &&TrackedFile| file.is_sought() || file.place == FilePlace::Deleted;
    let gone: Vec<_> = log.files.iter().filter(is_gone).map(|file| file.mark.identity.inode).collect();
    if !gone.is_empty() {
        for entry in std::fs::read_dir(folder_of(&log.path)).into_iter().flatten().flatten().take(MAX_SEARCHED_ENTRIES)
        {
            let path = || log.path.with_file_name(entry.file_name());
            match entry.file_type() {
                Ok(kind) if kind.is_dir() => drop(folders.insert(path())),
                Ok(kind) if kind.is_file() && gone.contains(&entry.ino()) => moved.push(path()),
                _ => {}
            }
        }
    }
    (folders, moved)
}

fn find_unknown<'a>(scope: &mut SearchScope<'_>, number: usize, listed: &'a [ListedFile]) -> Vec<&'a ListedFile> {
    let mut seen = HashSet::new();
    let mut unknown = Vec::new();
    for file in listed.iter().filter(|file| seen.insert(file.inode())) {
        let is_known = scope.index.recognize(scope.logs, file);
        let files = &mut scope.logs[number].files;
        let is_same = |known: &TrackedFile| known.state.role == FileRole::Empty && known.mark.has_inode_of(&file.about);
        match files.iter().position(is_same) {
            // Another log has recognized its first text.
            Some(index) if is_known => drop(files.remove(index)),
            Some(index) if files[index].move_to(&file.path).unwrap_or(false) => {}
            Some(index) => {
                files[index].seek(LossCause::Deleted);
                unknown.push(file);
            }
            None if is_known => {}
            None => unknown.push(file),
        }
    }
    unknown
}

/// Returns whether an unknown file beside the log has to be opened.
fn may_matter(log: &LogFollower, listed: &ListedFile, names: &LogNames, selection: PathSelection) -> bool {
    let may_continue = |file: &TrackedFile| {
        let is_wanted = file.is_sought() || file.state.is_away;
        is_wanted && listed.modified() >= file.mark.modified.saturating_sub(MAX_COPY_AGE_NANOS)
    };
    let is_recent = log.since.is_none_or(|since| listed.modified() >= since);
    let may_be_read =
        selection == PathSelection::Matching || is_recent || log.lacks_old_files && !is_compressed_name(&listed.path);
    may_be_read && names.likeness(&listed.path) >= NameLikeness::Numbered || log.files.iter().any(may_continue)
}

/// `shred` overwrites and empties a file before it deletes it. Only the compressed copy has the text then.
fn may_have_text(path: &Path) -> bool {
    match OpenFile::open(path) {
        Ok(file) => file.length > 0 && !is_shredded(&file),
        Err(_) => path.exists(),
    }
}

fn is_out_of_resources(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE | Errno::NOMEM))
}
