//! Decides what the files around one log are. The first rule that applies to a file wins:
//!
//! 1. It has the inode and the text of a known file: it is that file (`file_index`).
//! 2. It has the text of a known file that is gone: it continues that file (`same_text`).
//! 3. Its text is the start of a file that exists: it is a copy, and is not read (`same_text`).
//! 4. It is, or may have been, at the log's path: it is new text of the log.
//!
//! Any other file that matches becomes a log of its own.

mod file_index;
mod same_text;
mod survey;

pub use file_index::FileIndex;
pub use survey::SearchScope;

use crate::copies::{is_distinctive, is_shredded};
use crate::events::{FollowLoss, LossCause};
use crate::file_mark::FileMark;
use crate::follower::LogFollower;
use crate::open_file::{FollowError, OpenFile, is_not_found};
use crate::options::{LogKind, PathSelection};
use crate::position::FileRole;
use crate::rotation::{ListedFile, LogNames, NameLikeness, is_compressed_name, live_names, parent_of};
use crate::tracked_file::{FilePlace, TrackedFile};
use model::clock::unix_nanos;
use same_text::{is_preserved_copy, judge_copy, rank_continuation};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use survey::{CandidateFile, LogSurvey, known_folders};

/// Surveys in one search that a rotation may disturb. The next update tries again.
const MAX_SURVEYS: usize = 3;
/// Some programs keep whole seconds of the time of a file that they compress.
const COPY_TIME_SLACK_NANOS: u64 = 1_000_000_000;

struct LogSearch<'a, 'b> {
    scope: &'a mut SearchScope<'b>,
    number: usize,
    names: LogNames,
    is_new_log: bool,
    /// Where and how the known files of the log were rotated.
    folders: BTreeSet<PathBuf>,
    schemes: BTreeSet<(NameLikeness, String)>,
    /// The time of a new file at the log's path.
    live_modified: Option<i64>,
    /// False if a known text is still at the log's path.
    may_be_rotated: bool,
}

/// Returns false if the search has to be repeated. It has then added no file.
pub fn search_log(scope: &mut SearchScope<'_>, number: usize) -> bool {
    let names = LogNames::new(&scope.logs[number].path);
    for _ in 0..MAX_SURVEYS {
        scope.logs[number].problem = None;
        match LogSurvey::take(scope, number, &names) {
            Ok(survey) => {
                LogSearch::new(scope, number, names).run(survey);
                return true;
            }
            Err(error) if is_not_found(&error) => {}
            Err(error) => scope.logs[number].problem = Some(error.into()),
        }
    }
    scope.logs[number].needs_search = true;
    false
}

impl<'a, 'b> LogSearch<'a, 'b> {
    fn new(scope: &'a mut SearchScope<'b>, number: usize, names: LogNames) -> LogSearch<'a, 'b> {
        let is_new_log = scope.logs[number].next_id == 0;
        LogSearch {
            scope,
            number,
            names,
            is_new_log,
            folders: BTreeSet::new(),
            schemes: BTreeSet::new(),
            live_modified: None,
            may_be_rotated: false,
        }
    }

    fn run(mut self, survey: LogSurvey) {
        let LogSurvey { mut candidates, unreadable } = survey;
        self.learn_rotation();
        let log = &mut self.scope.logs[self.number];
        log.files.retain(|file| !candidates.iter().any(|other| other.former.is_some() && other.id == file.state.id));

        self.continue_gone_files(&mut candidates);
        self.learn_rotation();
        self.learn_from_copies(&candidates);
        self.settle_since();
        for candidate in self.order(candidates) {
            self.place(candidate);
        }
        self.report_unreadable(&unreadable);

        let log = &mut self.scope.logs[self.number];
        log.needs_search = log.problem.is_some();
        log.is_changed = true;
    }

    fn log(&self) -> &LogFollower {
        &self.scope.logs[self.number]
    }

