//! Decides whether a file with a new inode has a known text.
//!
//! Equal bytes are necessary, but programs also write the same lines to different files. So the less distinctive a
//! text is, the more its name and its times have to agree.

use super::survey::{CandidateFile, MAX_COPY_AGE_NANOS};
use crate::copies::is_distinctive;
use crate::events::LossCause;
use crate::open_file::OpenFile;
use crate::position::FileRole;
use crate::rotation::{LogNames, NameLikeness};
use crate::tracked_file::{FilePlace, TrackedFile};
use std::time::Duration;

/// Some programs delete a file, and write it again from memory.
const MAX_REWRITE_DELAY: Duration = Duration::from_secs(1);

/// How well a file continues one that is gone.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ContinuationRank {
    /// It was copied before the last known bytes were written.
    EarlyCopy,
    /// It has taken the other's path, as after an editor or `rsync`. But it may be the next file with the same header.
    Replacement,
    FullCopy,
    /// It has taken the other's path, and is not likely to be another text.
    Restored,
}

/// `likeness` is that of the candidate's name to the log of `known`.
pub fn rank_continuation(
    known: &TrackedFile,
    candidate: &CandidateFile,
    likeness: NameLikeness,
) -> Option<ContinuationRank> {
    let file = &candidate.file;
    let mark = &known.mark;
    let is_same_path = file.path == known.path && likeness < NameLikeness::Numbered;
    let is_gone = !known.is_present() || known.place == FilePlace::Deleted && likeness < NameLikeness::Numbered;
    if !is_gone || mark.identity.head_len == 0 || file.length == 0 || !mark.starts_like(file) {
        return None;
    }
    if !known.is_original() && file.length != mark.length || is_written_after_deletion(known, file) {
        return None;
    }

    let is_copy = candidate.former.is_some_and(|(role, _)| role != FileRole::Empty);
    if file.length < mark.length && !file.has_more {
        let is_truncated = known.place == FilePlace::Sought(LossCause::Truncated);
        let is_recent = file.modified() >= mark.modified.saturating_sub(MAX_COPY_AGE_NANOS);
        let is_in_time = is_recent && (is_truncated || file.modified() <= mark.modified);
        let is_early_copy = is_copy || likeness >= NameLikeness::Numbered && is_in_time;
        return (known.is_sought() && is_early_copy).then_some(ContinuationRank::EarlyCopy);
    }

    let head = file.head.get(..mark.identity.head_len)?;
    let is_varied = is_distinctive(head, true);
    let is_certain = is_distinctive(head, false) || is_varied && file.modified() == mark.modified;
    let has_just_gone = known.place != FilePlace::Missing;
    let rank = match is_same_path {
        // It was seen without this text, so a program has written the same again.
        true if candidate.former.is_some() && !is_certain => return None,
        true if is_certain || known.state.is_away => ContinuationRank::Restored,
        true if has_just_gone && is_varied || known.place == FilePlace::Sought(LossCause::Deleted) => {
            ContinuationRank::Replacement
        }
        false if is_certain || is_copy || known.is_sought() && is_varied => ContinuationRank::FullCopy,
        false if likeness >= NameLikeness::Numbered && (has_just_gone || is_varied) => ContinuationRank::FullCopy,
        _ => return None,
    };
    mark.is_contained_in(file).then_some(rank)
}

/// A copy is made while its original exists, or comes from another copy that has kept its time.
fn is_written_after_deletion(known: &TrackedFile, file: &OpenFile) -> bool {
    let times = known.deleted_at.zip(file.about.created().ok());
    let is_later = times.is_some_and(|(deleted, created)| created > deleted + MAX_REWRITE_DELAY);
    is_later && !known.state.is_away && !file.is_compressed() && file.modified() > known.mark.modified
}

/// Whether `file` is a whole copy of `known` that has kept its time, as when a folder is moved to another disk.
pub fn is_preserved_copy(known: &TrackedFile, file: &OpenFile) -> bool {
    let is_backdated = file.about.modified().ok() < file.about.created().ok();
    let is_alike = known.mark.modified == file.modified() && known.mark.length == file.length;
    is_backdated && is_alike && known.is_original() && known.is_present() && known.mark.is_contained_in(file)
}

/// Returns the role of `file` if it is a copy of `known`, which still exists. In a new log, it is unknown which of the
/// two had the text first.
pub fn judge_copy(
    known: &TrackedFile,
    file: &OpenFile,
    names: &LogNames,
    likeness: NameLikeness,
    is_new_log: bool,
) -> Option<FileRole> {
    if !known.is_present() || known.state.role == FileRole::Empty || !known.mark.starts_like(file) {
        return None;
    }

    let is_being_rotated = known.place == FilePlace::Deleted || names.likeness(&known.path) < NameLikeness::Dated;
    let is_expected = !is_new_log && is_being_rotated && !known.mark.is_created_after(&file.about);
    let is_plausible = is_expected || is_distinctive(&file.head, true);
    let role = match likeness {
        NameLikeness::Rotated if is_plausible => FileRole::Copy,
        _ if file.is_compressed() && is_plausible => FileRole::Copy,
        // Programs also write to dated names, and begin each file with the same lines.
        NameLikeness::Dated if is_plausible => FileRole::PresumedCopy,
        _ if is_new_log => return None,
        NameLikeness::Derived if is_plausible => FileRole::PresumedCopy,
        _ if is_distinctive(&file.head, false) => FileRole::PresumedCopy,
        _ => return None,
    };
    known.starts_with(file).then_some(role)
}
