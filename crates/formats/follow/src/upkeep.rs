//! Checks the files of a log for changes, closes them, and forgets those that are gone.

use crate::events::{FileEnd, FileId, LossCause};
use crate::follower::LogFollower;
use crate::options::LogKind;
use crate::path_stamp::PathStamp;
use crate::position::FileRole;
use crate::rotation::folder_of;
use crate::tracked_file::{FilePlace, TextChange, TrackedFile};
use model::clock::unix_nanos;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::time::{Duration, Instant};

/// How often files that have ended are checked.
const FULL_LOOK_INTERVAL: Duration = Duration::from_secs(2);
/// The same for a log whose files are all gone. A new file at its path is found sooner, by an update of the set.
const GONE_LOOK_INTERVAL: Duration = Duration::from_secs(30);
/// A file counts as lost when its folder was away for this long.
const FOLDER_WAIT: Duration = Duration::from_secs(60);
/// How long a file that was certainly deleted is remembered, in case a copy turns up.
const COPY_WAIT: Duration = Duration::from_secs(600);
/// Of one log, apart from those whose folder is away.
const MAX_MISSING_FILES: usize = 32;
/// Of one log.
const MAX_OPEN_FILES: usize = 128;

impl LogFollower {
    /// Notices new text, rotations and truncations. Returns whether [`LogSet::update`](crate::LogSet::update) should
    /// run soon.
    pub fn look(&mut self, now: Instant) -> bool {
        if self.is_paused {
            return false;
        }
        let is_gone = self.is_gone() && !self.files.is_empty();
        let interval = if is_gone { GONE_LOOK_INTERVAL.min(self.options.max_absence) } else { FULL_LOOK_INTERVAL };
        let is_full = self.last_full_look.is_none_or(|last| now.saturating_duration_since(last) >= interval);
        let is_folder_changed = is_full && self.check_folder();

        // The newest comes first. What was written to older files before its text is then known too.
        for index in (0..self.files.len()).rev() {
            let file = &self.files[index];
            let is_active = !file.state.is_ended || file.place == FilePlace::Deleted || file.is_live(&self.path);
            if is_active || is_folder_changed || is_full && !file.is_compressed() {
                self.check_file(index);
            }
        }

        if !self.needs_search || self.problem.is_some() {
            self.close_ended_files();
        }
        if is_full {
            self.last_full_look = Some(now);
            self.end_folder_waits(now);
            self.expire_missing_files(now);
        }
        self.needs_search && self.problem.is_none()
    }

    pub fn open_files(&self) -> usize {
        self.files.iter().filter(|file| file.handle.is_some()).count()
    }

    /// The space on disk that only this follower keeps from being freed.
    pub fn deleted_bytes(&self) -> u64 {
        let deleted = self.files.iter().filter(|file| file.place == FilePlace::Deleted);
        deleted.filter_map(|file| file.handle.as_ref()?.metadata().ok()).map(|about| about.len()).sum()
    }

    /// Closes the files that can be opened again.
    pub fn close_files(&mut self) {
        for file in self.files.iter_mut().filter(|file| file.place == FilePlace::AtPath) {
            file.handle = None;
        }
    }

    /// Closes the oldest deleted file. Its rest is lost unless it has a copy. Returns false if there is none.
    pub fn give_up_deleted_file(&mut self) -> bool {
        let Some(file) = self.files.iter_mut().find(|file| file.place == FilePlace::Deleted) else { return false };
        if file.has_unread_text() {
            file.seek(LossCause::GivenUp);
        } else {
            // Nothing is lost: it has only waited for a late write.
            file.lose(LossCause::GivenUp);
            file.state.end = FileEnd::Deleted;
        }
        let id = file.state.id;
        self.reset_reader(id);
        self.needs_search = true;
        true
    }

    pub(crate) fn check_all_files(&mut self) {
        (0..self.files.len()).rev().for_each(|index| self.check_file(index));
    }