    fn continue_gone_files(&mut self, candidates: &mut Vec<CandidateFile>) {
        let files = &self.log().files;
        let mut gone: Vec<usize> = (0..files.len()).filter(|index| files[*index].place != FilePlace::AtPath).collect();
        gone.sort_by_key(|index| (files[*index].state.is_lost, !files[*index].is_original()));

        for index in gone {
            let rank = |(place, candidate): (usize, &CandidateFile)| {
                let likeness = self.names.likeness(&candidate.file.path);
                let rank = rank_continuation(&self.log().files[index], candidate, likeness)?;
                Some((rank, candidate.file.length, Reverse(candidate.file.modified()), place))
            };
            if let Some((.., best)) = candidates.iter().enumerate().filter_map(rank).max() {
                self.continue_file(self.number, index, candidates.remove(best).file);
            }
        }
    }

    fn continue_file(&mut self, number: usize, index: usize, file: OpenFile) {
        let log = &mut self.scope.logs[number];
        log.losses.extend(log.files[index].continue_in(file));
        log.reset_reader(log.files[index].state.id);
        log.is_changed = true;
        log.needs_search = true;
        self.scope.index.add(number, &log.files[index]);
    }

    fn learn_rotation(&mut self) {
        let log = &self.scope.logs[self.number];
        let certain = log.files.iter().filter(|file| match file.state.role {
            FileRole::Original | FileRole::Copy => true,
            FileRole::Empty => self.names.likeness(&file.path) >= NameLikeness::Derived,
            FileRole::PresumedCopy => false,
        });
        self.schemes.extend(certain.filter_map(|file| self.names.scheme_of(&file.path)));
        self.folders.extend(known_folders(log, &self.names));
        self.may_be_rotated = !log.files.iter().any(|file| file.is_original() && file.is_live(&log.path));
    }

    /// Copies show how the log is rotated: that of a deleted file, and a new file that is a copy of another new one.
    fn learn_from_copies(&mut self, candidates: &[CandidateFile]) {
        for CandidateFile { file, .. } in candidates {
            let is_original = |known: &TrackedFile| {
                known.place == FilePlace::Deleted
                    && known.is_original()
                    && known.mark.length == file.length
                    && known.mark.is_contained_in(file)
            };
            if let Some(scheme) = self.names.scheme_of(&file.path)
                && self.log().files.iter().any(is_original)
            {
                self.schemes.insert(scheme);
                self.folders.insert(parent_of(&file.path).to_owned());
            }
        }

        let files = candidates.iter().map(|candidate| &candidate.file);
        let mut dated: Vec<_> = files.filter(|file| self.names.likeness(&file.path) == NameLikeness::Dated).collect();
        dated.sort_by_key(|file| (&file.head, file.length));
        for pair in dated.windows(2) {
            if is_distinctive(&pair[0].head, true) && FileMark::of(pair[0]).is_contained_in(pair[1]) {
                self.schemes.extend(self.names.scheme_of(&pair[1].path));
            }
        }
    }

    fn settle_since(&mut self) {
        let log = &mut self.scope.logs[self.number];
        let first = log.files.first().filter(|file| file.is_present());
        log.since.get_or_insert_with(|| first.map_or_else(unix_nanos, |file| file.mark.modified));
    }

    /// Numbers the files by age, and returns them so that each original comes before its copies.
    fn order(&mut self, candidates: Vec<CandidateFile>) -> Vec<CandidateFile> {
        let log = &mut self.scope.logs[self.number];
        let (mut live, mut others): (Vec<_>, Vec<_>) =
            candidates.into_iter().partition(|other| other.file.path == log.path);
        live.sort_by_key(|candidate| (candidate.former.is_none(), candidate.id));
        self.live_modified = live.last().map(|candidate| candidate.file.modified());
        self.names.sort_oldest_first(&mut others, |other| (&other.file.path, other.file.modified()));
        // A file that was empty at the last look, and has been deleted at the path, came before all others.
        let deleted = live.partition_point(|candidate| candidate.file.about.nlink() == 0);
        let (earlier, latest) = live.split_at_mut(deleted);
        earlier.iter_mut().chain(&mut others).chain(latest).for_each(|candidate| candidate.id = log.allocate_id());

        others.sort_by_key(|other| {
            (Reverse(other.file.length), other.file.is_compressed(), other.file.about.created().ok())
        });
        live.extend(others);
        live
    }

