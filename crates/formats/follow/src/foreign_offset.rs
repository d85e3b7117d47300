//! Turns the offset that another program has noted for a path into a position. The log may have been rotated since.

use crate::file_mark::FileMark;
use crate::folder_cache::FolderCache;
use crate::log_file::FileIdentity;
use crate::open_file::{FollowError, OpenFile};
use crate::position::LogPosition;
use crate::rotation::{LogNames, NameLikeness};
use model::clock::since_epoch;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::SystemTime;

impl LogPosition {
    /// Finds the file of the log in which a line ends at `offset`, which was noted at the time `noted`. Returns `None`
    /// if there is none.
    pub fn from_foreign_offset(path: &Path, offset: u64, noted: SystemTime) -> Option<LogPosition> {
        let live = match OpenFile::open(path) {
            // The operator will grant the right. Until then, the inode has to identify the file.
            Err(FollowError::Io(error)) if error.kind() == ErrorKind::PermissionDenied => {
                return Some(LogPosition::in_file(FileIdentity::new(&path.metadata().ok()?, &[]), offset));
            }
            live => live.ok().filter(|live| !live.is_compressed() && has_line_end(live, offset)),
        };
        let is_old = |live: &OpenFile| live.about.created().is_ok_and(|created| created <= noted);
        let rotated = if live.as_ref().is_some_and(is_old) { None } else { find_rotated(path, offset, noted) };
        match rotated {
            Some(file) => Some(LogPosition::in_file(FileIdentity::new(&file.about, &file.head), offset)),
            None => {
                let mut mark = FileMark::of(&live?);
                mark.offset = offset;
                let mut position = LogPosition::start(since_epoch(noted).as_nanos() as i64);
                position.notes = None;
                position.marks.unfinished.extend((mark.length > 0).then_some(mark));
                Some(position)
            }
        }
    }
}

fn has_line_end(file: &OpenFile, offset: u64) -> bool {
    // Only the last line of a file can end without a newline.
    let is_end = !file.is_compressed() && offset == file.about.len();
    offset == 0 || is_end || file.text_at(offset - 1..offset).is_ok_and(|last| last == b"\n")
}

/// The file that was live at `noted` is the oldest one that was written later, or else the one before that.
fn find_rotated(path: &Path, offset: u64, noted: SystemTime) -> Option<OpenFile> {
    let noted = since_epoch(noted).as_nanos() as i64;
    let names = LogNames::new(path);
    let mut files = names.list(&names.folders(), &FolderCache::default());
    files.retain(|file| names.likeness(&file.path) >= NameLikeness::Dated);
    names.sort_oldest_first(&mut files, |file| (&file.path, file.modified()));
    let (earlier, later): (Vec<_>, Vec<_>) = files.into_iter().partition(|file| file.modified() <= noted);
    let candidates = later.first().into_iter().chain(earlier.last());
    let is_rotated_later = |file: &OpenFile| file.about.ctime() * 1_000_000_000 + file.about.ctime_nsec() > noted;
    let mut opened = candidates.filter_map(|file| OpenFile::open(&file.path).ok());
    opened.find(|file| is_rotated_later(file) && has_line_end(file, offset))
}