    /// Keeps the indexes of all files.
    pub(crate) fn check_file(&mut self, index: usize) {
        let file = &mut self.files[index];
        let place = file.place;
        let change = file.check();
        self.needs_search |= file.place != place;

        match change {
            Ok(TextChange::Unchanged) => {}
            Ok(TextChange::Written) if file.is_original() => {
                self.is_changed = true;
                if file.is_live(&self.path) && !self.lacks_old_files {
                    let modified = file.mark.modified;
                    self.advance_since(modified);
                }
            }
            Ok(TextChange::Written) => {
                self.needs_search |= file.state.role == FileRole::Empty || file.mark.unread_bytes() > 0;
            }
            Ok(TextChange::Replaced(mut next)) => {
                next.state.id = self.allocate_id();
                self.insert_file(*next);
            }
            // A protected rotated file must not hold up the later ones.
            Err(error) if error.kind() == ErrorKind::PermissionDenied && !file.is_live(&self.path) => {
                file.seek(LossCause::Unreadable);
                self.needs_search = true;
            }
            Err(error) => {
                self.problem = Some(error.into());
                self.needs_search = true;
            }
        }

        if self.files.len() > MAX_OPEN_FILES && self.open_files() > MAX_OPEN_FILES {
            self.close_files();
        }
    }

    /// A time in the future would hide later files.
    pub(crate) fn advance_since(&mut self, modified: i64) {
        self.since = Some(self.since.unwrap_or(i64::MIN).max(modified).min(unix_nanos()));
    }

    /// Ends a search: what it has not found is lost, unless its folder is away. A file that has gone since needs another.
    pub(crate) fn report_missing_files(&mut self, unfound: &[FileId]) {
        for file in self.files.iter_mut().filter(|file| unfound.contains(&file.state.id)) {
            let FilePlace::Sought(cause) = file.place else { continue };
            // An unmounted file system leaves a folder on another device.
            let has_folder =
                folder_of(&self.path).metadata().is_ok_and(|about| about.dev() == file.mark.identity.device);
            file.state.is_away = !has_folder && cause != LossCause::GivenUp && self.options.kind != LogKind::Container;
            if file.state.is_away {
                file.place = FilePlace::Missing;
            } else {
                self.losses.extend(file.lose(cause));
            }
        }

        if self.open_files() > MAX_OPEN_FILES {
            self.close_files();
        }
        while self.open_files() >= MAX_OPEN_FILES && self.give_up_deleted_file() {}
    }

    /// Returns whether names may have changed, if that matters. Compressed files change in no other way. And while the
    /// log has no live file, one may come and be rotated between two looks.
    fn check_folder(&mut self) -> bool {
        let has_live = self.files.iter().any(|file| file.is_live(&self.path));
        if has_live && !self.files.iter().any(TrackedFile::is_compressed) {
            return false;
        }
        let stamp = folder_of(&self.path).metadata().map(|about| PathStamp::new(&about)).unwrap_or_default();
        let is_changed = self.folder_stamp != Some(stamp);
        self.folder_stamp = Some(stamp).filter(PathStamp::is_settled);
        self.needs_search |= is_changed && !has_live;
        is_changed
    }

    fn close_ended_files(&mut self) {
        for file in self.files.iter_mut().filter(|file| file.state.is_ended && !file.has_unread_text()) {
            if file.place == FilePlace::Deleted {
                file.lose(LossCause::Deleted);
                file.state.is_away = !folder_of(&self.path).exists();
                self.is_changed = true;
            } else if file.place == FilePlace::AtPath && file.is_compressed() {
                file.handle = None;
            }
        }
    }

    /// An empty file that has moved with its folder may have got text. That is read even if the folder stays away.
    fn end_folder_waits(&mut self, now: Instant) {
        for file in &mut self.files {
            let is_waiting =
                file.state.role == FileRole::Empty && file.place == FilePlace::Moved && !file.state.is_away;
            if is_waiting && now.saturating_duration_since(*file.quiet_since.get_or_insert(now)) >= FOLDER_WAIT {
                file.state.is_away = true;
                self.needs_search = true;
            }
        }
    }

    fn expire_missing_files(&mut self, now: Instant) {
        let mut count = 0;
        for index in (0..self.files.len()).rev() {
            let file = &mut self.files[index];
            if file.place != FilePlace::Missing {
                continue;
            }
            let absence = now.saturating_duration_since(*file.quiet_since.get_or_insert(now));
            if !file.state.is_lost && absence >= FOLDER_WAIT {
                self.losses.extend(file.lose(LossCause::Deleted));
                self.is_changed = true;
            }

            count += usize::from(!file.state.is_away);
            let is_deleted = file.mark.identity.inode == 0 || self.options.kind == LogKind::Container;
            let is_overdue = absence >= self.options.max_absence || is_deleted && absence >= COPY_WAIT;
            let is_surplus = count > MAX_MISSING_FILES && !file.state.is_away;
            if file.state.is_ended && (is_overdue || is_surplus) {
                self.files.remove(index);
                self.is_changed = true;
            }
        }
    }
}