    fn place(&mut self, candidate: CandidateFile) {
        let file = &candidate.file;
        if file.path == self.log().path && candidate.former.is_none_or(|(role, _)| role == FileRole::Empty) {
            return self.place_live_file(candidate);
        }

        let likeness = self.likeness(&file.path);
        let as_copy_of = |known| judge_copy(known, file, &self.names, likeness, self.is_new_log);
        let find_copy_role = || self.log().files.iter().rev().find_map(as_copy_of);
        let (role, offset) = match candidate.former {
            Some((FileRole::Empty, _)) if self.is_of_other_log(&file.path) => return,
            Some((FileRole::Empty, _)) if !file.is_compressed() && (file.length == 0 || is_shredded(file)) => {
                (FileRole::Empty, 0)
            }
            None if likeness < NameLikeness::Numbered => return,
            None if file.about.len() == 0 && self.is_unmatched_rotated_file(file) => (FileRole::Empty, 0),
            None if self.is_rotated_file(&file.path, file.modified()) && is_shredded(file) => (FileRole::Empty, 0),
            _ if file.length == 0 => return,
            Some((role, offset)) if offset >= file.length => (role, offset),
            None if self.was_read_earlier(file) => (FileRole::Copy, file.length),
            former => match (find_copy_role(), former) {
                (Some(role), _) => (role, file.length),
                (None, Some((FileRole::PresumedCopy, _))) => return,
                (None, Some((_, offset))) => (FileRole::Original, offset.max(file.first_data_offset())),
                (None, None) if self.is_rotated_file(&file.path, file.modified()) => {
                    (FileRole::Original, file.first_data_offset())
                }
                (None, None) => return,
            },
        };

        let is_new_text = role == FileRole::Original && offset == 0;
        let kept = if is_new_text { self.offer_to_other_logs(candidate) } else { Some(candidate) };
        if let Some(CandidateFile { file, id, .. }) = kept {
            self.add(self.number, TrackedFile::from_open(file, id, role, offset));
        }
    }

    fn place_live_file(&mut self, candidate: CandidateFile) {
        let Some(CandidateFile { file, id, .. }) = self.offer_to_other_logs(candidate) else { return };
        if file.is_compressed() && (self.log().options.kind == LogKind::Named || !is_compressed_name(&file.path)) {
            self.scope.logs[self.number].problem = Some(FollowError::Compressed);
            return;
        }
        // An archive such as `logs.tar.gz` has zeros.
        if file.is_compressed() && (file.length == 0 || file.head.contains(&0)) {
            return;
        }
        let role = if file.length == 0 { FileRole::Empty } else { FileRole::Original };
        let is_known = self.log().files.iter().any(|known| is_preserved_copy(known, &file));
        let offset = if is_known { file.length } else { file.first_data_offset() };
        self.add(self.number, TrackedFile::from_open(file, id, role, offset));
    }

    /// Returns the file unless it has the text of another log.
    fn offer_to_other_logs(&mut self, candidate: CandidateFile) -> Option<CandidateFile> {
        // Containers of one image write the same lines, and nothing copies their logs.
        if candidate.file.length == 0 || self.log().options.kind == LogKind::Container {
            return Some(candidate);
        }

        // A syslog daemon writes the same lines to several logs.
        let has_writer =
            candidate.file.path != self.log().path || self.log().files.iter().any(TrackedFile::is_original);
        for (number, id) in self.scope.index.find_similar(&candidate.file) {
            let log = &mut self.scope.logs[number];
            let Some(index) = log.index_of(id).filter(|_| number != self.number) else { continue };
            log.check_file(index);
            let names = LogNames::new(&log.path);
            let likeness = names.likeness(&candidate.file.path);

            if rank_continuation(&log.files[index], &candidate, likeness).is_some() {
                self.continue_file(number, index, candidate.file);
                return None;
            }
            if (!has_writer || likeness >= NameLikeness::Derived)
                && let Some(role) = judge_copy(&log.files[index], &candidate.file, &names, likeness, false)
            {
                let length = candidate.file.length;
                let copy = TrackedFile::from_open(candidate.file, log.allocate_id(), role, length);
                self.add(number, copy);
                return None;
            }
        }
        Some(candidate)
    }

    fn add(&mut self, number: usize, file: TrackedFile) {
        self.scope.index.add(number, &file);
        if file.is_original() && file.place == FilePlace::Deleted {
            self.scope.index.add_text(number, &file);
        }
        self.scope.logs[number].insert_file(file);
    }

    /// A name of the scheme by which the log was rotated before is as good as a usual one.
    fn likeness(&self, path: &Path) -> NameLikeness {
        let is_usual = self.names.scheme_of(path).is_some_and(|scheme| self.schemes.contains(&scheme));
        if is_usual { NameLikeness::Rotated } else { self.names.likeness(path) }
    }

    /// The inode of an empty file proves little, because it may have been reused.
    fn is_of_other_log(&self, path: &Path) -> bool {
        let is_other = |path: &Path| path != self.log().path && (self.scope.select)(path) == PathSelection::Matching;
        self.likeness(path) < NameLikeness::Derived
            && (is_other(path) || live_names(path).iter().any(|live| is_other(live)))
    }

    fn is_unmatched_rotated_file(&self, file: &OpenFile) -> bool {
        (self.scope.select)(&file.path) == PathSelection::Other && self.is_rotated_file(&file.path, file.modified())
    }

    fn was_read_earlier(&self, file: &OpenFile) -> bool {
        let log = self.log();
        let is_matching = (self.scope.select)(&file.path) == PathSelection::Matching;
        let needed = if is_matching { NameLikeness::Numbered } else { NameLikeness::Dated };
        log.lacks_old_files && Some(file.modified()) < log.since && self.likeness(&file.path) >= needed
    }

    /// Returns whether a new text belongs to the log. For a file that matches, this decides only its label.
    fn is_rotated_file(&self, path: &Path, modified: i64) -> bool {
        let likeness = self.likeness(path);
        let is_archived = is_compressed_name(path) && likeness >= NameLikeness::Derived;
        let is_before_live = likeness == NameLikeness::Dated && Some(modified) <= self.live_modified;
        // A rotated file was empty, has got a late line, and is compressed now.
        let was_empty = |known: &TrackedFile| {
            known.state.role == FileRole::Empty && known.is_sought() && known.mark.modified <= modified
        };

        match (self.scope.select)(path) {
            _ if !self.folders.contains(parent_of(path)) => false,
            PathSelection::Excluded => false,
            PathSelection::Matching if is_archived => true,
            PathSelection::Other if is_archived && self.log().files.iter().any(was_empty) => true,
            _ if !self.may_be_rotated => false,
            PathSelection::Matching => !self.is_new_log && (likeness == NameLikeness::Rotated || is_before_live),
            PathSelection::Other => {
                (is_archived || likeness >= NameLikeness::Dated) && Some(modified) >= self.log().since
            }
        }
    }

    /// A file with the time of a known one is probably that one, compressed.
    fn report_unreadable(&mut self, files: &[ListedFile]) {
        let is_lost = |file: &&ListedFile| {
            let has_its_time = |known: &TrackedFile| {
                known.place != FilePlace::AtPath
                    && known.mark.modified.abs_diff(file.modified()) < COPY_TIME_SLACK_NANOS
            };
            let is_new = Some(file.modified()) > self.log().since && !self.log().files.iter().any(has_its_time);
            is_new && self.may_be_rotated && self.is_rotated_file(&file.path, file.modified())
        };
        for file in files.iter().filter(is_lost).collect::<Vec<_>>() {
            let log = &mut self.scope.logs[self.number];
            log.losses.push(FollowLoss { cause: LossCause::Unreadable, bytes: 0 });
            log.advance_since(file.modified());
        }
    }
}
